/* Appends to a node's log history, within its disk budget.
 *
 * Only closed segments are synced. Until then Docker still has the lines, and a torn tail is truncated and read again.
 * Threads: one at a time; the functions block. */
#ifndef ORCA_AGENT_HISTORY_LOG_STORE_H
#define ORCA_AGENT_HISTORY_LOG_STORE_H

#include "common/spec/rules/log_settings.h"
#include "orca-agent/history/log_segment.h"

struct log_store { /* the owner sets the first three fields, and zeroes the others */
  const char *root;
  struct log_settings settings;
  int64_t now_ns;
  bool measured;
  uint64_t used, allowed;
};

/* The segments of one container. The owner sets `service` and `last.name` without its sequence. */
struct log_series {
  char service[128]; /* PROJECT.SERVICE */
  struct log_segment last;
  uint64_t text_size; /* that this process has written to `last` */
};

struct log_append {
  struct log_batch lines;
  struct log_mark mark; /* after the lines */
  struct log_block gap; /* only its time range is used: lines that were not read */
  bool end;             /* close and sync the segment: the container is about to be removed */
};

/* Applies the retention period and the budget. After an error about one directory, the store remains usable. */
int log_store_sweep(struct log_store *store, struct err *err);
/* Recovers the series, whose stored name takes precedence, or creates it. ERR_NOT_FOUND: it is new, and its name has no created_ms. */
int log_store_open_series(struct log_store *store, struct log_series *series, struct err *err);
/* After an error, open the series again and continue from its mark. */
int log_store_append(struct log_store *store, struct log_series *series, const struct log_append *append, struct err *err);
/* Records that the rest of the series could not be stored. */
int log_store_abandon(const struct log_store *store, const struct log_series *series, struct err *err);

#endif
