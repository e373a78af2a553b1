/* One round of the controller of volumes: makes the records agree with instances, nodes and the time. Threads: pure. */
#ifndef ORCA_APISERVER_VOLUMES_VOLUME_RECONCILE_H
#define ORCA_APISERVER_VOLUMES_VOLUME_RECONCILE_H

#include "orca-apiserver/state/volumes/volume_edit.h"

/* A second round on its result changes nothing, unless the edit was full or an operation can take its next step.
 * seen: when this master first saw each phase of an operation. The caller keeps it between rounds, and clears it with free(). */
void volumes_reconcile(struct volume_edit *edit, struct api_smap *seen);

#endif
