/* Changes of one volume: move, reset, revert, failover, rename and removal. volumes/volume_requests.h decides; this reads requests and answers them.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/json.h"
#include "orca-apiserver/handlers/data/api_volumes.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/state/backups/member_restore.h"
#include "orca-apiserver/state/volumes/volume_edit.h"
#include "orca-apiserver/state/volumes/volume_operation.h"
#include "orca-apiserver/state/volumes/volume_requests.h"

#define BACKUP_WAIT (30 * NS_PER_SEC) /* for a backup to let go of the volume; less than clients wait */

enum verb { MOVE, RESET, REVERT, FAILOVER, RENAME, REMOVE };
static const char *const verbs[] = {"move", "reset", "revert", "failover", "rename", "remove"};

struct change {
  struct api_request *request; /* counted while it waits for a backup */
  enum verb verb;
  struct volume_name of, to;
  char node[64], operation[128];
  uint32_t copy;
  bool replace, allow_empty;
  int64_t wait_until;
};

/* NULL: it keeps its slot. */
static const char *new_slot(const struct change *c, const Model__VolumeRecord *record) {
  return *c->to.slot || (*c->of.slot && record && record->member) ? c->to.slot : NULL;
}

static int revert(struct volume_edit *edit, const struct change *c, const Model__VolumeRecord *record, struct err *err) {
  uint32_t copy = c->copy;
  if (member_revert_select(edit->cache, record, &copy, err) < 0)
    return -1;
  return volume_begin_revert(edit, record, c->operation, copy, err);
}

static int apply(struct volume_edit *edit, const struct change *c, const Model__VolumeRecord *record, struct err *err) {
  switch (c->verb) {
  case MOVE:
    return volume_begin_move(edit, record, c->operation, c->node, err);
  case RESET:
    return volume_begin_reset(edit, record, c->operation, c->node, err);
  case REVERT:
    return revert(edit, c, record, err);
  case FAILOVER:
    return volume_begin_failover(edit, record, c->operation, c->allow_empty, err);
  case RENAME:
    return volume_rename(edit, record, c->to.project, c->to.name, new_slot(c, record), c->replace, err);
  case REMOVE:
    break;
  }
  return volume_remove(edit, record, c->copy, err);
}

/* Returns whether the change applies to the record, which may be NULL. Only a full removal applies to an abandoned volume. */
static bool applies_to(const struct change *c, const Model__VolumeRecord *record) {
  if (record && c->verb == REMOVE && !c->copy)
    return volume_needs_removal(record);
  return volume_exists(record);
}

/* A name without a slot stands for all its slots when it is renamed or removed. */
static int apply_to_all(struct volume_edit *edit, const struct change *c, struct err *err) {
  const Model__VolumeRecord *record = volume_get(edit->cache, c->of.project, c->of.name, c->of.slot, NULL);
  bool is_found = applies_to(c, record);
  if (is_found && apply(edit, c, record, err) < 0)
    return -1;

  struct api_records slots = volume_slots(edit->cache, c->of.project, c->of.name);
  bool with_slots = (c->verb == RENAME || c->verb == REMOVE) && !*c->of.slot && !*c->to.slot && !c->copy;
  while (with_slots && (record = api_next(&slots))) {
    if (!applies_to(c, record))
      continue;
    if (apply(edit, c, record, err) < 0)
      return -1;
    is_found = true;
  }

  return is_found ? 0 : api_volume_missing(edit->cache, &c->of, err);
}

static int build(struct api_write *w, struct storec_txn *txn, struct err *err) {
  struct volume_edit edit = volume_edit_begin(&w->api->writer, txn, w->request->who.name);
  int rc = apply_to_all(&edit, w->ctx, err);
  volume_edit_end(&edit);
  api_serialize_spec_change(w->api, txn); /* what was checked against the specs still holds */
  if (rc < 0 && err->code == ERR_BUSY)
    err->code = ERR_CONFLICT;
  return rc;
}

static void linked_volumes_json(const struct api_cache *cache, const struct change *c, const char *requested, struct api_json *json) {
  struct volume_group group;
  bool is_running = volume_group_find(cache, c->of.project, c->operation, &group);

  api_json_array(json, "linked_volumes");
  for (size_t i = 0; is_running && i < group.count; i++) {
    char id[VOLUME_ID_MAX];
    volume_record_id(id, group.records[i]);
    if (strcmp(id, requested) != 0)
      api_json_str(json, NULL, id);
  }
  api_json_array_end(json);
}

static void answer(struct api_write *w) {
  const struct change *c = w->ctx;
  char id[VOLUME_ID_MAX];
  if (c->verb == MOVE) {
    api_follow_move(w->request, c->of.project, c->operation);
    return;
  }
  const struct volume_name *name = c->verb == RENAME ? &c->to : &c->of;
  bool goes_on = c->verb == RESET || c->verb == REVERT || c->verb == FAILOVER;
  struct api_json json = api_reply_json(w->request, goes_on ? 202 : 200);
  bool keeps_slot = c->verb != RENAME || (!*c->to.slot && volume_exists(volume_get(&w->api->cache, name->project, name->name, c->of.slot, NULL)));
  volume_id(id, name->project, name->name, keeps_slot ? c->of.slot : c->to.slot);
  api_json_str(&json, c->verb == REMOVE ? "removed" : "volume", id);
  if (goes_on)
    api_json_str(&json, "operation", c->operation);
  if (c->verb == REVERT)
    linked_volumes_json(&w->api->cache, c, id, &json);
  api_reply_end(w->request);
}

/* Nothing is stored. */
static int try_change(struct api_request *r, const struct change *c, struct err *err) {
  struct storec_txn *txn = storec_txn_new();
  struct volume_edit edit = volume_edit_begin(&r->api->writer, txn, r->who.name);
  int rc = apply_to_all(&edit, c, err);
  volume_edit_end(&edit);
  storec_txn_free(txn);
  return rc;
}

static bool waits_for_backup(const struct change *c) {
  struct err err;
  return try_change(c->request, c, &err) < 0 && err.code == ERR_BUSY;
}

static void write_when_free(void *arg) {
  struct change *c = arg;
  struct api_request *r = c->request;
  if (r->transport && r->api->store_connected && loop_now(r->api->loop) < c->wait_until && waits_for_backup(c)) {
    api_wait_for_revision(r->api, r->api->cache.revision + 1, NS_PER_SEC, write_when_free, c);
    return;
  }
  api_write_start(r, build, answer, c, free);
  api_request_unref(r);
}

static void start(struct api_request *r, struct change *c) {
  if (!api_volume_name(r, &c->of))
    return;
  const char *to = *c->node ? c->node : c->to.name;
  api_audit_target(r, c->of.project, "volume %s%s%s", r->param, *to ? " to " : "", to);
  snprintf(c->operation, sizeof c->operation, "%s-%.63s-%" PRIx64 "-%" PRIx32, verbs[c->verb], r->api->config->name, (uint64_t)api_now_ms(r->api),
           r->api->writer.event_seq++);
  c->request = api_request_ref(r);
  c->wait_until = loop_now(r->api->loop) + BACKUP_WAIT;
  write_when_free(xmemdup(c, sizeof *c));
}

/* ---- the requests ---- */

static bool has_only(const json_t *body, const char *key, const char *other) {
  return json_is_object(body) && json_object_size(body) == (size_t)(json_object_get(body, key) != NULL) + (json_object_get(body, other) != NULL);
}

static bool read_node(const json_t *body, struct change *c) {
  const char *node = json_text(body, "node");
  snprintf(c->node, sizeof c->node, "%s", node);
  return spec_name_valid(node);
}

void api_post_volume_move(struct api_request *r) {
  struct change c = {.verb = MOVE};
  if (!api_requires_all_projects(r))
    return;
  if (read_node(r->json, &c))
    start(r, &c);
  else
    api_fail_with(r, ERR_INVALID, "expected the destination node, such as {\"node\": \"n2\"}");
}

void api_post_volume_reset(struct api_request *r) {
  struct change c = {.verb = RESET};
  if (!api_requires_all_projects(r))
    return;
  if (has_only(r->json, "node", "") && (!json_object_size(r->json) || read_node(r->json, &c)))
    start(r, &c);
  else
    api_fail_with(r, ERR_INVALID, "expected {}, or the node for the empty volume, such as {\"node\": \"n2\"}");
}

void api_post_volume_revert(struct api_request *r) {
  json_int_t copy = json_int(r->json, "copy");
  struct change c = {.verb = REVERT, .copy = (uint32_t)copy};
  if (!api_requires_all_projects(r))
    return;
  if (has_only(r->json, "copy", "") && (!json_object_size(r->json) || (copy > 0 && copy <= UINT32_MAX)))
    start(r, &c);
  else
    api_fail_with(r, ERR_INVALID, "expected {} for the newest old copy, or {\"copy\": 2}");
}

static void check_only(struct api_request *r, struct change *c) {
  struct err err;
  if (!api_volume_name(r, &c->of))
    return;
  if (try_change(r, c, &err) < 0) {
    api_fail(r, &err);
    return;
  }
  struct api_json json = api_reply_json(r, 200);
  api_json_id(&json, "volume", c->of.project, c->of.name);
  api_reply_end(r);
}

static bool is_flag(const json_t *body, const char *key) {
  return !json_object_get(body, key) || json_is_boolean(json_object_get(body, key));
}

void api_post_volume_failover(struct api_request *r) {
  struct change c = {.verb = FAILOVER, .allow_empty = json_flag(r->json, "allow_empty")};
  if (!api_requires_all_projects(r))
    return;
  if (!has_only(r->json, "allow_empty", "dry_run") || !is_flag(r->json, "allow_empty") || !is_flag(r->json, "dry_run"))
    api_fail_with(r, ERR_INVALID, "expected an object, optionally with \"allow_empty\": true or \"dry_run\": true");
  else if (json_flag(r->json, "dry_run"))
    check_only(r, &c);
  else
    start(r, &c);
}

void api_post_volume_rename(struct api_request *r) {
  const json_t *replace = json_object_get(r->json, "replace");
  struct change c = {.verb = RENAME, .replace = json_is_true(replace)};
  if (!api_requires_all_projects(r))
    return;
  if (has_only(r->json, "to", "replace") && (!replace || json_is_boolean(replace)) &&
      volume_id_parse(json_text(r->json, "to"), c.to.project, c.to.name, c.to.slot) && (!*c.to.slot || member_parse(c.to.slot)) &&
      spec_volume_name_valid(c.to.name))
    start(r, &c);
  else
    api_fail_with(r, ERR_INVALID, "expected {\"to\": \"PROJECT/NAME\"} or, for a member, PROJECT/NAME@NUMBER, and optionally \"replace\": true");
}

void api_delete_volume(struct api_request *r) {
  const char *text = api_request_query(r, "copy");
  uint64_t copy = 0;
  if (!api_requires_all_projects(r))
    return;
  if (text && (!api_parse_number(text, &copy) || !copy || copy > UINT32_MAX))
    api_fail_with(r, ERR_INVALID, "copy: expected the number of an old copy from `orcactl volume inspect`");
  else
    start(r, &(struct change){.verb = REMOVE, .copy = (uint32_t)copy});
}
