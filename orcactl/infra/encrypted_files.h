/* The services/PROJECT/secrets.enc.toml files of an infra directory, which the cluster decrypts. Threads: none. */
#ifndef ORCA_ORCACTL_ENCRYPTED_FILES_H
#define ORCA_ORCACTL_ENCRYPTED_FILES_H

#include "common/spec/spec.h"
#include "orcactl/core/ctl.h"

/* Returns {PROJECT: TEXT} for the set's projects, or NULL on error. The caller decrefs it. */
json_t *encrypted_files_read(struct ctl *ctl, const struct spec_set *set, struct err *err);
/* Sets the values of those files, and adds each project's reply to `replies`. Returns an exit code. */
int encrypted_files_send(struct ctl *ctl, json_t *all, json_t *replies);
/* Restores the previous values for a deploy that is not sent after all, and reports the outcome. */
void encrypted_files_revert(struct ctl *ctl, json_t *replies);
/* Returns [{"project", "name"}] for the secrets that a deploy would change, and warns about files that cannot be compared. The caller decrefs it. */
json_t *encrypted_files_compare(struct ctl *ctl, const struct spec_set *set);

#endif
