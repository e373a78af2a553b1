/* [[service.containers]]: rules over several of them, and one of them as a spec of its own. */
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/spec/keys/spec_keys.h"
#include "common/spec/spec.h"

#define CONTAINERS_MAX 16u
#define NAME_MAX_LEN 28u /* Docker's name of the container has those of the node, project and service, too */

static const Model__Volume *volume_of(const Model__ServiceSpec *spec, const char *source) {
  for (size_t i = 0; i < spec->n_volumes; i++)
    if (strcmp(PB_STR(spec->volumes[i]->source), source) == 0)
      return spec->volumes[i];
  return NULL;
}

/* The container before the n-th that has the port; "" is the service's own. NULL: none. */
static const char *port_owner(const Model__ServiceSpec *spec, size_t n) {
  uint32_t port = PB_GET(spec->containers[n], port, 0);
  if (port && port == PB_GET(spec, port, 0))
    return "";
  for (size_t i = 0; port && i < n; i++)
    if (PB_GET(spec->containers[i], port, 0) == port)
      return PB_STR(spec->containers[i]->name);
  return NULL;
}

/* Of its nth volume or, after these, mount. */
static const char *target_of(const Model__Sidecar *c, size_t n) {
  return PB_STR(n < c->n_volumes ? c->volumes[n]->target : c->mounts[n - c->n_volumes]->target);
}

static void check_one(struct spec_reader *r, const struct toml_value *at, const Model__ServiceSpec *spec, size_t n) {
  const Model__Sidecar *c = spec->containers[n];
  const char *name = PB_STR(c->name), *owner = port_owner(spec, n);
  if (strlen(name) > NAME_MAX_LEN)
    spec_fault(r, at, "the name %s is longer than %u characters", name, NAME_MAX_LEN);
  for (size_t i = 0; i < n; i++)
    if (*name && strcmp(name, PB_STR(spec->containers[i]->name)) == 0)
      spec_fault(r, at, "%s is defined twice: container names must be unique", name);
  if (owner)
    spec_fault(r, at, "port %u of %s is already used by %s: containers in an instance share an IP address", c->port, name,
               *owner ? owner : "the main container");
  for (size_t i = 0; i < c->n_volumes; i++)
    if (c->volumes[i]->source && !volume_of(spec, c->volumes[i]->source))
      spec_fault(r, at, "the service has no volume %s: add it to the service's `volumes`", c->volumes[i]->source);
  for (size_t i = 0; i < c->n_volumes + c->n_mounts; i++)
    for (size_t k = 0; k < i; k++)
      if (strcmp(target_of(c, i), target_of(c, k)) == 0)
        spec_fault(r, at, "duplicate mount target %s", target_of(c, i));
  Model__ServiceSpec *alone = spec_sidecar(spec, n);
  spec_check_secret_files(r, at, alone);
  spec_check_options(r, at, alone);
  pb_free(alone);
}

void spec_finish_containers(struct spec_reader *r, const struct toml_value *table, const Model__ServiceSpec *spec) {
  const struct toml_value *list = toml_get(table, "containers");
  if (!list || list->type != TOML_ARRAY)
    return;
  size_t mark = spec_path_push(r, ".containers");
  if (spec->n_containers > CONTAINERS_MAX)
    spec_fault(r, list, "at most %u sidecars are allowed", CONTAINERS_MAX);
  for (size_t n = 0; n < spec->n_containers && n < CONTAINERS_MAX && spec->n_containers == list->array.count; n++) {
    size_t inner = spec_path_push(r, "[%zu]", n);
    check_one(r, list->array.items[n], spec, n);
    spec_path_pop(r, inner);
  }
  spec_path_pop(r, mark);
}

const Model__Mount *spec_mount(const Model__ServiceSpec *spec, size_t n) {
  if (n < spec->n_mounts)
    return spec->mounts[n];
  n -= spec->n_mounts;
  for (size_t i = 0; i < spec->n_containers; n -= spec->containers[i++]->n_mounts)
    if (n < spec->containers[i]->n_mounts)
      return spec->containers[i]->mounts[n];
  return NULL;
}

static bool has_label(const Model__Sidecar *c, const char *key) {
  for (size_t i = 0; i < c->n_labels; i++)
    if (strcmp(PB_STR(c->labels[i]->key), key) == 0)
      return true;
  return false;
}

/* The service's labels, and the sidecar's own on top. The caller frees one->labels, whose items are borrowed. */
static void borrow_labels(const Model__ServiceSpec *spec, const Model__Sidecar *c, Model__ServiceSpec *one) {
  one->labels = xcalloc(spec->n_labels + c->n_labels + 1, sizeof(Model__Pair *));
  for (size_t i = 0; i < spec->n_labels; i++)
    if (!has_label(c, PB_STR(spec->labels[i]->key)))
      one->labels[one->n_labels++] = spec->labels[i];
  for (size_t i = 0; i < c->n_labels; i++)
    one->labels[one->n_labels++] = c->labels[i];
}

static void borrow_options(const Model__Sidecar *c, Model__ServiceSpec *one) {
  one->options = c->options;
  one->workdir = c->workdir;
  one->stop_signal = c->stop_signal;
  one->caps = c->caps;
  one->n_caps = c->n_caps;
  one->devices = c->devices;
  one->n_devices = c->n_devices;
  one->has_privileged = c->has_privileged;
  one->privileged = c->privileged;
  one->has_shm_size = c->has_shm_size;
  one->shm_size = c->shm_size;
  one->secret_files = c->secret_files;
  one->n_secret_files = c->n_secret_files;
}

Model__ServiceSpec *spec_sidecar(const Model__ServiceSpec *spec, size_t n) {
  const Model__Sidecar *c = spec->containers[n];
  Model__ServiceSpec one = MODEL__SERVICE_SPEC__INIT; /* borrows from spec until it is cloned */
  Model__Volume *volumes = xcalloc(c->n_volumes + 1, sizeof *volumes), **list = xcalloc(c->n_volumes + 1, sizeof *list);
  one.name = spec->name;
  one.project = spec->project;
  one.image = c->image;
  one.command = c->command;
  one.n_command = c->n_command;
  one.entrypoint = c->entrypoint;
  one.n_entrypoint = c->n_entrypoint;
  one.user = c->user;
  one.env = c->env;
  one.n_env = c->n_env;
  one.resources = c->resources;
  one.network = spec->network;
  one.networks = spec->networks;
  one.n_networks = spec->n_networks;
  one.has_internal = spec->has_internal;
  one.internal = spec->internal;
  borrow_labels(spec, c, &one);
  borrow_options(c, &one);
  one.has_stop_grace_ms = spec->has_stop_grace_ms;
  one.stop_grace_ms = spec->stop_grace_ms;
  one.has_on_partition = spec->has_on_partition;
  one.on_partition = spec->on_partition;
  for (size_t i = 0; i < c->n_volumes; i++) {
    const Model__Volume *of_service = volume_of(spec, PB_STR(c->volumes[i]->source));
    volumes[i] = of_service ? *of_service : *c->volumes[i];
    volumes[i].target = c->volumes[i]->target;
    volumes[i].has_read_only = c->volumes[i]->has_read_only;
    volumes[i].read_only = c->volumes[i]->read_only;
    volumes[i].subpath = c->volumes[i]->subpath;
    if (volumes[i].seed) /* the service's own container has brought the seed in */
      PB_SET(&volumes[i], nocopy, true);
    volumes[i].seed = NULL;
    volumes[i].seed_version = NULL;
    volumes[i].n_seed_files = 0;
    list[i] = &volumes[i];
  }
  one.mounts = c->mounts;
  one.n_mounts = c->n_mounts;
  one.volumes = list;
  one.n_volumes = c->n_volumes;
  Model__ServiceSpec *copy = (Model__ServiceSpec *)pb_clone(&one.base);
  free(volumes);
  free(list);
  free(one.labels);
  return copy;
}
