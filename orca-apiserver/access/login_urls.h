/* Where the team login sends a browser: to the web UI, and back to the service. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_LOGIN_URLS_H
#define ORCA_APISERVER_LOGIN_URLS_H

#include "common/spec/node_config.h"
#include "common/spec/team_auth.h"
#include "orca-apiserver/state/cache.h"

struct return_url {
  bool https;
  unsigned port;
  char host[256];
  char origin[TEAM_ORIGIN_MAX];
  const char *path; /* with the query; borrowed from the text */
};

/* Accepts only the form that proxies write: a lowercase host, no user information, no default port, and a path of printable ASCII. */
bool return_url_parse(const char *text, struct return_url *ret);
/* Returns whether the URL has one of the service's domains, and a port of the proxies. */
bool return_url_is_of_service(const struct api_cache *cache, const struct node_config *node, const struct return_url *url,
                              const Model__Service *service);

/* Returns https://orca.DOMAIN if browsers can use it, or NULL. The caller frees it. */
char *login_domain_url(const struct api_cache *cache, const struct node_config *node);
/* Returns the web UI's origin: its domain, or else an address of this master. The caller frees it. */
char *team_login_url(const struct api_cache *cache, const struct node_config *node);

#endif
