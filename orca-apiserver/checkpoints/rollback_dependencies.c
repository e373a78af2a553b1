#include "orca-apiserver/checkpoints/rollback_dependencies.h"

#include <string.h>

#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/engines/connection.h"
#include "orca-apiserver/checkpoints/checkpoint_secrets.h"
#include "orca-apiserver/checkpoints/deleted_services.h"

struct search {
  struct rollback_plan *plan;
  struct rollback_item *client;
  bool repeats; /* another item starts, whose dependencies may not have been searched */
};

static void require(struct search *s, struct rollback_item *needed) {
  const struct workload *workload = needed->workload;
  if (needed->revision || needed->renamed || !workload->service)
    return;

  if (deleted_name_is_reused(s->plan->all.cache, workload->wanted->spec)) {
    needed->revision = workload->wanted->number;
    needed->starts = !workload->service->paused;
    needed->is_recreated = s->repeats = true;
  } else if (!s->client->missing) {
    s->client->missing = deleted_volume_user(s->plan->all.cache, workload->wanted->spec);
  }
}

static void visit(void *arg, const struct dependency *dependency) {
  struct search *s = arg;
  if (!dependency->revision || dependency->is_guess)
    return;

  const struct workload *needed = workloads_find(&s->plan->all, dependency->revision->name);
  if (!needed) {
    s->client->missing = dependency->revision->spec;
    return;
  }

  for (size_t i = 0; i < s->plan->count; i++)
    if (s->plan->items[i].workload == needed)
      require(s, &s->plan->items[i]);
}

static void search_client(struct search *s, const struct dependency_scope *scope) {
  const struct workload *client = s->client->workload;
  service_dependencies(scope, api_spec(scope->cache, scope->project, client->name, s->client->revision), visit, s);

  /* The restored revision may name its database only in a file. */
  for (struct rollback_item *item = s->plan->items; item < s->plan->items + s->plan->count; item++)
    if (workload_is_database(item->workload) && api_smap_has(&client->needs, item->workload->name))
      require(s, item);
}

void rollback_resolve_dependencies(struct rollback_plan *plan, const struct keyring *ring) {
  AUTO_JSON json_t *secrets = checkpoint_secrets_former(plan->all.cache, ring, plan->checkpoint);
  AUTO(dependency_scope_fini) struct dependency_scope scope = dependency_scope_of(plan->all.cache, ring, plan->all.project);
  scope.includes_stopped = true;
  scope.secrets = secrets;
  deleted_add_to_scope(&scope);

  struct search search = {.plan = plan};
  do {
    search.repeats = false;
    for (search.client = plan->items; search.client < plan->items + plan->count; search.client++)
      if (search.client->starts)
        search_client(&search, &scope);
  } while (search.repeats);
}

/* A recreated application could migrate the restored data, so the plan accepts only a database in place of a member with data. */
static bool can_be_recreated(const Model__Checkpoint *checkpoint, const Model__ServiceSpec *spec) {
  for (size_t i = 0; i < checkpoint->n_members; i++) {
    const Model__CheckpointMember *member = checkpoint->members[i];
    if (member->revision && member->holds_data && strcmp(member->name, spec->name) == 0)
      return connection_engine(spec) != NULL;
  }
  return true;
}

int rollback_check_dependencies(const struct rollback_plan *plan, struct err *err) {
  for (const struct rollback_item *item = plan->items; item < plan->items + plan->count; item++) {
    if (!item->missing)
      continue;

    const char *client = item->workload->name, *missing = item->missing->name;
    if (!can_be_recreated(plan->checkpoint, item->missing))
      return err_set(err, ERR_CONFLICT,
                     "the restored %s needs %s, which was deleted with the revision that matches its data: restore a backup instead", client,
                     missing);
    return err_set(err, ERR_CONFLICT,
                   "the restored %s needs %s, which was deleted or renamed: deploy the earlier configuration with --prune, then repeat this "
                   "rollback with --checkpoint %s",
                   client, missing, plan->checkpoint->id);
  }
  return 0;
}
