#include "orca-agent/volumes/sqlite_check.h"

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <inttypes.h>
#include <sqlite3.h>
#include <stdio.h>
#include <sys/stat.h>

#include "common/cleanup.h"
#include "orca-agent/snapshot_space.h"

#define MAGIC "SQLite format 3"
#define MESSAGE_MAX 160
#define STATEMENTS_MAX ((size_t)1 << 20)
#define FUNCTIONS(X) X(open_v2) X(exec) X(errmsg) X(close) X(collation_needed) X(create_collation)

static struct {
#define X(name) typeof(sqlite3_##name) *name;
  FUNCTIONS(X)
#undef X
} sqlite;

static bool load_library(void) {
  static void *library;
  if (!library)
    library = dlopen("libsqlite3.so.0", RTLD_NOW);
  if (!library)
    return false;

  bool complete = true;
#define X(name) complete &= (*(void **)&sqlite.name = dlsym(library, "sqlite3_" #name)) != NULL;
  FUNCTIONS(X)
#undef X
  return complete;
}

static int keep_row(void *message, int columns, char **values, char **names) {
  (void)names;
  snprintf(message, MESSAGE_MAX, "%s", columns && values[0] ? values[0] : "");
  return 0;
}

static int compare_bytes(void *arg, int a_len, const void *a, int b_len, const void *b) {
  (void)arg;
  int order = memcmp(a, b, (size_t)(a_len < b_len ? a_len : b_len));
  return order ? order : a_len - b_len;
}

/* If this fails, so does the statement that needs the collation. */
static void substitute_collation(void *arg, sqlite3 *db, int encoding, const char *name) {
  sqlite.create_collation(db, name, encoding, arg, compare_bytes);
}

/* Indexes may use collations and functions that only the application has. quick_check verifies the structure without them. */
static int run_check(sqlite3 *db, char message[MESSAGE_MAX]) {
  int code = sqlite.exec(db, "PRAGMA ignore_check_constraints = ON; PRAGMA integrity_check(1)", keep_row, message, NULL);
  if (code != SQLITE_ERROR)
    return code;

  code = sqlite.collation_needed(db, NULL, substitute_collation);
  if (code != SQLITE_OK)
    return code;
  return sqlite.exec(db, "PRAGMA quick_check(1)", keep_row, message, NULL);
}

static int note_unchecked(struct sqlite_report *report, const char *name, const char *why) {
  snprintf(report->unchecked, sizeof report->unchecked, "%.100s was not checked: %.160s", name, why);
  return 0;
}

/* Returns 1 or 0, or -1 with errno. */
static int is_database(const char *path) {
  char header[sizeof MAGIC] = "";
  AUTO_CLOSE int fd = open(path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
  if (fd < 0 && errno == ENOENT) /* a journal that SQLite has just applied */
    return 0;
  if (fd < 0 || read(fd, header, sizeof header) < 0)
    return -1;
  return memcmp(header, MAGIC, sizeof header) == 0;
}

static int check_file(const char *path, const char *name, struct sqlite_report *report, struct err *err) {
  int found = is_database(path);
  if (found < 0)
    return note_unchecked(report, name, strerror(errno));
  if (!found)
    return 0;
  if (!load_library())
    return note_unchecked(report, name, "install libsqlite3-0 on the node");

  char message[MESSAGE_MAX] = "";
  sqlite3 *db = NULL;
  int code = sqlite.open_v2(path, &db, SQLITE_OPEN_READWRITE, NULL);
  if (code == SQLITE_OK)
    code = run_check(db, message);
  if (code != SQLITE_OK)
    snprintf(message, sizeof message, "%s", sqlite.errmsg(db));
  sqlite.close(db);

  if (code == SQLITE_OK && strcmp(message, "ok") == 0) {
    report->passed++;
    return 0;
  }

  bool newer_syntax = strstr(message, "syntax error") != NULL;
  if (code == SQLITE_OK || code == SQLITE_NOTADB || (code == SQLITE_CORRUPT && !newer_syntax))
    return err_set(err, ERR_IO, "%.150s is corrupt: %s", name, message);
  return note_unchecked(report, name, message);
}

int sqlite_check_tree(const char *root, struct sqlite_report *ret, struct err *err) {
  *ret = (struct sqlite_report){0};
  FTS *walk = fts_open((char *[]){PB_BORROW(root), NULL}, FTS_PHYSICAL | FTS_NOCHDIR, NULL);
  if (!walk)
    return note_unchecked(ret, root, strerror(errno));

  int rc = 0;
  for (FTSENT *entry; rc == 0 && (errno = 0, entry = fts_read(walk));) {
    const char *name = entry->fts_level ? entry->fts_path + strlen(root) + 1 : root;
    if (entry->fts_info == FTS_F)
      rc = check_file(entry->fts_path, name, ret, err);
    else if (entry->fts_errno && entry->fts_errno != ENOENT)
      note_unchecked(ret, name, strerror(entry->fts_errno));
  }
  if (rc == 0 && errno)
    note_unchecked(ret, root, strerror(errno));

  fts_close(walk);
  return rc;
}

static int add_statement(void *statements, int columns, char **values, char **names) {
  (void)names;
  return columns && values[0] && buf_add_str(statements, values[0]) < 0;
}

/* VACUUM copies index entries in their stored order, so substitutes for the application's collations are never compared with. */
static int run_vacuum(sqlite3 *db) {
  static const char cleanups[] = "SELECT printf('INSERT INTO \"%w\"(\"%w\") VALUES(''optimize'');', name, name) FROM sqlite_master "
                                 "WHERE sql LIKE 'CREATE VIRTUAL TABLE%' AND replace(sql, ' ', '') LIKE '%USINGfts_(%' UNION ALL "
                                 "SELECT 'DELETE FROM ' || name || ';' FROM sqlite_master WHERE name IN ('sqlite_stat3', 'sqlite_stat4')";
  AUTO_BUF struct buf statements = BUF_INIT(STATEMENTS_MAX);

  int code = sqlite.collation_needed(db, NULL, substitute_collation);
  if (code == SQLITE_OK)
    code = sqlite.exec(db, cleanups, add_statement, &statements, NULL);
  if (code == SQLITE_OK)
    code = sqlite.exec(db, buf_str(&statements), NULL, NULL, NULL);
  if (code == SQLITE_OK)
    code = sqlite.exec(db, "PRAGMA secure_delete = ON; VACUUM; PRAGMA wal_checkpoint(TRUNCATE)", NULL, NULL, NULL);
  return code;
}

/* VACUUM writes a temporary copy and a journal, on the disk that production uses. */
static int check_vacuum_space(const char *path, struct err *err) {
  struct stat file;
  struct statvfs fs;
  if (stat(path, &file) < 0 || statvfs(path, &fs) < 0)
    return err_errno(err, errno, "measuring %s", path);

  uint64_t missing = snapshot_space_missing_mib(&fs, 2 * (uint64_t)file.st_size);
  if (missing)
    return err_set(err, ERR_NO_SPACE, "not enough disk space to vacuum %.150s: free at least %" PRIu64 " MiB on Docker's disk", path, missing);
  return 0;
}

int sqlite_vacuum(const char *path, struct err *err) {
  int found = is_database(path);
  if (found < 0)
    return err_errno(err, errno, "reading %s", path);
  if (!found)
    return 0;
  if (!load_library())
    return err_set(err, ERR_UNPROCESSABLE, "%.150s is an SQLite database: install libsqlite3-0 on the node", path);
  if (check_vacuum_space(path, err) < 0)
    return -1;

  sqlite3 *db = NULL;
  int code = sqlite.open_v2(path, &db, SQLITE_OPEN_READWRITE, NULL);
  if (code == SQLITE_OK)
    code = run_vacuum(db);
  if (code != SQLITE_OK)
    err_set(err, ERR_IO, "cannot vacuum %.150s: %.160s", path, sqlite.errmsg(db));

  sqlite.close(db);
  return code == SQLITE_OK ? 0 : -1;
}

static const char *as_one_line(char *text) {
  for (char *at = text; *at; at++)
    if ((unsigned char)*at < ' ')
      *at = ' ';
  return text;
}

int sqlite_check_main(const char *root) {
  struct sqlite_report report;
  struct err err;

  if (sqlite_check_tree(root, &report, &err) < 0)
    printf(SQLITE_CHECK_CORRUPT "%s\n", as_one_line(err.msg));
  else
    printf("%u %s\n", report.passed, as_one_line(report.unchecked));
  return fflush(stdout) == 0 ? 0 : 1;
}
