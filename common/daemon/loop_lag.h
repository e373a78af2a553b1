/* Exports a daemon's loop lag (loop_lag_total()). Every daemon sends it to its node's agent, which adds it to the node's metrics, and logs stalls
 * itself. Datagrams reach the agent from daemons that may not write to RUN_DIR, and never make the sender wait. Threads: the loop's. */
#ifndef ORCA_COMMON_DAEMON_LOOP_LAG_H
#define ORCA_COMMON_DAEMON_LOOP_LAG_H

#include <sys/un.h>

#include "common/loop.h"

#define LOOP_LAG_WINDOW (60 * NS_PER_SEC)

struct loop_lag_report { /* one datagram, in the machine's byte order */
  char daemon[16];
  int64_t total_ns; /* since the daemon's start */
  int64_t max_ns;   /* the longest stall within the last one to two windows */
};

struct loop_lag {
  struct loop *loop;
  struct sockaddr_un agent;
  struct loop_timer timer;
  struct loop_lag_report report;
  int64_t window_began, window_max, previous_max;
  int64_t sent_at;
};

/* The address of the agent's socket. Returns false if run_dir is too long. */
bool loop_lag_address(const char *run_dir, struct sockaddr_un *ret);

/* The struct must not move until loop_lag_stop(), which also takes one of all zeroes. */
void loop_lag_start(struct loop_lag *lag, struct loop *loop, const char *daemon, const char *run_dir);
void loop_lag_stop(struct loop_lag *lag);

#endif
