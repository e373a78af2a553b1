/* orca-apiserver in the simulation: its cache, its REST handlers, its node gateway, volumes, backups, deploys and pulls. Not there are its other
 * controllers (alerts, scaling, builds …), certificates, and the files of key_dir: the simulation has written a new cluster's first records. */
#include <stdlib.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/daemon/masters.h"
#include "orca-apiserver/controller_host.h"
#include "orca-apiserver/controllers/table.h"
#include "orca-apiserver/deploy/needed_images.h"
#include "orca-apiserver/gateway/gateway.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/own_request.h"
#include "orca-apiserver/state/backups/recovery_hold.h"
#include "tests/sim/house/house.h"
#include "tests/sim/house/parts.h"
#include "tests/sim/house/storage.h"
#include "tests/sim/house/time.h"

struct request {
  struct part *part;
  struct own_request *own;
  house_answer_fn *done;
  void *arg;
  struct loop_timer end;
  struct request *next;
};

struct part {
  struct api api; /* first: callbacks get its address */
  struct controller_context context;
  struct bus *bus;
  struct request *requests;
};

/* ---- as store_link.c ---- */

static void on_put(void *arg, const char *key, const uint8_t *value, size_t len, uint64_t mod) {
  struct api *api = arg;
  struct err err;

  api->cache.monotonic_ms = loop_now(api->loop) / NS_PER_MS;
  if (api_cache_put(&api->cache, key, value, len, mod, &err) < 0)
    house_fault("%s was refused by the apiserver's cache: %s", key, err.msg);
}

static void on_del(void *arg, const char *key, uint64_t mod) {
  struct api *api = arg;
  if (mod > api->cache.latest)
    api->cache.latest = mod;
  api_cache_del(&api->cache, key);
}

static void on_revision(void *arg, uint64_t revision) {
  struct api *api = arg;
  if (revision > api->cache.revision)
    api->cache.revision = revision;
  api_cache_advanced(api);
}

static void open_gateway(void *arg);

static void on_held(void *arg, bool succeeded, uint64_t revision, const struct err *err) {
  (void)succeeded;
  if (!err)
    api_wait_for_revision(arg, revision, NS_PER_SEC, open_gateway, arg);
}

static void open_gateway(void *arg) {
  struct api *api = arg;
  char endpoint[MASTERS_ENDPOINT_MAX];
  struct err err;
  if (api->gateway || !api->store_connected)
    return;
  if (storage_must_hold() && !cluster_is_held(&api->cache)) {
    struct storec_txn *txn = storec_txn_new();
    volumes_hold_cluster(&api->cache, api_now_ms(api), txn);
    api_commit(api, txn, on_held, api);
    return;
  }
  if (masters_endpoint(api->config->address, api->config->port_gateway, endpoint, &err) < 0 ||
      !(api->gateway = gateway_open(api, ((struct part *)arg)->bus, endpoint, needed_images, &err)))
    house_fault("gateway: %s", err.msg);
}

static void on_synced(void *arg, uint64_t revision) {
  struct api *api = arg;
  api->synced = api->store_connected = true;
  on_revision(api, revision);
  controllers_synced(&api->controllers);
  open_gateway(api);
}

static void on_lost(void *arg, const struct err *why) {
  (void)why;
  ((struct api *)arg)->store_connected = false;
}

static void on_changed(void *arg, enum api_kind kind, const char *key, const ProtobufCMessage *old, const ProtobufCMessage *now) {
  struct api *api = arg;
  if (api->gateway)
    gateway_changed(api->gateway, kind, key, old, now);
  controllers_changed(&api->controllers, kind, key, old, now);
}

/* All daemons share this process, so it does not end. The barrier refuses the request. */
static void on_state_lost(const struct err *why) {
  (void)why;
}

static void commit(void *arg, struct storec_txn *txn, storec_txn_fn *done, void *done_arg) {
  storec_commit(arg, txn, API_COMMIT_TIMEOUT, done, done_arg);
}

void *house_apiserver_open(const struct house_place *place) {
  static const struct storec_mirror_ops mirror_ops = {
      .put = on_put, .del = on_del, .end_of_revision = on_revision, .synced = on_synced, .lost = on_lost};
  static const struct api_cache_ops cache_ops = {.changed = on_changed};
  static const struct controller_ops *const controllers[] = {&volumes_controller, &backups_controller, &deploys_controller, &pulls_controller, NULL};
  struct part *p = calloc(1, sizeof *p);
  struct api *api = &p->api;
  const char *prefixes[API_KIND_COUNT];
  struct err err;
  api_init(api, place->daemon->loop, &place->daemon->config);
  for (int i = 0; i < API_KIND_COUNT; i++)
    prefixes[i] = api_kind_prefix((enum api_kind)i);
  p->bus = place->bus;
  p->context = controller_host_context(api);
  api->barrier.state_lost = on_state_lost;
  api->cache.ops = &cache_ops;
  api->cache.arg = api;
  api->store = storec_new(place->bus, api->loop, NULL, 0, &err);
  api->commit = commit;
  api->commit_arg = api->store;
  api->barrier.mirror = storec_mirror_new(api->store, prefixes, API_KIND_COUNT, &mirror_ops, api);
  keyring_name_key(&api->keyring.master); /* all masters have the same: zeros */
  if (controllers_start(&api->controllers, &p->context, controllers, &err) < 0)
    house_fault("controllers: %s", err.msg);
  return p;
}

/* ---- requests of people ---- */

static void request_free(struct request *r) {
  struct request **at = &r->part->requests;
  while (*at != r)
    at = &(*at)->next;
  *at = r->next;
  loop_timer_cancel(r->part->api.loop, &r->end);
  own_request_free(r->own);
  free(r);
}

static void on_end(void *arg) {
  request_free(arg);
}

static void on_answer(void *arg, int status, const json_t *answer) {
  struct request *r = arg;
  char *text = answer ? json_dumps(answer, JSON_COMPACT) : NULL;
  r->done(r->arg, status, PB_STR(text));
  r->done = NULL;
  free(text);
  loop_timer_in(r->part->api.loop, &r->end, 0); /* it is not freed from within its own call */
}

void house_apiserver_ask(void *apiserver, const char *method, const char *path, const char *body, house_answer_fn *done, void *arg) {
  struct part *p = apiserver;
  struct request *r = calloc(1, sizeof *r);
  json_error_t fault;
  struct err err;
  if (!r)
    abort();
  *r = (struct request){.part = p, .done = done, .arg = arg, .end = {.cb = on_end, .arg = r}, .next = p->requests};
  p->requests = r;
  loop_enter(p->api.loop);
  char plain[200], *rest = plain;
  snprintf(plain, sizeof plain, "%s", path);
  strsep(&rest, "?");
  const char *first = strsep(&rest, "&"), *query[] = {first, rest, NULL};
  const struct api_principal who = api_principal_of_cluster("somebody");
  if (!(r->own = own_request_new(&p->api, &who, method, plain, body ? json_loads(body, 0, &fault) : json_object(), query, on_answer, r, &err)))
    house_fault("%s %s: %s", method, path, err.msg);
  loop_leave(p->api.loop);
}

void house_apiserver_close(void *apiserver) {
  struct part *p = apiserver;
  struct api *api = &p->api;
  while (p->requests) {
    if (p->requests->done)
      p->requests->done(p->requests->arg, 0, "");
    request_free(p->requests);
  }
  controllers_stop(&api->controllers);
  api->store_connected = false;
  storec_mirror_free(api->barrier.mirror);
  api->barrier.mirror = NULL;
  gateway_release(api->gateway);
  storec_free(api->store);
  api->store = NULL;
  api_finish_waits(api);
  gateway_close(api->gateway);
  controllers_free(&api->controllers);
  api_fini(api);
  free(p);
}
