#include "orca-proxy/dns/dns_compose.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/bus/pb.h"
#include "common/spec/spec_networks.h"

const Model__Endpoint *dns_compose_instance_at(const Node__Route *route, size_t index) {
  if (index >= route->n_endpoints + route->n_starting)
    return NULL;
  return index < route->n_endpoints ? route->endpoints[index] : route->starting[index - route->n_endpoints];
}

const Model__Endpoint *dns_compose_instance(const Node__Route *route, size_t number) {
  const Model__Endpoint *instance;

  for (size_t i = 0; number && (instance = dns_compose_instance_at(route, i)); i++)
    if (instance->replica == number)
      return instance;
  return NULL;
}

size_t dns_compose_cut_number(char *name) {
  char *dash = strrchr(name, '-'), *end;
  if (!dash || dash[1] < '1' || dash[1] > '9')
    return 0;

  size_t number = strtoul(dash + 1, &end, 10);
  if (*end)
    return 0;

  *dash = 0;
  return number;
}

bool dns_compose_names_own_project(const Node__Route *route) {
  const char *name = PB_STR(route->compose->name);
  for (const char *project = PB_STR(route->project); *project; project++, name++)
    if (*name != *project && !(*name == '_' && *project == '-'))
      return false;
  return *name == '-';
}

/* in_cluster: see spec_networks.h. */
static bool is_network(const char *in_cluster, const char *project, const char *written) {
  if (*in_cluster == '.')
    return strcmp(in_cluster + 1, written) == 0;
  if (strcmp(written, "default") == 0 || strcmp(written, project) == 0)
    return strcmp(in_cluster, project) == 0;

  size_t len = strlen(project);
  return strncmp(in_cluster, project, len) == 0 && in_cluster[len] == '.' && strcmp(in_cluster + len + 1, written) == 0;
}

static bool is_on(const Model__Network *client, const char *project, const char *written) {
  const char *member;
  for (size_t i = 0; (member = network_member(client, i)); i++)
    if (is_network(member, project, written))
      return true;
  return false;
}

const char *dns_compose_network(const Node__Route *route, const Model__Network *client, const char *wanted) {
  for (size_t i = 0; i < route->compose->n_networks; i++) {
    const Model__Pair *network = route->compose->networks[i];
    if (wanted && strcasecmp(PB_STR(network->value), wanted) != 0)
      continue;
    if (!client || is_on(client, PB_STR(route->project), PB_STR(network->key)))
      return network->value;
  }
  return NULL;
}
