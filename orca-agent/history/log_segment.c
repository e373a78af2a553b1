#include "orca-agent/history/log_segment.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/crypto/crypto.h"
#include "common/loop.h"

/* ---- names ---- */

void log_segment_path(const char *directory, const struct log_segment_name *name, char out[PATH_MAX]) {
  snprintf(out, PATH_MAX, "%.3800s/%" PRIu64 ".%" PRIu64 ".%" PRIu32 ".%" PRId64 ".%.12s.%08" PRIu32 "+%.63s.zst", directory, name->number,
           name->revision, name->member, name->created_ms, name->container, name->sequence, name->sidecar);
}

bool log_segment_parse_name(const char *text, struct log_segment_name *ret) {
  struct log_segment_name name = {0};
  if (sscanf(text, "%" SCNu64 ".%" SCNu64 ".%" SCNu32 ".%" SCNd64 ".%12[^./].%" SCNu32 "+%63[^./]", &name.number, &name.revision, &name.member,
             &name.created_ms, name.container, &name.sequence, name.sidecar) < 6)
    return false;

  char canonical[PATH_MAX];
  log_segment_path("", &name, canonical);
  if (strcmp(canonical + 1, text) != 0)
    return false;

  *ret = name;
  return true;
}

static int by_container_and_sequence(const void *a, const void *b) {
  const struct log_segment *x = a, *y = b;
  int order = strcmp(x->name.container, y->name.container);
  return order ? order : (x->name.sequence > y->name.sequence) - (x->name.sequence < y->name.sequence);
}

int log_segment_list(const char *directory, const char *container, struct log_segment **ret, size_t *ret_count, struct err *err) {
  DIR *dir = opendir(directory);
  if (!dir && errno != ENOENT)
    return err_errno(err, errno, "%s", directory);

  struct log_segment *list = NULL;
  size_t count = 0, capacity = 0;
  for (const struct dirent *entry; dir && (entry = readdir(dir));) {
    if (container && !strstr(entry->d_name, container)) /* much faster than parsing */
      continue;

    struct log_segment segment = {0};
    if (log_segment_parse_name(entry->d_name, &segment.name) && (!container || strcmp(segment.name.container, container) == 0))
      ARRAY_PUSH(list, count, capacity) = segment;
  }
  if (dir)
    closedir(dir);

  if (count)
    qsort(list, count, sizeof *list, by_container_and_sequence);
  *ret = list;
  *ret_count = count;
  return 0;
}

/* ---- blocks ---- */

bool log_segment_read_header(int fd, uint64_t offset, struct log_block *ret) {
  return pread(fd, ret, sizeof *ret, (off_t)offset) == (ssize_t)sizeof *ret && log_block_is_valid(ret);
}

bool log_segment_read_payload(int fd, uint64_t offset, const struct log_block *header, struct buf *payload) {
  size_t size = log_block_payload_size(header);
  payload->cap = 3 * LOG_BLOCK_MAX;
  buf_reset(payload);
  if (buf_reserve(payload, size + 1) < 0)
    out_of_memory();

  payload->len = size;
  payload->data[size] = 0;
  return pread(fd, payload->data, size, (off_t)(offset + sizeof *header)) == (ssize_t)size;
}

void log_segment_count_block(struct log_segment *segment, const struct log_block *header) {
  struct log_block before = segment->summary;
  segment->summary = *header;
  segment->summary.flags |= before.flags;
  log_block_extend(&segment->summary, before.min_ns);
  log_block_extend(&segment->summary, before.max_ns);
  segment->size += sizeof *header + log_block_payload_size(header);
}

/* Returns false at a damaged block. An incomplete last block is not damage: it is being written, or its write was interrupted. */
static bool count_blocks(int fd, uint64_t file_size, bool verify, struct log_segment *segment) {
  AUTO_BUF struct buf payload = {0};
  struct log_block header;
  while (segment->size + sizeof header <= file_size) {
    if (!log_segment_read_header(fd, segment->size, &header))
      return false;
    if (segment->size + sizeof header + log_block_payload_size(&header) > file_size)
      break;

    if (verify && !log_segment_read_payload(fd, segment->size, &header, &payload))
      return false;
    if (verify && crypto_crc32c(0, payload.data, payload.len) != header.payload_crc)
      return false;
    log_segment_count_block(segment, &header);
  }
  return true;
}

int log_segment_inspect(const char *directory, struct log_segment *segment, bool verify, struct err *err) {
  char path[PATH_MAX];
  struct stat st;
  log_segment_path(directory, &segment->name, path);
  AUTO_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
  if (fd < 0 || fstat(fd, &st) < 0)
    return err_errno(err, errno, "%s", path);

  *segment = (struct log_segment){.name = segment->name, .modified_ns = st.st_mtim.tv_sec * NS_PER_SEC + st.st_mtim.tv_nsec};
  uint64_t size = (uint64_t)st.st_size;
  struct log_block last;
  if (!verify && size >= sizeof last && log_segment_read_header(fd, size - sizeof last, &last) && (last.flags & LOG_BLOCK_SUMMARY)) {
    segment->size = size;
    segment->summary = last;
    return 0;
  }

  segment->damaged = !count_blocks(fd, size, verify, segment);
  return 0;
}

int64_t log_segment_read_until(const struct log_segment *segment) {
  return segment->summary.mark_ns ? segment->summary.mark_ns : segment->modified_ns;
}

/* ---- markers ---- */

int64_t log_marker_read(const char *directory, const char *marker) {
  AUTO_FREE char *path = xasprintf("%s/%s", directory, marker);
  struct stat st;
  return stat(path, &st) == 0 ? st.st_mtim.tv_sec * NS_PER_SEC + st.st_mtim.tv_nsec : 0;
}

int log_marker_advance(const char *directory, const char *marker, int64_t ns, struct err *err) {
  if (ns <= log_marker_read(directory, marker))
    return 0;

  AUTO_FREE char *path = xasprintf("%s/%s", directory, marker);
  AUTO_CLOSE int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
  const struct timespec time = {.tv_sec = ns / NS_PER_SEC, .tv_nsec = ns % NS_PER_SEC}, times[] = {time, time};
  if (fd < 0 || futimens(fd, times) < 0)
    return err_errno(err, errno, "%s", path);
  return 0;
}
