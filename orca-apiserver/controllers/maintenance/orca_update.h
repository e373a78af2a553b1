/* Another version of orca on all nodes: each gets a record that it waits for, which maintenance.c works off. Threads: the loop's. */
#ifndef ORCA_APISERVER_MAINTENANCE_ORCA_UPDATE_H
#define ORCA_APISERVER_MAINTENANCE_ORCA_UPDATE_H

#include "orca-apiserver/rest/api.h"

/* For the leader: begins an update when the window of [update] is open and the channel has a newer version. */
void update_automatically(struct api *api);

#endif
