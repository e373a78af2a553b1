/* GET /cluster/masters, removal of a master, and a vote for its store. */
#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/ids.h"
#include "orca-apiserver/gateway/node_links.h"
#include "orca-apiserver/handlers/data/api_volumes.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/calls.h"
#include "orca-apiserver/rest/routes.h"

static const Store__Member *member_of(const Store__Members *members, const char *name, size_t masters) {
  for (size_t i = 0; i < members->n_members; i++)
    if (strcmp(PB_STR(members->members[i]->name), name) == 0)
      return members->members[i];
  /* The store of a cluster that never had a second master does not know its node's name. */
  return masters == 1 && members->n_members == 1 ? members->members[0] : NULL;
}

static void master_json(const char *name, const char *address, bool witness, const char *store, bool connected, struct api_json *json) {
  api_json_object(json, NULL);
  api_json_str(json, "name", name);
  api_json_str(json, "address", address);
  api_json_bool(json, "witness", witness);
  api_json_str(json, "store", store);
  api_json_bool(json, "connected", connected);
  api_json_object_end(json);
}

static void member_json(const char *name, const char *address, bool witness, const Store__Member *m, struct api_json *json) {
  const char *store = !m ? "joining" : PB_GET(m, leader, false) ? "leader" : PB_GET(m, voter, false) ? "voter" : "learner";
  master_json(name, address, witness, store, m && PB_GET(m, connected, false), json);
}

/* The stores don't know each other: all use the same etcd. */
static void masters_on_etcd_json(struct api_request *r) {
  const struct api_cache *cache = &r->api->cache;
  struct api_records all = api_records(cache, API_MASTERS);
  struct api_json json = api_reply_json(r, 200);
  api_json_array(&json, "masters");
  for (const Model__Master *master; (master = api_next(&all));) {
    const char *name = PB_STR(master->name);
    bool connected = strcmp(name, r->api->config->name) == 0 || node_links_has_master(cache, name);
    master_json(name, PB_STR(master->address), false, "etcd", connected, &json);
  }
  api_json_array_end(&json);
  api_reply_end(r);
}

static void masters_json(struct api_request *r, const Store__Members *members) {
  struct api_records all = api_records(&r->api->cache, API_MASTERS);
  struct api_records more = api_records(&r->api->cache, API_WITNESSES);
  struct api_json json = api_reply_json(r, 200);
  api_json_array(&json, "masters");
  for (const Model__Master *master; (master = api_next(&all));)
    member_json(PB_STR(master->name), PB_STR(master->address), false, member_of(members, PB_STR(master->name), all.count), &json);
  for (const Model__Witness *witness; (witness = api_next(&more));)
    member_json(PB_STR(witness->name), PB_STR(witness->address), true, member_of(members, PB_STR(witness->name), 0), &json);
  api_json_array_end(&json);
  api_reply_end(r);
}

static void listed(void *arg, const Store__Reply *reply, const struct err *err) {
  struct api_request *r = arg;
  if (err)
    api_fail(r, err);
  else if (reply->body_case == STORE__REPLY__BODY_MEMBERS)
    masters_json(r, reply->members);
  else
    api_fail_with(r, ERR_INTERNAL, "unexpected response from the store");
  api_request_unref(r);
}

static void ask(struct api_request *r, const Store__Call *call, storec_reply_fn *done) {
  if (!r->api->store || !r->api->store_connected)
    api_fail_with(r, ERR_UNAVAILABLE, "%s", r->api->not_ready_reason);
  else
    storec_call(r->api->store, call, API_COMMIT_TIMEOUT, done, api_request_ref(r));
}

void api_get_masters(struct api_request *r) {
  Store__MemberList list = STORE__MEMBER_LIST__INIT;
  if (r->api->config->store_backend == STORE_ETCD) {
    masters_on_etcd_json(r);
    return;
  }
  ask(r, STORE_CALL(MEMBER_LIST, member_list, &list), listed);
}

/* Whether the master or witness is there; else the request has been answered. */
static bool find_master(struct api_request *r) {
  if (api_record(&r->api->cache, API_MASTERS, r->param, NULL) || api_record(&r->api->cache, API_WITNESSES, r->param, NULL))
    return true;
  api_fail_with(r, ERR_NOT_FOUND, "master not found: %s", r->param);
  return false;
}

/* ---- promotion ---- */

static void promoted(void *arg, const Store__Reply *reply, const struct err *err) {
  struct api_request *r = arg;
  (void)reply;
  if (err)
    api_fail(r, err);
  else
    api_reply_one(r, "promoted", r->param);
  api_request_unref(r);
}

void api_post_promote_master(struct api_request *r) {
  Store__MemberPromote promote = STORE__MEMBER_PROMOTE__INIT;
  api_audit_target(r, "", "master %s", r->param);
  if (!api_requires_all_projects(r))
    return;
  if (r->api->config->store_backend == STORE_ETCD) {
    if (find_master(r))
      api_fail_with(r, ERR_CONFLICT, "masters do not vote when the cluster state is stored in etcd");
    return;
  }
  promote.name = r->param;
  ask(r, STORE_CALL(MEMBER_PROMOTE, member_promote, &promote), promoted);
}

/* ---- removal: the store says whether it can do without this member; then the records go, and then the member ---- */

static void ask_removal(struct api_request *r, bool dry_run, storec_reply_fn *done) {
  Store__MemberRemove remove = STORE__MEMBER_REMOVE__INIT;
  remove.name = r->param;
  PB_SET(&remove, dry_run, dry_run);
  PB_SET(&remove, force, !dry_run || api_request_flag(r, "force"));
  ask(r, STORE_CALL(MEMBER_REMOVE, member_remove, &remove), done);
}

static void removed(void *arg, const Store__Reply *reply, const struct err *err) {
  struct api_request *r = arg;
  (void)reply;
  if (err && err->code != ERR_NOT_FOUND)
    api_fail(r, err);
  else
    api_answer_node_removed(r);
  api_request_unref(r);
}

/* If the removed member was the leader, this store disconnects from it before the reply arrives. The next leader knows the result. */
static void on_removal_reply(void *arg, const Store__Reply *reply, const struct err *err) {
  struct api_request *r = arg;
  if (!err || err->code != ERR_CANCELLED) {
    removed(r, reply, err);
    return;
  }

  ask_removal(r, false, removed);
  api_request_unref(r);
}

static void remove_member(struct api_write *w) {
  if (w->api->config->store_backend == STORE_ETCD)
    api_answer_node_removed(w->request);
  else
    ask_removal(w->request, false, on_removal_reply);
}

static int build_removal(struct api_write *w, struct storec_txn *txn, struct err *err) {
  static const char *const prefixes[] = {KEY_MASTERS, KEY_WITNESSES, KEY_NODES, KEY_NODE_STATUS};
  char key[KEY_MAX];
  if (api_give_up_volumes(w->request, err) < 0)
    return -1;
  for (size_t i = 0; i < sizeof prefixes / sizeof *prefixes; i++) {
    key_named(key, prefixes[i], w->request->param);
    storec_delete(txn, key);
  }
  api_service_event(w->api, txn, w->request, "master.removed", "", "", "master %s", w->request->param);
  return 0;
}

static void may_remove(void *arg, const Store__Reply *reply, const struct err *err) {
  struct api_request *r = arg;
  (void)reply;
  if (err && err->code != ERR_NOT_FOUND)
    api_fail(r, err);
  else
    api_write_start(r, build_removal, remove_member, NULL, NULL);
  api_request_unref(r);
}

static void reject_own_removal(struct api_request *r) {
  if (api_records(&r->api->cache, API_MASTERS).count <= 1) {
    api_fail_with(r, ERR_CONFLICT, "%s is the last master, and cannot be removed: add another master first", r->param);
    return;
  }

  api_suggest_another_master(r);
  api_fail_with(r, ERR_CONFLICT, "%s cannot remove itself: send the request to another master", r->param);
}

void api_delete_master(struct api_request *r) {
  api_audit_target(r, "", "master %s", r->param);
  if (!api_requires_all_projects(r) || !find_master(r))
    return;
  if (strcmp(r->param, r->api->config->name) == 0)
    reject_own_removal(r);
  else if (r->api->config->store_backend == STORE_ETCD)
    api_write_start(r, build_removal, remove_member, NULL, NULL);
  else
    ask_removal(r, true, may_remove);
}
