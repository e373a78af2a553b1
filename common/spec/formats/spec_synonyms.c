/* Keys of Docker Compose and other systems: read as ours where they mean the same, else answered with what to write. */
#include "common/spec/spec_table.h"

#include <string.h>

struct spec_synonym {
  const char *table; /* its heading; a [[job]] is read by the rows of [[service]] */
  const char *key;
  const char *same;   /* our key, when the value means the same there */
  const char *advice; /* else what to write; it follows "unknown key: " */
  bool off;           /* false says what holds anyway */
};

#define SERVICE "[[service]]"
#define SIDECAR "[[service.containers]]"
#define OF_THE_NETWORK "set it in [[service]], because the containers in an instance share a network namespace"
#define NO_NEED "remove it; "

static const struct spec_synonym synonyms[] = {
    {.table = SERVICE, .key = "cmd", .same = "command"},
    {.table = SERVICE, .key = "args", .same = "command"},
    {.table = SERVICE, .key = "environment", .same = "env"},
    {.table = SERVICE, .key = "envs", .same = "env"},
    {.table = SERVICE, .key = "restart_policy", .same = "restart"},
    {.table = SERVICE, .key = "pull_policy", .same = "pull"},
    {.table = SERVICE, .key = "image_pull_policy", .same = "pull"},
    {.table = SERVICE, .key = "working_dir", .same = "workdir"},
    {.table = SERVICE, .key = "stop_grace_period", .same = "stop_grace"},
    {.table = SERVICE, .key = "stop_timeout", .same = "stop_grace"},
    {.table = SERVICE, .key = "cap_add", .same = "caps"},
    {.table = SERVICE, .key = "capabilities", .same = "caps"},
    {.table = SERVICE, .key = "scale_to", .same = "replicas"},
    {.table = SERVICE, .key = "instances", .same = "replicas"},
    {.table = SERVICE, .key = "hosts", .same = "domains"},
    {.table = SERVICE, .key = "hostnames", .same = "domains"},
    {.table = SERVICE, .key = "network_aliases", .same = "aliases"},
    {.table = SERVICE, .key = "liveness_probe", .same = "liveness"},
    {.table = SERVICE, .key = "readiness_probe", .same = "readiness"},
    {.table = SERVICE, .key = "startup_probe", .same = "startup"},
    {.table = SERVICE, .key = "auth", .advice = "set auth = \"team\" in [service.proxy], or in [service.preview] to protect only previews"},
    {.table = SERVICE,
     .key = "ports",
     .advice = "use `port` and `domain` for HTTP, or host_ports = [\"HOST:CONTAINER\"] to publish a port on the node"},
    {.table = SERVICE, .key = "publish", .advice = "use host_ports = [\"HOST:CONTAINER\"]"},
    {.table = SERVICE, .key = "expose", .advice = NO_NEED "services in a project can reach each other on every port, and `port` sets the main port"},
    {.table = SERVICE, .key = "links", .advice = NO_NEED "services in a project can reach each other by name"},
    {.table = SERVICE, .key = "container_name", .advice = NO_NEED "the service is reachable by its `name` and `aliases`"},
    {.table = SERVICE, .key = "host", .advice = "use `domain` to route requests, or `placement.node` to select a node"},
    {.table = SERVICE,
     .key = "healthcheck",
     .advice = "use health = \"/path\" for HTTP, or [service.liveness] with exec = [\"program\", \"argument\"]"},
    {.table = SERVICE, .key = "env_file", .advice = "set the variables in [service.env], or import the file with `orcactl secrets import`"},
    {.table = SERVICE, .key = "secrets", .advice = "use env = { NAME = \"${secrets.NAME}\" }, or secret_files = [\"NAME\"]"},
    {.table = SERVICE, .key = "configs", .advice = "use mounts = [\"./FILE:/TARGET:ro\"]"},
    {.table = SERVICE, .key = "network_mode", .advice = "use network = \"host\" for host networking"},
    {.table = SERVICE, .key = "mem_limit", .advice = "use resources = { memory = \"512Mi\" }"},
    {.table = SERVICE, .key = "mem_reservation", .advice = "use resources = { memory_request = \"256Mi\" }"},
    {.table = SERVICE, .key = "cpus", .advice = "use resources = { cpu = 0.5 }"},
    {.table = SERVICE, .key = "pids_limit", .advice = "use resources = { pids = 100 }"},
    {.table = SERVICE, .key = "logging", .advice = "use [logs] in cluster.toml"},
    {.table = SERVICE, .key = "profiles", .advice = "set replicas = 0 and start the service with `orcactl scale`, or use a [[job]]"},
    {.table = SERVICE, .key = "cron", .advice = "cron expressions go in the `schedule` key of a [[job]]"},
    {.table = SERVICE, .key = "memswap_limit", .advice = "use resources = { memory = \"512Mi\", memory_swap = \"1Gi\" }"},
    {.table = SERVICE, .key = "mem_swappiness", .advice = "use resources = { swappiness = 0 }"},
    {.table = SIDECAR, .key = "cap_add", .same = "caps"},
    {.table = SIDECAR, .key = "working_dir", .same = "workdir"},
    {.table = SIDECAR, .key = "hostname", .advice = OF_THE_NETWORK},
    {.table = SIDECAR, .key = "domainname", .advice = OF_THE_NETWORK},
    {.table = SIDECAR, .key = "extra_hosts", .advice = OF_THE_NETWORK},
    {.table = SIDECAR, .key = "dns", .advice = OF_THE_NETWORK},
    {.table = SIDECAR, .key = "dns_search", .advice = OF_THE_NETWORK},
    {.table = SIDECAR, .key = "dns_opt", .advice = OF_THE_NETWORK},
    {.table = SIDECAR, .key = "mac_address", .advice = OF_THE_NETWORK},
    {.table = "[service.deploy]", .key = "replicas", .advice = "use `replicas` in [[service]]"},
    {.table = "[service.deploy]", .key = "resources", .advice = "use [service.resources]"},
    {.table = "[service.deploy]", .key = "placement", .advice = "use [service.placement]"},
    {.table = "[service.deploy]", .key = "restart_policy", .advice = "use `restart` in [[service]]"},
    {.table = "[service.deploy]", .key = "update_config", .advice = "use `max_surge` and `max_unavailable`"},
    {.table = "[service.resources]", .key = "limits", .advice = "use `memory`, `cpu` and `pids` here"},
    {.table = "[service.resources]", .key = "reservations", .advice = "use `memory_request`"},
    {.table = "[service.resources]", .key = "cpus", .same = "cpu"},
    {.table = "[service.resources]", .key = "memory_limit", .same = "memory"},
    {.table = "[service.resources]", .key = "cpu_limit", .same = "cpu"},
    {.table = "[service.placement]", .key = "requires_gpu", .advice = "use resources = { gpu = { count = 1 } }", .off = true},
    {.table = "[service.placement]", .key = "constraints", .advice = "use `labels`, or `node`"},
    {.table = "[service.placement]", .key = "node_labels", .same = "labels"},
    {.table = "[[service.volumes]]", .key = "path", .same = "target"},
    {.table = "[[service.volumes]]", .key = "mount", .same = "target"},
    {.table = "[[service.volumes]]", .key = "name", .same = "source"},
    {.table = "[[service.mounts]]", .key = "path", .same = "target"},
    {.table = "[[service.mounts]]", .key = "type", .advice = NO_NEED "use `mounts` for paths and `volumes` for named volumes"},
    {.table = "service.toml", .key = "services", .advice = "add a [[service]] table with a `name` for each service"},
    {.table = "service.toml", .key = "version", .advice = NO_NEED "the format has no version"},
    {.table = "service.toml", .key = "volumes", .advice = NO_NEED "volumes are declared in each service and created on demand"},
    {.table = "service.toml",
     .key = "networks",
     .advice = NO_NEED "each project has its own network, and [[network]] in cluster.toml declares shared networks"},
    {.table = "service.toml", .key = "secrets", .advice = "secrets are set with `orcactl secrets set`"},
    {.table = "[cluster]", .key = "api_bind", .advice = "use [api] listen = [\"ADDRESS:6880\"]"},
    {.table = "[cluster]", .key = "api_port", .advice = "use [ports] api in node.toml; 6880 is the default"},
    {.table = "[cluster]", .key = "acme_email", .advice = "use [acme] email"},
    {.table = "[cluster]", .key = "api_tokens", .advice = "add a [[token]] table with a `role` for each token"},
    {.table = "[cluster]", .key = "network", .advice = "the private network is set up automatically; use [overlay] to customize it"},
    {.table = "cluster.toml",
     .key = "deploy",
     .advice = "use [service.deploy] in service.toml: `timeout` is how long a rollout may go without progress"},
    {.table = "cluster.toml", .key = "reconcile", .advice = NO_NEED "services are read from services/PROJECT/service.toml"},
    {.table = "cluster.toml", .key = "secrets", .advice = "secrets are set with `orcactl secrets set`, or `orcactl secrets import`"},
    {.table = "cluster.toml", .key = "cleanup", .advice = "use [gc]"},
    {.table = "cluster.toml", .key = "security_headers", .advice = "use [service.proxy] security_headers = true in service.toml"},
    {.table = "cluster.toml", .key = "fallback", .advice = "use [proxy] fallback = \"http://ADDRESS:PORT\""},
    {.table = "cluster.toml", .key = "mcp", .advice = NO_NEED "MCP is always available at /mcp, and over stdio with `orcactl mcp`"},
    {.table = "cluster.toml", .key = "service", .advice = "services belong in services/PROJECT/service.toml"},
};

static const struct spec_synonym *find(const struct spec_table *table, const char *key) {
  const char *heading = table == &spec_job_table ? SERVICE : table->heading;
  for (size_t i = 0; heading && i < sizeof synonyms / sizeof *synonyms; i++)
    if (strcmp(synonyms[i].key, key) == 0 && strcmp(synonyms[i].table, heading) == 0)
      return &synonyms[i];
  return NULL;
}

const char *spec_same_key(const struct spec_table *table, const char *key) {
  const struct spec_synonym *s = find(table, key);
  return s ? s->same : NULL;
}

bool spec_advise(struct spec_reader *r, const struct spec_table *table, const struct toml_entry *e) {
  const struct spec_synonym *s = find(table, e->key);
  if (!s)
    return false;
  const struct toml_value at = {.line = e->line, .column = e->column};
  if (s->off && e->value->type == TOML_BOOL && !e->value->boolean)
    return true;
  if (s->same)
    spec_fault(r, &at, "is an alias of `%s`: set only one of them", s->same);
  else
    spec_fault(r, &at, "unknown key: %s", s->advice);
  return true;
}
