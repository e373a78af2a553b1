#include "orca-agent/volumes/seed_apply.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "common/file.h"
#include "common/spec/formats/read_file.h"
#include "common/spec/rules/spec_files.h"
#include "orca-agent/volumes/volume_paths.h"

#define STAGE SPEC_SEED_STATE ".new" /* a folder with the new files, until they are renamed */
#define STATE_MAX ((size_t)16 << 20)
#define SYNCED_ONE_BY_ONE 64 /* more files are written out together, with all else on their file system */

/* What the volume has at a path. */
struct found {
  bool absent;
  struct stat st;
  char content[PATH_MAX]; /* the hash of a file, the target of a link */
};

/* What happens to one entry of the order. */
struct step {
  bool write, set_owner;
  struct stat owner; /* with its mode */
};

struct update {
  int top, contents, stage;
  const Model__SeedOrder *order;
  Model__SeedState *state;
  bool was_empty, interrupted;
  struct step *steps;
  size_t writes;
  struct err *err;
};

static const char *path_of(const Model__MountFile *file) {
  return PB_STR(file->path);
}

static const Model__MountFile *find(Model__MountFile *const *files, size_t count, const char *path) {
  for (size_t i = 0; i < count; i++)
    if (strcmp(path_of(files[i]), path) == 0)
      return files[i];
  return NULL;
}

static int failed(const struct update *u, const char *path) {
  return err_errno(u->err, errno, "%.200s", *path ? path : "its top");
}

/* ---- looking ---- */

static int hash_file(int folder, const char *name, char out[65]) {
  uint8_t piece[1 << 16], digest[32];
  struct crypto_sha256 hash;
  ssize_t n;
  int fd = openat(folder, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
  if (fd < 0)
    return -1;
  crypto_sha256_start(&hash);
  while ((n = read(fd, piece, sizeof piece)) > 0)
    crypto_sha256_add(&hash, piece, (size_t)n);
  crypto_sha256_end(&hash, digest);
  crypto_hex(digest, sizeof digest, out);
  close(fd);
  return n < 0 ? -1 : 0;
}

static int look_at(const struct update *u, const char *path, struct found *ret) {
  const char *name;
  int folder = volume_open_parent(u->top, path, false, &name), rc = 0;
  *ret = (struct found){0};
  ret->absent = folder < 0 || fstatat(folder, name, &ret->st, AT_SYMLINK_NOFOLLOW) < 0;
  if (ret->absent)
    rc = errno == ENOENT || errno == ENOTDIR ? 0 : -1;
  else if (S_ISLNK(ret->st.st_mode))
    rc = readlinkat(folder, name, ret->content, sizeof ret->content - 1) < 0 ? -1 : 0;
  else if (S_ISREG(ret->st.st_mode) && ret->st.st_size <= (off_t)SPEC_FILE_PARTS_MAX * SPEC_FILE_MAX)
    rc = hash_file(folder, name, ret->content);
  if (rc < 0)
    failed(u, path);
  if (folder >= 0)
    close(folder);
  return rc;
}

/* Owners and modes don't count: many images set them when they start. */
static bool matches(const struct found *found, const Model__MountFile *file) {
  if (!file || found->absent)
    return false;
  if (file->folder)
    return S_ISDIR(found->st.st_mode);
  return (file->link ? S_ISLNK(found->st.st_mode) : S_ISREG(found->st.st_mode)) &&
         strcmp(found->content, file->link ? file->link : PB_STR(file->sha256)) == 0;
}

static bool is_of_earlier_deploy(const struct update *u, const char *path, const struct found *found) {
  for (size_t i = 0; i < u->state->n_files; i++)
    if (strcmp(path_of(u->state->files[i]), path) == 0 && matches(found, u->state->files[i]))
      return true;
  return false;
}

/* 1: the folder has something that no deploy has put there. */
static int has_additions(const struct update *u, const char *path) {
  int fd = volume_open_folder(u->top, path, strlen(path), false), rc = 0;
  DIR *dir = fd < 0 ? NULL : fdopendir(fd);
  if (!dir) {
    failed(u, path);
    if (fd >= 0)
      close(fd);
    return -1;
  }
  for (const struct dirent *e; rc == 0 && (e = readdir(dir));) {
    if (strcmp(e->d_name, ".") == 0 || strcmp(e->d_name, "..") == 0 || (!*path && strcmp(e->d_name, STAGE) == 0))
      continue;
    char *inner = xasprintf("%s%s%s", path, *path ? "/" : "", e->d_name);
    const Model__MountFile *earlier = find(u->state->files, u->state->n_files, inner);
    rc = !earlier ? 1 : earlier->folder ? has_additions(u, inner) : 0;
    free(inner);
  }
  closedir(dir);
  return rc;
}

/* ---- checks: 1 is a conflict ---- */

static int conflict(const struct update *u, const char *what, const char *path) {
  err_set(u->err, ERR_CONFLICT, "a container has %s %.200s", what, path);
  return 1;
}

/* SQLite leaves a database's file as it is while its changes are in a file beside it. */
static int check_journals(const struct update *u, const char *path) {
  static const char *const endings[] = {"-wal", "-journal"};
  int rc = 0;
  for (size_t i = 0; rc == 0 && i < sizeof endings / sizeof *endings; i++) {
    struct found found;
    char *journal = xasprintf("%s%s", path, endings[i]);
    rc = look_at(u, journal, &found);
    if (rc == 0 && !found.absent && !find(u->state->files, u->state->n_files, journal))
      rc = conflict(u, "changed", path);
    free(journal);
  }
  return rc;
}

static int check_earlier(const struct update *u, const Model__MountFile *earlier) {
  const char *path = path_of(earlier);
  const Model__MountFile *wanted = find(u->order->files, u->order->n_files, path);
  struct found found;
  if (earlier->folder)
    return 0;
  if (look_at(u, path, &found) < 0)
    return -1;
  if (found.absent)
    return wanted && !u->interrupted ? conflict(u, "removed", path) : 0;
  if (matches(&found, wanted))
    return 0;
  return is_of_earlier_deploy(u, path, &found) ? check_journals(u, path) : conflict(u, "changed", path);
}

static bool same_owner(const Model__MountFile *a, const Model__MountFile *b) {
  return a->uid == b->uid && a->gid == b->gid && a->mode == b->mode;
}

static int plan_step(struct update *u, const Model__MountFile *wanted, struct step *ret) {
  const char *path = path_of(wanted);
  const Model__MountFile *earlier = find(u->state->files, u->state->n_files, path);
  struct found found;
  if (look_at(u, path, &found) < 0)
    return -1;
  ret->write = !matches(&found, wanted);
  if (ret->write && !found.absent) {
    int rc = !is_of_earlier_deploy(u, path, &found) ? 1 : S_ISDIR(found.st.st_mode) ? has_additions(u, path) : 0;
    if (rc)
      return rc < 0 ? -1 : conflict(u, "made its own", path);
  }
  /* What a container has set stays until the seed's own owner or mode changes. */
  bool owner_changes = u->was_empty || (earlier && (u->interrupted || !same_owner(earlier, wanted)));
  bool keeps_owner = !owner_changes && !found.absent && S_ISREG(found.st.st_mode) && wanted->sha256;
  ret->owner = keeps_owner ? found.st : (struct stat){.st_uid = wanted->uid, .st_gid = wanted->gid, .st_mode = wanted->mode};
  ret->set_owner = owner_changes || ret->write;
  u->writes += ret->write;
  return 0;
}

static int plan(struct update *u) {
  int rc = 0;
  for (size_t i = 0; rc == 0 && i < u->state->n_files; i++)
    rc = check_earlier(u, u->state->files[i]);
  for (size_t i = 0; rc == 0 && i < u->order->n_files; i++)
    rc = plan_step(u, u->order->files[i], &u->steps[i]);
  return rc;
}

/* ---- the state ---- */

/* Containers can write it too. One that makes no sense is as none: nothing is overwritten then. */
static Model__SeedState *read_state(int top) {
  struct buf packed = BUF_INIT(STATE_MAX);
  struct err err;
  Model__SeedState *state = NULL;
  int fd = openat(top, SPEC_SEED_STATE, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
  if (fd >= 0 && spec_read_fd(fd, SPEC_SEED_STATE, &packed, &err) == 0)
    state = (Model__SeedState *)(void *)pb_unpack(&model__seed_state__descriptor, packed.data, packed.len, &err);
  if (fd >= 0)
    close(fd);
  buf_free(&packed);
  for (size_t i = 0; state && i < state->n_files; i++)
    if (spec_check_below(path_of(state->files[i]))) {
      pb_free(state);
      state = NULL;
    }
  return state ? state : pb_new(&model__seed_state__descriptor);
}

static int set_owner(int fd, const struct stat *owner) {
  return fchown(fd, owner->st_uid, owner->st_gid) < 0 ? -1 : fchmod(fd, owner->st_mode & 07777);
}

/* Only the top's owner can read it: a web server must not hand out the list of files. */
static int write_state(const struct update *u, const Model__SeedState *state) {
  struct buf packed = BUF_INIT(STATE_MAX);
  struct stat owner;
  int fd = openat(u->stage, "state", O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  bool written = fd >= 0 && fstat(u->top, &owner) == 0 && fchown(fd, owner.st_uid, owner.st_gid) == 0 && pb_pack(&state->base, &packed) == 0 &&
                 file_write_all(fd, packed.data, packed.len) == 0 && fsync(fd) == 0 && renameat(u->stage, "state", u->top, SPEC_SEED_STATE) == 0 &&
                 fsync(u->top) == 0;
  int rc = written ? 0 : failed(u, SPEC_SEED_STATE);
  if (fd >= 0)
    close(fd);
  buf_free(&packed);
  return rc;
}

static const Model__SeedUser *user_in(const Model__SeedState *state, const char *name) {
  for (size_t i = 0; i < state->n_users; i++)
    if (strcmp(PB_STR(state->users[i]->name), name) == 0)
      return state->users[i];
  return NULL;
}

/* interrupted: the state that holds while files are replaced. */
static int save_state(const struct update *u, bool interrupted) {
  const Model__SeedState *old = u->state;
  Model__SeedUser *user = u->order->user;
  Model__SeedState state = MODEL__SEED_STATE__INIT;
  state.files = xcalloc(old->n_files + u->order->n_files, sizeof(Model__MountFile *));
  state.users = xcalloc(old->n_users + 1, sizeof(Model__SeedUser *));
  for (size_t i = 0; interrupted && i < old->n_files; i++)
    state.files[state.n_files++] = old->files[i];
  for (size_t i = 0; i < u->order->n_files; i++)
    state.files[state.n_files++] = u->order->files[i];
  for (size_t i = 0; i < old->n_users; i++)
    if (strcmp(PB_STR(old->users[i]->name), user->name) != 0)
      state.users[state.n_users++] = old->users[i];
  state.users[state.n_users++] = user;
  state.digest = interrupted ? NULL : user->digest;
  bool as_before = strcmp(PB_STR(old->digest), user->digest) == 0 && old->revision_ms > user->revision_ms;
  PB_SET(&state, revision_ms, as_before ? old->revision_ms : user->revision_ms);
  int rc = write_state(u, &state);
  free(state.files);
  free(state.users);
  return rc;
}

/* Services that share the volume are deployed one by one. One that only starts again brings no older files back; one that is rolled back does. */
static bool is_outdated(const Model__SeedState *state, const Model__SeedUser *user) {
  const Model__SeedUser *before = user_in(state, user->name);
  if (before && strcmp(PB_STR(before->digest), user->digest) == 0)
    return user->revision_ms <= before->revision_ms || user->revision_ms < state->revision_ms;
  return user->revision_ms < state->revision_ms && !(before && user->revision_ms < before->revision_ms);
}

/* ---- changes ---- */

static int remove_stage(const struct update *u) {
  DIR *dir = file_open_dir(u->top, STAGE);
  if (!dir)
    return errno == ENOENT || unlinkat(u->top, STAGE, 0) == 0 ? 0 : failed(u, STAGE);
  for (const struct dirent *e; (e = readdir(dir));)
    unlinkat(dirfd(dir), e->d_name, 0); /* what stays makes the next call fail */
  closedir(dir);
  return unlinkat(u->top, STAGE, AT_REMOVEDIR) < 0 ? failed(u, STAGE) : 0;
}

static int open_stage(struct update *u) {
  if (remove_stage(u) < 0)
    return -1;
  if (mkdirat(u->top, STAGE, 0700) < 0 || (u->stage = volume_open_folder(u->top, STAGE, strlen(STAGE), false)) < 0)
    return failed(u, STAGE);
  return 0;
}

static int sync_one(const struct update *u, int fd) {
  return u->writes > SYNCED_ONE_BY_ONE ? 0 : fsync(fd);
}

static int sync_all(const struct update *u) {
  return u->writes > SYNCED_ONE_BY_ONE && syncfs(u->top) < 0 ? failed(u, "") : 0;
}

static int stage_file(const struct update *u, const char *name, const struct stat *owner) {
  uint8_t piece[1 << 16];
  int from = openat(u->contents, name, O_RDONLY | O_CLOEXEC),
      to = from < 0 ? -1 : openat(u->stage, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  ssize_t n = to < 0 ? -1 : 1;
  while (n > 0 && (n = read(from, piece, sizeof piece)) > 0)
    n = file_write_all(to, piece, (size_t)n) < 0 ? -1 : n;
  int rc = n < 0 || set_owner(to, owner) < 0 ? -1 : sync_one(u, to), cause = errno;
  if (from >= 0)
    close(from);
  if (to >= 0)
    close(to);
  errno = cause;
  return rc;
}

static int stage(const struct update *u, size_t n) {
  const Model__MountFile *file = u->order->files[n];
  char name[24];
  snprintf(name, sizeof name, "%zu", n);
  if (!u->steps[n].write || file->folder)
    return 0;
  int rc = !file->link                                 ? stage_file(u, name, &u->steps[n].owner)
           : symlinkat(file->link, u->stage, name) < 0 ? -1
                                                       : fchownat(u->stage, name, file->uid, file->gid, AT_SYMLINK_NOFOLLOW);
  return rc < 0 ? failed(u, path_of(file)) : 0;
}

/* A folder in which containers have files stays. */
static int remove_earlier(const struct update *u, const Model__MountFile *earlier) {
  const char *path = path_of(earlier), *name;
  const Model__MountFile *wanted = find(u->order->files, u->order->n_files, path);
  if (wanted && !wanted->folder == !earlier->folder)
    return 0;
  int folder = volume_open_parent(u->top, path, false, &name);
  int rc = folder < 0 || unlinkat(folder, name, earlier->folder ? AT_REMOVEDIR : 0) < 0 ? -1 : sync_one(u, folder);
  if (rc < 0)
    rc = errno == ENOENT || errno == ENOTDIR || errno == ENOTEMPTY || errno == EISDIR ? 0 : failed(u, path);
  if (folder >= 0)
    close(folder);
  return rc;
}

static int change_owner(int folder, const char *name, const Model__MountFile *file, const struct stat *owner) {
  if (file->link)
    return fchownat(folder, name, owner->st_uid, owner->st_gid, AT_SYMLINK_NOFOLLOW);
  int fd = openat(folder, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC), rc = fd < 0 ? -1 : set_owner(fd, owner), cause = errno;
  if (fd >= 0)
    close(fd);
  errno = cause;
  return rc;
}

static int put_in_place(const struct update *u, size_t n) {
  const Model__MountFile *file = u->order->files[n];
  const struct step *step = &u->steps[n];
  const char *name;
  char staged[24];
  if (!step->set_owner)
    return 0;
  snprintf(staged, sizeof staged, "%zu", n);
  int folder = volume_open_parent(u->top, path_of(file), true, &name), rc;
  if (folder < 0 || (step->write && file->folder && mkdirat(folder, name, 0700) < 0 && errno != EEXIST))
    rc = -1;
  else if (step->write && !file->folder)
    rc = renameat(u->stage, staged, folder, name);
  else
    rc = change_owner(folder, name, file, &step->owner);
  rc = rc < 0 || (step->write && sync_one(u, folder) < 0) ? failed(u, path_of(file)) : 0;
  if (folder >= 0)
    close(folder);
  return rc;
}

/* Nothing is replaced before all new files are on the disk. */
static int carry_out(struct update *u) {
  if (u->order->n_files == 1 && !u->state->n_files) /* an empty folder stays empty, which programs such as initdb ask for */
    return put_in_place(u, 0);
  int rc = open_stage(u);
  for (size_t i = 0; rc == 0 && i < u->order->n_files; i++)
    rc = stage(u, i);
  if (rc == 0)
    rc = sync_all(u) < 0 ? -1 : save_state(u, true);
  for (size_t i = u->state->n_files; rc == 0 && i-- > 0;)
    rc = remove_earlier(u, u->state->files[i]);
  for (size_t i = 0; rc == 0 && i < u->order->n_files; i++)
    rc = put_in_place(u, i);
  return rc < 0 || sync_all(u) < 0 ? -1 : save_state(u, false);
}

static enum seed_result update(struct update *u) {
  const Model__SeedUser *user = u->order->user, *before = user_in(u->state, user->name);
  int filled = u->state->n_files ? 1 : has_additions(u, "");
  if (filled < 0)
    return SEED_FAILED;
  u->was_empty = !filled;
  u->interrupted = u->state->n_files && !u->state->digest;
  if (u->order->folder_absent && filled)
    return SEED_APPLIED;
  if (strcmp(PB_STR(u->state->digest), user->digest) == 0)
    return (before && pb_equal(&before->base, &user->base)) || (open_stage(u) == 0 && save_state(u, false) == 0) ? SEED_APPLIED : SEED_FAILED;
  if (u->state->digest && is_outdated(u->state, user))
    return SEED_SKIPPED;
  int rc = plan(u);
  return rc > 0 ? SEED_CONFLICT : rc < 0 || carry_out(u) < 0 ? SEED_FAILED : SEED_APPLIED;
}

enum seed_result seed_apply(int top, int contents, const Model__SeedOrder *order, struct err *err) {
  struct update u = {.top = top, .contents = contents, .stage = -1, .order = order, .err = err};
  if (!order->n_files || !order->user || !order->user->name || !order->user->digest)
    return err_set(err, ERR_INVALID, "the order is not complete");
  if (flock(top, LOCK_EX) < 0)
    return failed(&u, "");
  u.state = read_state(top);
  u.steps = xcalloc(order->n_files, sizeof *u.steps);
  enum seed_result result = update(&u);
  if (u.stage >= 0) {
    struct err later;
    close(u.stage);
    u.err = result == SEED_FAILED ? &later : err;
    if (remove_stage(&u) < 0)
      result = SEED_FAILED;
  }
  flock(top, LOCK_UN);
  pb_free(u.state);
  free(u.steps);
  return result;
}
