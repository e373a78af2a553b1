/* Changes the number of instances of services with replicas = "auto" or "per-node", and promotes or withdraws canaries that have an analysis.
 *
 * It also counts the requests during each rollout, for `orcactl history`.
 *
 * It looks at the figures once a second, and when a request waits for an instance. Of several masters, the one whose scheduler leads does it.
 * Threads: the loop's. */
#ifndef ORCA_APISERVER_SCALER_H
#define ORCA_APISERVER_SCALER_H

#include "orca-apiserver/rest/api.h"

void scaler_open(struct api *api);

#endif
