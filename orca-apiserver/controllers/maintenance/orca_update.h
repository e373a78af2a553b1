/* Another version of orca on all nodes: each gets a record that it waits for, which maintenance.c works off. Threads: the loop's. */
#ifndef ORCA_APISERVER_MAINTENANCE_ORCA_UPDATE_H
#define ORCA_APISERVER_MAINTENANCE_ORCA_UPDATE_H

#include "orca-apiserver/controllers/controller.h"

struct auto_update {
  const struct controller_context *ctx;
  int64_t searched_ms; /* when it last looked for a newer version */
};

/* For the leader: begins an update when the window of [update] is open and the channel has a newer version. */
void update_automatically(struct auto_update *update);

#endif
