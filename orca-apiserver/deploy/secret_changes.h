/* Sets secret values in a deploy's transaction, and restores them after a failed deploy or in a rollback. Threads: the loop's. */
#ifndef ORCA_APISERVER_SECRET_CHANGES_H
#define ORCA_APISERVER_SECRET_CHANGES_H

#include "orca-apiserver/access/secret_history.h"

struct api_plan;

/* Adds a result of deploy_secrets_changes() to the transaction. rotates: files with earlier values must not revert the new ones. */
int secret_changes_put(const struct secret_edit *edit, json_t *changes, bool rotates, const struct api_plan *plan, struct err *err);

/* Whether secret_changes_revert() has anything to do for a deploy that ends. */
bool secret_changes_need_revert(const struct api_cache *cache, const Model__Deploy *deploy);
/* Restores the values of the services that the deploy has rolled back. The outcome, including any error, is added to the deploy's notes. */
void secret_changes_revert(const struct secret_edit *edit, Model__Deploy *deploy);
/* Adds a note to a failed entry for each value from a secrets.enc.toml that stays because it was in use before the deploy. */
void secret_changes_note_staged(const struct api_cache *cache, Model__DeployedService *entry, int64_t now_ms);

/* Restores the values of the revision that `service`, a changed record, is rolled back to, and those of its children in `rollback`. Appends the
 * outcome to `note`. A value that cannot be restored does not prevent the rollback, unless the cause is temporary. */
int secret_changes_roll_back(const struct secret_edit *edit, const Model__Service *service, const Model__Deploy *rollback, struct buf *note,
                             struct err *err);
/* Returns whether a deploy has changed a secret since service->revision. */
bool secret_changes_since_revision(const struct api_cache *cache, const Model__Service *service);

#endif
