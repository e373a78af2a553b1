#include "orca-apiserver/state/volumes/volume_standby.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/text_elide.h"
#include "orca-apiserver/state/volumes/missing_data.h"

#define ROLE(name) MODEL__COPY_ROLE__COPY_##name
#define NODE_INTERVALS 2  /* that the standby copy's node may be away, as for a reboot, before everything is sent to another */
#define STALE_INTERVALS 3 /* with the next: the age from which on a standby copy is too old */
#define STALE_MARGIN_MS INT64_C(30000)
#define FAILURES_TOLD 3u
#define FIRST_RETRY_MS INT64_C(2000) /* doubles up to the interval */
#define CLOCK_AHEAD_MS INT64_C(60000)

/* ---- sets ---- */

int64_t volume_replicate_ms(const struct api_cache *cache, const Model__VolumeRecord *record) {
  uint64_t least = 0;
  if (!volume_exists(record) || record->slot || record->renamed_to || record->storage != MODEL__VOLUME_STORAGE__STORAGE_DOCKER)
    return 0;
  struct spec_walk walk = specs_of_project(cache, record->project);
  for (const Model__ServiceSpec *spec; (spec = next_spec(&walk));)
    for (size_t i = 0; i < spec->n_volumes; i++) {
      uint64_t ms = spec->volumes[i]->replicate_ms;
      if (ms && (!least || ms < least) && strcmp(PB_STR(spec->volumes[i]->source), record->name) == 0)
        least = ms;
    }
  return (int64_t)least;
}

static int by_name(const void *a, const void *b) {
  return strcmp((*(const Model__VolumeRecord *const *)a)->name, (*(const Model__VolumeRecord *const *)b)->name);
}

static bool has_hooks(const struct api_cache *cache, const Model__VolumeRecord *record) {
  struct spec_walk walk = specs_of_project(cache, record->project);
  for (const Model__ServiceSpec *spec; (spec = next_spec(&walk));)
    if (spec->standby && spec->standby->n_pre_hook && spec_uses_volume(spec, record->name))
      return true;
  return false;
}

int standby_set_find(const struct api_cache *cache, const Model__VolumeRecord *record, struct standby_set *ret, struct err *err) {
  const char *name = record->name;
  if (volume_links_find(cache, record->project, "", &name, 1, &ret->links, err) < 0)
    return -1;
  ret->count = 0;
  ret->interval_ms = INT64_MAX;
  ret->hooks = false;
  for (size_t i = 0; i < ret->links.count; i++) {
    const Model__VolumeRecord *linked = ret->links.volumes[i].record;
    int64_t ms = volume_replicate_ms(cache, linked);
    if (!ms)
      continue;
    ret->records[ret->count++] = linked;
    ret->interval_ms = ms < ret->interval_ms ? ms : ret->interval_ms;
    ret->hooks |= has_hooks(cache, linked);
  }
  qsort(ret->records, ret->count, sizeof(const Model__VolumeRecord *), by_name);
  return ret->count ? 0 : err_set(err, ERR_NOT_FOUND, "`replicate` is not set");
}

bool standby_set_is_ready(const struct api_cache *cache, const struct standby_set *set) {
  const char *home = volume_home(set->records[0]);
  for (size_t i = 0; i < set->count; i++)
    if (set->records[i]->state != MODEL__VOLUME_STATE__VOLUME_READY || volume_is_placeholder(set->records[i]) ||
        strcmp(volume_home(set->records[i]), home) != 0)
      return false;
  return node_can_work(cache, home);
}

const char *standby_set_mark(const struct standby_set *set, const char *node) {
  const char *mark = NULL;
  for (size_t i = 0; i < set->count; i++) {
    const Model__VolumeCopy *spare = volume_spare(set->records[i]);
    if (!spare || !spare->mark || strcmp(PB_STR(spare->node), node) != 0 || (mark && strcmp(mark, spare->mark) != 0))
      return NULL;
    mark = spare->mark;
  }
  return mark;
}

/* ---- where and when ---- */

static const char *last_node(const struct standby_set *set) {
  for (size_t i = 0; i < set->count; i++) {
    const Model__VolumeCopy *copy = volume_spare(set->records[i]) ? volume_spare(set->records[i]) : volume_standby(set->records[i]);
    if (copy)
      return PB_STR(copy->node);
  }
  return "";
}

static int check_node(const struct api_cache *cache, const struct standby_set *set, const char *node, struct err *err) {
  if (volume_links_check_node(cache, &set->links, node, err) < 0 || volume_check_copying(cache, node, err) < 0)
    return -1;
  if (!api_cache_node_status(cache, node)->storage->rsync)
    return err_set(err, ERR_UNPROCESSABLE, "rsync is not installed on %s: run `apt-get install rsync` on that node", node);
  return 0;
}

static bool may_return(const struct api_cache *cache, const struct standby_set *set, const char *name, int64_t now_ms) {
  const Model__Node *node = api_cache_node(cache, name, NULL);
  const Model__NodeStatus *status = api_cache_node_status(cache, name);
  return node && !node->drain && status && status->state != MODEL__NODE_STATE__NODE_READY &&
         now_ms - status->since_ms < NODE_INTERVALS * set->interval_ms;
}

int standby_choose_node(const struct api_cache *cache, const struct standby_set *set, int64_t now_ms, char out[64], struct err *err) {
  const Model__VolumeStandby *state = set->records[0]->standby;
  const char *last = last_node(set), *full = state ? PB_STR(state->full_node) : "", *home = volume_home(set->records[0]);
  struct api_records nodes = api_records(cache, API_NODES);
  struct err why = {.msg = "the cluster has no second node"};
  uint32_t best = UINT32_MAX;
  if (volume_check_copying(cache, home, err) < 0)
    return -1;
  if (may_return(cache, set, last, now_ms))
    return err_set(err, ERR_UNAVAILABLE, "its node %s is not responding", last);
  for (const Model__Node *node; (node = api_next(&nodes));) {
    if (strcmp(node->name, home) == 0 || check_node(cache, set, node->name, &why) < 0)
      continue;
    uint32_t rank = strcmp(node->name, full) == 0   ? UINT32_MAX - 1
                    : strcmp(node->name, last) == 0 ? 0
                                                    : 1 + api_cache_node_status(cache, node->name)->disk_percent % 1000;
    if (rank < best)
      snprintf(out, 64, "%s", node->name);
    best = rank < best ? rank : best;
  }
  return best != UINT32_MAX ? 0 : err_set(err, ERR_UNPROCESSABLE, "no node can host it: %s", why.msg + (strncmp(why.msg, "node: ", 6) == 0 ? 6 : 0));
}

static int64_t due_ms(const Model__VolumeRecord *record, int64_t interval_ms, const char *node, int64_t now_ms) {
  const Model__VolumeStandby *state = record->standby;
  const Model__VolumeCopy *standby = volume_standby(record);
  if (!state || !state->begun_ms || state->ended_ms > now_ms + CLOCK_AHEAD_MS)
    return 0;
  if (state->failures) {
    int64_t delay = FIRST_RETRY_MS << (state->failures < 16 ? state->failures - 1 : 15);
    return state->ended_ms + (delay < interval_ms ? delay : interval_ms);
  }
  if (!standby || strcmp(PB_STR(standby->node), node) != 0)
    return 0;
  int64_t regular = state->begun_ms + interval_ms, rested = state->ended_ms + interval_ms / 4; /* long passes do not follow without a break */
  return regular > rested ? regular : rested;
}

int64_t standby_due_ms(const struct standby_set *set, const char *node, int64_t now_ms) {
  int64_t first = INT64_MAX;
  for (size_t i = 0; i < set->count; i++) {
    int64_t due = due_ms(set->records[i], set->interval_ms, node, now_ms);
    first = due < first ? due : first;
  }
  return first;
}

/* ---- passes ---- */

/* A copy of an opened record, which its edit owns. */
static Model__VolumeCopy *changeable(const Model__VolumeCopy *copy) {
  return PB_BORROW(copy);
}

static void discard(const struct volume_edit *edit, Model__VolumeRecord *record, const Model__VolumeCopy *copy) {
  if (copy)
    volume_set_role(edit, record, copy->number, ROLE(DISCARDED), false);
}

/* After an interruption a file there may have its time and size, but not yet its content. */
static void forget_mark(const Model__VolumeCopy *copy) {
  if (copy)
    api_set_text(&changeable(copy)->mark, NULL);
}

void standby_want(const struct volume_edit *edit, Model__VolumeRecord *record) {
  if (record->standby)
    return;
  record->standby = pb_new(&model__volume_standby__descriptor);
  PB_SET(record->standby, since_ms, edit->now_ms);
}

void standby_begin_pass(struct volume_edit *edit, const struct standby_set *set, const char *id, const char *node) {
  for (size_t i = 0; i < set->count; i++) {
    Model__VolumeRecord *record = volume_edit_record(edit, set->records[i]);
    const Model__VolumeCopy *spare = volume_spare(record);
    standby_want(edit, record);
    api_set_text(&record->standby->pass, id);
    PB_SET(record->standby, begun_ms, edit->now_ms);
    if (spare && strcmp(PB_STR(spare->node), node) == 0)
      continue;
    discard(edit, record, spare);
    volume_add_copy(edit, record, node, NULL, ROLE(SPARE), "replicated");
  }
}

static void exchange_copies(struct volume_edit *edit, Model__VolumeRecord *record, const struct standby_result *result) {
  Model__VolumeCopy *filled = changeable(volume_spare(record));
  const Model__VolumeCopy *before = volume_standby(record);
  bool same_node = before && strcmp(PB_STR(before->node), PB_STR(filled->node)) == 0;
  if (before)
    volume_set_role(edit, record, before->number, same_node ? ROLE(SPARE) : ROLE(DISCARDED), false);
  volume_set_role(edit, record, filled->number, ROLE(STANDBY), false);
  PB_SET(filled, moment_ms, result->moment_ms);
  api_set_text(&filled->mark, result->mark);
  if (!same_node || record->standby->failures >= FAILURES_TOLD)
    volume_edit_event(edit, record, "info", "volume.standby", "has a standby copy on %s", filled->node);
}

void standby_end_pass(struct volume_edit *edit, const struct standby_set *set, const struct standby_result *result) {
  for (size_t i = 0; i < set->count; i++) {
    Model__VolumeRecord *record = volume_edit_record(edit, set->records[i]);
    Model__VolumeStandby *state = record->standby;
    api_set_text(&state->pass, NULL);
    api_set_text(&state->error, *result->error ? result->error : NULL);
    api_set_text(&state->full_node, result->no_room ? volume_spare(record)->node : NULL);
    PB_SET(state, ended_ms, edit->now_ms);
    if (*result->error) {
      forget_mark(volume_spare(record));
      if (state->failures + 1 == FAILURES_TOLD)
        volume_edit_event(edit, record, "warn", "volume.standby_failed", "failed to replicate to %s: %s", volume_spare(record)->node, result->error);
      if (result->no_room) /* the node's own services need the room more */
        discard(edit, record, volume_spare(record));
    } else {
      exchange_copies(edit, record, result);
      PB_SET(state, pause_ms, result->pause_ms);
      PB_SET(state, bytes, result->bytes);
    }
    PB_SET(state, failures, *result->error ? state->failures + 1 : 0);
  }
}

void standby_give_up_pass(Model__VolumeRecord *record) {
  if (!record->standby || !record->standby->pass)
    return;
  forget_mark(volume_spare(record));
  api_set_text(&record->standby->pass, NULL);
  PB_SET(record->standby, begun_ms, 0);
}

void standby_discard(const struct volume_edit *edit, Model__VolumeRecord *record) {
  discard(edit, record, volume_standby(record));
  discard(edit, record, volume_spare(record));
  pb_free(record->standby);
  record->standby = NULL;
}

/* A standby copy with other content would undo the operation at a failover. It may be all that is left of that content, so it becomes an old copy. */
void standby_follow_switch(const struct volume_edit *edit, Model__VolumeRecord *record, bool same_content, bool expires) {
  char set[40];
  const Model__VolumeCopy *standby = volume_standby(record), *spare = volume_spare(record);
  forget_mark(standby);
  forget_mark(spare);
  if (spare && strcmp(PB_STR(spare->node), volume_home(record)) == 0)
    discard(edit, record, spare);
  if (standby && same_content && strcmp(PB_STR(standby->node), volume_home(record)) == 0) {
    discard(edit, record, standby);
  } else if (standby && !same_content) {
    snprintf(set, sizeof set, "standby-%" PRIx64, (uint64_t)standby->moment_ms);
    volume_set_replaced(edit, record, standby->number, set, expires);
    changeable(standby)->since_ms = standby->moment_ms; /* `volume revert` takes the copy that was in use */
  }
  if (!record->standby)
    return;
  pb_free(record->standby);
  record->standby = NULL;
  standby_want(edit, record);
}

/* A mark says nothing of an old copy's files. */
const Model__VolumeCopy *standby_basis(const Model__VolumeRecord *record, const Model__VolumeCopy *into) {
  const Model__VolumeCopy *basis = NULL;
  for (size_t i = 0; into && i < record->n_copies; i++) {
    const Model__VolumeCopy *copy = record->copies[i];
    if (strcmp(PB_STR(copy->node), PB_STR(into->node)) != 0)
      continue;
    if (copy->role == ROLE(STANDBY))
      return copy;
    if (copy->role == ROLE(OLD) && !into->mark && (!basis || copy->since_ms > basis->since_ms))
      basis = copy;
  }
  return basis;
}

/* ---- health ---- */

const char *standby_age_text(int64_t ms, char out[24]) {
  int s = ms < 0 ? 0 : ms / 1000 < INT32_MAX ? (int)(ms / 1000) : INT32_MAX;
  if (s < 120)
    snprintf(out, 24, "%d s", s);
  else if (s < 2 * 3600)
    snprintf(out, 24, "%d min", s / 60);
  else if (s < 2 * 86400)
    snprintf(out, 24, "%d h", s / 3600);
  else
    snprintf(out, 24, "%d days", s / 86400);
  return out;
}

bool standby_problem(const struct api_cache *cache, const Model__VolumeRecord *record, int64_t now_ms, char out[STANDBY_PROBLEM_MAX]) {
  char id[VOLUME_ID_MAX], node[64], age[24];
  struct standby_set set;
  struct err err;
  const Model__VolumeStandby *state = record->standby;
  const Model__VolumeCopy *standby = volume_standby(record);
  if (!state || !volume_replicate_ms(cache, record) || !volume_is_reachable(cache, record))
    return false;
  bool placed = standby_set_find(cache, record, &set, &err) == 0 && standby_choose_node(cache, &set, now_ms, node, &err) == 0;
  int64_t age_ms = now_ms - (standby ? standby->moment_ms : state->since_ms);
  bool away = standby && node_is_gone(cache, PB_STR(standby->node));
  if (placed && !away && age_ms <= STALE_INTERVALS * set.interval_ms + STALE_MARGIN_MS && state->failures < FAILURES_TOLD)
    return false;
  const char *why = !placed                      ? err.msg
                    : state->error               ? state->error
                    : away                       ? "its node is not responding, and a new standby copy is being created"
                    : state->pass                ? "replication is still in progress"
                    : volume_replacement(record) ? "the volume is being moved or restored"
                                                 : "its node, or another volume used by its services, is not ready";
  volume_record_id(id, record);
  if (standby)
    text_format_elided(out, STANDBY_PROBLEM_MAX, "the standby copy of volume %.130s on %.63s is %s old: %s", id, standby->node,
                       standby_age_text(age_ms, age), why);
  else
    text_format_elided(out, STANDBY_PROBLEM_MAX, "volume %.130s has no standby copy: %s", id, why);
  return true;
}
