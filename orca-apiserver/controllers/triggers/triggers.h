/* Delivers the messages of queues to WebAssembly services: an HTTP request to an instance, on a port that only orca uses. A message that was taken is
 * deleted; one that failed is tried again, later each time, and kept as a dead one after the last attempt. It may be delivered twice when a master
 * fails. Of several masters, the one whose scheduler leads does it. Threads: the loop's. */
#ifndef ORCA_APISERVER_TRIGGERS_H
#define ORCA_APISERVER_TRIGGERS_H

#include "orca-apiserver/controllers/controller_set.h"

/* Since this process started, of messages that it has delivered itself. */
struct trigger_counts {
  uint64_t delivered, failed, us; /* us: the time until the answers */
};
/* NULL: the service was given none. */
const struct trigger_counts *triggers_counts(const struct controller_set *set, const char *project, const char *service);
void triggers_wake(const struct controller_set *set); /* there is a new message */

#endif
