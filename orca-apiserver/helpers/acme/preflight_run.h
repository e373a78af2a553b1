/* Collects the facts of a preflight: asks DNS, and the addresses of the name for a token that the proxies have been given. It blocks, for at most a
 * minute. */
#ifndef ORCA_ACME_PREFLIGHT_RUN_H
#define ORCA_ACME_PREFLIGHT_RUN_H

#include <curl/curl.h>
#include <jansson.h>

#include "common/err.h"

struct preflight_run {
  CURL *curl;
  const json_t *settings; /* "resolver", "nodes" (addresses), "proxies" (networks), "port" (of the cluster's proxies) */
  const char *name, *challenge;
  const json_t *directory; /* of the ACME server */
  /* As in struct acme_io. */
  int (*publish)(void *arg, const char *name, const char *token, const char *key_authorization, struct err *err);
  void *arg;
};

/* Returns the findings, [{"check", "level", "text"}]; level 2 is wrong, and *ret_wrong is the first such text, borrowed from the list, else NULL.
 * NULL: the preflight itself failed. */
json_t *preflight_run(const struct preflight_run *run, const char **ret_wrong, struct err *err);

#endif
