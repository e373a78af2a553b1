#include "orca-apiserver/state/further_names.h"

#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/roles.h"

/* A member that is scaled away keeps its name until it has ended. */
struct further_names further_names_of(const struct api_cache *cache, const Model__Service *service) {
  struct further_names all = {.service = service, .members = spec_has_members(api_service_spec(cache, service)) ? service->replicas : 0};
  struct api_records instances = api_records_of(cache, API_INSTANCES, service->project, service->name);
  for (const Model__Instance *instance; (instance = api_next(&instances));)
    all.members = instance->member > all.members ? instance->member : all.members;
  all.members = all.members < MEMBERS_MAX ? all.members : MEMBERS_MAX;
  const Model__Rollout *rollout = api_cache_rollout(cache, service->project, service->name);
  all.newest = api_service_spec(cache, service);
  all.stable = rollout ? api_spec(cache, service->project, service->name, rollout->stable_revision) : NULL;
  return all;
}

static bool next_role(struct further_names *all, struct further_name *ret) {
  size_t newest = all->newest ? all->newest->n_roles : 0, stable = all->stable ? all->stable->n_roles : 0;
  while (all->role < newest + stable) {
    size_t at = all->role++;
    const char *name = PB_STR(at < newest ? all->newest->roles[at]->name : all->stable->roles[at - newest]->name);
    if (at >= newest && spec_role(all->newest, name))
      continue;
    *ret = (struct further_name){0};
    snprintf(ret->name, sizeof ret->name, "%.63s", name);
    return true;
  }
  return false;
}

bool further_names_next(struct further_names *all, struct further_name *ret) {
  if (all->member == all->members)
    return next_role(all, ret);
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
  if (strcmp(name->name, PB_STR(service->name)) == 0)
    snprintf(out, KEY_MAX, "%.63s/%.63s", PB_STR(service->project), name->name);
  else
    snprintf(out, KEY_MAX, "%.63s/%.63s/%.63s", PB_STR(service->project), PB_STR(service->name), name->name);
}

void address_owner(const char *id, char out[KEY_MAX]) {
  size_t len = strcspn(id, "/");
  if (id[len])
    len += 1 + strcspn(id + len + 1, "/");
  snprintf(out, KEY_MAX, "%.*s", (int)len, id);
}
