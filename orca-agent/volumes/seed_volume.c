#include "orca-agent/volumes/seed_volume.h"

#include <assert.h>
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
#include "common/cleanup.h"
#include "common/crypto/crypto.h"
#include "common/loop.h"
#include "common/file.h"
#include "common/spec/seed/seed_scan.h"
#include "common/spec/formats/read_file.h"
#include "common/spec/rules/spec_files.h"
#include "orca-agent/volumes/volume_paths.h"

#define HISTORY SPEC_SEED_STATE ".d"
#define TEMPORARY SPEC_SEED_STATE ".tmp"
#define LEGACY_STATE_MAX ((size_t)16 << 20)
#define STAGED_GRACE (86400 * NS_PER_SEC)

const char *seed_volume_name(const char *prefix, const char *id, char out[SEED_NAME_MAX]) {
  assert(!strchr(id, '/'));
  snprintf(out, SEED_NAME_MAX, "%.8s.%.64s", prefix, id);
  return out;
}

const char *seed_volume_content_name(const struct seed_volume *volume, const char *prefix, const char *hash, char out[SEED_NAME_MAX]) {
  uint8_t digest[32];
  char id[65];
  crypto_hmac_sha256(volume->key.bytes, sizeof volume->key.bytes, hash, strlen(hash), digest);
  crypto_hex(digest, sizeof digest, id);
  return seed_volume_name(prefix, id, out);
}

int seed_volume_describe(int top, const char *path, struct seed_entry *ret, char content[PATH_MAX], struct err *err) {
  const char *name;
  *ret = (struct seed_entry){.path = path, .content = ""};

  AUTO_CLOSE int parent = volume_open_parent(top, path, false, &name);
  if (parent < 0 && (errno == ENOENT || errno == ENOTDIR))
    return 0;
  if (parent < 0 || seed_describe(parent, name, NULL, ret, content) < 0)
    return err_errno(err, errno, "%.200s", path);
  return 0;
}

bool seed_volume_has(int top, const char *path) {
  if (top < 0)
    return false;

  const char *name;
  struct stat st;
  AUTO_CLOSE int parent = volume_open_parent(top, path, false, &name);
  if (parent >= 0 && fstatat(parent, name, &st, AT_SYMLINK_NOFOLLOW) == 0)
    return true;
  return errno != ENOENT && errno != ENOTDIR;
}

int seed_volume_unlink(int directory, const char *name, struct err *err) {
  if (directory >= 0 && unlinkat(directory, name, 0) < 0 && errno != ENOENT)
    return err_errno(err, errno, "deleting %.200s", name);
  return 0;
}

static int create_temporary(struct seed_volume *volume, int directory, struct err *err) {
  if (seed_key_save(volume->top, &volume->key, &volume->owner, err) < 0)
    return -1;
  if (seed_volume_unlink(directory, TEMPORARY, err) < 0)
    return -1;

  int fd = openat(directory, TEMPORARY, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  return fd < 0 ? err_errno(err, errno, "writing to the volume") : fd;
}

static int publish_temporary(int fd, int directory, const char *name, const struct seed_entry *owner, bool durable) {
  if (fchown(fd, owner->uid, owner->gid) < 0)
    return -1;
  if (fchmod(fd, owner->mode) < 0)
    return -1;
  if (durable && fsync(fd) < 0)
    return -1;
  return renameat(directory, TEMPORARY, directory, name);
}

/* Reports errno, and releases the space at once, since the disk may be full. */
static int abandon_temporary(int directory, const char *name, struct err *err) {
  err_errno(err, errno, "writing %.200s", name);
  unlinkat(directory, TEMPORARY, 0); /* create_temporary() retries */
  return -1;
}

int seed_volume_copy(struct seed_volume *volume, enum seed_cipher_mode mode, int from, int directory, const char *name,
                     const struct seed_entry *entry, bool durable, struct err *err) {
  AUTO_CLOSE int fd = create_temporary(volume, directory, err);
  if (fd < 0)
    return -1;

  char hash[65];
  if (seed_cipher_copy(&volume->key, mode, from, fd, entry->size, hash) < 0)
    return abandon_temporary(directory, entry->path, err);
  if (strcmp(hash, entry->content) != 0) {
    abandon_temporary(directory, entry->path, err);
    return err_set(err, ERR_CORRUPT, "%.200s changed while it was copied: stop the program that writes to it, and deploy again", entry->path);
  }

  if (publish_temporary(fd, directory, name, entry, durable) < 0)
    return abandon_temporary(directory, entry->path, err);
  return 0;
}

int seed_volume_save(struct seed_volume *volume, int directory, const char *name, const struct seed_document *document, struct err *err) {
  AUTO_BUF struct buf encoded = BUF_INIT(SEED_DOCUMENT_MAX);
  if (seed_document_encode(document, &encoded, err) < 0)
    return -1;

  AUTO_CLOSE int fd = create_temporary(volume, directory, err);
  if (fd < 0)
    return -1;
  if (seed_cipher_write(&volume->key, fd, encoded.data, encoded.len) < 0)
    return abandon_temporary(directory, name, err);
  if (publish_temporary(fd, directory, name, &volume->owner, true) < 0)
    return abandon_temporary(directory, name, err);

  return fsync(directory) < 0 ? err_errno(err, errno, "writing %s", name) : 0;
}

int seed_volume_load(const struct seed_volume *volume, int directory, const char *name, struct seed_document *ret, struct err *err) {
  if (directory < 0)
    return 0;

  AUTO_CLOSE int fd = openat(directory, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
  if (fd < 0)
    return errno == ENOENT || errno == ELOOP ? 0 : err_errno(err, errno, "%s", name);

  struct stat st;
  if (fstat(fd, &st) < 0)
    return err_errno(err, errno, "%s", name);
  if (!S_ISREG(st.st_mode) || (uint64_t)st.st_size > SEED_DOCUMENT_MAX + sizeof(struct seed_cipher_header))
    return 0;

  AUTO_FREE char *storage = xmalloc((size_t)st.st_size + 1);
  ssize_t size = read(fd, storage, (size_t)st.st_size);
  if (size != st.st_size)
    return err_errno(err, size < 0 ? errno : EIO, "%s", name);

  size_t start = seed_cipher_open(&volume->key, storage, (size_t)size);
  if (seed_document_decode(storage + start, (size_t)size - start, ret, err) < 0)
    return 0;

  ret->storage = TAKE(storage);
  return 1;
}

/* Earlier releases stored a plain SeedState. An unreadable state counts as an unknown base, with which nothing is overwritten. */
static int read_legacy_state(struct seed_volume *volume, struct err *err) {
  struct seed_document *state = &volume->state;
  AUTO_BUF struct buf packed = BUF_INIT(LEGACY_STATE_MAX);
  AUTO_CLOSE int fd = openat(volume->top, SPEC_SEED_STATE, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
  if (fd >= 0 && spec_read_fd(fd, SPEC_SEED_STATE, &packed, err) == 0)
    state->header = (void *)pb_unpack(&model__seed_state__descriptor, packed.data, packed.len, err);
  if (!state->header)
    state->header = pb_new(&model__seed_state__descriptor);

  for (size_t i = 0; i < state->header->n_files; i++) {
    struct seed_entry entry = seed_entry_from_proto(state->header->files[i]), found = entry;
    char content[PATH_MAX];
    if (!seed_entry_is_valid(&entry))
      continue;

    /* An interrupted update lists both versions. */
    if (!state->header->digest && seed_volume_describe(volume->top, entry.path, &found, content, err) < 0)
      return -1;
    if (seed_same_content(&entry, &found))
      seed_manifest_add_copy(&state->files, &entry);
  }

  while (state->header->n_files)
    pb_free(state->header->files[--state->header->n_files]);
  seed_manifest_sort(&state->files);
  return 0;
}

static int check_empty(struct seed_volume *volume, struct err *err) {
  DIR *directory = file_open_dir(volume->top, ".");
  if (!directory)
    return err_errno(err, errno, "reading the volume");

  volume->is_empty = !volume->state.files.count;
  for (const struct dirent *e; volume->is_empty && (e = readdir(directory));)
    volume->is_empty = strcmp(e->d_name, ".") == 0 || strcmp(e->d_name, "..") == 0 || seed_path_is_reserved(e->d_name);
  closedir(directory);
  return 0;
}

int seed_volume_read_state(struct seed_volume *volume, struct err *err) {
  int found = seed_volume_load(volume, volume->top, SPEC_SEED_STATE, &volume->state, err);
  if (found < 0)
    return -1;
  if (!found && read_legacy_state(volume, err) < 0)
    return -1;

  if (spec_check_seed_version(PB_STR(volume->state.header->digest)))
    free(TAKE(volume->state.header->digest));
  return check_empty(volume, err);
}

int seed_volume_open(struct seed_volume *volume, int top, struct err *err) {
  if (flock(top, LOCK_EX) < 0)
    return err_errno(err, errno, "locking the volume");
  volume->top = top;

  struct stat st;
  if (fstat(top, &st) < 0)
    return err_errno(err, errno, "reading the volume");
  volume->owner = (struct seed_entry){.uid = st.st_uid, .gid = st.st_gid, .mode = 0600};

  volume->history = volume_open_folder(top, HISTORY, strlen(HISTORY), false);
  if (volume->history < 0 && errno != ENOENT && errno != ENOTDIR)
    return err_errno(err, errno, HISTORY);
  return seed_key_load(top, &volume->key, err);
}

void seed_volume_close(struct seed_volume *volume) {
  seed_document_free(&volume->state);
  if (volume->history >= 0)
    close(volume->history);
  if (volume->top >= 0)
    flock(volume->top, LOCK_UN);
}

int seed_volume_encrypt_state(int top, struct err *err) {
  AUTO(seed_volume_close) struct seed_volume volume = SEED_VOLUME_INIT;
  if (seed_volume_open(&volume, top, err) < 0)
    return -1;

  int found = seed_volume_load(&volume, top, SPEC_SEED_STATE, &volume.state, err);
  if (found <= 0)
    return found;
  return seed_volume_save(&volume, top, SPEC_SEED_STATE, &volume.state, err);
}

int seed_volume_create_history(struct seed_volume *volume, struct err *err) {
  if (volume->history >= 0)
    return 0;
  if (seed_volume_unlink(volume->top, HISTORY, err) < 0)
    return -1;

  volume->history = volume_open_folder(volume->top, HISTORY, strlen(HISTORY), true);
  return volume->history < 0 ? err_errno(err, errno, HISTORY) : 0;
}

/* Returns INT64_MAX for anything but a regular file. */
static int64_t modified_ns(DIR *directory, const char *name) {
  struct stat st;
  if (fstatat(dirfd(directory), name, &st, AT_SYMLINK_NOFOLLOW) < 0 || !S_ISREG(st.st_mode) || llabs(st.st_mtime) >= INT64_MAX / NS_PER_SEC)
    return INT64_MAX;
  return st.st_mtim.tv_sec * NS_PER_SEC + st.st_mtim.tv_nsec;
}

static int newest_first(const void *a, const void *b) {
  int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;
  return (x < y) - (x > y);
}

/* times: of the past versions, newest first. A staged version may wait indefinitely for a job, unless a later one has been applied. */
static bool is_expired(const char *name, int64_t modified, const int64_t *times, size_t count) {
  bool is_staged = strncmp(name, "new.", 4) == 0 || strncmp(name, "next.", 5) == 0;
  if (is_staged && times[0] > 0 && modified < times[0] - STAGED_GRACE)
    return true;
  return count > SEED_VERSIONS_KEPT && modified < times[SEED_VERSIONS_KEPT - 1];
}

/* A past version is saved before the contents that it needs, so modification times identify the garbage. */
int seed_volume_prune(const struct seed_volume *volume, struct err *err) {
  if (volume->history < 0)
    return 0;
  DIR *directory = file_open_dir(volume->history, ".");
  if (!directory)
    return err_errno(err, errno, HISTORY);

  AUTO_FREE int64_t *times = NULL;
  size_t count = 0, capacity = 0;
  for (const struct dirent *e; (e = readdir(directory));)
    if (strncmp(e->d_name, "past.", 5) == 0)
      ARRAY_PUSH(times, count, capacity) = modified_ns(directory, e->d_name);

  int rc = 0;
  if (count) {
    qsort(times, count, sizeof *times, newest_first);
    rewinddir(directory);
    for (const struct dirent *e; rc == 0 && (e = readdir(directory));)
      if (is_expired(e->d_name, modified_ns(directory, e->d_name), times, count))
        rc = seed_volume_unlink(volume->history, e->d_name, err);
  }

  closedir(directory);
  return rc;
}
