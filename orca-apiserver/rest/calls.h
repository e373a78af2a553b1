/* Calls with one body, for bus_call() and storec_call(). They borrow the body, and are valid until the end of the block. */
#ifndef ORCA_APISERVER_CALLS_H
#define ORCA_APISERVER_CALLS_H

#include "proto/node.pb-c.h"
#include "proto/store.pb-c.h"

#define NODE_CALL(CASE, field, body)                                                                                                                 \
  (&(Node__Call){.base = PROTOBUF_C_MESSAGE_INIT(&node__call__descriptor), .body_case = NODE__CALL__BODY_##CASE, .field = (body)}.base)
#define STORE_CALL(CASE, field, body)                                                                                                                \
  (&(Store__Call){.base = PROTOBUF_C_MESSAGE_INIT(&store__call__descriptor), .body_case = STORE__CALL__BODY_##CASE, .field = (body)})

#endif
