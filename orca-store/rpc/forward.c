#include "orca-store/rpc/forward.h"

#include <stdlib.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "proto/store.pb-c.h"

struct forwarded {
  struct forwards *all;
  struct bus_call *client, *sent;
  uint64_t leader;
  struct forwarded *next, *prev;
};

static void end(struct forwarded *f) {
  if (f->prev)
    f->prev->next = f->next;
  else
    f->all->first = f->next;
  if (f->next)
    f->next->prev = f->prev;
  free(f);
}

static void answered(void *arg, const uint8_t *body, size_t len) {
  struct forwarded *f = arg;
  struct err err;
  ProtobufCMessage *reply = pb_unpack(&store__reply__descriptor, body, len, &err);
  if (reply) {
    bus_reply(f->client, reply);
    protobuf_c_message_free_unpacked(reply, NULL);
  } else {
    bus_fail(f->client, &err);
  }
  end(f);
}

static void failed(void *arg, const struct err *why) {
  struct forwarded *f = arg;
  bus_fail(f->client, why);
  end(f);
}

static void cancelled(void *arg) {
  struct forwarded *f = arg;
  bus_call_cancel(f->sent);
  end(f);
}

void forward_call(struct forwards *all, struct peers *peers, uint64_t leader, struct bus_call *call, const char *role, const uint8_t *body,
                  size_t len, int64_t now) {
  static const struct bus_call_ops ops = {.done = answered, .failed = failed};
  static const struct bus_answer_ops answer_ops = {.cancelled = cancelled};
  struct err err;
  int64_t left = bus_call_deadline(call) - now;
  struct forwarded *f = xmalloc(sizeof *f);
  if (leader && left > 0 && (f->sent = peers_forward(peers, leader, role, body, len, left, &ops, f))) {
    *f = (struct forwarded){.all = all, .client = call, .sent = f->sent, .leader = leader, .next = all->first};
    if (f->next)
      f->next->prev = f;
    all->first = f;
    bus_answer_on(call, &answer_ops, f);
    return;
  }
  err_set(&err, ERR_NO_LEADER, "the store has no reachable leader");
  free(f);
  bus_fail(call, &err);
}

void forward_leader_changed(struct forwards *all, uint64_t leader) {
  struct err err;
  err_set(&err, ERR_UNAVAILABLE, "the leader has changed: the outcome is not known");
  for (struct forwarded *f = all->first, *next; f; f = next) {
    next = f->next;
    if (f->leader == leader)
      continue;
    bus_call_cancel(f->sent);
    bus_fail(f->client, &err);
    end(f);
  }
}
