#include "orca-proxy/http/body_buffer.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "common/file.h"

#define DISK_RESERVE (UINT64_C(512) << 20) /* bytes that stay free: the store and the containers may share the disk */
#define LOOK_EVERY (UINT64_C(4) << 20)     /* bytes of a file between two looks at the disk */

struct body_buffer *body_buffer_new(struct worker *w) {
  struct body_buffer *b = malloc(sizeof *b);
  if (b)
    *b = (struct body_buffer){.sock = {.kind = SOCK_BUFFER, .fd = -1, .layered = true, .readable = true, .writable = true}, .w = w};
  return b;
}

static uint64_t file_size(const struct body_buffer *b) {
  return b->size > BLOCK_SIZE ? b->size - BLOCK_SIZE : 0;
}

void body_buffer_free(struct body_buffer *b) {
  if (!b)
    return;
  atomic_fetch_sub_explicit(&b->w->shared->buffered, file_size(b), memory_order_relaxed);
  if (b->block)
    block_put(b->w, b->block);
  if (b->sock.fd >= 0)
    close(b->sock.fd);
  free(b);
}

static int open_file(const char *dir) {
  char path[PATH_MAX];
  snprintf(path, sizeof path, "%.4000s/proxy/body-XXXXXX", dir);
  int fd = mkostemp(path, O_CLOEXEC);
  if (fd < 0 || unlink(path) == 0)
    return fd;
  close(fd);
  return -1;
}

/* These return why they have failed; NULL: they have not. */
static const char *add_to_file(struct body_buffer *b, const uint8_t *data, size_t len) {
  struct worker_shared *shared = b->w->shared;
  struct statvfs disk;
  uint64_t before = file_size(b);
  b->size += len;
  if (atomic_fetch_add_explicit(&shared->buffered, len, memory_order_relaxed) + len > BODY_BUFFER_FILES_MAX)
    return "this node's 2 GiB request buffer is full";
  if (b->sock.fd < 0 && (b->sock.fd = open_file(shared->state_dir)) < 0)
    return strerrordesc_np(errno);
  bool looks = !before || before / LOOK_EVERY != file_size(b) / LOOK_EVERY;
  if (looks && (fstatvfs(b->sock.fd, &disk) < 0 || (uint64_t)disk.f_bavail * disk.f_frsize < DISK_RESERVE))
    return "this node's disk is nearly full";
  return file_write_all(b->sock.fd, data, len) < 0 ? strerrordesc_np(errno) : NULL;
}

static const char *add(struct body_buffer *b, const uint8_t *data, size_t len) {
  size_t room = b->size < BLOCK_SIZE ? BLOCK_SIZE - (size_t)b->size : 0, n = len < room ? len : room;
  if (!b->block && !(b->block = block_get(b->w)))
    return "out of memory";
  if (n)
    memcpy(b->block->data + b->size, data, n);
  b->size += n;
  return n < len ? add_to_file(b, data + n, len - n) : NULL;
}

ssize_t body_buffer_write(struct sock *s, const struct iovec *iov, int count) {
  struct body_buffer *b = (struct body_buffer *)s;
  ssize_t total = 0;
  for (int i = 0; i < count && !b->fault; i++) {
    b->fault = add(b, iov[i].iov_base, iov[i].iov_len);
    total += (ssize_t)iov[i].iov_len;
  }
  s->failed = b->fault != NULL;
  return s->failed ? -1 : total;
}

ssize_t body_buffer_read(struct sock *s, void *data, size_t len) {
  struct body_buffer *b = (struct body_buffer *)s;
  uint64_t left = (b->read < BLOCK_SIZE && b->size > BLOCK_SIZE ? BLOCK_SIZE : b->size) - b->read;
  ssize_t n = (ssize_t)(len < left ? len : left);
  if (n && b->read < BLOCK_SIZE)
    memcpy(data, b->block->data + b->read, (size_t)n);
  else if (n)
    n = pread(s->fd, data, (size_t)n, (off_t)(b->read - BLOCK_SIZE));
  s->failed = n < 0;
  b->read += n > 0 ? (uint64_t)n : 0;
  return n;
}
