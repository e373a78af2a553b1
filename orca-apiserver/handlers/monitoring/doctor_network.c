#include "orca-apiserver/handlers/monitoring/doctor_network.h"

#include <string.h>

#include "common/bus/pb.h"
#include "orca-apiserver/deploy/network_limits.h"
#include "orca-apiserver/state/records.h"

#define DNS_PORT 53u

static bool takes_dns_port(const Model__ServiceSpec *spec) {
  for (size_t i = 0; i < spec->n_extra_ports; i++) {
    const Model__PortMap *port = spec->extra_ports[i];
    const char *address = PB_STR(port->address);
    uint32_t first = PB_GET(port, host_port, 0), count = PB_GET(port, count, 1);
    if (first <= DNS_PORT && DNS_PORT - first < count && (strcmp(address, "0.0.0.0") == 0 || strcmp(address, "::") == 0))
      return true;
  }
  return false;
}

/* Whether an instance of the service is on a node with a private network. */
static bool is_on_network(const struct api_cache *cache, const Model__Service *service) {
  struct api_records list = api_records_of(cache, API_INSTANCES, service->project, service->name);
  for (const Model__Instance *instance; (instance = api_next(&list));) {
    const Model__Node *node = api_cache_node(cache, PB_STR(instance->node), NULL);
    if (node && PB_GET(node, index, 0))
      return true;
  }
  return false;
}

void doctor_network_check(struct doctor_report *r, const struct api_cache *cache) {
  char names[400];
  struct api_records all = api_records(cache, API_SERVICES);
  for (const Model__Service *service; (service = api_next(&all));) {
    const Model__Revision *revision = api_cache_revision(cache, PB_STR(service->project), PB_STR(service->name), service->revision);
    if (revision && revision->spec && takes_dns_port(revision->spec) && is_on_network(cache, service))
      doctor_add(r, DOCTOR_WRONG, "ports", "publish it on the node's own address: omit the address from `host_ports`",
                 "%s/%s publishes port 53 on all addresses of its node, which conflicts with the container DNS resolver", service->project,
                 service->name);
  }
  size_t outside = api_network_outside(cache, api_cache_cluster(cache, NULL), names, sizeof names);
  if (outside)
    doctor_add(r, DOCTOR_WARNING, "network", "restart them with `orcactl restart`",
               "%zu services have addresses from a previous [overlay] subnet and cannot reach other nodes: %s", outside, names);
}
