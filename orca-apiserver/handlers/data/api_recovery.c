/* GET and POST /recovery: the plan for the volumes of a restored cluster, and the end of its hold. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "orca-apiserver/checkpoints/backup_mismatch.h"
#include "orca-apiserver/gateway/gateway.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/state/backups/archived_databases.h"
#include "orca-apiserver/state/backups/backup_recovery.h"
#include "orca-apiserver/state/kept_images.h"
#include "orca-apiserver/state/operations/operation.h"
#include "orca-apiserver/state/volumes/volume_adoption.h"
#include "orca-apiserver/state/volumes/volume_edit.h"
#include "orca-apiserver/state/wanted_replicas.h"
#include "orca-apiserver/views/verification_view.h"

#define NODES_WAIT_MS 15000  /* an agent tries to connect every second, and reports within five */
#define DOUBT_WAIT_MS 120000 /* for a node that neither reports its volumes nor counts as unreachable; they are kept after that */
#define WAIT_TEXT_MAX 128

static bool is_silent(const struct api *api, const char *node) {
  return !api->gateway || !gateway_agent(api->gateway, node);
}

static int64_t agent_known_ms(const struct api *api, const char *node) {
  return api->gateway ? gateway_agent_known_ms(api->gateway, node) : -1;
}

/* Returns whether the node is running, but the plan does not know all of its copies. An agent of an earlier release never lists them. */
static bool is_unlisted(const struct api *api, const char *node) {
  const Model__NodeStatus *status = api_cache_node_status(&api->cache, node);
  if (node_is_gone(&api->cache, node))
    return !is_silent(api, node);

  bool has_connected = agent_known_ms(api, node) >= 0; /* a crash-looping agent is disconnected most of the time */
  return has_connected && status->storage && !status->storage->listed;
}

/* The restored state has each node as it was before the loss, until the node reports or its node_ttl is over. */
static bool waits_for_node(const struct api *api, const char *node) {
  const Model__StorageState *state = api_record_at(&api->cache, API_STORAGE, KEY_STORAGE, NULL);
  const Model__NodeStatus *status = api_cache_node_status(&api->cache, node);
  int64_t waited = api_now_ms(api) - (state->held_ms > api->started_ms ? state->held_ms : api->started_ms);
  bool ready = status && status->state == MODEL__NODE_STATE__NODE_READY, silent = is_silent(api, node);
  if (!silent && ready && status->storage && status->storage->listed)
    return false;

  int64_t known_ms = agent_known_ms(api, node);
  if (known_ms >= 0)
    waited = MIN(waited, known_ms);

  bool cannot_report = silent ? !ready : ready && !status->storage; /* the latter has an earlier release */
  return waited >= 0 && waited < (cannot_report ? NODES_WAIT_MS : DOUBT_WAIT_MS);
}

static bool waits_for_images(const struct api *api, int64_t held_ms) {
  int64_t waited = api_now_ms(api) - (held_ms > api->started_ms ? held_ms : api->started_ms);
  AUTO(kept_images_fini) struct kept_images kept = kept_images_find(&api->cache);

  for (size_t i = 0; i < kept.count; i++)
    if (!kept.list[i].copies || kept.list[i].copies->observed_ms < held_ms)
      return waited >= 0 && waited < DOUBT_WAIT_MS;
  return false;
}

static const char *describe_node_wait(const struct api *api, const char *node, char text[WAIT_TEXT_MAX]) {
  snprintf(text, WAIT_TEXT_MAX, "node %.63s%s", node, is_silent(api, node) ? ", which may still be running" : " to list its volumes");
  return text;
}

/* Returns what the plan of a held cluster waits for, or "" if the plan is final. The result may point to `text`. */
static const char *waits_for(const struct api *api, char text[WAIT_TEXT_MAX]) {
  const Model__StorageState *state = api_record_at(&api->cache, API_STORAGE, KEY_STORAGE, NULL);
  const Model__BackupScan *scan = api_record_at(&api->cache, API_BACKUP_SCAN, KEY_BACKUP_SCAN, NULL);
  struct api_records nodes = api_records(&api->cache, API_NODES);
  for (const Model__Node *node; (node = api_next(&nodes));)
    if (waits_for_node(api, PB_STR(node->name)))
      return describe_node_wait(api, PB_STR(node->name), text);
  if (!state->recorded_ms || volumes_await_adoption(&api->cache))
    return "volume records";
  if (waits_for_images(api, state->held_ms))
    return "image locations";
  return scan && scan->held_ms == state->held_ms && scan->ended_ms ? "" : "the backup target scan";
}

static char *restore_warning(const struct api *api, const struct recovery_volume *v) {
  AUTO_FREE char *warning = verification_warning(&api->cache, v->backup);
  if (v->action != RECOVERY_RESTORE)
    return TAKE(warning);

  if (!*warning && v->record && backup_predates_volume(&api->cache, v->backup, v->record))
    api_set_text(&warning, "the volume was deleted and created again after this backup");

  const Model__VolumeCopy *standby = v->record ? volume_standby(v->record) : NULL;
  if (standby && node_found_copy(&api->cache, standby->node, standby->name)) {
    AUTO_FREE char *earlier = TAKE(warning);
    warning = xasprintf("%s%s%s has a standby copy, which may be newer and is kept as an old copy: see `orcactl volume inspect`", earlier,
                        *earlier ? "; " : "", standby->node);
  }

  AUTO_FREE char *mismatch = backup_mismatch(&api->cache, &api->keyring, v->backup);
  return xasprintf("%s%s%s", warning, *warning && mismatch ? "; " : "", PB_STR(mismatch));
}

/* A volume may have moved after the state was saved, so the records cannot rule out any node that accepts its project. */
static bool may_have_newer_copy(const Model__Node *node, const struct recovery_volume *v) {
  if (!node_takes_project(node, v->project))
    return false;
  if (!v->record)
    return true;

  bool of_another_node = *v->slot && !v->record->member && strcmp(v->slot, PB_STR(node->name)) != 0;
  return v->record->storage == MODEL__VOLUME_STORAGE__STORAGE_DOCKER && !of_another_node;
}

/* Lists the nodes that may have an unknown copy of `v`, or of any volume if `v` is NULL. */
static void unlisted_nodes_json(const struct api *api, const struct recovery_volume *v, struct api_json *json) {
  struct api_records nodes = api_records(&api->cache, API_NODES);

  for (const Model__Node *node; (node = api_next(&nodes));)
    if (is_unlisted(api, PB_STR(node->name)) && (!v || may_have_newer_copy(node, v)))
      api_json_str(json, NULL, node->name);
}

static void volume_json(const struct api *api, const char *id, const struct recovery_volume *v, struct api_json *json) {
  const struct api_cache *cache = &api->cache;
  char backup[BACKUP_ID_MAX] = "";
  if (v->backup)
    backup_id(v->backup, backup);

  char newer[BACKUP_ID_MAX] = "";
  if (v->newer_backup)
    backup_id(v->newer_backup, newer);

  api_json_object(json, NULL);
  api_json_str(json, "volume", id);
  api_json_str(json, "action", recovery_action_name(v->action));
  api_json_bool(json, "unverified", recovery_is_unverified(v));
  api_json_bool(json, "undecided", v->undecided);
  api_json_str(json, "newer_backup", newer);
  api_json_str(json, "also_used_on", PB_STR(v->also_used_on));
  api_json_str(json, "later_active_on", PB_STR(v->later_active_on));
  api_json_str(json, "node", v->node);
  api_json_str(json, "backup", backup);
  api_json_time(json, "from", v->backup ? v->backup->ended_ms : 0);
  api_json_str(json, "incomplete", v->backup ? backup_gap_reason(v->backup) : "");
  AUTO_FREE char *warning = restore_warning(api, v);
  api_json_str(json, "restore_warning", warning);
  api_json_array(json, "unlisted_nodes");
  unlisted_nodes_json(api, v, json);
  api_json_array_end(json);
  if (v->database) {
    assert(v->record);
    char archive[ARCHIVE_NAME_MAX];
    archived_database_location(archived_database_spec(cache, v->database), archive);
    api_json_id(json, "database", v->database->project, v->database->name);
    api_json_u64(json, "member", v->record->member);
    api_json_str(json, "archive", archive);
  }
  api_json_object_end(json);
}

static void images_json(const struct api_cache *cache, struct api_json *json) {
  AUTO(kept_images_fini) struct kept_images kept = kept_images_find(cache);

  for (size_t i = 0; i < kept.count; i++) {
    const struct kept_image *image = &kept.list[i];
    char remedy[IMAGE_REMEDY_MAX] = "";
    if (!image->in_use)
      continue;
    if (!image_source(cache, image->copies, ""))
      kept_image_remedy(image, remedy);

    api_json_object(json, NULL);
    api_json_id(json, "service", image->revision->project, image->revision->name);
    api_json_bool(json, "available", !*remedy);
    api_json_str(json, "remedy", remedy);
    api_json_object_end(json);
  }
}

static int64_t state_saved_ms(const struct api_cache *cache) {
  const Model__StorageState *state = api_record_at(cache, API_STORAGE, KEY_STORAGE, NULL);
  if (state->has_saved_ms)
    return state->saved_ms;

  const Model__Backup *backup = backup_newest_of_cluster(cache); /* an earlier release started the hold */
  return backup ? backup->requested_ms : 0;
}

/* Returns the time of a cluster backup that is newer than the restored state, or 0. */
static int64_t newer_state_ms(const struct api_cache *cache) {
  const Model__Backup *backup = backup_newest_of_cluster(cache);
  return backup && backup->requested_ms > state_saved_ms(cache) ? backup->requested_ms : 0;
}

static const char *why_unused(const struct recovery_plan *plan, const char *volume, const Model__Backup *backup) {
  const struct recovery_volume *v = api_smap_get(&plan->volumes, volume);
  if (!v)
    return "the restored cluster state has no record of this volume, so deploy its service first";
  if (v->action != RECOVERY_RESTORE)
    return "the restored cluster state has no backup settings for this host path, so deploy its service first";
  return backup->gap ? backup_gap_reason(backup) : "the volume is restored together with a database's dump";
}

static void unused_backups_json(const struct api_cache *cache, const struct recovery_plan *plan, struct api_json *json) {
  struct api_smap unused = {0};
  recovery_unused_backups(cache, plan, state_saved_ms(cache), &unused);

  for (size_t i = 0; i < unused.count; i++) {
    const char *volume = unused.list[i].key;
    const Model__Backup *backup = unused.list[i].value;
    char id[BACKUP_ID_MAX];
    backup_id(backup, id);

    api_json_object(json, NULL);
    api_json_str(json, "volume", volume);
    api_json_str(json, "backup", id);
    api_json_str(json, "reason", why_unused(plan, volume, backup));
    api_json_object_end(json);
  }
  api_smap_clear(&unused, NULL);
}

static void host_paths_json(const struct api_cache *cache, bool backed_up, struct api_json *json) {
  struct api_records all = api_records(cache, API_VOLUMES);

  for (const Model__VolumeRecord *record; (record = api_next(&all));) {
    const char *path = backed_up ? recovery_host_path(cache, record) : recovery_unsaved_host_path(cache, record);
    if (!path || (!backed_up && record->unwritten) || !volume_is_reachable(cache, record))
      continue;

    char id[VOLUME_ID_MAX];
    volume_record_id(id, record);
    api_json_object(json, NULL);
    api_json_str(json, "volume", id);
    api_json_str(json, "path", path);
    api_json_str(json, "node", volume_home(record));
    api_json_id(json, "service", record->project, volume_first_user(cache, record));
    api_json_object_end(json);
  }
}

static void add_open_restores(const struct api_cache *cache, struct api_smap *ids) {
  struct api_records all = api_records(cache, API_BACKUPS);
  char id[BACKUP_ID_MAX];
  for (const Model__Backup *b; (b = api_next(&all));) {
    backup_id(b, id);
    if (backup_use_is_open(b->restore) && b->restore->n_lost_volumes)
      api_smap_slot(ids, id);
  }
}

static void failed_json(const struct api_cache *cache, struct api_json *json) {
  struct api_records all = api_records(cache, API_BACKUPS);
  api_json_array(json, "failed");
  for (const Model__Backup *b; (b = api_next(&all));) {
    if (!recovery_has_failed(cache, b))
      continue;
    api_json_object(json, NULL);
    api_json_str(json, "project", PB_STR(b->project));
    api_json_str(json, "service", PB_STR(b->service));
    api_json_str(json, "slot", backup_restore_slot(cache, b));
    api_json_object_end(json);
  }
  api_json_array_end(json);
}

/* released: the restores that this request has ordered; else NULL. */
static void reply(struct api_request *r, const struct api_smap *released) {
  const struct api_cache *cache = &r->api->cache;
  const Model__BackupScan *scan = api_record_at(cache, API_BACKUP_SCAN, KEY_BACKUP_SCAN, NULL);
  struct api_records nodes = api_records(cache, API_NODES);
  struct recovery_plan plan = {0};
  struct api_smap ids = {0};
  bool held = cluster_is_held(cache);
  char text[WAIT_TEXT_MAX];
  const char *pending = held ? waits_for(r->api, text) : "";
  bool final = held && !*pending;
  if (final)
    recovery_plan(cache, &plan);
  recovery_backups(&plan, &ids);
  if (!held)
    add_open_restores(cache, &ids);
  struct api_json json = api_reply_json(r, released ? 202 : 200);
  api_json_bool(&json, "held", held);
  api_json_str(&json, "waits_for", pending);
  api_json_array(&json, "silent_nodes");
  for (const Model__Node *node; held && (node = api_next(&nodes));)
    if (is_silent(r->api, PB_STR(node->name)))
      api_json_str(&json, NULL, node->name);
  api_json_array_end(&json);
  api_json_array(&json, "unlisted_nodes");
  if (held)
    unlisted_nodes_json(r->api, NULL, &json);
  api_json_array_end(&json);
  api_json_strings(&json, "problems", final ? scan->problems : NULL, final ? scan->n_problems : 0);
  api_json_array(&json, "volumes");
  for (size_t i = 0; i < plan.volumes.count; i++)
    volume_json(r->api, plan.volumes.list[i].key, plan.volumes.list[i].value, &json);
  api_json_array_end(&json);
  api_json_array(&json, "restores");
  for (size_t i = 0; i < (released ? released : &ids)->count; i++)
    api_json_str(&json, NULL, (released ? released : &ids)->list[i].key);
  api_json_array_end(&json);
  failed_json(cache, &json);
  api_json_array(&json, "images");
  if (final)
    images_json(cache, &json);
  api_json_array_end(&json);
  api_json_array(&json, "unused_backups");
  if (final)
    unused_backups_json(cache, &plan, &json);
  api_json_array_end(&json);
  api_json_array(&json, "kept_host_paths");
  if (final)
    host_paths_json(cache, true, &json);
  api_json_array_end(&json);
  api_json_array(&json, "unsaved_host_paths");
  if (final)
    host_paths_json(cache, false, &json);
  api_json_array_end(&json);
  api_json_time(&json, "state_saved", final ? state_saved_ms(cache) : 0);
  api_json_time(&json, "newer_state_saved", final ? newer_state_ms(cache) : 0);
  const Model__Operation *operation = released ? operation_newest(cache, OPERATION_RESTORE_CLUSTER) : recovery_unfinished(cache);
  api_json_str(&json, "operation", operation && !held ? operation->id : "");
  api_reply_end(r);
  api_smap_clear(&ids, NULL);
  recovery_plan_fini(&plan);
}

void api_get_recovery(struct api_request *r) {
  if (api_requires_all_projects(r))
    reply(r, NULL);
}

struct release {
  json_t *confirmed; /* the restores that the caller has seen; NULL: any */
  json_t *ignored;   /* the unlisted nodes that the caller accepts; NULL: none */
  struct api_smap restores;
};

static bool is_confirmed(const struct release *release) {
  json_each(id, release->confirmed) if (!api_smap_has(&release->restores, json_as_text(id))) return false;
  return !release->confirmed || json_array_size(release->confirmed) == release->restores.count;
}

static bool is_ignored(const struct release *release, const char *node) {
  json_each(name, release->ignored) {
    if (strcmp(json_as_text(name), node) == 0)
      return true;
  }
  return false;
}

static int check_unlisted_nodes(const struct api *api, const struct release *release, struct err *err) {
  struct api_records nodes = api_records(&api->cache, API_NODES);

  for (const Model__Node *node; (node = api_next(&nodes));)
    if (is_unlisted(api, PB_STR(node->name)) && !is_ignored(release, PB_STR(node->name)))
      return err_set(err, ERR_CONFLICT,
                     "node %.63s has not listed its volumes and may have newer data: repair its Docker or agent, then run "
                     "`orcactl backup restore --all`. To continue without that data, add --force",
                     node->name);
  return 0;
}

static int build_release(struct api_write *w, struct storec_txn *txn, struct err *err) {
  struct release *release = w->ctx;
  struct recovery_plan plan;
  if (!cluster_is_held(&w->api->cache))
    return err_set(err, ERR_CONFLICT, "the cluster is not on hold");

  char text[WAIT_TEXT_MAX];
  const char *pending = waits_for(w->api, text);
  if (*pending)
    return err_set(err, ERR_CONFLICT, "the plan is not final: waiting for %s. Run `orcactl backup restore --all` to continue", pending);
  if (check_unlisted_nodes(w->api, release, err) < 0)
    return -1;

  recovery_plan(&w->api->cache, &plan);
  api_smap_clear(&release->restores, NULL);
  recovery_backups(&plan, &release->restores);
  bool confirmed = is_confirmed(release);
  if (confirmed) {
    struct volume_edit edit = volume_edit_begin(&w->api->writer, txn, w->request->who.name);
    recovery_release(&edit, &plan);
    volume_edit_end(&edit);
    api_service_event(w->api, txn, w->request, "cluster.released", "", "", "the restored cluster has resumed; restoring %zu backups",
                      release->restores.count);
  }
  recovery_plan_fini(&plan);
  return confirmed
             ? 0
             : err_set(err, ERR_CONFLICT, "the plan has changed, so nothing was restored: run `orcactl backup restore --all` to review the new plan");
}

static void answer_release(struct api_write *w) {
  reply(w->request, &((const struct release *)w->ctx)->restores);
}

static void free_release(void *ctx) {
  struct release *release = ctx;
  json_decref(release->confirmed);
  json_decref(release->ignored);
  api_smap_clear(&release->restores, NULL);
  free(release);
}

void api_post_recovery(struct api_request *r) {
  json_t *confirmed = json_object_get(r->json, "restores");
  json_t *ignored = json_object_get(r->json, "ignore_nodes");
  if (!api_requires_all_projects(r))
    return;

  size_t lists = (size_t)json_is_array(confirmed) + (size_t)json_is_array(ignored);
  if (json_object_size(r->json) != lists) {
    api_fail_with(r, ERR_INVALID, "expected restores (a list of backup IDs), ignore_nodes (a list of node names), or an empty object");
    return;
  }

  struct release *release = xcalloc(1, sizeof *release);
  release->confirmed = json_incref(confirmed);
  release->ignored = json_incref(ignored);
  api_audit_target(r, "", "cluster recovery hold");
  api_write_start(r, build_release, answer_release, release, free_release);
}

static int build_lost_path(struct api_write *w, struct storec_txn *txn, struct err *err) {
  const struct api_cache *cache = &w->api->cache;
  const char *id = json_text(w->ctx, "volume");
  api_audit_target(w->request, "", "volume %.200s", id);
  if (!*id || json_object_size(w->ctx) != 1)
    return err_set(err, ERR_INVALID, "expected one key, volume");
  if (!cluster_is_held(cache))
    return err_set(err, ERR_CONFLICT, "the cluster is not on hold");

  const Model__VolumeRecord *record = api_record(cache, API_VOLUMES, id, NULL);
  if (!recovery_host_path(cache, record))
    return err_set(err, ERR_INVALID, "volume: expected one of the plan's kept_host_paths");

  struct volume_edit edit = volume_edit_begin(&w->api->writer, txn, w->request->who.name);
  volume_set_state(volume_edit_record(&edit, record), MODEL__VOLUME_STATE__VOLUME_LOST, "it was missing or empty when the cluster was restored");
  return volume_edit_end(&edit) ? 0 : 1;
}

static void answer_lost_path(struct api_write *w) {
  reply(w->request, NULL);
}

void api_post_recovery_lost_path(struct api_request *r) {
  if (api_requires_all_projects(r))
    api_write_body(r, build_lost_path, answer_lost_path);
}
