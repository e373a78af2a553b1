#include "orca-apiserver/deploy/removal.h"

#include <string.h>

#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/spec/spec.h"
#include "common/spec/volume_record.h"
#include "orca-apiserver/deploy/deploy_plan.h"
#include "orca-apiserver/deploy/garbage_collection.h"
#include "orca-apiserver/deploy/rollout_verdicts.h"
#include "orca-apiserver/state/deploy_records.h"
#include "orca-apiserver/state/wanted_replicas.h"

bool removal_excludes(const Model__ServiceSpec *old, const Model__ServiceSpec *next) {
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
    if (changes[i].spec && removal_excludes(spec, changes[i].spec))
      return false;
  return true;
}

static void purge_restorable(const struct api_cache *cache, const Model__Service *service, int64_t removed_ms, struct storec_txn *txn) {
  const Model__Rollout *rollout = api_cache_rollout(cache, service->project, service->name);
  Model__Service last_good = *service; /* shares its parts */
  if (completed_spec(cache, service))
    PB_SET(&last_good, revision, rollout->stable_revision);
  api_gc_purge_restorable(cache, &last_good, removed_ms, txn);
}

void removal_put(struct record_writer *writer, const Model__Service *service, uint64_t mod, enum removal_mode mode, int64_t removed_ms,
                 const char *actor, const char *why, struct storec_txn *txn) {
  char key[KEY_MAX];
  if (mode == REMOVAL_LATER) {
    Model__Service leaving = *service; /* shares its parts */
    PB_SET(&leaving, leaving, true);
    PB_SET(&leaving, updated_ms, removed_ms);
    api_put_service(txn, mod, &leaving);
    return;
  }
  key_service(key, KEY_SERVICES, service->project, service->name);
  storec_if_mod_revision(txn, key, mod);
  if (mode == REMOVAL_RESTORABLE)
    purge_restorable(writer->cache, service, removed_ms, txn);
  else
    api_gc_purge_service(writer->cache, service->project, service->name, removed_ms, txn);
  writer_service_event(writer, txn, actor, "service.removed", service->project, service->name, "%s", why);
}

const Model__Removed *removal_find(const struct api_cache *cache, const Model__DeployedService *entry) {
  char id[SERVICE_ID_MAX];
  service_id(id, entry->project, entry->name);
  if (entry->job || !deploy_removes(entry) || service_by_id(cache, id))
    return NULL;

  const Model__Removed *removed = api_record(cache, API_REMOVED, id, NULL);
  if (!removed || !removed->service || !removed->revision || !removed->revision->spec)
    return NULL;
  return removed->service->created_ms == entry->created_ms && !removed->service->leaving ? removed : NULL;
}

uint64_t removal_restore(struct record_writer *writer, const Model__Removed *removed, const char *actor, struct storec_txn *txn) {
  const Model__Revision *former = removed->revision;
  Model__Service service = *removed->service; /* shares its parts */
  AUTO_PB Model__Revision *created = api_plan_revision(&service, former->spec, actor, writer_now_ms(writer));
  PB_SET(&service, promoted_revision, service.revision);
  PB_SET(&service, updated_ms, writer_now_ms(writer));
  service.move = NULL;
  service.restored = NULL;
  rollout_verdicts_clear(&service);
  wake_for_rollout(&service);
  api_put_service(txn, 0, &service);

  Model__Revision revision = *created; /* shares its parts */
  revision.source = former->source;
  revision.commit = former->commit;
  revision.subject = former->subject;
  revision.pushed = former->pushed;
  revision.n_pushed = former->n_pushed;

  struct api_plan_item item = {.revision = &revision, .keeps_images_of = former->number};
  api_text_copy(item.project, sizeof item.project, service.project);
  api_text_copy(item.name, sizeof item.name, service.name);
  api_plan_put_item_revision(writer->cache, &item, txn);
  return service.revision;
}

void removal_forget(const struct api_cache *cache, const Model__DeployedService *entry, struct storec_txn *txn) {
  struct api_records statuses = api_records_of(cache, API_REVISION_STATUS, entry->project, entry->name);
  while (api_next(&statuses)) {
    const char *id = statuses.key + strlen(KEY_REVISION_STATUS);
    if (!api_record(cache, API_REVISIONS, id, NULL))
      api_put_at(txn, statuses.key, statuses.mod, NULL);
  }
}
