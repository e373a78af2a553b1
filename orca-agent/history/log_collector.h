/* Copies the log of one container into the history.
 *
 * A collector polls Docker, so it holds no connection between reads. Lines that are not stored yet are still in Docker's log: after a failed write,
 * as after a crash, the collector continues from the stored mark. Threads: the loop's. */
#ifndef ORCA_AGENT_HISTORY_LOG_COLLECTOR_H
#define ORCA_AGENT_HISTORY_LOG_COLLECTOR_H

#include "orca-agent/history/log_worker.h"
#include "orca-agent/logs/log_stream.h"

struct log_collectors {
  struct agent_context *agent;
  struct log_streams *streams;
  struct log_worker worker;
  struct log_collector *list;
  unsigned reading, backfilling;
  bool has_orphans;          /* the store may have a series without an end and without a collector */
  uint64_t ticket;           /* of the latest flush request */
  struct loop_timer changed; /* the owner's; is set when a collector has completed a flush, has failed or has ended */
};

/* Adds a collector for each new container, and ends those whose containers are gone. */
void log_collectors_update(struct log_collectors *all);
/* Call log_worker_stop() first. */
void log_collectors_free(struct log_collectors *all);
struct log_collector *log_collectors_find(const struct log_collectors *all, const char *container);
/* Returns the container IDs, separated by spaces. The caller frees them. */
char *log_collectors_containers(const struct log_collectors *all);

/* Stores all lines that the service's containers have written until now. Returns a ticket for the functions below. */
uint64_t log_collectors_flush(struct log_collectors *all, const char *project, const char *service);
bool log_collectors_are_flushing(const struct log_collectors *all, const char *project, const char *service, uint64_t ticket);
/* Flushes, closes and syncs the container's history before its removal. Returns a ticket. */
uint64_t log_collector_drain(struct log_collector *collector);
/* Returns false once the flush has succeeded or failed. */
bool log_collector_is_flushing(const struct log_collector *collector, uint64_t ticket);
/* Returns why lines from before the ticket are not stored, or NULL if they are. Borrowed. */
const char *log_collector_problem(const struct log_collector *collector, uint64_t ticket);

#endif
