/* Values that secrets had before they were replaced or deleted. They are kept, sealed, to be restored (secret_history.h) and redacted:
 * instances still run with them, and logs show them. Threads: the loop's; pure functions of cache and keyring. */
#ifndef ORCA_APISERVER_FORMER_SECRETS_H
#define ORCA_APISERVER_FORMER_SECRETS_H

#include "common/spec/spec.h"
#include "orca-apiserver/access/secrets.h"

#define FORMER_SECRETS_KEPT_MS (INT64_C(30) * 24 * 3600 * 1000) /* at least, where there is room */

struct former_owner {
  char project[64], name[SPEC_SECRET_NAME_MAX + 1];
};
/* Whose value a record of SECRETS_FORMER was. false: it is no such record. */
bool former_secret_owner(const Model__Secret *former, struct former_owner *ret);

/* The value that `secret` had when its record was at revision `mod`; NULL: it is not stored. */
const Model__Secret *former_secret_get(const struct api_cache *cache, const Model__Secret *secret, uint64_t mod);
const Model__Secret *former_secret_with_version(const struct api_cache *cache, const Model__Secret *secret, uint64_t version); /* likewise */

/* The first value after this version that had not been replaced at this time: a former value, `secret` or NULL. */
const Model__Secret *former_secret_successor(const struct api_cache *cache, const Model__Secret *secret, uint64_t version, int64_t time_ms);

/* The value that the last change of `secret` replaced; NULL: there was none, or it is not stored. */
const Model__Secret *former_secret_last(const struct api_cache *cache, const Model__Secret *secret);

/* The record of this value if `secret` was rotated explicitly and no longer has it; else NULL. secret may be NULL. */
const Model__Secret *former_secret_retired(const struct api_cache *cache, const struct keyring *ring, const Model__Secret *secret, const void *value,
                                           size_t len);

/* Whether `secret` was rotated since it last had this value. A value that is no longer stored predates every rotation. */
bool former_secret_predates_rotation(const struct api_cache *cache, const struct keyring *ring, const Model__Secret *secret, const void *value,
                                     size_t len);

size_t former_secret_cost(const Model__Secret *secret);
/* Whether an instance was created with this version. */
bool former_secret_is_in_use(const struct api_cache *cache, const char *project, const char *name, uint64_t version);
/* Adds the present value of a secret that txn replaces or deletes. mod: the revision of its record. */
int former_secret_keep(const struct api_cache *cache, const struct keyring *ring, const struct keyring_key *key, const Model__Secret *secret,
                       uint64_t mod, int64_t now_ms, struct storec_txn *txn, struct err *err);
/* Deletes those that nothing can hold any more, and while `room` is beyond the limits those that no instance has. Takes them off `room`. */
void former_secrets_trim(const struct api_cache *cache, int64_t now_ms, struct secrets_room *room, struct storec_txn *txn);
void former_secrets_forget(const char *project, struct storec_txn *txn);

#endif
