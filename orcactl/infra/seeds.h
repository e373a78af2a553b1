/* What a deploy does for the seeds of volumes beside its request: docs/services/volumes.md. Threads: none. */
#ifndef ORCA_ORCACTL_SEEDS_H
#define ORCA_ORCACTL_SEEDS_H

#include "common/spec/spec.h"
#include "orcactl/core/ctl.h"

/* Before a deploy or plan: checks the folders of the volumes that do not exist yet, and syncs the others (seed_sync.h). *ret: the
 * volumes that seeds_send() has to fill, an array that the caller owns. *ret_synced (optional): the nodes have compared all directories. */
int seeds_check(struct ctl *ctl, const struct spec_set *set, bool dry_run, json_t *body, json_t **ret, bool *ret_synced, struct err *err);
/* After the deploy is stored: waits until each of them has a node, and sends its folder. deploy: the id of its record; "": it has none. */
int seeds_send(struct ctl *ctl, json_t *pending, const char *deploy, struct err *err);
/* After the deploy has ended: warns of the set's volumes that lack changes of their seeds, and appends these texts to `warnings`.
 * Returns false if a service runs without its changes. */
bool seeds_verify(struct ctl *ctl, const struct spec_set *set, json_t *warnings);
/* After a rollback of "PROJECT/NAME": fails with the note of a volume whose files were not restored. */
int seeds_verify_rollback(struct ctl *ctl, const char *service, struct err *err);

/* Appends {"service", "field", "cause"} for each way in which a volume differs from its local directory. "service" is the project. */
int seeds_drift(struct ctl *ctl, const struct spec_set *set, json_t *differences, struct err *err);
/* The same for all volumes, without local directories: the conflicts and kept files that their nodes have reported. */
int seeds_reported_drift(struct ctl *ctl, json_t *differences, struct err *err);

#endif
