/* Records the figures of nodes and services every 15 seconds, from what agents and proxies report. Each master has its own history, which begins with
 * its start. Threads: the loop's. */
#ifndef ORCA_APISERVER_RECORDER_H
#define ORCA_APISERVER_RECORDER_H

#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/state/history.h"

void recorder_open(struct api *api); /* sets api->history */

#endif
