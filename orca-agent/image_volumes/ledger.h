/* The list of this node's image volumes. Docker cannot label an existing volume, so the agent stores their owners. Threads: any. */
#ifndef ORCA_AGENT_IMAGE_VOLUMES_LEDGER_H
#define ORCA_AGENT_IMAGE_VOLUMES_LEDGER_H

#include <jansson.h>
#include <stdbool.h>

#include "common/err.h"
#include "proto/model.pb-c.h"

#define LEDGER_JOB_RUNS_KEPT 20u /* a job that runs every minute would otherwise leave 10,000 volumes */

/* A missing file is an empty ledger. The caller frees the result. */
Model__ImageVolumes *ledger_load(const char *path, struct err *err);
int ledger_save(const Model__ImageVolumes *ledger, const char *path, struct err *err);

/* Entries belong to the ledger. */
Model__ImageVolume *ledger_find(const Model__ImageVolumes *ledger, const char *name);
Model__ImageVolume *ledger_add(Model__ImageVolumes *ledger, const char *name);
void ledger_remove(Model__ImageVolumes *ledger, Model__ImageVolume *volume);

/* container is the response of GET /containers/ID/json, and mount an item of its Mounts. */
enum mount_origin { MOUNT_NAMED, MOUNT_SUBPATH, MOUNT_OF_IMAGE };
enum mount_origin ledger_mount_origin(const json_t *container, const json_t *mount);

/* Returns whether the container has image volumes that were not listed yet. populated_ms is 0 if another process has created the container. */
bool ledger_add_container(Model__ImageVolumes *ledger, const json_t *container, int64_t populated_ms, bool job);

/* Raises instance_created_ms of the container's volumes to at least created_ms. Returns whether the ledger has changed. */
bool ledger_note_instance(Model__ImageVolumes *ledger, const char *container, int64_t created_ms);

bool ledger_is_expired(const Model__ImageVolumes *ledger, const Model__ImageVolume *volume, int64_t now_ms);

#endif
