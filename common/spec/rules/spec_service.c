/* Keys with a spelling of their own, and rules over several keys of one table. */
#include "common/alloc.h"
#include "common/image_ref.h"
#include "common/spec/image_update.h"
#include "common/spec/keys/spec_keys.h"

#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/rules/spec_assets.h"
#include "common/spec/rules/spec_wasm.h"
#include "common/spec/spec_networks.h"
#include "common/spec/spec_set.h"
#include "common/spec/team_auth.h"

/* ---- shorthands ---- */

/* Some write the prefix itself: it means the same where it is that of the routes, which spec_finish_service sees to. */
void spec_read_strip_prefix(struct spec_reader *r, const struct spec_key *key, const struct toml_value *value, void *target) {
  Model__ServiceSpec *spec = target;
  (void)key;
  if (value->type == TOML_BOOL || value->type == TOML_STRING)
    PB_SET(spec, strip_prefix, value->type == TOML_STRING || value->boolean);
  else
    spec_fault(r, value, "expected true or false, found a%s %s", strchr("aeiou", *toml_type_name(value->type)) ? "n" : "",
               toml_type_name(value->type));
}

static void strip_prefix(struct spec_reader *r, const struct toml_value *table, const Model__ServiceSpec *spec) {
  const struct toml_value *value = toml_get(table, "strip_prefix");
  if (!value || value->type != TOML_STRING)
    return;
  size_t len = value->string.len;
  bool same = spec->n_routes > 0;
  while (len && value->string.data[len - 1] == '/')
    len--;
  for (size_t i = 0; i < spec->n_routes; i++)
    same &= strncmp(spec->routes[i], value->string.data, len) == 0 && strspn(spec->routes[i] + len, "/*") == strlen(spec->routes[i] + len);
  if (!same)
    KEY_FAULT(r, table, "strip_prefix",
              "must be a boolean, because the prefix comes from the route: set routes = [\"%.*s/*\"] and strip_prefix = true", (int)len,
              value->string.data);
}

void spec_read_health(struct spec_reader *r, const struct spec_key *key, const struct toml_value *value, void *target) {
  (void)target; /* becomes probes in spec_finish_service: only then it is known which are written out */
  spec_read_string(r, key, value);
}

/* "SOURCE:/TARGET[:ro|rw]" into a table { source, target, read_only }, which the common reader then checks. */
static struct toml_value *mount_table(struct toml_doc *doc, const struct toml_value *text) {
  const char *s = text->string.data, *colon = strchr(s, ':');
  const char *target = colon ? colon + 1 : NULL, *mode = target ? strchr(target, ':') : NULL;
  if (!target || (mode && strcmp(mode, ":ro") != 0 && strcmp(mode, ":rw") != 0))
    return NULL;
  struct toml_value *t = toml_new(doc, TOML_TABLE),
                    *v[3] = {toml_new_string(doc, s, (size_t)(colon - s)),
                             toml_new_string(doc, target, mode ? (size_t)(mode - target) : strlen(target)), toml_new_bool(doc, true)};
  static const char *const names[3] = {"source", "target", "read_only"};
  for (int i = 0; i < (mode && mode[2] == 'o' ? 3 : 2); i++) {
    v[i]->line = text->line;
    v[i]->column = text->column;
    toml_table_add(doc, t, names[i], strlen(names[i]), v[i]);
  }
  t->line = text->line;
  t->column = text->column;
  return t;
}

static void read_mount(struct spec_reader *r, const struct spec_key *key, const struct toml_value *item, void *target) {
  struct toml_doc *doc = NULL;
  if (item->type == TOML_STRING) {
    doc = toml_doc_new();
    const struct toml_value *table = strlen(item->string.data) == item->string.len ? mount_table(doc, item) : NULL;
    if (!table) {
      spec_fault(r, item, "must be \"SOURCE:/TARGET\" or \"SOURCE:/TARGET:ro\"");
      toml_free(doc);
      return;
    }
    item = table;
  }
  if (item->type != TOML_TABLE) {
    spec_fault(r, item, "expected a table with source and target, or a string \"SOURCE:/TARGET[:ro]\"");
    return;
  }
  ProtobufCMessage *msg = pb_new(key->table->desc);
  size_t before = r->faults->count;
  spec_read_table(r, key->table, item, msg);
  if (r->collect && r->faults->count == before && (key->table == &spec_mount_table || key->table == &spec_volume_table))
    r->collect(r, item, msg);
  spec_repeated_add(target, spec_key_field(key), msg);
  toml_free(doc);
}

void spec_read_mounts(struct spec_reader *r, const struct spec_key *key, const struct toml_value *value, void *target) {
  if (value->type == TOML_ARRAY)
    spec_read_items(r, key, value, target, read_mount);
  else
    spec_fault(r, value, "expected an array of tables, or of strings \"SOURCE:/TARGET[:ro]\"");
}

void spec_read_volumes(struct spec_reader *r, const struct spec_key *key, const struct toml_value *value, void *target) {
  if (key->flags & SPEC_SHORT && value->type != TOML_ARRAY)
    read_mount(r, key, value, target);
  else
    spec_read_mounts(r, key, value, target);
}

/* ---- rules over several keys ---- */

void spec_finish_resources(struct spec_reader *r, const struct toml_value *table, void *target) {
  const Model__Resources *res = target;
  if (res->has_memory && res->has_memory_request && res->memory_request > res->memory)
    KEY_FAULT(r, table, "memory_request", "must not be more than `memory`");
  if (res->has_cpu_milli && res->has_cpu_request_milli && res->cpu_request_milli > res->cpu_milli)
    KEY_FAULT(r, table, "cpu_request", "must not be more than `cpu`");
  if (res->memory_swap > 0 && !toml_get(table, "memory"))
    KEY_FAULT(r, table, "memory_swap", "requires `memory`, because it limits memory and swap combined");
  else if (res->memory_swap > 0 && (uint64_t)res->memory_swap < res->memory)
    KEY_FAULT(r, table, "memory_swap", "must not be less than `memory`, because it limits memory and swap combined");
}

void spec_finish_release(struct spec_reader *r, const struct toml_value *table, void *target) {
  const struct toml_value *command = toml_get(table, "command");
  (void)target;
  if (command && command->type == TOML_ARRAY && command->array.count == 0)
    KEY_FAULT(r, table, "command", "must specify a command");
}

void spec_finish_probe(struct spec_reader *r, const struct toml_value *table, void *target) {
  Model__Probe *probe = target;
  if (probe->has_tcp && !probe->tcp) /* says nothing: the same as absent */
    probe->has_tcp = 0;
  const struct toml_value *tcp = toml_get(table, "tcp");
  int kinds = (toml_get(table, "path") != NULL) + (toml_get(table, "exec") != NULL) + (toml_get(table, "grpc") != NULL) +
              (tcp && (tcp->type != TOML_BOOL || tcp->boolean));
  const struct toml_value *exec = toml_get(table, "exec");
  if (kinds != 1)
    spec_fault(r, table, "%s: path, tcp = true, grpc, or exec", kinds ? "set only one probe type" : "a probe type is required");
  else if (exec && exec->type == TOML_ARRAY && (exec->array.count == 0 || (probe->n_exec == exec->array.count && !*probe->exec[0])))
    KEY_FAULT(r, table, "exec", "must specify a command");
  else if (exec && exec->type == TOML_STRING && !exec->string.len)
    KEY_FAULT(r, table, "exec", "must specify a command");
  else if (exec && toml_get(table, "port"))
    KEY_FAULT(r, table, "port", "has no effect with `exec`");
  else if (probe->n_headers && !probe->path)
    KEY_FAULT(r, table, "headers", "has no effect without `path`");
  else if (probe->n_headers > SPEC_PROBE_HEADERS)
    KEY_FAULT(r, table, "headers", "must not have more than 32 entries");
}

static bool probe_needs_port(const Model__Probe *probe) {
  return probe && (probe->path || probe->tcp || probe->grpc) && !probe->has_port;
}

static void health(Model__ServiceSpec *spec, const struct toml_value *value) {
  Model__Probe **const probes[] = {&spec->readiness, &spec->liveness};
  for (int i = 0; i < 2; i++) {
    if (*probes[i])
      continue;
    *probes[i] = pb_new(&model__probe__descriptor);
    (*probes[i])->path = xstrdup(value->string.data);
  }
}

static void one_target(struct spec_reader *r, const struct toml_value *table, const Model__ServiceSpec *spec) {
  size_t all = spec->n_mounts + spec->n_volumes;
  spec_check_asset_targets(r, table, spec);
  for (size_t i = 0; i < all; i++) {
    const char *a = i < spec->n_mounts ? spec->mounts[i]->target : spec->volumes[i - spec->n_mounts]->target;
    for (size_t j = 0; a && j < i; j++) {
      const char *b = j < spec->n_mounts ? spec->mounts[j]->target : spec->volumes[j - spec->n_mounts]->target;
      if (!b || strcmp(a, b) != 0)
        continue;
      KEY_FAULT(r, table, i < spec->n_mounts ? "mounts" : toml_get(table, "volumes") ? "volumes" : "volume", "duplicate mount target %s", a);
      return;
    }
  }
}

static const char *host_ports_key(const struct toml_value *table) {
  return toml_get(table, "extra_ports") ? "extra_ports" : "host_ports";
}

static void one_host_port(struct spec_reader *r, const struct toml_value *table, const Model__ServiceSpec *spec) {
  uint64_t count = 0;
  Model__PortMap a, b;
  if (spec->n_extra_ports > SPEC_PORTS_MAX) { /* before each is compared with each */
    KEY_FAULT(r, table, host_ports_key(table), "more than %d ports", SPEC_PORTS_MAX);
    return;
  }
  bool on_host = spec->network && strcmp(spec->network, "host") == 0; /* there `extra_ports` is a fault of its own */
  for (size_t i = 0; !on_host && spec_node_port(spec, i, &a); i++) {
    count += PB_GET(&a, count, 1);
    for (size_t j = 0; j < i && spec_node_port(spec, j, &b); j++) {
      uint32_t port = spec_port_maps_overlap(&a, &b);
      if (!port)
        continue;
      KEY_FAULT(r, table, host_ports_key(table), "host port %u is published twice%s", port,
                a.address || b.address ? ": a mapping without an IP address conflicts with every address" : "");
      return;
    }
  }
  if (count > SPEC_PORTS_MAX)
    KEY_FAULT(r, table, host_ports_key(table), "%llu ports exceed the limit of %d (Docker runs a process per port): use network = \"host\" instead",
              (unsigned long long)count, SPEC_PORTS_MAX);
}

static void check_networks(struct spec_reader *r, const struct toml_value *table, const Model__ServiceSpec *spec) {
  if (toml_get(table, "networks") && toml_get(table, "network"))
    KEY_FAULT(r, table, "networks", "cannot be combined with `network`: set only one of them");
  if (spec->n_networks > SPEC_NETWORKS_MAX)
    KEY_FAULT(r, table, "networks", "%zu entries exceed the limit of %u", spec->n_networks, SPEC_NETWORKS_MAX);
  for (size_t i = 0; i < spec->n_networks; i++)
    if (strcmp(spec->networks[i], "host") == 0 || strcmp(spec->networks[i], "none") == 0)
      KEY_FAULT(r, table, "networks", "\"%s\" is not a container network: for host networking, set network = \"host\"", spec->networks[i]);
}

/* A key that could have no effect beside the others is a fault: nothing is taken and then ignored. */
static void without_effect(struct spec_reader *r, const struct toml_value *table, const Model__ServiceSpec *spec) {
  const struct toml_value *domains = toml_get(table, "domains");
  bool named = toml_get(table, "domain") || (domains && (domains->type != TOML_ARRAY || domains->array.count));
  if (toml_get(table, "health") && toml_get(table, "readiness") && toml_get(table, "liveness"))
    KEY_FAULT(r, table, "health", "has no effect when both [service.readiness] and [service.liveness] are set");
  if (!named && spec->n_routes)
    KEY_FAULT(r, table, "routes", "requires a `domain`");
  if (!named && spec->has_strip_prefix && spec->strip_prefix)
    KEY_FAULT(r, table, "strip_prefix", "requires a `domain` and `routes`");
  if (spec->network && strcmp(spec->network, "none") == 0)
    KEY_FAULT(r, table, "network", "\"none\" is not supported: to isolate the service, use a network name that no other service uses");
  check_networks(r, table, spec);
  if (!spec->network || strcmp(spec->network, "host") != 0)
    return;
  if (PB_GET(spec, internal, false))
    KEY_FAULT(r, table, "internal", "has no effect with network = \"host\": the container uses the node's network stack");
  if (spec->has_host_port)
    KEY_FAULT(r, table, "host_port", "has no effect with network = \"host\": `port` is already bound on the node");
  if (spec->n_extra_ports)
    KEY_FAULT(r, table, host_ports_key(table), "has no effect with network = \"host\": the container binds ports directly on the node");
  if (spec->n_aliases)
    KEY_FAULT(r, table, "aliases", "has no effect with network = \"host\", which has no service discovery");
  if (spec->names_before_ready)
    KEY_FAULT(r, table, "names_before_ready", "has no effect with network = \"host\", which has no service discovery");
  if (spec->egress)
    KEY_FAULT(r, table, "egress", "has no effect with network = \"host\": the container uses the node's network stack");
}

static bool in_secrets(const char *target) {
  static const char folder[] = "/run/secrets";
  return target && strncmp(target, folder, sizeof folder - 1) == 0 && (!target[sizeof folder - 1] || target[sizeof folder - 1] == '/');
}

void spec_check_secret_files(struct spec_reader *r, const struct toml_value *table, const Model__ServiceSpec *spec) {
  for (size_t i = 0; i < spec->n_secret_files; i++)
    for (size_t j = 0; j < i; j++)
      if (strcmp(spec->secret_files[i], spec->secret_files[j]) == 0)
        KEY_FAULT(r, table, "secret_files", "%s is listed twice", spec->secret_files[i]);
  for (size_t i = 0; i < spec->n_mounts && spec->n_secret_files; i++)
    if (in_secrets(spec->mounts[i]->target))
      KEY_FAULT(r, table, "secret_files", "a mount or volume at %s conflicts with the secret files", spec->mounts[i]->target);
  for (size_t i = 0; i < spec->n_volumes && spec->n_secret_files; i++)
    if (in_secrets(spec->volumes[i]->target))
      KEY_FAULT(r, table, "secret_files", "a mount or volume at %s conflicts with the secret files", spec->volumes[i]->target);
}

void spec_finish_service(struct spec_reader *r, const struct toml_value *table, void *target) {
  Model__ServiceSpec *spec = target;
  spec_finish_wasm(r, table, spec);
  const struct toml_value *shorthand = toml_get(table, "health");
  if (shorthand && shorthand->type == TOML_STRING && !spec_check_http_path(shorthand->string.data))
    health(spec, shorthand);
  if (toml_get(table, "domain") && toml_get(table, "domains"))
    KEY_FAULT(r, table, "domain", "is shorthand for `domains`: set only one of them");
  if (toml_get(table, "volume") && toml_get(table, "volumes"))
    KEY_FAULT(r, table, "volume", "is shorthand for `volumes`: set only one of them");
  for (size_t i = 0; i < spec->n_domains; i++) {
    struct spec_domain domain;
    spec_domain_forms(spec->domains[i], &domain);
    for (size_t j = 0; j < i; j++)
      if (spec_domain_is(&domain, spec->domains[j]))
        KEY_FAULT(r, table, "domains", "%s is listed twice", spec->domains[i]);
  }
  if (!spec->tls_cert != !spec->tls_key)
    KEY_FAULT(r, table, spec->tls_cert ? "tls_cert" : "tls_key", "requires `%s`", spec->tls_cert ? "tls_key" : "tls_cert");
  else if (spec->tls_cert && !spec->n_domains && !r->partial)
    KEY_FAULT(r, table, "tls_cert", "requires a `domain`");
  struct image_ref ref;
  if (spec->update && spec->image && image_ref_parse(spec->image, &ref) == 0 && !image_update_is_version(ref.tag))
    KEY_FAULT(r, table, "update", "requires a version tag like 1.4.2, but the image tag is `%s`", ref.tag);
  if (spec->has_restart_with_anchor && spec->restart_with_anchor && !spec->anchor && !r->partial)
    KEY_FAULT(r, table, "restart_with_anchor", "has no effect without `anchor`");
  if (PB_GET(spec, restart_on_anchor_crash, false) && !spec->anchor && !r->partial)
    KEY_FAULT(r, table, "restart_on_anchor_crash", "has no effect without `anchor`");
  if (spec->has_anchor_cooldown_ms && !PB_GET(spec, restart_on_anchor_crash, false) && !r->partial)
    KEY_FAULT(r, table, "anchor_cooldown", "has no effect without restart_on_anchor_crash = true");
  one_target(r, table, spec);
  spec_check_secret_files(r, table, spec);
  spec_finish_options(r, table, spec);
  one_host_port(r, table, spec);
  if (!r->partial) {
    spec_finish_containers(r, table, spec);
    spec_finish_log_files(r, table, spec);
  }
  strip_prefix(r, table, spec);
  if (r->partial)
    return;
  spec_check_excluded_volumes(r, table, spec);
  spec_check_dump_volume(r, table, spec);
  spec_check_standby(r, table, spec);
  without_effect(r, table, spec);
  spec_finish_identity(r, table, spec);
  if (!spec->identity)
    spec_check_strategy(r, table, spec);
  spec_check_scaling(r, table, spec);
  spec_check_roles(r, table, spec);
  if (team_auth_is_on(spec->proxy) && team_auth_bypass(spec))
    KEY_FAULT(r, table, "proxy", "auth = \"team\" cannot protect port %u, which `%s` (`ports` in Compose) publishes: remove that mapping", spec->port,
              team_auth_bypass(spec));
  if (spec->has_port || toml_get(table, "port")) /* a faulty port is one fault, not three */
    return;
  if (spec->n_domains)
    KEY_FAULT(r, table, toml_get(table, "domain") ? "domain" : "domains", "requires a `port` to send requests to");
  if (spec->has_host_port)
    KEY_FAULT(r, table, "host_port", "requires a `port` to forward to");
  if (spec->has_node_port)
    KEY_FAULT(r, table, "node_port", "requires a `port` to forward to");
  if (shorthand) {
    if (probe_needs_port(spec->readiness) || probe_needs_port(spec->liveness))
      KEY_FAULT(r, table, "health", "requires a `port`");
    return;
  }
  if (probe_needs_port(spec->readiness))
    KEY_FAULT(r, table, "readiness", "requires a `port` on the probe or the service");
  if (probe_needs_port(spec->startup))
    KEY_FAULT(r, table, "startup", "requires a `port` on the probe or the service");
  if (probe_needs_port(spec->liveness))
    KEY_FAULT(r, table, "liveness", "requires a `port` on the probe or the service");
}

void spec_finish_job(struct spec_reader *r, const struct toml_value *table, void *target) {
  Model__ServiceSpec *spec = target;
  if (!spec->job) /* what makes it a job is that they are there */
    spec->job = pb_new(&model__job_rules__descriptor);
  spec_finish_wasm(r, table, spec);
  one_target(r, table, spec);
  spec_finish_options(r, table, spec);
  if (!r->partial && toml_get(table, "tz") && !toml_get(table, "schedule"))
    KEY_FAULT(r, table, "tz", "has no effect without a `schedule`");
}

/* ---- [[service]] and [[job]] into the set ---- */

void spec_read_services(struct spec_reader *r, const struct spec_key *key, const struct toml_value *value, void *target) {
  if (value->type == TOML_ARRAY)
    spec_read_items(r, key, value, target, spec_set_add);
  else
    spec_fault(r, value, "expected an array of tables: use [[%s]]", key->table == &spec_job_table ? "job" : "service");
}

/* ---- cluster.toml ---- */

void spec_finish_api(struct spec_reader *r, const struct toml_value *table, void *target) {
  const Model__ClusterSpec *cluster = target;
  for (size_t i = 0; !(cluster->has_api_tls && cluster->api_tls) && i < cluster->n_api_listen; i++)
    if (!spec_listen_is_loopback(cluster->api_listen[i]))
      KEY_FAULT(r, table, "listen", "%s is not a loopback address: set `tls = true`", cluster->api_listen[i]);
}

void spec_finish_node(struct spec_reader *r, const struct toml_value *table, void *target) {
  (void)target;
  if (!toml_get(table, "name") && !toml_get(table, "address"))
    spec_fault(r, table, "`name` or `address` is missing");
}

/* [network] is a likely mistake for [overlay]. */
void spec_read_networks(struct spec_reader *r, const struct spec_key *key, const struct toml_value *value, void *target) {
  struct spec_key plain = *key;
  const struct spec_table table = {.desc = &model__cluster_spec__descriptor};
  plain.read = NULL;
  if (value->type == TOML_TABLE)
    spec_fault(r, value, "use [[network]] for a network shared between projects, or [overlay] for the private network between nodes");
  else
    spec_read_key(r, &plain, value, &table, target);
}

void spec_finish_git(struct spec_reader *r, const struct toml_value *table, void *target) {
  const Model__GitRepo *git = target;
  if (git->require_signed && !git->n_signers)
    KEY_FAULT(r, table, "require_signed", "requires `signers`, the SSH public keys of trusted commit signers");
  if (git->host && !git->status_token)
    KEY_FAULT(r, table, "host", "requires a `status_token` to set commit statuses");
  if (git->status_token && !git->host)
    KEY_FAULT(r, table, "status_token", "requires `host`: github, gitlab or gitea");
}

void spec_finish_network(struct spec_reader *r, const struct toml_value *table, void *target) {
  const Model__NetworkDecl *network = target;
  bool taken = network->name && (strcmp(network->name, "host") == 0 || strcmp(network->name, "default") == 0);
  for (size_t i = 0; network->name && i < network->n_projects; i++)
    taken |= strcmp(network->name, network->projects[i]) == 0;
  if (taken)
    KEY_FAULT(r, table, "name", "%s is a reserved network name: choose another name", network->name);
}
