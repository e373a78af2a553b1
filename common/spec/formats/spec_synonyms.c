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
#define OF_THE_NETWORK "write it in [[service]]: the containers of an instance share their network"
#define NO_NEED "leave it out: "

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
    {.table = SERVICE,
     .key = "ports",
     .advice = "write `port` and a `domain` for HTTP, or extra_ports = [\"HOST:CONTAINER\"] to publish on the node's address"},
    {.table = SERVICE, .key = "publish", .advice = "write extra_ports = [\"HOST:CONTAINER\"]"},
    {.table = SERVICE, .key = "expose", .advice = NO_NEED "services of a project reach each other on every port; `port` is the main one"},
    {.table = SERVICE, .key = "links", .advice = NO_NEED "services of a project reach each other by name"},
    {.table = SERVICE, .key = "container_name", .advice = NO_NEED "other services reach it by its `name`, or one of `aliases`"},
    {.table = SERVICE, .key = "host", .advice = "write `domain` for requests, or `placement.node` for the node"},
    {.table = SERVICE,
     .key = "healthcheck",
     .advice = "write health = \"/path\" for HTTP, or [service.liveness] with exec = [\"program\", \"argument\"]"},
    {.table = SERVICE, .key = "env_file", .advice = "write the values in [service.env], or import the file with `orcactl secrets import`"},
    {.table = SERVICE, .key = "secrets", .advice = "write env = { NAME = \"${secrets.NAME}\" }, or secret_files = [\"NAME\"]"},
    {.table = SERVICE, .key = "configs", .advice = "write mounts = [\"./FILE:/TARGET:ro\"]"},
    {.table = SERVICE, .key = "network_mode", .advice = "write network = \"host\" for the node's own network"},
    {.table = SERVICE, .key = "mem_limit", .advice = "write resources = { memory = \"512Mi\" }"},
    {.table = SERVICE, .key = "mem_reservation", .advice = "write resources = { memory_request = \"256Mi\" }"},
    {.table = SERVICE, .key = "cpus", .advice = "write resources = { cpu = 0.5 }"},
    {.table = SERVICE, .key = "pids_limit", .advice = "write resources = { pids = 100 }"},
    {.table = SERVICE, .key = "logging", .advice = "write [logs] in cluster.toml"},
    {.table = SERVICE, .key = "profiles", .advice = "write replicas = 0 for what is started by `orcactl scale`, or a [[job]]"},
    {.table = SERVICE, .key = "cron", .advice = "write a [[job]] with `schedule`"},
    {.table = SERVICE, .key = "memswap_limit", .advice = "write resources = { memory = \"512Mi\", memory_swap = \"1Gi\" }"},
    {.table = SERVICE, .key = "mem_swappiness", .advice = "write resources = { swappiness = 0 }"},
    {.table = SIDECAR, .key = "cap_add", .same = "caps"},
    {.table = SIDECAR, .key = "working_dir", .same = "workdir"},
    {.table = SIDECAR, .key = "hostname", .advice = OF_THE_NETWORK},
    {.table = SIDECAR, .key = "domainname", .advice = OF_THE_NETWORK},
    {.table = SIDECAR, .key = "extra_hosts", .advice = OF_THE_NETWORK},
    {.table = SIDECAR, .key = "dns", .advice = OF_THE_NETWORK},
    {.table = SIDECAR, .key = "dns_search", .advice = OF_THE_NETWORK},
    {.table = SIDECAR, .key = "dns_opt", .advice = OF_THE_NETWORK},
    {.table = SIDECAR, .key = "mac_address", .advice = OF_THE_NETWORK},
    {.table = "[service.deploy]", .key = "replicas", .advice = "write `replicas` in [[service]]"},
    {.table = "[service.deploy]", .key = "resources", .advice = "write [service.resources]"},
    {.table = "[service.deploy]", .key = "placement", .advice = "write [service.placement]"},
    {.table = "[service.deploy]", .key = "restart_policy", .advice = "write `restart` in [[service]]"},
    {.table = "[service.deploy]", .key = "update_config", .advice = "write `max_surge` and `max_unavailable`"},
    {.table = "[service.resources]", .key = "limits", .advice = "write `memory`, `cpu` and `pids` here"},
    {.table = "[service.resources]", .key = "reservations", .advice = "write `memory_request`"},
    {.table = "[service.resources]", .key = "cpus", .same = "cpu"},
    {.table = "[service.resources]", .key = "memory_limit", .same = "memory"},
    {.table = "[service.resources]", .key = "cpu_limit", .same = "cpu"},
    {.table = "[service.placement]", .key = "requires_gpu", .advice = "write resources = { gpu = { count = 1 } }", .off = true},
    {.table = "[service.placement]", .key = "constraints", .advice = "write `labels`, or `node`"},
    {.table = "[service.placement]", .key = "node_labels", .same = "labels"},
    {.table = "[[service.volumes]]", .key = "path", .same = "target"},
    {.table = "[[service.volumes]]", .key = "mount", .same = "target"},
    {.table = "[[service.volumes]]", .key = "name", .same = "source"},
    {.table = "[[service.mounts]]", .key = "path", .same = "target"},
    {.table = "[[service.mounts]]", .key = "type", .advice = NO_NEED "`mounts` are paths; a named volume belongs into `volumes`"},
    {.table = "service.toml", .key = "services", .advice = "write [[service]] with `name` for each"},
    {.table = "service.toml", .key = "version", .advice = NO_NEED "the format has no version"},
    {.table = "service.toml", .key = "volumes", .advice = NO_NEED "a service names its volumes itself, and they are made when they are needed"},
    {.table = "service.toml",
     .key = "networks",
     .advice = NO_NEED "a project has its own; [[network]] in cluster.toml declares one that projects share"},
    {.table = "service.toml", .key = "secrets", .advice = "secrets are set with `orcactl secrets set`"},
    {.table = "[cluster]", .key = "api_bind", .advice = "write [api] listen = [\"ADDRESS:6880\"]"},
    {.table = "[cluster]", .key = "api_port", .advice = "write [ports] api in node.toml; 6880 is the default"},
    {.table = "[cluster]", .key = "acme_email", .advice = "write [acme] email"},
    {.table = "[cluster]", .key = "api_tokens", .advice = "write a [[token]] for each, with its role"},
    {.table = "[cluster]", .key = "network", .advice = "write [overlay] for the network between nodes, which needs no keys"},
    {.table = "cluster.toml",
     .key = "deploy",
     .advice = "write [service.deploy] in service.toml: `timeout` is how long a rollout may go without progress"},
    {.table = "cluster.toml", .key = "reconcile", .advice = NO_NEED "services are read from services/PROJECT/service.toml"},
    {.table = "cluster.toml", .key = "secrets", .advice = "secrets are set with `orcactl secrets set`, or `orcactl secrets import`"},
    {.table = "cluster.toml", .key = "cleanup", .advice = "write [gc]"},
    {.table = "cluster.toml", .key = "security_headers", .advice = "write [service.proxy] security_headers = true in service.toml"},
    {.table = "cluster.toml", .key = "fallback", .advice = "write [proxy] fallback = \"http://ADDRESS:PORT\""},
    {.table = "cluster.toml", .key = "mcp", .advice = NO_NEED "the API always serves /mcp, and `orcactl mcp` does on stdin and stdout"},
    {.table = "cluster.toml", .key = "service", .advice = "services belong into services/PROJECT/service.toml"},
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
    spec_fault(r, &at, "is another name of `%s`: write only one of the two", s->same);
  else
    spec_fault(r, &at, "unknown key: %s", s->advice);
  return true;
}
