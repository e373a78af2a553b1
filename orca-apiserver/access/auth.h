/* Authentication and authorization.
 *
 * Tokens are stored as SHA-256 of their text and compared in constant time. A role is a set of permissions. For a token that is limited to projects,
 * other projects don't exist. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_AUTH_H
#define ORCA_APISERVER_AUTH_H

#include <stdbool.h>
#include <stdint.h>

#include "orca-apiserver/state/cache.h"

/* The permission that a route needs. 0 is invalid: routes.c doesn't compile with it. */
enum api_permission {
  API_PERM_OPEN = 1,
  API_PERM_SIGNED, /* without a token: the handler checks the signature of the raw body before it reads anything in it */
  API_PERM_LOGIN,  /* ignores tokens and cookies: the handler checks the credentials in the body */
  API_PERM_METRICS,
  API_PERM_JOIN,
  API_PERM_VIEW,
  API_PERM_ACCOUNT, /* changes only the caller's own account */
  API_PERM_OPERATE,
  API_PERM_DEPLOY,
  API_PERM_ADMIN,
  API_PERM_END
};
/* NODE: a token that machines join with; it may do nothing else. */
enum api_role { API_ROLE_NONE, API_ROLE_NODE, API_ROLE_VIEWER, API_ROLE_DEPLOYER, API_ROLE_ADMIN };

#define API_TOKEN_MAX 256 /* characters of a token's text */

struct api_principal {
  enum api_role role;
  bool local;        /* connected over loopback and not through a proxy */
  char token_id[64]; /* "": no token. The token is looked up at each use, so that revocation takes effect at once */
  char name[64];     /* for history: of the token, or of the owner of a personal token */
  bool is_user;      /* a user account or a personal token */
  uint8_t hash[8];   /* the start of its hash: detects another token with the same name */
  uint64_t scope;    /* hash of its role and projects: detects changed rights */
  char project[64];  /* without a token: the only project that it sees, with its previews; "": all */
  bool declared;     /* declared in cluster.toml, with a text that a person chose */
  int64_t session;   /* of the web page, by its expiry in ms; 0: the request has the token itself */
};

/* For what the apiserver does by itself. name: for events and the audit log. */
struct api_principal api_principal_of_cluster(const char *name); /* an admin of all projects */
struct api_principal api_principal_of_project(const char *name, enum api_role role, const char *project);

const char *api_principal_noun(const struct api_principal *who); /* "user" or "token", for messages */

enum api_role api_role_from_text(const char *role);
const char *api_role_text(enum api_role role);              /* "none" where it is none */
enum api_role api_role_for(enum api_permission permission); /* the lowest role with the permission */
/* authorization: the header's value, or NULL. False: no valid token. */
bool api_auth_check(const struct api_cache *cache, const char *authorization, int64_t now_ms, struct api_principal *ret);
/* The rights of a token. False: it has expired, or has no role. */
bool api_auth_principal(const Model__Token *token, int64_t now_ms, struct api_principal *ret);
const Model__Token *api_auth_token(const struct api_cache *cache,
                                   const struct api_principal *who); /* NULL: no token, or it was revoked or its rights have changed */
bool api_auth_allows(const struct api_principal *who, enum api_permission permission);
/* The project that a preview is a copy of; the project itself when it is no preview. Who may use the one may use the other. */
const char *api_project_origin(const struct api_cache *cache, const char *project);
bool api_auth_sees(const struct api_cache *cache, const struct api_principal *who, const char *project);
bool api_auth_is_limited(const struct api_cache *cache, const struct api_principal *who);       /* limited to some projects, or no longer valid */
bool api_auth_is_cluster_admin(const struct api_cache *cache, const struct api_principal *who); /* an admin of all projects */

bool api_auth_is_known(const struct api_cache *cache, const struct api_principal *who,
                       int64_t now_ms); /* the token still exists, with the same rights, and has not expired */
/* Gives `who` the role and projects that its token has now. False: the token was deleted or replaced, or has expired. */
bool api_auth_renew(const struct api_cache *cache, int64_t now_ms, struct api_principal *who);

#endif
