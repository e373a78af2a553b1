/* Watches of clients, each one a watch of etcd over every key with the prefix, so that the revisions of several ranges stay in order.
 * Threads: the loop's. */
#ifndef ORCA_STORE_ETCD_ETCD_WATCH_H
#define ORCA_STORE_ETCD_ETCD_WATCH_H

#include "common/bus/bus.h"
#include "common/loop.h"
#include "orca-store/etcd/grpc.h"
#include "orca-store/rpc/acl.h"
#include "proto/store.pb-c.h"

struct etcd_watches;
struct etcd_watches *etcd_watches_new(struct loop *loop, struct grpc *grpc, const char *prefix, const char *node); /* copies both */
void etcd_watches_free(struct etcd_watches *w);
int etcd_watch_check(const struct etcd_watches *w, enum acl_role role, const Store__WatchRequest *q, struct err *err);
void etcd_watch_start(struct etcd_watches *w, struct bus_call *call, const Store__WatchRequest *q);
size_t etcd_watch_count(const struct etcd_watches *w);

#endif
