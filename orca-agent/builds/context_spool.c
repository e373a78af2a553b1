#include "orca-agent/builds/context_spool.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/file.h"

#define ARCHIVE_MAX ((size_t)1 << 30) /* masters send less */

struct context_spool {
  int fd;
  size_t size;
  void *map; /* NULL until the archive is complete */
  struct context_index index;
};

struct context_spool *context_spool_new(const char *folder, struct err *err) {
  char *path = xasprintf("%s/build-XXXXXX", folder);
  struct context_spool *spool = xcalloc(1, sizeof *spool);
  spool->fd = mkostemp(path, O_CLOEXEC);
  if (spool->fd < 0 || unlink(path) < 0) {
    err_errno(err, errno, "the build's files can't be stored in %s", folder);
    context_spool_free(spool);
    spool = NULL;
  }
  free(path);
  return spool;
}

int context_spool_add(struct context_spool *spool, const void *data, size_t len, struct err *err) {
  if (len > ARCHIVE_MAX - spool->size)
    return err_set(err, ERR_TOO_LARGE, "the build's files have more than %zu MiB", ARCHIVE_MAX >> 20);
  if (file_write_all(spool->fd, data, len) < 0)
    return err_errno(err, errno, "the build's files can't be stored on the node");
  spool->size += len;
  return 0;
}

const struct context_index *context_spool_index(struct context_spool *spool, const char *dockerfile, struct err *err) {
  void *map = spool->size ? mmap(NULL, spool->size, PROT_READ, MAP_PRIVATE, spool->fd, 0) : NULL;
  if (map == MAP_FAILED) {
    err_errno(err, errno, "the build's files can't be read on the node");
    return NULL;
  }
  spool->map = map;
  return context_index_read(&spool->index, map, spool->size, dockerfile, err) == 0 ? &spool->index : NULL;
}

void context_spool_free(struct context_spool *spool) {
  if (!spool)
    return;
  context_index_free(&spool->index);
  if (spool->map)
    munmap(spool->map, spool->size);
  if (spool->fd >= 0)
    close(spool->fd);
  free(spool);
}
