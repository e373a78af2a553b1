/* Sessions of the web page. The text of one is an expiry time and an HMAC of it and of a token's hash, under the cluster's master key. Nothing is
 * stored at a login, so every master accepts it. It ends with its token, when the master key is replaced, and when the token's record lists its
 * expiry as ended. Threads: the loop's. */
#ifndef ORCA_APISERVER_SESSION_H
#define ORCA_APISERVER_SESSION_H

#include "orca-apiserver/access/auth.h"
#include "orca-apiserver/access/keyring.h"

#define SESSION_TEXT_MAX 96
#define SESSION_MS (INT64_C(7) * 24 * 3600 * 1000)
#define SESSION_LINK_MS (INT64_C(10) * 60 * 1000)
#define SESSIONS_ENDED_MAX 64 /* of a token; with one more, all sessions up to the oldest of them end */

/* A session of the principal's token. -1: the token is gone, or there is no master key. */
int session_make(const struct api_cache *cache, const struct keyring *ring, const struct api_principal *who, int64_t expires_ms,
                 char out[SESSION_TEXT_MAX], struct err *err);
/* False: not a session of this cluster, or it or its token has expired. */
bool session_check(const struct api_cache *cache, const struct keyring *ring, const char *text, size_t len, int64_t now_ms,
                   struct api_principal *ret);

/* The code of a link that logs in. It has the form of a session that begins now, and is used up by ending that one. */
int session_link_make(const struct api_cache *cache, const struct keyring *ring, const struct api_principal *who, int64_t now_ms,
                      char out[SESSION_TEXT_MAX], struct err *err);
/* Like session_check(); false also after SESSION_LINK_MS. */
bool session_link_check(const struct api_cache *cache, const struct keyring *ring, const char *text, int64_t now_ms, struct api_principal *ret);

bool session_has_ended(const Model__Token *token, int64_t expires_ms); /* false for 0, which is no session */
/* Writes the token's ended sessions with one more, which has not ended yet. Returns their number. */
size_t session_end(const Model__Token *token, int64_t expires_ms, int64_t out[SESSIONS_ENDED_MAX]);

/* Finds a cookie in a Cookie header (RFC 6265, section 4.2). Returns its value, which ends after *len bytes, or NULL. */
const char *session_cookie(const char *header, const char *name, size_t *len);

#endif
