/* The rules for the logs of job runs, tasks and release commands. A run's output may be its result, and its container is removed soon after it ends.
 * So a stream ends with its run, falls back to the log tail that is saved with the run, and reports output that may be missing. For a query that
 * selects no job or run, nothing is written. Threads: the loop's. */
#ifndef ORCA_APISERVER_RUN_OUTPUT_H
#define ORCA_APISERVER_RUN_OUTPUT_H

#include "orca-apiserver/streams/log_query.h"
#include "orca-apiserver/streams/log_writer.h"

struct run_output { /* the pointers are borrowed; the other fields start as zeroes */
  const struct log_query *query;
  const struct api_cache *cache;
  struct log_writer *writer;
  uint64_t last_ended; /* the newest instance whose log was read to its end, or gets a note that it was not */
  uint32_t ended;      /* the number of such instances */
  int64_t give_up_at;  /* deadline for the run's unreachable node; 0: not waiting for it */
};

/* Handles a request that starts with no instance to read: a new follower of a job gets the saved log tail of its last run. */
void run_output_begin_empty(const struct run_output *o, struct buf *out);
/* Records that an instance's log was read to its end, or that the caller reports its missing end. Call it once per instance. */
void run_output_instance_ended(struct run_output *o, uint64_t instance);
/* Returns whether the instance is the requested run's current attempt. A run saves only the log tail of its last attempt. */
bool run_output_is_current_attempt(const struct run_output *o, uint64_t instance);
/* Returns whether to stop waiting for unreachable nodes, because the followed run ended some seconds ago. */
bool run_output_gives_up(struct run_output *o, bool any_unreachable, int64_t now);
/* Returns whether the requested run has yet to end. */
bool run_output_is_pending(const struct run_output *o);
/* Call it at the end of a stream. any_lines: the stream has had lines from an agent. */
void run_output_end(const struct run_output *o, bool any_lines, struct buf *out);

#endif
