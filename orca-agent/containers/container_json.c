#include "orca-agent/containers/container_json.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/json.h"
#include "common/overlay/local_network.h"
#include "common/spec/rules/log_settings.h"
#include "common/spec/members.h"
#include "common/spec/pairs.h"
#include "common/spec/roles.h"
#include "common/spec/rules/spec_options.h"
#include "orca-agent/assets/assets.h"
#include "common/spec/rules/spec_wasm.h"
#include "common/spec/spec.h"
#include "common/spec/spec_networks.h"
#include "orca-agent/containers/container_options.h"
#include "orca-agent/core/probes.h"
#include "orca-agent/containers/volume_mounts.h"
#include "orca-agent/network/device_names.h"
#include "orca-agent/network/egress_rules.h"
#include "orca-agent/secrets/probe_secrets.h"
#include "orca-agent/secrets/secret_values.h"
#include "orca-agent/wasm/wasm_image.h"

#define MAX_VALUE ((size_t)1 << 20)
#define DNS_PORT 53u

/* jansson's *_new functions take ownership even on failure, and fail for a NULL value. So the whole tree is built without checks, and a text that is
 * not UTF-8 is detected once, at the end. */
static void put(json_t *object, const char *key, json_t *value, bool *ok) {
  if (json_object_set_new(object, key, value) < 0)
    *ok = false;
}

static void add(json_t *array, json_t *value, bool *ok) {
  if (json_array_append_new(array, value) < 0)
    *ok = false;
}

static json_t *whole_or_null(json_t *root, bool ok) {
  if (!ok)
    json_decref(root);
  return ok ? root : NULL;
}

static json_t *number_text(uint64_t number) {
  return json_sprintf("%" PRIu64, number);
}

static const char *restart_text(Model__RestartPolicy policy) {
  switch (policy) {
  case MODEL__RESTART_POLICY__RESTART_NEVER:
    return "never";
  case MODEL__RESTART_POLICY__RESTART_ON_FAILURE:
    return "on-failure";
  default:
    return "always";
  }
}

static json_t *labels(const struct agent_core *core, const struct agent_instance *i, const Model__ServiceSpec *spec,
                      const struct agent_container_source *from, bool *ok) {
  const Node__Secrets *secrets = from->secrets;
  json_t *object = json_object();
  for (size_t n = 0; n < spec->n_labels; n++)
    if (strncmp(PB_STR(spec->labels[n]->key), "orca.", 5) != 0)
      put(object, PB_STR(spec->labels[n]->key), json_string(PB_STR(spec->labels[n]->value)), ok);
  const Model__Instance *inst = i->assigned->instance;
  put(object, AGENT_LABEL_CLUSTER, json_string(core->cluster_id), ok);
  put(object, AGENT_LABEL_NODE, json_string(core->node), ok);
  put(object, AGENT_LABEL_PROJECT, json_string(i->project), ok);
  put(object, AGENT_LABEL_SERVICE, json_string(i->service), ok);
  put(object, AGENT_LABEL_INSTANCE, number_text(i->number), ok);
  if (*i->sidecar)
    put(object, AGENT_LABEL_CONTAINER, json_string(i->sidecar), ok);
  put(object, AGENT_LABEL_REVISION, number_text(agent_container_revision(i->assigned)), ok);
  put(object, AGENT_LABEL_EPOCH, number_text(inst->epoch), ok);
  put(object, AGENT_LABEL_SPEC, json_string(PB_STR(i->assigned->revision->spec_hash)), ok);
  put(object, AGENT_LABEL_RESTART, json_string(restart_text(agent_instance_restart(i))), ok);
  if (agent_instance_has_standby(i))
    put(object, AGENT_LABEL_STANDBY, json_string("true"), ok);
  if (agent_instance_stops_on_partition(i))
    put(object, AGENT_LABEL_PARTITION, json_string("stop"), ok);
  if (from->health && *from->health)
    put(object, AGENT_LABEL_HEALTH, json_string(PB_GET(spec_options(spec), image_healthcheck, true) ? from->health : AGENT_HEALTH_PORT), ok);
  if (secrets && secrets->n_secrets) {
    char text[AGENT_SECRETS_LABEL_MAX];
    secret_label_write(secrets, spec, text);
    put(object, AGENT_LABEL_SECRETS, json_string(text), ok);
  }
  return object;
}

static json_t *env(const Model__ServiceSpec *spec, const Node__Secrets *secrets, bool *ok, struct err *err) {
  json_t *array = json_array();
  for (size_t n = 0; n < spec->n_env && *ok; n++) {
    const Model__Pair *pair = spec->env[n];
    struct buf value = BUF_INIT(MAX_VALUE);
    if (!*PB_STR(pair->key) || strchr(pair->key, '=')) {
      *ok = false;
      err_set(err, ERR_UNPROCESSABLE, "env: a variable name is empty or contains =");
    } else if (secret_resolve(PB_STR(pair->value), secrets, &value, err) < 0) {
      *ok = false;
      err_context(err, "env.%s", pair->key); /* show only the name: the value may be a secret */
    } else {
      add(array, json_sprintf("%s=%s", pair->key, buf_str(&value)), ok);
    }
    buf_wipe(&value);
  }
  if (*ok && probe_secrets_add(spec, secrets, array, err) < 0)
    *ok = false;
  return array;
}

/* 0: it is no member's. A sidecar has its instance's number. */
static uint32_t member_of(const struct agent_instance *i, char name[MEMBER_NAME_MAX]) {
  uint32_t member = i->assigned ? i->assigned->instance->member : 0;
  member_name(i->service, member, name);
  return member;
}

static json_t *arguments(const char *key, char *const *words, size_t count, const Node__Secrets *secrets, bool *ok, struct err *err) {
  json_t *array = json_array();
  for (size_t n = 0; n < count && *ok; n++) {
    struct buf word = BUF_INIT(MAX_VALUE);
    if (secret_resolve(words[n], secrets, &word, err) < 0) {
      *ok = false;
      err_context(err, "%s[%zu]", key, n);
    } else {
      add(array, json_string(buf_str(&word)), ok);
    }
    buf_wipe(&word);
  }
  return array;
}

/* `bash -c` would run only the first word, and `python manage.py migrate` would succeed without doing anything. A command that starts with a script
 * is left alone. */
static json_t *command(const Model__ServiceSpec *spec, const struct agent_container_source *from, bool *ok, struct err *err) {
  json_t *words = arguments("command", spec->command, spec->n_command, from->secrets, ok, err);
  if (!*ok || !from->takes_script || spec->n_entrypoint || spec->n_command < 2 || strpbrk(spec->command[0], " \t\n$"))
    return words;

  *ok = json_array_insert_new(words, 0, json_string("exec \"$0\" \"$@\"")) == 0;
  return words;
}

static void publish(json_t *bindings, json_t *exposed, const char *address, uint32_t host, uint32_t container, bool udp, bool *ok) {
  char key[32], port[16];
  snprintf(key, sizeof key, "%" PRIu32 "/%s", container, udp ? "udp" : "tcp");
  snprintf(port, sizeof port, "%" PRIu32, host);
  json_t *list = json_object_get(bindings, key);
  if (!list) {
    put(bindings, key, json_array(), ok);
    list = json_object_get(bindings, key);
  }
  add(list, json_pack("{s:s, s:s}", "HostIp", address, "HostPort", port), ok);
  put(exposed, key, json_object(), ok);
}

static void publish_extra(const Model__PortMap *map, uint32_t offset, const struct agent_container_source *from, json_t *bindings, json_t *exposed,
                          bool *ok) {
  uint32_t host = map->host_port + offset, container = map->container_port + offset;
  bool udp = PB_GET(map, protocol, MODEL__PROTOCOL__TCP) == MODEL__PROTOCOL__UDP;
  if (host != DNS_PORT || strcmp(PB_STR(map->address), "0.0.0.0") != 0) {
    publish(bindings, exposed, map->address ? map->address : from->node_address, host, container, udp, ok);
    return;
  }
  json_each(address, from->own_addresses) {
    publish(bindings, exposed, json_string_value(address), host, container, udp, ok);
  }
}

static bool ports(const Model__ServiceSpec *spec, const struct agent_container_source *from, json_t *bindings, json_t *exposed, bool *ok) {
  uint32_t port = PB_GET(spec, port, 0), host_port = PB_GET(spec, host_port, 0);
  if (port > 65535 || host_port > 65535 || (host_port && !port))
    return false;
  if (port) {
    char key[32];
    snprintf(key, sizeof key, "%" PRIu32 "/tcp", port);
    put(exposed, key, json_object(), ok);
  }
  if (host_port)
    publish(bindings, exposed, from->node_address, host_port, port, false, ok);
  for (size_t n = 0; n < spec->n_extra_ports; n++) {
    const Model__PortMap *map = spec->extra_ports[n];
    if (!spec_port_map_valid(map))
      return false;
    for (uint32_t i = 0; i < PB_GET(map, count, 1); i++)
      publish_extra(map, i, from, bindings, exposed, ok);
  }
  return true;
}

static json_t *mounts(const struct agent_core *core, const struct agent_instance *i, const Model__ServiceSpec *spec,
                      const struct agent_container_source *from, bool *ok) {
  json_t *array = json_array();
  *ok &= volume_mounts_add(array, core, i, spec, from->files_dir);
  for (size_t n = 0; n < spec->n_mounts; n++) {
    const Model__Mount *m = spec->mounts[n];
    /* Files of the infra directory are read-only: containers must not change them. */
    bool read_only = m->n_files || PB_GET(m, read_only, 0);
    add(array, json_pack("{s:s, s:s, s:s, s:b}", "Type", "bind", "Source", from->mounts[n], "Target", PB_STR(m->target), "ReadOnly", read_only), ok);
  }
  for (size_t n = 0; n < spec->n_assets; n++) {
    char folder[PATH_MAX];
    if (!asset_target_folder(from->files_dir ? from->files_dir : "", spec, n, folder))
      continue;
    add(array, json_pack("{s:s, s:s, s:s, s:b}", "Type", "bind", "Source", folder, "Target", PB_STR(spec->assets[n]->target), "ReadOnly", 1), ok);
  }
  if (spec->n_secret_files)
    add(array, json_pack("{s:s, s:s, s:s, s:b}", "Type", "bind", "Source", from->secrets_dir, "Target", "/run/secrets", "ReadOnly", 1), ok);
  if (from->compiled_dir)
    add(array, json_pack("{s:s, s:s, s:s, s:b}", "Type", "bind", "Source", from->compiled_dir, "Target", SPEC_WASM_CACHE, "ReadOnly", 0), ok);
  return array;
}

static void device(json_t *list, const char *host, const char *container, const char *access, bool *ok) {
  add(list, json_pack("{s:s, s:s, s:s}", "PathOnHost", host, "PathInContainer", container, "CgroupPermissions", access), ok);
}

/* HOST[:CONTAINER][:rwm] */
static void devices(const Model__ServiceSpec *spec, json_t *list, bool *ok) {
  for (size_t n = 0; n < spec->n_devices; n++) {
    char host[256], container[256], access[8] = "rwm";
    const char *colon = strchr(spec->devices[n], ':');
    snprintf(host, sizeof host, "%.*s", colon ? (int)(colon - spec->devices[n]) : (int)strlen(spec->devices[n]), spec->devices[n]);
    snprintf(container, sizeof container, "%s", host);
    if (colon && colon[1] && !colon[1 + strspn(colon + 1, "rwm")]) {
      snprintf(access, sizeof access, "%s", colon + 1);
    } else if (colon) {
      const char *second = strchr(colon + 1, ':');
      snprintf(container, sizeof container, "%.*s", second ? (int)(second - colon - 1) : (int)strlen(colon + 1), colon + 1);
      if (second)
        snprintf(access, sizeof access, "%s", second + 1);
    }
    device(list, host, container, access, ok);
  }
}

static void gpus(const Model__Gpu *gpu, json_t *host_config, json_t *device_list, bool *ok) {
  uint32_t count = PB_GET(gpu, count, 1);
  if (!count)
    return;
  if (strcmp(PB_STR(gpu->vendor), "amd") == 0) {
    device(device_list, "/dev/kfd", "/dev/kfd", "rwm", ok);
    device(device_list, "/dev/dri", "/dev/dri", "rwm", ok);
    return;
  }
  put(host_config, "DeviceRequests",
      json_pack("[{s:s, s:i, s:[[s]]}]", "Driver", "nvidia", "Count", (int)(count > 64 ? 64 : count), "Capabilities", "gpu"), ok);
}

static void resources(const Model__ServiceSpec *spec, uint32_t cores, json_t *host_config, json_t *device_list, bool *ok) {
  const Model__Resources *r = spec->resources;
  if (PB_GET(spec, shm_size, 0) && spec->shm_size <= INT64_MAX)
    put(host_config, "ShmSize", json_integer((json_int_t)spec->shm_size), ok);
  if (!r)
    return;
  uint64_t memory = PB_GET(r, memory, 0), request = PB_GET(r, memory_request, 0);
  if (memory && memory <= INT64_MAX) {
    put(host_config, "Memory", json_integer((json_int_t)memory), ok);
    put(host_config, "MemorySwap", json_integer((json_int_t)memory), ok); /* no swap beyond the memory limit */
  }
  if (request && request <= INT64_MAX && (!memory || request <= memory))
    put(host_config, "MemoryReservation", json_integer((json_int_t)request), ok);
  if (PB_GET(r, cpu_milli, 0))
    put(host_config, "NanoCpus", json_integer((json_int_t)(cores && r->cpu_milli / 1000 >= cores ? cores * 1000 : r->cpu_milli) * 1000000), ok);
  if (PB_GET(r, pids, 0))
    put(host_config, "PidsLimit", json_integer(r->pids), ok);
  if (r->gpu)
    gpus(r->gpu, host_config, device_list, ok);
}

/* `local` costs Docker less than half of what json-file does, to write and to read. Not compressed: otherwise Docker would decompress the whole file
 * to read the last line. */
static json_t *logs(const struct agent_core *core, bool *ok) {
  const struct log_settings settings = log_settings_of(core->cluster);
  json_t *config = json_object();
  put(config, "max-size", number_text(settings.max_size), ok);
  put(config, "max-file", number_text(settings.max_files), ok);
  put(config, "compress", json_string("false"), ok);
  return json_pack("{s:s, s:o}", "Type", "local", "Config", config);
}

static bool is_loading(const struct agent_instance *i) {
  return i->assigned && PB_GET(i->assigned->instance, loading, false);
}

/* How containers of a network find it where Docker answers DNS: by the names of its service. */
static json_t *endpoint(const struct agent_core *core, const struct agent_instance *i, const Model__ServiceSpec *spec, const char *network,
                        bool *ok) {
  const char *in_cluster = agent_network_in_cluster(core, network);
  /* The service's names lead to its instances only. On the network of a set, the names are those of its members. */
  if ((i->assigned && (PB_GET(i->assigned->instance, release, false) || is_loading(i))) || *in_cluster == '-')
    return json_object();
  enum network_bond bond = network_bond_of(in_cluster);
  json_t *aliases = json_strings(spec->aliases, bond == NETWORKS_INTERNAL ? 0 : spec->n_aliases);
  if (bond != NETWORKS_INTERNAL) {
    add(aliases, json_string(i->service), ok);
    add(aliases, json_sprintf("tasks.%s", i->service), ok);
    if (spec_options(spec)->hostname)
      add(aliases, json_string(spec->options->hostname), ok);
  }
  if (bond != NETWORKS_OF_PROJECT)
    add(aliases, json_sprintf("%s.%s", i->service, i->project), ok);
  char member[MEMBER_NAME_MAX];
  if (member_of(i, member)) {
    if (bond != NETWORKS_INTERNAL)
      add(aliases, json_string(member), ok);
    add(aliases, json_sprintf("%s.%s", member, i->project), ok);
  }
  return json_pack("{s:o}", "Aliases", aliases);
}

/* Where the proxy answers, Docker must not know the names: it would answer with the containers of this node, ready or not. */
static json_t *unnamed_endpoint(const struct agent_core *core, const struct agent_instance *i, const char *network, bool *ok) {
  char text[NETWORK_V6_TEXT_SIZE];
  if (!i->fixed_address)
    return json_object();
  overlay_print_address(i->fixed_address, text);
  json_t *addresses = json_pack("{s:s}", "IPv4Address", text);
  if (agent_network_has_v6(core, network) && !spec_egress(agent_instance_spec(i), core->cluster)) {
    network_v6_print(core->cluster_id, (struct overlay_range){i->fixed_address, 32}, text);
    put(addresses, "IPv6Address", json_string(text), ok);
  }
  return json_pack("{s:o}", "IPAMConfig", addresses);
}

static json_t *host_config(const struct agent_core *core, const struct agent_instance *i, const Model__ServiceSpec *spec,
                           const struct agent_container_source *from, const char *network, json_t *bindings, bool *ok) {
  json_t *hc = json_object(), *device_list = json_array();
  const struct agent_instance *instance = *i->sidecar && *network ? agent_core_instance_of(core, i) : NULL;
  if (instance) /* Docker refuses ports, names and DNS servers for a container that joins another's network */
    put(hc, "NetworkMode", json_sprintf("container:%s", instance->c.id), ok);
  else
    put(hc, "NetworkMode", json_string(*network ? network : "host"), ok);
  put(hc, "RestartPolicy", json_pack("{s:s}", "Name", "no"), ok); /* only the agent restarts containers */
  put(hc, "PortBindings", bindings, ok);
  put(hc, "Mounts", mounts(core, i, spec, from, ok), ok);
  put(hc, "LogConfig", logs(core, ok), ok);
  devices(spec, device_list, ok);
  resources(spec, from->cores, hc, device_list, ok);
  put(hc, "Devices", device_list, ok);
  wasm_image_sandbox(from->image, hc);
  return hc;
}

static struct container_network network_of(const struct agent_core *core, const struct agent_instance *i, const Model__ServiceSpec *spec,
                                           const struct agent_container_source *from, const char *network) {
  struct overlay_range range;
  /* The rules of [service.egress] are about IPv4, and know a container by its addresses, which a raw socket can forge. Sidecars send from the same
   * interface. */
  struct container_network ret = {.no_raw_sockets = spec->egress || spec_egress(i->assigned->revision->spec, core->cluster)};
  if (*i->sidecar && *network)
    return ret;
  ret.no_ipv6 = spec_egress(spec, core->cluster) && core->overlay.v6;
  /* The node's proxy finds the ready instances on all nodes. */
  ret.resolver = agent_network_subnet(core, network, &range) ? overlay_node_address(core->overlay.subnet, core->overlay.node) : from->local_dns;
  /* Without addresses of services a name lists all instances, which a line in /etc/hosts would hide. So would it the holder of a role. */
  if (from->service_addresses && !spec_own_role(spec) && !spec->job && !PB_GET(i->assigned->instance, release, false) && !is_loading(i))
    ret.own_address = i->fixed_address;
  return ret;
}

/* With StdinOnce, the end of the client's input closes the container's stdin. The output may contain secrets and data, so it is not logged. */
static void add_attachment(json_t *root, const Model__OneOff *one_off, bool *ok) {
  json_t *host = json_object_get(root, "HostConfig");
  put(root, "StdinOnce", json_true(), ok);
  put(host, "LogConfig", json_pack("{s:s}", "Type", "none"), ok);
  if (one_off->rows && one_off->cols)
    put(host, "ConsoleSize", json_pack("[I, I]", (json_int_t)one_off->rows, (json_int_t)one_off->cols), ok);
}

/* A generated image listens on $PORT, and its program may not expect to be process 1, which ignores SIGTERM by default. */
static void add_generated_defaults(json_t *root, const Model__ServiceSpec *spec, bool *ok) {
  put(json_object_get(root, "HostConfig"), "Init", json_true(), ok);

  for (size_t n = 0; n < spec->n_env; n++)
    if (strcmp(PB_STR(spec->env[n]->key), "PORT") == 0)
      return;
  if (PB_GET(spec, port, 0))
    add(json_object_get(root, "Env"), json_sprintf("PORT=%" PRIu32, spec->port), ok);
}

static json_t *container_json(const struct agent_core *core, const struct agent_instance *i, const Model__ServiceSpec *spec,
                              const struct agent_container_source *from, struct err *err) {
  char network[AGENT_NAME_MAX], name[MEMBER_NAME_MAX];
  uint32_t member = member_of(i, name);
  bool ok = true;
  err_set(err, ERR_UNPROCESSABLE, "a path or other container setting is not valid UTF-8");
  json_t *bindings = json_object(), *exposed = json_object(), *root = json_object();
  agent_network_name(core, spec, network);
  /* Containers on the host's network use the node's ports: nothing to publish. */
  if (*network && !is_loading(i) && !ports(spec, from, bindings, exposed, &ok)) {
    json_decref(bindings);
    json_decref(exposed);
    json_decref(root);
    err_set(err, ERR_UNPROCESSABLE, "a port is out of range");
    return NULL;
  }
  put(root, "Image", json_string(from->image), &ok);
  if (*network && !*i->sidecar) {
    put(root, "Hostname", member ? json_string(name) : json_sprintf("%.40s-%" PRIu64, i->service, i->number), &ok);
    json_t *endpoints = json_object();
    struct overlay_range range;
    json_t *own = agent_network_subnet(core, network, &range) || from->local_dns ? unnamed_endpoint(core, i, network, &ok)
                                                                                 : endpoint(core, i, spec, network, &ok);
    char limited[EGRESS_MAC_SIZE]; /* the firewall knows the container by it */
    egress_mac(core->cluster_id, i->id, limited);
    const char *mac = spec_egress(spec, core->cluster)                ? limited
                      : PB_GET(i->assigned->instance, release, false) ? NULL
                                                                      : spec_options(spec)->mac_address;
    if (mac) { /* older engines want it outside of the endpoint */
      put(own, "MacAddress", json_string(mac), &ok);
      put(root, "MacAddress", json_string(mac), &ok);
    }
    put(endpoints, network, own, &ok);
    put(root, "NetworkingConfig", json_pack("{s:o}", "EndpointsConfig", endpoints), &ok);
  }
  if (*PB_STR(spec->user))
    put(root, "User", json_string(spec->user), &ok);
  if (*PB_STR(spec->workdir))
    put(root, "WorkingDir", json_string(spec->workdir), &ok);
  if (spec->n_entrypoint)
    put(root, "Entrypoint", arguments("entrypoint", spec->entrypoint, spec->n_entrypoint, from->secrets, &ok, err), &ok);
  if (spec->n_command)
    put(root, "Cmd", command(spec, from, &ok, err), &ok);
  put(root, "Env", env(spec, from->secrets, &ok, err), &ok);
  for (size_t n = 0; i->assigned && n < i->assigned->n_variables; n++) {
    const Model__Pair *variable = i->assigned->variables[n];
    if (!pairs_find(spec->env, spec->n_env, PB_STR(variable->key)))
      add(json_object_get(root, "Env"), json_sprintf("%s=%s", PB_STR(variable->key), PB_STR(variable->value)), &ok);
  }
  if (member) {
    add(json_object_get(root, "Env"), json_sprintf(MEMBER_VARIABLE "=%u", member), &ok);
    add(json_object_get(root, "Env"), json_sprintf(MEMBER_NAME_VARIABLE "=%s", name), &ok);
  }
  put(root, "Labels", labels(core, i, spec, from, &ok), &ok);
  put(root, "Healthcheck", json_pack("{s:[s]}", "Test", "NONE"), &ok); /* the keeper runs the image's HEALTHCHECK instead of Docker */
  if (*PB_STR(spec->stop_signal))
    put(root, "StopSignal", json_string(spec->stop_signal), &ok);
  put(root, "StopTimeout", json_integer((json_int_t)((PB_GET(spec, stop_grace_ms, 10000) + 999) / 1000)), &ok);
  put(root, "ExposedPorts", exposed, &ok);
  put(root, "HostConfig", host_config(core, i, spec, from, network, bindings, &ok), &ok);
  if (agent_instance_needs_client(i))
    add_attachment(root, agent_instance_one_off(i), &ok);
  if (ok && from->generated)
    add_generated_defaults(root, spec, &ok);
  const struct container_network decided = network_of(core, i, spec, from, network);
  ok = ok && container_options_add(root, spec, &decided);
  return whole_or_null(root, ok);
}

json_t *agent_container_json(const struct agent_core *core, const struct agent_instance *i, const struct agent_container_source *from,
                             struct err *err) {
  Model__ServiceSpec *spec = allocated(spec_unescaped_copy(agent_instance_spec(i)));
  json_t *json = container_json(core, i, spec, from, err);
  pb_free(spec);
  return json;
}

json_t *agent_network_join_json(const struct agent_core *core, const struct agent_instance *i, const char *container, const char *network) {
  bool ok = true;
  json_t *config = endpoint(core, i, agent_instance_spec(i), network, &ok);
  json_t *root = json_pack("{s:s, s:o}", "Container", container, "EndpointConfig", config);
  return whole_or_null(root, ok);
}

/* In the private network of all nodes containers keep their addresses when they reach others of it; orca's firewall table translates those of the
 * rest. Interfaces named as trusted are a setting of Docker 28.2, which otherwise drops what comes from other nodes to published ports. */
static void overlay_options(const struct agent_core *core, struct overlay_range range, json_t *root, json_t *options, bool *ok) {
  char subnet[20], bridge[NETWORK_DEVICE_SIZE], device[NETWORK_DEVICE_SIZE];
  overlay_print(range, subnet);
  network_bridge_name(range.address, bridge);
  network_device_name(core->cluster_id, device);
  json_t *config = json_pack("[{s:s}]", "Subnet", subnet);
  if (core->overlay.v6) {
    char subnet6[NETWORK_V6_TEXT_SIZE];
    network_v6_print(core->cluster_id, range, subnet6);
    add(config, json_pack("{s:s}", "Subnet", subnet6), ok);
    put(root, "EnableIPv6", json_true(), ok);
  }
  put(root, "IPAM", json_pack("{s:s, s:o}", "Driver", "default", "Config", config), ok);
  put(options, "com.docker.network.bridge.name", json_string(bridge), ok);
  put(options, "com.docker.network.driver.mtu", json_sprintf("%u", core->overlay.mtu), ok);
  put(options, "com.docker.network.bridge.trusted_host_interfaces", json_string(device), ok);
}

json_t *agent_network_json(const struct agent_core *core, const char *name, const char *project, const struct node_config *config) {
  const char *node_address = node_listen_address(config);
  struct overlay_range range;
  bool ok = true, in_overlay = agent_network_subnet(core, name, &range);
  json_t *options =
      json_pack("{s:s, s:s, s:s}", "com.docker.network.bridge.enable_icc", "true", "com.docker.network.bridge.enable_ip_masquerade",
                in_overlay ? "false" : "true", "com.docker.network.bridge.host_binding_ipv4", strchr(node_address, ':') ? "127.0.0.1" : node_address);
  json_t *root = json_pack("{s:s, s:b, s:s, s:{s:s, s:s, s:s}}", "Name", name, "CheckDuplicate", 1, "Driver", "bridge", "Labels", AGENT_LABEL_CLUSTER,
                           core->cluster_id, AGENT_LABEL_NODE, core->node, AGENT_LABEL_PROJECT, project);
  if (in_overlay)
    overlay_options(core, range, root, options, &ok);
  if (config->local_dns) {
    char bridge[LOCAL_BRIDGE_NAME_SIZE];
    local_bridge_name(core->cluster_id, local_network_number(agent_network_in_cluster(core, name)), bridge);
    put(options, "com.docker.network.bridge.name", json_string(bridge), &ok);
  }
  put(root, "Options", options, &ok);
  return whole_or_null(root, ok);
}
