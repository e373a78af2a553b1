/* The controller of volumes: on the leading master it keeps the records equal to what exists, and takes operations through their phases.
 * Threads: the loop's. */
#ifndef ORCA_APISERVER_VOLUMES_VOLUMES_H
#define ORCA_APISERVER_VOLUMES_VOLUMES_H

#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/state/volumes/volume_edit.h"

void volumes_open(struct api *api);
/* Call it for each change of the cache. Accepts NULL. */
void volumes_changed(struct volumes *volumes, enum api_kind kind, const ProtobufCMessage *old, const ProtobufCMessage *now);

#endif
