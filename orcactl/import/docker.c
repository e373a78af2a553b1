/* Containers of this machine: what `docker inspect` shows, without what their images say anyway. */
#include <string.h>

#include "common/json.h"
#include "orcactl/import/engine.h"
#include "orcactl/import/engine_tree.h"
#include "orcactl/import/other_keys.h"

const char *engine_project(const json_t *labels) {
  static const char *const keys[] = {"coolify.projectName", "com.docker.compose.project", "com.docker.stack.namespace"};
  for (size_t i = 0; i < sizeof keys / sizeof *keys; i++)
    if (json_string_length(json_object_get(labels, keys[i])))
      return json_text_or_null(labels, keys[i]);
  return "default";
}

static const char *service_name(const json_t *container) {
  static const char *const keys[] = {"com.docker.compose.service", "com.docker.swarm.service.name"};
  const json_t *labels = json_at(container, "Config.Labels");
  const char *name = json_text_at(container, "Name");
  for (size_t i = 0; i < sizeof keys / sizeof *keys; i++)
    if (json_string_length(json_object_get(labels, keys[i])))
      return json_text_or_null(labels, keys[i]);
  return *name == '/' ? name + 1 : name;
}

static void take_ports(struct importer *im, struct tree_node *service, const json_t *container) {
  struct tree_node *ports = tree_new(&im->tree, TREE_LIST, service), *expose = tree_new(&im->tree, TREE_LIST, service);
  const char *key;
  json_t *bindings;
  json_object_foreach((json_t *)(uintptr_t)json_at(container, "HostConfig.PortBindings"), key, bindings) {
    const json_t *binding = json_array_get(bindings, 0); /* a second one is the same port for IPv6 */
    struct tree_node *port = tree_new(&im->tree, TREE_MAP, service);
    tree_set_text(&im->tree, port, "target", tree_copy(&im->tree, key, strcspn(key, "/")));
    tree_set_text(&im->tree, port, "protocol", strstr(key, "/udp") ? "udp" : "tcp");
    take_json(im, port, "published", binding, NULL, "HostPort");
    take_json(im, port, "host_ip", binding, NULL, "HostIp");
    tree_add(&im->tree, ports, port);
  }
  json_object_foreach((json_t *)(uintptr_t)json_at(container, "Config.ExposedPorts"), key, bindings) if (strstr(key, "/tcp"))
      tree_add(&im->tree, expose, tree_new_text(&im->tree, service, tree_copy(&im->tree, key, strcspn(key, "/"))));
  tree_set(&im->tree, service, "ports", ports);
  tree_set(&im->tree, service, "expose", expose);
}

static void take_mounts(struct importer *im, struct tree_node *service, struct tree_node *volumes, const json_t *mounts) {
  struct tree_node *list_of = tree_new(&im->tree, TREE_LIST, service);
  json_each(one, mounts) {
    struct tree_node *volume = tree_new(&im->tree, TREE_MAP, service);
    const char *name = json_text_at(one, "Name"), *target = json_text_at(one, "Destination");
    take_json(im, volume, "type", one, NULL, "Type");
    take_json(im, volume, "target", one, NULL, "Destination");
    if (json_is_false(json_at(one, "RW")))
      tree_set_text(&im->tree, volume, "read_only", "true");
    if (*name)
      tree_set_text(&im->tree, volume, "source", take_volume(im, volumes, name, target));
    else
      take_json(im, volume, "source", one, NULL, "Source");
    tree_add(&im->tree, list_of, volume);
  }
  tree_set(&im->tree, service, "volumes", list_of);
}

static void take_limits(struct importer *im, struct tree_node *service, const json_t *host) {
  static const char *const same[][2] = {{"mem_limit", "Memory"},         {"mem_reservation", "MemoryReservation"},
                                        {"memswap_limit", "MemorySwap"}, {"cpu_shares", "CpuShares"},
                                        {"cpuset", "CpusetCpus"},        {"cpu_quota", "CpuQuota"},
                                        {"cpu_period", "CpuPeriod"}};
  const json_t *swappiness = json_at(host, "MemorySwappiness");
  json_int_t cpus = json_integer_value(json_at(host, "NanoCpus")), pids = json_integer_value(json_at(host, "PidsLimit"));
  struct tree_node *devices = tree_new(&im->tree, TREE_LIST, service);
  size_t i;
  json_t *one;
  for (i = 0; i < sizeof same / sizeof *same; i++)
    take_json(im, service, same[i][0], host, NULL, same[i][1]);
  if (cpus > 0)
    tree_set_text(&im->tree, service, "cpus", tree_printf(&im->tree, "%.2f", (double)cpus / 1e9));
  if (pids > 0)
    tree_set_text(&im->tree, service, "pids_limit", tree_printf(&im->tree, "%" JSON_INTEGER_FORMAT, pids));
  if (json_integer_value(json_at(host, "ShmSize")) > 64 << 20)
    take_json(im, service, "shm_size", host, NULL, "ShmSize");
  if (json_is_integer(swappiness) && json_integer_value(swappiness) >= 0)
    tree_set_text(&im->tree, service, "mem_swappiness", tree_printf(&im->tree, "%" JSON_INTEGER_FORMAT, json_integer_value(swappiness)));
  json_array_foreach(json_at(host, "Devices"), i, one)
      tree_add(&im->tree, devices,
               tree_new_text(&im->tree, service,
                             tree_printf(&im->tree, "%s:%s:%s", json_text_at(one, "PathOnHost"), json_text_at(one, "PathInContainer"),
                                         json_text_at(one, "CgroupPermissions"))));
  if (devices && devices->count)
    tree_set(&im->tree, service, "devices", devices);
}

static bool is_host(const json_t *host, const char *key) {
  return strcmp(json_text(host, key), "host") == 0;
}

/* Docker adds label=disable itself where a container has the host's processes, shared memory or rights. */
static void take_security(struct importer *im, struct tree_node *service, const json_t *host) {
  bool privileged = json_flag(host, "Privileged"), implied = privileged || is_host(host, "PidMode") || is_host(host, "IpcMode");
  json_each(option, json_at(host, "SecurityOpt")) {
    if (!implied || strcmp(json_as_text(option), "label=disable") != 0)
      append_text(im, service, "security_opt", json_as_text(option));
  }
  if (!privileged && json_is_array(json_at(host, "MaskedPaths")) && !json_array_size(json_at(host, "MaskedPaths")))
    append_text(im, service, "security_opt", "systempaths=unconfined");
}

/* Without what Docker fills in for every container. */
static void take_namespaces(struct importer *im, struct tree_node *service, const json_t *container) {
  const json_t *host = json_at(container, "HostConfig");
  const char *network = json_text(host, "NetworkMode"), *hostname = json_text_at(container, "Config.Hostname");
  bool joins = strncmp(network, "container:", 10) == 0;
  if (joins || is_listed(network, "host none"))
    take_json(im, service, "network_mode", host, NULL, "NetworkMode");
  if (!is_listed(json_text(host, "IpcMode"), "private shareable"))
    take_json(im, service, "ipc", host, NULL, "IpcMode");
  if (!joins && !is_host(host, "NetworkMode") && !is_host(host, "UTSMode") &&
      (strlen(hostname) != 12 || strncmp(json_text(container, "Id"), hostname, 12) != 0))
    take_json(im, service, "hostname", container, NULL, "Config.Hostname");
}

static void take_options(struct importer *im, struct tree_node *service, const json_t *container) {
  static const char *const same[][2] = {{"privileged", "Privileged"},
                                        {"cap_add", "CapAdd"},
                                        {"cap_drop", "CapDrop"},
                                        {"dns", "Dns"},
                                        {"dns_search", "DnsSearch"},
                                        {"dns_opt", "DnsOptions"},
                                        {"extra_hosts", "ExtraHosts"},
                                        {"group_add", "GroupAdd"},
                                        {"sysctls", "Sysctls"},
                                        {"read_only", "ReadonlyRootfs"},
                                        {"init", "Init"},
                                        {"oom_score_adj", "OomScoreAdj"},
                                        {"oom_kill_disable", "OomKillDisable"},
                                        {"device_cgroup_rules", "DeviceCgroupRules"},
                                        {"pid", "PidMode"},
                                        {"uts", "UTSMode"},
                                        {"userns_mode", "UsernsMode"},
                                        {"runtime", "Runtime"},
                                        {"restart", "RestartPolicy.Name"}};
  const json_t *host = json_at(container, "HostConfig"), *grace = json_at(container, "Config.StopTimeout");
  const char *path;
  json_t *options;
  for (size_t i = 0; i < sizeof same / sizeof *same; i++)
    take_json(im, service, same[i][0], host, NULL, same[i][1]);
  json_object_foreach((json_t *)(uintptr_t)json_at(host, "Tmpfs"), path, options)
      append_text(im, service, "tmpfs", tree_printf(&im->tree, "%s%s%s", path, json_string_length(options) ? ":" : "", json_as_text(options)));
  if (json_is_integer(grace) && json_integer_value(grace) >= 0)
    tree_set_text(&im->tree, service, "stop_grace_period", tree_printf(&im->tree, "%" JSON_INTEGER_FORMAT "s", json_integer_value(grace)));
  take_ulimits(im, service, json_at(host, "Ulimits"));
  take_logging(im, service, host, "LogConfig.Type", "LogConfig.Config");
  take_security(im, service, host);
  take_namespaces(im, service, container);
}

static void note_rest(struct importer *im, const struct tree_node *service, const char *name, const json_t *container) {
  static const struct consequence consequences[] = {
      {"DeviceRequests", "no GPU is assigned", "add [service.resources.gpu]"},
      {"Links", "link names do not resolve", "set `aliases` on the linked services"},
      {"PublishAllPorts", "exposed ports are not published", "set `node_ports`"},
      {"AutoRemove", "the service is not removed when its container exits", "use a [[job]] for one-off commands"},
      {"CgroupParent", "the container uses Docker's default cgroup", "set limits in [service.resources]"},
      {"BlkioWeight BlkioWeightDevice BlkioDeviceReadBps BlkioDeviceWriteBps BlkioDeviceReadIOps BlkioDeviceWriteIOps", "disk I/O is not limited",
       "omit it"},
      {"CpuRealtimePeriod CpuRealtimeRuntime", "real-time scheduling is unavailable", "omit it"},
      {"StorageOpt", "the container's writable layer has no size limit", "keep data in a volume, which can have a `size`"},
      {"MacAddress", "the container gets a new MAC address", "set `mac_address` if it must stay the same"},
      {0}};
  const struct other_keys of = {im, name, consequences};
  note_other_keys(
      &of, "HostConfig.", tree_from_json(im, service, json_at(container, "HostConfig")),
      "Binds Mounts VolumesFrom PortBindings NetworkMode RestartPolicy LogConfig ContainerIDFile ConsoleSize Privileged CapAdd CapDrop Dns "
      "DnsSearch DnsOptions ExtraHosts GroupAdd Sysctls Tmpfs Ulimits ReadonlyRootfs SecurityOpt MaskedPaths ReadonlyPaths Init OomScoreAdj "
      "OomKillDisable Devices DeviceCgroupRules PidMode IpcMode UTSMode UsernsMode CgroupnsMode Runtime ShmSize Memory MemoryReservation "
      "MemorySwap MemorySwappiness NanoCpus CpuShares CpusetCpus CpuQuota CpuPeriod PidsLimit");
  note_other_keys(&of, "Config.", tree_from_json(im, service, json_at(container, "Config")),
                  "Image Cmd Entrypoint User WorkingDir StopSignal StopTimeout Env Labels ExposedPorts Volumes Healthcheck Hostname Domainname Tty "
                  "OpenStdin StdinOnce AttachStdin AttachStdout AttachStderr ArgsEscaped Shell OnBuild");
}

static void take_labels(struct importer *im, struct tree_node *service, const json_t *labels, const json_t *of_image) {
  struct tree_node *to = tree_new(&im->tree, TREE_MAP, service);
  const char *key;
  json_t *value;
  json_object_foreach((json_t *)(uintptr_t)labels, key, value) if (!json_equal(value, json_object_get(of_image, key)))
      tree_set(&im->tree, to, tree_copy(&im->tree, key, strlen(key)), tree_from_json(im, service, value));
  tree_set(&im->tree, service, "labels", to);
}

static struct tree_node *container_tree(struct importer *im, const struct tree_node *at, struct tree_node *volumes, const json_t *container,
                                        const json_t *image) {
  static const char *const same[][2] = {{"command", "Config.Cmd"},
                                        {"entrypoint", "Config.Entrypoint"},
                                        {"user", "Config.User"},
                                        {"working_dir", "Config.WorkingDir"},
                                        {"stop_signal", "Config.StopSignal"},
                                        {"domainname", "Config.Domainname"},
                                        {"tty", "Config.Tty"},
                                        {"stdin_open", "Config.OpenStdin"}};
  struct tree_node *service = tree_new(&im->tree, TREE_MAP, at);
  take_json(im, service, "image", container, NULL, "Config.Image");
  for (size_t i = 0; i < sizeof same / sizeof *same; i++)
    take_json(im, service, same[i][0], container, image, same[i][1]);
  const char *name = json_text_at(container, "Name");
  tree_set_text(&im->tree, service, "container_name", tree_copy(&im->tree, name + (*name == '/'), strlen(name + (*name == '/'))));
  take_environment(im, service, json_at(container, "Config.Env"), json_at(image, "Config.Env"));
  take_labels(im, service, json_at(container, "Config.Labels"), json_at(image, "Config.Labels"));
  take_ports(im, service, container);
  take_mounts(im, service, volumes, json_at(container, "Mounts"));
  take_limits(im, service, json_at(container, "HostConfig"));
  take_options(im, service, container);
  if (!json_equal(json_at(container, "Config.Healthcheck"), json_at(image, "Config.Healthcheck")))
    take_healthcheck(im, service, json_at(container, "Config.Healthcheck"));
  return service;
}

int import_containers(const struct compose_input *input, const char *project, const json_t *containers, struct import_project *ret, struct err *err) {
  struct importer im;
  struct tree_node *services = NULL, *volumes = NULL;
  importer_start(&im, input, ret, err);
  importer_name(&im, project);
  const struct tree_node *root = new_root(&im, "docker", &services, &volumes);
  json_each(one, containers) {
    const json_t *container = json_object_get(one, "container");
    const char *name = service_name(container);
    struct tree_node *service = container_tree(&im, root, volumes, container, json_object_get(one, "image"));
    const struct tree_node *before = tree_get(services, name);
    long count = 1;
    if (!before)
      note_rest(&im, service, tree_copy(&im.tree, name, strlen(name)), container);
    if (before) { /* another instance of the same service */
      compose_integer(tree_get_text(before, "scale"), 1, 10000, &count);
      tree_set_text(&im.tree, service, "scale", tree_printf(&im.tree, "%ld", count + 1));
    }
    tree_set(&im.tree, services, tree_copy(&im.tree, name, strlen(name)), service);
  }
  return importer_end(&im, map_foreign_services(&im, root));
}
