#include "orca-apiserver/sandboxes/sandbox_plan.h"

#include <assert.h>
#include <stdio.h>

#include "common/cleanup.h"
#include "common/spec/backup_method.h"
#include "common/spec/engines/connection.h"
#include "common/spec/pairs.h"
#include "common/spec/spec.h"
#include "orca-apiserver/sandboxes/sandbox_data.h"
#include "orca-apiserver/state/backups/backup_state.h"
#include "orca-apiserver/state/json_out.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"
#include "orca-apiserver/state/wanted_replicas.h"

#define BIT(index) (UINT64_C(1) << (index))

/* ---- the dependency graph ---- */

struct graph {
  const struct dependency_scope *scope;
  bool for_verification; /* it leaves out what cannot start on a backup, and stateless services that are not declared */
  struct vertex {
    const Model__Revision *revision;
    bool changed, is_assumed;
    uint64_t declared, used; /* its dependencies, a bit for each vertex */
  } vertices[SANDBOX_SERVICES_MAX];
  size_t count, current;
  bool overflows;
  struct sandbox_plan *plan;
};

static bool has_image(const Model__ServiceSpec *spec) {
  return *PB_STR(spec->image) || *PB_STR(spec->module);
}

static void note_missing(struct sandbox_plan *plan, const char *dependency, const char *why) {
  snprintf(plan->limitation, sizeof plan->limitation, "the dependency %.128s %.50s", dependency, why);
}

/* Returns the vertex's bit, or 0 if the graph is full. */
static uint64_t add_vertex(struct graph *g, const Model__Revision *revision, bool changed) {
  assert(revision && revision->spec);
  for (size_t i = 0; i < g->count; i++)
    if (g->vertices[i].revision == revision)
      return BIT(i);

  if (g->count == SANDBOX_SERVICES_MAX) {
    note_missing(g->plan, revision->name, "exceeds the sandbox's service limit");
    g->overflows = true;
    return 0;
  }

  g->vertices[g->count] = (struct vertex){.revision = revision, .changed = changed};
  return BIT(g->count++);
}

static void add_edge(void *arg, const struct dependency *dependency) {
  struct graph *g = arg;
  if (dependency->kind == DEPENDENCY_OUTSIDE)
    api_message_copy(g->plan->limitation, sizeof g->plan->limitation, dependency->text);
  if (!dependency->revision)
    return;

  const Model__ServiceSpec *spec = dependency->revision->spec;
  if (g->for_verification && (spec->job || dependency->kind == DEPENDENCY_STATELESS))
    return;
  if (g->for_verification && (!has_image(spec) || spec->identity || backup_is_by_command(spec))) {
    note_missing(g->plan, spec->name, "cannot run in a sandbox");
    return;
  }

  uint64_t bit = add_vertex(g, dependency->revision, false);
  g->vertices[g->current].used |= bit;
  if (dependency->kind == DEPENDENCY_DECLARED)
    g->vertices[g->current].declared |= bit;
}

static bool shares_volume(const Model__ServiceSpec *a, const Model__ServiceSpec *b) {
  for (size_t i = 0; i < a->n_volumes; i++)
    if (spec_uses_volume(b, a->volumes[i]->source))
      return true;
  return false;
}

/* Adds the dependencies of all vertices from `first` on. */
static void expand(struct graph *g, size_t first) {
  for (g->current = first; g->current < g->count; g->current++)
    service_dependencies(g->scope, g->vertices[g->current].revision->spec, add_edge, g);
}

static void note_client(void *is_client, const struct dependency *dependency) {
  *(bool *)is_client |= dependency->kind != DEPENDENCY_EXTERNAL && !dependency->is_guess;
}

/* An unrecognized database, search index or queue has a volume, and lacks the traits of an application. */
static bool is_data_store(const struct dependency_scope *scope, const Model__ServiceSpec *spec) {
  if (connection_engine(spec))
    return true;
  if (spec->job || !spec->n_volumes || spec->n_domains || spec->release || spec->inherit)
    return false;

  bool is_client = false;
  service_dependencies(scope, spec, note_client, &is_client);
  return !is_client;
}

/* A changed service that resembles a data store may be an application that keeps its settings in its volume. */
static bool may_use_data_stores(const struct graph *g, const struct vertex *vertex) {
  const Model__ServiceSpec *spec = vertex->revision->spec;
  if (vertex->changed)
    return !connection_engine(spec);
  return !spec->job && !is_data_store(g->scope, spec);
}

/* Starts the store before the clients, except those that it may need itself. */
static void add_data_store(struct graph *g, const Model__Revision *revision, uint64_t clients) {
  size_t first = g->count;
  uint64_t bit = add_vertex(g, revision, false);
  if (!bit)
    return;

  expand(g, first);
  for (size_t i = first; i < g->count; i++)
    g->vertices[i].is_assumed = true;

  const struct vertex *store = &g->vertices[__builtin_ctzll(bit)];
  for (size_t i = 0; i < first; i++) {
    bool is_peer = (clients & bit) && is_data_store(g->scope, g->vertices[i].revision->spec);
    if ((clients & BIT(i)) && !(store->used & BIT(i)) && !is_peer)
      g->vertices[i].used |= bit;
  }
}

/* An image, volume or mounted file can refer to any data store of the project, and the search for dependencies reads none of them. */
static void add_data_stores(struct graph *g) {
  uint64_t clients = 0;
  for (size_t i = 0; i < g->count; i++)
    if (may_use_data_stores(g, &g->vertices[i]))
      clients |= BIT(i);

  for (size_t i = 0; clients && i < g->scope->revisions.count; i++) {
    const Model__Revision *revision = g->scope->revisions.list[i].value;
    const Model__Service *service = api_cache_service(g->scope->cache, g->scope->project, revision->name, NULL);
    bool is_stopped = service && service->stopped && !service->paused;
    if (!is_stopped && has_image(revision->spec) && is_data_store(g->scope, revision->spec))
      add_data_store(g, revision, clients);
  }
}

/* Whether a vertex from `first` on uses an earlier one, or one of its volumes. */
static bool uses_earlier_vertex(const struct graph *g, size_t first) {
  for (size_t i = first; i < g->count; i++)
    for (size_t j = 0; j < first; j++)
      if ((g->vertices[i].used & BIT(j)) || shares_volume(g->vertices[i].revision->spec, g->vertices[j].revision->spec))
        return true;
  return false;
}

/* A migration can break an unchanged service. If that has a smoke test, it starts after the changes. */
static void add_tested_client(struct graph *g, const Model__Revision *revision) {
  const Model__Service *service = api_cache_service(g->scope->cache, g->scope->project, revision->name, NULL);
  const Model__ServiceSpec *spec = revision->spec;
  if (!service || service->stopped || !has_image(spec) || !spec->deploy || !spec->deploy->n_smoke_test)
    return;

  const struct graph before = *g;
  const struct sandbox_plan plan_before = *g->plan;
  add_vertex(g, revision, false);
  expand(g, before.count);
  if (g->overflows)
    return;
  if (uses_earlier_vertex(g, before.count)) {
    g->vertices[before.count].declared |= BIT(before.count) - 1;
    return;
  }

  *g = before;
  *g->plan = plan_before;
}

/* Dependencies start first, and declared ones decide in a cycle. Migrations run as early as they can, because a worker rarely declares that it needs
 * them. */
static unsigned start_priority(const struct vertex *vertex, uint64_t started) {
  const Model__ServiceSpec *spec = vertex->revision->spec;
  bool may_need_migration = vertex->changed && vertex->used && !spec->job && !spec->release;
  return 4u * !(vertex->declared & ~started) + 2u * !(vertex->used & ~started) + !may_need_migration;
}

static size_t next_to_start(const struct graph *g, uint64_t started) {
  size_t best = g->count;

  for (size_t i = 0; i < g->count; i++)
    if (!(started & BIT(i)) && (best == g->count || start_priority(&g->vertices[i], started) > start_priority(&g->vertices[best], started)))
      best = i;

  assert(best < g->count);
  return best;
}

/* Unchanged jobs are left out: their work is already in the data. */
static void add_entries(struct graph *g) {
  expand(g, 0);
  if (g->vertices[0].changed) {
    add_data_stores(g);
    for (size_t i = 0; i < g->scope->revisions.count; i++)
      add_tested_client(g, g->scope->revisions.list[i].value);
    add_data_stores(g); /* for those clients */
  }

  if (g->for_verification) /* the backup's service starts last */
    g->vertices[0].used = g->vertices[0].declared = UINT64_MAX;
  for (size_t i = 1; g->for_verification && i < g->count; i++) {
    g->vertices[i].used &= ~BIT(0);
    g->vertices[i].declared &= ~BIT(0);
  }

  for (uint64_t started = 0; started != BIT(g->count) - 1;) {
    size_t next = next_to_start(g, started);
    const struct vertex *vertex = &g->vertices[next];
    started |= BIT(next);

    if (vertex->changed || !vertex->revision->spec->job)
      g->plan->entries[g->plan->count++] =
          (struct sandbox_entry){.revision = vertex->revision, .changed = vertex->changed, .is_assumed = vertex->is_assumed};
  }
}

/* Returns false if the service has volumes, but no complete backup. */
static bool use_latest_backup(const struct api_cache *cache, struct sandbox_entry *entry) {
  struct backup_summary backups;
  backup_summary(cache, entry->revision->project, entry->revision->name, &backups);

  entry->backup = backups.testable;
  return !entry->revision->spec->n_volumes || (entry->backup && entry->backup->gap != MODEL__BACKUP_GAP__GAP_IMAGE_VOLUME);
}

/* ---- the verification of a backup ---- */

int sandbox_plan_for_backup(const struct api_cache *cache, const struct keyring *ring, const Model__Backup *backup, struct sandbox_plan *ret,
                            struct err *err) {
  const Model__Service *service = api_cache_service(cache, backup->project, backup->service, NULL);
  const Model__Revision *revision = service ? service_running_revision(cache, service) : NULL;

  if (!revision || !has_image(revision->spec))
    return err_set(err, ERR_NOT_FOUND, "%s/%s is not a deployed service", backup->project, backup->service);
  if (revision->spec->identity)
    return err_set(err, ERR_UNPROCESSABLE, "a member cannot start without the other members");
  if (backup->gap && backup->gap != MODEL__BACKUP_GAP__GAP_INCONSISTENT && !backup_gap_is_inherent(backup->gap))
    return err_set(err, ERR_UNPROCESSABLE, "the backup is incomplete");
  if (sandbox_check_backup(backup, revision->spec, err) < 0)
    return -1;

  AUTO(dependency_scope_fini) struct dependency_scope scope = dependency_scope_of(cache, ring, backup->project);
  struct graph graph = {.scope = &scope, .for_verification = true, .plan = ret};
  *ret = (struct sandbox_plan){0};
  add_vertex(&graph, revision, false);
  add_entries(&graph);

  for (struct sandbox_entry *entry = ret->entries; entry < ret->entries + ret->count; entry++) {
    if (entry->revision == revision)
      entry->backup = backup;
    else if (!use_latest_backup(cache, entry))
      note_missing(ret, entry->revision->name, "has no complete backup");
  }
  return 0;
}

/* ---- several services ---- */

static int choose_data(const struct sandbox_request *request, struct sandbox_entry *entry, struct err *err) {
  const struct api_cache *cache = request->scope->cache;
  const Model__ServiceSpec *spec = entry->revision->spec;
  if (!has_image(spec))
    return err_set(err, ERR_UNPROCESSABLE, "%s has no image yet: build it first", spec->name);
  if (spec->identity && PB_GET(spec, replicas, 1) > 1 && !pairs_find(spec->env, spec->n_env, "POSTGRES_MEMBERS"))
    return err_set(err, ERR_UNPROCESSABLE, "%s has several members, but a sandbox runs only one instance", spec->name);

  AUTO_PB Model__ServiceSpec *detached = sandbox_detached_spec(spec);
  const char *node = sandbox_data_node(cache, detached);
  entry->node = node && *node ? node : NULL;
  if (request->source == SANDBOX_FROM_SNAPSHOT || spec->identity || backup_is_by_command(spec)) {
    entry->from_snapshot = node != NULL;
    return sandbox_check_snapshot(cache, detached, err);
  }

  if (!node)
    return 0;
  if (!use_latest_backup(cache, entry))
    return err_set(err, ERR_UNPROCESSABLE, "%s has no complete backup: run `orcactl backup create %s/%s`", spec->name, spec->project, spec->name);
  return entry->backup && sandbox_check_backup(entry->backup, spec, err) < 0 ? err_context(err, "%s", spec->name) : 0;
}

static bool can_host(const struct api_cache *cache, const char *name, const char *project) {
  const Model__Node *node = api_cache_node(cache, PB_STR(name), NULL);
  return node && !node->drain && node_can_work(cache, name) && node_takes_project(node, project);
}

/* For a service without data. Where it runs in production, its image and placement rules fit. */
static const char *choose_node(const struct api_cache *cache, const struct sandbox_plan *plan, const Model__ServiceSpec *spec) {
  for (const struct sandbox_entry *other = plan->entries; other < plan->entries + plan->count; other++)
    if (other->node && shares_volume(spec, other->revision->spec))
      return other->node;
  if (spec->placement && can_host(cache, spec->placement->node, spec->project))
    return spec->placement->node;

  struct api_records instances[] = {api_records_of(cache, API_INSTANCES, spec->project, spec->name),
                                    api_records_of_project(cache, API_INSTANCES, spec->project)};
  for (size_t i = 0; i < sizeof instances / sizeof *instances; i++)
    for (const Model__Instance *instance; (instance = api_next(&instances[i]));)
      if (can_host(cache, instance->node, spec->project))
        return instance->node;

  struct api_records nodes = api_records(cache, API_NODES);
  for (const Model__Node *node; (node = api_next(&nodes));)
    if (can_host(cache, node->name, spec->project))
      return node->name;
  return NULL;
}

int sandbox_plan_for_services(const struct sandbox_request *request, struct sandbox_plan *ret, struct err *err) {
  assert(request->count);
  struct graph graph = {.scope = request->scope, .plan = ret};
  *ret = (struct sandbox_plan){0};

  for (size_t i = 0; i < request->count; i++)
    add_vertex(&graph, dependency_scope_get(request->scope, request->names[i]), request->changed);
  add_entries(&graph);
  if (graph.overflows)
    return err_set(err, ERR_UNPROCESSABLE, "a sandbox is limited to %u services and jobs, including dependencies", SANDBOX_SERVICES_MAX);

  for (struct sandbox_entry *entry = ret->entries; entry < ret->entries + ret->count; entry++)
    if (choose_data(request, entry, err) < 0)
      return entry->is_assumed ? err_context(err, "the sandbox needs every data store in the project") : -1;

  for (struct sandbox_entry *entry = ret->entries; entry < ret->entries + ret->count; entry++) {
    if (!entry->node)
      entry->node = choose_node(request->scope->cache, ret, entry->revision->spec);
    if (!entry->node)
      return err_set(err, ERR_CONFLICT, "no node can run %s now: check `orcactl nodes`", entry->revision->name);
  }
  return 0;
}
