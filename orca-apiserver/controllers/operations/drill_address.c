/* drill-address: observes the failover of a floating IP. The agent that released the IP ends the drill itself, so there is nothing to clean up. */
#include <string.h>

#include "orca-apiserver/controllers/operations/operation_kind.h"
#include "orca-apiserver/state/operations/drills.h"

#define RETURN_MS 2000 /* after the release, for the election and the nodes' reports */
#define TIMEOUT_MS 60000

static void advance(const struct operation_round *round) {
  Model__Operation *operation = round->operation;
  Model__DrillWork *drill = operation->drill;
  Model__OperationStep *step = operation->steps[0];
  const char *holder = floating_ip_holder(round->cache, operation->subject);
  int64_t elapsed = round->now_ms - operation->created_ms;

  if (holder && strcmp(holder, drill->from) != 0 && !drill->to) {
    api_set_text(&drill->to, holder);
    operation_set_step(step, OPERATION(RUNNING), "moved from %s to %s", drill->from, holder);
  }
  if (elapsed < DRILL_ADDRESS_MS + RETURN_MS || (!holder && elapsed < TIMEOUT_MS))
    return;

  if (!holder) {
    operation_fail(operation, "no node holds %s after the drill: see `orcactl status`", operation->subject);
  } else if (!drill->to) {
    operation_fail(operation, "no other node was seen holding %s%s", operation->subject,
                   operation->failovers ? ", but the leading master changed: repeat the drill"
                                        : ". If `orcactl events` shows address.taken, the nodes' reports were delayed: repeat the drill. Otherwise, "
                                          "check [[address]] in cluster.toml");
  } else {
    operation_set_step(step, OPERATION(SUCCEEDED), "moved from %s to %s, and is now on %s", drill->from, drill->to, holder);
    operation_end(operation, OPERATION(SUCCEEDED), NULL, round->now_ms);
  }
}

const struct operation_kind drill_address_kind = {.name = OPERATION_DRILL_ADDRESS, .advance = advance};
