#include "orca-apiserver/deploy/runtime/host_paths.h"

#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/spec.h"
#include "common/spec/volume_record.h"
#include "orca-apiserver/state/deploy_records.h"
#include "orca-apiserver/state/job_runs.h"
#include "orca-apiserver/state/records.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"

#define STATE(name) NODE__PATH_STATE__PATH_##name
#define NOTES_MAX 16u

Model__HostPath *host_paths_add(Model__HostPaths **list, const char *path) {
  if (!*list)
    *list = pb_new(&model__host_paths__descriptor);

  Model__HostPath *added = pb_new(&model__host_path__descriptor);
  added->path = xstrdup(path);
  (*list)->paths = xreallocarray((*list)->paths, (*list)->n_paths + 1, sizeof(Model__HostPath *));
  (*list)->paths[(*list)->n_paths++] = added;
  return added;
}

static void append(char ***names, size_t *count, const char *name) {
  *names = xreallocarray(*names, *count + 1, sizeof **names);
  (*names)[(*count)++] = xstrdup(name);
}

void host_path_add_node(Model__HostPath *path, const char *node, Node__PathState state) {
  if (state == STATE(PRESENT))
    append(&path->present_on, &path->n_present_on, node);
  else if (state == STATE(EMPTY))
    append(&path->empty_on, &path->n_empty_on, node);
  else if (state == STATE(MISSING))
    append(&path->missing_on, &path->n_missing_on, node);
}

static Node__PathState state_on(const Model__HostPath *path, const char *node) {
  if (!path)
    return STATE(UNKNOWN);
  if (names_contain(path->present_on, path->n_present_on, node))
    return STATE(PRESENT);
  if (names_contain(path->empty_on, path->n_empty_on, node))
    return STATE(EMPTY);
  return names_contain(path->missing_on, path->n_missing_on, node) ? STATE(MISSING) : STATE(UNKNOWN);
}

static const Model__HostPaths *stored_paths(const struct api_cache *cache, const char *project, const char *name) {
  const Model__Service *service = api_cache_service(cache, project, name, NULL);
  if (service)
    return service->host_paths;

  const Model__Job *job = api_cache_job(cache, project, name, NULL);
  return job ? job->host_paths : NULL;
}

/* A project learns nothing about the files of nodes that it may not use. */
static const char *next_node(struct api_records *nodes, const char *project) {
  for (const Model__Node *node; (node = api_next(nodes));) {
    bool admitted = !node->n_projects || names_contain(node->projects, node->n_projects, project);
    if (admitted && !names_contain(node->excluded_projects, node->n_excluded_projects, project))
      return node->name;
  }
  return NULL;
}

/* ---- records ---- */

/* A node that did not answer keeps its stored state. */
Model__HostPaths *host_paths_of_spec(const struct api_cache *cache, const Model__ServiceSpec *spec, const Model__HostPaths *survey) {
  const Model__HostPaths *stored = stored_paths(cache, spec->project, spec->name);
  Model__HostPaths *paths = NULL;
  const Model__Mount *mount;

  for (size_t i = 0; (mount = spec_mount(spec, i)); i++) {
    const Model__HostPath *found = spec_mounts_node_data(mount) ? host_paths_find(survey, mount->source) : NULL;
    if (!found || host_paths_find(paths, mount->source))
      continue;

    Model__HostPath *path = host_paths_add(&paths, mount->source);
    struct api_records nodes = api_records(cache, API_NODES);
    for (const char *node; (node = next_node(&nodes, spec->project));) {
      Node__PathState state = state_on(found, node);
      host_path_add_node(path, node, state != STATE(UNKNOWN) ? state : state_on(host_paths_find(stored, mount->source), node));
    }
  }
  return paths;
}

static bool any_revision_mounts(const struct api_cache *cache, const struct path_user *user, const char *path) {
  struct api_records revisions = api_records_of(cache, API_REVISIONS, user->project, user->name);
  const Model__Mount *mount;

  for (const Model__Revision *revision; (revision = api_next(&revisions));)
    for (size_t i = 0; revision->spec && (mount = spec_mount(revision->spec, i)); i++)
      if (spec_mounts_node_data(mount) && strcmp(mount->source, path) == 0)
        return true;
  return false;
}

bool host_paths_update(const struct api_cache *cache, const struct path_user *user, Model__HostPaths **field) {
  AUTO_PB Model__HostPaths *before = *field;
  *field = user->host_paths ? (void *)pb_clone(&user->host_paths->base) : NULL;

  for (size_t i = 0; before && i < before->n_paths; i++) {
    const Model__HostPath *old = before->paths[i];
    if (host_paths_find(*field, PB_STR(old->path)) || !any_revision_mounts(cache, user, PB_STR(old->path)))
      continue;

    Model__HostPath *kept = host_paths_add(field, old->path);
    struct api_records nodes = api_records(cache, API_NODES);
    for (const char *node; (node = next_node(&nodes, user->project));)
      host_path_add_node(kept, node, state_on(old, node));
  }
  return !pb_equal(before ? &before->base : NULL, *field ? &(*field)->base : NULL);
}

bool host_paths_refresh(const struct api_cache *cache, const struct path_user *user, struct storec_txn *txn) {
  bool is_service = api_cache_service(cache, user->project, user->name, NULL) != NULL;
  char key[KEY_MAX];
  key_service(key, is_service ? KEY_SERVICES : KEY_JOBS, user->project, user->name);

  uint64_t mod;
  AUTO_PB void *record = pb_clone(api_record_at(cache, is_service ? API_SERVICES : API_JOBS, key, &mod));
  if (!host_paths_update(cache, user, is_service ? &((Model__Service *)record)->host_paths : &((Model__Job *)record)->host_paths))
    return false;

  api_put_at(txn, key, mod, record);
  return true;
}

/* ---- between deploys ---- */

static bool has_pending_instance(const struct api_cache *cache, const struct path_user *user) {
  struct api_records instances = api_records_of(cache, API_INSTANCES, user->project, user->name);

  for (const Model__Instance *instance; (instance = api_next(&instances));)
    if (instance->desired == MODEL__DESIRED__DESIRED_RUN && !instance->completed && !*PB_STR(instance->node))
      return true;
  return false;
}

void host_paths_list_outdated(const struct api_cache *cache, const struct path_user *user, Model__HostPaths **list) {
  bool is_pending = has_pending_instance(cache, user);

  for (size_t i = 0; i < user->host_paths->n_paths; i++) {
    const Model__HostPath *path = user->host_paths->paths[i];
    struct api_records nodes = api_records(cache, API_NODES);

    for (const char *node; path->n_present_on && (node = next_node(&nodes, user->project));) {
      Node__PathState state = state_on(path, node);
      bool is_outdated = state == STATE(UNKNOWN) || (is_pending && state != STATE(PRESENT));
      if (is_outdated && node_can_work(cache, node) && !host_paths_find(*list, path->path))
        host_paths_add(list, path->path);
    }
  }
}

static void remove_name(char **names, size_t *count, const char *name) {
  for (size_t i = 0; i < *count; i++) {
    if (strcmp(names[i], name) != 0)
      continue;

    free(names[i]);
    names[i] = names[--*count];
    return;
  }
}

Model__HostPaths *host_paths_extended(const struct api_cache *cache, const struct path_user *user, const Model__HostPaths *survey) {
  Model__HostPaths *paths = (void *)pb_clone(&user->host_paths->base);

  for (size_t i = 0; i < paths->n_paths; i++) {
    Model__HostPath *path = paths->paths[i];
    struct api_records nodes = api_records(cache, API_NODES);

    for (const char *node; path->n_present_on && (node = next_node(&nodes, user->project));) {
      Node__PathState stored = state_on(path, node), found = state_on(host_paths_find(survey, path->path), node);
      if (found == stored || (stored != STATE(UNKNOWN) && found != STATE(PRESENT)))
        continue;

      remove_name(path->empty_on, &path->n_empty_on, node);
      remove_name(path->missing_on, &path->n_missing_on, node);
      host_path_add_node(path, node, found);
    }
  }
  return paths;
}

/* ---- messages ---- */

static bool runs_on(const struct api_cache *cache, const char *project, const char *name, const char *node) {
  struct api_records instances = api_records_of(cache, API_INSTANCES, project, name);

  for (const Model__Instance *instance; (instance = api_next(&instances));)
    if (instance->desired == MODEL__DESIRED__DESIRED_RUN && strcmp(PB_STR(instance->node), node) == 0)
      return true;
  return false;
}

/* Returns a warning, which the caller frees, or NULL. */
static char *warning_of(const struct api_cache *cache, const struct path_user *user, const Model__HostPath *path) {
  struct api_records nodes = api_records(cache, API_NODES);

  for (const char *node; (node = next_node(&nodes, user->project));) {
    Node__PathState state = state_on(path, node);
    if (state == STATE(UNKNOWN) && !path->n_present_on)
      return xasprintf("could not be checked on node %s, so the service may get an empty directory. Set placement.node to choose its node", node);
    if (state == STATE(EMPTY) && path->n_present_on && runs_on(cache, user->project, user->name, node))
      return xasprintf("is empty on node %s, where the service runs, but not on %s. Set placement.node to move it", node, path->present_on[0]);
  }

  if (!path->n_present_on && !path->n_empty_on)
    return xstrdup("does not exist on any node, and will be created as an empty directory");
  return NULL;
}

void host_paths_warn(const struct api_cache *cache, const struct path_user *user, struct api_json *json) {
  for (size_t i = 0; user->host_paths && i < user->host_paths->n_paths; i++) {
    const Model__HostPath *path = user->host_paths->paths[i];
    AUTO_FREE char *warning = warning_of(cache, user, path);
    if (!warning)
      continue;

    AUTO_FREE char *text = xasprintf("%s/%s: host path %s %s", user->project, user->name, path->path, warning);
    api_json_str(json, NULL, text);
  }
}

static void note_node(const struct api_cache *cache, const Model__ServiceSpec *spec, const char *node, Model__DeployedService *entry) {
  const Model__HostPaths *paths = stored_paths(cache, entry->project, entry->name);
  const Model__Mount *mount;

  for (size_t i = 0; entry->n_notes < NOTES_MAX && (mount = spec_mount(spec, i)); i++) {
    const Model__HostPath *path = host_paths_find(paths, PB_STR(mount->source));
    if (state_on(path, node) == STATE(MISSING))
      deploy_add_note(entry, "host path %s was created as an empty directory on node %s%s%s", path->path, node,
                      path->n_present_on ? "; it exists on " : "", path->n_present_on ? path->present_on[0] : "");
  }

  for (size_t i = 0; entry->n_notes < NOTES_MAX && i < spec->n_extra_ports && api_records(cache, API_NODES).count > 1; i++) {
    const char *address = PB_STR(spec->extra_ports[i]->address);
    if (strncmp(address, "127.", 4) == 0 || strcmp(address, "::1") == 0)
      deploy_add_note(entry, "port %u is published on %s of node %s", spec->extra_ports[i]->host_port, address, node);
  }
}

void host_paths_note_result(const struct api_cache *cache, Model__DeployedService *entry) {
  const Model__ServiceSpec *spec = api_spec(cache, entry->project, entry->name, entry->revision);
  if (!spec || entry->result != MODEL__DEPLOY_RESULT__DEPLOY_SUCCEEDED || (!spec_mount(spec, 0) && !spec->n_extra_ports))
    return;

  const Model__JobRun *run = entry->job ? api_last_run(cache, entry->project, entry->name, false) : NULL;
  if (run && run->revision == entry->revision)
    note_node(cache, spec, PB_STR(run->node), entry);

  struct api_records nodes = api_records(cache, API_NODES);
  for (const char *node; !entry->job && (node = next_node(&nodes, entry->project));)
    if (runs_on(cache, entry->project, entry->name, node))
      note_node(cache, spec, node, entry);
}
