/* Starts the restore of several backups, or a drill that verifies the newest ones. */
#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "orca-apiserver/handlers/operations/operation_start.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/state/backups/backup_state.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"

#define STEP_BACKUP "backup"
#define BACKUPS_MAX 2000u /* their steps must fit into one record */

static void add_backup(Model__Operation *operation, const Model__Backup *backup) {
  char id[BACKUP_ID_MAX];
  backup_id(backup, id);
  operation_add_step(operation, STEP_BACKUP, id);
  operation_add_project(operation, backup->project);
}

static bool has_same_steps(const Model__Operation *a, const Model__Operation *b) {
  for (size_t i = 0; i < a->n_steps; i++)
    if (!operation_find_step(b, STEP_BACKUP, a->steps[i]->subject))
      return false;
  return a->n_steps == b->n_steps;
}

static const char *shared_project(const Model__Operation *a, const Model__Operation *b) {
  for (size_t i = 0; i < a->n_projects; i++)
    if (names_contain(b->projects, b->n_projects, a->projects[i]))
      return a->projects[i];
  return NULL;
}

/* A project has one series of restores at a time, so that no volume is replaced twice. */
static int find_running_restore(const struct api_request *r, const Model__Operation *operation, const Model__Operation **ret, struct err *err) {
  struct api_records all = api_records(&r->api->cache, API_OPERATIONS);

  for (const Model__Operation *other; (other = api_next(&all));) {
    const char *project = shared_project(operation, other);
    if (other->state != OPERATION(RUNNING) || !operation_is(other, OPERATION_RESTORE_BACKUPS) || !project)
      continue;
    if (!has_same_steps(operation, other))
      return operation_conflict(r, other, project, err);
    *ret = other;
  }
  return 0;
}

static int plan_restore(struct api_request *r, const json_t *body, Model__Operation *operation, const Model__Operation **ret_running,
                        struct err *err) {
  const json_t *ids = json_object_get(body, "backups");
  if (operation_check_keys(body, (const char *const[]){"backups", NULL}, err) < 0)
    return -1;
  if (!json_array_size(ids) || json_array_size(ids) > BACKUPS_MAX)
    return err_set(err, ERR_INVALID, "backups: expected a list of 1 to %u backup IDs", BACKUPS_MAX);

  json_each(id, ids) {
    const Model__Backup *backup = backup_by_id(&r->api->cache, json_as_text(id), NULL);
    if (!backup || !api_request_sees(r, backup->project))
      return err_set(err, ERR_NOT_FOUND, "backup not found: %.100s", json_as_text(id));
    if (backup_is_cluster(backup))
      return err_set(err, ERR_CONFLICT, "cluster backups must be restored on a fresh server with `orcactl restore-cluster`");
    add_backup(operation, backup);
  }

  operation->subject = xstrdup(operation_project(operation));
  operation_set_phase(operation, "restore", operation->created_ms);
  return find_running_restore(r, operation, ret_running, err);
}

void api_post_backups_restore(struct api_request *r) {
  operation_start(r, OPERATION_RESTORE_BACKUPS, plan_restore);
}

/* Fills `newest` with the newest complete backup of each service, and of each member of a stateful one. */
static void find_newest(struct api_request *r, struct api_smap *newest) {
  const struct api_cache *cache = &r->api->cache;
  struct api_records all = api_records(cache, API_BACKUPS);

  for (const Model__Backup *backup; (backup = api_next(&all));) {
    if (!backup_is_complete(backup) || !api_request_sees(r, backup->project))
      continue;

    const char *slot = backup_restore_slot(cache, backup);
    bool of_member = backup->n_volumes && volume_slot_member(cache, backup->project, backup->volumes[0], slot);
    AUTO_FREE char *name = xasprintf("%s/%s@%s", backup->project, backup->service, of_member ? slot : "");
    void **known = api_smap_slot(newest, name);
    if (!*known || backup->requested_ms > ((const Model__Backup *)*known)->requested_ms)
      *known = PB_BORROW(backup);
  }
}

static int plan_drill(struct api_request *r, const json_t *body, Model__Operation *operation, const Model__Operation **ret_running, struct err *err) {
  (void)body;
  struct api_smap newest = {0};
  find_newest(r, &newest);
  for (size_t i = 0; i < newest.count && newest.count <= BACKUPS_MAX; i++)
    add_backup(operation, newest.list[i].value);

  size_t count = newest.count;
  api_smap_clear(&newest, NULL);
  if (!count)
    return err_set(err, ERR_UNPROCESSABLE, "there are no complete backups: create one with `orcactl backup create`");
  if (count > BACKUPS_MAX)
    return err_set(err, ERR_TOO_LARGE, "a drill verifies at most %u backups: use a token that is limited to some projects", BACKUPS_MAX);

  operation->subject = xstrdup(operation_project(operation));
  operation_set_phase(operation, "verify", operation->created_ms);

  /* Newer backups may have been made since the same caller started its drill. */
  struct api_records all = api_records(&r->api->cache, API_OPERATIONS);
  for (const Model__Operation *other; (other = api_next(&all));) {
    bool same = strcmp(PB_STR(other->token_id), r->who.token_id) == 0 || has_same_steps(operation, other);
    if (other->state == OPERATION(RUNNING) && operation_is(other, OPERATION_DRILL_BACKUP) && same)
      *ret_running = other;
  }
  return 0;
}

void api_post_backups_drill(struct api_request *r) {
  operation_start(r, OPERATION_DRILL_BACKUP, plan_drill);
}
