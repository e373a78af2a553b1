/* Volumes that an earlier attempt of `orcactl adopt` has filled. copy_from only fills a new volume, so the next attempt would run on their old data.
 * They are renamed, since a service may have written to them. Threads: none. */
#ifndef ORCA_ORCACTL_EARLIER_COPIES_H
#define ORCA_ORCACTL_EARLIER_COPIES_H

#include <jansson.h>

#include "orcactl/core/ctl.h"

/* Returns those of the project's `volumes` that the cluster has, as GET /volumes/NAME describes them; the caller decrefs the array. NULL with
 * ERR_CONFLICT: one of them is in use, or belongs to something that is not among `services`. Both are arrays of names. */
json_t *earlier_copies_find(struct ctl *ctl, const char *project, const json_t *volumes, const json_t *services, struct err *err);
/* Deletes the services that have these volumes, and frees the volumes' names. Says where their data is now. */
int earlier_copies_set_aside(struct ctl *ctl, const char *project, const json_t *copies, struct err *err);

#endif
