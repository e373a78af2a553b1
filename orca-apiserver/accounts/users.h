/* User accounts. A user is a token record with credentials instead of a text, so it has a token's role, projects, sessions and revocation. Functions
 * that change a record need a copy that owns its fields. Threads: pure functions of the cache, except for random numbers. */
#ifndef ORCA_APISERVER_USERS_H
#define ORCA_APISERVER_USERS_H

#include "orca-apiserver/access/tokens.h"

#define USER_NAME_MAX 32
#define USER_TOKENS_MAX 32
#define USER_DEVICE_TOKEN_LEN 64
#define USER_RECENT_LOGIN_MS (INT64_C(15) * 60 * 1000)

/* These return NULL if there is no such user. */
const Model__Token *user_find(const struct api_cache *cache, const char *name, uint64_t *mod);
const Model__Token *user_by_invitation(const struct api_cache *cache, const char *code, int64_t now_ms);
/* The user or single sign-on record of a session or personal token. */
const Model__Token *user_of(const struct api_cache *cache, const struct api_principal *who);

bool users_can_log_in(const struct api_cache *cache); /* at least one has credentials */

int user_check_name(const struct api_cache *cache, const char *name, struct err *err);
/* Whether an admin may grant this user's permissions. */
int user_check_manager(const Model__Token *admin, const Model__Token *user, struct err *err);

/* Gives the record a new identity without credentials, which invalidates its sessions and device tokens. */
int user_reset(Model__Token *user, struct err *err);
void user_end_sessions(Model__Token *user, int64_t now_ms);
/* Records a login, and returns the expiration time of its session. */
int64_t user_record_login(Model__Token *user, int64_t now_ms);
bool user_login_is_recent(const struct api_principal *who, int64_t now_ms);

/* Identifies browsers in which the user has logged in (login_limit.h). It grants no access. */
void user_device_token(const Model__Token *user, char out[USER_DEVICE_TOKEN_LEN + 1]);
bool user_knows_device(const Model__Token *user, const char *device_token);

#endif
