#include "orca-apiserver/gateway/desired_state.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/spec/spec.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/gateway/masters_message.h"
#include "orca-apiserver/gateway/overlay_message.h"
#include "orca-apiserver/state/backups/archived_databases.h"
#include "orca-apiserver/gateway/container_variables.h"
#include "orca-apiserver/state/backups/pending_restores.h"
#include "orca-apiserver/state/processes/process_group.h"
#include "orca-apiserver/state/volumes/volume_orders.h"

void api_desired_init(struct api_desired *d, const char *node) {
  *d = (struct api_desired){.full = true};
  snprintf(d->node, sizeof d->node, "%s", node);
}

void api_desired_fini(struct api_desired *d) {
  api_smap_clear(&d->dirty, NULL);
}

void api_desired_mark(struct api_desired *d, const char *instance) {
  if (d->full && !d->part)
    return; /* it comes with everything */
  api_smap_slot(&d->dirty, instance);
}

bool api_desired_pending(const struct api_desired *d) {
  return d->full || d->cluster || d->overlay || d->volume_tasks || d->dirty.count;
}

/* What an agent needs to know after its own restart: how often the instance was restarted and how it ended; for a job or a sandbox, that it was
 * started. */
static void add_past(Node__Assignment *a, const Model__InstanceStatus *status) {
  if (!status || (!status->restarts && !status->ended_ms && !PB_GET(a->instance, job, false) && !project_is_sandbox(PB_STR(a->instance->project))))
    return;
  a->status = xmalloc(sizeof *a->status);
  *a->status = *status;
}

static bool is_release(const Model__Instance *instance) {
  return PB_GET(instance, release, false);
}

/* The revision as the job that runs its release command; free it with free_release(). */
static Model__Revision *release_of(const Model__Revision *revision) {
  Model__Revision *copy = xmalloc(sizeof *copy);
  *copy = *revision;
  copy->spec = allocated(spec_release_job(revision->spec));
  return copy;
}

static void free_release(Model__Revision *revision) {
  if (revision)
    model__service_spec__free_unpacked(revision->spec, NULL);
  free(revision);
}

struct assignment {
  Node__Assignment message;   /* first: freed through it */
  Model__Revision *restoring; /* see archived_database_revision() */
};

static void add_assignment(Node__DesiredState *state, const struct api_desired *d, const struct api_cache *cache, const Model__Instance *instance,
                           size_t *size) {
  const Model__Revision *revision = api_cache_revision(cache, PB_STR(instance->project), PB_STR(instance->service), instance->revision);
  const Model__RevisionStatus *resolved = api_cache_revision_status(cache, PB_STR(instance->project), PB_STR(instance->service), instance->revision);
  struct assignment *own = xmalloc(sizeof *own);
  *own = (struct assignment){NODE__ASSIGNMENT__INIT, archived_database_revision(cache, instance, revision)};
  revision = own->restoring ? own->restoring : revision;
  Node__Assignment *a = &own->message;
  a->instance = PB_BORROW(instance);
  bool release = is_release(instance) && revision && revision->spec && revision->spec->release;
  a->revision = release ? release_of(revision) : PB_BORROW(revision);
  a->image = resolved ? resolved->image : NULL;
  if (!a->image && revision && process_resolved_image(cache, revision)) /* its own copy is not stored yet */
    a->image = process_resolved_image(cache, revision)->image;
  a->containers = resolved ? resolved->containers : NULL;
  a->n_containers = resolved ? resolved->n_containers : 0;
  if (state->full)
    add_past(a, api_cache_instance_status(cache, instance));
  if (revision && revision->spec) {
    secrets_versions(cache, revision->spec, &a->secrets, &a->n_secrets);
    volume_bindings(cache, instance, revision->spec, a);
    host_path_bindings(cache, instance, revision->spec, a);
    container_variables_add(cache, revision, d->config, a);
  }
  const Model__NodeStatus *node = revision && revision->spec && revision->spec->n_roles ? api_cache_node_status(cache, PB_STR(instance->node)) : NULL;
  if (node)
    PB_SET(a, last_absence_ms, node->last_absence_ms);
  state->assigned[state->n_assigned++] = a;
  *size += node__assignment__get_packed_size(a);
}

static const Model__Instance *assigned(const struct api_desired *d, const struct api_cache *cache, const char *id) {
  char project[64], service[64];
  uint64_t number;
  if (!instance_id_parse(id, project, service, &number))
    return NULL;
  const Model__Instance *instance = api_cache_instance(cache, project, service, number);
  return instance && strcmp(PB_STR(instance->node), d->node) == 0 ? instance : NULL;
}

/* An allow-list of what agents act on: other sections hold tokens, URLs with keys in them, and names of the cluster's credentials. The parts are
 * borrowed, except `backup`. */
struct node_settings {
  Model__ClusterSpec cluster; /* first: freed through it */
  Model__Acme acme;
};

/* Returns only the paths of the local targets, which a restore of a host path must not delete, or NULL. The caller frees the result. */
static Model__BackupPolicy *local_backup_targets(const Model__BackupPolicy *all) {
  Model__BackupPolicy *local = NULL;
  size_t capacity = 0;

  for (size_t i = 0; all && i < all->n_targets; i++) {
    if (*PB_STR(all->targets[i]->path) != '/')
      continue;
    if (!local)
      local = pb_new(&model__backup_policy__descriptor);

    Model__BackupTarget *target = pb_new(&model__backup_target__descriptor);
    target->path = xstrdup(all->targets[i]->path);
    ARRAY_PUSH(local->targets, local->n_targets, capacity) = target;
  }
  return local;
}

static void add_cluster(Node__DesiredState *state, const Model__ClusterSpec *all) {
  if (!all)
    return;
  struct node_settings *own = xmalloc(sizeof *own);
  *own = (struct node_settings){MODEL__CLUSTER_SPEC__INIT, MODEL__ACME__INIT};
  Model__ClusterSpec *c = state->cluster = &own->cluster;
  c->name = all->name;
  c->log_level = all->log_level;
  c->api_listen = all->api_listen;
  c->n_api_listen = all->n_api_listen;
  c->has_http_port = all->has_http_port;
  c->http_port = all->http_port;
  c->has_https_port = all->has_https_port;
  c->https_port = all->https_port;
  c->policy = all->policy;
  c->logs = all->logs;
  c->gc = all->gc;
  c->backup = local_backup_targets(all->backup);
  c->rebalance = all->rebalance;
  c->networks = all->networks;
  c->n_networks = all->n_networks;
  c->acme = all->acme ? &own->acme : NULL;
  own->acme.email = all->acme ? all->acme->email : NULL; /* `doctor` asks whether there is one */
}

/* Adds the next part of the full state. */
static void add_part(Node__DesiredState *state, const struct api_desired *d, const struct api_cache *cache) {
  size_t size = 0;
  const struct api_smap *found = api_cache_with(cache, API_INSTANCES, d->node);
  size_t i = d->part ? api_smap_lower(found, d->after) : 0;
  if (d->part && i < found->count && strcmp(found->list[i].key, d->after) == 0)
    i++;
  state->assigned = xcalloc(found->count - i + 1, sizeof(Node__Assignment *));
  PB_SET(state, part, d->part);
  for (; i < found->count && size < API_DESIRED_BYTES; i++) {
    const Model__Instance *instance = API_MSG(&found->list[i], Model__Instance);

    add_assignment(state, d, cache, instance, &size);
  }
  PB_SET(state, more, i < found->count);
}

static void add_changes(Node__DesiredState *state, const struct api_desired *d, const struct api_cache *cache) {
  state->assigned = xcalloc(d->dirty.count + 1, sizeof(Node__Assignment *));
  state->removed = xcalloc(d->dirty.count + 1, sizeof(char *));
  for (size_t i = 0, size = 0; i < d->dirty.count && size < API_DESIRED_BYTES; i++) {
    const char *id = d->dirty.list[i].key;
    const Model__Instance *instance = assigned(d, cache, id);
    if (instance) {
      add_assignment(state, d, cache, instance, &size);
    } else {
      state->removed[state->n_removed++] = PB_BORROW(id);
      size += strlen(id);
    }
  }
}

Node__DesiredState *api_desired_build(const struct api_desired *d, const struct api_cache *cache) {
  Node__DesiredState *state = pb_new(&node__desired_state__descriptor);
  PB_SET(state, full, d->full && !(d->part && d->dirty.count));
  PB_SET(state, version, cache->revision);
  bool first = state->full && !d->part;
  if (state->full)
    add_part(state, d, cache);
  else
    add_changes(state, d, cache);
  if (d->cluster || first)
    add_cluster(state, api_cache_cluster(cache, NULL));
  if (d->volume_tasks || first)
    state->volume_tasks = volume_tasks_of_node(cache, d->node);
  if (d->overlay || first) {
    state->overlay = api_overlay_build(cache);
    state->masters = api_masters_build(cache);
  }
  return state;
}

void api_desired_free(Node__DesiredState *state) {
  if (state->cluster)
    pb_free(state->cluster->backup);
  free(state->cluster);
  pb_free(state->volume_tasks);
  api_overlay_free(state->overlay);
  api_masters_free(state->masters);
  for (size_t i = 0; state->assigned && i < state->n_assigned; i++) {
    Node__Assignment *a = state->assigned[i];
    secrets_versions_free(a->secrets, a->n_secrets);
    if (is_release(a->instance) && a->revision && a->revision->spec && a->revision->spec->job)
      free_release(a->revision);
    for (size_t k = 0; k < a->n_volumes; k++)
      pb_free(a->volumes[k]);
    free(a->volumes);
    for (size_t k = 0; k < a->n_variables; k++)
      pb_free(a->variables[k]);
    free(a->variables);
    free_strings(a->new_paths, a->n_new_paths);
    free(a->status);
    pb_free(((struct assignment *)a)->restoring);
    free(a);
  }
  free(state->assigned);
  free(state->removed);
  free(state);
}

void api_desired_sent(struct api_desired *d, const Node__DesiredState *state) {
  d->cluster = d->overlay = d->volume_tasks = false;
  if (state->full) {
    d->full = state->more;
    d->part = d->full ? d->part + 1 : 0;
    if (d->full) { /* it ended with an assignment, or there would be no more */
      const Model__Instance *last = state->assigned[state->n_assigned - 1]->instance;
      key_numbered(d->after, KEY_INSTANCES, PB_STR(last->project), PB_STR(last->service), last->number);
    }
    return;
  }
  size_t sent = state->n_assigned + state->n_removed; /* the first ones, in order */
  for (size_t i = 0; i < sent; i++)
    free(d->dirty.list[i].key);
  d->dirty.count -= sent;
  if (sent)
    memmove(d->dirty.list, d->dirty.list + sent, d->dirty.count * sizeof d->dirty.list[0]);
}
