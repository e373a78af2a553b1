/* GET /cluster/keys: the public keys that machines and people trust. PUT /cluster/nodes/{name}/next-keys and /keys: the two steps that replace the
 * keys of a node's daemons (access/key_change.h). POST /cluster/rotate-ca. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/json.h"
#include "common/spec/spec_table.h"
#include "common/tls/cert.h"
#include "orca-apiserver/access/key_change.h"
#include "orca-apiserver/gateway/cluster_ca.h"
#include "orca-apiserver/gateway/gateway.h"
#include "orca-apiserver/gateway/master_keys.h"
#include "orca-apiserver/gateway/masters_delivery.h"
#include "orca-apiserver/rest/calls.h"
#include "orca-apiserver/rest/routes.h"

/* ---- what is trusted ---- */

static void masters_json(const struct api_cache *cache, struct api_json *json) {
  struct api_records all = api_records(cache, API_MASTERS);
  api_json_array(json, "masters");
  for (const Model__Master *m; (m = api_next(&all));) {
    api_json_object(json, NULL);
    api_json_str(json, "name", PB_STR(m->name));
    api_json_str(json, "address", PB_STR(m->address));
    api_json_str(json, "key", PB_STR(m->gateway_key));
    api_json_str(json, "next_key", PB_STR(key_change_next(api_cache_node(cache, PB_STR(m->name), NULL), KEY_OF_APISERVER)));
    api_json_str(json, "store_key", PB_STR(m->store_key));
    api_json_object_end(json);
  }
  api_json_array_end(json);
}

static bool uses_next_key(const struct bus_conn *conn, const Model__Node *node, enum key_change_daemon daemon) {
  return conn && strcmp(bus_peer_key(conn), PB_STR(key_change_next(node, daemon))) == 0;
}

static void unfinished_json(const struct api *api, struct api_json *json) {
  struct api_records all = api_records(&api->cache, API_NODES);
  api_json_array(json, "unfinished");
  for (const Model__Node *node; (node = api_next(&all));) {
    const char *name = PB_STR(node->name);
    if (!key_change_next(node, KEY_OF_AGENT))
      continue;
    api_json_object(json, NULL);
    api_json_str(json, "node", name);
    api_json_bool(json, "switched",
                  api->gateway && uses_next_key(gateway_agent(api->gateway, name), node, KEY_OF_AGENT) &&
                      uses_next_key(gateway_proxy(api->gateway, name), node, KEY_OF_PROXY));
    api_json_object_end(json);
  }
  api_json_array_end(json);
}

static void answer_keys(struct api_request *r) {
  char pem[API_CA_MAX];
  struct tls_certificate ca;
  struct err err;
  if (cluster_ca_certificate(r->api, pem, &err) < 0 || tls_certificate_read(pem, strlen(pem), &ca, &err) < 0) {
    api_fail(r, &err);
    return;
  }
  struct api_json json = api_reply_json(r, 200);
  api_json_str(&json, "cluster_id", r->api->config->cluster_id);
  api_json_str(&json, "ca_pem", pem);
  api_json_str(&json, "ca_sha256", ca.sha256);
  api_json_time(&json, "ca_expires", ca.not_after_s * 1000);
  masters_json(&r->api->cache, &json);
  unfinished_json(r->api, &json);
  api_reply_end(r);
}

void api_get_keys(struct api_request *r) {
  if (api_requires_all_projects(r))
    answer_keys(r);
}

static void answer_written(struct api_write *w) {
  answer_keys(w->request);
}

/* ---- the CA ---- */

static int build_ca(struct api_write *w, struct storec_txn *txn, struct err *err) {
  char sha256[TLS_SHA256_LEN + 1];
  if (cluster_ca_replace(w->api, txn, sha256, err) < 0)
    return -1;
  api_service_event(w->api, txn, w->request, "cluster.ca_replaced", "", "", "the cluster has a new CA, with the hash sha256:%s", sha256);
  return 0;
}

static void end_sealing(void *ring) {
  ((struct keyring *)ring)->sealing--;
}

void api_post_rotate_ca(struct api_request *r) {
  api_audit_target(r, "", "the cluster's CA");
  if (!api_requires_all_projects(r))
    return;
  r->api->keyring.sealing++;
  api_write_start(r, build_ca, answer_written, &r->api->keyring, end_sealing);
}

/* ---- the keys of a node ---- */

static const Model__Node *checked_node(const struct api_write *w, bool announce, uint64_t *ret_mod, struct err *err) {
  const Model__Node *node = api_cache_node(&w->api->cache, w->request->param, ret_mod);
  if (!node)
    err_set(err, ERR_NOT_FOUND, "node not found: %s", w->request->param);
  return node && key_change_check(&w->api->cache, node, w->ctx, announce, err) == 0 ? node : NULL;
}

static void put_if_changed(struct storec_txn *txn, enum api_kind kind, const char *name, uint64_t mod, const void *old, void *now) {
  if (!pb_equal(old, now))
    api_put(txn, kind, name, mod, now);
  pb_free(now);
}

static int build_announcement(struct api_write *w, struct storec_txn *txn, struct err *err) {
  uint64_t mod;
  const Model__Node *node = checked_node(w, true, &mod, err);
  if (!node)
    return -1;
  put_if_changed(txn, API_NODES, node->name, mod, node, key_change_announced(node, w->ctx));
  if (!storec_txn_ops(txn))
    return 1;
  api_service_event(w->api, txn, w->request, "node.keys_announced", "", "", "node %s is rotating its keys; the old keys are still accepted",
                    node->name);
  return 0;
}

static int build_replacement(struct api_write *w, struct storec_txn *txn, struct err *err) {
  const struct key_change *change = w->ctx;
  uint64_t mod;
  const Model__Node *node = checked_node(w, false, &mod, err);
  if (!node)
    return -1;
  put_if_changed(txn, API_NODES, node->name, mod, node, key_change_replaced(node, change));
  const Model__Master *master = api_record(&w->api->cache, API_MASTERS, node->name, &mod);
  if (master && *change->keys[KEY_OF_STORE]) {
    Model__Master *copy = api_copy_or_new(master, &model__master__descriptor);
    api_set_text(&copy->store_key, change->keys[KEY_OF_STORE]);
    master_keys_set_gateway_key(w->api, copy, change->keys[KEY_OF_APISERVER]);
    put_if_changed(txn, API_MASTERS, node->name, mod, master, copy);
  }
  if (!storec_txn_ops(txn))
    return 1;
  api_service_event(w->api, txn, w->request, "node.keys_replaced", "", "", "node %s has new keys; the old keys are revoked", node->name);
  return 0;
}

/* ---- who knows a master's next keys ---- */

struct asking {
  struct api_request *request;
  char store_key[BUS_KEY_LEN + 1];
  bool stores_ready;
  struct api_smap missed; /* names of machines */
};

static void answer_missed(struct asking *a) {
  struct api_json json = api_reply_json(a->request, 200);
  api_json_bool(&json, "stores_ready", a->stores_ready);
  api_json_array(&json, "missed");
  for (size_t i = 0; i < a->missed.count; i++)
    api_json_str(&json, NULL, a->missed.list[i].key);
  api_json_array_end(&json);
  api_reply_end(a->request);
  api_request_unref(a->request);
  api_smap_clear(&a->missed, NULL);
  free(a);
}

static void on_members(void *arg, const Store__Reply *reply, const struct err *err) {
  struct asking *a = arg;
  const Store__Members *all = !err && reply->body_case == STORE__REPLY__BODY_MEMBERS ? reply->members : NULL; /* else the client asks again */
  a->stores_ready = all && all->n_members == 1;
  for (size_t i = 0; all && all->n_members > 1 && i < all->n_members; i++) {
    const Store__Member *m = all->members[i];
    if (!PB_GET(m, has_members, false))
      api_smap_slot(&a->missed, PB_STR(m->name));
    else if (strcmp(PB_STR(m->next_key), a->store_key) == 0)
      a->stores_ready = true;
  }
  answer_missed(a);
}

static void on_delivered(void *arg, const struct api_smap *missed) {
  struct asking *a = arg;
  struct api *api = a->request->api;
  for (size_t i = 0; i < missed->count; i++)
    api_smap_slot(&a->missed, missed->list[i].key);
  a->stores_ready = api->config->store_backend == STORE_ETCD; /* those stores don't talk to each other */
  if (a->stores_ready || !api->store) {
    answer_missed(a);
    return;
  }
  Store__MemberList list = STORE__MEMBER_LIST__INIT;
  PB_SET(&list, at_leader, true);
  storec_call(api->store, STORE_CALL(MEMBER_LIST, member_list, &list), API_COMMIT_TIMEOUT, on_members, a);
}

static void answer_announced(struct api_write *w) {
  const struct key_change *change = w->ctx;
  struct asking *a = xmalloc(sizeof *a);
  *a = (struct asking){.request = api_request_ref(w->request), .stores_ready = true};
  memcpy(a->store_key, change->keys[KEY_OF_STORE], sizeof a->store_key);
  if (*a->store_key)
    masters_deliver(w->api, w->request->param, on_delivered, a);
  else
    answer_missed(a);
}

/* ---- requests ---- */

static void change_keys(struct api_request *r, api_build_fn *build, api_answer_fn *answer) {
  struct key_change change = {0};
  api_audit_target(r, "", "node %s", r->param);
  if (!api_requires_all_projects(r))
    return;
  if (api_record(&r->api->cache, API_WITNESSES, r->param, NULL)) {
    api_fail_with(r, ERR_CONFLICT, "%s is a witness: to rotate its key, run `orcactl master rm %s`, then join it again", r->param, r->param);
    return;
  }
  size_t count = api_record(&r->api->cache, API_MASTERS, r->param, NULL) ? KEY_OF_COUNT : KEY_OF_SCHEDULER;
  for (size_t i = 0; i < count; i++) {
    const char *key = json_text(json_object_get(r->json, "keys"), key_change_daemons[i]);
    if (!*key || spec_check_curve_key(key)) {
      api_fail_with(r, ERR_INVALID, "keys.%s must be the CURVE public key of that daemon: 40 characters (Z85)", key_change_daemons[i]);
      return;
    }
    snprintf(change.keys[i], sizeof change.keys[i], "%s", key);
  }
  api_write_start(r, build, answer, xmemdup(&change, sizeof change), free);
}

void api_put_next_keys(struct api_request *r) {
  change_keys(r, build_announcement, answer_announced);
}

void api_put_keys(struct api_request *r) {
  change_keys(r, build_replacement, answer_written);
}
