#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/log.h"
#include "common/spec/spec.h"
#include "orca-apiserver/gateway/node_address.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/gateway/certificate.h"
#include "orca-apiserver/gateway/gateway_files.h"
#include "orca-apiserver/gateway/gateway_internal.h"
#include "orca-apiserver/gateway/gateway_images.h"
#include "orca-apiserver/gateway/gateway_secrets.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/team/visitor_rpc.h"

static void reply_done(struct bus_call *call) {
  Node__Done body = NODE__DONE__INIT;
  Node__Reply reply = NODE__REPLY__INIT;
  reply.body_case = NODE__REPLY__BODY_DONE;
  reply.done = &body;
  bus_reply(call, &reply.base);
}

static void reject_call(struct gateway *g, struct bus_call *call, enum err_code code, const char *why) {
  struct err err;
  err_set(&err, code, "%s", why);
  g->refused++;
  bus_fail(call, &err);
}

static void record_stats(struct api *api, const char *node, const Node__StatusReport *report) {
  for (size_t i = 0; i < report->n_usage; i++) {
    char project[64], service[64];
    uint64_t number;
    const char *id = PB_STR(report->usage[i]->instance);
    const Model__Instance *instance =
        instance_id_parse(id, project, service, &number) ? api_cache_instance(&api->cache, project, service, number) : NULL;
    if (instance && strcmp(PB_STR(instance->node), node) == 0)
      api_stats_set_instance(&api->stats, project, service, number, report->usage[i], api_now_ms(api));
  }
  if (report->has_cpu_ns || report->has_memory_used)
    api_stats_set_node(&api->stats, node, report->cpu_ns, report->memory_used, api_now_ms(api));
  if (report->figures)
    api_stats_set_figures(&api->stats, node, report->figures, api_now_ms(api));
}

static void on_status(struct gateway *g, struct gw_peer *p, struct bus_call *call, const Node__StatusReport *report) {
  struct err err;
  if (p->standby) { /* the figures are for every master, to show them */
    record_stats(g->api, p->node, report);
    reply_done(call);
    return;
  }
  if (gw_peer_is_replaced(p)) {
    reject_call(g, call, ERR_CONFLICT, "this connection was replaced by a newer one from the same node: send hello first");
    return;
  }
  record_stats(g->api, p->node, report);
  if (gw_reports_add(&g->reports, p->node, call, report, &err) < 0)
    reject_call(g, call, err.code, err.msg);
}

static void record_event(struct gateway *g, const struct gw_peer *p, const char *what, const char *text) {
  char kind[64], message[256], severity[] = "warn", actor[80], node[64];
  snprintf(kind, sizeof kind, "%s", what);
  snprintf(node, sizeof node, "%s", p->node);
  api_message_copy(message, sizeof message, text);
  snprintf(actor, sizeof actor, "%s@%s", p->role == GW_PROXY ? "proxy" : "agent", p->node);
  Model__Event event = MODEL__EVENT__INIT;
  PB_SET(&event, ms, api_now_ms(g->api));
  event.kind = kind;
  event.node = node;
  event.message = message;
  event.severity = severity;
  event.actor = actor;
  api_report_batch_add_event(&g->round, &event);
}

#define LOST_AFTER (5 * NS_PER_SEC) /* longer than the three heartbeats after which a dead connection ends */
#define IS_COPY "another server is already connected with this node's key: delete the key directory on this clone, then join it under another name"

/* After a crash of the machine its old connection refuses it too, until that has ended. */
static bool refuses_copy(struct gateway *g, struct gw_peer *p, struct bus_call *call, const char *boot) {
  struct gw_peer *original = gw_peer_original(p, boot);
  int64_t now = loop_now(g->api->loop);
  p->is_copy = original != NULL;
  if (!original) {
    snprintf(p->boot, sizeof p->boot, "%s", boot);
    return false;
  }
  if (!original->copied_at)
    original->copied_at = now;
  if (p->role == GW_AGENT && !original->copy_reported && now - original->copied_at > LOST_AFTER + 3 * NS_PER_MS * gw_long_heartbeat_ms(g->api)) {
    char text[200];
    original->copy_reported = true;
    snprintf(text, sizeof text, "rejected a second server at %.47s that uses this node's key; the original is at %.47s", p->from, original->from);
    record_event(g, p, "node.copied", text);
  }
  reject_call(g, call, ERR_CONFLICT, IS_COPY);
  return true;
}

static bool refuses_reports(struct gateway *g, struct bus_call *call) {
  if (gw_links_may_take_reports(&g->links))
    return false;
  reject_call(g, call, ERR_UNAVAILABLE, "this master cannot reach the store");
  return true;
}

/* version: of the newest state that the peer has from another master. */
static void open_peer(struct gateway *g, struct gw_peer *p, struct bus_call *call, enum gw_hello hello, uint64_t version) {
  if (p->role == GW_PROXY)
    route_table_proxy_up(&g->table, p->node);
  gw_peer_open(p, call, hello, version);
  gw_links_changed(&g->links, p->node);
  const Model__NodeStatus *status = api_cache_node_status(&g->api->cache, p->node);
  if (p->role == GW_PROXY && status && status->state != MODEL__NODE_STATE__NODE_READY) /* updates the reason, if its agent does not follow */
    gw_schedule_check(g, gw_node_timeouts_start(&g->lost, p->node));
  gw_suspects_recheck(&g->suspects, p->node);
  if (g->peers.behind)
    gw_schedule_check(g, p->behind_until);
}

static void on_agent_hello(struct gateway *g, struct gw_peer *p, struct bus_call *call, const Node__AgentHello *hello) {
  if (refuses_copy(g, p, call, PB_STR(hello->boot)) || refuses_reports(g, call))
    return;
  if (gw_peers_may_log(&g->peers, p->conn))
    log_info("agent connected", "node", p->node, "version", hello->status ? PB_STR(hello->status->version) : NULL);
  p->takes_targets = PB_GET(hello, takes_targets, false);
  open_peer(g, p, call, GW_REPORTS, PB_GET(hello, version, 0));
}

static void on_proxy_hello(struct gateway *g, struct gw_peer *p, struct bus_call *call, const Node__ProxyHello *hello) {
  if (refuses_copy(g, p, call, PB_STR(hello->boot)) || refuses_reports(g, call))
    return;
  if (gw_peers_may_log(&g->peers, p->conn))
    log_info("proxy connected", "node", p->node, "version", log_u64(hello->version), "http", PB_STR(hello->http_address));
  p->takes_sites = PB_GET(hello, takes_sites, false);
  open_peer(g, p, call, GW_REPORTS, route_table_is_revision(PB_GET(hello, version, 0)) ? hello->version : 0);
}

static void on_standby_hello(struct gateway *g, struct gw_peer *p, struct bus_call *call, const Node__StandbyHello *hello) {
  if (refuses_copy(g, p, call, PB_STR(hello->boot)))
    return;
  p->takes_sites = true; /* proxies that know this call do */
  open_peer(g, p, call, GW_STANDBY, 0);
}

static void on_change_address(struct gateway *g, struct gw_peer *p, struct bus_call *call, const Node__ChangeAddress *change) {
  if (gw_peer_original(p, PB_STR(change->boot))) /* or the connection from the old address has not ended yet */
    reject_call(g, call, ERR_BUSY, IS_COPY);
  else
    node_address_store(g->api, p->node, PB_STR(change->address), call);
}

static bool is_hello(Node__Call__BodyCase what) {
  return what == NODE__CALL__BODY_AGENT_HELLO || what == NODE__CALL__BODY_PROXY_HELLO || what == NODE__CALL__BODY_STANDBY_HELLO;
}

static void on_get_file(struct gateway *g, struct gw_peer *p, struct bus_call *call, const Node__GetFile *get) {
  struct err err;
  if (gw_file_get(g->api, p->node, call, get, &err) < 0)
    reject_call(g, call, err.code, err.msg);
}

static void on_route_ack(struct gateway *g, struct gw_peer *p, struct bus_call *call, const Node__RouteAck *ack) {
  route_table_proxy_ack(&g->table, p->node, ack->version, ack->draining, ack->n_draining);
  gw_changes_mark_drains(g);
  api_wake_streams(g->api);
  if (route_table_proxy_fault(&g->table, p->node, PB_STR(ack->fault)) && *PB_STR(ack->fault))
    record_event(g, p, "proxy.not_listening", ack->fault);
  struct api_proxy *proxy = api_smap_get(&g->table.proxies, p->node);
  if (proxy)
    proxy->certificate_ends_ms = PB_GET(ack, certificate_ends_ms, 0);
  p->sites_acked = PB_GET(ack, sites_version, 0);
  gw_links_changed(&g->links, p->node);
  reply_done(call);
}

static void on_proxy_stats(struct gateway *g, struct gw_peer *p, struct bus_call *call, const Node__ProxyStats *stats) {
  api_stats_set_proxy(&g->api->stats, p->node, stats, api_now_ms(g->api));
  reply_done(call);
  for (size_t i = 0; i < stats->n_services; i++)
    if (PB_GET(stats->services[i], waiting, 0)) {
      controllers_requests_wait(&g->api->controllers);
      return;
    }
}

static void on_find_needed(struct gateway *g, struct bus_call *call, const Node__FindNeeded *what) {
  Node__Needed *needed = pb_new(&node__needed__descriptor);
  Node__Reply reply = NODE__REPLY__INIT;
  g->find_needed(&g->api->cache, what, api_now_ms(g->api), needed);
  reply.body_case = NODE__REPLY__BODY_NEEDED;
  reply.needed = needed;
  bus_reply(call, &reply.base);
  pb_free(needed);
}

static bool call_allowed(enum gw_role role, Node__Call__BodyCase what) {
  switch (what) {
  case NODE__CALL__BODY_AGENT_HELLO:
  case NODE__CALL__BODY_STATUS:
  case NODE__CALL__BODY_GET_FILE:
  case NODE__CALL__BODY_GET_SECRETS:
  case NODE__CALL__BODY_GET_REGISTRY_LOGIN:
  case NODE__CALL__BODY_FIND_NEEDED:
  case NODE__CALL__BODY_FETCH_IMAGE:
  case NODE__CALL__BODY_SUSPECT:
  case NODE__CALL__BODY_CHANGE_ADDRESS:
  case NODE__CALL__BODY_TARGETS_ACK:
    return role == GW_AGENT;
  case NODE__CALL__BODY_PROXY_HELLO:
  case NODE__CALL__BODY_ROUTE_ACK:
  case NODE__CALL__BODY_PROXY_STATS:
  case NODE__CALL__BODY_SPANS:
  case NODE__CALL__BODY_CHECK_VISITOR:
  case NODE__CALL__BODY_SIGN_CERTIFICATE:
    return role == GW_PROXY;
  case NODE__CALL__BODY_STANDBY_HELLO:
    return role == GW_AGENT || role == GW_PROXY;
  case NODE__CALL__BODY_SCHEDULER_HELLO:
    return role == GW_SCHEDULER;
  default: /* only the gateway sends the others */
    return false;
  }
}

static void dispatch(struct gateway *g, struct gw_peer *p, struct bus_call *call, const Node__Call *said) {
  switch (said->body_case) {
  case NODE__CALL__BODY_AGENT_HELLO:
    on_agent_hello(g, p, call, said->agent_hello);
    return;
  case NODE__CALL__BODY_STATUS:
    on_status(g, p, call, said->status);
    return;
  case NODE__CALL__BODY_GET_FILE:
    on_get_file(g, p, call, said->get_file);
    return;
  case NODE__CALL__BODY_PROXY_HELLO:
    on_proxy_hello(g, p, call, said->proxy_hello);
    return;
  case NODE__CALL__BODY_ROUTE_ACK:
    on_route_ack(g, p, call, said->route_ack);
    return;
  case NODE__CALL__BODY_TARGETS_ACK:
    route_table_agent_ack(&g->table, p->node, PB_GET(said->targets_ack, version, 0));
    gw_changes_mark_drains(g);
    reply_done(call);
    return;
  case NODE__CALL__BODY_PROXY_STATS:
    on_proxy_stats(g, p, call, said->proxy_stats);
    return;
  case NODE__CALL__BODY_SPANS:
    controllers_spans(&g->api->controllers, p->node, said->spans);
    reply_done(call);
    return;
  case NODE__CALL__BODY_CHECK_VISITOR:
    visitor_rpc_check(g->api, call, said->check_visitor);
    return;
  case NODE__CALL__BODY_SIGN_CERTIFICATE:
    api_certificate_sign(g->api, p->node, call, said->sign_certificate);
    return;
  case NODE__CALL__BODY_STANDBY_HELLO:
    on_standby_hello(g, p, call, said->standby_hello);
    return;
  case NODE__CALL__BODY_SCHEDULER_HELLO:
    gw_peer_open(p, call, GW_REPORTS, 0);
    return;
  case NODE__CALL__BODY_GET_SECRETS:
    gw_secrets_get(g->api, p->node, call, said->get_secrets);
    return;
  case NODE__CALL__BODY_GET_REGISTRY_LOGIN:
    gw_login_get(g->api, p->node, call, said->get_registry_login);
    return;
  case NODE__CALL__BODY_FIND_NEEDED:
    on_find_needed(g, call, said->find_needed);
    return;
  case NODE__CALL__BODY_FETCH_IMAGE:
    gw_image_fetch(g->api, p->node, call, said->fetch_image);
    return;
  case NODE__CALL__BODY_CHANGE_ADDRESS:
    on_change_address(g, p, call, said->change_address);
    return;
  case NODE__CALL__BODY_SUSPECT:
    gw_suspects_reported(&g->suspects, PB_STR(said->suspect->node));
    reply_done(call);
    return;
  default:
    reject_call(g, call, ERR_UNSUPPORTED, "unknown call");
  }
}

void gw_peer_call(void *arg, struct bus_conn *conn, struct bus_call *call, const uint8_t *body, size_t len) {
  struct gateway *g = arg;
  struct gw_peer *p = bus_conn_data(conn);
  struct err err;
  Node__Call *said = (Node__Call *)(void *)pb_unpack(&node__call__descriptor, body, len, &err);
  if (!p || !said) {
    bus_conn_refused(conn, p ? err.msg : "is not known");
    reject_call(g, call, ERR_INVALID, p ? err.msg : "unknown peer");
  } else if (said->body_case != NODE__CALL__BODY__NOT_SET && !call_allowed(p->role, said->body_case)) {
    bus_conn_refused(conn, "refused a call that its role does not allow");
    reject_call(g, call, ERR_DENIED, "call not allowed for this role");
  } else if (p->is_copy && !is_hello(said->body_case)) {
    reject_call(g, call, ERR_CONFLICT, IS_COPY);
  } else {
    dispatch(g, p, call, said);
  }
  pb_free(said);
}

static int dispatch_master_call(struct api *api, struct bus_conn *conn, struct bus_call *call, const uint8_t *body, size_t len, struct err *err) {
  if (!node_keys_find_master(&api->cache, bus_peer_key(conn)))
    return err_set(err, ERR_DENIED, "this key no longer belongs to a master");

  AUTO_PB Node__Call *request = (void *)pb_unpack(&node__call__descriptor, body, len, err);
  if (!request)
    return -1;
  if (!controllers_master_call(&api->controllers, request, call))
    return err_set(err, ERR_DENIED, "call not allowed for this role");
  return 0;
}

void gw_master_call(struct api *api, struct bus_conn *conn, struct bus_call *call, const uint8_t *body, size_t len) {
  struct err err;
  if (dispatch_master_call(api, conn, call, body, len, &err) == 0)
    return;

  bus_conn_refused(conn, err.msg);
  bus_fail(call, &err);
}
