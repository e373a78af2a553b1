#include "orca-apiserver/controllers/backups/backup_catalog.h"

#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/mutant.h"
#include "common/spec/backup_expiry.h"
#include "common/spec/spec.h"
#include "common/spec/volume_record.h"
#include "orca-apiserver/state/backups/backup_targets.h"

#define EXPIRED_MAX 50u /* records that one transaction deletes; the next backup takes the others */
#define FAILED_KEPT 10u
#define FOUND_MAX 500u                  /* records that one listing adds; the next one adds the others */
#define NUMBER_MAX UINT64_C(1000000000) /* keys have ten digits */
#define AHEAD_MAX_MS (INT64_C(24) * 3600 * 1000)

void backup_catalog_open(struct backup_catalog *c, const struct api_cache *cache, const char *project, const char *service, int64_t now_ms) {
  struct api_records list = api_records_of(cache, API_BACKUPS, project, service);
  *c = (struct backup_catalog){.cache = cache, .project = project, .service = service, .now_ms = now_ms};
  for (const Model__Backup *b; (b = api_next(&list));)
    *api_smap_slot(&c->records, list.key) = pb_clone(&b->base);
}

Model__Backup *backup_catalog_record(const struct backup_catalog *c, uint64_t number) {
  char key[KEY_MAX];
  key_numbered(key, KEY_BACKUPS, c->project, c->service, number);
  return api_smap_get(&c->records, key);
}

static Model__Backup *record_at(const struct backup_catalog *c, size_t at) {
  return c->records.list[at].value;
}

static uint64_t highest_number(const struct backup_catalog *c) {
  return c->records.count ? record_at(c, c->records.count - 1)->number : 0;
}

/* ---- copies ---- */

static Model__BackupCopy *copy_in(const Model__Backup *b, const char *target) {
  for (size_t i = 0; i < b->n_copies; i++)
    if (strcmp(PB_STR(b->copies[i]->target), target) == 0)
      return b->copies[i];
  return NULL;
}

static void set_copy(Model__Backup *b, const Node__RepositoryState *opened, const Node__BackupSnapshot *s) {
  Model__BackupCopy *copy = copy_in(b, opened->target);
  if (copy && backup_copy_is_usable(copy) && (copy->repository || strcmp(copy->snapshot, s->id) != 0))
    return;
  if (!copy) {
    b->copies = xreallocarray(b->copies, b->n_copies + 1, sizeof *b->copies);
    copy = b->copies[b->n_copies++] = pb_new(&model__backup_copy__descriptor);
    copy->target = xstrdup(opened->target);
  }
  api_set_text(&copy->snapshot, s->id);
  api_set_text(&copy->repository, opened->id);
  copy->has_lost = copy->lost = false;

  if (!s->damaged || !b->found)
    return;
  AUTO_FREE char *error =
      xasprintf("%.100s: the backup was saved to a repository that had failed its integrity check, and may reuse corrupt data", opened->target);
  api_set_text(&copy->error, error);
  api_set_text(&b->error, error);
}

/* snapshot's id → the record that names it in any target */
static void index_records(const struct backup_catalog *c, struct api_smap *index) {
  for (size_t i = 0; i < c->records.count; i++)
    for (size_t k = 0; k < record_at(c, i)->n_copies; k++)
      if (*PB_STR(record_at(c, i)->copies[k]->snapshot))
        *api_smap_slot(index, record_at(c, i)->copies[k]->snapshot) = record_at(c, i);
}

/* A copy of an earlier release names no repository. It was in this one if that has another copy from the same node. */
static void drop_copies(const struct backup_catalog *c, const char *node, const Node__RepositoryState *opened, const struct api_smap *index) {
  struct api_smap present = {0};
  bool had_earlier = false, folder = backup_target_is_folder(opened->target);
  for (size_t i = 0; i < opened->n_snapshots; i++) {
    const Model__Backup *b = api_smap_get(index, PB_STR(opened->snapshots[i]->id));
    const Model__BackupCopy *copy = b ? copy_in(b, opened->target) : NULL;
    had_earlier |= copy && !copy->repository && (!folder || strcmp(PB_STR(b->node), node) == 0);
    if (!opened->snapshots[i]->forgotten)
      api_smap_slot(&present, PB_STR(opened->snapshots[i]->id));
  }
  for (size_t i = 0; i < c->records.count; i++) {
    Model__BackupCopy *copy = copy_in(record_at(c, i), opened->target);
    if (!copy || !backup_copy_is_usable(copy) || api_smap_has(&present, copy->snapshot))
      continue;
    if (MUTANT(MISSING_IS_NEW) ||
        (copy->repository ? strcmp(copy->repository, opened->id) == 0 : had_earlier && (!folder || strcmp(PB_STR(record_at(c, i)->node), node) == 0)))
      api_set_text(&copy->snapshot, NULL);
  }
  api_smap_clear(&present, NULL);
}

/* ---- snapshots without a record ---- */

static bool is_plausible(const struct backup_catalog *c, const Node__BackupSnapshot *s) {
  const char *id = PB_STR(s->id);
  for (size_t i = 0; i < s->n_volumes; i++)
    if (!volume_name_valid(s->volumes[i]))
      return false;
  return !s->forgotten && strlen(id) == 8 && strspn(id, "0123456789abcdef") == 8 && s->time_ms > 0 && s->time_ms <= c->now_ms + AHEAD_MAX_MS &&
         s->requested_ms >= 0 && s->requested_ms <= c->now_ms + AHEAD_MAX_MS && s->number <= NUMBER_MAX && s->n_volumes <= BACKUP_VOLUMES_MAX &&
         (!*PB_STR(s->slot) || spec_name_valid(s->slot)) && (!*PB_STR(s->node) || spec_name_valid(s->node)) && strlen(PB_STR(s->by)) < 64;
}

/* Without tags: a backup that has no snapshot in the target, and has not failed, though it ran at that time. Snapshots' times are whole seconds. */
static bool is_of(const Model__Backup *b, const Node__RepositoryState *opened, const Node__BackupSnapshot *s) {
  const Model__BackupCopy *copy = copy_in(b, opened->target);
  if (s->number)
    return b->requested_ms == s->requested_ms && strcmp(PB_STR(b->slot), PB_STR(s->slot)) == 0;
  return !copy && !b->by_command && !*PB_STR(b->error) && !b->slot && s->time_ms + 1000 > b->requested_ms &&
         (!b->ended_ms || s->time_ms <= b->ended_ms);
}

static Model__Backup *record_of(const struct backup_catalog *c, const Node__RepositoryState *opened, const Node__BackupSnapshot *s) {
  for (size_t i = 0; i < c->records.count; i++)
    if (is_of(record_at(c, i), opened, s))
      return record_at(c, i);
  return NULL;
}

static void take_snapshot(Model__Backup *b, const char *node, const Node__BackupSnapshot *s) {
  PB_SET(b, found, true);
  PB_SET(b, ended_ms, s->time_ms > b->requested_ms ? s->time_ms : b->requested_ms);
  PB_SET(b, size, s->size);
  PB_SET(b, gap, s->gap);
  PB_SET(b, method, s->method);
  PB_SET(b, node_started_ms, s->node_started_ms);
  api_set_text(&b->engine, spec_name_valid(PB_STR(s->engine)) ? s->engine : NULL);
  if (s->node || !b->node)
    api_set_text(&b->node, s->node ? s->node : node);
  free_strings(b->volumes, b->n_volumes);
  b->volumes = xcalloc(s->n_volumes, sizeof *b->volumes);
  for (b->n_volumes = 0; b->n_volumes < s->n_volumes; b->n_volumes++)
    b->volumes[b->n_volumes] = xstrdup(s->volumes[b->n_volumes]);
}

static Model__Backup *add_record(struct backup_catalog *c, uint64_t number, const Node__BackupSnapshot *s) {
  char key[KEY_MAX];
  Model__Backup *b = pb_new(&model__backup__descriptor);
  b->project = xstrdup(c->project);
  b->service = xstrdup(c->service);
  b->by = xstrdup(s->by);
  b->slot = *PB_STR(s->slot) ? xstrdup(s->slot) : NULL;
  PB_SET(b, number, number);
  PB_SET(b, requested_ms, s->number ? s->requested_ms : s->time_ms);
  backup_key(b, key);
  *api_smap_slot(&c->records, key) = b;
  return b;
}

/* Returns whether it has got a new record. renumber: one without a free number of its own gets the next. */
static bool merge_snapshot(struct backup_catalog *c, const char *node, const Node__RepositoryState *opened, const Node__BackupSnapshot *s,
                           const struct api_smap *index, bool renumber) {
  Model__Backup *b = api_smap_get(index, s->id);
  if (b) {
    set_copy(b, opened, s);
    return false;
  }
  if (!s->n_volumes || (!s->number && !renumber))
    return false;
  b = record_of(c, opened, s);
  bool added = !b, own_number = s->number && !backup_catalog_record(c, s->number);
  if (added && !own_number && !renumber)
    return false;
  if (added)
    b = add_record(c, own_number ? s->number : highest_number(c) + 1, s);
  if (added || (!b->ended_ms && cluster_is_held(c->cache)))
    take_snapshot(b, node, s);
  if (b->ended_ms && (b->gap || !s->gap)) /* else it is of an attempt that was worse than the last one */
    set_copy(b, opened, s);
  return added;
}

void backup_catalog_merge(struct backup_catalog *c, const char *node, const Node__RepositoryState *opened) {
  struct api_smap index = {0};
  size_t found = 0;
  index_records(c, &index);
  if (opened->listed)
    drop_copies(c, node, opened, &index);
  /* First those that keep their numbers, and of two attempts the later one; then the others, in the order of their times. */
  for (size_t i = opened->n_snapshots; i-- > 0 && found < FOUND_MAX;)
    if (is_plausible(c, opened->snapshots[i]))
      found += merge_snapshot(c, node, opened, opened->snapshots[i], &index, false);
  for (size_t i = 0; i < opened->n_snapshots && found < FOUND_MAX; i++)
    if (is_plausible(c, opened->snapshots[i]))
      found += merge_snapshot(c, node, opened, opened->snapshots[i], &index, true);
  api_smap_clear(&index, NULL);
}

void backup_catalog_expire_commands(struct backup_catalog *c, const Model__BackupPolicy *policy) {
  struct backup_expiry expiry = backup_expiry_begin(policy);
  for (size_t i = c->records.count; i-- > 0 && c->expired.count < EXPIRED_MAX;) {
    const Model__Backup *b = record_at(c, i);
    if (b->by_command && backup_is_restorable(b) && b->ended_ms <= c->now_ms && backup_expiry_next(&expiry, b->ended_ms, true))
      api_smap_slot(&c->expired, c->records.list[i].key);
  }
}

/* The newest record stays in any case: the next number follows from it. */
static bool is_obsolete(const struct backup_catalog *c, const Model__Backup *b, const Model__Backup *stored, bool expired) {
  if (!stored || !b->ended_ms || (backup_is_restorable(b) && !expired) || backup_use_is_open(b->restore) || backup_use_is_open(b->verify) ||
      b->number == highest_number(c))
    return false;
  return backup_is_restorable(stored) || (stored->ended_ms && b->number + FAILED_KEPT < highest_number(c));
}

void backup_catalog_close(struct backup_catalog *c, struct storec_txn *txn) {
  for (size_t i = 0; i < c->records.count; i++) {
    uint64_t mod;
    const char *key = c->records.list[i].key;
    const Model__Backup *stored = api_record_at(c->cache, API_BACKUPS, key, &mod), *b = record_at(c, i);
    if (is_obsolete(c, b, stored, api_smap_has(&c->expired, key)))
      api_put_at(txn, key, mod, NULL);
    else if (!stored || !pb_equal(&stored->base, &b->base))
      api_put_at(txn, key, mod, &b->base);
  }
  api_smap_clear(&c->records, pb_free);
  api_smap_clear(&c->expired, NULL);
}
