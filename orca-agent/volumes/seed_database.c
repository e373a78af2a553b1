#include "orca-agent/volumes/seed_database.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/string_match.h"
#include "orca-agent/volumes/volume_paths.h"

#define LEVELDB_MANIFEST "MANIFEST-"

/* PostgreSQL, MySQL, MariaDB, MongoDB, Redis, Kafka, and Prometheus. */
static const char *const markers[] = {
    "PG_VERSION", "ibdata1", "aria_log_control", "WiredTiger", "appendonly.aof.manifest", "recovery-point-offset-checkpoint", "chunks_head"};
static const char *const sqlite_suffixes[] = {"-wal", "-shm", "-journal"};

static bool exists(int directory, const char *name) {
  struct stat st;
  return fstatat(directory, name, &st, AT_SYMLINK_NOFOLLOW) == 0;
}

/* Also true for RocksDB. */
static bool is_leveldb(int directory) {
  char start[sizeof LEVELDB_MANIFEST] = "";
  AUTO_CLOSE int fd = openat(directory, "CURRENT", O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
  return fd >= 0 && pread(fd, start, sizeof start - 1, 0) > 0 && strcmp(start, LEVELDB_MANIFEST) == 0;
}

static bool is_elasticsearch(int directory) {
  return exists(directory, "node.lock") && exists(directory, "_state");
}

static bool is_data_directory(int top, const char *path, size_t len) {
  AUTO_CLOSE int directory = volume_open_folder(top, path, len, false);
  if (directory < 0)
    return false;

  for (size_t i = 0; i < sizeof markers / sizeof *markers; i++)
    if (exists(directory, markers[i]))
      return true;
  return is_leveldb(directory) || is_elasticsearch(directory);
}

bool seed_database_is_marker(const char *path) {
  const char *name = basename(path);

  for (size_t i = 0; i < sizeof markers / sizeof *markers; i++)
    if (strcmp(name, markers[i]) == 0)
      return true;
  return ends_with(name, "-wal") || strcmp(name, "_state") == 0 || strncmp(name, LEVELDB_MANIFEST, strlen(LEVELDB_MANIFEST)) == 0;
}

/* A SQLite file without a journal is complete, and is synced like any other file. */
static bool find_sqlite(int top, const char *path, char out[PATH_MAX]) {
  const char *name;
  AUTO_CLOSE int directory = volume_open_parent(top, path, false, &name);

  for (size_t i = 0; directory >= 0 && i < sizeof sqlite_suffixes / sizeof *sqlite_suffixes; i++) {
    size_t suffix_len = ends_with(name, sqlite_suffixes[i]) ? strlen(sqlite_suffixes[i]) : 0;
    AUTO_FREE char *partner = suffix_len ? xstrndup(name, strlen(name) - suffix_len) : xasprintf("%s%s", name, sqlite_suffixes[i]);
    struct stat st;
    if (fstatat(directory, partner, &st, AT_SYMLINK_NOFOLLOW) == 0 && S_ISREG(st.st_mode)) {
      snprintf(out, PATH_MAX, "%.*s", (int)(strlen(path) - suffix_len), path);
      return true;
    }
  }
  return false;
}

bool seed_database_of(int top, const char *path, char out[PATH_MAX]) {
  /* These files are independent of the data beside them. */
  if (ends_with(path, ".conf") || ends_with(path, ".cnf") || strncmp(basename(path), ".git", 4) == 0 || strcmp(basename(path), ".keep") == 0)
    return false;
  return seed_database_contains(top, path, out);
}

bool seed_database_contains(int top, const char *path, char out[PATH_MAX]) {
  for (size_t len = 0, end = strlen(path); len <= end; len++) {
    if ((!len || len == end || path[len] == '/') && is_data_directory(top, path, len)) {
      snprintf(out, PATH_MAX, "%.*s", (int)len, path);
      return true;
    }
  }
  return find_sqlite(top, path, out);
}
