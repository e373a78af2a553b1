/* The codes and cookies of the team login. A ticket refers to a web UI session, and is encrypted for one origin under a key derived from the master
 * key. Nothing is stored, so every master accepts it, and it ends with its session. The API accepts no ticket. Threads: the loop's. */
#ifndef ORCA_APISERVER_TEAM_VISITOR_TICKET_H
#define ORCA_APISERVER_TEAM_VISITOR_TICKET_H

#include "orca-apiserver/access/auth.h"
#include "orca-apiserver/access/keyring.h"
#include "proto/node.pb-c.h"

#define VISITOR_CODE_MS INT64_C(60000)

struct ticket_issuer {
  const struct api_cache *cache;
  const struct keyring *keyring;
  int64_t now_ms;
};

/* Returns a code that only the holder of the challenge's verifier can redeem, or NULL. `who` must have a session. The caller frees the code. */
char *visitor_code_new(const struct ticket_issuer *issuer, const struct api_principal *who, const char *origin, const char *path,
                       const char *challenge, struct err *err);

/* Checks a cookie or redeems a code. Returns the result without `login_url`, for pb_free(), or NULL if this master cannot decide. */
Node__Visitor *visitor_check(const struct ticket_issuer *issuer, const Node__CheckVisitor *check, struct err *err);

#endif
