/* GET /cluster/update: the newest version of orca in the package repository. POST /cluster/update: all nodes get a version, one after the other. */

#include "common/bus/pb.h"
#include "orca-apiserver/gateway/gateway.h"
#include "orca-apiserver/gateway/version_search.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/state/node_maintenance.h"

static void on_found(void *arg, const Node__Version *version, const struct err *why) {
  struct api_request *r = arg;
  char channel[PACKAGE_CHANNEL_MAX];
  if (version) {
    struct api_json json = api_reply_json(r, 200);
    api_json_str(&json, "newest", PB_STR(version->newest));
    api_json_bool(&json, "newer", PB_GET(version, newer, false));
    api_json_str(&json, "channel", update_channel(&r->api->cache, channel));
    api_json_str(&json, "remark", PB_STR(version->remark));
    api_reply_end(r);
  } else {
    api_fail(r, why);
  }
  api_request_unref(r);
}

void api_get_update(struct api_request *r) {
  const char *node = r->api->config->name;
  char channel[PACKAGE_CHANNEL_MAX];
  if (api_requires_all_projects(r))
    version_search(r->api->gateway ? gateway_agent(r->api->gateway, node) : NULL, node, update_channel(&r->api->cache, channel), on_found,
                   api_request_ref(r));
}

static int build(struct api_write *w, struct storec_txn *txn, struct err *err) {
  const char *version = json_string_value(json_object_get(w->ctx, "version"));
  api_audit_target(w->request, "", "version %.64s", version ? version : "");
  const char *who = w->request->who.name;
  struct update_options options = {.version = version ? version : "", .actor = who, .by = who, .may_downgrade = true};
  return update_request(&w->api->writer, &options, txn, err);
}

static void answer(struct api_write *w) {
  struct api_json json = api_reply_json(w->request, 202);
  api_json_str(&json, "version", json_string_value(json_object_get(w->ctx, "version")));
  api_reply_end(w->request);
}

void api_post_update(struct api_request *r) {
  if (api_requires_all_projects(r))
    api_write_body(r, build, answer);
}
