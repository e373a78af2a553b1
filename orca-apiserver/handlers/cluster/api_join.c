/* POST /cluster/join: a machine becomes a node. GET /cluster/join/{name}: whether it is ready, for the token that it has joined with.
 * GET /cluster/join-requirements: what a machine checks before it joins. GET /cluster/join: where machines reach this master, for `orcactl token
 * create --join`. */
#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/json.h"
#include "common/overlay/overlay.h"
#include "common/spec/spec.h"
#include "common/spec/spec_table.h"
#include "common/tls/cert.h"
#include "orca-apiserver/access/api_addresses.h"
#include "orca-apiserver/access/node_join.h"
#include "orca-apiserver/deploy/garbage_collection.h"
#include "orca-apiserver/gateway/cluster_ca.h"
#include "orca-apiserver/gateway/master_keys.h"
#include "orca-apiserver/handlers/cluster/packages.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/views/join_view.h"
#include "orca-apiserver/views/node_view.h"

struct joining {
  struct node_join ask;
  char ca_pem[API_CA_MAX];
};

static void read_keys(const json_t *body, const char *const names[3], char *const to[3], const char *missing, struct spec_faults *faults) {
  for (size_t i = 0; i < 3; i++) {
    const char *key = json_text(json_object_get(body, "keys"), names[i]);
    if (!*key || spec_check_curve_key(key))
      api_fault(faults, "keys", missing);
    else
      snprintf(to[i], BUS_KEY_LEN + 1, "%s", key);
  }
}

static void read_ask(const json_t *body, struct node_join *ask, struct spec_faults *faults) {
  const char *name = json_string_value(json_object_get(body, "name")), *address = json_string_value(json_object_get(body, "address"));
  struct in6_addr any;
  if (!name || !spec_name_valid(name))
    api_fault(faults, "name", "must be 1 to 63 lowercase letters, digits and hyphens");
  else
    snprintf(ask->name, sizeof ask->name, "%s", name);
  if (!address || (inet_pton(AF_INET, address, &any) != 1 && inet_pton(AF_INET6, address, &any) != 1))
    api_fault(faults, "address", "must be the IP address at which the other nodes reach this one");
  else
    snprintf(ask->address, sizeof ask->address, "%s", address);
  read_keys(body, api_node_key_roles, (char *[]){ask->keys[0], ask->keys[1], ask->keys[2]},
            "must contain the CURVE public keys of the agent, proxy and keeper: 40 characters each (Z85)", faults);
  if (json_is_true(json_object_get(body, "master")))
    read_keys(body, (const char *[]){"scheduler", "apiserver", "store"}, (char *[]){ask->scheduler, ask->gateway, ask->store},
              "a master also requires the CURVE public keys of scheduler, apiserver and store", faults);
}

/* ---- the transaction ---- */

static void put_node(struct api *api, const struct node_join *ask, struct storec_txn *txn) {
  Model__NodeKey list[4], *pointers[4];
  Model__Node node = MODEL__NODE__INIT;
  size_t count = *ask->scheduler ? 4 : 3;
  for (size_t i = 0; i < count; i++) {
    model__node_key__init(&list[i]);
    list[i].role = PB_BORROW(i < 3 ? api_node_key_roles[i] : "scheduler");
    list[i].key = PB_BORROW(i < 3 ? ask->keys[i] : ask->scheduler);
    pointers[i] = &list[i];
  }
  node.name = PB_BORROW(ask->name);
  node.address = PB_BORROW(ask->address);
  node.role = PB_BORROW(*ask->scheduler ? "master" : "worker");
  node.n_keys = count;
  node.keys = pointers;
  PB_SET(&node, created_ms, api_now_ms(api));
  if (api_node_has_overlay(node.address))
    PB_SET(&node, index, api_node_free_index(&api->cache));
  Model__Node *declared = api_node_with_declaration(&node, api_cache_cluster(&api->cache, NULL));
  api_put(txn, API_NODES, node.name, 0, declared ? &declared->base : &node.base);
  pb_free(declared);
}

/* By its record the other masters take its store as a member, and its apiserver finds the cluster's keys. */
static int put_master(const struct api *api, const struct node_join *ask, struct storec_txn *txn, struct err *err) {
  if (!*ask->scheduler)
    return 0;
  Model__Master *master = pb_new(&model__master__descriptor);
  master->name = xstrdup(ask->name);
  master->address = xstrdup(ask->address);
  master->gateway_key = xstrdup(ask->gateway);
  master->store_key = xstrdup(ask->store);
  PB_SET(master, since_ms, api_now_ms(api));
  int rc = master_keys_seal(api, master, err);
  if (rc == 0)
    api_put(txn, API_MASTERS, ask->name, 0, &master->base);
  pb_free(master);
  return rc;
}

/* Stores the token with one use less. */
static int use_token(struct api *api, const struct api_request *r, const char *node, struct storec_txn *txn, struct err *err) {
  uint64_t mod;
  const Model__Token *old = api_record(&api->cache, API_TOKENS, r->who.token_id, &mod);
  if (!old)
    return err_set(err, ERR_UNAUTHENTICATED, "join token not found: create one with `orcactl token create --join`");
  Model__Token *token = (Model__Token *)(void *)pb_clone(&old->base);
  if (api_role_from_text(PB_STR(token->role)) != API_ROLE_ADMIN) { /* which sees all nodes */
    token->joined = xreallocarray(token->joined, token->n_joined + 1, sizeof *token->joined);
    token->joined[token->n_joined++] = xstrdup(node);
  }
  if (api_role_from_text(PB_STR(token->role)) == API_ROLE_NODE)
    PB_SET(token, uses, PB_GET(token, uses, 1) - 1);
  api_put(txn, API_TOKENS, r->who.token_id, mod, &token->base);
  pb_free(token);
  return 0;
}

static int build_join(struct api_write *w, struct storec_txn *txn, struct err *err) {
  const struct joining *j = w->ctx;
  bool known;
  if (api_node_join_check(&w->api->cache, api_auth_token(&w->api->cache, &w->request->who), &j->ask, &known, err) < 0)
    return -1;
  if (known)
    return 1;
  put_node(w->api, &j->ask, txn);
  if (use_token(w->api, w->request, j->ask.name, txn, err) < 0 || put_master(w->api, &j->ask, txn, err) < 0)
    return -1;
  api_serialize_spec_change(w->api, txn); /* two nodes that join at once get different indexes */
  api_service_event(w->api, txn, w->request, "node.joined", "", "", "node %s joined with the address %s", j->ask.name, j->ask.address);
  return 0;
}

static void answer_join(struct api_write *w) {
  const struct joining *j = w->ctx;
  struct api_json json = api_reply_json(w->request, 200);
  api_json_str(&json, "node", j->ask.name);
  api_json_str(&json, "address", j->ask.address);
  api_join_json(w->api, j->ask.name, j->ca_pem, &json);
  api_reply_end(w->request);
}

/* The port at which other machines reach the API on this address, by [api] listen; 0: they don't. */
static uint16_t open_port(const struct api_cache *cache, const char *address) {
  size_t count;
  uint16_t port = 0;
  char **open = api_addresses(cache, &count);
  for (size_t i = 0; i < count && !port; i++) {
    char host[64];
    if (spec_listen_host(open[i], host, sizeof host) && (strcmp(host, address) == 0 || strcmp(host, "0.0.0.0") == 0 || strcmp(host, "::") == 0))
      port = (uint16_t)strtoul(strrchr(open[i], ':') + 1, NULL, 10);
  }
  free(open);
  return port;
}

void api_get_join_address(struct api_request *r) {
  const struct node_config *config = r->api->config;
  const Model__ClusterSpec *cluster = api_settings(&r->api->cache);
  struct tls_certificate ca;
  struct err err;
  char pem[API_CA_MAX];
  if (!api_requires_all_projects(r))
    return;
  if (cluster_ca_certificate(r->api, pem, &err) < 0 || tls_certificate_read(pem, strlen(pem), &ca, &err) < 0) {
    api_fail(r, &err);
    return;
  }
  bool local = strcmp(node_api_address(config->address), config->address) == 0; /* a loopback address, where the API needs no TLS */
  uint16_t port = local ? config->port_api : open_port(&r->api->cache, config->address);
  struct api_json json = api_reply_json(r, 200);
  api_json_str(&json, "address", config->address);
  api_json_str(&json, "public_address", PB_STR(config->public_address));
  api_json_bool(&json, "local", local);
  api_json_bool(&json, "open", port != 0);
  api_json_u64(&json, "port", port ? port : config->port_api);
  api_json_str(&json, "ca_sha256", ca.sha256);
  api_json_bool(&json, "packages", packages_list(NULL) > 0);
  api_json_strings(&json, "listen", cluster->api_listen, cluster->n_api_listen);
  api_reply_end(r);
}

void api_get_join_requirements(struct api_request *r) {
  const struct api_cache *cache = &r->api->cache;
  const Model__ClusterSpec *cluster = api_settings(cache);
  char from[API_CLIENT_ADDRESS_MAX];
  struct err err;
  if (!api_requires_all_projects(r))
    return;
  if (api_request_flag(r, "new") && api_node_join_check_token(api_auth_token(cache, &r->who), api_request_flag(r, "master"), &err) < 0) {
    api_fail(r, &err);
    return;
  }
  snprintf(from, sizeof from, "%.*s", (int)strcspn(r->from.text, " "), r->from.text);
  struct api_json json = api_reply_json(r, 200);
  api_json_str(&json, "cluster_id", r->api->config->cluster_id);
  api_json_str(&json, "client_address", from);
  api_json_str(&json, "subnet", *PB_STR(cluster->overlay_subnet) ? cluster->overlay_subnet : OVERLAY_SUBNET);
  api_json_bool(&json, "wireguard", *PB_STR(cluster->overlay_encrypt) != 0);
  api_json_u64(&json, "gateway_port", r->api->config->port_gateway);
  api_json_u64(&json, "raft_port", r->api->config->store_backend == STORE_ETCD ? 0 : r->api->config->port_raft);
  struct api_records masters = api_records(cache, API_MASTERS);
  api_json_array(&json, "masters");
  for (const Model__Master *master; (master = api_next(&masters));) {
    api_json_object(&json, NULL);
    api_json_str(&json, "name", PB_STR(master->name));
    api_json_str(&json, "address", PB_STR(master->address));
    api_json_bool(&json, "ready", strcmp(PB_STR(master->name), r->api->config->name) == 0 || api_node_is_ready(cache, PB_STR(master->name)));
    api_json_object_end(&json);
  }
  api_json_array_end(&json);
  api_reply_end(r);
}

void api_post_join(struct api_request *r) {
  struct spec_faults faults = {0};
  struct err err;
  if (!api_requires_all_projects(r))
    return;
  struct joining j = {0};
  read_ask(r->json, &j.ask, &faults);
  if (*j.ask.name)
    api_audit_target(r, "", "node %s", j.ask.name);
  if (faults.count)
    api_fail_faults(r, ERR_INVALID, &faults);
  else if (cluster_ca_certificate(r->api, j.ca_pem, &err) < 0)
    api_fail(r, &err);
  else
    api_write_start(r, build_join, answer_join, xmemdup(&j, sizeof j), free);
  spec_faults_free(&faults);
}

static bool sees_node(const Model__Token *token, const char *node) {
  return token && (api_role_from_text(PB_STR(token->role)) == API_ROLE_ADMIN || names_contain(token->joined, token->n_joined, node));
}

void api_get_join(struct api_request *r) {
  if (!api_requires_all_projects(r))
    return;
  const Model__Node *node = api_cache_node(&r->api->cache, r->param, NULL);
  if (!node || !sees_node(api_auth_token(&r->api->cache, &r->who), r->param)) {
    api_fail_with(r, ERR_NOT_FOUND, "no node %s has joined with this token", r->param);
    return;
  }
  struct api_json json = api_reply_json(r, 200);
  api_node_json(r, node, "node", &json);
  api_reply_end(r);
}
