/* Uploads a byte stream to a volume's node, in several requests. Threads: none. */
#ifndef ORCA_ORCACTL_INFRA_SEED_STREAM_H
#define ORCA_ORCACTL_INFRA_SEED_STREAM_H

#include <stdint.h>

#include "orcactl/core/ctl.h"

struct seed_stream {
  struct ctl *ctl;
  char path[400];
  uint64_t sent;
  int part; /* a file in memory with the bytes that are not sent yet */
  size_t part_len;
};

#define SEED_STREAM_INIT ((struct seed_stream){.part = -1})

/* row: of GET /volumes. endpoint: "seed" or "sync". */
int seed_stream_open(struct seed_stream *stream, struct ctl *ctl, const json_t *row, const char *endpoint, struct err *err);
void seed_stream_close(struct seed_stream *stream);
/* The last bytes are held back until seed_stream_flush() or seed_stream_finish(). */
int seed_stream_write(struct seed_stream *stream, const void *data, size_t len, struct err *err);
/* Writes up to `limit` bytes from the descriptor. */
int seed_stream_copy(struct seed_stream *stream, int from, uint64_t limit, struct err *err);
int seed_stream_flush(struct seed_stream *stream, struct err *err);
/* query: further parameters, each preceded by "&". ret may be NULL. */
int seed_stream_finish(struct seed_stream *stream, const char *query, json_t **ret, struct err *err);

#endif
