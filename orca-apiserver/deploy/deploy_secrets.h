/* The secrets that a deploy brings along, from the variables of a Compose file. Only those count that one of its services or jobs names, so a token
 * sets secrets only in projects that it may deploy to. Threads: the loop's. */
#ifndef ORCA_APISERVER_DEPLOY_SECRETS_H
#define ORCA_APISERVER_DEPLOY_SECRETS_H

#include "common/spec/spec.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/state/cache.h"

/* Those that are new or have another value: {PROJECT: {NAME: VALUE}}. The caller decrefs. */
json_t *deploy_secrets_changes(const struct api_cache *cache, const struct keyring *ring, const struct spec_set *set);
/* Whether the spec names one of them. secrets may be NULL. */
bool deploy_secrets_concern(const json_t *secrets, const Model__ServiceSpec *spec);
bool deploy_secrets_has_value(const struct keyring *ring, const Model__Secret *secret, const json_t *value);

/* Removes the set's values that would revert `secrets set`, and adds a note for each. Appends {"project", "name", "value"} to `kept`. */
void deploy_secrets_keep_rotated(const struct api_cache *cache, const struct keyring *ring, struct spec_set *set, json_t *kept);
/* Removes the set's values that would replace one that `actor` has not deployed, and adds a note for each. A repository's committed .env usually has
 * values for development, and nobody reviews the plan of a push. */
void deploy_secrets_keep_foreign(const struct api_cache *cache, const struct keyring *ring, struct spec_set *set, const char *actor);
/* Calls secret_history_mark_deployed() for the set's values and those in `kept`. true: commit the transaction, and call again. */
bool deploy_secrets_mark_deployed(const struct api_cache *cache, const struct keyring *ring, const struct spec_set *set, const json_t *kept,
                                  struct storec_txn *txn);

/* Adds a note to the set for each secret whose value the deploy replaces, and for each that keeps a value other than the file's default. */
void deploy_secrets_add_notes(const struct api_cache *cache, const struct keyring *ring, struct spec_set *set);
void deploy_secrets_note_renamed(struct spec_set *set, const char *project, const char *name, const char *deployed_name);
/* Adds a note for each deployed database that has stored the changing secret as a password. */
void deploy_secrets_note_databases(const struct api_cache *cache, struct spec_set *set, const char *project, const char *name);
/* Adds a note that the secret is used in place of an unset variable. */
void deploy_secrets_note_kept(struct spec_set *set, const char *project, const char *name);

#endif
