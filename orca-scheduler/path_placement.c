#include "orca-scheduler/path_placement.h"

#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/spec.h"
#include "common/spec/spec_table.h"
#include "orca-scheduler/node_loss.h"
#include "orca-scheduler/volume_placement.h"

struct choice {
  const struct sched_state *state;
  const char *project;
  const Model__Placement *placement;
  bool *allowed; /* by node index; NULL: all */
  char *why;
};

static const Model__HostPaths *paths_of(const struct sched_service *service) {
  if (service->record)
    return service->record->replicas_mode == MODEL__REPLICAS_MODE__REPLICAS_PER_NODE ? NULL : service->record->host_paths;
  return service->job && service->job->record ? service->job->record->host_paths : NULL;
}

static const Model__HostPath *path_of(const struct sched_service *service, const Model__Mount *mount) {
  return spec_mounts_node_data(mount) ? host_paths_find(paths_of(service), mount->source) : NULL;
}

/* Keeps only the named nodes, unless none would be left. waits: also nodes that cannot run an instance now. Returns whether any is left. */
static bool narrow(struct choice *c, char *const *names, size_t count, bool waits) {
  AUTO_FREE bool *kept = xcalloc(c->state->nodes.count, sizeof *kept);
  bool any = false;

  for (size_t i = 0; i < count; i++) {
    const struct place_node *node = place_node_find(&c->state->nodes, names[i]);
    if (!node || !node->record || !place_node_allows(node, c->project) || !place_node_matches(node, c->placement))
      continue;
    if (c->allowed && !c->allowed[node->index])
      continue;
    if (waits || (!node_is_lost(node) && !node->record->drain))
      kept[node->index] = any = true;
  }
  if (!any)
    return false;

  free(c->allowed);
  c->allowed = TAKE(kept);
  return true;
}

static void narrow_to_existing(struct choice *c, const struct sched_service *service, const Model__ServiceSpec *spec) {
  const Model__Mount *mount;

  for (size_t i = 0; (mount = spec_mount(spec, i)); i++) {
    const Model__HostPath *path = path_of(service, mount);
    if (!path)
      continue;

    /* A path that several nodes have and none lacks is expected on new nodes too. */
    size_t count = path->n_present_on ? path->n_present_on : path->n_empty_on;
    if (count > 1 && count == path->n_present_on + path->n_empty_on + path->n_missing_on)
      continue;

    /* A writer waits for its node because of its volume record, which `volume reset` releases. */
    bool found = narrow(c, path->present_on, path->n_present_on, mount->read_only) || narrow(c, path->empty_on, path->n_empty_on, false);
    if (found && !*c->why)
      snprintf(c->why, PLACE_TEXT, "%.70s was not found here: copy it to this node", path->path);
  }
}

/* ---- readers and writers ---- */

static bool overlap(const char *a, const char *b) {
  return spec_path_below(a, b) || spec_path_below(b, a);
}

/* Returns the spec's mount of the path, of a directory above it or of one below it. */
static const Model__Mount *find_mount(const struct sched_service *service, const Model__ServiceSpec *spec, const char *path, bool writable) {
  const Model__Mount *mount;

  for (size_t i = 0; (mount = spec_mount(spec, i)); i++)
    if (path_of(service, mount) && !(writable && mount->read_only) && overlap(mount->source, path))
      return mount;
  return NULL;
}

/* Until a writer has a node, the first instance that mounts its path chooses one for all. */
static void narrow_to_users(struct choice *c, const char *path) {
  for (size_t i = 0; i < c->state->count; i++) {
    const struct sched_service *other = c->state->list[i];

    for (size_t k = 0; k < other->instance_count && strcmp(other->project, c->project) == 0; k++) {
      const struct sched_instance *instance = other->instances[k];
      if (!instance->counted || instance->record->desired != MODEL__DESIRED__DESIRED_RUN)
        continue;
      if (find_mount(other, instance->counted_as->spec, path, false) && narrow(c, &instance->record->node, 1, false))
        return;
    }
  }
}

static void narrow_to_volumes(struct choice *c, const struct sched_service *writer, const struct sched_revision *revision) {
  char unused[PLACE_TEXT];
  AUTO_FREE bool *allowed = volumes_allow_nodes(c->state, writer, revision, unused);
  AUTO_FREE char **names = xcalloc(c->state->nodes.count, sizeof *names);
  size_t count = 0;

  for (size_t i = 0; i < c->state->nodes.count; i++) {
    const struct place_node *node = c->state->nodes.nodes[i];
    if ((!allowed || allowed[i]) && node->record && place_node_matches(node, revision->spec->placement))
      names[count++] = PB_BORROW(node->name);
  }
  narrow(c, names, count, true);
}

static void narrow_to_writers(struct choice *c, const struct sched_service *service, const Model__ServiceSpec *spec, const char *path) {
  for (size_t i = 0; i < c->state->count; i++) {
    const struct sched_service *writer = c->state->list[i];
    if (!paths_of(writer) || strcmp(writer->project, c->project) != 0)
      continue;

    uint64_t number = writer->record ? writer->record->revision : writer->job->record->revision;
    const struct sched_revision *revision = sched_service_revision(writer, number);
    const Model__Mount *written = revision && !revision->spec->identity ? find_mount(writer, revision->spec, path, true) : NULL;
    if (!written)
      continue;

    if (!*c->why && writer != service)
      snprintf(c->why, PLACE_TEXT, "%.70s is written by %.40s on another node", written->source, writer->name);
    narrow_to_volumes(c, writer, revision);
    narrow_to_existing(c, writer, revision->spec);
    narrow_to_existing(c, service, spec);
    narrow_to_users(c, written->source);
  }
}

bool *paths_narrow_nodes(const struct sched_state *state, const struct sched_service *service, const Model__ServiceSpec *spec, bool *allowed,
                         char why[PLACE_TEXT]) {
  if (!paths_of(service) || *PB_STR(spec->anchor))
    return allowed;

  struct choice c = {state, service->project, spec->placement, allowed, why};
  const Model__Mount *mount;
  for (size_t i = 0; (mount = spec_mount(spec, i)); i++)
    if (path_of(service, mount))
      narrow_to_writers(&c, service, spec, mount->source);
  narrow_to_existing(&c, service, spec);

  if (!*why)
    snprintf(why, PLACE_TEXT, "its host paths are in use on another node");
  return c.allowed;
}

const char *paths_required_node(const struct sched_state *state, const struct sched_service *service, const Model__ServiceSpec *spec) {
  char why[PLACE_TEXT] = "";
  struct choice c = {state, service->project, spec->placement, NULL, why};
  narrow_to_existing(&c, service, spec);

  AUTO_FREE bool *allowed = c.allowed;
  for (size_t i = 0; allowed && i < state->nodes.count; i++) {
    const struct place_node *node = state->nodes.nodes[i];
    if (allowed[i] && !node_is_lost(node) && !node->record->drain)
      return node->name;
  }
  return NULL;
}
