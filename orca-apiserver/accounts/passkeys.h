/* A user's passkeys, and the WebAuthn checks that need cluster state. orca-credential checks authenticator data and signatures.
 * Threads: pure functions. */
#ifndef ORCA_APISERVER_PASSKEYS_H
#define ORCA_APISERVER_PASSKEYS_H

#include <jansson.h>

#include "orca-apiserver/access/keyring.h"
#include "orca-apiserver/state/cache.h"

#define PASSKEYS_MAX 10
#define PASSKEY_TAG_LEN 16

struct passkey_ceremony {
  const char *type; /* "webauthn.create" or "webauthn.get" */
  const char *origin;
  const struct keyring_key *key;
  int64_t now_ms;
};

/* Checks base64 client data (WebAuthn, sections 7.1 and 7.2), and returns the issue time of its challenge. */
int passkey_check_client_data(const struct passkey_ceremony *expected, const char *client_data, int64_t *ret_ms, struct err *err);
/* Returns the relying party ID for an origin as a new JSON string. */
json_t *passkey_hostname(const char *origin);

/* id: a credential ID in base64. Both return NULL if it is unknown. */
Model__Passkey *passkey_find(const Model__User *user, const char *id);
const Model__Token *passkey_owner(const struct api_cache *cache, const char *id);
/* A short identifier for URLs. */
void passkey_tag(const Model__Passkey *passkey, char out[PASSKEY_TAG_LEN + 1]);

/* registration: the client's request. checked: the result of orca-credential. */
int passkey_add(Model__User *user, const json_t *registration, const json_t *checked, const char *origin, int64_t now_ms, struct err *err);
int passkey_remove(Model__User *user, const char *tag, struct err *err);
/* Records a verified assertion. Rejects a replayed challenge, and the counter of a cloned authenticator. */
int passkey_use(Model__User *user, Model__Passkey *passkey, int64_t challenge_ms, uint32_t sign_count, int64_t now_ms, struct err *err);

#endif
