#include "orca-agent/volumes/seed_commit.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "common/spec/seed/seed_scan.h"
#include "common/spec/rules/spec_files.h"
#include "orca-agent/volumes/volume_paths.h"

#define STAGE SPEC_SEED_STATE ".new"
#define READ_FLAGS (O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC)

struct commit {
  struct seed_volume *volume;
  const struct seed_manifest *writes, *displaced;
  int stage;
  struct err *err;
};

static int failed(const struct commit *c, const char *path) {
  return err_errno(c->err, errno, "%.200s", *path ? path : ".");
}

static bool flushes_each(const struct commit *c) {
  return c->writes->count + c->displaced->count <= SEED_FSYNC_MAX;
}

static int flush_one(const struct commit *c, int fd) {
  return flushes_each(c) && fsync(fd) < 0 ? failed(c, "flushing the volume") : 0;
}

static int flush_all(const struct commit *c) {
  return !flushes_each(c) && syncfs(c->volume->top) < 0 ? failed(c, "flushing the volume") : 0;
}

static bool is_staged(const struct seed_entry *write) {
  return write->type != SEED_DIRECTORY && !(write->flags & SEED_ONLY_ATTRIBUTES);
}

static int remove_stage(int top, struct err *err) {
  DIR *directory = file_open_dir(top, STAGE);
  if (!directory)
    return seed_volume_unlink(top, STAGE, err);

  int rc = seed_volume_unlink(dirfd(directory), "journal", err);
  for (const struct dirent *e; rc == 0 && (e = readdir(directory));)
    if (strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0)
      rc = seed_volume_unlink(dirfd(directory), e->d_name, err);
  closedir(directory);

  if (rc == 0 && unlinkat(top, STAGE, AT_REMOVEDIR) < 0)
    return err_errno(err, errno, STAGE);
  return rc;
}

/* ---- before the journal ---- */

static int open_content(const struct seed_volume *volume, int contents, const char *hash, enum seed_cipher_mode *ret_mode) {
  int fd = contents < 0 ? -1 : openat(contents, hash, READ_FLAGS);
  *ret_mode = fd < 0 ? SEED_DECRYPT : SEED_PLAIN;

  if (fd < 0 && volume->history >= 0)
    fd = openat(volume->history, SEED_CONTENT_NAME(volume, "new", hash), READ_FLAGS);
  if (fd < 0 && volume->history >= 0)
    fd = openat(volume->history, SEED_CONTENT_NAME(volume, "old", hash), READ_FLAGS);
  return fd;
}

bool seed_commit_lacks_content(const struct seed_volume *volume, int contents, const struct seed_entry *write) {
  if (write->type != SEED_FILE || !is_staged(write))
    return false;

  enum seed_cipher_mode mode;
  AUTO_CLOSE int fd = open_content(volume, contents, write->content, &mode);
  return fd < 0;
}

static int stage_write(const struct commit *c, int contents, size_t index) {
  const struct seed_entry *entry = &c->writes->entries[index];
  AUTO_FREE char *name = xasprintf("%zu", index);

  if (entry->type == SEED_LINK) {
    if (symlinkat(entry->content, c->stage, name) < 0)
      return failed(c, entry->path);
    return fchownat(c->stage, name, entry->uid, entry->gid, AT_SYMLINK_NOFOLLOW) < 0 ? failed(c, entry->path) : 0;
  }

  enum seed_cipher_mode mode;
  AUTO_CLOSE int from = open_content(c->volume, contents, entry->content, &mode);
  if (from < 0)
    return failed(c, entry->path);
  return seed_volume_copy(c->volume, mode, from, c->stage, name, entry, flushes_each(c), c->err);
}

static int save_displaced(const struct commit *c, struct seed_entry entry) {
  const char *name;
  AUTO_CLOSE int parent = volume_open_parent(c->volume->top, entry.path, false, &name);
  if (parent < 0)
    return failed(c, entry.path);
  AUTO_CLOSE int from = openat(parent, name, READ_FLAGS);
  if (from < 0)
    return failed(c, entry.path);

  entry.mode = 0600;
  return seed_volume_copy(c->volume, SEED_ENCRYPT, from, c->volume->history, SEED_CONTENT_NAME(c->volume, "old", entry.content), &entry,
                          flushes_each(c), c->err);
}

/* A reset volume never had the files of its version. If it were recorded as that version, a rollback would delete them all. */
static bool holds_its_version(const struct seed_volume *volume, const struct seed_plan *plan) {
  if (volume->is_empty)
    return false;
  return volume->state.files.count || plan->overrides.count || strcmp(volume->state.header->digest, SPEC_SEED_INITIAL) == 0;
}

static int save_history(const struct commit *c, const struct seed_plan *plan, Model__SeedState *successor) {
  struct seed_volume *volume = c->volume;
  const char *previous = volume->state.header->digest;
  bool replaces_version = previous && strcmp(previous, successor->digest) != 0 && holds_its_version(volume, plan);
  if (!replaces_version && !c->displaced->count)
    return 0;
  if (seed_volume_create_history(volume, c->err) < 0)
    return -1;

  const struct seed_document past = {.header = successor, .files = volume->state.files, .extra = plan->overrides};
  if (replaces_version && seed_volume_save(volume, volume->history, SEED_NAME("past", previous), &past, c->err) < 0)
    return -1;

  for (size_t i = 0; i < c->displaced->count; i++)
    if (c->displaced->entries[i].type == SEED_FILE && save_displaced(c, c->displaced->entries[i]) < 0)
      return -1;
  return flush_one(c, volume->history);
}

static int prepare(const struct commit *c, int contents, const struct seed_plan *plan, Model__SeedState *header) {
  for (size_t i = 0; i < c->writes->count; i++)
    if (is_staged(&c->writes->entries[i]) && stage_write(c, contents, i) < 0)
      return -1;

  if (save_history(c, plan, header) < 0)
    return -1;
  if (flush_all(c) < 0)
    return -1;

  if (seed_volume_save(c->volume, c->stage, "state", &(struct seed_document){.header = header, .files = plan->base}, c->err) < 0)
    return -1;
  return seed_volume_save(c->volume, c->stage, "journal", &(struct seed_document){.header = header, .files = plan->writes, .extra = plan->displaced},
                          c->err);
}

/* ---- after the journal ----
 *
 * Each step can be repeated. A path that a container has changed since the plan is left alone, as if the change had followed the update. */

/* Returns 1 if the volume still has the entry, 0 if not, or -1. */
static int is_unchanged(const struct commit *c, int parent, const char *name, struct seed_entry expected) {
  const struct seed_manifest cache = {.entries = &expected, .count = 1};
  struct seed_entry found = {.path = expected.path};
  char content[PATH_MAX];

  if (seed_describe(parent, name, &cache, &found, content) < 0)
    return failed(c, expected.path);
  return seed_same_content(&found, &expected);
}

static int remove_entry(const struct commit *c, const struct seed_entry *entry) {
  const struct seed_entry *replacement = seed_manifest_find(c->writes, entry->path);
  if (!*entry->path || (replacement && is_staged(replacement) && entry->type != SEED_DIRECTORY))
    return 0;

  const char *name;
  AUTO_CLOSE int parent = volume_open_parent(c->volume->top, entry->path, false, &name);
  if (parent < 0)
    return errno == ENOENT || errno == ENOTDIR ? 0 : failed(c, entry->path);
  int unchanged = is_unchanged(c, parent, name, *entry);
  if (unchanged <= 0)
    return unchanged;

  if (unlinkat(parent, name, entry->type == SEED_DIRECTORY ? AT_REMOVEDIR : 0) < 0 && errno != ENOTEMPTY)
    return failed(c, entry->path);
  return flush_one(c, parent);
}

static int set_attributes(const struct commit *c, int parent, const char *name, const struct seed_entry *entry) {
  AUTO_CLOSE int fd = openat(parent, name, READ_FLAGS);
  if (fd < 0)
    return errno == ENOENT || errno == ELOOP ? 0 : failed(c, entry->path);

  if (fchown(fd, entry->uid, entry->gid) < 0)
    return failed(c, entry->path);
  return fchmod(fd, entry->mode) < 0 ? failed(c, entry->path) : 0;
}

static int move_into_place(const struct commit *c, int parent, const char *name, size_t index) {
  const char *path = c->writes->entries[index].path;
  if (seed_volume_has(parent, name)) {
    const struct seed_entry *displaced = seed_manifest_find(c->displaced, path);
    int unchanged = displaced ? is_unchanged(c, parent, name, *displaced) : 0;
    if (unchanged <= 0)
      return unchanged;
  }

  AUTO_FREE char *staged = xasprintf("%zu", index);
  if (renameat(c->stage, staged, parent, name) < 0 && errno != ENOENT && errno != EISDIR)
    return failed(c, path);
  return 0;
}

static int write_entry(const struct commit *c, size_t index) {
  const struct seed_entry *entry = &c->writes->entries[index];
  const char *name;
  AUTO_CLOSE int parent = volume_open_parent(c->volume->top, entry->path, true, &name);
  if (parent < 0)
    return errno == ENOTDIR ? 0 : failed(c, entry->path);

  if (entry->type == SEED_DIRECTORY && mkdirat(parent, name, 0700) < 0 && errno != EEXIST)
    return failed(c, entry->path);

  int rc = is_staged(entry) ? move_into_place(c, parent, name, index) : set_attributes(c, parent, name, entry);
  return rc < 0 ? -1 : flush_one(c, parent);
}

static int replay(const struct commit *c) {
  for (size_t i = c->displaced->count; i-- > 0;)
    if (remove_entry(c, &c->displaced->entries[i]) < 0)
      return -1;
  for (size_t i = 0; i < c->writes->count; i++)
    if (write_entry(c, i) < 0)
      return -1;
  if (flush_all(c) < 0)
    return -1;

  if (renameat(c->stage, "state", c->volume->top, SPEC_SEED_STATE) < 0 && errno != ENOENT)
    return failed(c, SPEC_SEED_STATE);
  if (fsync(c->volume->top) < 0)
    return failed(c, SPEC_SEED_STATE);

  return seed_commit_drop_uploads(c->volume, c->writes, c->err);
}

static int drop_contents(const struct seed_volume *volume, const char *prefix, const struct seed_manifest *files, struct err *err) {
  for (size_t i = 0; i < files->count; i++) {
    const struct seed_entry *entry = &files->entries[i];
    if (entry->type == SEED_FILE && seed_volume_unlink(volume->history, SEED_CONTENT_NAME(volume, prefix, entry->content), err) < 0)
      return -1;
  }
  return 0;
}

int seed_commit_drop_uploads(const struct seed_volume *volume, const struct seed_manifest *writes, struct err *err) {
  return drop_contents(volume, "new", writes, err);
}

/* A failure releases the space that the update took. Uploads stay for a retry, unless the disk is full. */
static int prepare_or_discard(const struct commit *c, int contents, const struct seed_plan *plan, Model__SeedState *header) {
  AUTO(seed_manifest_free) struct seed_manifest first_saved = {0};
  for (size_t i = 0; i < c->displaced->count; i++)
    if (!seed_volume_has(c->volume->history, SEED_CONTENT_NAME(c->volume, "old", c->displaced->entries[i].content)))
      seed_manifest_add(&first_saved, &c->displaced->entries[i]);

  if (prepare(c, contents, plan, header) == 0)
    return 0;

  /* seed_commit_open() and seed_volume_prune() delete what is left. */
  struct err secondary;
  if (remove_stage(c->volume->top, &secondary) < 0)
    return -1;

  drop_contents(c->volume, "old", &first_saved, &secondary);
  if (c->err->sys_errno == ENOSPC || c->err->sys_errno == EDQUOT)
    seed_commit_drop_uploads(c->volume, c->writes, &secondary);
  return -1;
}

int seed_commit_open(struct seed_volume *volume, int top, struct err *err) {
  if (seed_volume_open(volume, top, err) < 0)
    return -1;

  AUTO_CLOSE int stage = volume_open_folder(top, STAGE, strlen(STAGE), false);
  if (stage < 0 && errno != ENOENT && errno != ENOTDIR)
    return err_errno(err, errno, STAGE);

  AUTO(seed_document_free) struct seed_document journal = {0};
  int committed = seed_volume_load(volume, stage, "journal", &journal, err);
  if (committed < 0)
    return -1;
  if (committed && replay(&(struct commit){volume, &journal.files, &journal.extra, stage, err}) < 0)
    return -1;

  if (remove_stage(top, err) < 0)
    return -1;
  return seed_volume_read_state(volume, err);
}

int seed_commit(struct seed_volume *volume, int contents, const struct seed_plan *plan, Model__SeedState *header, struct err *err) {
  assert(!plan->conflicts.count);
  struct commit commit = {volume, &plan->writes, &plan->displaced, -1, err};
  const struct seed_entry *top = seed_manifest_find(&plan->writes, "");

  /* Programs such as initdb require an empty directory to stay empty. */
  if (plan->base.count == 1 && !volume->state.files.count)
    return top ? set_attributes(&commit, volume->top, ".", top) : 0;

  if (top) {
    volume->owner.uid = top->uid;
    volume->owner.gid = top->gid;
  }

  if (mkdirat(volume->top, STAGE, 0700) < 0)
    return failed(&commit, STAGE);
  AUTO_CLOSE int stage = volume_open_folder(volume->top, STAGE, strlen(STAGE), false);
  if (stage < 0)
    return failed(&commit, STAGE);
  commit.stage = stage;

  if (prepare_or_discard(&commit, contents, plan, header) < 0)
    return -1;

  volume->is_committed = true;
  if (replay(&commit) < 0)
    return -1;
  if (remove_stage(volume->top, err) < 0)
    return -1;
  return seed_volume_prune(volume, err);
}
