#include "orca-apiserver/gateway/public_url.h"

#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/spec/spec.h"
#include "orca-apiserver/access/site_certs.h"

char *public_url_format(const char *domain, const char *route, unsigned port, bool https) {
  char of_port[8] = "";
  if (port != (https ? 443 : 80))
    snprintf(of_port, sizeof of_port, ":%u", port);
  return xasprintf("%s://%s%s%.*s", https ? "https" : "http", domain, of_port, (int)strcspn(route, "*"), route);
}

unsigned public_url_port(const struct api_cache *cache, const struct node_config *node, bool https) {
  const Model__ClusterSpec *cluster = api_cache_cluster(cache, NULL);
  if (https)
    return cluster && cluster->has_https_port ? cluster->https_port : node->port_https;
  return cluster && cluster->has_http_port ? cluster->http_port : node->port_http;
}

char *public_url(const struct api_cache *cache, const Model__ServiceSpec *spec, const struct node_config *node) {
  static const struct node_config standard = {.port_http = 80, .port_https = 443};
  for (size_t i = 0; i < spec->n_domains; i++) {
    char domain[SPEC_DOMAIN_MAX], served_by[SITE_NAME_MAX];
    if (!spec_domain_ascii(spec->domains[i], domain) || *domain == '*')
      continue;

    bool https = spec->tls_cert || site_cert_serving(cache, domain, served_by) || !site_cert_not_ordered(cache, domain);
    char *url = public_url_format(domain, spec->n_routes ? spec->routes[0] : "/", public_url_port(cache, node ? node : &standard, https), https);
    if (url[strlen(url) - 1] == '/')
      url[strlen(url) - 1] = 0;
    return url;
  }
  return NULL;
}
