#include "orca-apiserver/state/members.h"

#include "common/bus/pb.h"
#include "common/spec/volume_record.h"

uint32_t members_wanted(const struct api_cache *cache, const Model__Service *service) {
  if (!spec_has_members(api_service_spec(cache, service)))
    return 0;
  return service->replicas < MEMBERS_MAX ? service->replicas : MEMBERS_MAX;
}

const Model__Instance *member_instance(const struct api_cache *cache, const Model__Service *service, uint32_t member) {
  struct api_records all = api_records_of(cache, API_INSTANCES, service->project, service->name);
  const Model__Instance *newest = NULL;
  for (const Model__Instance *instance; (instance = api_next(&all));)
    newest = instance->member == member ? instance : newest;
  return newest;
}

static bool is_stopped_for_volume(const struct api_cache *cache, const Model__Instance *instance) {
  const Model__ServiceSpec *spec = api_spec(cache, instance->project, instance->service, instance->revision);
  char id[VOLUME_ID_MAX], slot[MEMBER_SLOT_MAX];
  struct volume_use use;
  for (size_t at = 0; spec && spec_next_volume(spec, &at, &use);) {
    volume_id(id, instance->project, use.name, member_slot(instance->member, use.storage, slot));
    if (volume_stops_users(api_record(cache, API_VOLUMES, id, NULL)))
      return true;
  }
  return false;
}

bool member_is_ready(const struct api_cache *cache, const Model__Service *service, uint32_t member) {
  const Model__Instance *instance = member_instance(cache, service, member);
  const Model__InstanceStatus *status = instance ? api_cache_instance_status(cache, instance) : NULL;
  return status && status->ready && !is_stopped_for_volume(cache, instance) && !member_instance_is_replaced(cache, instance) && !instance->loading &&
         instance->desired == MODEL__DESIRED__DESIRED_RUN && api_node_is_ready(cache, PB_STR(instance->node)) &&
         !api_cache_node_status(cache, instance->node)->suspected;
}

uint32_t member_find_other(const struct api_cache *cache, const Model__Service *service, uint32_t member, bool ready) {
  for (uint32_t other = 1, count = members_wanted(cache, service); other <= count; other++)
    if (other != member && member_is_ready(cache, service, other) == ready)
      return other;
  return 0;
}

bool member_instance_is_replaced(const struct api_cache *cache, const Model__Instance *instance) {
  const Model__Service *service = instance->member ? api_cache_service(cache, instance->project, instance->service, NULL) : NULL;
  for (size_t i = 0; service && i < service->n_replaced_instances; i++)
    if (service->replaced_instances[i] == instance->number)
      return true;
  return false;
}

const Model__Service *member_has_peers(const struct api_cache *cache, const Model__Instance *instance) {
  const Model__Service *service = instance->member ? api_cache_service(cache, instance->project, instance->service, NULL) : NULL;
  return service && service->replicas > 1 ? service : NULL;
}
