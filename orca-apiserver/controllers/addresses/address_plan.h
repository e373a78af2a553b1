/* Decides which services and further names get an address, and which addresses are free again. Threads: a pure function. */
#ifndef ORCA_APISERVER_ADDRESS_PLAN_H
#define ORCA_APISERVER_ADDRESS_PLAN_H

#include "orca-apiserver/state/cache.h"

#define ADDRESS_PLAN_MAX 50u /* changes in one transaction: etcd takes 128 operations */

struct address_plan {
  Model__AddressPool pool;
  uint64_t pool_mod;
  struct address_change {
    char service[200]; /* PROJECT/NAME, or the id of a further name */
    uint32_t index;    /* 0: its record is deleted */
  } changes[ADDRESS_PLAN_MAX];
  size_t count;
  bool exhausted; /* a service gets none, since all are taken */
};

/* started_ms: of this process; a cluster with older services and without a pool was made by an earlier release. Returns whether there is anything to
 * store. */
bool address_plan_make(const struct api_cache *cache, bool local_dns, int64_t started_ms, struct address_plan *ret);

#endif
