/* POST /cluster/witnesses: a machine joins with nothing but a store, which votes. Sent again, it changes nothing and says whether the store is there.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/spec/spec.h"
#include "common/spec/spec_table.h"
#include "orca-apiserver/access/auth.h"
#include "orca-apiserver/gateway/cluster_ca.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/calls.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/views/join_view.h"

struct joining {
  char name[64], address[256], store_key[BUS_KEY_LEN + 1], ca_pem[API_CA_MAX];
};

static int read_ask(const json_t *body, struct joining *j, struct err *err) {
  const char *name = json_string_value(json_object_get(body, "name")), *address = json_string_value(json_object_get(body, "address")),
             *key = json_string_value(json_object_get(body, "store_key"));
  if (!name || !spec_name_valid(name) || !address || spec_check_host(address) || strlen(address) >= sizeof j->address || !key || !*key ||
      spec_check_curve_key(key))
    return err_set(err, ERR_INVALID, "expected name, address and store_key (the CURVE public key of the server's store)");
  snprintf(j->name, sizeof j->name, "%s", name);
  snprintf(j->address, sizeof j->address, "%s", address);
  snprintf(j->store_key, sizeof j->store_key, "%s", key);
  return 0;
}

static int build(struct api_write *w, struct storec_txn *txn, struct err *err) {
  struct joining *j = w->ctx;
  const struct api_cache *cache = &w->api->cache;
  const Model__Token *by = api_auth_token(cache, &w->request->who);
  const Model__Witness *there = api_record(cache, API_WITNESSES, j->name, NULL);
  uint64_t mod;
  if (there && strcmp(PB_STR(there->store_key), j->store_key) == 0)
    return 1;
  if (there || api_cache_node(cache, j->name, NULL))
    return err_set(err, ERR_CONFLICT, "a server named %s already exists: choose another name with --name", j->name);
  bool joins = by && api_role_from_text(PB_STR(by->role)) == API_ROLE_NODE;
  if (!by || (joins && !PB_GET(by, masters, false)))
    return err_set(err, ERR_DENIED,
                   "this join token is only valid for workers: create one for witnesses with `orcactl token create --join --master`");
  if (joins && !PB_GET(by, uses, 1))
    return err_set(err, ERR_DENIED, "join token %s has already been used: create another with `orcactl token create --join --master`",
                   PB_STR(by->name));
  if (joins) {
    Model__Token used = *by;
    PB_SET(&used, uses, PB_GET(by, uses, 1) - 1);
    api_record(cache, API_TOKENS, w->request->who.token_id, &mod);
    api_put(txn, API_TOKENS, w->request->who.token_id, mod, &used.base);
  }
  Model__Witness witness = MODEL__WITNESS__INIT;
  witness.name = j->name;
  witness.address = j->address;
  witness.store_key = j->store_key;
  PB_SET(&witness, since_ms, api_now_ms(w->api));
  api_put(txn, API_WITNESSES, j->name, 0, &witness.base);
  api_service_event(w->api, txn, w->request, "master.joined", "", "", "witness %s joined with the address %s", j->name, j->address);
  return 0;
}

struct answering {
  struct api_request *request;
  struct joining joining;
};

static void listed(void *arg, const Store__Reply *reply, const struct err *err) {
  struct answering *a = arg;
  bool connected = false;
  if (err || reply->body_case != STORE__REPLY__BODY_MEMBERS) {
    api_fail_with(a->request, ERR_UNAVAILABLE, "%s", err ? err->msg : "unexpected response from the store");
  } else {
    for (size_t i = 0; i < reply->members->n_members; i++)
      connected |= strcmp(PB_STR(reply->members->members[i]->name), a->joining.name) == 0 && PB_GET(reply->members->members[i], connected, false);
    struct api_json json = api_reply_json(a->request, 200);
    api_json_str(&json, "node", a->joining.name);
    api_json_bool(&json, "connected", connected);
    api_join_json(a->request->api, a->joining.name, a->joining.ca_pem, &json);
    api_reply_end(a->request);
  }
  api_request_unref(a->request);
  free(a);
}

static void answer(struct api_write *w) {
  if (!w->api->store) {
    api_fail_with(w->request, ERR_UNAVAILABLE, "the store is not connected");
    return;
  }
  struct answering *a = xmalloc(sizeof *a);
  *a = (struct answering){api_request_ref(w->request), *(const struct joining *)w->ctx};
  Store__MemberList list = STORE__MEMBER_LIST__INIT;
  storec_call(w->api->store, STORE_CALL(MEMBER_LIST, member_list, &list), API_COMMIT_TIMEOUT, listed, a);
}

void api_post_witness(struct api_request *r) {
  struct err err;
  if (!api_requires_all_projects(r))
    return;
  struct joining j;
  if (read_ask(r->json, &j, &err) < 0 || cluster_ca_certificate(r->api, j.ca_pem, &err) < 0) {
    api_fail(r, &err);
  } else if (r->api->config->store_backend == STORE_ETCD) {
    api_fail_with(r, ERR_CONFLICT, "witnesses are not supported when the cluster state is stored in etcd: add a member to etcd instead");
  } else {
    api_audit_target(r, "", "witness %s", j.name);
    api_write_start(r, build, answer, xmemdup(&j, sizeof j), free);
  }
}
