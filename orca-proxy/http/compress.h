/* Compresses answers for clients that accept it: zstd, brotli or gzip. Everything that is given comes out at once, so that a page appears as the
 * instance writes it. Threads: pure functions; a compressor has one owner. */
#ifndef ORCA_PROXY_COMPRESS_H
#define ORCA_PROXY_COMPRESS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "orca-proxy/http/head.h"

enum coding { CODING_NONE, CODING_GZIP, CODING_BROTLI, CODING_ZSTD };

#define COMPRESS_MIN 256                              /* bytes of a body that is worth it */
#define COMPRESS_ROOM(len) ((len) + (len) / 64 + 512) /* for the output of `len` bytes */

/* The best coding that the request accepts (RFC 9110 section 12.5.3). */
enum coding compress_accepted(const struct head *request);
/* Whether the answer is text of a kind and size that is worth it, and may be changed. */
bool compress_is_worth(const struct head *answer);
const char *compress_name(enum coding coding);

struct compressor;
struct compressor *compressor_new(enum coding coding); /* NULL: no memory */
void compressor_free(struct compressor *z);            /* accepts NULL */
/* Returns the length of what was written to out, of COMPRESS_ROOM(len); -1: it has failed. */
ssize_t compressor_add(struct compressor *z, const uint8_t *data, size_t len, bool last, uint8_t *out, size_t room);

#endif
