/* How auth = "team" is stored, and the constants that masters and proxies share for it.
 *
 * Earlier releases ignore ProxyRules.auth. So `forward_auth` is stored as TEAM_AUTH_MARKER, followed by the service's own URL if it has one. An
 * earlier proxy cannot resolve that host and returns 503, whichever master sends it the route. Threads: pure functions. */
#ifndef ORCA_COMMON_SPEC_TEAM_AUTH_H
#define ORCA_COMMON_SPEC_TEAM_AUTH_H

#include "common/string_match.h"
#include "proto/model.pb-c.h"

#define TEAM_AUTH_MARKER "http://team-login.orca.invalid/"
#define TEAM_CALLBACK_PATH "/.orca/team-login"
#define TEAM_ORIGIN_MAX 272   /* bytes of "https://HOST:PORT" with its NUL */
#define TEAM_PATH_MAX 2048    /* bytes of the path and query that a login returns to, with their NUL */
#define TEAM_TICKET_MAX 4608  /* bytes of a code or cookie with its NUL */
#define TEAM_CHALLENGE_LEN 64 /* hex digits of a login's random verifier, and of its SHA-256, the challenge */
#define TEAM_SLOT_LEN 2       /* leading digits of the challenge that name the verifier's cookie, so that tabs can log in concurrently */

/* rules may be NULL. */
static inline bool team_auth_is_on(const Model__ProxyRules *rules) {
  return rules && rules->forward_auth && starts_with(rules->forward_auth, TEAM_AUTH_MARKER);
}

/* Returns `forward_auth` as the user wrote it, or NULL. rules may be NULL. */
static inline const char *forward_auth_url(const Model__ProxyRules *rules) {
  if (!team_auth_is_on(rules))
    return rules ? rules->forward_auth : NULL;

  const char *own = rules->forward_auth + strlen(TEAM_AUTH_MARKER);
  return *own ? own : NULL;
}

/* spec may be NULL. */
static inline bool team_auth_covers_previews(const Model__ServiceSpec *spec) {
  return spec && spec->preview && spec->preview->auth == MODEL__PROXY_AUTH__PROXY_AUTH_TEAM;
}

/* Creates *rules if it is NULL. */
void team_auth_turn_on(Model__ProxyRules **rules);
/* Returns the key that makes the service's `port` reachable from other machines without the login, or NULL. */
const char *team_auth_bypass(const Model__ServiceSpec *spec);

#endif
