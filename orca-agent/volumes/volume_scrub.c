#include "orca-agent/volumes/volume_scrub.h"

#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <stdio.h>
#include <sys/stat.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "common/spec/rules/spec_files.h"
#include "orca-agent/volumes/sqlite_check.h"

#define REBUILT ".orca-rebuilt"
#define MOVING ".orca-rebuilt.moving" /* its name once the earlier files are gone */
#define SEED_HISTORY SPEC_SEED_STATE ".d"

typedef int entry_fn(const char *directory, const char *name, struct err *err);

static bool is_directory(const char *path) {
  struct stat status;
  return lstat(path, &status) == 0 && S_ISDIR(status.st_mode);
}

static int each_entry(const char *directory, entry_fn *each, struct err *err) {
  struct dirent **entries;
  int count = scandir(directory, &entries, NULL, NULL);
  if (count < 0)
    return err_errno(err, errno, "reading %s", directory);

  int rc = 0;
  for (int i = 0; i < count; i++) {
    const char *name = entries[i]->d_name;
    if (rc == 0 && strcmp(name, ".") != 0 && strcmp(name, "..") != 0)
      rc = each(directory, name, err);
    free(entries[i]);
  }

  free(entries);
  return rc;
}

static int delete_unless_rebuilt(const char *directory, const char *name, struct err *err) {
  AUTO_FREE char *path = xasprintf("%s/%s", directory, name);
  if (strcmp(name, REBUILT) != 0 && file_remove_tree(path) < 0)
    return err_errno(err, errno, "deleting %s", path);
  return 0;
}

static int move_up(const char *directory, const char *name, struct err *err) {
  AUTO_FREE char *from = xasprintf("%s/%s", directory, name);
  AUTO_FREE char *to = xasprintf("%s/../%s", directory, name);
  return rename(from, to) < 0 ? err_errno(err, errno, "moving %s", from) : 0;
}

/* These steps need no flush between them: the operation fails if the node restarts. */
static int install_rebuilt(const char *directory, struct err *err) {
  AUTO_FREE char *rebuilt = xasprintf("%s/" REBUILT, directory);
  AUTO_FREE char *moving = xasprintf("%s/" MOVING, directory);

  if (is_directory(rebuilt)) {
    if (each_entry(directory, delete_unless_rebuilt, err) < 0)
      return -1;
    if (rename(rebuilt, moving) < 0)
      return err_errno(err, errno, "renaming %s", rebuilt);
  }
  if (!is_directory(moving))
    return 0;

  if (each_entry(moving, move_up, err) < 0)
    return -1;
  return rmdir(moving) < 0 ? err_errno(err, errno, "deleting %s", moving) : 0;
}

static int scrub_entry(const FTSENT *entry, struct err *err) {
  if (entry->fts_info == FTS_D) /* its entries have not been read yet */
    return install_rebuilt(entry->fts_path, err);
  if (entry->fts_info == FTS_F)
    return sqlite_vacuum(entry->fts_path, err);
  if (entry->fts_errno && entry->fts_errno != ENOENT)
    return err_errno(err, entry->fts_errno, "reading %s", entry->fts_path);
  return 0;
}

static int scrub_tree(const char *root, struct err *err) {
  FTS *walk = fts_open((char *[]){PB_BORROW(root), NULL}, FTS_PHYSICAL | FTS_NOCHDIR, NULL);
  if (!walk)
    return err_errno(err, errno, "reading %s", root);

  int rc = 0;
  for (FTSENT *entry; rc == 0 && (errno = 0, entry = fts_read(walk));)
    rc = scrub_entry(entry, err);
  if (rc == 0 && errno)
    rc = err_errno(err, errno, "reading %s", root);

  fts_close(walk);
  return rc;
}

int volume_scrub(const char *root, struct err *err) {
  AUTO_CLOSE int top = open(root, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (top < 0)
    return err_errno(err, errno, "opening %s", root);

  AUTO_FREE char *history = xasprintf("%s/" SEED_HISTORY, root);
  if (is_directory(history) && file_remove_tree(history) < 0)
    return err_errno(err, errno, "deleting %s", history);

  /* VACUUM needs a temporary file, and the container has no other writable directory. */
  if (setenv("SQLITE_TMPDIR", root, 1) < 0)
    return err_errno(err, errno, "setting SQLITE_TMPDIR");
  if (scrub_tree(root, err) < 0)
    return -1;

  return syncfs(top) < 0 ? err_errno(err, errno, "flushing to disk") : 0;
}
