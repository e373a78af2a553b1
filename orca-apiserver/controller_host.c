#include "orca-apiserver/controller_host.h"

#include "orca-apiserver/assistant/conversation.h"
#include "orca-apiserver/gateway/cluster_ca.h"
#include "orca-apiserver/gateway/gateway.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/own_request.h"

/* ---- the store ---- */

static bool is_connected(void *host) {
  const struct api *api = host;
  return api->store_connected;
}

static void commit(void *host, struct storec_txn *txn, storec_txn_fn *done, void *arg) {
  api_commit(host, txn, done, arg);
}

static void wait_for_revision(void *host, uint64_t revision, int64_t wait_ns, void (*cb)(void *arg), void *arg) {
  api_wait_for_revision(host, revision, wait_ns, cb, arg);
}

static struct storec_lease *lease_new(void *host, int64_t ttl_ns, const struct storec_lease_ops *ops, void *arg) {
  const struct api *api = host;
  return storec_lease_new(api->store, ttl_ns, ops, arg);
}

/* ---- nodes ---- */

static bool can_connect(void *host) {
  const struct api *api = host;
  return api->gateway != NULL;
}

static struct bus_conn *agent(void *host, const char *node) {
  const struct api *api = host;
  return api->gateway ? gateway_agent(api->gateway, node) : NULL;
}

static bool has_proxies(void *host) {
  const struct api *api = host;
  return api->gateway && gateway_has_proxies(api->gateway);
}

static bool sites_served(void *host) {
  const struct api *api = host;
  return !api->gateway || gateway_sites_served(api->gateway);
}

static void watch_stats(void *host) {
  const struct api *api = host;
  if (api->gateway)
    gateway_watch_stats(api->gateway);
}

/* ---- requests ---- */

static struct own_request *start_request(void *host, const struct controller_request *r, struct err *err) {
  struct own_request *own = own_request_new(host, r->who, r->method, r->path, r->body, r->query, r->done, r->arg, err);
  if (own) {
    own_request_of(own)->by_git = r->by_git;
    own_request_of(own)->by_preview = r->by_preview;
    api_text_copy(own_request_of(own)->by_repository, sizeof own_request_of(own)->by_repository, r->by_repository ? r->by_repository : "");
    own_request_of(own)->stopped_ms = r->stopped_ms;
    api_text_copy(own_request_of(own)->stopped_service, sizeof own_request_of(own)->stopped_service, r->stopped_service ? r->stopped_service : "");
  }
  return own;
}

static struct conversation *ask_assistant(void *host, const struct conversation_options *options, struct err *err) {
  struct conversation_options with_api = *options;
  with_api.api = host;
  return conversation_start(&with_api, err);
}

static int64_t ca_expires_ms(void *host) {
  struct err unreadable; /* `doctor` reports it */
  return cluster_ca_expires_ms(host, &unreadable);
}

struct controller_context controller_host_context(struct api *api) {
  static const struct controller_store store = {
      .is_connected = is_connected, .commit = commit, .wait_for_revision = wait_for_revision, .lease_new = lease_new};
  static const struct controller_nodes nodes = {
      .can_connect = can_connect, .agent = agent, .has_proxies = has_proxies, .sites_served = sites_served, .watch_stats = watch_stats};
  static const struct controller_requests requests = {.start = start_request, .ask_assistant = ask_assistant};
  return (struct controller_context){.cache = &api->cache,
                                     .stats = &api->stats,
                                     .config = api->config,
                                     .keyring = &api->keyring,
                                     .writer = &api->writer,
                                     .loop = api->loop,
                                     .started_ms = api->started_ms,
                                     .ca_expires_ms = ca_expires_ms,
                                     .store = &store,
                                     .nodes = &nodes,
                                     .requests = &requests,
                                     .host = api};
}
