#include "orca-apiserver/store_members.h"

#include <string.h>

#include "common/bus/pb.h"
#include "common/log.h"
#include "orca-apiserver/access/key_change.h"
#include "orca-apiserver/rest/calls.h"

#define AGAIN NS_PER_SEC
#define POLL_EVERY (2 * NS_PER_SEC)
#define POLL_TIMEOUT (5 * NS_PER_SEC)

static const Store__Member *member_of(const Store__Members *members, const char *name) {
  for (size_t i = 0; i < members->n_members; i++)
    if (strcmp(PB_STR(members->members[i]->name), name) == 0)
      return members->members[i];
  return NULL;
}

/* The store takes only a key that was announced to it as the next one. An earlier release of it lists no keys. */
static bool has_earlier_keys(const Store__Member *member, const char *key, const char *next_key) {
  if (strcmp(PB_STR(member->key), key) != 0)
    return strcmp(PB_STR(member->next_key), key) == 0;
  return next_key && strcmp(PB_STR(member->next_key), next_key) != 0;
}

static bool is_missing(const Store__Members *members, char *name, char *address, char *key, char *next_key, Store__MemberAdd *ret) {
  const Store__Member *member = member_of(members, PB_STR(name));
  if (next_key && strcmp(next_key, PB_STR(key)) == 0)
    next_key = NULL;
  if (!*PB_STR(key) || (member && strcmp(PB_STR(member->address), PB_STR(address)) == 0 && !has_earlier_keys(member, key, next_key)))
    return false;
  ret->next_key = next_key;
  ret->name = name;
  ret->address = address;
  ret->key = key;
  return true;
}

/* Finds a master or witness whose store is missing among the members, or is there with another address or key; ret borrows its texts. Pure. */
static bool store_members_missing(const struct api_cache *cache, const Store__Members *members, Store__MemberAdd *ret) {
  struct api_records masters = api_records(cache, API_MASTERS), witnesses = api_records(cache, API_WITNESSES);
  store__member_add__init(ret);
  if (masters.count + witnesses.count < 2 && members->n_members < 2) /* a store that is alone needs no record of itself */
    return false;
  for (const Model__Master *one; (one = api_next(&masters));)
    if (is_missing(members, one->name, one->address, one->store_key, key_change_next(api_cache_node(cache, PB_STR(one->name), NULL), KEY_OF_STORE),
                   ret))
      return true;
  for (const Model__Witness *one; (one = api_next(&witnesses));)
    if (is_missing(members, one->name, one->address, one->store_key, NULL, ret))
      return true;
  return false;
}

static void again(struct store_members *m) {
  m->asking = false;
  loop_timer_in(m->api->loop, &m->again, AGAIN);
}

static void on_added(void *arg, const Store__Reply *reply, const struct err *err) {
  struct store_members *m = arg;
  (void)reply;
  if (!m->api->store)
    return;
  if (err)
    log_warn("failed to add a master's store to the cluster", "error", err->msg);
  again(m);
}

static void on_list(void *arg, const Store__Reply *reply, const struct err *err) {
  struct store_members *m = arg;
  if (!m->api->store)
    return;
  if (err || reply->body_case != STORE__REPLY__BODY_MEMBERS) {
    again(m);
    return;
  }
  Store__MemberAdd add;
  if (!store_members_missing(&m->api->cache, reply->members, &add)) {
    m->asking = false;
    return;
  }
  storec_call(m->api->store, STORE_CALL(MEMBER_ADD, member_add, &add), API_COMMIT_TIMEOUT, on_added, m);
}

static void on_polled(void *arg, const Store__Reply *reply, const struct err *err) {
  struct store_members *m = arg;
  struct api *api = m->api;
  m->polling = false;
  if (!api->store_connected) /* store_members_check() resumes polling */
    return;

  /* Nothing is rebooted without a leader, and the last list must still guard the moment when one is elected. */
  if (!err && reply->body_case == STORE__REPLY__BODY_MEMBERS)
    voters_observe(&api->cache, reply->members, loop_now(api->loop) / NS_PER_MS);
  else if (!err || err->code != ERR_NO_LEADER)
    voters_poll_failed(&api->cache.voters);

  loop_timer_in(api->loop, &m->poll, POLL_EVERY);
}

static void poll_voters(void *arg) {
  struct store_members *m = arg;
  struct api *api = m->api;
  struct store_voters *voters = &api->cache.voters;
  if (m->polling || !api->store || !api->store_connected || api->config->store_backend == STORE_ETCD)
    return;

  if (api->cache.tables[API_MASTERS].count + api->cache.tables[API_WITNESSES].count < 2) {
    *voters = (struct store_voters){0};
    return;
  }

  Store__MemberList list = STORE__MEMBER_LIST__INIT;
  PB_SET(&list, at_leader, true);
  voters->awaited |= !voters->count && !voters->failures;
  m->polling = true;
  storec_call(api->store, STORE_CALL(MEMBER_LIST, member_list, &list), POLL_TIMEOUT, on_polled, m);
}

void store_members_check(struct store_members *m) {
  poll_voters(m);

  if (m->asking || !m->api->store || !m->api->store_connected || m->api->config->store_backend == STORE_ETCD)
    return;
  Store__MemberList list = STORE__MEMBER_LIST__INIT;
  m->asking = true;
  storec_call(m->api->store, STORE_CALL(MEMBER_LIST, member_list, &list), API_COMMIT_TIMEOUT, on_list, m);
}

static void on_again(void *arg) {
  store_members_check(arg);
}

void store_members_init(struct store_members *m, struct api *api) {
  *m = (struct store_members){.api = api, .again = {.cb = on_again, .arg = m}, .poll = {.cb = poll_voters, .arg = m}};
}

void store_members_fini(struct store_members *m) {
  loop_timer_cancel(m->api->loop, &m->again);
  loop_timer_cancel(m->api->loop, &m->poll);
}
