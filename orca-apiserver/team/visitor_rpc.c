#include "orca-apiserver/team/visitor_rpc.h"

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/access/login_urls.h"
#include "orca-apiserver/team/visitor_ticket.h"

struct pending_check {
  struct api *api;
  struct bus_call *call; /* NULL: canceled */
  Node__CheckVisitor *check;
};

static void reply(const struct pending_check *pending) {
  struct api *api = pending->api;
  struct err err;
  AUTO_PB Node__Visitor *visitor = visitor_check(&(struct ticket_issuer){&api->cache, &api->keyring, api_now_ms(api)}, pending->check, &err);
  if (!visitor) {
    bus_fail(pending->call, &err);
    return;
  }

  if (visitor->access != NODE__VISITOR_ACCESS__VISITOR_ALLOWED)
    visitor->login_url = team_login_url(&api->cache, api->config);

  Node__Reply message = NODE__REPLY__INIT;
  message.body_case = NODE__REPLY__BODY_VISITOR;
  message.visitor = visitor;
  bus_reply(pending->call, &message.base);
}

static void on_barrier(void *arg, const struct err *err) {
  struct pending_check *pending = arg;
  if (pending->call && err)
    bus_fail(pending->call, err);
  else if (pending->call)
    reply(pending);

  pb_free(pending->check);
  free(pending);
}

static void on_cancelled(void *arg) {
  struct pending_check *pending = arg;
  pending->call = NULL;
}

void visitor_rpc_check(struct api *api, struct bus_call *call, const Node__CheckVisitor *check) {
  static const struct bus_answer_ops ops = {.cancelled = on_cancelled};
  struct pending_check *pending = xmalloc(sizeof *pending);
  *pending = (struct pending_check){api, call, (void *)pb_clone(&check->base)};

  bus_answer_on(call, &ops, pending);
  api_barrier_wait(api, on_barrier, pending);
}
