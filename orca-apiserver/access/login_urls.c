#include "orca-apiserver/access/login_urls.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/spec/spec.h"
#include "orca-apiserver/access/api_addresses.h"
#include "orca-apiserver/access/site_certs.h"
#include "orca-apiserver/state/records.h"
#include "orca-apiserver/state/route_claims.h"

static unsigned default_port(bool https) {
  return https ? 443 : 80;
}

static unsigned proxy_port(const Model__ClusterSpec *cluster, const struct node_config *node, bool https) {
  if (https)
    return PB_GET(cluster, https_port, node->port_https);
  return PB_GET(cluster, http_port, node->port_http);
}

static char *format_origin(bool https, const char *host, unsigned port) {
  const char *scheme = https ? "https" : "http";
  AUTO_FREE char *name = strchr(host, ':') ? xasprintf("[%s]", host) : xstrdup(host);
  return port == default_port(https) ? xasprintf("%s://%s", scheme, name) : xasprintf("%s://%s:%u", scheme, name, port);
}

bool return_url_parse(const char *text, struct return_url *ret) {
  struct return_url url = {.https = starts_with(text, "https://")};
  if (!url.https && !starts_with(text, "http://"))
    return false;

  const char *host = text + strlen(url.https ? "https://" : "http://");
  size_t host_len = strspn(host, "abcdefghijklmnopqrstuvwxyz0123456789.-_");
  unsigned long port = host[host_len] == ':' ? strtoul(host + host_len + 1, NULL, 10) : default_port(url.https);
  if (!host_len || host_len >= sizeof url.host || !port || port > UINT16_MAX)
    return false;
  memcpy(url.host, host, host_len);
  url.port = (unsigned)port;

  /* A browser might read any other spelling as another origin. */
  AUTO_FREE char *origin = format_origin(url.https, url.host, url.port);
  if (!starts_with(text, origin))
    return false;
  snprintf(url.origin, sizeof url.origin, "%s", origin);

  url.path = text + strlen(origin);
  if (*url.path != '/' || strlen(url.path) >= TEAM_PATH_MAX)
    return false;
  for (const char *c = url.path; *c; c++)
    if (*c <= ' ' || *c > '~')
      return false;

  *ret = url;
  return true;
}

bool return_url_is_of_service(const struct api_cache *cache, const struct node_config *node, const struct return_url *url,
                              const Model__Service *service) {
  /* Another port could be a node port of another project. The default port may be forwarded by a router or load balancer. */
  if (url->port != default_port(url->https) && url->port != proxy_port(api_settings(cache), node, url->https))
    return false;

  struct api_smap routes = {0};
  service_add_routes(cache, service, &routes);

  bool found = false;
  for (size_t i = 0; i < routes.count && !found; i++) {
    AUTO_FREE char *domain = xstrndup(routes.list[i].key, strcspn(routes.list[i].key, "/"));
    found = starts_with(domain, "*.") ? ends_with(url->host, domain + 1) : strcmp(url->host, domain) == 0;
  }
  api_smap_clear(&routes, NULL);
  return found;
}

/* Returns the origin at which [api] listen serves this address, or NULL. */
static char *listener_origin(const struct api_cache *cache, const char *address) {
  size_t count;
  AUTO_FREE char **listeners = api_addresses(cache, &count);

  for (size_t i = 0; address && i < count; i++) {
    char host[64];
    if (!spec_listen_host(listeners[i], host, sizeof host))
      continue;
    if (strcmp(host, address) == 0 || strcmp(host, "0.0.0.0") == 0 || strcmp(host, "::") == 0)
      return format_origin(true, address, (unsigned)strtoul(strrchr(listeners[i], ':') + 1, NULL, 10));
  }
  return NULL;
}

char *login_domain_url(const struct api_cache *cache, const struct node_config *node) {
  const Model__ClusterSpec *cluster = api_settings(cache);
  char domain[SPEC_DOMAIN_MAX], served_by[SITE_NAME_MAX];
  if (!spec_api_domain(cluster, domain))
    return NULL;

  if (site_cert_serving(cache, domain, served_by))
    return format_origin(true, domain, proxy_port(cluster, node, true));
  if (cluster->n_trusted_proxies) /* a load balancer terminates TLS */
    return format_origin(true, domain, default_port(true));
  return NULL;
}

char *team_login_url(const struct api_cache *cache, const struct node_config *node) {
  const Model__Master *master = api_record(cache, API_MASTERS, node->name, NULL);
  char *origin = login_domain_url(cache, node);
  if (!origin && master)
    origin = listener_origin(cache, master->public_address);
  if (!origin)
    origin = listener_origin(cache, node->address);
  return origin ? origin : format_origin(false, node_api_address(node->address), node->port_api);
}
