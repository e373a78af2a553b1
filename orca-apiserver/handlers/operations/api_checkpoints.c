/* Lists and deletes checkpoints, and starts rollbacks with data. */
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "orca-apiserver/checkpoints/rollback_plan.h"
#include "orca-apiserver/checkpoints/unfinished_revisions.h"
#include "orca-apiserver/handlers/operations/operation_start.h"
#include "orca-apiserver/rest/lookup.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/state/feature_levels.h"
#include "orca-apiserver/state/volumes/snapshot_parts.h"
#include "orca-apiserver/state/volumes/volume_rollback.h"

/* ---- checkpoints ---- */

/* Returns NULL if all required copies are reachable. The caller frees the text. */
static char *describe_outage(const struct api_cache *cache, const Model__Checkpoint *checkpoint) {
  struct snapshot_parts parts;
  snapshot_parts_find(cache, checkpoint->project, checkpoint->snapshot, &parts);
  snapshot_parts_omit_lost_replicas(cache, &parts);

  for (size_t i = 0; i < parts.count; i++) {
    const char *node = PB_STR(parts.copies[i]->node);
    if (node_is_gone(cache, node))
      return xasprintf("its copy of volume %s is on the unreachable node %s", parts.records[i]->name, node);

    /* While a restored cluster is on hold, volume records still list copies that no longer exist. */
    if (cluster_is_held(cache) && !node_found_copy(cache, node, parts.copies[i]->name))
      return xasprintf("node %s has not reported its copy of volume %s", node, parts.records[i]->name);
  }
  return NULL;
}

static const char *state_text(const Model__Checkpoint *checkpoint, const struct volume_snapshot_status *status) {
  if (!checkpoint->complete)
    return "copying";
  return status->state == VOLUME_SNAPSHOT_COMPLETE && !status->error ? "ready" : "unavailable";
}

static void checkpoint_json(const struct api_cache *cache, const Model__Checkpoint *checkpoint, const char *key, struct api_json *json) {
  static const char *const kinds[] = {[CHECKPOINT_DEPLOY] = "deploy", [CHECKPOINT_RETRY] = "retry", [CHECKPOINT_UNDO] = "undo"};
  struct volume_snapshot_status status = volume_snapshot_status(cache, checkpoint->project, checkpoint->snapshot);
  AUTO_FREE char *outage = describe_outage(cache, checkpoint);
  if (!status.error)
    status.error = outage;

  api_json_object(json, key);
  api_json_str(json, "id", checkpoint->id);
  api_json_str(json, "project", checkpoint->project);
  api_json_str(json, "kind", kinds[checkpoint_kind(checkpoint)]);
  api_json_str(json, "state", state_text(checkpoint, &status));
  api_json_str(json, "error", PB_STR(status.error));
  api_json_time(json, "time", checkpoint->moment_ms);
  api_json_time(json, "expires", checkpoint_expires_ms(checkpoint));
  api_json_u64(json, "bytes", checkpoint->bytes ? checkpoint->bytes : status.bytes);
  api_json_u64(json, "pause_ms", checkpoint->pause_ms);
  api_json_strings(json, "volumes", checkpoint->volumes, checkpoint->n_volumes);
  api_json_strings(json, "uncovered", checkpoint->uncovered, checkpoint->n_uncovered);

  api_json_array(json, "services");
  for (size_t i = 0; i < checkpoint->n_members; i++) {
    const Model__CheckpointMember *member = checkpoint->members[i];
    api_json_object(json, NULL);
    api_json_id(json, "service", checkpoint->project, member->name);
    api_json_bool(json, "job", member->job);
    api_json_u64(json, "revision", member->revision);
    api_json_u64(json, "next_revision", member->target);
    api_json_object_end(json);
  }
  api_json_array_end(json);
  api_json_object_end(json);
}

static bool is_selected(struct api_request *r, const Model__Checkpoint *checkpoint) {
  const char *project = api_request_query(r, "project"), *service = api_request_query(r, "service");
  if (!api_request_sees(r, checkpoint->project) || (project && strcmp(project, checkpoint->project) != 0))
    return false;
  if (!service || checkpoint_member(&r->api->cache, checkpoint, service))
    return true;

  struct api_records all = api_records_of_project(&r->api->cache, API_SERVICES, checkpoint->project);
  for (const Model__Service *other; (other = api_next(&all));)
    if (strcmp(other->name, service) == 0)
      return checkpoint_passes_to(&r->api->cache, checkpoint, other);
  return false;
}

static int by_project_and_age(const void *a, const void *b) {
  const Model__Checkpoint *x = *(const Model__Checkpoint *const *)a, *y = *(const Model__Checkpoint *const *)b;
  int by_project = strcmp(x->project, y->project);
  return by_project ? by_project : (x->order < y->order) - (x->order > y->order);
}

void api_get_checkpoints(struct api_request *r) {
  struct api_records all = api_records(&r->api->cache, API_CHECKPOINTS);
  AUTO_FREE const Model__Checkpoint **list = xcalloc(all.count + 1, sizeof(Model__Checkpoint *));
  size_t count = 0;
  for (const Model__Checkpoint *checkpoint; (checkpoint = api_next(&all));)
    if (is_selected(r, checkpoint))
      list[count++] = checkpoint;
  qsort(list, count, sizeof(Model__Checkpoint *), by_project_and_age);

  struct api_json json = api_reply_json(r, 200);
  api_json_array(&json, "checkpoints");
  for (size_t i = 0; i < count; i++)
    checkpoint_json(&r->api->cache, list[i], NULL, &json);
  api_json_array_end(&json);
  api_reply_end(r);
}

static int build_deletion(struct api_write *w, struct storec_txn *txn, struct err *err) {
  struct api_request *r = w->request;
  struct api_records all = api_records(&w->api->cache, API_CHECKPOINTS);
  const Model__Checkpoint *checkpoint = api_next(&all);
  while (checkpoint && !(strcmp(checkpoint->id, r->param) == 0 && is_selected(r, checkpoint)))
    checkpoint = api_next(&all);
  if (!checkpoint)
    return err_set(err, ERR_NOT_FOUND, "checkpoint not found: %.64s", r->param);

  api_audit_target(r, checkpoint->project, "checkpoint %s", checkpoint->id);
  const Model__Operation *user = checkpoint_user(&w->api->cache, checkpoint);
  if (user)
    return operation_conflict(r, user, "the checkpoint", err);
  if (!checkpoint->complete)
    return err_set(err, ERR_CONFLICT, "a deploy is waiting for checkpoint %s: wait for it, or cancel it with `orcactl rollback`", checkpoint->id);

  struct volume_edit edit = volume_edit_begin(&w->api->writer, txn, r->who.name);
  volume_snapshot_discard(&edit, checkpoint->project, checkpoint->snapshot);
  volume_edit_end(&edit);
  checkpoint_delete(&w->api->cache, checkpoint, txn);
  api_serialize_spec_change(w->api, txn);
  api_service_event(w->api, txn, r, "checkpoint.removed", checkpoint->project, "", "checkpoint %s", checkpoint->id);
  return 0;
}

static void answer_deletion(struct api_write *w) {
  api_reply_one(w->request, "removed", w->request->param);
}

void api_delete_checkpoint(struct api_request *r) {
  api_write_start(r, build_deletion, answer_deletion, NULL, NULL);
}

/* ---- rollbacks ---- */

static const Model__Operation *running_rollback(const struct api_cache *cache, const char *project) {
  struct api_records all = api_records(cache, API_OPERATIONS);
  for (const Model__Operation *operation; (operation = api_next(&all));)
    if (operation->data_rollback && !operation->ended_ms && !operation->irreversible && strcmp(operation_project(operation), project) == 0)
      return operation;
  return NULL;
}

static bool has_reachable_copy(const struct api_cache *cache, const Model__Checkpoint *checkpoint) {
  struct snapshot_parts parts;
  snapshot_parts_find(cache, checkpoint->project, checkpoint->snapshot, &parts);

  for (size_t i = 0; i < parts.count; i++)
    if (!node_is_gone(cache, parts.copies[i]->node))
      return true;
  return false;
}

static int check_undo_limit(const struct api_cache *cache, const Model__Service *service, struct err *err) {
  unsigned count = 0;
  struct api_records all = api_records_of_project(cache, API_CHECKPOINTS, service->project);
  for (const Model__Checkpoint *checkpoint; (checkpoint = api_next(&all));)
    count += checkpoint_kind(checkpoint) == CHECKPOINT_UNDO && checkpoint_member(cache, checkpoint, service->name) &&
             has_reachable_copy(cache, checkpoint);

  if (count >= CHECKPOINT_UNDOS_MAX)
    return err_set(err, ERR_CONFLICT, "%s/%s already has %u undo checkpoints: delete one with `orcactl checkpoint rm`", service->project,
                   service->name, count);
  return 0;
}

/* The caller releases *plan, also after an error. */
static int make_plan(struct api_request *r, const Model__Service *service, struct rollback_plan *plan, struct err *err) {
  const struct api_cache *cache = &r->api->cache;
  const Model__Checkpoint *checkpoint = rollback_choose_checkpoint(cache, service, api_request_query(r, "checkpoint"), err);
  if (!checkpoint)
    return -1;

  const Model__Operation *running = running_rollback(cache, service->project);
  const char *outdated = feature_level_blocker(cache, FEATURE_LEVEL_CHECKPOINTS);
  if (running)
    return operation_conflict(r, running, "the project", err);
  if (outdated)
    return err_set(err, ERR_CONFLICT, "node %s runs an earlier release, which cannot roll back data: finish `orcactl update` first", outdated);
  if (check_undo_limit(cache, service, err) < 0)
    return -1;
  if (volume_rollback_check(cache, service->project, checkpoint->snapshot, err) < 0)
    return -1;

  *plan = rollback_plan_new(cache, &r->api->keyring, checkpoint, NULL);
  return rollback_plan_check(plan, &r->api->writer, &r->api->keyring, &r->who, err);
}

static void keys_json(const struct api_smap *texts, const char *key, struct api_json *json) {
  api_json_array(json, key);
  for (size_t i = 0; i < texts->count; i++)
    api_json_str(json, NULL, texts->list[i].key);
  api_json_array_end(json);
}

/* A job is at its wanted revision before that has succeeded. A service's unfinished rollout gets a note instead. */
static uint64_t current_revision(const struct workload *workload) {
  return (workload->service && workload->running ? workload->running : workload->wanted)->number;
}

static void reply_plan(struct api_request *r) {
  AUTO(rollback_plan_fini) struct rollback_plan plan = {0};
  struct err err;
  const Model__Service *service = api_find_service_err(r, NULL, &err);
  if (!service || make_plan(r, service, &plan, &err) < 0) {
    api_fail(r, &err);
    return;
  }

  AUTO_PB Model__DataRollbackWork *work = pb_new(&model__data_rollback_work__descriptor);
  rollback_plan_record(&plan, work);
  unfinished_revisions_note(&r->api->cache, plan.checkpoint, work, &plan.notes);

  const Model__Checkpoint *latest = checkpoint_latest(&r->api->cache, service->project, service->name);
  if (latest && strcmp(PB_STR(latest->follows), plan.checkpoint->id) == 0) {
    AUTO_FREE char *note = xasprintf("checkpoint %s is newer, but a failed or reverted deploy may have changed its data", latest->id);
    api_smap_slot(&plan.notes, note);
  }

  struct api_json json = api_reply_json(r, 200);
  api_json_id(&json, "service", service->project, service->name);
  checkpoint_json(&r->api->cache, plan.checkpoint, "checkpoint", &json);
  keys_json(&plan.uncovered, "uncovered", &json);
  keys_json(&plan.notes, "notes", &json);

  api_json_array(&json, "affected");
  for (const struct rollback_item *item = plan.items; item < plan.items + plan.count; item++) {
    const struct workload *workload = item->workload;
    api_json_object(&json, NULL);
    api_json_id(&json, "service", service->project, workload->name);
    api_json_bool(&json, "job", workload->job != NULL);
    api_json_u64(&json, "from", current_revision(workload));
    api_json_u64(&json, "to", item->is_possible_client ? current_revision(workload) : item->revision);
    api_json_bool(&json, "starts", item->starts);
    api_json_object_end(&json);
  }
  api_json_array_end(&json);
  api_reply_end(r);
}

static int plan_operation(struct api_request *r, const json_t *body, Model__Operation *operation, const Model__Operation **ret_running,
                          struct err *err) {
  (void)body;
  const Model__Service *service = api_find_service_err(r, NULL, err);
  if (!service)
    return -1;

  const char *id = api_request_query(r, "checkpoint");
  if (!id)
    return err_set(err, ERR_INVALID, "checkpoint: is required, so that the rollback restores the checkpoint that a dry run has shown");

  operation->subject = xasprintf("%s/%s", service->project, service->name);
  const Model__Operation *running = operation_running(&r->api->cache, OPERATION_DATA_ROLLBACK, operation->subject);
  if (running && strcmp(running->data_rollback->checkpoint, id) == 0) {
    *ret_running = running;
    return 0;
  }

  AUTO(rollback_plan_fini) struct rollback_plan plan = {0};
  if (make_plan(r, service, &plan, err) < 0)
    return -1;

  operation_add_project(operation, service->project);
  operation->data_rollback = pb_new(&model__data_rollback_work__descriptor);
  operation->data_rollback->service = xstrdup(service->name);
  operation->data_rollback->checkpoint = xstrdup(id);
  rollback_plan_record(&plan, operation->data_rollback);
  return 0;
}

void api_post_data_rollback(struct api_request *r) {
  if (api_request_flag(r, "dry_run"))
    reply_plan(r);
  else
    operation_start(r, OPERATION_DATA_ROLLBACK, plan_operation);
}
