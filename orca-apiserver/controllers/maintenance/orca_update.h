/* Another version of orca on all nodes: each gets a record that it waits for, which maintenance.c works off. Threads: the loop's. */
#ifndef ORCA_APISERVER_MAINTENANCE_ORCA_UPDATE_H
#define ORCA_APISERVER_MAINTENANCE_ORCA_UPDATE_H

#include "orca-apiserver/rest/api.h"

#define UPDATE_CHANNEL "stable"

/* [update] channel. Borrowed from the cache. */
const char *update_channel(const struct api *api);

/* Adds the records to the transaction. by: a token's name, or "[update]". Returns 0, 1 when all nodes have the version, or -1. */
int update_request(struct api *api, const struct api_request *request, const char *version, const char *by, struct storec_txn *txn, struct err *err);

/* For the leader: begins an update when the window of [update] is open and the channel has a newer version. */
void update_automatically(struct api *api);

#endif
