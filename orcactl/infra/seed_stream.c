#include "orcactl/infra/seed_stream.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/crypto/crypto.h"
#include "common/file.h"
#include "common/json.h"
#include "orcactl/core/api.h"

#define PART_MAX ((size_t)8 << 20)

int seed_stream_open(struct seed_stream *stream, struct ctl *ctl, const json_t *row, const char *endpoint, struct err *err) {
  uint32_t id;
  if (crypto_random(&id, sizeof id, err) < 0)
    return -1;

  const char *slot = json_text(row, "slot");
  stream->ctl = ctl;
  snprintf(stream->path, sizeof stream->path, "/api/v1/volumes/%.64s%s%.63s/%.8s?project=%.63s&upload=%" PRIu32, json_text(row, "name"),
           *slot ? "@" : "", slot, endpoint, json_text(row, "project"), id);

  stream->part = memfd_create("seed", MFD_CLOEXEC);
  return stream->part < 0 ? err_errno(err, errno, "buffering the upload") : 0;
}

void seed_stream_close(struct seed_stream *stream) {
  cleanup_fd(&stream->part);
  *stream = SEED_STREAM_INIT;
}

static int send_part(struct seed_stream *stream, const char *query, json_t **ret, struct err *err) {
  AUTO_FREE char *path = xasprintf("%s&offset=%" PRIu64 "%s", stream->path, stream->sent, query);
  if (lseek(stream->part, 0, SEEK_SET) < 0)
    return err_errno(err, errno, "buffering the upload");
  if (api_upload(stream->ctl, path, stream->part, ret, err) < 0)
    return -1;

  stream->sent += stream->part_len;
  stream->part_len = 0;
  if (ftruncate(stream->part, 0) < 0)
    return err_errno(err, errno, "buffering the upload");
  return lseek(stream->part, 0, SEEK_SET) < 0 ? err_errno(err, errno, "buffering the upload") : 0;
}

int seed_stream_flush(struct seed_stream *stream, struct err *err) {
  return send_part(stream, "", NULL, err);
}

int seed_stream_write(struct seed_stream *stream, const void *data, size_t len, struct err *err) {
  for (size_t at = 0; at < len; at += PART_MAX) {
    size_t size = len - at < PART_MAX ? len - at : PART_MAX;
    if (stream->part_len + size > PART_MAX && send_part(stream, "", NULL, err) < 0)
      return -1;

    if (file_write_all(stream->part, (const char *)data + at, size) < 0)
      return err_errno(err, errno, "buffering the upload");
    stream->part_len += size;
  }
  return 0;
}

int seed_stream_copy(struct seed_stream *stream, int from, uint64_t limit, struct err *err) {
  uint8_t piece[1 << 16];

  while (limit) {
    ssize_t n = read(from, piece, limit < sizeof piece ? limit : sizeof piece);
    if (n < 0 && errno == EINTR)
      continue;
    if (n <= 0)
      return n < 0 ? err_errno(err, errno, "reading the files") : 0;

    if (seed_stream_write(stream, piece, (size_t)n, err) < 0)
      return -1;
    limit -= (uint64_t)n;
  }
  return 0;
}

int seed_stream_finish(struct seed_stream *stream, const char *query, json_t **ret, struct err *err) {
  AUTO_FREE char *last = xasprintf("&last=true%s", query);
  return send_part(stream, last, ret, err);
}
