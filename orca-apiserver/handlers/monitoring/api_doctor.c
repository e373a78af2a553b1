/* GET /doctor: checks of each node by its agent, and of the apiserver, the store and missing daemons. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/doctor/probe.h"
#include "common/text_elide.h"
#include "orca-apiserver/gateway/certificate.h"
#include "orca-apiserver/gateway/cluster_ca.h"
#include "orca-apiserver/gateway/gateway.h"
#include "orca-apiserver/gateway/route_table.h"
#include "orca-apiserver/handlers/monitoring/doctor_listen.h"
#include "orca-apiserver/handlers/monitoring/doctor_network.h"
#include "orca-apiserver/handlers/monitoring/doctor_secrets.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/calls.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/state/node_health.h"
#include "orca-apiserver/views/backup_health.h"
#include "orca-apiserver/views/expiry.h"
#include "orca-apiserver/views/image_health.h"
#include "orca-apiserver/views/role_view.h"

#define AGENT_TIMEOUT (8 * NS_PER_SEC)
#define STORE_TIMEOUT (2 * NS_PER_SEC)

struct examined { /* one node */
  struct examination *all;
  char name[64];
  int64_t asked_at;         /* loop time */
  Node__Diagnosis *found;   /* owned */
  char error[256];          /* if `found` is NULL */
  int64_t ahead_ms, rtt_ms; /* its clock; when found->has_now_ms */
};

struct examination {
  struct api_request *request; /* counted */
  struct doctor_report own;
  struct examined *nodes;
  size_t count, waiting;
};

/* ---- this master ---- */

static void check_apiserver(struct api *api, struct doctor_report *r) {
  static const char *const keys[] = {"apiserver.key", "apiserver/master.key", "apiserver/ca.key"};
  doctor_probe_files(r, "the API server");
  doctor_probe_keys(r, api->config->key_dir, keys, sizeof keys / sizeof *keys);

  struct err err;
  int64_t ca_expires_ms = cluster_ca_expires_ms(api, &err);
  if (!ca_expires_ms)
    doctor_check_certificate(r, "the cluster's CA", 0, 0, EXPIRY_CA_DAYS, err.msg);
  expiry_doctor(&api->cache, ca_expires_ms, api_now_ms(api), r);
}

static void check_proxy(struct api *api, const struct route_table *table, const char *node, struct doctor_report *r) {
  const struct api_proxy *p = api_smap_get(&table->proxies, node);
  char what[120];
  if (!p || !p->connected)
    doctor_add(r, DOCTOR_WRONG, "proxy", "run `systemctl status orca-proxy` on that node", "the proxy on %s is not connected", node);
  else if (*p->fault)
    doctor_add(r, DOCTOR_WRONG, "proxy", "free the port, or choose another in the service or under [proxy] in cluster.toml",
               "the proxy on %s can't %s", node, p->fault);
  else if (p->acked < table->version)
    doctor_add(r, DOCTOR_WARNING, "proxy", "wait a moment, then check its log", "the proxy on %s has not loaded the latest routes", node);
  if (!p || !p->certificate_ends_ms)
    return;
  snprintf(what, sizeof what, "the API's certificate on %s", node);
  doctor_check_certificate(r, what, p->certificate_ends_ms / 1000, api_now_ms(api) / 1000, API_CERTIFICATE_WARN_DAYS, "");
}

static void check_daemons(struct api *api, struct doctor_report *r) {
  const struct api_object *leader = api_cache_object(&api->cache, API_LEADER, KEY_SCHEDULER_LEADER);
  if (!leader)
    doctor_add(r, DOCTOR_WRONG, "scheduler", "run `systemctl status orca-scheduler` on the masters",
               "no scheduler is active: new instances cannot be scheduled");
  else if (!api->gateway || !gateway_scheduler(api->gateway))
    doctor_add(r, DOCTOR_WARNING, "scheduler", "check its log; `orcactl plan` shows no steps until it is connected",
               "the scheduler is active, but is not connected to this API server");
  else
    doctor_add(r, DOCTOR_WELL, "scheduler", "", "a scheduler is active and connected");
  struct api_records nodes = api_records(&api->cache, API_NODES);
  const struct route_table *table = api->gateway ? gateway_routes(api->gateway) : NULL;
  for (const Model__Node *node; table && (node = api_next(&nodes));)
    check_proxy(api, table, PB_STR(node->name), r);
}

static bool has_lost_quorum(const struct api *api) {
  return api->store && api->store_connected && storec_has_no_leader(api->store);
}

static void check_quorum(const struct api *api, struct doctor_report *r) {
  if (has_lost_quorum(api))
    doctor_add(r, DOCTOR_WRONG, "quorum",
               "start the missing masters or witness; if they are permanently lost, see \"Quorum is lost\" in docs/cluster/recovery.md",
               "the masters have lost quorum: changes are rejected until a majority is reachable");
}

static void check_voters(const struct api_cache *cache, struct doctor_report *r) {
  struct voter_problem problems[VOTERS_MAX];
  for (size_t i = 0, count = voter_problems(cache, problems); i < count; i++)
    doctor_add(r, DOCTOR_WRONG, "store", problems[i].remedy, "%s", problems[i].text);

  if (cache->voters.count == 2)
    doctor_add(r, DOCTOR_WARNING, "quorum", "add a master or a witness: see docs/cluster/masters.md",
               "quorum requires both %s and %s: changes are rejected while either is down or rebooting", cache->voters.list[0].name,
               cache->voters.list[1].name);
}

/* ---- the answer ---- */

static void finding_json(struct api_json *json, const char *check, unsigned level, const char *text, const char *advice) {
  static const char *const words[] = {"well", "warning", "wrong"};
  api_json_object(json, NULL);
  api_json_str(json, "check", check);
  api_json_str(json, "level", words[level < 3 ? level : 2]);
  api_json_str(json, "text", text);
  api_json_str(json, "advice", advice);
  api_json_object_end(json);
}

static void report_json(const struct doctor_report *r, unsigned counts[3], struct api_json *json) {
  for (size_t i = 0; i < r->count; i++) {
    finding_json(json, r->list[i].check, r->list[i].level, r->list[i].text, r->list[i].advice);
    counts[r->list[i].level]++;
  }
}

static bool is_found_wrong(const Node__Diagnosis *found, const char *check) {
  for (size_t i = 0; found && i < found->n_findings; i++)
    if (PB_GET(found->findings[i], level, 0) == DOCTOR_WRONG && strcmp(PB_STR(found->findings[i]->check), check) == 0)
      return true;
  return false;
}

static void node_json(struct examined *n, unsigned counts[3], struct api_json *json) {
  const struct api_cache *cache = &n->all->request->api->cache;
  struct doctor_report skew = {0};
  struct node_problem problems[NODE_PROBLEMS_MAX];
  api_json_object(json, NULL);
  api_json_str(json, "node", n->name);
  api_json_array(json, "findings");
  if (!n->found && has_lost_quorum(n->all->request->api))
    doctor_add(&skew, DOCTOR_WRONG, "agent", "restore quorum first: without it, healthy agents are disconnected too",
               "no report from the agent on %s: the masters have lost quorum", n->name);
  else if (!n->found)
    doctor_add(&skew, DOCTOR_WRONG, "agent", "run `systemctl status orca-agent` on that node, and check the network",
               "no report from the agent on %s: %s", n->name, n->error);
  else if (n->found->has_now_ms)
    doctor_check_skew(&skew, n->name, n->ahead_ms, n->rtt_ms);
  report_json(&skew, counts, json);
  for (size_t i = 0, count = node_problems(cache, api_cache_node_status(cache, n->name), problems); i < count; i++) {
    if (is_found_wrong(n->found, problems[i].check))
      continue;
    finding_json(json, problems[i].check, DOCTOR_WRONG, problems[i].text, problems[i].remedy);
    counts[DOCTOR_WRONG]++;
  }
  for (size_t i = 0; n->found && i < n->found->n_findings && i < DOCTOR_MAX; i++) {
    const Node__Finding *f = n->found->findings[i];
    unsigned level = PB_GET(f, level, 0) < 3 ? PB_GET(f, level, 0) : 2;
    finding_json(json, PB_STR(f->check), level, PB_STR(f->text), PB_STR(f->advice));
    counts[level]++;
  }
  api_json_array_end(json);
  api_json_object_end(json);
  doctor_free(&skew);
}

/* Checks this machine's clock, unless its agent has reported it. */
static void check_clock(struct examination *e) {
  struct doctor_clock clock;
  for (size_t i = 0; i < e->count; i++) {
    const Node__Diagnosis *found = e->nodes[i].found;
    for (size_t n = 0; found && strcmp(e->nodes[i].name, e->request->api->config->name) == 0 && n < found->n_findings; n++)
      if (strcmp(PB_STR(found->findings[n]->check), "clock") == 0)
        return;
  }
  doctor_read_clock(&clock);
  doctor_check_clock(&e->own, &clock);
}

static void finish(struct examination *e) {
  unsigned counts[3] = {0};
  struct api_request *r = e->request;
  check_clock(e);
  check_quorum(r->api, &e->own);
  check_daemons(r->api, &e->own);
  check_voters(&r->api->cache, &e->own);
  struct api_json json = api_reply_json(r, 200);
  api_json_str(&json, "master", r->api->config->name);
  api_json_array(&json, "findings");
  report_json(&e->own, counts, &json);
  api_json_array_end(&json);
  api_json_array(&json, "nodes");
  for (size_t i = 0; i < e->count; i++)
    node_json(&e->nodes[i], counts, &json);
  api_json_array_end(&json);
  api_json_u64(&json, "well", counts[DOCTOR_WELL]);
  api_json_u64(&json, "warnings", counts[DOCTOR_WARNING]);
  api_json_u64(&json, "wrong", counts[DOCTOR_WRONG]);
  api_reply_end(r);
  for (size_t i = 0; i < e->count; i++)
    pb_free(e->nodes[i].found);
  doctor_free(&e->own);
  free(e->nodes);
  free(e);
  api_request_unref(r);
}

static void finish_one(struct examination *e) {
  if (--e->waiting == 0)
    finish(e);
}

/* ---- asking ---- */

static void agent_done(void *arg, const uint8_t *body, size_t len) {
  struct examined *n = arg;
  struct api *api = n->all->request->api;
  struct err err;
  Node__Reply *reply = (Node__Reply *)(void *)pb_unpack(&node__reply__descriptor, body, len, &err);
  if (reply && reply->body_case == NODE__REPLY__BODY_DIAGNOSIS) {
    n->found = reply->diagnosis; /* taken out of the reply */
    reply->diagnosis = NULL;
    reply->body_case = NODE__REPLY__BODY__NOT_SET;
    n->rtt_ms = (loop_now(api->loop) - n->asked_at) / NS_PER_MS;
    n->ahead_ms = PB_GET(n->found, now_ms, 0) - api_now_ms(api);
  } else {
    text_format_elided(n->error, sizeof n->error, "%s", reply ? "unexpected response" : err.msg);
  }
  pb_free(reply);
  finish_one(n->all);
}

static void agent_failed(void *arg, const struct err *why) {
  struct examined *n = arg;
  text_format_elided(n->error, sizeof n->error, "%s", why->msg);
  finish_one(n->all);
}

static void ask_agent(struct examination *e, struct examined *n) {
  static const struct bus_call_ops ops = {.done = agent_done, .failed = agent_failed};
  struct api *api = e->request->api;
  struct bus_conn *agent = api->gateway ? gateway_agent(api->gateway, n->name) : NULL;
  Node__Diagnose ask = NODE__DIAGNOSE__INIT;
  n->all = e;
  n->asked_at = loop_now(api->loop);
  if (agent) {
    bus_call(agent, NODE_CALL(DIAGNOSE, diagnose, &ask), AGENT_TIMEOUT, &ops, n);
    e->waiting++;
    return;
  }
  snprintf(n->error, sizeof n->error, "it is not connected");
}

static void store_done(void *arg, const Store__Reply *reply, const struct err *err) {
  struct examination *e = arg;
  const Store__StatusReply *s = reply && reply->body_case == STORE__REPLY__BODY_STATUS ? reply->status : NULL;
  struct doctor_store store = {.error = err ? err->msg : "unexpected response"};
  if (s)
    store = (struct doctor_store){.reachable = true,
                                  .fault = PB_STR(s->fault),
                                  .db_size = s->db_size,
                                  .db_used = s->db_used,
                                  .log_size = s->log_size,
                                  .keys = s->keys,
                                  .revision = s->revision,
                                  .compact_revision = s->compact_revision};
  doctor_check_store(&e->own, &store);
  finish_one(e);
}

static void ask_store(struct examination *e) {
  struct api *api = e->request->api;
  if (!api->store || !api->store_connected) {
    const struct doctor_store store = {.error = api->not_ready_reason};
    doctor_check_store(&e->own, &store);
    return;
  }
  Store__StatusRequest status = STORE__STATUS_REQUEST__INIT;
  e->waiting++;
  storec_call(api->store, STORE_CALL(STATUS, status, &status), STORE_TIMEOUT, store_done, e);
}

void api_get_doctor(struct api_request *r) {
  size_t count;
  if (!api_requires_all_projects(r)) /* the report names services of all projects */
    return;
  const struct api_smap_entry *nodes = api_cache_all(&r->api->cache, API_NODES, &count);
  struct examination *e = xcalloc(1, sizeof *e);
  struct examined *list = xcalloc(count + 1, sizeof *list);
  *e = (struct examination){.request = api_request_ref(r), .nodes = list, .count = count, .waiting = 1};
  for (size_t i = 0; i < count; i++)
    api_text_copy(list[i].name, sizeof list[i].name, PB_STR(API_MSG(&nodes[i], Model__Node)->name));
  check_apiserver(r->api, &e->own);
  doctor_secrets_check(&e->own, &r->api->cache);
  doctor_listen_check(&e->own, &r->api->cache, doctor_listen_is_here);
  doctor_network_check(&e->own, &r->api->cache);
  backup_health_check(&e->own, &r->api->cache, api_now_ms(r->api));
  image_health_check(&e->own, &r->api->cache);
  role_view_doctor(&e->own, &r->api->cache, api_now_ms(r->api));
  for (size_t i = 0; i < count; i++)
    ask_agent(e, &list[i]);
  ask_store(e);
  finish_one(e); /* the reference of this function */
}
