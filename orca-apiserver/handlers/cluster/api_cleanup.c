/* POST /cluster/cleanup: asks the agents to remove what is unused, and adds up what they have freed. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/text_elide.h"
#include "orca-apiserver/gateway/gateway.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/calls.h"
#include "orca-apiserver/rest/routes.h"

#define AGENT_TIMEOUT (50 * NS_PER_SEC) /* less than clients wait */

struct cleaned_node {
  struct cleanup *all;
  char name[64];
  Node__Reply *reply; /* NULL: error says why */
  char error[300];
};

struct cleanup {
  struct api_request *request; /* counted */
  size_t count, waiting;
  struct cleaned_node nodes[];
};

static void node_json(const struct cleaned_node *n, struct api_json *json) {
  const Node__Cleaned *c = n->reply ? n->reply->cleaned : NULL;
  api_json_object(json, NULL);
  api_json_str(json, "node", n->name);
  api_json_u64(json, "freed", c ? PB_GET(c, freed, 0) : 0);
  api_json_u64(json, "more", c ? PB_GET(c, more, 0) : 0);
  api_json_str(json, "error", n->error);
  api_json_array(json, "items");
  for (size_t i = 0; c && i < c->n_items; i++) {
    api_json_object(json, NULL);
    api_json_str(json, "kind", PB_STR(c->items[i]->kind));
    api_json_str(json, "name", PB_STR(c->items[i]->name));
    api_json_u64(json, "bytes", PB_GET(c->items[i], bytes, 0));
    api_json_str(json, "error", PB_STR(c->items[i]->error));
    api_json_object_end(json);
  }
  api_json_array_end(json);
  api_json_object_end(json);
}

static void finish_one(struct cleanup *c) {
  uint64_t freed = 0;
  if (--c->waiting)
    return;
  struct api_json json = api_reply_json(c->request, 200);
  api_json_array(&json, "nodes");
  for (size_t i = 0; i < c->count; i++) {
    node_json(&c->nodes[i], &json);
    freed += c->nodes[i].reply ? PB_GET(c->nodes[i].reply->cleaned, freed, 0) : 0;
    pb_free(c->nodes[i].reply);
  }
  api_json_array_end(&json);
  api_json_u64(&json, "freed", freed);
  api_reply_end(c->request);
  api_request_unref(c->request);
  free(c);
}

static void agent_done(void *arg, const uint8_t *body, size_t len) {
  struct cleaned_node *n = arg;
  struct err err;
  n->reply = (Node__Reply *)(void *)pb_unpack(&node__reply__descriptor, body, len, &err);
  if (n->reply && n->reply->body_case != NODE__REPLY__BODY_CLEANED) {
    pb_free(n->reply);
    n->reply = NULL;
    err_set(&err, ERR_INVALID, "unexpected response from its agent");
  }
  if (!n->reply)
    text_format_elided(n->error, sizeof n->error, "%s", err.msg);
  finish_one(n->all);
}

static void agent_failed(void *arg, const struct err *why) {
  struct cleaned_node *n = arg;
  if (why->code == ERR_TIMEOUT)
    snprintf(n->error, sizeof n->error, "cleanup is still running in the background: check `orcactl events --kind node` for the result");
  else
    text_format_elided(n->error, sizeof n->error, "%s", why->msg);
  finish_one(n->all);
}

static void ask_agent(struct cleanup *c, struct cleaned_node *n) {
  static const struct bus_call_ops ops = {.done = agent_done, .failed = agent_failed};
  const struct api *api = c->request->api;
  struct bus_conn *agent = api->gateway ? gateway_agent(api->gateway, n->name) : NULL;
  Node__CleanUp what = NODE__CLEAN_UP__INIT;
  PB_SET(&what, dry_run, api_request_flag(c->request, "dry_run"));
  n->all = c;
  if (!agent) {
    snprintf(n->error, sizeof n->error, "its agent is not connected");
    return;
  }
  bus_call(agent, NODE_CALL(CLEAN_UP, clean_up, &what), AGENT_TIMEOUT, &ops, n);
  c->waiting++;
}

void api_post_cleanup(struct api_request *r) {
  const char *only = api_request_query(r, "node");
  if (!api_requires_all_projects(r))
    return;
  struct api_records all = api_records(&r->api->cache, API_NODES);
  if (only && !api_cache_node(&r->api->cache, only, NULL)) {
    api_fail_with(r, ERR_NOT_FOUND, "node not found: %.64s", only);
    return;
  }
  struct cleanup *c = xcalloc(1, sizeof *c + all.count * sizeof c->nodes[0]);
  if (api_request_flag(r, "dry_run")) {
    api_audit_skip(r);
  } else {
    api_audit_target(r, "", "unused images of %s", only ? only : "all nodes");
    api_audit_record(r, 200, "ok");
  }
  c->request = api_request_ref(r);
  c->waiting = 1;
  for (const Model__Node *node; (node = api_next(&all));) {
    const char *name = PB_STR(node->name);
    if (!only || strcmp(only, name) == 0)
      api_text_copy(c->nodes[c->count++].name, sizeof c->nodes[0].name, name);
  }
  for (size_t i = 0; i < c->count; i++)
    ask_agent(c, &c->nodes[i]);
  finish_one(c); /* the reference of this function */
}
