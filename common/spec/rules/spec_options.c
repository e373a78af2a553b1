#include "common/spec/rules/spec_options.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/nearest.h"
#include "common/spec/keys/spec_keys.h"
#include "common/spec/spec.h"

#define DNS_SERVERS_MAX 8u
#define FIRST_FIELD 400u /* of those that came with ContainerOptions, in any message of a spec */
#define LAST_FIELD 469u

static const Model__ContainerOptions no_options = MODEL__CONTAINER_OPTIONS__INIT;

const Model__ContainerOptions *spec_options(const Model__ServiceSpec *spec) {
  return spec->options ? spec->options : &no_options;
}

void spec_options_tidy(Model__ContainerOptions **options) {
  Model__ContainerOptions *o = *options;
  if (!o)
    return;
  o->has_read_only = o->read_only;
  o->has_init = o->init;
  o->has_tty = o->tty;
  o->has_stdin_open = o->stdin_open;
  o->has_oom_kill_disable = o->oom_kill_disable;
  if (o->image_healthcheck)
    o->has_image_healthcheck = o->image_healthcheck = 0;
  if (pb_equal(&o->base, &no_options.base)) {
    pb_free(o);
    *options = NULL;
  }
}

static bool is(const char *text, const char *word) {
  return text && strcmp(text, word) == 0;
}

static bool begins(const char *text, const char *prefix) {
  return strncmp(text, prefix, strlen(prefix)) == 0;
}

/* ---- ulimits and memory_swap ---- */

static const char *ulimit_name(const void *list, size_t i) {
  static const char *const names[] = {"core",   "cpu",   "data", "fsize",  "locks",  "memlock",    "msgqueue", "nice",
                                      "nofile", "nproc", "rss",  "rtprio", "rttime", "sigpending", "stack"};
  (void)list;
  return i < COUNT(names) ? names[i] : NULL;
}

static bool is_limit(const struct toml_value *value) {
  return value && value->type == TOML_INTEGER && value->integer >= -1;
}

static void read_ulimit(struct spec_reader *r, const struct toml_entry *e, Model__ContainerOptions *options) {
  const struct toml_value *v = e->value;
  bool both = v->type == TOML_TABLE && v->table.count == 2, known = false;
  const struct toml_value *soft = both ? toml_get(v, "soft") : v, *hard = both ? toml_get(v, "hard") : v;
  char text[48];
  for (size_t i = 0; ulimit_name(NULL, i); i++)
    known |= is(e->key, ulimit_name(NULL, i)) && strlen(e->key) == e->key_len;
  const char *near = known ? NULL : nearest_word(e->key, ulimit_name, NULL);
  if (!known) {
    spec_fault(r, v, "unknown limit: %s `%s`%s", near ? "did you mean" : "expected a name like", near ? near : "nofile", near ? "?" : "");
  } else if (!is_limit(soft) || !is_limit(hard)) {
    spec_fault(r, v, "must be a number, -1 for no limit, or { soft = NUMBER, hard = NUMBER }");
  } else if ((uint64_t)soft->integer > (uint64_t)hard->integer) {
    spec_fault(r, v, "the soft limit must not exceed the hard limit");
  } else {
    snprintf(text, sizeof text, "%" PRId64 ":%" PRId64, soft->integer, hard->integer);
    spec_pairs_add(&options->base, "ulimits", e->key, text);
  }
}

void spec_read_ulimits(struct spec_reader *r, const struct spec_key *key, const struct toml_value *value, void *target) {
  (void)key;
  if (value->type != TOML_TABLE) {
    spec_fault(r, value, "expected a table like { nofile = 4096 }");
    return;
  }
  for (size_t i = 0; i < value->table.count; i++) {
    size_t mark = spec_path_push(r, ".%.64s", value->table.entries[i].key);
    read_ulimit(r, &value->table.entries[i], target);
    spec_path_pop(r, mark);
  }
}

bool spec_ulimit_parse(const char *value, int64_t *ret_soft, int64_t *ret_hard) {
  char *end;
  *ret_soft = strtoll(value, &end, 10);
  if (*end != ':')
    return false;
  *ret_hard = strtoll(end + 1, &end, 10);
  return !*end;
}

struct toml_value *spec_write_ulimits(struct toml_doc *doc, const struct spec_key *key, const ProtobufCMessage *msg) {
  const Model__ContainerOptions *o = (const Model__ContainerOptions *)msg;
  struct toml_value *table = o->n_ulimits ? toml_new(doc, TOML_TABLE) : NULL;
  (void)key;
  for (size_t i = 0; i < o->n_ulimits; i++) {
    const char *name = PB_STR(o->ulimits[i]->key);
    int64_t soft, hard;
    if (!spec_ulimit_parse(PB_STR(o->ulimits[i]->value), &soft, &hard) || toml_get(table, name))
      continue;
    struct toml_value *limit = soft == hard ? toml_new_integer(doc, soft) : toml_new(doc, TOML_TABLE);
    if (soft != hard) {
      toml_table_add(doc, limit, "soft", 4, toml_new_integer(doc, soft));
      toml_table_add(doc, limit, "hard", 4, toml_new_integer(doc, hard));
    }
    toml_table_add(doc, table, name, strlen(name), limit);
  }
  return table;
}

void spec_read_memory_swap(struct spec_reader *r, const struct spec_key *key, const struct toml_value *value, void *target) {
  Model__Resources *resources = target;
  uint64_t size = 0;
  struct err err;
  (void)key;
  if (value->type == TOML_INTEGER && (value->integer == -1 || (value->integer > 0 && value->integer <= BYTES_MAX)))
    PB_SET(resources, memory_swap, value->integer);
  else if (value->type == TOML_STRING && spec_parse_size(value->string.data, &size, &err) == 0 && size && size <= BYTES_MAX)
    PB_SET(resources, memory_swap, (int64_t)size);
  else
    spec_fault(r, value, "must be a size like \"1Gi\", or -1 for no limit");
}

struct toml_value *spec_write_memory_swap(struct toml_doc *doc, const struct spec_key *key, const ProtobufCMessage *msg) {
  const Model__Resources *resources = (const Model__Resources *)msg;
  char text[32];
  (void)key;
  if (!resources->has_memory_swap)
    return NULL;
  if (resources->memory_swap < 0)
    return toml_new_integer(doc, resources->memory_swap);
  spec_print_size((uint64_t)resources->memory_swap, text);
  return toml_new_string(doc, text, strlen(text));
}

/* ---- rules over several keys ---- */

static bool same_path(const char *a, const char *b) {
  return spec_path_below(a, b) && spec_path_below(b, a);
}

/* The runtime itself uses these while it shuts the container in: whoever controls what is there can lead it astray. */
static bool is_used_by_runtime(const char *target) {
  return same_path(target, "/proc") || same_path(target, "/dev") || spec_path_below(target, "/dev/pts") || same_path(target, "/dev/null") ||
         same_path(target, "/dev/console") || same_path(target, "/dev/ptmx");
}

/* All that runc lets a mount cover below /proc. */
static bool is_statistics(const char *target) {
  static const char *const files[] = {"/proc/cpuinfo", "/proc/diskstats", "/proc/meminfo", "/proc/stat",
                                      "/proc/swaps",   "/proc/uptime",    "/proc/loadavg", "/proc/net/dev"};
  for (size_t i = 0; i < COUNT(files); i++)
    if (same_path(target, files[i]))
      return true;
  return false;
}

void spec_finish_mount_target(struct spec_reader *r, const struct toml_value *table, void *target) {
  const Model__Mount *mount = target;
  const char *path = mount->target, *wrong = path && mount->source && !spec_has_refs(path) ? spec_check_target(path) : NULL;
  if (!wrong)
    return;
  if (*mount->source != '/')
    KEY_FAULT(r, table, "target", "%s", wrong);
  else if (is_used_by_runtime(path) && !same_path(mount->source, path))
    KEY_FAULT(r, table, "target", "only the host's own %s can be mounted there", path);
  else if (!is_used_by_runtime(path) && spec_path_below(path, "/proc") && !is_statistics(path))
    KEY_FAULT(r, table, "target", "Docker does not allow mounts under /proc: use another target, like /host%s", path);
}

static bool tmpfs_is_at(const char *entry, const char *target) {
  char a[4096], b[4096];
  snprintf(a, sizeof a, "%.*s", (int)strcspn(entry, ":"), entry);
  snprintf(b, sizeof b, "%.*s", (int)strcspn(target, ":"), target);
  return same_path(a, b);
}

static void check_tmpfs(struct spec_reader *r, const struct toml_value *table, const Model__ServiceSpec *spec) {
  const Model__ContainerOptions *o = spec->options;
  for (size_t i = 0; i < o->n_tmpfs; i++) {
    bool taken = spec->n_secret_files && tmpfs_is_at(o->tmpfs[i], "/run/secrets");
    for (size_t k = 0; k < i; k++)
      taken |= tmpfs_is_at(o->tmpfs[i], o->tmpfs[k]);
    for (size_t k = 0; k < spec->n_mounts; k++)
      taken |= tmpfs_is_at(o->tmpfs[i], PB_STR(spec->mounts[k]->target));
    for (size_t k = 0; k < spec->n_volumes; k++)
      taken |= tmpfs_is_at(o->tmpfs[i], PB_STR(spec->volumes[k]->target));
    for (size_t k = 0; k < spec->n_assets; k++)
      taken |= tmpfs_is_at(o->tmpfs[i], PB_STR(spec->assets[k]->target));
    if (taken) {
      KEY_FAULT(r, table, "tmpfs", "duplicate mount target %.*s: remove one of the mounts", (int)strcspn(o->tmpfs[i], ":"), o->tmpfs[i]);
      return;
    }
  }
}

static void check_sysctls(struct spec_reader *r, const struct toml_value *table, const Model__ServiceSpec *spec) {
  const Model__ContainerOptions *o = spec->options;
  for (size_t i = 0; i < o->n_sysctls; i++) {
    const char *name = PB_STR(o->sysctls[i]->key);
    const char *key = begins(name, "net.") ? "network" : is(name, "kernel.domainname") ? "uts" : "ipc";
    if (is(*key == 'n' ? spec->network : *key == 'u' ? o->uts : o->ipc, "host"))
      KEY_FAULT(r, table, "sysctls", "with %s = \"host\", %s is a host-wide parameter: set it in /etc/sysctl.d on the node", key, name);
  }
}

static void check_mac(struct spec_reader *r, const struct toml_value *table, const Model__ServiceSpec *spec) {
  if (is(spec->network, "host"))
    KEY_FAULT(r, table, "mac_address", "has no effect with network = \"host\": the container uses the node's network stack");
  else if (spec->egress)
    KEY_FAULT(r, table, "mac_address", "cannot be combined with [service.egress], which assigns the container's MAC address");
  else if (PB_GET(spec, replicas, 1) > 1 || spec->replicas_mode == MODEL__REPLICAS_MODE__REPLICAS_AUTO)
    KEY_FAULT(r, table, "mac_address", "requires a single instance: MAC addresses on a node must be unique");
}

void spec_check_options(struct spec_reader *r, const struct toml_value *table, const Model__ServiceSpec *spec) {
  const Model__ContainerOptions *o = spec->options;
  if (!o)
    return;
  check_tmpfs(r, table, spec);
  check_sysctls(r, table, spec);
  if (o->mac_address)
    check_mac(r, table, spec);
  if (is(o->uts, "host") && (o->hostname || o->domainname))
    KEY_FAULT(r, table, o->hostname ? "hostname" : "domainname", "has no effect with uts = \"host\": the container uses the node's hostname");
  if (o->n_dns > DNS_SERVERS_MAX)
    KEY_FAULT(r, table, "dns", "%zu entries exceed the limit of %u", o->n_dns, DNS_SERVERS_MAX);
}

void spec_finish_options(struct spec_reader *r, const struct toml_value *table, Model__ServiceSpec *spec) {
  spec_options_tidy(&spec->options);
  spec->has_names_before_ready = spec->names_before_ready;
  spec_check_options(r, table, spec);
  for (size_t i = 0; spec->options && spec->runtime == MODEL__RUNTIME__RUNTIME_WASM && i < spec_service_table.count; i++) {
    const struct spec_key *key = &spec_service_table.keys[i];
    if (is(key->within, "options") && spec_field_present(&spec->options->base, spec_key_descriptor(spec->options->base.descriptor, key)))
      KEY_FAULT(r, table, key->name, "is not supported with runtime = \"wasm\"");
  }
}

void spec_finish_sidecar(struct spec_reader *r, const struct toml_value *table, void *target) {
  (void)r;
  (void)table;
  spec_options_tidy(&((Model__Sidecar *)target)->options);
}

/* ---- earlier releases ---- */

static void find_option(void *arg, const struct spec_value *v) {
  const char **found = arg;
  const ProtobufCMessageDescriptor *of = v->table->descriptor;
  const char *field = is(v->key, "wait_for_ports") ? "wait_for_ports_ms" : is(v->key, "cpu_request") ? "cpu_request_milli" : v->key;
  const ProtobufCFieldDescriptor *fd = protobuf_c_message_descriptor_get_field_by_name(of, field);
  if (!*found && (of == &model__container_options__descriptor || (fd && fd->id >= FIRST_FIELD && fd->id <= LAST_FIELD)))
    *found = v->key;
}

const char *spec_first_option(const Model__ServiceSpec *spec) {
  const char *found = NULL;
  spec_walk(spec, find_option, &found);
  return found;
}

/* ---- [policy] ---- */

/* These tune the container's own sockets and queues. Others could let it forward packets, or send them from another address. */
static bool is_harmless_sysctl(const char *name, const char *value) {
  static const char *const prefixes[] = {
      "net.core.somaxconn",        "net.ipv4.tcp_", "net.ipv4.udp_", "net.ipv4.ip_local_", "net.ipv4.ip_unprivileged_port_start",
      "net.ipv4.ping_group_range", "net.unix."};
  for (size_t i = 0; i < COUNT(prefixes); i++)
    if (begins(name, prefixes[i]))
      return true;
  return !begins(name, "net.") || (begins(name, "net.ipv6.conf.") && is(strrchr(name, '.'), ".disable_ipv6") && is(value, "1"));
}

static bool need(struct spec_need *ret, const char *policy_key, const char *entry) {
  ret->policy_key = policy_key;
  snprintf(ret->entry, sizeof ret->entry, "%s", entry);
  return true;
}

bool spec_option_need(const struct spec_value *v, struct spec_need *ret) {
  const Model__ContainerOptions *o = (const Model__ContainerOptions *)v->table;
  char form[SPEC_OPTION_MAX];
  if (is(v->key, "security_opt"))
    return !is(spec_security_opt_form(v->text, form), "no-new-privileges=true") && !is(form, "apparmor=docker-default") &&
           need(ret, "allow_security_opts", form);
  if (is(v->key, "ulimits"))
    return (is(v->label, "rtprio") || is(v->label, "nice")) && !is(v->text, "0:0") && need(ret, "allow_priority", "");
  if (is(v->key, "sysctls"))
    return !is_harmless_sysctl(v->label, v->text) && need(ret, "allow_sysctls", v->label);
  if (is(v->key, "oom_score_adj"))
    return o->oom_score_adj < 0 && need(ret, "allow_priority", "");
  if (is(v->key, "oom_kill_disable"))
    return o->oom_kill_disable && need(ret, "allow_priority", "");
  if (is(v->key, "device_cgroup_rules"))
    return need(ret, "allow_device_rules", v->text);
  if (is(v->key, "oci_runtime"))
    return need(ret, "allow_oci_runtimes", v->text);
  if (is(v->key, "mac_address"))
    return need(ret, "allow_mac_address", "");
  return is(v->text, "host") && need(ret, "allow_host_namespaces", is(v->key, "userns_mode") ? "userns" : v->key);
}
