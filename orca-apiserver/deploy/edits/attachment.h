/* Decides which variable of which service connects it to a database. Threads: pure functions of the cache and keyring. */
#ifndef ORCA_APISERVER_DEPLOY_EDITS_ATTACHMENT_H
#define ORCA_APISERVER_DEPLOY_EDITS_ATTACHMENT_H

#include <jansson.h>

#include "common/spec/engines/connection.h"
#include "orca-apiserver/access/keyring.h"
#include "orca-apiserver/state/cache.h"

struct attachment_request {
  const char *project, *database;
  const char *service;  /* a service or job of the same project */
  const char *variable; /* NULL: the engine's usual one */
  bool only;            /* a service with `inherit` gets the variable itself, instead of its parent */
  bool replace;         /* another value of the variable may be replaced */
};

struct attachment {
  struct connection connection; /* with the chosen variable */
  char service[64];             /* that gets the variable */
  json_t *deploy;               /* the body of POST /deploy; NULL: the service already has the value */
};

/* Release the result with attachment_fini(), also after a failure. */
int attachment_plan(const struct api_cache *cache, const struct keyring *ring, const struct attachment_request *request, struct attachment *ret,
                    struct err *err);
void attachment_fini(struct attachment *attachment);

#endif
