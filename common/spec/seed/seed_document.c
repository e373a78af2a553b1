#include "common/spec/seed/seed_document.h"

#include <endian.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/cleanup.h"

#define MAGIC_SIZE (sizeof SEED_MAGIC - 1)

struct encoded_entry {
  uint8_t type, flags;
  uint16_t mode;
  uint32_t uid, gid;
  uint64_t size, inode, ctime_ns;
} __attribute__((packed));

struct cursor {
  const char *at;
  size_t left;
};

void seed_document_free(struct seed_document *document) {
  pb_free(document->header);
  seed_manifest_free(&document->files);
  seed_manifest_free(&document->extra);
  free(document->storage);
  *document = (struct seed_document){0};
}

static const void *take(struct cursor *cursor, uint64_t size) {
  if (size > cursor->left)
    return NULL;

  cursor->at += size;
  cursor->left -= size;
  return cursor->at - size;
}

/* At the end of the input, returns a number that exceeds every size. */
static uint64_t take_number(struct cursor *cursor) {
  uint64_t number = UINT64_MAX;
  const void *bytes = take(cursor, sizeof number);
  if (bytes)
    memcpy(&number, bytes, sizeof number);
  return le64toh(number);
}

static bool take_manifest(struct cursor *cursor, struct seed_manifest *manifest) {
  const char *previous = NULL;

  for (uint64_t left = take_number(cursor); left; left--) {
    const struct encoded_entry *raw = take(cursor, sizeof *raw);
    const char *path = take(cursor, strnlen(cursor->at, cursor->left) + 1);
    const char *content = take(cursor, strnlen(cursor->at, cursor->left) + 1);
    if (!raw || !path || !content)
      return false;

    struct seed_entry entry = {.path = path,
                               .content = content,
                               .type = raw->type,
                               .flags = raw->flags,
                               .mode = le16toh(raw->mode),
                               .uid = le32toh(raw->uid),
                               .gid = le32toh(raw->gid),
                               .size = le64toh(raw->size),
                               .inode = le64toh(raw->inode),
                               .ctime_ns = (int64_t)le64toh(raw->ctime_ns)};
    if (!seed_entry_is_valid(&entry) || (previous && strcmp(previous, path) >= 0))
      return false;

    seed_manifest_add(manifest, &entry);
    previous = path;
  }
  return true;
}

static int malformed(struct err *err) {
  return err_set(err, ERR_CORRUPT, "the file list is malformed");
}

static int read_exactly(int fd, char *to, size_t size, struct err *err) {
  for (size_t done = 0; done < size;) {
    ssize_t n = read(fd, to + done, size - done);
    if (n < 0)
      return err_errno(err, errno, "reading the file list");
    if (!n)
      return malformed(err);
    done += (size_t)n;
  }
  return 0;
}

int seed_document_read(int fd, struct seed_document *ret, struct err *err) {
  struct stat st;
  if (fstat(fd, &st) < 0)
    return err_errno(err, errno, "reading the file list");
  if (!S_ISREG(st.st_mode))
    return malformed(err);

  char start[MAGIC_SIZE + sizeof(uint64_t)] = {0};
  if (read_exactly(fd, start, sizeof start, err) < 0)
    return -1;
  uint64_t size = take_number(&(struct cursor){start + MAGIC_SIZE, sizeof size});
  if (memcmp(start, SEED_MAGIC, MAGIC_SIZE) != 0 || size > SEED_DOCUMENT_MAX || size > (uint64_t)st.st_size)
    return malformed(err);

  AUTO_FREE char *storage = xmalloc(sizeof start + size);
  memcpy(storage, start, sizeof start);
  if (read_exactly(fd, storage + sizeof start, size, err) < 0)
    return -1;
  if (seed_document_decode(storage, sizeof start + size, ret, err) < 0)
    return -1;

  ret->storage = TAKE(storage);
  return 0;
}

int seed_document_decode(const char *bytes, size_t size, struct seed_document *ret, struct err *err) {
  struct cursor cursor = {bytes, size};
  const char *magic = take(&cursor, MAGIC_SIZE);
  uint64_t rest = take_number(&cursor);
  if (!magic || memcmp(magic, SEED_MAGIC, MAGIC_SIZE) != 0 || rest != cursor.left)
    return malformed(err);

  AUTO(seed_document_free) struct seed_document document = {0};
  uint64_t header_size = take_number(&cursor);
  const uint8_t *header = take(&cursor, header_size);
  if (header)
    document.header = (void *)pb_unpack(&model__seed_state__descriptor, header, header_size, err);
  if (!document.header || !take_manifest(&cursor, &document.files) || !take_manifest(&cursor, &document.extra) || cursor.left)
    return malformed(err);

  *ret = document;
  memset(&document, 0, sizeof document);
  return 0;
}

static void add_number(struct buf *to, uint64_t number) {
  number = htole64(number);
  buf_add(to, &number, sizeof number);
}

static void add_manifest(struct buf *to, const struct seed_manifest *manifest) {
  add_number(to, manifest->count);

  for (size_t i = 0; i < manifest->count; i++) {
    const struct seed_entry *entry = &manifest->entries[i];
    struct encoded_entry raw = {.type = (uint8_t)entry->type,
                                .flags = (uint8_t)entry->flags,
                                .mode = htole16((uint16_t)entry->mode),
                                .uid = htole32(entry->uid),
                                .gid = htole32(entry->gid),
                                .size = htole64(entry->size),
                                .inode = htole64(entry->inode),
                                .ctime_ns = htole64((uint64_t)entry->ctime_ns)};
    buf_add(to, &raw, sizeof raw);
    buf_add(to, entry->path, strlen(entry->path) + 1);
    buf_add(to, entry->content, strlen(entry->content) + 1);
  }
}

int seed_document_encode(const struct seed_document *document, struct buf *to, struct err *err) {
  buf_add(to, SEED_MAGIC, MAGIC_SIZE);
  add_number(to, 0);
  size_t start = to->len;

  add_number(to, protobuf_c_message_get_packed_size(&document->header->base));
  int packed = pb_pack(&document->header->base, to);
  add_manifest(to, &document->files);
  add_manifest(to, &document->extra);
  if (packed < 0 || buf_failed(to))
    return err_set(err, ERR_TOO_LARGE, "the directory has too many files: use a host path");

  uint64_t size = htole64(to->len - start);
  memcpy(to->data + start - sizeof size, &size, sizeof size);
  return 0;
}

struct seed_entry seed_entry_from_proto(const Model__MountFile *file) {
  struct seed_entry entry = {
      .path = PB_STR(file->path), .content = "", .type = SEED_DIRECTORY, .mode = file->mode, .uid = file->uid, .gid = file->gid, .size = UINT64_MAX};

  if (file->link) {
    entry.type = SEED_LINK;
    entry.content = file->link;
  } else if (!file->folder) {
    entry.type = SEED_FILE;
    entry.content = PB_STR(file->sha256);
  }
  return entry;
}
