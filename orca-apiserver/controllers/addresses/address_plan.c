#include "orca-apiserver/controllers/addresses/address_plan.h"

#include <string.h>

#include "common/bus/pb.h"
#include "orca-apiserver/state/records.h"
#include "orca-apiserver/state/service_address.h"

static bool has_older_service(const struct api_cache *cache, int64_t started_ms) {
  struct api_records services = api_records(cache, API_SERVICES);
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

static void give_addresses(const struct api_cache *cache, struct address_plan *plan) {
  bool taken[OVERLAY_SERVICES] = {false};
  struct api_records addresses = api_records(cache, API_ADDRESSES), services = api_records(cache, API_SERVICES);
  for (const Model__ServiceAddress *address; (address = api_next(&addresses));)
    taken[address->index % OVERLAY_SERVICES] = true;
  while (plan->count < ADDRESS_PLAN_MAX && !plan->exhausted && api_next(&services)) {
    const char *id = services.key + strlen(KEY_SERVICES);
    if (api_record(cache, API_ADDRESSES, id, NULL))
      continue;
    uint32_t index = take_next(plan, taken);
    plan->exhausted = !index;
    if (index)
      plan->changes[plan->count++] = (struct address_change){id, index};
  }
}

/* A removed service keeps its address while it can come back: its clients may still have it. */
static void free_addresses(const struct api_cache *cache, struct address_plan *plan) {
  struct api_records addresses = api_records(cache, API_ADDRESSES);
  while (plan->count < ADDRESS_PLAN_MAX && api_next(&addresses)) {
    const char *id = addresses.key + strlen(KEY_ADDRESSES);
    if (!api_record(cache, API_SERVICES, id, NULL) && (plan->exhausted || !api_record(cache, API_REMOVED, id, NULL)))
      plan->changes[plan->count++] = (struct address_change){id, 0};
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
  if (service_address_range(cache, local_dns).prefix)
    give_addresses(cache, ret);
  free_addresses(cache, ret);
  return ret->count > 0;
}
