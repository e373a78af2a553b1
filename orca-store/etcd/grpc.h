/* A gRPC client: all calls over one HTTP/2 connection to one of several endpoints, with or without TLS. When it is lost, its calls end, and the next
 * endpoint is tried. Threads: the loop's. */
#ifndef ORCA_STORE_ETCD_GRPC_H
#define ORCA_STORE_ETCD_GRPC_H

#include <protobuf-c/protobuf-c.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/err.h"
#include "common/loop.h"

#define GRPC_MESSAGE_MAX ((size_t)64 << 20)

enum grpc_status { /* those that are told apart here */
                   GRPC_OK = 0,
                   GRPC_INVALID = 3,
                   GRPC_NOT_FOUND = 5,
                   GRPC_DENIED = 7,
                   GRPC_EXHAUSTED = 8,
                   GRPC_PRECONDITION = 9,
                   GRPC_OUT_OF_RANGE = 11,
                   GRPC_UNAVAILABLE = 14,
                   GRPC_UNAUTHENTICATED = 16,
                   GRPC_TOO_LARGE = 1000, /* this client's own: a message exceeds GRPC_MESSAGE_MAX */
};

struct grpc;
struct grpc_options { /* strings are borrowed for as long as it lives */
  struct loop *loop;
  char *const *endpoints; /* "http://10.0.0.7:2379", "https://…" */
  size_t endpoint_count;
  const char *ca, *cert, *key; /* PEM files for https; "": the system's authorities, no certificate of one's own */
  void (*up)(void *arg);       /* each time that there is a connection */
  void (*down)(void *arg, const char *why);
  void *arg;
};
struct grpc *grpc_new(const struct grpc_options *options, struct err *err);
void grpc_free(struct grpc *g); /* ends its calls without callbacks */
bool grpc_is_up(const struct grpc *g);

struct grpc_call;
struct grpc_call_ops {
  void (*message)(void *arg, const uint8_t *data, size_t len); /* may cancel the call */
  void (*ended)(void *arg, int status, const char *why);       /* once, unless the call is cancelled; it is freed afterwards */
};
/* path: "/etcdserverpb.KV/Range". more: grpc_send() may follow. NULL: there is no connection, or no memory. Never calls back before it returns. */
struct grpc_call *grpc_start(struct grpc *g, const char *path, const ProtobufCMessage *request, bool more, const struct grpc_call_ops *ops,
                             void *arg);
int grpc_send(struct grpc_call *call, const ProtobufCMessage *message); /* -1: no memory */
void grpc_cancel(struct grpc_call *call);                               /* takes NULL */

#endif
