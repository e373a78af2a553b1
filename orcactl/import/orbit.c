/* Orbit's file of a service: its containers share a network, so they become one service with sidecars. */
#include <string.h>

#include "common/json.h"
#include "common/spec/spec_units.h"
#include "orcactl/import/engine.h"
#include "common/spec/import/importer.h"
#include "common/yaml/yaml_read.h"
#include "orcactl/import/other_keys.h"

static const struct consequence consequences[] = {
    {"network_limit", "bandwidth is not limited", "limit requests with rate_limit in [service.proxy]"},
    {"resource_thresholds", "autoscaling uses the combined metrics of all the service's containers", "configure [service.scale]"},
    {"network", "the service uses its project's network", "set `networks`; to reach other projects, also add [[network]] to cluster.toml"},
    {"adopt_orphans", "orca ignores containers that it did not start", "migrate them with `orcactl adopt`"},
    {"image_check_interval", "a new image with the same tag is not detected",
     "add [service.update] to track new versions, or run `orcactl redeploy`"},
    {"interval consecutive_intervals max_scale_step", "autoscaling adds all required instances at once",
     "set `cooldown` and `max` in [service.scale]"},
    {"scale_down_threshold_percentage", "an instance is removed when every metric is below half of its target",
     "adjust the targets in [service.scale]"},
    {"startup_timeout startup_failure_threshold", "a rollout times out after 5 minutes", "set `timeout` in [service.deploy]"},
    {"liveness_period liveness_failure_threshold", "a container is restarted when it exits, not when its port closes", "add [service.liveness]"},
    {"health_check", "sidecars have no separate health check", "check its port in [service.readiness]"},
    {"permissions", "files keep their mode from the infra directory", "change the mode with chmod"},
    {0}};

/* ---- containers, in the form of Docker Compose ---- */

static void copy_text(struct importer *im, struct tree_node *to, const char *key, const struct tree_node *from, const char *theirs) {
  const char *text = tree_get_text(from, theirs);
  if (text)
    tree_set_text(&im->tree, to, key, text);
}

/* What a container says itself is stronger than what the service says for all. */
static const struct tree_node *either(const struct tree_node *container, const struct tree_node *service, const char *key) {
  const struct tree_node *own = tree_get(container, key);
  return own ? own : tree_get(service, key);
}

static void add_volume(struct importer *im, const struct tree_node *root, const struct tree_node *mount, struct tree_node *volumes,
                       struct tree_node *configs, struct tree_node *contents) {
  const char *name = tree_get_text(mount, "name"), *path = tree_get_text(mount, "mount_path"), *part = tree_get_text(mount, "sub_path");
  const struct tree_node *volume = name ? tree_get(tree_get(root, "volumes"), name) : NULL, *files = tree_get(volume, "files");
  const char *host = tree_get_text(volume, "host_path"), *named = tree_get_text(tree_get(volume, "named_volume"), "name");
  if (!name || !path || !volume) {
    compose_note(&im->compose, mount, im->there, "volume_mounts", true, "the volume is not defined in this file", "set `volumes` or `mounts`");
    return;
  }
  if (host || named) {
    const char *source = host ? tree_printf(&im->tree, "%s%s%s", host, part ? "/" : "", part ? part : "") : named;
    tree_add(&im->tree, volumes, tree_new_text(&im->tree, mount, tree_printf(&im->tree, "%s:%s", source, path)));
  }
  for (size_t i = 0; files && files->type == TREE_MAP && i < files->count; i++) {
    const char *file = files->entries[i].key;
    if (part && strcmp(part, file) != 0)
      continue;
    struct tree_node *config = tree_new(&im->tree, TREE_MAP, mount), *content = tree_new(&im->tree, TREE_MAP, mount);
    const char *id = tree_printf(&im->tree, "%s/%s", name, file);
    tree_set_text(&im->tree, config, "source", id);
    tree_set_text(&im->tree, config, "target", part ? path : tree_printf(&im->tree, "%s/%s", path, file));
    tree_add(&im->tree, configs, config);
    tree_set(&im->tree, content, "content", files->entries[i].value);
    tree_set(&im->tree, contents, id, content);
  }
}

/* Orbit's units are binary, and a bare number is GiB. */
static const struct tree_node *memory_limit(struct importer *im, const struct tree_node *limit) {
  double gib;
  bool is_number = compose_number(tree_text(limit), &gib) && gib > 0 && gib < 1e6;
  return is_number ? tree_new_text(&im->tree, limit, tree_printf(&im->tree, "%.0f", gib * 1024 * 1024 * 1024)) : limit;
}

static void note_rest(struct importer *im, const struct tree_node *root, const struct tree_node *own) {
  const struct other_keys of = {im, im->there, consequences};
  const struct tree_node *containers = tree_get(tree_get(root, "spec"), "containers");
  note_other_keys(
      &of, "", root,
      "name spec volumes pull_policy instance_count memory_limit cpu_limit rolling_update_config resource_thresholds codel scaling_policy");
  note_other_keys(&of, "resource_thresholds.", tree_get(root, "resource_thresholds"),
                  "cpu_percentage cpu_percentage_relative memory_percentage metrics_strategy");
  note_other_keys(&of, "codel.", tree_get(root, "codel"), "target scale_cooldown overload_status_code");
  note_other_keys(&of, "scaling_policy.", tree_get(root, "scaling_policy"), "cooldown_duration");
  note_other_keys(&of, "rolling_update_config.", tree_get(root, "rolling_update_config"), "max_unavailable max_surge timeout");
  note_other_keys(&of, "health_check.", tree_get(own, "health_check"), "tcp_check");
  tree_each(e, tree_get(root, "volumes")) note_other_keys(&of, "volumes.", e->value, "files host_path named_volume");
  tree_each(e, containers) {
    note_other_keys(&of, "containers.", e->value == own ? tree_with(&im->tree, own, "health_check", NULL) : e->value,
                    "name image command privileged pull_policy ports volume_mounts memory_limit cpu_limit env environment");
  }
}

static struct tree_node *container_tree(struct importer *im, const struct tree_node *root, const struct tree_node *from, struct tree_node *contents) {
  struct tree_node *out = tree_new(&im->tree, TREE_MAP, from), *expose = tree_new(&im->tree, TREE_LIST, from);
  struct tree_node *volumes = tree_new(&im->tree, TREE_LIST, from), *configs = tree_new(&im->tree, TREE_LIST, from);
  const struct tree_node *ports = tree_get(from, "ports"), *mounts = tree_get(from, "volume_mounts"), *env = tree_get(from, "env");
  const char *pull = tree_text(either(from, root, "pull_policy"));
  copy_text(im, out, "image", from, "image");
  copy_text(im, out, "privileged", from, "privileged");
  tree_set(&im->tree, out, "command", tree_get(from, "command"));
  tree_set(&im->tree, out, "environment", env ? env : tree_get(from, "environment"));
  tree_set(&im->tree, out, "mem_limit", memory_limit(im, either(from, root, "memory_limit")));
  tree_set(&im->tree, out, "cpus", either(from, root, "cpu_limit"));
  if (pull && strcmp(pull, "Always") == 0)
    tree_set_text(&im->tree, out, "pull_policy", "always");
  for (size_t i = 0; ports && ports->type == TREE_LIST && i < ports->count; i++)
    if (tree_get_text(ports->entries[i].value, "port"))
      tree_add(&im->tree, expose, tree_get(ports->entries[i].value, "port"));
  for (size_t i = 0; mounts && mounts->type == TREE_LIST && i < mounts->count; i++)
    add_volume(im, root, mounts->entries[i].value, volumes, configs, contents);
  tree_set(&im->tree, out, "expose", expose);
  tree_set(&im->tree, out, "volumes", volumes);
  tree_set(&im->tree, out, "configs", configs);
  return out;
}

/* ---- what Compose does not have ---- */

static json_t *table(const struct mapping *m, const char *key) {
  if (!json_object_get(m->out, key))
    put(m, key, json_object());
  return json_object_get(m->out, key);
}

static void add_number(json_t *to, const char *key, const struct tree_node *from, const char *theirs, long most) {
  long n;
  if (compose_integer(tree_get_text(from, theirs), 0, most, &n))
    json_object_set_new(to, key, json_integer(n));
}

/* A share of a limit that the service does not have. */
static void add_share(const struct mapping *m, json_t *scale, const char *key, const struct tree_node *limits, const char *theirs,
                      const char *limit) {
  if (json_object_get(json_object_get(m->out, "resources"), limit))
    add_number(scale, key, limits, theirs, 100);
  else if (tree_get(limits, theirs))
    compose_note(&m->im->compose, tree_get(limits, theirs), m->there, theirs, true,
                 tree_printf(&m->im->tree, "ignored, because it is a percentage of the %s limit, which is not set", limit),
                 tree_printf(&m->im->tree, "set resources.%s, and %s in [service.scale]", limit, key));
}

/* Orbit's cpu_percentage is a share of one core, orca's cpu_percent one of the limit. Of two thresholds the lower one is reached first. */
static void add_core_share(const struct mapping *m, json_t *scale, const struct tree_node *limits) {
  const struct tree_node *given = tree_get(limits, "cpu_percentage");
  double cores = json_number_value(json_object_get(json_object_get(m->out, "resources"), "cpu"));
  long percent;
  if (!compose_integer(tree_text(given), 1, 255, &percent))
    return;
  json_int_t share = cores > 0 ? (json_int_t)((double)percent / cores + 0.5) : 0, other = json_int(scale, "cpu_percent");
  if (cores > 0 && share <= 100)
    json_object_set_new(scale, "cpu_percent", json_integer(other && other < share ? other : share ? share : 1));
  else
    compose_note(&m->im->compose, given, m->there, "cpu_percentage", true,
                 cores > 0 ? "this threshold exceeds the container's CPU limit, so it is never reached"
                           : "CPU autoscaling is disabled, because the service has no CPU limit",
                 cores > 0 ? "set cpu_percent in [service.scale] to a percentage of the limit"
                           : say(m, "set resources.cpu = 1, and cpu_percent = %ld in [service.scale]", percent));
}

/* Orbit's default is the maximum. With one container, all strategies are the same. */
static void add_metrics_strategy(json_t *scale, const struct tree_node *root) {
  const char *strategy = tree_get_text(tree_get(root, "resource_thresholds"), "metrics_strategy");
  bool has_sidecars = tree_get(tree_get(root, "spec"), "containers")->count > 1;

  if (has_sidecars && (json_object_get(scale, "cpu_percent") || json_object_get(scale, "memory_percent")))
    json_object_set_new(scale, "metrics_strategy", json_string(strategy && strcasecmp(strategy, "average") == 0 ? "average" : "max"));
}

static void add_scale(const struct mapping *m, const struct tree_node *root) {
  const struct tree_node *count = tree_get(root, "instance_count"), *limits = tree_get(root, "resource_thresholds"), *codel = tree_get(root, "codel");
  const char *latency = tree_get_text(codel, "target"), *cooldown = tree_get_text(codel, "scale_cooldown");
  long least = 1, most = 1;
  uint64_t ms;
  struct err err;
  compose_integer(tree_get_text(count, "min"), 0, 10000, &least);
  compose_integer(tree_get_text(count, "max"), 1, 10000, &most);
  cooldown = cooldown ? cooldown : tree_get_text(tree_get(root, "scaling_policy"), "cooldown_duration");
  json_t *figures = json_object();
  if (most > least) {
    add_share(m, figures, "cpu_percent", limits, "cpu_percentage_relative", "cpu");
    add_core_share(m, figures, limits);
    add_share(m, figures, "memory_percent", limits, "memory_percentage", "memory");
    if (latency && spec_parse_duration(latency, &ms, &err) == 0 && ms)
      json_object_set_new(figures, "latency_ms", json_integer((json_int_t)ms));
  }
  if (!json_object_size(figures)) {
    if (least != 1)
      put(m, "replicas", json_integer(least));
    json_decref(figures);
    return;
  }
  json_t *scale = table(m, "scale");
  put(m, "replicas", json_string("auto"));
  json_object_set_new(scale, "min", json_integer(least > 0 ? least : 1));
  json_object_set_new(scale, "max", json_integer(most));
  json_object_update_new(scale, figures);
  add_metrics_strategy(scale, root);
  if (cooldown)
    json_object_set_new(scale, "cooldown", json_string(cooldown));
  add_number(scale, "overload_status", codel, "overload_status_code", 599);
}

static void add_deploy(const struct mapping *m, const struct tree_node *rules) {
  const char *timeout = tree_get_text(rules, "timeout");
  if (!rules)
    return;
  add_number(table(m, "deploy"), "max_unavailable", rules, "max_unavailable", 10000);
  add_number(table(m, "deploy"), "max_surge", rules, "max_surge", 10000);
  if (timeout)
    json_object_set_new(table(m, "deploy"), "timeout", json_string(timeout));
}

/* Of any container: they share their address. */
static void add_ports(const struct mapping *m, const struct tree_node *container) {
  tree_each(e, tree_get(container, "ports")) {
    const char *protocol = tree_get_text(e->value, "protocol"), *udp = protocol && strcasecmp(protocol, "udp") == 0 ? "/udp" : "";
    long port, outside;
    if (!compose_integer(tree_get_text(e->value, "port"), 1, 65535, &port))
      continue;
    if (compose_integer(tree_get_text(e->value, "target_port"), 1, 65535, &outside))
      put_item(m, "extra_ports", json_sprintf("0.0.0.0:%ld:%ld%s", outside, port, udp));
    if (!compose_integer(tree_get_text(e->value, "node_port"), 1, 65535, &outside))
      continue;
    if (!*udp && port == json_int(m->out, "port") && !json_object_get(m->out, "node_port") && outside != 80 && outside != 443)
      put(m, "node_port", json_integer(outside));
    else
      put_item(m, "node_ports", json_sprintf("%ld:%ld%s", outside, port, udp));
  }
}

static void add_seconds(json_t *to, const char *key, const struct tree_node *from, const char *theirs) {
  int64_t ms;
  if (compose_duration(tree_get_text(from, theirs), &ms) && ms > 0)
    json_object_set_new(to, key, json_integer((ms + 999) / 1000));
}

static void add_probe(const struct mapping *m, const struct tree_node *container) {
  const struct tree_node *check = tree_get(tree_get(container, "health_check"), "tcp_check");
  if (!check)
    return;
  json_object_set_new(table(m, "readiness"), "tcp", json_true());
  add_number(table(m, "readiness"), "port", check, "port", 65535);
  add_number(table(m, "readiness"), "failure_threshold", check, "failure_threshold", 1000);
  add_seconds(table(m, "readiness"), "interval_secs", check, "period");
  add_seconds(table(m, "readiness"), "timeout_secs", check, "timeout");
}

/* Makes a sidecar of what was mapped as a service. */
static void add_sidecar(const struct mapping *m, json_t *service) {
  static const char *const same[] = {"name", "image", "command", "entrypoint", "user", "port", "env", "resources", "volumes", "mounts", "privileged"};
  json_t *one = json_object();
  for (size_t k = 0; k < sizeof same / sizeof *same; k++)
    if (json_object_get(service, same[k]))
      json_object_set(one, same[k], json_object_get(service, same[k]));
  json_each(volume, json_object_get(service, "volumes")) {
    const char *text = json_string_value(volume);
    int len = text ? (int)strcspn(text, ":") : 0;
    if (len) /* sidecars have volumes of the service only */
      put_item(m, "volumes", json_sprintf("%.*s:/volumes/%.*s", len, text, len, text));
  }
  put_item(m, "containers", one);
}

/* The container that others reach from outside: the service's own. */
static size_t main_container(const struct tree_node *containers) {
  size_t with_port = SIZE_MAX;
  for (size_t i = containers->count; i-- > 0;) {
    const struct tree_node *ports = tree_get(containers->entries[i].value, "ports");
    if (ports && ports->type == TREE_LIST && ports->count && tree_get(ports->entries[0].value, "node_port"))
      return i;
    with_port = ports ? i : with_port;
  }
  return with_port == SIZE_MAX ? 0 : with_port;
}

static int map_orbit(struct importer *im, const struct tree_node *from) {
  const struct tree_node *containers = tree_get(tree_get(from, "spec"), "containers");
  const char *name = tree_get_text(from, "name");
  if (!name || !containers || containers->type != TREE_LIST || !containers->count)
    return err_set(im->compose.err, ERR_INVALID, "%s:%u: expected `name` and `spec.containers`: is this an Orbit service file?", from->file->name,
                   from->line);
  struct tree_node *root = tree_new(&im->tree, TREE_MAP, from), *services = tree_new(&im->tree, TREE_MAP, from);
  struct tree_node *contents = tree_new(&im->tree, TREE_MAP, from);
  size_t first = main_container(containers);
  const struct tree_node *own = containers->entries[first].value;
  importer_name(im, name);
  tree_set(&im->tree, services, name, container_tree(im, from, own, contents));
  for (size_t i = 0; i < containers->count; i++) {
    const struct tree_node *one = containers->entries[i].value;
    if (i != first && tree_get_text(one, "name"))
      tree_set(&im->tree, services, tree_get_text(one, "name"), container_tree(im, from, one, contents));
  }
  tree_set(&im->tree, root, "services", services);
  tree_set(&im->tree, root, "configs", contents);
  if (map_foreign_services(im, root) < 0)
    return -1;
  const struct mapping m = {
      .im = im, .service = from, .there = name, .name = import_name(&im->tree, name), .out = json_array_get(im->out->services, 0)};
  add_scale(&m, from);
  add_deploy(&m, tree_get(from, "rolling_update_config"));
  add_probe(&m, own);
  tree_each(e, containers) add_ports(&m, e->value);
  note_rest(im, from, own);
  for (size_t i = 0; i < containers->count; i++) /* as its containers know each other */
    if (tree_get_text(containers->entries[i].value, "name"))
      put_item(&m, "aliases", json_sprintf("%s-%s", name, tree_get_text(containers->entries[i].value, "name")));
  while (json_array_size(im->out->services) > 1) {
    add_sidecar(&m, json_array_get(im->out->services, 1));
    json_array_remove(im->out->services, 1);
  }
  return 0;
}

int import_orbit(const struct compose_input *input, const char *file, struct import_project *ret, struct err *err) {
  struct importer im;
  importer_start(&im, input, ret, err);
  const struct tree_node *root = yaml_read_file(&im.tree, input->source, file, err);
  return importer_end(&im, root ? map_orbit(&im, root) : -1);
}
