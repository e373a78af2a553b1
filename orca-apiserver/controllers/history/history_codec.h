/* Encodes and validates the segments of the metrics history, for other masters and for files.
 *
 * A file has the 8 bytes "orcamet1", the little-endian CRC32C of the rest, and a packed MetricsSegment. Threads: pure functions. */
#ifndef ORCA_APISERVER_HISTORY_CODEC_H
#define ORCA_APISERVER_HISTORY_CODEC_H

#include "common/buf.h"
#include "common/err.h"
#include "orca-apiserver/state/history.h"
#include "proto/node.pb-c.h"

#define HISTORY_FILE_MAX ((size_t)2 << 20) /* twice the largest segment */

/* The slot must be used. The caller frees the result with pb_free(). */
Node__MetricsSegment *history_export(const struct history *h, int slot, const char *cluster);
/* Equal segments have the same checksum on all masters. */
uint32_t history_checksum(struct history *h, int slot);
/* Merges the subjects that `accept` allows. Ignores an expired segment. An invalid segment changes nothing. */
int history_import(struct history *h, const Node__MetricsSegment *segment, const char *cluster, history_filter_fn *accept, const void *arg,
                   struct err *err);

/* `file` must be empty. */
int history_encode_file(const struct history *h, int slot, const char *cluster, struct buf *file, struct err *err);
/* Loads a file into its unused slot, whatever its age, because the clock may be wrong. Call it for the highest slot first: loading a tier can
 * claim slots of coarser tiers. An invalid file changes nothing. */
int history_decode_file(struct history *h, int slot, const char *cluster, const uint8_t *data, size_t len, struct err *err);

#endif
