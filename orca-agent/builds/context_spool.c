#include "orca-agent/builds/context_spool.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/file.h"
#include "orca-agent/builds/context_decoder.h"
#include "orca-agent/trash.h"

#define ARCHIVE_MAX ((size_t)1 << 30) /* masters send less */

struct context_spool {
  char *path;
  int fd;
  size_t size;
  struct context_decoder *decoder;
  void *map; /* NULL until the archive is complete */
  struct context_index index;
};

struct context_spool *context_spool_new(const char *folder, struct err *err) {
  struct context_spool *spool = xcalloc(1, sizeof *spool);
  spool->decoder = context_decoder_new();
  char *own = xasprintf("%s/build", folder);
  trash_put(folder, own);                            /* what can't be removed does not disturb this build */
  spool->path = xasprintf("%s/context-XXXXXX", own); /* a late container of the build before must not find this one's files */
  spool->fd = mkdir(own, 0700) < 0 && errno != EEXIST ? -1 : mkostemp(spool->path, O_CLOEXEC);
  free(own);
  if (spool->fd >= 0)
    return spool;
  err_errno(err, errno, "failed to store the build context in %s", folder);
  context_spool_free(spool);
  return NULL;
}

const char *context_spool_path(const struct context_spool *spool) {
  return spool->path;
}

static int append(struct context_spool *spool, const void *data, size_t len, struct err *err) {
  if (len > ARCHIVE_MAX - spool->size)
    return err_set(err, ERR_TOO_LARGE, "the build context exceeds the limit of %zu MiB", ARCHIVE_MAX >> 20);
  if (file_write_all(spool->fd, data, len) < 0)
    return err_errno(err, errno, "failed to store the build context on the node");
  spool->size += len;
  return 0;
}

void context_spool_add(struct context_spool *spool, const void *data, size_t len, bool last) {
  context_decoder_feed(spool->decoder, data, len, last);
}

int context_spool_step(struct context_spool *spool, struct err *err) {
  struct context_output out;
  int more = context_decoder_step(spool->decoder, &out, err);
  if (more < 0 || append(spool, out.data, out.len, err) < 0)
    return -1;
  return more;
}

static void unmap(struct context_spool *spool) {
  context_index_free(&spool->index);
  if (spool->map)
    munmap(spool->map, spool->size);
  spool->map = NULL;
}

const struct context_index *context_spool_index(struct context_spool *spool, const char *dockerfile, struct err *err) {
  struct stat st;
  unmap(spool);
  void *map = fstat(spool->fd, &st) < 0 ? MAP_FAILED : st.st_size ? mmap(NULL, (size_t)st.st_size, PROT_READ, MAP_PRIVATE, spool->fd, 0) : NULL;
  if (map == MAP_FAILED) {
    err_errno(err, errno, "failed to read the build context on the node");
    return NULL;
  }
  spool->map = map;
  spool->size = (size_t)st.st_size;
  return context_index_read(&spool->index, map, spool->size, dockerfile, err) == 0 ? &spool->index : NULL;
}

void context_spool_free(struct context_spool *spool) {
  if (!spool)
    return;
  unmap(spool);
  context_decoder_free(spool->decoder);
  if (spool->fd >= 0)
    close(spool->fd);
  unlink(spool->path); /* else the next build does it */
  free(spool->path);
  free(spool);
}
