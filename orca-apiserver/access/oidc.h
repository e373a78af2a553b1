/* Single sign-on by OpenID Connect (authorization code flow with PKCE), without I/O.
 *
 * All that a login needs to remember is one random number, which the browser keeps in a cookie: the state, the nonce and the verifier follow from it.
 * So any master can complete a login. Who has logged in gets a token of the cluster, whose text nobody has: sessions, projects, the audit log and
 * revocation work as for others. Threads: pure functions. */
#ifndef ORCA_APISERVER_OIDC_H
#define ORCA_APISERVER_OIDC_H

#include <jansson.h>

#include "common/buf.h"
#include "common/err.h"
#include "orca-apiserver/access/auth.h"

#define OIDC_TEXT 65                              /* 64 characters of hex and a NUL */
#define OIDC_LOGIN_S 600                          /* how long a person may take */
#define OIDC_TOKEN_MS (INT64_C(24) * 3600 * 1000) /* then the provider is asked again */

enum oidc_part { OIDC_STATE, OIDC_NONCE, OIDC_VERIFIER };
void oidc_part(const char *login, enum oidc_part part, char out[OIDC_TEXT]);

/* Where to send the browser. provider: authorization_endpoint and scopes_supported, as its discovery has them. */
void oidc_login_url(const Model__OidcSettings *settings, const json_t *provider, const char *redirect_uri, const char *login, struct buf *to);

struct oidc_user {
  char account[OIDC_TEXT]; /* who it is: a hash of the issuer and the subject */
  char name[64];           /* for a new token: "alice-1a2b3c". People choose most of it, so two may have the same */
  char long_name[64];      /* for a new token, if another account has that name */
  enum api_role role;
};
const char *oidc_groups_claim(const Model__OidcSettings *settings);
/* Checks the claims of an ID token that came from the provider itself. ERR_DENIED: the person is in none of the groups. */
int oidc_check(const Model__OidcSettings *settings, const json_t *claims, const char *login, int64_t now_ms, struct oidc_user *ret, struct err *err);

#endif
