/* The secrets of a preview: preview values, copies of production's, or random values. Threads: the loop's. */
#ifndef ORCA_APISERVER_PREVIEW_SECRETS_H
#define ORCA_APISERVER_PREVIEW_SECRETS_H

#include <jansson.h>

#include "orca-apiserver/access/keyring.h"
#include "orca-apiserver/state/record_writer.h"

/* Returns false if the project's record, or any of its services or jobs, has copy_secrets = false. */
bool preview_copies_secrets(const struct api_cache *cache, const char *project);

/* Adds them to txn. Commit it with controller_commit_secrets(). */
int preview_add_secrets(const struct record_writer *writer, const struct keyring *keyring, const Model__Preview *preview, struct storec_txn *txn,
                        struct err *err);
/* The same for secrets that a later commit needs. names: an array. Those that the source project lacks too stay missing. */
int preview_add_missing_secrets(const struct record_writer *writer, const struct keyring *keyring, const Model__Preview *preview, const json_t *names,
                                struct storec_txn *txn, struct err *err);

/* The web UI may store a variable's new value as a new secret. Adds that secret's NAME.preview to `new_secrets`, the {NAME: VALUE} of the spec's
 * project, if the previous secret had one. Previews would otherwise get the production value. */
int preview_secrets_follow_rename(const struct api_cache *cache, const struct keyring *keyring, const Model__ServiceSpec *spec, json_t *new_secrets,
                                  struct err *err);

/* Returns the NAME.preview that replaces a secret of this production service, or NULL. */
const Model__Secret *preview_value_of(const struct api_cache *cache, const Model__ServiceSpec *spec, const char *name);

#endif
