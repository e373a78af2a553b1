/* A controller is something that the apiserver does by itself, such as backups or alerts: it has a timer, and one transaction at a time.
 * table.h lists them. This header is all that they know of the process around them. Threads: the loop's. */
#ifndef ORCA_APISERVER_CONTROLLER_H
#define ORCA_APISERVER_CONTROLLER_H

#include <jansson.h>

#include "common/bus/bus.h"
#include "common/spec/node_config.h"
#include "orca-apiserver/access/auth.h"
#include "orca-apiserver/access/keyring.h"
#include "orca-apiserver/state/json_out.h"
#include "orca-apiserver/state/record_writer.h"
#include "orca-apiserver/state/stats.h"
#include "proto/node.pb-c.h"

struct controller_set;
struct conversation;
struct conversation_options;
struct own_request;

/* ---- what a controller is given. The first argument of each of these functions is controller_context.host. ---- */

struct controller_store {
  bool (*is_connected)(void *host); /* the cache receives changes now */
  /* For transactions beside that of controller_commit(). Takes txn. `done` may be called after `stop`, but before the controller is freed. */
  void (*commit)(void *host, struct storec_txn *txn, storec_txn_fn *done, void *arg);
  /* Calls cb when the cache has the revision, after wait_ns at the latest; if it has it already, before it returns. */
  void (*wait_for_revision)(void *host, uint64_t revision, int64_t wait_ns, void (*cb)(void *arg), void *arg);
  struct storec_lease *(*lease_new)(void *host, int64_t ttl_ns, const struct storec_lease_ops *ops, void *arg); /* only while connected */
};

struct controller_nodes {
  bool (*can_connect)(void *host); /* the gateway is open. Before that, no node is connected */
  /* For bus_call(), valid until the loop's next callback. NULL: the node's agent is not connected. */
  struct bus_conn *(*agent)(void *host, const char *node);
  bool (*has_proxies)(void *host);  /* those of all ready nodes are connected */
  bool (*sites_served)(void *host); /* all connected proxies serve the current certificates and challenges */
  void (*watch_stats)(void *host);  /* nodes report their statistics more often for a while */
};

struct controller_request { /* see own_request_new() */
  const struct api_principal *who;
  const char *method, *path;
  json_t *body; /* taken */
  const char *const *query;
  bool by_git;     /* the deploy of a push: prune removes only what an earlier push had */
  bool by_preview; /* the deploy that makes a preview: no other may write into one */
  /* The project whose application repository this deploy is from, or NULL. Prune removes only what came from that repository. */
  const char *by_repository;
  /* PROJECT/NAME, or NULL. The request fails unless that service is stopped and its updated_ms is stopped_ms. */
  const char *stopped_service;
  int64_t stopped_ms;
  void (*done)(void *arg, int status, const json_t *answer);
  void *arg;
};

/* What is done in a principal's name, with its rights. NULL: err. */
struct controller_requests {
  struct own_request *(*start)(void *host, const struct controller_request *request, struct err *err);
  struct conversation *(*ask_assistant)(void *host, const struct conversation_options *options, struct err *err);
};

struct controller_context { /* everything is borrowed */
  const struct api_cache *cache;
  const struct api_stats *stats;
  const struct node_config *config;
  struct keyring *keyring;
  struct record_writer *writer;         /* for events, and for the changes that handlers make too */
  struct loop *loop;                    /* the clock and timers */
  struct bus *bus;                      /* for connections to other masters; NULL in tests */
  int64_t started_ms;                   /* of this process */
  int64_t (*ca_expires_ms)(void *host); /* of the cluster's CA; 0: it cannot be read */
  const struct controller_store *store;
  const struct controller_nodes *nodes;
  const struct controller_requests *requests;
  void *host;
};

int64_t controller_now_ms(const struct controller_context *ctx);
int64_t controller_monotonic_ms(const struct controller_context *ctx);
/* Whether this master does what only one may do by itself: it is that of the leading scheduler. */
bool controller_leads(const struct controller_context *ctx);

/* ---- what a controller is ---- */

/* The callbacks get the controller's own struct, whose first field is a struct controller. All but `run` may be NULL. None is called after `stop`. */
struct controller_ops {
  size_t size;                                                      /* of that struct, which begins zeroed */
  int (*check)(struct err *err);                                    /* before `start`; -1: the apiserver does not start */
  void (*start)(void *arg);                                         /* the cache may still be empty */
  void (*run)(void *arg);                                           /* its timer has expired */
  void (*stored)(void *arg, bool succeeded, const struct err *err); /* the transaction of controller_commit() has ended */
  void (*stop)(void *arg);                                          /* releases what the struct points to */

  /* Notices. The first comes for each change of the cache, as api_cache_ops.changed: the revision may be incomplete, so it should only set the
   * timer. */
  void (*changed)(void *arg, enum api_kind kind, const char *key, const ProtobufCMessage *old, const ProtobufCMessage *now);
  void (*synced)(void *arg);                                            /* the store is connected, for the first time or again */
  void (*requests_wait)(void *arg);                                     /* a proxy has reported requests that wait for an instance */
  void (*spans)(void *arg, const char *node, const Node__Spans *spans); /* a proxy has reported these; borrowed */
  /* Another master's API server has sent a request. Returns whether this controller has ended the call. */
  bool (*master_call)(void *arg, const Node__Call *request, struct bus_call *call);

  const char *not_stored; /* the warning when the store fails; NULL: none */
  /* The longest time from the end of a transaction to the next run, in ns; 0: the timer stays. A conflict is no error: the next run sees the
   * changed record. */
  int64_t after_commit, after_error;
};

struct controller {
  const struct controller_context *ctx;
  const struct controller_ops *ops;
  const struct controller_set *set; /* for the interface of another controller, where no record has what it needs */
  struct loop_timer timer;
  uint64_t revision; /* of the last transaction that succeeded */
  bool storing, sealing, stopped;
};

void controller_run_in(struct controller *controller, int64_t ns);
void controller_run_within(struct controller *controller, int64_t ns); /* keeps an earlier time */
void controller_commit(struct controller *controller, struct storec_txn *txn);
void controller_commit_secrets(struct controller *controller, struct storec_txn *txn); /* the master key is not rotated until it has ended */

#endif
