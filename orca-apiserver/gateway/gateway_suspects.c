#include "orca-apiserver/gateway/gateway_suspects.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/bus/pb.h"
#include "orca-apiserver/rest/api.h"

#define ANSWER_WAIT (300 * NS_PER_MS)
#define LATE (50 * NS_PER_MS) /* a timer that is later shows that this process has not read its connections */
#define DAEMONS 2u

struct check {
  struct gw_suspects *all;
  char node[64];
  struct loop_timer timer;
  struct ping {
    struct check *check;
    struct bus_call *call; /* stays open until the daemon answers or its connection ends */
  } pings[DAEMONS];
};

static void check_free(void *value) {
  struct check *c = value;
  loop_timer_cancel(c->all->peers->api->loop, &c->timer);
  for (unsigned i = 0; i < DAEMONS; i++)
    if (c->pings[i].call)
      bus_call_cancel(c->pings[i].call);
  free(c);
}

static void on_answer(void *arg, const uint8_t *body, size_t len) {
  struct ping *ping = arg;
  const struct check *c = ping->check;
  (void)body;
  (void)len;
  ping->call = NULL;
  api_report_batch_set_suspected(c->all->round, c->node, false, api_now_ms(c->all->peers->api));
  check_free(api_smap_take(&c->all->checks, c->node));
}

static void on_failed(void *arg, const struct err *why) {
  struct ping *ping = arg;
  const struct check *c = ping->check;
  ping->call = NULL;
  if (why->code == ERR_UNSUPPORTED) /* a daemon of an earlier release answers so */
    on_answer(ping, NULL, 0);
  else if (!c->pings[0].call && !c->pings[1].call)
    check_free(api_smap_take(&c->all->checks, c->node));
}

static void on_silence(void *arg) {
  struct check *c = arg;
  const struct api *api = c->all->peers->api;
  if (loop_now(api->loop) - c->timer.at > LATE)
    loop_timer_in(api->loop, &c->timer, LATE);
  else
    api_report_batch_set_suspected(c->all->round, c->node, true, api_now_ms(api));
}

/* Calls the daemons that are connected. NULL: none is, and gateway_node_timeouts.c decides. */
static struct check *start(struct gw_suspects *all, const char *node) {
  static const struct bus_call_ops ops = {.done = on_answer, .failed = on_failed};
  struct bus_conn *conns[DAEMONS] = {gw_peers_conn(all->peers, GW_AGENT, node), gw_peers_conn(all->peers, GW_PROXY, node)};
  if (!conns[0] && !conns[1])
    return NULL;
  struct check *c = api_smap_record(&all->checks, node, sizeof *c);
  Node__Done empty = NODE__DONE__INIT;
  Node__Call call = NODE__CALL__INIT;
  call.body_case = NODE__CALL__BODY_PING;
  call.ping = &empty;
  c->all = all;
  snprintf(c->node, sizeof c->node, "%s", node);
  for (unsigned i = 0; i < DAEMONS; i++) {
    struct ping *ping = &c->pings[i];
    if (!conns[i] || (ping->call && bus_call_conn(ping->call) == conns[i]))
      continue;
    if (ping->call) /* the daemon has a new connection */
      bus_call_cancel(ping->call);
    *ping = (struct ping){c, bus_call(conns[i], &call.base, 0, &ops, ping)};
  }
  return c;
}

void gw_suspects_reported(struct gw_suspects *all, const char *node) {
  struct check *c = start(all, node);
  if (!c || loop_timer_is_set(&c->timer))
    return;
  c->timer = (struct loop_timer){.cb = on_silence, .arg = c};
  loop_timer_in(all->peers->api->loop, &c->timer, ANSWER_WAIT);
}

static void recheck(struct gw_suspects *all, const Model__NodeStatus *status) {
  if (status && PB_GET(status, suspected, false))
    start(all, PB_STR(status->name));
}

void gw_suspects_recheck(struct gw_suspects *all, const char *node) {
  const struct api_cache *cache = &all->peers->api->cache;
  size_t count;
  const struct api_smap_entry *list = api_cache_all(cache, API_NODE_STATUS, &count);
  if (node)
    recheck(all, api_cache_node_status(cache, node));
  for (size_t i = 0; !node && i < count; i++)
    recheck(all, API_MSG(&list[i], Model__NodeStatus));
}

void gw_suspects_fini(struct gw_suspects *all) {
  api_smap_clear(&all->checks, check_free);
}
