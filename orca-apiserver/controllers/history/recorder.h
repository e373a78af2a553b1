/* Records the figures of nodes and services every 15 seconds, from what agents and proxies report. Each master has its own history, which begins with
 * its start. Threads: the loop's. */
#ifndef ORCA_APISERVER_RECORDER_H
#define ORCA_APISERVER_RECORDER_H

#include "orca-apiserver/controllers/controller_set.h"
#include "orca-apiserver/state/history.h"

/* Borrowed until the loop's next callback. Never NULL: it is empty while the controller does not run. */
const struct history *recorder_history(const struct controller_set *set);

#endif
