/* The secret versions of a checkpoint.
 *
 * A rollback restores the values that deploys have replaced. An explicitly rotated value stays, because the old one may have been revoked, unless it
 * is a database's password or contains one: the restored database accepts only the password that it had. Threads: the loop's. */
#ifndef ORCA_APISERVER_CHECKPOINTS_CHECKPOINT_SECRETS_H
#define ORCA_APISERVER_CHECKPOINTS_CHECKPOINT_SECRETS_H

#include <jansson.h>

#include "orca-apiserver/access/secret_history.h"

/* Records the versions that the checkpoint's members run with. */
void checkpoint_secrets_record(const struct api_cache *cache, Model__Checkpoint *checkpoint);

/* Adds the restored values to the transaction, and the outcome for each changed secret to the keys of `notes`. After an error, the transaction must
 * be discarded. */
int checkpoint_secrets_restore(const struct secret_edit *edit, const Model__Checkpoint *checkpoint, struct api_smap *notes, struct err *err);
/* Returns a new object with the values at the checkpoint of the text secrets that have changed since. */
json_t *checkpoint_secrets_former(const struct api_cache *cache, const struct keyring *ring, const Model__Checkpoint *checkpoint);

#endif
