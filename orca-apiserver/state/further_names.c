#include "orca-apiserver/state/further_names.h"

#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"

/* A member that is scaled away keeps its name until it has ended. */
struct further_names further_names_of(const struct api_cache *cache, const Model__Service *service) {
  struct further_names all = {.service = service, .members = spec_has_members(api_service_spec(cache, service)) ? service->replicas : 0};
  struct api_records instances = api_records_of(cache, API_INSTANCES, service->project, service->name);
  for (const Model__Instance *instance; (instance = api_next(&instances));)
    all.members = instance->member > all.members ? instance->member : all.members;
  all.members = all.members < MEMBERS_MAX ? all.members : MEMBERS_MAX;
  return all;
}

bool further_names_next(struct further_names *all, struct further_name *ret) {
  if (all->member == all->members)
    return false;
  *ret = (struct further_name){.member = ++all->member};
  member_name(PB_STR(all->service->name), ret->member, ret->name);
  return true;
}

bool further_name_leads_to(const struct further_name *name, const Model__Instance *instance, const Model__InstanceStatus *status) {
  if (!status || !*PB_STR(status->address) || instance->job || instance->loading)
    return false;
  return instance->member == name->member && (status->phase == MODEL__PHASE__PHASE_RUNNING || status->phase == MODEL__PHASE__PHASE_STOPPING);
}

void further_name_id(const Model__Service *service, const struct further_name *name, char out[KEY_MAX]) {
  snprintf(out, KEY_MAX, "%.63s/%.63s/%.63s", PB_STR(service->project), PB_STR(service->name), name->name);
}

void address_owner(const char *id, char out[KEY_MAX]) {
  size_t len = strcspn(id, "/");
  if (id[len])
    len += 1 + strcspn(id + len + 1, "/");
  snprintf(out, KEY_MAX, "%.*s", (int)len, id);
}
