#include "orca-apiserver/deploy/removal.h"

#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/spec.h"
#include "common/spec/volume_record.h"
#include "orca-apiserver/deploy/garbage_collection.h"

static bool excludes(const Model__ServiceSpec *old, const Model__ServiceSpec *next) {
  struct volume_use use;
  Model__Protocol protocol;
  const char *key, *other;
  for (size_t at = 0; spec_next_volume(old, &at, &use);)
    if ((!use.volume || strcmp(PB_STR(old->project), PB_STR(next->project)) == 0) && spec_uses_volume(next, use.name))
      return true;
  return spec_port_conflict(old, next, &protocol) || spec_proxied_port_conflict(old, next, &key, &other);
}

bool removal_waits(const struct api_cache *cache, const Model__Service *service, const Model__Handovers *handovers,
                   const struct service_change *changes, size_t count, bool atomic) {
  const Model__ServiceSpec *spec = api_service_spec(cache, service);
  bool has_successor = handovers_need(handovers, service->project, service->name);
  /* Its successor may be itself under another name, and `recreate` promises that two never run at once. */
  if (!spec || (has_successor && spec->deploy && spec->deploy->strategy == MODEL__DEPLOY_STRATEGY__RECREATE))
    return false;
  if (!atomic && (!has_successor || service->stopped))
    return false;
  for (size_t i = 0; i < count; i++)
    if (changes[i].spec && excludes(spec, changes[i].spec))
      return false;
  return true;
}

void removal_put(struct record_writer *writer, const Model__Service *service, uint64_t mod, bool waits, int64_t removed_ms, const char *actor,
                 const char *why, struct storec_txn *txn) {
  char key[KEY_MAX];
  if (waits) {
    Model__Service leaving = *service; /* shares its parts */
    PB_SET(&leaving, leaving, true);
    PB_SET(&leaving, updated_ms, removed_ms);
    api_put_service(txn, mod, &leaving);
    return;
  }
  key_service(key, KEY_SERVICES, service->project, service->name);
  storec_if_mod_revision(txn, key, mod);
  api_gc_purge_service(writer->cache, service->project, service->name, removed_ms, txn);
  writer_service_event(writer, txn, actor, "service.removed", service->project, service->name, "%s", why);
}
