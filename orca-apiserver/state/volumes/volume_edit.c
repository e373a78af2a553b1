#include "orca-apiserver/state/volumes/volume_edit.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "common/text_elide.h"
#include "orca-apiserver/state/json_out.h"
#include "orca-apiserver/state/volumes/missing_data.h"

#define RECORDS_AT_ONCE 200u
#define OPS_AT_ONCE 1000u /* of a transaction's 10,000 operations; one record can cause an event for each of its copies */
#define DAY_MS (INT64_C(24) * 3600 * 1000)

struct volume_edit volume_edit_begin(struct record_writer *writer, struct storec_txn *txn, const char *by) {
  return (struct volume_edit){.cache = writer->cache, .txn = txn, .now_ms = writer_now_ms(writer), .by = by, .writer = writer};
}

/* ---- the edit ---- */

Model__VolumeRecord *volume_edit_open(struct volume_edit *edit, const char *project, const char *name, const char *slot) {
  char id[VOLUME_ID_MAX];
  volume_id(id, PB_STR(project), PB_STR(name), PB_STR(slot));
  void **place = api_smap_slot(&edit->records, id);
  if (*place)
    return *place;
  const Model__VolumeRecord *cached = api_record(edit->cache, API_VOLUMES, id, NULL);
  Model__VolumeRecord *record = *place = api_copy_or_new(cached, &model__volume_record__descriptor);
  if (cached)
    return record;
  record->project = xstrdup(project);
  record->name = xstrdup(name);
  record->slot = *PB_STR(slot) ? xstrdup(slot) : NULL;
  PB_SET(record, state, MODEL__VOLUME_STATE__VOLUME_REMOVED);
  return record;
}

Model__VolumeRecord *volume_edit_record(struct volume_edit *edit, const Model__VolumeRecord *cached) {
  return volume_edit_open(edit, cached->project, cached->name, cached->slot);
}

bool volume_edit_has(const struct volume_edit *edit, const char *project, const char *name, const char *slot) {
  char id[VOLUME_ID_MAX];
  volume_id(id, PB_STR(project), PB_STR(name), PB_STR(slot));
  return api_smap_has(&edit->records, id);
}

bool volume_edit_is_full(const struct volume_edit *edit) {
  return edit->records.count >= RECORDS_AT_ONCE || storec_txn_ops(edit->txn) >= OPS_AT_ONCE;
}

bool volume_edit_end(struct volume_edit *edit) {
  bool written = false;
  for (size_t i = 0; i < edit->records.count; i++) {
    uint64_t mod;
    const Model__VolumeRecord *record = edit->records.list[i].value;
    const ProtobufCMessage *cached = api_record(edit->cache, API_VOLUMES, edit->records.list[i].key, &mod);
    /* The result of a failed restore into a new volume is kept for whoever waits for it. */
    const ProtobufCMessage *now = volume_exists(record) || record->n_copies || record->last_operation ? &record->base : NULL;
    if (pb_equal(cached, now))
      continue;
    api_put(edit->txn, API_VOLUMES, edit->records.list[i].key, mod, now);
    written = true;
  }
  api_smap_clear(&edit->records, pb_free);
  return written;
}

void volume_edit_event(struct volume_edit *edit, const Model__VolumeRecord *record, const char *severity, const char *kind, const char *fmt, ...) {
  char id[VOLUME_ID_MAX], whole[1024], text[512];
  va_list ap;
  volume_record_id(id, record);
  int used = snprintf(whole, sizeof whole, "volume %s ", id);
  va_start(ap, fmt);
  text_vformat_elided(whole + used, sizeof whole - (size_t)used, fmt, ap);
  va_end(ap);
  api_message_copy(text, sizeof text, whole);
  Model__Event event = MODEL__EVENT__INIT;
  PB_SET(&event, ms, edit->now_ms);
  event.kind = PB_BORROW(kind);
  event.project = record->project;
  event.service = PB_BORROW(volume_first_user(edit->cache, record));
  event.node = PB_BORROW(volume_home(record));
  event.message = text;
  event.severity = PB_BORROW(severity);
  event.actor = PB_BORROW(edit->by);
  writer_event(edit->writer, edit->txn, &event);
}

/* ---- one record ---- */

void volume_set_state(Model__VolumeRecord *record, Model__VolumeState state, const char *reason) {
  PB_SET(record, state, state);
  api_set_text(&record->reason, reason);

  if (volume_current(record) && !volume_is_placeholder(record))
    record->has_undecided = record->undecided = false;
}

void volume_abandon(const struct volume_edit *edit, Model__VolumeRecord *record) {
  if (volume_current(record))
    volume_set_role(edit, record, volume_current(record)->number, MODEL__COPY_ROLE__COPY_NEW, false);
  volume_set_state(record, MODEL__VOLUME_STATE__VOLUME_REMOVED, NULL);
}

const Model__VolumeCopy *volume_abandoned_copy(const Model__VolumeRecord *record) {
  for (size_t i = 0; !volume_exists(record) && i < record->n_copies; i++)
    if (record->copies[i]->role == MODEL__COPY_ROLE__COPY_NEW)
      return record->copies[i];
  return NULL;
}

bool volume_needs_removal(const Model__VolumeRecord *record) {
  return volume_exists(record) || volume_abandoned_copy(record);
}

void volume_create(const struct volume_edit *edit, Model__VolumeRecord *record, Model__VolumeStorage storage, Model__VolumeState state) {
  char id[VOLUME_ID_MAX], seed[VOLUME_ID_MAX + 48], hex[17];
  uint8_t hash[32];
  if (volume_abandoned_copy(record))
    volume_drop_copy(record, volume_abandoned_copy(record)->number);

  volume_record_id(id, record);
  int len = snprintf(seed, sizeof seed, "%s %" PRIi64 " %" PRIu64, id, edit->now_ms, edit->cache->revision);
  crypto_sha256(seed, (size_t)len, hash);
  crypto_hex(hash, 8, hex);
  api_set_text(&record->id, hex);
  api_set_text(&record->renamed_to, NULL);
  api_set_text(&record->image_service, NULL);
  api_set_text(&record->image_path, NULL);
  record->member = volume_slot_member(edit->cache, record->project, record->name, record->slot);
  record->has_member = record->member != 0;
  PB_SET(record, storage, storage);
  PB_SET(record, created_ms, edit->now_ms);
  record->has_unused_ms = 0;
  record->has_undecided = record->undecided = false;
  record->unused_ms = 0;
  pb_free(record->recovery);
  record->recovery = NULL;
  volume_set_state(record, state, NULL);
}

/* ---- its copies ---- */

Model__VolumeCopy *volume_add_copy(const struct volume_edit *edit, Model__VolumeRecord *record, const char *node, const char *name,
                                   Model__CopyRole role, const char *origin) {
  Model__VolumeCopy *copy = pb_new(&model__volume_copy__descriptor);
  PB_SET(record, last_copy, record->last_copy + 1);
  PB_SET(copy, number, record->last_copy);
  PB_SET(copy, role, role);
  PB_SET(copy, since_ms, edit->now_ms);
  copy->node = xstrdup(node);
  api_set_text(&copy->origin, origin);
  char plain[VOLUME_NAME_MAX];
  volume_portable_name(record->name, plain);
  /* No project begins with "-". The time keeps names apart where the numbers begin anew, or the state was restored. */
  copy->name = name ? xstrdup(name)
                    : xasprintf("-%" PRIx64 "-%" PRIu32 "-%s.%s%s%s", (uint64_t)edit->now_ms, copy->number, record->project, plain,
                                record->slot ? "." : "", PB_STR(record->slot));
  record->copies = xreallocarray(record->copies, record->n_copies + 1, sizeof(Model__VolumeCopy *));
  return record->copies[record->n_copies++] = copy;
}

static bool has_copy_on_docker_of(const struct api_cache *cache, const Model__VolumeRecord *record, const char *node, const char *name) {
  for (size_t i = 0; i < record->n_copies; i++)
    if (strcmp(PB_STR(record->copies[i]->name), name) == 0 && nodes_may_share_docker(cache, PB_STR(record->copies[i]->node), node))
      return true;
  return false;
}

static bool is_name_taken(const struct volume_edit *edit, const char *node, const char *name) {
  struct api_records all = api_records_with_sandboxes(edit->cache, API_VOLUMES);
  for (const Model__VolumeRecord *record; (record = api_next(&all));)
    if (has_copy_on_docker_of(edit->cache, record, node, name))
      return true;
  for (size_t i = 0; i < edit->records.count; i++)
    if (has_copy_on_docker_of(edit->cache, edit->records.list[i].value, node, name))
      return true;
  return false;
}

void volume_add_first_copy(const struct volume_edit *edit, Model__VolumeRecord *record, const char *node) {
  char plain[VOLUME_COPY_MAX];
  volume_plain_copy(plain, record->project, record->name);
  bool only_plain = record->storage == MODEL__VOLUME_STORAGE__STORAGE_HOST_PATH || node_has_earlier_release(edit->cache, node);
  volume_add_copy(edit, record, node, only_plain || !is_name_taken(edit, node, plain) ? plain : NULL, MODEL__COPY_ROLE__COPY_CURRENT, "created");
}

static size_t place_of(const Model__VolumeRecord *record, uint32_t number) {
  size_t at = 0;
  while (at < record->n_copies && record->copies[at]->number != number)
    at++;
  return at;
}

void volume_set_role(const struct volume_edit *edit, Model__VolumeRecord *record, uint32_t number, Model__CopyRole role, bool expires) {
  size_t at = place_of(record, number);
  if (at == record->n_copies)
    return;
  Model__VolumeCopy *copy = record->copies[at];
  PB_SET(copy, role, role);
  PB_SET(copy, since_ms, edit->now_ms);
  copy->has_expires_ms = role == MODEL__COPY_ROLE__COPY_OLD && expires;
  copy->expires_ms = copy->has_expires_ms ? edit->now_ms + VOLUME_OLD_COPY_DAYS * DAY_MS : 0;
  copy->has_doubt = false;
  copy->doubt = MODEL__COPY_DOUBT__DOUBT_NONE;
  api_set_text(&copy->replaced_by, NULL);
  pb_free(copy->snapshot);
  copy->snapshot = NULL;
}

void volume_set_replaced(const struct volume_edit *edit, Model__VolumeRecord *record, uint32_t number, const char *operation, bool expires) {
  size_t at = place_of(record, number);
  volume_set_role(edit, record, number, MODEL__COPY_ROLE__COPY_OLD, expires);
  if (at < record->n_copies)
    api_set_text(&record->copies[at]->replaced_by, operation);

  /* A recovery may have dated copies by a clock that was ahead. `volume revert` must prefer the one that was just replaced. */
  for (size_t i = 0; i < record->n_copies; i++)
    if (record->copies[i]->role == MODEL__COPY_ROLE__COPY_OLD && record->copies[i]->since_ms > edit->now_ms)
      record->copies[i]->since_ms = edit->now_ms - 1;
}

void volume_date_by_sync(Model__VolumeCopy *copy, const Model__CopyNote *sync) {
  PB_SET(copy, since_ms, sync->ms);
  PB_SET(copy, doubt, sync->complete ? MODEL__COPY_DOUBT__DOUBT_NONE : MODEL__COPY_DOUBT__DOUBT_INCOMPLETE);
  copy->has_moment_ms = sync->complete;
  copy->moment_ms = sync->complete ? sync->ms : 0;
}

void volume_start_expiry(const struct volume_edit *edit, Model__VolumeCopy *copy) {
  PB_SET(copy, expires_ms, edit->now_ms + VOLUME_OLD_COPY_DAYS * DAY_MS);
}

void volume_set_orphaned_snapshot(const struct volume_edit *edit, Model__VolumeCopy *copy) {
  PB_SET(copy, role, MODEL__COPY_ROLE__COPY_SNAPSHOT);
  PB_SET(copy, moment_ms, copy->since_ms);
  volume_start_expiry(edit, copy);
}

void volume_drop_copy(Model__VolumeRecord *record, uint32_t number) {
  size_t at = place_of(record, number);
  if (at == record->n_copies)
    return;
  pb_free(record->copies[at]);
  memmove(record->copies + at, record->copies + at + 1, (--record->n_copies - at) * sizeof(Model__VolumeCopy *));
}
