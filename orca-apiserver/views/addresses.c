#include "orca-apiserver/views/addresses.h"

#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/spec/spec.h"
#include "orca-apiserver/access/site_certs.h"
#include "orca-apiserver/gateway/public_url.h"
#include "orca-apiserver/state/records.h"

static void domain_json(const char *domain, const char *route, unsigned port, bool https, struct api_json *json) {
  AUTO_FREE char *url = public_url_format(domain, route, port, https);
  api_json_str(json, NULL, url);
}

static void port_json(const char *address, const Model__PortMap *port, struct api_json *json) {
  char text[128], last[16] = "";
  if (PB_GET(port, count, 1) > 1)
    snprintf(last, sizeof last, "-%u", port->host_port + port->count - 1);
  snprintf(text, sizeof text, strchr(address, ':') ? "[%s]:%u%s%s" : "%s:%u%s%s", address, port->host_port, last,
           port->protocol == MODEL__PROTOCOL__UDP ? "/udp" : "");
  api_json_str(json, NULL, text);
}

static void host_port_json(const struct api_cache *cache, const Model__ServiceSpec *spec, const Model__PortMap *port, struct api_json *json) {
  struct api_records list = api_records_of(cache, API_INSTANCES, spec->project, spec->name);
  for (const Model__Instance *instance; (instance = api_next(&list));) {
    const Model__Node *node = api_cache_node(cache, PB_STR(instance->node), NULL);
    if (node && !instance->job && instance->desired == MODEL__DESIRED__DESIRED_RUN)
      port_json(port->address && strcmp(port->address, "0.0.0.0") != 0 ? port->address : PB_STR(node->address), port, json);
  }
}

/* Every node has these ports: this one stands for all. */
static void node_ports_json(const Model__ServiceSpec *spec, const struct node_config *node, unsigned http_port, unsigned https_port,
                            struct api_json *json) {
  const char *address = *PB_STR(node->public_address) ? node->public_address : PB_STR(node->address);
  char host[80];
  Model__PortMap port;
  snprintf(host, sizeof host, strchr(address, ':') ? "[%.64s]" : "%.64s", address);
  for (size_t i = 0; spec_proxied_port(spec, i, &port); i++)
    if (port.protocol == MODEL__PROTOCOL__TCP && (port.host_port == http_port || port.host_port == https_port))
      domain_json(host, "/", port.host_port, port.host_port == https_port, json);
    else
      port_json(address, &port, json);
}

static bool is_https(const struct api_cache *cache, const char *domain) {
  char ascii[SPEC_DOMAIN_MAX];
  const Model__Certificate *cert = spec_domain_ascii(domain, ascii) ? site_cert_get(cache, ascii, NULL) : NULL;
  return cert && cert->chain_pem.len;
}

static void domains_json(const struct api_cache *cache, const Model__ServiceSpec *spec, const struct node_config *node, bool all_routes,
                         struct api_json *json) {
  for (size_t i = 0; spec && i < spec->n_domains; i++) {
    bool https = is_https(cache, spec->domains[i]);
    for (size_t k = 0; k < (all_routes && spec->n_routes ? spec->n_routes : 1); k++)
      domain_json(spec->domains[i], spec->n_routes ? spec->routes[k] : "/", public_url_port(cache, node, https), https, json);
  }
}

void api_urls_json(const struct api_cache *cache, const Model__ServiceSpec *spec, const struct node_config *node, struct api_json *json) {
  api_json_array(json, "urls");
  domains_json(cache, spec, node, false, json);
  api_json_array_end(json);
}

void api_addresses_json(const struct api_cache *cache, const Model__ServiceSpec *spec, const struct node_config *node, struct api_json *json) {
  api_json_array(json, "addresses");
  domains_json(cache, spec, node, true, json);
  if (spec)
    node_ports_json(spec, node, public_url_port(cache, node, false), public_url_port(cache, node, true), json);
  if (spec && PB_GET(spec, host_port, 0)) {
    Model__PortMap port = MODEL__PORT_MAP__INIT;
    PB_SET(&port, host_port, spec->host_port);
    host_port_json(cache, spec, &port, json);
  }
  for (size_t i = 0; spec && i < spec->n_extra_ports; i++)
    host_port_json(cache, spec, spec->extra_ports[i], json);
  api_json_array_end(json);
}
