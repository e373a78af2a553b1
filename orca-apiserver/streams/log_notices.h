/* The notes of a log history search, which report what its result may lack. Threads: one owner. */
#ifndef ORCA_APISERVER_LOG_NOTICES_H
#define ORCA_APISERVER_LOG_NOTICES_H

#include "orca-apiserver/streams/log_query.h"
#include "orca-apiserver/streams/log_writer.h"
#include "proto/node.pb-c.h"

struct log_notices { /* the owner sets `query`, which is borrowed, and zeroes the rest */
  const struct log_query *query;
  struct log_notice *list;
  size_t count, capacity, written;
};

/* Queues a note. kind: a static text from LogNote in schemas.yaml. node may be "", and instance may be 0. */
void log_notices_add(struct log_notices *notices, const char *kind, const char *node, uint64_t instance, const char *fmt, ...)
    __attribute__((format(printf, 5, 6)));
void log_notices_add_gap(struct log_notices *notices, const char *node, const Node__LogGap *gap);
/* Queues a note if the service existed in a part of the time range that is no longer retained. */
void log_notices_add_retention(struct log_notices *notices, int64_t retention_ns, int64_t now_ns);

/* Writes queued notes while `out` is shorter than `most`. Returns whether all are written. */
bool log_notices_write(struct log_notices *notices, struct log_writer *writer, struct buf *out, size_t most);
void log_notices_fini(struct log_notices *notices);

#endif
