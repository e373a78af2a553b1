/* Answers the masters' searches of the log history: flushes the service's collectors, starts a search process and relays its output with flow
 * control. Threads: the loop's. */
#ifndef ORCA_AGENT_HISTORY_SEARCH_CALLS_H
#define ORCA_AGENT_HISTORY_SEARCH_CALLS_H

#include "orca-agent/history/log_collector.h"

struct search_calls { /* the pointers are borrowed */
  struct agent_context *agent;
  struct log_collectors *collectors;
  const char *root;
  bool ready;               /* the settings are known, and the logs of an earlier release are imported */
  struct search_call *list; /* the oldest first */
  unsigned count, running;
};

void search_calls_add(struct search_calls *all, struct bus_call *call, const Node__ReadLogs *what);
/* Starts the searches that no longer have to wait. */
void search_calls_advance(struct search_calls *all);
void search_calls_close(struct search_calls *all);

#endif
