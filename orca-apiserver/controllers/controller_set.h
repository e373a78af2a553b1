/* The controllers that run in this process. A zeroed set is empty, and its notices reach nobody. Threads: the loop's. */
#ifndef ORCA_APISERVER_CONTROLLER_SET_H
#define ORCA_APISERVER_CONTROLLER_SET_H

#include "orca-apiserver/state/cache.h"
#include "proto/node.pb-c.h"

struct bus_call;
struct controller;
struct controller_context;
struct controller_ops;

struct controller_set {
  struct controller **list;
  size_t count, size;
};

/* Starts the controllers of the table, which ends with NULL, in its order. ctx: borrowed until controllers_free(). After an error those that have
 * started must be stopped and freed too. */
int controllers_start(struct controller_set *set, const struct controller_context *ctx, const struct controller_ops *const *table, struct err *err);
void controllers_stop(struct controller_set *set); /* the last one first, while the store's client and the gateway still exist */
void controllers_free(struct controller_set *set); /* after all transactions, waits and calls have ended, whose callbacks may refer to them */

/* The controller's own struct, for the functions of its interface. NULL: it is not in the set, or has stopped. */
void *controllers_find(const struct controller_set *set, const struct controller_ops *ops);

/* The notices of struct controller_ops. */
void controllers_changed(const struct controller_set *set, enum api_kind kind, const char *key, const ProtobufCMessage *old,
                         const ProtobufCMessage *now);
void controllers_synced(const struct controller_set *set);
void controllers_requests_wait(const struct controller_set *set);
void controllers_spans(const struct controller_set *set, const char *node, const Node__Spans *spans);
bool controllers_master_call(const struct controller_set *set, const Node__Call *request, struct bus_call *call);

#endif
