/* Carries out node_reboot.h on the leading master: by [maintenance], and for `orcactl node reboot`.
 * Threads: the loop's. */
#ifndef ORCA_APISERVER_MAINTENANCE_MAINTENANCE_H
#define ORCA_APISERVER_MAINTENANCE_MAINTENANCE_H

#include "orca-apiserver/rest/api.h"

/* For the leader, every few seconds. */
void maintenance_advance(struct api *api);

#endif
