#include "orca-agent/volumes/seed_database.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "orca-agent/volumes/volume_paths.h"

/* PostgreSQL, MySQL, MariaDB, MongoDB, Redis, Kafka, Elasticsearch, Prometheus, and LevelDB or RocksDB. */
static const char *const markers[] = {
    "PG_VERSION", "ibdata1",     "aria_log_control", "WiredTiger", "appendonly.aof.manifest", "recovery-point-offset-checkpoint",
    "node.lock",  "chunks_head", "CURRENT"};
static const char *const sqlite_suffixes[] = {"-wal", "-shm", "-journal"};

static bool ends_with(const char *text, const char *suffix) {
  return strlen(text) > strlen(suffix) && strcmp(text + strlen(text) - strlen(suffix), suffix) == 0;
}

static bool exists(int directory, const char *name) {
  struct stat st;
  return fstatat(directory, name, &st, AT_SYMLINK_NOFOLLOW) == 0;
}

static bool is_data_directory(int top, const char *path, size_t len) {
  AUTO_CLOSE int directory = volume_open_folder(top, path, len, false);

  for (size_t i = 0; directory >= 0 && i < sizeof markers / sizeof *markers; i++)
    if (exists(directory, markers[i]))
      return true;
  return false;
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

  for (size_t len = 0, end = strlen(path); len <= end; len++) {
    if ((!len || len == end || path[len] == '/') && is_data_directory(top, path, len)) {
      snprintf(out, PATH_MAX, "%.*s", (int)len, path);
      return true;
    }
  }
  return find_sqlite(top, path, out);
}
