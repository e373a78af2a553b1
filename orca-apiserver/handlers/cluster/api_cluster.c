/* The cluster as a whole: health and info. */

#include "common/bus/pb.h"
#include "common/packages/version.h"
#include "orca-apiserver/accounts/users.h"
#include "orca-apiserver/assistant/conversation.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/calls.h"
#include "orca-apiserver/rest/routes.h"

void api_get_health(struct api_request *r) {
  const struct api *api = r->api;
  struct api_json json = api_reply_json(r, api->store_connected ? 200 : 503);
  api_json_str(&json, "status", api->store_connected ? "ok" : "unavailable");
  if (!api->store_connected) {
    r->retry_after = 1;
    api_json_str(&json, "error", "not connected to the store"); /* this route needs no token, so details are only in the log */
    api_json_str(&json, "code", err_code_text(ERR_UNAVAILABLE));
  }
  api_json_str(&json, "version", orca_version);
  if (api_settings(&api->cache)->oidc)
    api_json_bool(&json, "single_sign_on", true); /* for the page's login */
  if (users_can_log_in(&r->api->cache))
    api_json_bool(&json, "users", true);
  api_reply_end(r);
}

static size_t count_seen(const struct api_request *r, enum api_kind kind) {
  size_t seen = 0;
  struct api_records all = api_records(&r->api->cache, kind);
  if (!api_auth_is_limited(&r->api->cache, &r->who))
    return all.count - api_records_of_sandboxes(&r->api->cache, kind).count;
  for (const void *one; (one = api_next(&all));)
    seen += api_auth_sees(&r->api->cache, &r->who,
                          PB_STR(kind == API_SERVICES ? ((const Model__Service *)one)->project : ((const Model__Instance *)one)->project));
  return seen;
}

/* ---- cluster/info: with the store's own status, if it answers in time ---- */

static void info_json(struct api *api, struct api_request *r, const Store__StatusReply *store, const char *why) {
  const struct node_config *config = api->config;
  const Model__Leader *scheduler = api_record_at(&api->cache, API_LEADER, KEY_SCHEDULER_LEADER, NULL);
  struct api_json json = api_reply_json(r, 200);
  api_json_str(&json, "id", config->cluster_id);
  api_json_str(&json, "name", PB_STR(api_settings(&api->cache)->name));
  api_json_str(&json, "domain", PB_STR(api_settings(&api->cache)->domain));
  api_json_str(&json, "version", orca_version);
  api_json_str(&json, "node", config->name);
  api_json_time(&json, "started", api->started_ms);
  api_json_bool(&json, "assistant", conversation_settings(&api->cache) != NULL);
  api_json_array(&json, "masters");
  for (size_t i = 0; i < config->master_count; i++) {
    api_json_object(&json, NULL);
    api_json_str(&json, "name", config->masters[i].name);
    api_json_str(&json, "address", config->masters[i].address);
    api_json_object_end(&json);
  }
  api_json_array_end(&json);
  if (scheduler) {
    api_json_object(&json, "scheduler");
    api_json_str(&json, "node", PB_STR(scheduler->node));
    api_json_time(&json, "since", scheduler->since_ms);
    api_json_object_end(&json);
  } else {
    api_json_null(&json, "scheduler");
  }
  api_json_object(&json, "store");
  api_json_bool(&json, "reachable", store != NULL);
  api_json_u64(&json, "seen_revision", api->cache.revision);
  if (store) {
    api_json_str(&json, "node", PB_STR(store->node));
    api_json_str(&json, "version", PB_STR(store->version));
    api_json_str(&json, "backend", PB_STR(store->backend));
    api_json_str(&json, "leader", PB_STR(store->leader_node));
    api_json_u64(&json, "term", store->term);
    api_json_u64(&json, "revision", store->revision);
    api_json_u64(&json, "commit_index", store->commit_index);
    api_json_u64(&json, "applied_index", store->applied_index);
    api_json_u64(&json, "compact_revision", store->compact_revision);
    api_json_u64(&json, "keys", store->keys);
    api_json_u64(&json, "db_size", store->db_size);
    api_json_u64(&json, "db_used", store->db_used);
    api_json_u64(&json, "log_size", store->log_size);
    api_json_u64(&json, "watchers", store->watchers);
    api_json_str(&json, "fault", PB_STR(store->fault));
  } else {
    api_json_str(&json, "fault", why);
  }
  api_json_object_end(&json);
  api_json_u64(&json, "nodes", api->cache.tables[API_NODES].count);
  api_json_u64(&json, "services", count_seen(r, API_SERVICES));
  api_json_u64(&json, "instances", count_seen(r, API_INSTANCES));
  api_reply_end(r);
}

static void info_done(void *arg, const Store__Reply *reply, const struct err *err) {
  struct api_request *r = arg;
  bool ok = reply && reply->body_case == STORE__REPLY__BODY_STATUS;
  info_json(r->api, r, ok ? reply->status : NULL, err ? err->msg : "unexpected response");
  api_request_unref(r);
}

void api_get_cluster(struct api_request *r) {
  if (!r->api->store || !r->api->store_connected) {
    info_json(r->api, r, NULL, r->api->not_ready_reason);
    return;
  }
  Store__StatusRequest status = STORE__STATUS_REQUEST__INIT;
  storec_call(r->api->store, STORE_CALL(STATUS, status, &status), NS_PER_SEC, info_done, api_request_ref(r));
}
