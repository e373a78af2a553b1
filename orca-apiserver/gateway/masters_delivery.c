#include "orca-apiserver/gateway/masters_delivery.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "orca-apiserver/gateway/gateway.h"
#include "orca-apiserver/gateway/masters_message.h"

#define TIMEOUT (5 * NS_PER_SEC)

struct delivery {
  size_t open; /* calls, and one while they are made */
  struct api_smap missed;
  masters_delivered_fn *done;
  void *arg;
};

struct sent {
  struct delivery *delivery;
  char node[64];
};

static void end_one(struct delivery *d) {
  if (--d->open)
    return;
  d->done(d->arg, &d->missed);
  api_smap_clear(&d->missed, NULL);
  free(d);
}

static void on_kept(void *arg, const uint8_t *body, size_t len) {
  struct sent *s = arg;
  (void)body;
  (void)len;
  end_one(s->delivery);
  free(s);
}

static void on_failed(void *arg, const struct err *why) {
  struct sent *s = arg;
  (void)why;
  api_smap_slot(&s->delivery->missed, s->node);
  on_kept(s, NULL, 0);
}

static void send_to(struct delivery *d, struct bus_conn *conn, const char *node, const Node__Call *call) {
  static const struct bus_call_ops ops = {.done = on_kept, .failed = on_failed};
  if (!conn) {
    api_smap_slot(&d->missed, node);
    return;
  }
  struct sent *s = xcalloc(1, sizeof *s);
  s->delivery = d;
  snprintf(s->node, sizeof s->node, "%s", node);
  d->open++;
  bus_call(conn, &call->base, TIMEOUT, &ops, s);
}

void masters_deliver(struct api *api, const char *except, masters_delivered_fn *done, void *arg) {
  struct delivery *d = xmalloc(sizeof *d);
  *d = (struct delivery){.open = 1, .done = done, .arg = arg};
  Node__Call call = NODE__CALL__INIT;
  call.body_case = NODE__CALL__BODY_KEEP_MASTERS;
  call.keep_masters = api_masters_build(&api->cache);
  struct api_records all = api_records(&api->cache, API_NODES);
  for (const Model__Node *node; (node = api_next(&all));) {
    const char *name = PB_STR(node->name);
    if (strcmp(name, except) == 0)
      continue;
    send_to(d, api->gateway ? gateway_agent(api->gateway, name) : NULL, name, &call);
    send_to(d, api->gateway ? gateway_proxy(api->gateway, name) : NULL, name, &call);
  }
  api_masters_free(call.keep_masters);
  end_one(d);
}
