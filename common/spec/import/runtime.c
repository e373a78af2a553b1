/* [service.compose], and notes about the run-time behavior that still differs from Compose. */
#include <string.h>

#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/import/importer.h"
#include "common/spec/spec_table.h"

#define LISTED_MAX 20u /* services in one note */

static bool has(const struct mapping *m, const char *key) {
  return json_object_get(m->out, key) != NULL;
}

static bool has_rule(const struct mapping *m, const char *key) {
  return json_flag(json_object_get(m->out, "compose"), key);
}

static bool is_proxied(const struct mapping *m) {
  return has(m, "domain") || has(m, "domains") || has(m, "node_port") || has(m, "node_ports");
}

static bool lacks_restart_policy(const struct mapping *m) {
  return !m->is_job && !tree_get(m->service, "restart") && !tree_get(tree_get(m->service, "deploy"), "restart_policy") &&
         !tree_get(tree_get(m->service, "x-orca"), "restart");
}

static bool has_dependents(const struct mapping *m) {
  tree_each(e, tree_get(m->im->root, "services")) {
    if (tree_get(tree_get(e->value, "depends_on"), m->there))
      return true;
  }
  return false;
}

static bool looks_like_server(const struct mapping *m) {
  return has_dependents(m) || is_proxied(m) || has(m, "port") || has(m, "readiness") || has(m, "containers") ||
         tree_count(tree_get(m->service, "ports")) || tree_count(tree_get(m->service, "expose"));
}

static bool chooses_update_order(const struct mapping *m) {
  const json_t *deploy = json_object_get(m->out, "deploy");
  return json_object_get(deploy, "strategy") || json_object_get(deploy, "max_surge") ||
         tree_get(tree_get(tree_get(m->service, "deploy"), "update_config"), "order");
}

/* Docker allows names that DNS does not. */
static void set_dns_name(json_t *object, const char *key, const char *name) {
  if (name && !spec_check_alias(name))
    json_object_set_new(object, key, json_string(name));
}

static void add_names(const struct mapping *m, json_t *rules) {
  AUTO_JSON json_t *networks = json_object();
  tree_each(e, m->networks) set_dns_name(networks, e->key, e->value->text);

  set_dns_name(rules, "name", say(m, "%s-%s", m->im->there, m->there));
  set_dns_name(rules, "container_name", tree_get_text(m->service, "container_name"));
  if (json_object_size(networks))
    json_object_set(rules, "networks", networks);
}

void map_runtime(struct mapping *m) {
  if (!m->im->of_compose)
    return;

  json_t *rules = json_object();
  add_names(m, rules);
  if (lacks_restart_policy(m) && !looks_like_server(m))
    json_object_set_new(rules, "run_once", json_true());
  if (!m->is_job && tree_get(m->service, "container_name") && !is_proxied(m) && !chooses_update_order(m))
    json_object_set_new(rules, "exclusive", json_true());

  m->at = m->service;
  if (has(m, "compose")) /* from x-orca */
    json_object_update_missing_new(json_object_get(m->out, "compose"), rules);
  else
    put(m, "compose", rules);
}

/* ---- remaining differences ---- */

static bool is_restarted_anyway(const struct mapping *m) {
  return lacks_restart_policy(m) && !has_rule(m, "run_once");
}

static bool runs_once(const struct mapping *m) {
  return lacks_restart_policy(m) && has_rule(m, "run_once");
}

/* Returns false for a service with errors, which is not deployed. */
static bool is_replaced_start_first(const struct mapping *m) {
  AUTO(spec_set_free) struct spec_set set = {0};
  AUTO(spec_faults_free) struct spec_faults faults = {0};
  AUTO(import_project_free) struct import_project one = {.services = json_pack("[O]", m->out)};
  memcpy(one.name, m->im->out->name, sizeof one.name);

  read_specs(&one, false, NULL, &set, &faults);
  return !faults.count && set.service_count && !spec_binds_node_resource(set.services[0]);
}

static bool overlaps(const struct mapping *m) {
  return !m->is_job && !chooses_update_order(m) && is_replaced_start_first(m);
}

static bool is_init_job(const struct mapping *m) {
  return m->is_job && !has(m, "schedule");
}

static bool mounts_docker_socket(const struct mapping *m) {
  json_each(mount, json_object_get(m->out, "mounts")) {
    if (strstr(json_is_string(mount) ? json_as_text(mount) : json_text(mount, "source"), "/docker.sock"))
      return true;
  }
  return false;
}

static bool has_node_port(const struct mapping *m, bool (*matches)(const char *port)) {
  json_each(port, json_object_get(m->out, "node_ports")) {
    if (matches(json_as_text(port)))
      return true;
  }
  return false;
}

static bool is_udp(const char *port) {
  return strstr(port, "/udp") != NULL;
}

static bool is_http(const char *port) {
  return strncmp(port, "80:", 3) == 0 && !is_udp(port);
}

static bool publishes_on_all_nodes(const struct mapping *m) {
  return has(m, "node_ports");
}

static bool publishes_http(const struct mapping *m) {
  return has_node_port(m, is_http);
}

static bool hides_client_ip(const struct mapping *m) {
  return has_node_port(m, is_udp) || (has(m, "node_ports") && has(m, "oci_runtime"));
}

static const struct difference {
  bool (*affects)(const struct mapping *m);
  bool in_sidecars;
  const char *key, *meaning, *advice;
} differences[] = {
    {publishes_on_all_nodes, false, "ports",
     "published on every node, behind its firewall. IPv6 clients appear with a private IPv4 address, so rules that allow private addresses admit "
     "them",
     "`mode: host` publishes a port as Docker does"},
    {publishes_http, false, "ports",
     "port 80 passes through the reverse proxy. Every client appears with a private IP address, so rules that "
     "allow private addresses admit everybody",
     "read the client's address from X-Forwarded-For"},
    {hides_client_ip, false, "ports",
     "with load-balanced UDP or a custom `runtime`, every client appears with a private IP address, so rules that allow private addresses admit "
     "everybody",
     "`mode: host` preserves the address"},
    {mounts_docker_socket, true, "volumes",
     "docker.sock shows only one node's containers, without Compose's container names and labels, so `docker exec NAME` fails",
     "select containers by the labels orca.project and orca.service"},
    {is_restarted_anyway, false, "restart", "no restart policy is set, so orca restarts the service after a failure or reboot",
     "use `restart: \"no\"` to prevent it"},
    {runs_once, false, "restart", "not restarted after a failure, as under Compose, but run again if a reboot interrupts it",
     "use `restart: unless-stopped` for a long-running service"},
    {overlaps, false, "deploy", "the old and the new container run side by side during a deploy",
     "use `deploy: {update_config: {order: stop-first}}` if the program must not run twice"},
    {is_init_job, false, "depends_on", "runs as a job without a DNS name, and only when it has changed, was stopped or has a new volume",
     "`orcactl job run NAME` runs it again"},
};

static void note_difference(const struct difference *difference, const struct mapping *all, size_t count) {
  const struct mapping *first = NULL;
  const char *others = "";
  size_t affected = 0;

  for (const struct mapping *m = all; m < all + count; m++) {
    if ((!difference->in_sidecars && sidecar_host(m->im, m->there)) || !difference->affects(m))
      continue;

    if (!affected++)
      first = m;
    else if (affected <= LISTED_MAX)
      others = say(m, "%s%s%s", others, *others ? ", " : "", m->there);
  }
  if (!first)
    return;

  if (affected > LISTED_MAX)
    others = say(first, "%s and %zu more", others, affected - LISTED_MAX);
  const char *meaning = *others ? say(first, "%s (also %s)", difference->meaning, others) : difference->meaning;
  const struct tree_node *at = tree_get(first->service, difference->key);
  note_changed(first, at ? at : first->service, difference->key, meaning, difference->advice);
}

void note_runtime_differences(const struct mapping *all, size_t count) {
  if (!count || !all->im->of_compose || all->im->tree.too_large)
    return;

  for (size_t i = 0; i < sizeof differences / sizeof *differences; i++)
    note_difference(&differences[i], all, count);
}
