#include "orca-agent/containers/container_options.h"

#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/json.h"
#include "common/overlay/overlay.h"
#include "common/spec/rules/spec_options.h"

#define DOTS "ndots:"

struct body {
  json_t *config, *host;
  bool ok;
};

/* Takes the value, which is NULL for a text that is not UTF-8. */
static void put(struct body *b, json_t *object, const char *key, json_t *value) {
  b->ok &= json_object_set_new(object, key, value) == 0;
}

static void put_text(struct body *b, json_t *object, const char *key, const char *text) {
  if (text)
    put(b, object, key, json_string(text));
}

static void put_flag(struct body *b, json_t *object, const char *key, bool flag) {
  if (flag)
    put(b, object, key, json_true());
}

/* Appends to a list of the HostConfig, which it creates. */
static void append(struct body *b, const char *key, json_t *value) {
  if (!json_object_get(b->host, key))
    put(b, b->host, key, json_array());
  b->ok &= json_array_append_new(json_object_get(b->host, key), value) == 0;
}

static void append_texts(struct body *b, const char *key, char *const *texts, size_t count) {
  for (size_t n = 0; n < count; n++)
    append(b, key, json_string(texts[n]));
}

/* The same for a map. */
static void set_entry(struct body *b, const char *key, const char *name, const char *value) {
  if (!json_object_get(b->host, key))
    put(b, b->host, key, json_object());
  put_text(b, json_object_get(b->host, key), name, value);
}

static void add_process(struct body *b, const Model__ContainerOptions *o) {
  put_flag(b, b->config, "Tty", o->tty);
  put_flag(b, b->config, "OpenStdin", o->stdin_open);
  put_flag(b, b->host, "Init", o->init);
  put_flag(b, b->host, "OomKillDisable", o->oom_kill_disable);
  if (o->has_oom_score_adj)
    put(b, b->host, "OomScoreAdj", json_integer(o->oom_score_adj));
  append_texts(b, "GroupAdd", o->group_add, o->n_group_add);
  for (size_t n = 0; n < o->n_ulimits; n++) {
    int64_t soft, hard;
    if (spec_ulimit_parse(PB_STR(o->ulimits[n]->value), &soft, &hard))
      append(b, "Ulimits", json_pack("{s:s, s:I, s:I}", "Name", PB_STR(o->ulimits[n]->key), "Soft", (json_int_t)soft, "Hard", (json_int_t)hard));
  }
}

static void add_resources(struct body *b, const Model__Resources *r) {
  if (r->has_memory_swap)
    put(b, b->host, "MemorySwap", json_integer(r->memory_swap));
  if (r->has_swappiness)
    put(b, b->host, "MemorySwappiness", json_integer(r->swappiness));
  if (r->has_cpu_shares)
    put(b, b->host, "CpuShares", json_integer(r->cpu_shares));
  put_text(b, b->host, "CpusetCpus", r->cpuset);
}

static void add_files(struct body *b, const Model__ContainerOptions *o) {
  put_flag(b, b->host, "ReadonlyRootfs", o->read_only);
  for (size_t n = 0; n < o->n_tmpfs; n++) {
    char path[4096];
    const char *entry = o->tmpfs[n];
    size_t len = strcspn(entry, ":");
    snprintf(path, sizeof path, "%.*s", (int)len, entry);
    set_entry(b, "Tmpfs", path, entry[len] ? entry + len + 1 : "");
  }
}

static void add_rights(struct body *b, const Model__ServiceSpec *spec, const Model__ContainerOptions *o, bool no_raw_sockets) {
  char form[SPEC_OPTION_MAX];
  put_flag(b, b->host, "Privileged", PB_GET(spec, privileged, false));
  for (size_t n = 0; n < spec->n_caps; n++)
    append(b, "CapAdd", json_string(spec_cap_form(spec->caps[n], form)));
  for (size_t n = 0; n < o->n_cap_drop; n++)
    append(b, "CapDrop", json_string(spec_cap_form(o->cap_drop[n], form)));
  if (no_raw_sockets)
    append(b, "CapDrop", json_string("NET_RAW"));
  append_texts(b, "DeviceCgroupRules", o->device_cgroup_rules, o->n_device_cgroup_rules);
  for (size_t n = 0; n < o->n_security_opt; n++) {
    if (strcmp(spec_security_opt_form(o->security_opt[n], form), "systempaths=unconfined") != 0) {
      append(b, "SecurityOpt", json_string(form));
      continue;
    }
    put(b, b->host, "MaskedPaths", json_array()); /* Docker's client knows this option, the engine does not */
    put(b, b->host, "ReadonlyPaths", json_array());
  }
}

static void add_namespaces(struct body *b, const Model__ContainerOptions *o) {
  put_text(b, b->host, "PidMode", o->pid);
  put_text(b, b->host, "IpcMode", o->ipc);
  put_text(b, b->host, "UTSMode", o->uts);
  put_text(b, b->host, "CgroupnsMode", o->cgroup);
  put_text(b, b->host, "UsernsMode", o->userns_mode);
  put_text(b, b->host, "Runtime", o->oci_runtime);
  put_text(b, b->config, "Hostname", o->hostname);
  put_text(b, b->config, "Domainname", o->domainname);
  if (o->uts) /* Docker refuses a name for the host's namespace */
    json_object_del(b->config, "Hostname");
  for (size_t n = 0; n < o->n_sysctls; n++)
    set_entry(b, "Sysctls", PB_STR(o->sysctls[n]->key), PB_STR(o->sysctls[n]->value));
}

/* ---- names ---- */

static bool has_line(const Model__ContainerOptions *o, const char *name) {
  size_t len = strlen(name);
  for (size_t n = 0; n < o->n_extra_hosts; n++)
    if (strcspn(o->extra_hosts[n], ":=") == len && strncasecmp(o->extra_hosts[n], name, len) == 0)
      return true;
  return false;
}

/* A program can bind to its service's name, or probe it, from its first moment on. */
static void add_hosts(struct body *b, const Model__ServiceSpec *spec, const Model__ContainerOptions *o, uint32_t own_address) {
  char form[2 * SPEC_OPTION_MAX], address[16];
  for (size_t n = 0; n < o->n_extra_hosts; n++)
    if (spec_extra_host_form(o->extra_hosts[n], form))
      append(b, "ExtraHosts", json_string(form));
  overlay_print_address(own_address, address);
  for (size_t n = 0; own_address && n <= spec->n_aliases; n++) {
    const char *name = n ? spec->aliases[n - 1] : PB_STR(spec->name);
    if (!has_line(o, name))
      append(b, "ExtraHosts", json_sprintf("%s:%s", name, address));
  }
}

static bool has_variable(const Model__ServiceSpec *spec, const char *name) {
  for (size_t n = 0; n < spec->n_env; n++)
    if (strcmp(PB_STR(spec->env[n]->key), name) == 0)
      return true;
  return false;
}

/* With an `ndots` of any value in resolv.conf, Docker would not pass names without a dot on to the proxy. Any option replaces all of the node's, and
 * `attempts:2` is the resolvers' default. Only together with Dns: else Docker 20.10 looks for the node's loopback resolver inside the container. */
static void add_resolver(struct body *b, const Model__ServiceSpec *spec, const Model__ContainerOptions *o, uint32_t resolver) {
  char address[16];
  overlay_print_address(resolver, address);
  if (resolver) {
    append(b, "Dns", json_string(o->n_dns ? OVERLAY_NAMES_ONLY : address));
    append(b, "DnsOptions", json_string("attempts:2"));
  }
  append_texts(b, "Dns", o->dns, o->n_dns);
  append_texts(b, "DnsSearch", o->dns_search, o->n_dns_search);
  for (size_t n = 0; n < o->n_dns_opt; n++)
    if (!resolver || strncmp(o->dns_opt[n], DOTS, strlen(DOTS)) != 0)
      append(b, "DnsOptions", json_string(o->dns_opt[n]));
    else if (!has_variable(spec, "RES_OPTIONS"))
      b->ok &= json_array_append_new(json_object_get(b->config, "Env"), json_sprintf("RES_OPTIONS=%s", o->dns_opt[n])) == 0;
}

bool container_options_add(json_t *body, const Model__ServiceSpec *spec, const struct container_network *network) {
  struct body b = {.config = body, .host = json_object_get(body, "HostConfig"), .ok = true};
  const Model__ContainerOptions *o = spec_options(spec);
  add_process(&b, o);
  if (spec->resources)
    add_resources(&b, spec->resources);
  add_files(&b, o);
  add_rights(&b, spec, o, network->no_raw_sockets);
  add_namespaces(&b, o);
  if (network->no_ipv6)
    set_entry(&b, "Sysctls", "net.ipv6.conf.all.disable_ipv6", "1");
  add_hosts(&b, spec, o, network->own_address);
  add_resolver(&b, spec, o, network->resolver);
  return b.ok;
}
