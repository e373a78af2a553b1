/* The mapping: a service of Docker Compose becomes one of orca, or a job. */
#include <string.h>

#include "common/json.h"
#include "orcactl/import/checked.h"
#include "orcactl/import/importer.h"
#include "orcactl/import/merge.h"

static void map_text(const struct mapping *m, const char *key, const char *ours) {
  const struct tree_node *value = tree_get(m->service, key);
  if (tree_text(value) && *value->text)
    put(m, ours, plain_text(m, value, key, value->text));
}

static void map_image(const struct mapping *m) {
  const struct tree_node *build = tree_get(m->service, "build"), *pull = tree_get(m->service, "pull_policy");
  const char *image = tree_get_text(m->service, "image"), *policy = tree_text(pull);
  if (image)
    map_text(m, "image", "image");
  else if (build)
    put(m, "image", json_sprintf("%s-%s:latest", m->im->there, m->there));
  if (build && build->type != TREE_NULL)
    note(m, build, "build", image ? "the image is taken from its registry" : "the image that `docker compose build` made is used",
         "to have the cluster build it from its repository, write [service.build] instead of `image` (docs/services/builds.md)");
  if (build && !image)
    put(m, "pull", json_string("never"));
  else if (policy && (strcmp(policy, "always") == 0 || strcmp(policy, "never") == 0))
    put(m, "pull", json_string(policy));
  else if (policy && strcmp(policy, "missing") != 0 && strcmp(policy, "if_not_present") != 0)
    note(m, pull, "pull_policy", "has no counterpart", "`pull` is \"if-absent\", \"always\" or \"never\"");
}

static void map_command(const struct mapping *m, const char *key) {
  const struct tree_node *value = tree_get(m->service, key);
  json_t *words = command_words(m, value, key);
  if (words)
    put(m, key, words);
  else if (value && value->type != TREE_NULL)
    note(m, value, key, "an empty one cannot replace that of the image", "write the program and its arguments in `entrypoint`");
}

static bool is_on(const struct mapping *m, const struct tree_node *profiles) {
  const struct import_options *o = m->im->options;
  for (size_t i = 0; i < profiles->count; i++)
    for (size_t k = 0; tree_text(profiles->entries[i].value) && k < o->profile_count; k++)
      if (strcmp(o->profiles[k], profiles->entries[i].value->text) == 0 || strcmp(o->profiles[k], "*") == 0)
        return true;
  return profiles->count == 0;
}

static void map_replicas(const struct mapping *m) {
  const struct tree_node *deploy = tree_get(m->service, "deploy"), *profiles = tree_get(m->service, "profiles");
  const struct tree_node *scale = tree_get(deploy, "replicas") ? tree_get(deploy, "replicas") : tree_get(m->service, "scale");
  const char *mode = tree_get_text(deploy, "mode");
  long n;
  if (profiles && profiles->type == TREE_LIST && !is_on(m, profiles)) {
    put(m, "replicas", json_integer(0));
    note(m, profiles, "profiles", "a service whose profile is off has no instance",
         "start it with `orcactl scale NAME 1`, or import with --profile NAME");
  } else if (mode && strncmp(mode, "global", 6) == 0) {
    put(m, "replicas", json_string("per-node"));
  } else if (read_number(tree_text(scale), 0, 10000, &n) && n != 1) {
    put(m, "replicas", json_integer(n));
  }
}

static bool exists(const struct mapping *m, const char *service) {
  const struct tree_node *other = tree_get(tree_get(m->root, "services"), service), *profiles = tree_get(other, "profiles");
  return other && (!profiles || profiles->type != TREE_LIST || is_on(m, profiles));
}

/* Whether other services wait until it has ended. */
static bool is_job(const struct tree_node *services, const char *name) {
  for (size_t i = 0; i < services->count; i++) {
    const char *condition = tree_get_text(tree_get(tree_get(services->entries[i].value, "depends_on"), name), "condition");
    if (condition && strcmp(condition, "service_completed_successfully") == 0)
      return true;
  }
  return false;
}

static void map_dependencies(const struct mapping *m) {
  const struct tree_node *value = tree_get(m->service, "depends_on"), *names = as_map(&m->im->tree, value, 0);
  for (size_t i = 0; names && names->type == TREE_MAP && i < names->count; i++) {
    const char *name = names->entries[i].key;
    if (is_job(tree_get(m->root, "services"), name))
      note(m, value, "depends_on", tree_printf(&m->im->tree, "services do not wait for the end of %s, which is a job now", name),
           "if it prepares a new version, as migrations do, write it as [service.release]");
    else if (!exists(m, name))
      note(m, value, "depends_on", tree_printf(&m->im->tree, "%s is not there, or its profile is off", name), "the service does not wait for it");
    else
      json_array_append_new(list(m, "depends_on"), json_string(import_name(&m->im->tree, name)));
  }
}

static void add_alias(const struct mapping *m, const struct tree_node *at, const char *key, const char *name) {
  if (!name || !*name || strcmp(name, m->name) == 0)
    return;
  if (name[strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789-.")]) {
    note(m, at, key, tree_printf(&m->im->tree, "other services cannot reach it as %s: names have small letters, digits, - and .", name),
         tree_printf(&m->im->tree, "use %s where they name it", m->name));
    return;
  }
  json_t *aliases = list(m, "aliases");
  json_each(one, aliases) if (strcmp(json_string_value(one), name) == 0) return;
  json_array_append_new(aliases, json_string(name));
}

static void map_networks(const struct mapping *m) {
  const struct tree_node *mode = tree_get(m->service, "network_mode"), *networks = as_map(&m->im->tree, tree_get(m->service, "networks"), 0);
  const char *text = tree_text(mode);
  if (text && strcmp(text, "host") == 0) {
    put(m, "network", json_string("host"));
    json_object_set_new(m->im->out->policy, "allow_host_network", json_true());
    return;
  }
  if (text && strcmp(text, "bridge") != 0 && strcmp(text, "default") != 0)
    note(m, mode, "network_mode", "has no counterpart", "containers that share a network are [[service.containers]] of one service");
  add_alias(m, m->service, "name", m->there);
  add_alias(m, tree_get(m->service, "container_name"), "container_name", tree_get_text(m->service, "container_name"));
  add_alias(m, tree_get(m->service, "hostname"), "hostname", tree_get_text(m->service, "hostname"));
  for (size_t i = 0; networks && networks->type == TREE_MAP && i < networks->count; i++) {
    const struct tree_node *network = networks->entries[i].value, *aliases = tree_get(network, "aliases");
    for (size_t k = 0; aliases && k < aliases->count; k++)
      add_alias(m, aliases, "networks", tree_text(aliases->entries[k].value));
    if (tree_get(network, "ipv4_address") || tree_get(network, "ipv6_address"))
      note(m, network, "networks", "a fixed address has no counterpart", "reach the service by its name");
  }
}

static void map_restart(const struct mapping *m) {
  const struct tree_node *restart = tree_get(m->service, "restart"), *policy = tree_get(tree_get(m->service, "deploy"), "restart_policy");
  const char *text = tree_text(restart) ? restart->text : tree_get_text(policy, "condition");
  if (!text)
    return;
  if (strcmp(text, "no") == 0 || strcmp(text, "none") == 0 || strcmp(text, "false") == 0)
    put(m, "restart", json_string("never"));
  else if (strncmp(text, "on-failure", 10) == 0)
    put(m, "restart", json_string("on-failure"));
}

/* What [policy] must allow. */
static void map_rights(const struct mapping *m) {
  static const char *const keys[][3] = {{"devices", "devices", "allow_devices"}, {"cap_add", "caps", "allow_caps"}};
  if (tree_is_true(tree_get(m->service, "privileged"))) {
    put(m, "privileged", json_true());
    json_object_set_new(m->im->out->policy, "allow_privileged", json_true());
  }
  for (size_t k = 0; k < 2; k++) {
    const struct tree_node *from = tree_get(m->service, keys[k][0]);
    for (size_t i = 0; from && from->type == TREE_LIST && i < from->count; i++) {
      const char *text = tree_text(from->entries[i].value);
      if (!text)
        continue;
      json_array_append_new(list(m, keys[k][1]), json_string(text));
      policy_allow(m->im, keys[k][2], tree_copy(&m->im->tree, text, k == 0 ? strcspn(text, ":") : strlen(text)));
    }
  }
}

void policy_allow(struct importer *im, const char *key, const char *what) {
  json_t *allowed = json_object_get(im->out->policy, key);
  if (!allowed) {
    json_object_set_new(im->out->policy, key, json_array());
    allowed = json_object_get(im->out->policy, key);
  }
  json_each(one, allowed) if (strcmp(json_string_value(one), what) == 0) return;
  json_array_append_new(allowed, json_string(what));
}

static void map_service(const struct mapping *m) {
  put(m, "name", json_string(m->name));
  map_image(m);
  map_environment(m); /* before the commands, in which its secrets are looked for */
  map_command(m, "entrypoint");
  map_command(m, "command");
  map_text(m, "user", "user");
  map_text(m, "working_dir", "workdir");
  map_replicas(m);
  map_ports(m);
  map_dependencies(m);
  map_networks(m);
  map_restart(m);
  map_text(m, "stop_signal", "stop_signal");
  map_text(m, "stop_grace_period", "stop_grace");
  map_volumes(m);
  map_files(m);
  map_rights(m);
  map_resources(m);
  map_placement(m);
  map_health(m);
  note_losses(m);
}

static bool is_taken(const struct import_project *project, const char *name) {
  json_t *const lists[] = {project->services, project->jobs};
  for (size_t k = 0; k < 2; k++) {
    json_each(one, lists[k]) if (strcmp(json_text_or_null(one, "name"), name) == 0) return true;
  }
  return false;
}

int map_services(struct importer *im, const struct tree_node *root) {
  const struct tree_node *services = tree_get(root, "services");
  for (size_t i = 0; services && i < services->count && !im->tree.failed; i++) {
    const char *there = services->entries[i].key, *name = import_name(&im->tree, there);
    const struct mapping m = {im, root, services->entries[i].value, there, name, json_object()};
    bool job = is_job(services, there);
    map_service(&m);
    if (is_taken(im->out, name))
      note(&m, m.service, "name", "another service has the same name in small letters", "the service was left out: give it another name");
    else if (keep_accepted(&m, job))
      json_array_append(job ? im->out->jobs : im->out->services, m.out);
    json_decref(m.out);
  }
  if (!json_array_size(im->out->services) && !json_array_size(im->out->jobs) && !im->tree.failed)
    return err_set(im->err, ERR_INVALID, "there is no service to import");
  return 0;
}
