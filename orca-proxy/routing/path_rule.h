/* Redirects and rewrites: "/old/" and a star to "/new/" and a star, also with https://HOST before them. Threads: pure functions. */
#ifndef ORCA_PROXY_PATH_RULE_H
#define ORCA_PROXY_PATH_RULE_H

#include <stdbool.h>
#include <stddef.h>

#include "orca-proxy/http/head.h"

struct path_rule {
  struct span scheme, host; /* of `from`; empty: any */
  struct span path, to;     /* without their stars */
  bool any_rest, keeps_rest;
  unsigned status;
};

/* The texts are borrowed. */
struct path_rule path_rule_make(const char *from, const char *to, unsigned status);
/* Writes where the request leads; query: with its '?', or empty; it is left out when `to` has one. Returns the length; 0: the rule is not for this
 * request, or there is no room. */
size_t path_rule_apply(const struct path_rule *r, bool https, const char *host, struct span path, struct span query, char *out, size_t size);

#endif
