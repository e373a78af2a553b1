/* Answers to calls of the masters (proto/node.proto). Threads: the loop's. */
#ifndef ORCA_AGENT_REPLIES_H
#define ORCA_AGENT_REPLIES_H

#include "common/bus/bus.h"
#include "proto/node.pb-c.h"

/* The envelope of a body, valid to the end of the block: bus_push(call, NODE_ITEM(LOG, .log = &chunk)). */
#define NODE_ITEM(kind, body) (&(Node__Item){PROTOBUF_C_MESSAGE_INIT(&node__item__descriptor), .body_case = NODE__ITEM__BODY_##kind, body}.base)
#define NODE_REPLY(kind, body) (&(Node__Reply){PROTOBUF_C_MESSAGE_INIT(&node__reply__descriptor), .body_case = NODE__REPLY__BODY_##kind, body}.base)

/* Both end the call, if there is one, and set *call to NULL first. */
void reply_done(struct bus_call **call);
void reply_error(struct bus_call **call, enum err_code code, const char *fmt, ...) __attribute__((format(printf, 3, 4)));

/* Keeps the call in *slot for a later answer. *slot becomes NULL when the caller cancels it. */
void reply_later(struct bus_call **slot, struct bus_call *call);

#endif
