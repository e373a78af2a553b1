#include "orca-apiserver/sandboxes/sandbox_spec.h"

#include <stdio.h>
#include <strings.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/rules/spec_files.h"
#include "common/spec/rules/spec_inherit.h"
#include "common/spec/rules/spec_options.h"
#include "common/spec/spec_reach.h"
#include "common/spec/volume_record.h"
#include "orca-apiserver/deploy/previews/preview_database.h"
#include "orca-apiserver/state/records.h"
#include "orca-apiserver/state/dependencies/service_startup.h"

#define OOM_KILL_FIRST 1000
#define DISPOSAL_GRACE_MS 1000

struct filter {
  const char *service;
  char *limitation;
};

/* Keys that act on production or by a schedule. Container labels are read by programs that watch Docker. */
static bool is_for_production(const char *key) {
  static const char *const keys[] = {"build",
                                     "update",
                                     "release",
                                     "scale",
                                     "triggers",
                                     "placement",
                                     "deploy",
                                     "egress",
                                     "preview",
                                     "labels",
                                     "standby",
                                     "replicate",
                                     "shared",
                                     "size",
                                     "tls_cert",
                                     "tls_key",
                                     "checks",
                                     "mac_address",
                                     "oom_kill_disable",
                                     "restart_with_anchor",
                                     "anchor_cooldown",
                                     "host_paths",
                                     "routes",
                                     "strip_prefix",
                                     "schedule",
                                     "restart_on_anchor_crash"};
  for (size_t i = 0; i < sizeof keys / sizeof *keys; i++)
    if (strcmp(key, keys[i]) == 0)
      return true;
  return false;
}

static bool withhold(const struct filter *filter, const struct spec_value *value) {
  if (value->reaches == REACH_PATH)
    snprintf(filter->limitation, SANDBOX_LIMITATION_MAX, "%.63s has no access to the host path %.90s", filter->service, value->text);
  else
    snprintf(filter->limitation, SANDBOX_LIMITATION_MAX, "%.63s runs without its `%.60s` setting", filter->service, value->key);
  return false;
}

/* A read-only mount is no protection: it may be or contain a socket, such as Docker's. */
static bool keeps_path(const struct filter *filter, const struct spec_value *value) {
  if (*value->text != '/')
    return true;
  if (strcmp(value->text, "/etc/localtime") == 0 || strcmp(value->text, "/etc/timezone") == 0)
    return false;
  return withhold(filter, value);
}

static bool keeps(void *arg, const struct spec_value *value) {
  const struct filter *filter = arg;
  bool describes_file = value->table->descriptor == &model__mount_file__descriptor;
  if (!describes_file && is_for_production(value->key))
    return false;

  switch (value->reaches) {
  case REACH_NOTHING:
  case REACH_PROJECT:
  case REACH_IMAGE:
  case REACH_STORED_FILE:
  case REACH_URL:
  case REACH_MODULE:
  case REACH_SECRET:
  case REACH_SECRETS_IN_TEXT:
    return true;
  case REACH_PATH:
    return keeps_path(filter, value);
  case REACH_ISOLATION:
    return !spec_option_need(value, &(struct spec_need){0}) || withhold(filter, value);
  case REACH_NETWORK_BY_NAME:
    return strcmp(value->text, "host") == 0 && withhold(filter, value);
  case REACH_PRIVILEGES:
  case REACH_DEVICE:
  case REACH_CAPABILITY:
  case REACH_GPU:
    return withhold(filter, value);
  case REACH_SERVICE: /* the sandbox has its own start order */
  case REACH_SERVICE_BY_LABEL:
  case REACH_INTERNAL_NETWORK:
  case REACH_DOMAIN:
  case REACH_AUTH_ADDRESS:
  case REACH_VOLUME_DRIVER:
  case REACH_VOLUME_OPTIONS:
  case REACH_DOCKER_VOLUME:
  case REACH_NODE_PORT:
  case REACH_BUILD_SECRET:
  case REACH_REPOSITORY:
    break;
  }
  return false;
}

/* The Host header of a probe defaults to the service's first domain, which the copy does not have. */
static void keep_probe_host(Model__Probe *probe, const Model__ServiceSpec *original) {
  if (!probe || !probe->path || !original->n_domains || *original->domains[0] == '*')
    return;
  for (size_t i = 0; i < probe->n_headers; i++)
    if (strcasecmp(PB_STR(probe->headers[i]->key), "Host") == 0)
      return;

  Model__Pair *header = pb_new(&model__pair__descriptor);
  header->key = xstrdup("Host");
  header->value = xstrdup(original->domains[0]);
  probe->headers = xreallocarray(probe->headers, probe->n_headers + 1, sizeof *probe->headers);
  probe->headers[probe->n_headers++] = header;
}

/* NAME.PROJECT must resolve to the copy. */
static void add_qualified_alias(Model__ServiceSpec *copy, const char *name, const char *project) {
  AUTO_FREE char *qualified = xasprintf("%s.%s", name, project);
  if (names_contain(copy->aliases, copy->n_aliases, qualified))
    return;

  copy->aliases = xreallocarray(copy->aliases, copy->n_aliases + 1, sizeof *copy->aliases);
  copy->aliases[copy->n_aliases++] = TAKE(qualified);
}

static void isolate_network(Model__ServiceSpec *copy, const Model__ServiceSpec *original) {
  copy->egress = pb_new(&model__egress__descriptor);

  if (!copy->job)
    add_qualified_alias(copy, original->name, original->project);
  for (size_t i = 0; i < original->n_roles; i++)
    add_qualified_alias(copy, original->roles[i]->name, original->project);

  /* Probes follow the protocol. */
  pb_free(TAKE(copy->proxy));
  if (original->proxy && original->proxy->has_protocol) {
    copy->proxy = pb_new(&model__proxy_rules__descriptor);
    PB_SET(copy->proxy, protocol, original->proxy->protocol);
  }

  keep_probe_host(copy->readiness, original);
  keep_probe_host(copy->startup, original);
  keep_probe_host(copy->liveness, original);
}

/* A node that runs out of memory must kill the copy, not production. */
static void yield_memory(Model__ContainerOptions **options) {
  if (!*options)
    *options = pb_new(&model__container_options__descriptor);
  PB_SET(*options, oom_score_adj, OOM_KILL_FIRST);
}

Model__ServiceSpec *sandbox_detached_spec(const Model__ServiceSpec *spec) {
  Model__ServiceSpec *copy = spec_flattened(spec); /* the sandbox may not have its parent */
  if (copy->identity)
    preview_database_detach(copy);
  return copy;
}

/* The backup of a host path is restored into a volume. Mounts of sidecars are withheld like other host paths. */
static Model__ServiceSpec *replace_backed_up_paths(const Model__ServiceSpec *spec) {
  Model__ServiceSpec *copy = sandbox_detached_spec(spec);
  size_t kept = 0;

  for (size_t i = 0; i < copy->n_mounts; i++) {
    Model__Mount *mount = copy->mounts[i];
    char name[VOLUME_NAME_MAX], portable[VOLUME_NAME_MAX];
    volume_name_of_host_path(PB_STR(mount->source), name);
    if (!spec_backs_up_host_path(spec, name)) {
      copy->mounts[kept++] = mount;
      continue;
    }

    Model__Volume *volume = pb_new(&model__volume__descriptor);
    volume_portable_name(name, portable);
    volume->source = xstrdup(portable);
    volume->target = xstrdup(mount->target);
    PB_SET(volume, read_only, mount->read_only);
    PB_SET(volume, nocopy, true);
    copy->volumes = xreallocarray(copy->volumes, copy->n_volumes + 1, sizeof *copy->volumes);
    copy->volumes[copy->n_volumes++] = volume;
    pb_free(mount);
  }

  copy->n_mounts = kept;
  return copy;
}

static void run_one_instance(Model__ServiceSpec *copy, const Model__ServiceSpec *original) {
  PB_SET(copy, replicas, 1);
  copy->has_replicas_mode = false;
  copy->replicas_mode = MODEL__REPLICAS_MODE__REPLICAS_FIXED;

  copy->deploy = pb_new(&model__deploy_policy__descriptor);
  PB_SET(copy->deploy, timeout_ms, (uint64_t)startup_timeout_ms(original));
  PB_SET(copy->deploy, auto_rollback, false);
}

void sandbox_spec_add_deploy_steps(Model__ServiceSpec *copy, const Model__ServiceSpec *original, bool changed) {
  PB_SET(copy, stop_grace_ms, DISPOSAL_GRACE_MS);
  if (copy->job) { /* a second attempt may skip a half-finished migration */
    PB_SET(copy->job, retries, 0);
    PB_SET(copy->job, reschedule, false);
  }

  if (changed && original->release)
    copy->release = api_copy_or_new(original->release, &model__release_step__descriptor);
  if (!original->deploy || !copy->deploy)
    return;

  if (changed && original->deploy->has_min_ready_ms)
    PB_SET(copy->deploy, min_ready_ms, original->deploy->min_ready_ms);

  copy->deploy->smoke_test = xcalloc(original->deploy->n_smoke_test + 1, sizeof *copy->deploy->smoke_test);
  for (size_t i = 0; i < original->deploy->n_smoke_test; i++)
    copy->deploy->smoke_test[copy->deploy->n_smoke_test++] = xstrdup(original->deploy->smoke_test[i]);
}

Model__ServiceSpec *sandbox_spec(const Model__ServiceSpec *spec, const char *sandbox, const char *node, char limitation[SANDBOX_LIMITATION_MAX]) {
  AUTO_PB Model__ServiceSpec *portable = replace_backed_up_paths(spec);
  Model__ServiceSpec *copy = spec_filter(portable, keeps, &(struct filter){.service = spec->name, .limitation = limitation});
  api_set_text(&copy->project, sandbox);
  isolate_network(copy, spec);

  PB_SET(copy, keep_image_volumes, false);
  if (!copy->job)
    run_one_instance(copy, spec);
  if (node) {
    copy->placement = pb_new(&model__placement__descriptor);
    copy->placement->node = xstrdup(node);
  }

  if (copy->runtime != MODEL__RUNTIME__RUNTIME_WASM)
    yield_memory(&copy->options);
  for (size_t i = 0; i < copy->n_containers; i++)
    yield_memory(&copy->containers[i]->options);

  for (size_t i = 0; i < copy->n_volumes; i++)
    if (spec_seed_is_streamed(copy->volumes[i])) { /* no client would upload it */
      api_set_text(&copy->volumes[i]->seed, NULL);
      api_set_text(&copy->volumes[i]->seed_version, NULL);
    }
  return copy;
}
