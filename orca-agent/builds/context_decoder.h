/* Decompresses the archive of a build's context in small steps: tar that is plain, or compressed with gzip, bzip2, xz or zstd. Threads: one owner. */
#ifndef ORCA_AGENT_BUILDS_CONTEXT_DECODER_H
#define ORCA_AGENT_BUILDS_CONTEXT_DECODER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/err.h"

#define CONTEXT_DECODER_STEP ((size_t)64 << 10)

struct context_output {
  uint8_t data[CONTEXT_DECODER_STEP];
  size_t len;
};

struct context_decoder;
struct context_decoder *context_decoder_new(void);
/* Copies the next piece of the archive, which may be empty. Call it only at the start, or after a step has returned 0. */
void context_decoder_feed(struct context_decoder *decoder, const void *data, size_t len, bool last);
/* Overwrites `out`. Returns 1 if another step must follow, 0 if all input is used, and -1 on an error, after which the decoder can only be freed. */
int context_decoder_step(struct context_decoder *decoder, struct context_output *out, struct err *err);
void context_decoder_free(struct context_decoder *decoder); /* takes NULL */

#endif
