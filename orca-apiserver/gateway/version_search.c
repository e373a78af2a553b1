#include "orca-apiserver/gateway/version_search.h"

#include <stdlib.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "orca-apiserver/rest/calls.h"

#define SEARCH_TIMEOUT (55 * NS_PER_SEC)

struct search {
  version_found_fn *found;
  void *arg;
};

static void on_found(void *arg, const uint8_t *body, size_t len) {
  struct search *s = arg;
  struct err err;
  Node__Reply *reply = (Node__Reply *)(void *)pb_unpack(&node__reply__descriptor, body, len, &err);
  bool ok = reply && reply->body_case == NODE__REPLY__BODY_VERSION;
  if (reply && !ok)
    err_set(&err, ERR_INVALID, "unexpected response from an agent");
  s->found(s->arg, ok ? reply->version : NULL, &err);
  pb_free(reply);
  free(s);
}

static void on_search_failed(void *arg, const struct err *why) {
  struct search *s = arg;
  s->found(s->arg, NULL, why);
  free(s);
}

void version_search(struct bus_conn *agent, const char *node, const char *channel, version_found_fn *found, void *arg) {
  static const struct bus_call_ops ops = {.done = on_found, .failed = on_search_failed};
  Node__FindVersion what = NODE__FIND_VERSION__INIT;
  struct err err;
  what.channel = PB_BORROW(channel);
  if (agent) {
    bus_call(agent, NODE_CALL(FIND_VERSION, find_version, &what), SEARCH_TIMEOUT, &ops, xmemdup(&(struct search){found, arg}, sizeof(struct search)));
    return;
  }
  err_set(&err, ERR_UNAVAILABLE, "the agent on %s is not connected", node);
  found(arg, NULL, &err);
}
