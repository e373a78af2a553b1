#include "orca-apiserver/controllers/addresses/address_plan.h"

#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "orca-apiserver/state/further_names.h"
#include "orca-apiserver/state/records.h"
#include "orca-apiserver/state/service_address.h"

static bool has_older_service(const struct api_cache *cache, int64_t started_ms) {
  struct api_records services = api_records_with_sandboxes(cache, API_SERVICES);
  for (const Model__Service *service; (service = api_next(&services));)
    if (service->created_ms < started_ms)
      return true;
  return false;
}

/* 0: all are taken. */
static uint32_t take_next(struct address_plan *plan, bool taken[OVERLAY_SERVICES]) {
  for (uint32_t n = 1; n <= OVERLAY_SERVICES; n++) {
    uint32_t index = (plan->pool.last_index + n) % OVERLAY_SERVICES;
    if (!index || taken[index])
      continue;
    taken[index] = true;
    PB_SET(&plan->pool, last_index, index);
    return index;
  }
  return 0;
}

static void add_change(struct address_plan *plan, const char *id, uint32_t index) {
  struct address_change *change = &plan->changes[plan->count++];
  snprintf(change->service, sizeof change->service, "%s", id);
  change->index = index;
}

static void give_address(const struct api_cache *cache, struct address_plan *plan, bool taken[OVERLAY_SERVICES], const char *id) {
  if (plan->count == ADDRESS_PLAN_MAX || plan->exhausted || api_record(cache, API_ADDRESSES, id, NULL))
    return;
  uint32_t index = take_next(plan, taken);
  plan->exhausted = !index;
  if (index)
    add_change(plan, id, index);
}

static void give_addresses(const struct api_cache *cache, bool to_services, struct address_plan *plan) {
  bool taken[OVERLAY_SERVICES] = {false};
  char id[KEY_MAX];
  struct further_name name;
  struct api_records addresses = api_records(cache, API_ADDRESSES), services = api_records_with_sandboxes(cache, API_SERVICES);
  for (const Model__ServiceAddress *address; (address = api_next(&addresses));)
    taken[address->index % OVERLAY_SERVICES] = true;
  for (const Model__Service *service; plan->count < ADDRESS_PLAN_MAX && !plan->exhausted && (service = api_next(&services));) {
    if (to_services)
      give_address(cache, plan, taken, services.key + strlen(KEY_SERVICES));
    for (struct further_names all = further_names_of(cache, service); further_names_next(&all, &name);) {
      further_name_id(service, &name, id);
      if (!to_services || strcmp(name.name, PB_STR(service->name)) != 0) /* else it has just got it */
        give_address(cache, plan, taken, id);
    }
  }
}

static bool is_in_use(const struct api_cache *cache, const char *owner, const char *id) {
  const Model__Service *service = api_record(cache, API_SERVICES, owner, NULL);
  struct further_name name;
  if (!service || !id[strlen(owner)])
    return service != NULL;
  for (struct further_names all = further_names_of(cache, service); further_names_next(&all, &name);)
    if (strcmp(name.name, id + strlen(owner) + 1) == 0)
      return true;
  return false;
}

/* A removed service or name keeps its address while it can come back: its clients may still have it. */
static void free_addresses(const struct api_cache *cache, struct address_plan *plan) {
  char owner[KEY_MAX];
  struct api_records addresses = api_records(cache, API_ADDRESSES);
  while (plan->count < ADDRESS_PLAN_MAX && api_next(&addresses)) {
    const char *id = addresses.key + strlen(KEY_ADDRESSES);
    address_owner(id, owner);
    if (plan->exhausted ? !is_in_use(cache, owner, id)
                        : !api_record(cache, API_SERVICES, owner, NULL) && !api_record(cache, API_REMOVED, owner, NULL))
      add_change(plan, id, 0);
  }
}

bool address_plan_make(const struct api_cache *cache, bool local_dns, int64_t started_ms, struct address_plan *ret) {
  *ret = (struct address_plan){.pool = MODEL__ADDRESS_POOL__INIT};
  const Model__AddressPool *pool = api_record_at(cache, API_ADDRESS_POOL, KEY_ADDRESS_POOL, &ret->pool_mod);
  if (!pool) {
    PB_SET(&ret->pool, by_default, !has_older_service(cache, started_ms));
    return true;
  }
  ret->pool = *pool;
  if (address_pool_range(cache, local_dns).prefix)
    give_addresses(cache, service_address_range(cache, local_dns).prefix != 0, ret);
  free_addresses(cache, ret);
  return ret->count > 0;
}
