/* The controller of the metrics history. Every master samples all nodes and services (sampler.h), saves its history (history_files.h), and fills
 * its gaps from the other masters (history_sync.h). Threads: the loop's. */
#ifndef ORCA_APISERVER_RECORDER_H
#define ORCA_APISERVER_RECORDER_H

#include "orca-apiserver/controllers/controller_set.h"
#include "orca-apiserver/state/history.h"

/* Borrowed until the loop's next callback. Never NULL: it is empty while the controller does not run. It can still contain deleted services, so
 * look services up with history_find(). */
const struct history *recorder_history(const struct controller_set *set);
/* Returns why the history cannot be saved, or NULL. */
const struct err *recorder_save_error(const struct controller_set *set);

#endif
