#include "orca-apiserver/controllers/volumes/volume_passes.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "orca-apiserver/state/volumes/volume_standby.h"

#define PASSES_PER_NODE 4u       /* from it and to it: one long pass does not hold up the others, and many do not crowd the node */
#define NO_NODE_MS INT64_C(2000) /* until a set that has no node to go to is looked at again */

struct round {
  struct volume_passes *passes;
  struct volume_edit *edit;
  struct api_smap before;            /* the transfers that no set has claimed yet */
  const Model__VolumeRecord *oldest; /* the first of the set that is overdue for longest */
  char node[64];                     /* where that goes */
  int64_t oldest_due_ms, next_ms;
};

static void free_transfer(void *transfer) {
  volume_transfer_free(transfer);
}

void volume_passes_fini(struct volume_passes *passes) {
  api_smap_clear(&passes->transfers, free_transfer);
}

static const char *pass_of(const Model__VolumeRecord *record) {
  return record->standby ? PB_STR(record->standby->pass) : "";
}

/* ---- a pass that runs ---- */

static bool is_whole(const struct api_cache *cache, const struct standby_set *set, const char *pass) {
  for (size_t i = 0; i < set->count; i++)
    if (strcmp(pass_of(set->records[i]), pass) != 0 || !volume_spare(set->records[i]))
      return false;
  return standby_set_is_ready(cache, set);
}

static bool copies_are_reported(const struct api_cache *cache, const struct standby_set *set) {
  for (size_t i = 0; i < set->count; i++)
    if (!node_found_copy(cache, volume_spare(set->records[i])->node, volume_spare(set->records[i])->name))
      return false;
  return true;
}

/* The transfer stays until the record no longer names it: the transaction with its result may fail. */
static void follow_pass(struct round *r, const struct standby_set *set, const char *pass) {
  const struct api_cache *cache = r->edit->cache;
  bool goes_on = is_whole(cache, set, pass) && node_can_work(cache, volume_spare(set->records[0])->node);
  struct volume_transfer *transfer = goes_on ? api_smap_take(&r->before, pass) : NULL;
  if (!transfer) {
    for (size_t i = 0; i < set->count; i++)
      if (*pass_of(set->records[i]))
        standby_give_up_pass(volume_edit_record(r->edit, set->records[i]));
    return;
  }
  const struct transfer_status *status = volume_transfer_status(transfer);
  *api_smap_slot(&r->passes->transfers, pass) = transfer;
  if (status->state == TRANSFER_FAILED || (status->state == TRANSFER_DONE && copies_are_reported(cache, set)))
    standby_end_pass(r->edit, set,
                     &(struct standby_result){status->error, status->no_room, status->moment_ms, status->pause_ms, status->copied, status->mark});
}

/* ---- the next one ---- */

static bool is_crowded(const struct api_cache *cache, const char *node) {
  struct api_smap passes = {0};
  struct api_records all = api_records(cache, API_VOLUMES);
  for (const Model__VolumeRecord *record; (record = api_next(&all));)
    if (*pass_of(record) && (strcmp(volume_home(record), node) == 0 || (volume_spare(record) && strcmp(volume_spare(record)->node, node) == 0)))
      api_smap_slot(&passes, pass_of(record));
  bool crowded = passes.count >= PASSES_PER_NODE;
  api_smap_clear(&passes, NULL);
  return crowded;
}

static void consider(struct round *r, const struct standby_set *set) {
  const struct api_cache *cache = r->edit->cache;
  char node[64];
  struct err err;
  int64_t now = r->edit->now_ms;
  if (!standby_set_is_ready(cache, set))
    return;
  int64_t due = standby_choose_node(cache, set, now, node, &err) < 0 ? now + NO_NODE_MS : standby_due_ms(set, node, now);
  if (due > now) {
    r->next_ms = due < r->next_ms ? due : r->next_ms;
  } else if ((!r->oldest || due < r->oldest_due_ms) && !is_crowded(cache, node) && !is_crowded(cache, volume_home(set->records[0]))) {
    r->oldest = set->records[0];
    r->oldest_due_ms = due;
    snprintf(r->node, sizeof r->node, "%s", node);
  }
}

/* One in each round: its transaction brings the next round. If that fails, no set claims the transfer. */
static void begin_pass(struct round *r) {
  char id[128];
  struct standby_set set;
  struct err err;
  struct volume_passes *passes = r->passes;
  if (standby_set_find(r->edit->cache, r->oldest, &set, &err) < 0)
    return;
  snprintf(id, sizeof id, "pass-%.63s-%" PRIx64 "-%" PRIx64, passes->ctx->config->name, (uint64_t)r->edit->now_ms, r->edit->cache->revision);
  const struct transfer_pass pass = {id, volume_home(r->oldest), r->node, standby_set_mark(&set, r->node), set.hooks};
  *api_smap_slot(&passes->transfers, id) = volume_transfer_start_pass(passes->ctx, &pass, passes->changed, passes->arg);
  standby_begin_pass(r->edit, &set, id, r->node);
}

/* ---- a round ---- */

/* While the volume can't be reached, its standby copy may be all that there is. */
static void follow_unwanted(struct round *r, const Model__VolumeRecord *record) {
  bool has_any = record->standby || volume_standby(record) || volume_spare(record);
  if (has_any && !volume_replacement(record) && volume_is_reachable(r->edit->cache, record) && node_can_work(r->edit->cache, volume_home(record)))
    standby_discard(r->edit, volume_edit_record(r->edit, record));
  else if (*pass_of(record))
    standby_give_up_pass(volume_edit_record(r->edit, record));
}

static void step_record(struct round *r, const Model__VolumeRecord *record) {
  struct standby_set set;
  struct err err;
  const char *pass = "";
  if (!volume_replicate_ms(r->edit->cache, record)) {
    follow_unwanted(r, record);
    return;
  }
  if (!record->standby && record->state != MODEL__VOLUME_STATE__VOLUME_FILLING)
    standby_want(r->edit, volume_edit_record(r->edit, record));
  if (standby_set_find(r->edit->cache, record, &set, &err) < 0 || set.records[0] != record) /* `status` has the error */
    return;
  for (size_t i = 0; i < set.count && !*pass; i++)
    pass = pass_of(set.records[i]);
  if (*pass)
    follow_pass(r, &set, pass);
  else
    consider(r, &set);
}

int64_t volume_passes_step(struct volume_passes *passes, struct volume_edit *edit) {
  struct round r = {.passes = passes, .edit = edit, .before = passes->transfers, .next_ms = INT64_MAX};
  struct api_records all = api_records(edit->cache, API_VOLUMES);
  passes->transfers = (struct api_smap){0};
  for (const Model__VolumeRecord *record; (record = api_next(&all));)
    step_record(&r, record);
  if (r.oldest)
    begin_pass(&r);
  api_smap_clear(&r.before, free_transfer);
  return r.next_ms;
}
