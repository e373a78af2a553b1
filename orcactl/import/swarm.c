/* Services of a Docker swarm, as /services lists them. */
#include <string.h>

#include "common/crypto/crypto.h"
#include "common/json.h"
#include "orcactl/import/engine.h"
#include "orcactl/import/engine_tree.h"
#include "orcactl/import/other_keys.h"

/* The config's text; NULL: it is none, or unknown. */
static const char *config_text(struct importer *im, const json_t *configs, const char *id) {
  size_t len;
  json_each(one, configs) {
    const char *data = json_text_at(one, "Spec.Data");
    if (strcmp(json_text_at(one, "ID"), id) != 0)
      continue;
    char *text = tree_alloc(&im->tree, strlen(data) + 1);
    if (text && crypto_from_base64(data, strlen(data), text, strlen(data), &len) == 0 && !memchr(text, 0, len))
      return text;
  }
  return NULL;
}

static void take_files(struct importer *im, struct tree_node *root, struct tree_node *service, const json_t *container, const json_t *configs) {
  struct tree_node *secrets = tree_new(&im->tree, TREE_LIST, service), *mounted = tree_new(&im->tree, TREE_LIST, service);
  struct tree_node *contents = tree_new(&im->tree, TREE_MAP, service);
  const struct tree_node *known = tree_get(root, "configs");
  size_t i;
  json_t *one;
  for (i = 0; known && i < known->count; i++)
    tree_set(&im->tree, contents, known->entries[i].key, known->entries[i].value);
  json_array_foreach(json_at(container, "Secrets"), i, one) {
    struct tree_node *item = tree_new(&im->tree, TREE_MAP, service);
    take_json(im, item, "source", one, NULL, "SecretName");
    take_json(im, item, "target", one, NULL, "File.Name");
    tree_add(&im->tree, secrets, item);
  }
  json_array_foreach(json_at(container, "Configs"), i, one) {
    struct tree_node *item = tree_new(&im->tree, TREE_MAP, service), *config = tree_new(&im->tree, TREE_MAP, service);
    const char *name = json_text_at(one, "ConfigName"), *text = config_text(im, configs, json_text_at(one, "ConfigID"));
    take_json(im, item, "source", one, NULL, "ConfigName");
    take_json(im, item, "target", one, NULL, "File.Name");
    tree_add(&im->tree, mounted, item);
    if (text)
      tree_set_text(&im->tree, config, "content", text);
    tree_set(&im->tree, contents, tree_copy(&im->tree, name, strlen(name)), config);
  }
  tree_set(&im->tree, service, "secrets", secrets);
  tree_set(&im->tree, service, "configs", mounted);
  tree_set(&im->tree, root, "configs", contents);
}

/* pairs: a key, then its path, and so on; NULL ends them. */
static void take_section(struct importer *im, struct tree_node *to, const char *key, const json_t *from, const char *const *pairs) {
  struct tree_node *section = tree_new(&im->tree, TREE_MAP, to);
  for (; *pairs; pairs += 2)
    take_json(im, section, pairs[0], from, NULL, pairs[1]);
  tree_set(&im->tree, to, key, section->count ? section : NULL);
}

/* "ADDRESS NAME…", as in /etc/hosts. */
static void take_hosts(struct importer *im, struct tree_node *service, const json_t *hosts) {
  json_each(line, hosts) {
    const char *address = json_as_text(line);
    int address_len = (int)strcspn(address, " ");
    for (const char *name = address + address_len; *(name += strspn(name, " ")); name += strcspn(name, " "))
      append_text(im, service, "extra_hosts", tree_printf(&im->tree, "%.*s=%.*s", (int)strcspn(name, " "), name, address_len, address));
  }
}

static void take_mounts(struct importer *im, struct tree_node *service, struct tree_node *volumes, const json_t *mounts) {
  struct tree_node *list_of = tree_new(&im->tree, TREE_LIST, service);
  json_each(one, mounts) {
    struct tree_node *item = tree_new(&im->tree, TREE_MAP, service);
    const char *source = json_text_at(one, "Source"), *target = json_text_at(one, "Target");
    take_json(im, item, "type", one, NULL, "Type");
    take_json(im, item, "target", one, NULL, "Target");
    take_json(im, item, "read_only", one, NULL, "ReadOnly");
    take_section(im, item, "tmpfs", one, (const char *const[]){"size", "TmpfsOptions.SizeBytes", "mode", "TmpfsOptions.Mode", NULL});
    take_section(im, item, "volume", one, (const char *const[]){"nocopy", "VolumeOptions.NoCopy", "subpath", "VolumeOptions.Subpath", NULL});
    take_section(im, item, "bind", one, (const char *const[]){"propagation", "BindOptions.Propagation", NULL});
    if (strcmp(json_text_at(one, "Type"), "volume") != 0 || !*source) {
      take_json(im, item, "source", one, NULL, "Source");
    } else {
      const char *name = take_volume(im, volumes, source, target);
      struct tree_node *volume = tree_new(&im->tree, TREE_MAP, service);
      tree_set_text(&im->tree, volume, "name", tree_copy(&im->tree, source, strlen(source)));
      take_json(im, volume, "driver", one, NULL, "VolumeOptions.DriverConfig.Name");
      take_json(im, volume, "driver_opts", one, NULL, "VolumeOptions.DriverConfig.Options");
      tree_set(&im->tree, volumes, name, volume);
      tree_set_text(&im->tree, item, "source", name);
    }
    tree_add(&im->tree, list_of, item);
  }
  tree_set(&im->tree, service, "volumes", list_of);
}

static void take_ports(struct importer *im, struct tree_node *service, const json_t *ports) {
  struct tree_node *list_of = tree_new(&im->tree, TREE_LIST, service);
  json_each(one, ports) {
    struct tree_node *item = tree_new(&im->tree, TREE_MAP, service);
    take_json(im, item, "target", one, NULL, "TargetPort");
    take_json(im, item, "published", one, NULL, "PublishedPort");
    take_json(im, item, "mode", one, NULL, "PublishMode");
    take_json(im, item, "protocol", one, NULL, "Protocol");
    tree_add(&im->tree, list_of, item);
  }
  tree_set(&im->tree, service, "ports", list_of);
}

static void take_deploy(struct importer *im, struct tree_node *service, const json_t *spec) {
  struct tree_node *deploy = tree_new(&im->tree, TREE_MAP, service), *update = tree_new(&im->tree, TREE_MAP, service);
  struct tree_node *placement = tree_new(&im->tree, TREE_MAP, service), *restart = tree_new(&im->tree, TREE_MAP, service);
  json_int_t cpus = json_integer_value(json_at(spec, "TaskTemplate.Resources.Limits.NanoCPUs"));
  const json_t *replicas = json_at(spec, "Mode.Replicated.Replicas");
  if (json_at(spec, "Mode.Global"))
    tree_set_text(&im->tree, deploy, "mode", "global");
  if (replicas)
    tree_set_text(&im->tree, deploy, "replicas", tree_printf(&im->tree, "%" JSON_INTEGER_FORMAT, json_integer_value(replicas)));
  take_json(im, update, "parallelism", spec, NULL, "UpdateConfig.Parallelism");
  take_json(im, update, "order", spec, NULL, "UpdateConfig.Order");
  take_json(im, update, "failure_action", spec, NULL, "UpdateConfig.FailureAction");
  take_nanoseconds(im, update, "delay", spec, "UpdateConfig.Delay");
  take_nanoseconds(im, update, "monitor", spec, "UpdateConfig.Monitor");
  take_json(im, deploy, "endpoint_mode", spec, NULL, "EndpointSpec.Mode");
  take_json(im, placement, "max_replicas_per_node", spec, NULL, "TaskTemplate.Placement.MaxReplicas");
  take_json(im, placement, "constraints", spec, NULL, "TaskTemplate.Placement.Constraints");
  take_json(im, restart, "condition", spec, NULL, "TaskTemplate.RestartPolicy.Condition");
  take_json(im, deploy, "labels", spec, NULL, "Labels");
  tree_set(&im->tree, deploy, "update_config", update);
  tree_set(&im->tree, deploy, "placement", placement);
  tree_set(&im->tree, deploy, "restart_policy", restart);
  tree_set(&im->tree, service, "deploy", deploy);
  take_json(im, service, "mem_limit", spec, NULL, "TaskTemplate.Resources.Limits.MemoryBytes");
  take_json(im, service, "mem_reservation", spec, NULL, "TaskTemplate.Resources.Reservations.MemoryBytes");
  take_json(im, service, "pids_limit", spec, NULL, "TaskTemplate.Resources.Limits.Pids");
  if (cpus > 0)
    tree_set_text(&im->tree, service, "cpus", tree_printf(&im->tree, "%.2f", (double)cpus / 1e9));
}

static struct tree_node *service_tree(struct importer *im, struct tree_node *root, struct tree_node *volumes, const json_t *spec,
                                      const json_t *configs) {
  static const char *const same[][2] = {{"command", "Args"},
                                        {"entrypoint", "Command"},
                                        {"user", "User"},
                                        {"working_dir", "Dir"},
                                        {"stop_signal", "StopSignal"},
                                        {"labels", "Labels"},
                                        {"hostname", "Hostname"},
                                        {"cap_add", "CapabilityAdd"},
                                        {"cap_drop", "CapabilityDrop"},
                                        {"sysctls", "Sysctls"},
                                        {"read_only", "ReadOnly"},
                                        {"init", "Init"},
                                        {"tty", "TTY"},
                                        {"stdin_open", "OpenStdin"},
                                        {"group_add", "Groups"},
                                        {"oom_score_adj", "OomScoreAdj"},
                                        {"dns", "DNSConfig.Nameservers"},
                                        {"dns_search", "DNSConfig.Search"},
                                        {"dns_opt", "DNSConfig.Options"}};
  const json_t *container = json_at(spec, "TaskTemplate.ContainerSpec");
  const char *image = json_text_at(container, "Image");
  struct tree_node *service = tree_new(&im->tree, TREE_MAP, root);
  const char *digest = strstr(image, "@sha256:");
  bool tagged = digest && memchr(image, ':', (size_t)(digest - image)); /* the swarm has added the digest to what was written */
  tree_set_text(&im->tree, service, "image", tree_copy(&im->tree, image, tagged ? (size_t)(digest - image) : strlen(image)));
  for (size_t i = 0; i < sizeof same / sizeof *same; i++)
    take_json(im, service, same[i][0], container, NULL, same[i][1]);
  take_nanoseconds(im, service, "stop_grace_period", container, "StopGracePeriod");
  take_environment(im, service, json_at(container, "Env"), NULL);
  take_healthcheck(im, service, json_at(container, "Healthcheck"));
  take_mounts(im, service, volumes, json_at(container, "Mounts"));
  take_files(im, root, service, container, configs);
  take_ports(im, service, json_at(spec, "EndpointSpec.Ports"));
  take_deploy(im, service, spec);
  take_hosts(im, service, json_at(container, "Hosts"));
  take_ulimits(im, service, json_at(container, "Ulimits"));
  take_logging(im, service, spec, "TaskTemplate.LogDriver.Name", "TaskTemplate.LogDriver.Options");
  if (json_is_true(json_at(container, "Privileges.NoNewPrivileges")))
    append_text(im, service, "security_opt", "no-new-privileges");
  return service;
}

static void note_rest(struct importer *im, const struct tree_node *at, const char *name, const json_t *spec) {
  static const struct consequence consequences[] = {
      {"RollbackConfig", "rollbacks use the same settings as rollouts", "omit it"},
      {"MaxFailureRatio", "a rollout stops at the first failed instance", "omit it"},
      {"Delay MaxAttempts Window", "a container that exits is restarted indefinitely, with backoff", "use a [[job]] with `retries`"},
      {"Preferences", "instances are spread over the nodes", "set placement.spread"},
      {"NanoCPUs", "the scheduler reserves the CPU limit, if one is set", "set resources.cpu_request"},
      {"GenericResources", "these resources are not assigned", "add [service.resources.gpu]"},
      {"ReplicatedJob GlobalJob", "imported as a service, which is restarted when it exits", "use a [[job]]"},
      {"SELinuxContext Seccomp AppArmor", "Docker's default profile applies", "set `security_opt`"},
      {0}};
  static const char *const sections[][2] = {
      {"", "Name Labels TaskTemplate Mode UpdateConfig EndpointSpec"},
      {"Mode.", "Replicated Global"},
      {"UpdateConfig.", "Parallelism Order FailureAction Delay Monitor"},
      {"TaskTemplate.", "ContainerSpec Resources RestartPolicy Placement LogDriver ForceUpdate Runtime Networks"},
      {"TaskTemplate.RestartPolicy.", "Condition"},
      {"TaskTemplate.Placement.", "Constraints MaxReplicas Platforms"},
      {"TaskTemplate.Resources.Reservations.", "MemoryBytes"},
      {"TaskTemplate.ContainerSpec.Privileges.", "NoNewPrivileges"},
      {"TaskTemplate.ContainerSpec.",
       "Image Args Command User Dir StopSignal StopGracePeriod Labels Hostname Hosts CapabilityAdd CapabilityDrop Sysctls "
       "ReadOnly Init TTY OpenStdin Groups OomScoreAdj DNSConfig Ulimits Env Healthcheck Mounts Secrets Configs Privileges Isolation"}};
  const struct other_keys of = {im, name, consequences};
  for (size_t i = 0; i < sizeof sections / sizeof *sections; i++)
    note_other_keys(&of, sections[i][0], tree_from_json(im, at, json_at(spec, sections[i][0])), sections[i][1]);
  if (json_array_size(json_at(spec, "TaskTemplate.Networks")) > 1)
    compose_note(&im->compose, at, name, "TaskTemplate.Networks", true, "the service uses only its project's network",
                 "set `networks`; to reach other projects, also add [[network]] to cluster.toml");
}

int import_swarm(const struct compose_input *input, const char *project, const json_t *services, const json_t *configs, struct import_project *ret,
                 struct err *err) {
  struct importer im;
  struct tree_node *all = NULL, *volumes = NULL;
  importer_start(&im, input, ret, err);
  importer_name(&im, project);
  struct tree_node *root = new_root(&im, "swarm", &all, &volumes);
  json_each(one, services) {
    const char *name = json_text_at(one, "Spec.Name");
    size_t len = strlen(project);
    if (strncmp(name, project, len) == 0 && name[len] == '_' && name[len + 1])
      name += len + 1;
    name = tree_copy(&im.tree, name, strlen(name));
    tree_set(&im.tree, all, name, service_tree(&im, root, volumes, json_object_get(one, "Spec"), configs));
    note_rest(&im, root, name, json_object_get(one, "Spec"));
  }
  return importer_end(&im, map_foreign_services(&im, root));
}
