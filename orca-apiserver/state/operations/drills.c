#include "orca-apiserver/state/operations/drills.h"

#include "common/cleanup.h"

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
