#include "orca-agent/node/fault_log.h"

#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/list.h"
#include "common/log.h"
#include "common/log_fold.h"
#include "orca-agent/node/earlier_faults.h"

/* With these limits, the logger never folds a failure. It would omit the line, and print its count later, even after a recovery. */
#define FLAPPING_FAILURES LOG_FOLD_BURST
#define STABLE_AFTER (LOG_FOLD_WINDOW_S * NS_PER_SEC)

struct fault_log { /* tracks a fault that has changed within STABLE_AFTER */
  struct agent_context *agent;
  Model__NodeFault *fault;
  bool holds;
  uint64_t failures;
  struct loop_timer stable;
  struct fault_log *next;
};

static bool is_flapping(const struct fault_log *log) {
  return log->failures >= FLAPPING_FAILURES;
}

/* Returns the peer for the log line, or NULL. It distinguishes faults that have the same message. */
static const char *peer_field(const Model__NodeFault *fault) {
  return *fault->peer ? fault->peer : NULL;
}

static void write_state(const struct fault_log *log) {
  const Model__NodeFault *fault = log->fault;
  const char *failures = is_flapping(log) ? log_u64(log->failures) : NULL;
  if (log->holds)
    log_warn("node check failed", "fault", fault->text, "peer", peer_field(fault), "remedy", fault->remedy, "failures", failures);
  else
    log_info("node check recovered", "fault", fault->text, "peer", peer_field(fault), "failures", failures);
}

static void release(struct fault_log *log) {
  loop_timer_cancel(log->agent->loop, &log->stable);
  pb_free(log->fault);
  free(log);
}

static void on_stable(void *arg) {
  struct fault_log *log = arg;
  if (is_flapping(log))
    write_state(log);

  LIST_UNLINK(log->agent->fault_logs, log);
  release(log);
}

static struct fault_log *find_or_add(struct agent_context *agent, const Model__NodeFault *fault) {
  for (struct fault_log *log = agent->fault_logs; log; log = log->next)
    if (log->fault->kind == fault->kind && strcmp(log->fault->peer, fault->peer) == 0)
      return log;

  struct fault_log *log = xmalloc(sizeof *log);
  *log = (struct fault_log){.agent = agent, .stable = {.cb = on_stable, .arg = log}, .next = agent->fault_logs};
  agent->fault_logs = log;
  return log;
}

void fault_log_change(struct agent_context *agent, const Model__NodeFault *fault, bool holds) {
  if (fault_is_earlier(fault)) /* it can expire without a recovery, so do not log it */
    return;

  struct fault_log *log = find_or_add(agent, fault);
  bool was_flapping = is_flapping(log);

  pb_free(log->fault);
  log->fault = (Model__NodeFault *)pb_clone(&fault->base);
  log->holds = holds;
  log->failures += holds;
  loop_timer_in(agent->loop, &log->stable, STABLE_AFTER);

  if (!is_flapping(log))
    write_state(log);
  else if (!was_flapping)
    log_warn("node check is flapping", "fault", fault->text, "peer", peer_field(fault), "remedy", fault->remedy);
}

void fault_logs_fini(struct agent_context *agent) {
  while (agent->fault_logs) {
    struct fault_log *log = agent->fault_logs;
    agent->fault_logs = log->next;
    release(log);
  }
}
