#include "orca-agent/snapshots/mirror_content.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/param.h>
#include <sys/uio.h>
#include <unistd.h>

#include "orca-agent/snapshot_space.h"

#define SEGMENT ((off_t)8 << 20)  /* a thread's unit of work */
#define CHUNK ((size_t)128 << 10) /* read at once; two of them fit into the processor's cache */
#define BLOCK ((size_t)4096)      /* written only if it differs */
#define THREADS_MAX 8
#define SAMPLES 256
#define CHANGED_SAMPLES_MAX (SAMPLES / 32)

struct job {
  int source, copy;
  off_t size, copy_size;
  bool write_behind;
  _Atomic off_t next;
  atomic_bool failed;
  struct err *err; /* written by the thread that sets `failed` */
};

/* Pads with zeros after the end of the file, which the application may truncate at any time. */
static int read_chunk(int fd, uint8_t *data, size_t len, off_t at, struct err *err) {
  size_t done = 0;
  while (done < len) {
    ssize_t n = pread(fd, data + done, len - done, at + (off_t)done);
    if (n < 0)
      return err_errno(err, errno, "reading");
    if (n == 0)
      break;
    done += (size_t)n;
  }

  memset(data + done, 0, len - done);
  return 0;
}

static int write_range(int fd, const uint8_t *data, size_t len, off_t at, struct err *err) {
  for (size_t done = 0; done < len;) {
    ssize_t n = pwrite(fd, data + done, len - done, at + (off_t)done);
    if (n < 0)
      return err_errno(err, errno, "writing");
    done += (size_t)n;
  }
  return 0;
}

static int mirror_chunk(const struct job *job, uint8_t *buffer, off_t at, struct err *err) {
  size_t len = (size_t)MIN((off_t)CHUNK, job->size - at);
  uint8_t *wanted = buffer, *present = buffer + CHUNK;
  if (read_chunk(job->source, wanted, len, at, err) < 0)
    return -1;
  if (at >= job->copy_size)
    memset(present, 0, len);
  else if (read_chunk(job->copy, present, len, at, err) < 0)
    return -1;

  if (memcmp(wanted, present, len) == 0)
    return 0;
  if (snapshot_space_check_fd(job->copy, len, err) < 0)
    return -1;

  for (size_t start = 0; start < len;) {
    size_t end = start;
    while (end < len && memcmp(wanted + end, present + end, MIN(BLOCK, len - end)) != 0)
      end = MIN(end + BLOCK, len);

    if (write_range(job->copy, wanted + start, end - start, at + (off_t)start, err) < 0)
      return -1;
    start = end + BLOCK;
  }
  return 0;
}

static bool is_hole(int fd, off_t start, off_t end) {
  off_t data = lseek(fd, start, SEEK_DATA);
  return data < 0 ? errno == ENXIO : data >= end;
}

static int mirror_segment(const struct job *job, uint8_t *buffer, off_t start, struct err *err) {
  off_t end = start + MIN(SEGMENT, job->size - start);
  if (job->size > SEGMENT && is_hole(job->source, start, end) && is_hole(job->copy, start, end))
    return 0;

  for (off_t at = start; at < end; at += (off_t)CHUNK)
    if (mirror_chunk(job, buffer, at, err) < 0)
      return -1;

  bool flush = job->write_behind && job->size >= SEGMENT;
  if (flush && sync_file_range(job->copy, start, end - start, SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER) < 0)
    return err_errno(err, errno, "flushing");
  return 0;
}

static void *work(void *arg) {
  struct job *job = arg;
  alignas(BLOCK) uint8_t buffer[2 * CHUNK]; /* the kernel copies much faster into page-aligned memory */
  struct err err;

  while (!job->failed) {
    off_t start = atomic_fetch_add(&job->next, SEGMENT);
    if (start >= job->size)
      break;
    if (mirror_segment(job, buffer, start, &err) < 0 && !atomic_exchange(&job->failed, true))
      *job->err = err;
  }
  return NULL;
}

int mirror_content(int source, off_t size, int copy, off_t copy_size, bool write_behind, struct err *err) {
  struct job job = {.source = source, .copy = copy, .size = size, .copy_size = copy_size, .write_behind = write_behind, .err = err};
  if (size != copy_size && ftruncate(copy, size) < 0)
    return err_errno(err, errno, "setting the size");

  /* If a thread cannot be created, the others do its share. */
  pthread_t helpers[THREADS_MAX - 1];
  long threads = size > SEGMENT ? sysconf(_SC_NPROCESSORS_ONLN) : 1;
  long started = 0;
  while (started + 1 < MIN(threads, THREADS_MAX) && pthread_create(&helpers[started], NULL, work, &job) == 0)
    started++;

  work(&job);
  while (started)
    pthread_join(helpers[--started], NULL);
  return job.failed ? -1 : 0;
}

static bool read_cached_block(int fd, void *data, off_t at) {
  return preadv2(fd, &(struct iovec){.iov_base = data, .iov_len = BLOCK}, 1, at, RWF_NOWAIT) == (ssize_t)BLOCK;
}

bool mirror_content_is_warm(int source, off_t size, int copy) {
  if (size < SEGMENT)
    return false;

  unsigned changed = 0;
  for (off_t n = 0; n < SAMPLES; n++) {
    uint8_t wanted[BLOCK], present[BLOCK];
    off_t at = size / (off_t)BLOCK * n / SAMPLES * (off_t)BLOCK;
    if (!read_cached_block(source, wanted, at) || !read_cached_block(copy, present, at))
      return false;

    changed += memcmp(wanted, present, BLOCK) != 0;
  }
  return changed <= CHANGED_SAMPLES_MAX;
}
