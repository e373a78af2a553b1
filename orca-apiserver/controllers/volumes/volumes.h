/* The controller of volumes: on the leading master it keeps the records equal to what exists, and takes operations through their phases.
 * Threads: the loop's. */
#ifndef ORCA_APISERVER_VOLUMES_VOLUMES_H
#define ORCA_APISERVER_VOLUMES_VOLUMES_H

#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/state/volumes/volume_edit.h"

void volumes_open(struct api *api);
/* Call it for each change of the cache. Accepts NULL. */
void volumes_changed(struct volumes *volumes, enum api_kind kind, const ProtobufCMessage *old, const ProtobufCMessage *now);

/* An edit that adds to the transaction, with this master's clock and history. by: borrowed until volume_edit_end(). */
struct volume_edit volume_edit_begin(struct api *api, struct storec_txn *txn, const char *by);

#endif
