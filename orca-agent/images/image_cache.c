#include "orca-agent/images/image_cache.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/statvfs.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/crypto/crypto.h"
#include "common/file.h"
#include "common/image_ref.h"
#include "orca-agent/images/image_archive.h"

#define DIGITS 64
#define LINE (DIGITS + 1u)
#define LIST_SUFFIX ".parts"
#define LIST_MAX ((size_t)1 << 20)
#define ALL_LISTS_MAX ((size_t)64 << 20)
#define SHARED_ENTRY_MIN ((uint64_t)64 << 10)
#define RESERVE_MAX ((uint64_t)5 << 30) /* a tenth of the disk stays free for the store, up to this many bytes */

/* ---- lists of parts ---- */

static char *list_path(const char *directory, const char *id) {
  assert(image_ref_is_id(id));
  return xasprintf("%s/%s" LIST_SUFFIX, directory, strchr(id, ':') + 1);
}

static char *part_path(const char *directory, const char *digest) {
  return xasprintf("%s/%.*s", directory, DIGITS, digest);
}

/* Succeeds only if every part exists. */
static int read_list(const char *directory, const char *id, struct buf *list, struct err *err) {
  if (!image_ref_is_id(id))
    return err_set(err, ERR_INVALID, "not an image ID");

  AUTO_FREE char *path = list_path(directory, id);
  if (file_read(path, FILE_NO_LINK, list, err) < 0)
    return err->sys_errno == ENOENT ? err_set(err, ERR_NOT_FOUND, "the image is not cached") : -1;
  if (!list->len)
    return err_set(err, ERR_CORRUPT, "%s is empty", path);

  for (size_t at = 0; at < list->len; at += LINE) {
    const char *line = buf_str(list) + at;
    if (strspn(line, "0123456789abcdef") != DIGITS || line[DIGITS] != '\n')
      return err_set(err, ERR_CORRUPT, "%s:%zu: expected a SHA-256 digest", path, at / LINE + 1);

    AUTO_FREE char *part = part_path(directory, line);
    if (access(part, R_OK) < 0)
      return err_errno(err, errno, "%s", part);
  }
  return 0;
}

bool image_cache_has(const char *directory, const char *id) {
  AUTO_BUF struct buf list = BUF_INIT(LIST_MAX);
  struct err err;
  return read_list(directory, id, &list, &err) == 0;
}

static int compare_digests(const void *a, const void *b) {
  return memcmp(a, b, DIGITS);
}

static bool is_used(const struct buf *sorted, const char *name) {
  if (!sorted->len || strlen(name) < DIGITS || (name[DIGITS] && strcmp(name + DIGITS, LIST_SUFFIX) != 0))
    return false;
  return bsearch(name, sorted->data, sorted->len / LINE, LINE, compare_digests) != NULL;
}

int image_cache_unused(const char *directory, char *const *ids, size_t id_count, size_t limit, char ***ret_paths, size_t *ret_count,
                       struct err *err) {
  AUTO_BUF struct buf used = BUF_INIT(ALL_LISTS_MAX);
  for (size_t i = 0; i < id_count; i++) {
    AUTO_BUF struct buf list = BUF_INIT(LIST_MAX);
    if (read_list(directory, ids[i], &list, err) == 0)
      buf_printf(&used, "%s\n%s", strchr(ids[i], ':') + 1, buf_str(&list));
    else if (err->sys_errno && err->sys_errno != ENOENT) /* it may be intact, and the last copy */
      return -1;
  }
  if (buf_failed(&used))
    return err_set(err, ERR_TOO_LARGE, "%s has too many files", directory);
  if (used.len)
    qsort(used.data, used.len / LINE, LINE, compare_digests);

  DIR *entries = file_open_dir(AT_FDCWD, directory);
  if (!entries)
    return err_errno(err, errno, "%s", directory);

  *ret_paths = xcalloc(limit, sizeof **ret_paths);
  *ret_count = 0;
  for (const struct dirent *entry; *ret_count < limit && (entry = readdir(entries));)
    if (entry->d_name[0] != '.' && !is_used(&used, entry->d_name))
      (*ret_paths)[(*ret_count)++] = xasprintf("%s/%s", directory, entry->d_name);
  closedir(entries);
  return 0;
}

/* ---- writing ---- */

struct image_cache_writer {
  char *directory, *id;
  char *new_part, *new_list; /* temporary paths */
  int fd;                    /* of new_part; -1 between parts */
  bool in_shared_entry;
  struct crypto_sha256 hash;
  struct image_archive archive;
  struct buf list;
};

struct image_cache_writer *image_cache_writer_new(const char *directory, const char *id) {
  struct image_cache_writer *writer = xmalloc(sizeof *writer);
  *writer = (struct image_cache_writer){.directory = xstrdup(directory), .id = xstrdup(id), .fd = -1, .list = BUF_INIT(LIST_MAX)};
  writer->new_part = xasprintf("%s/new-part", directory);
  writer->new_list = xasprintf("%s/new-list", directory);
  image_archive_init(&writer->archive);
  return writer;
}

void image_cache_writer_free(struct image_cache_writer *writer) {
  if (!writer)
    return;

  cleanup_fd(&writer->fd);
  image_archive_fini(&writer->archive);
  buf_free(&writer->list);
  free(writer->directory);
  free(writer->id);
  free(writer->new_part);
  free(writer->new_list);
  free(writer);
}

static int check_space(const char *directory, uint64_t needed, struct err *err) {
  struct statvfs disk;
  if (statvfs(directory, &disk) < 0)
    return err_errno(err, errno, "%s", directory);

  uint64_t tenth = (uint64_t)disk.f_blocks * disk.f_frsize / 10;
  uint64_t reserve = tenth < RESERVE_MAX ? tenth : RESERVE_MAX;
  if ((uint64_t)disk.f_bavail * disk.f_frsize < reserve + needed)
    return err_set(err, ERR_IO, "%s: the disk is nearly full: free some space on this master", directory);
  return 0;
}

static int append_to_part(struct image_cache_writer *writer, const uint8_t *data, size_t len, struct err *err) {
  if (writer->fd < 0) {
    writer->fd = open(writer->new_part, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (writer->fd < 0)
      return err_errno(err, errno, "%s", writer->new_part);
    crypto_sha256_start(&writer->hash);
  }

  crypto_sha256_add(&writer->hash, data, len);
  if (file_write_all(writer->fd, data, len) < 0)
    return err_errno(err, errno, "%s", writer->new_part);
  return 0;
}

static int end_part(struct image_cache_writer *writer, struct err *err) {
  assert(writer->fd >= 0);
  int rc = close(writer->fd);
  writer->fd = -1;
  if (rc < 0)
    return err_errno(err, errno, "%s", writer->new_part);

  uint8_t hash[32];
  char digest[DIGITS + 1];
  crypto_sha256_end(&writer->hash, hash);
  crypto_hex(hash, sizeof hash, digest);
  if (buf_printf(&writer->list, "%s\n", digest) < 0)
    return err_set(err, ERR_TOO_LARGE, "the image has too many layers");

  /* A part of another image is on disk already, and must not be replaced by one that is not. */
  AUTO_FREE char *path = part_path(writer->directory, digest);
  rc = access(path, F_OK) == 0 ? unlink(writer->new_part) : rename(writer->new_part, path);
  return rc < 0 ? err_errno(err, errno, "%s", path) : 0;
}

int image_cache_write(struct image_cache_writer *writer, const uint8_t *data, size_t len, struct err *err) {
  struct image_archive *archive = &writer->archive;
  if (check_space(writer->directory, archive->padded, err) < 0)
    return -1;

  while (len) {
    uint64_t to_boundary = archive->padded ? archive->padded : sizeof archive->header - archive->have;
    size_t slice = len < to_boundary ? len : (size_t)to_boundary;
    if (image_archive_check(archive, data, slice, err) < 0)
      return -1;
    if (append_to_part(writer, data, slice, err) < 0)
      return -1;
    data += slice;
    len -= slice;

    bool part_ends = writer->in_shared_entry ? !archive->padded : archive->padded >= SHARED_ENTRY_MIN;
    if (!part_ends)
      continue;
    writer->in_shared_entry = !writer->in_shared_entry;
    if (end_part(writer, err) < 0)
      return -1;
  }
  return 0;
}

int image_cache_write_end(struct image_cache_writer *writer, struct err *err) {
  if (image_archive_check_end(&writer->archive, err) < 0)
    return -1;
  if (strcmp(writer->archive.config, writer->id) != 0 && !image_ids_contain(&writer->archive.ids, writer->id))
    return err_set(err, ERR_DENIED, "a node sent a different image");

  if (end_part(writer, err) < 0)
    return -1;
  return file_write_unsynced(writer->new_list, writer->list.data, writer->list.len, 0600, err);
}

int image_cache_commit(const struct image_cache_writer *writer, struct err *err) {
  AUTO_FREE char *path = list_path(writer->directory, writer->id);
  return rename(writer->new_list, path) < 0 ? err_errno(err, errno, "%s", path) : 0;
}

/* ---- reading ---- */

struct image_cache_reader {
  char *directory;
  struct buf list;
  size_t at; /* offset of the current part's line */
  int fd;    /* of that part; -1: not open yet */
};

struct image_cache_reader *image_cache_reader_new(const char *directory, const char *id, struct err *err) {
  struct image_cache_reader *reader = xmalloc(sizeof *reader);
  *reader = (struct image_cache_reader){.directory = xstrdup(directory), .list = BUF_INIT(LIST_MAX), .fd = -1};
  if (read_list(directory, id, &reader->list, err) == 0)
    return reader;

  image_cache_reader_free(reader);
  return NULL;
}

void image_cache_reader_free(struct image_cache_reader *reader) {
  if (!reader)
    return;

  cleanup_fd(&reader->fd);
  buf_free(&reader->list);
  free(reader->directory);
  free(reader);
}

int image_cache_read(struct image_cache_reader *reader, uint8_t *data, size_t size, size_t *ret_len, struct err *err) {
  for (; reader->at < reader->list.len; reader->at += LINE) {
    AUTO_FREE char *path = part_path(reader->directory, buf_str(&reader->list) + reader->at);
    if (reader->fd < 0)
      reader->fd = open(path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    if (reader->fd < 0)
      return err_errno(err, errno, "%s", path);

    ssize_t len = read(reader->fd, data, size);
    if (len < 0)
      return err_errno(err, errno, "%s", path);
    if (len > 0) {
      *ret_len = (size_t)len;
      return 0;
    }

    close(reader->fd);
    reader->fd = -1;
  }

  *ret_len = 0;
  return 0;
}
