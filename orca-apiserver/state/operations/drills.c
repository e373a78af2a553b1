#include "orca-apiserver/state/operations/drills.h"

#include <stdio.h>
#include <string.h>

#include "common/cleanup.h"
#include "common/text_elide.h"

#define UNDRAIN_ADVICE ": run `orcactl node undrain " /* ends a reason of orca-scheduler/member_placement.c */

const char *floating_ip_holder(const struct api_cache *cache, const char *ip) {
  struct api_records all = api_records(cache, API_NODE_STATUS);

  for (const Model__NodeStatus *status; (status = api_next(&all));)
    if (status->state == MODEL__NODE_STATE__NODE_READY && names_contain(status->shared_addresses, status->n_shared_addresses, ip))
      return PB_STR(status->name);
  return NULL;
}

bool drill_keep_drain(const struct api_cache *cache, const char *node, bool drain, struct storec_txn *txn) {
  const Model__Operation *stored = operation_running(cache, OPERATION_DRILL_NODE, node);
  if (!stored || !stored->drill || stored->drill->was_drained == drain)
    return false;

  AUTO_PB Model__Operation *operation = api_copy_or_new(stored, &model__operation__descriptor);
  PB_SET(operation->drill, was_drained, drain);
  operation_put(cache, operation, txn);
  return true;
}

const char *drill_amend_reason(const struct api_cache *cache, const char *reason, char out[DRILL_REASON_MAX]) {
  char node[64];
  const char *advice = strstr(reason, UNDRAIN_ADVICE);
  if (!advice || sscanf(advice, UNDRAIN_ADVICE "%63[^`]", node) != 1)
    return reason;

  const Model__Operation *operation = operation_running(cache, OPERATION_DRILL_NODE, node);
  if (!operation || !operation->drill || operation->drill->was_drained)
    return reason;

  text_format_elided(out, DRILL_REASON_MAX, "%.*s for a drill: see `orcactl operations follow %s`", (int)(advice - reason), reason, operation->id);
  return out;
}
