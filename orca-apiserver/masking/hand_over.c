#include "orca-apiserver/masking/hand_over.h"

#include <assert.h>

#include "common/cleanup.h"
#include "orca-apiserver/deploy/previews/preview_spec.h"
#include "orca-apiserver/sandboxes/sandbox.h"
#include "orca-apiserver/state/volumes/volume_orders.h"
#include "orca-apiserver/state/volumes/volume_requests.h"

#define COPY(role) MODEL__COPY_ROLE__COPY_##role

const Model__VolumeRecord *hand_over_volume(const struct api_cache *cache, const char *sandbox, const char *name) {
  struct api_records all = volumes_of_project(cache, sandbox);

  for (const Model__VolumeRecord *record; (record = api_next(&all));)
    if (strcmp(record->name, name) == 0 && record->state == MODEL__VOLUME_STATE__VOLUME_READY && volume_current(record))
      return record;
  return NULL;
}

struct scrub {
  const struct api_cache *cache;
  const char *result;
};

static void read_result(void *arg, const char *node, const Node__VolumeTask *task) {
  struct scrub *scrub = arg;
  if (task->kind == NODE__VOLUME_TASK_KIND__TASK_SCRUB)
    scrub->result = node_task_result(scrub->cache, node, task->id);
}

int hand_over_prepare(struct volume_edit *edit, const Model__VolumeRecord *record, struct err *err) {
  assert(project_is_sandbox(record->project));
  Model__VolumeRecord *changed = volume_edit_record(edit, record);
  if (!record->scrub_ms)
    PB_SET(changed, scrub_ms, edit->now_ms);

  for (size_t i = 0; i < record->n_copies; i++)
    if (record->copies[i]->role != COPY(CURRENT) && record->copies[i]->role != COPY(DISCARDED))
      volume_set_role(edit, changed, record->copies[i]->number, COPY(DISCARDED), false);

  struct scrub scrub = {edit->cache, NULL};
  volume_each_task(edit->cache, record, read_result, &scrub);
  if (scrub.result && *scrub.result)
    return err_set(err, ERR_IO, "%s", scrub.result);
  return scrub.result && record->n_copies == 1;
}

static int move_volume(struct volume_edit *edit, const Model__VolumeRecord *record, const Model__Preview *preview, struct err *err) {
  assert(record && record->scrub_ms && record->n_copies == 1);
  if (volume_rename(edit, record, preview->name, record->name, NULL, false, err) < 0)
    return -1;

  /* A branch's files do not declare the volumes that orca has added for an image's VOLUME. */
  const Model__VolumeRecord *original = volume_get(edit->cache, preview->from, record->name, PB_STR(record->slot), NULL);
  Model__VolumeRecord *moved = volume_edit_open(edit, preview->name, record->name, PB_STR(record->slot));
  if (original) {
    api_set_text(&moved->image_service, original->image_service);
    api_set_text(&moved->image_path, original->image_path);
  }
  return 0;
}

static int move_volumes(struct record_writer *writer, const char *sandbox, const Model__Preview *preview, struct storec_txn *txn, struct err *err) {
  struct volume_edit edit = volume_edit_begin(writer, txn, PB_STR(preview->by));
  int rc = 0;
  for (size_t i = 0; rc == 0 && i < preview->data->n_volumes; i++)
    rc = move_volume(&edit, hand_over_volume(writer->cache, sandbox, preview->data->volumes[i]), preview, err);

  if (rc < 0)
    api_smap_clear(&edit.records, pb_free);
  volume_edit_end(&edit);
  return rc;
}

int hand_over_commit(struct record_writer *writer, const Model__Project *sandbox, const Model__Preview *preview, struct storec_txn *txn,
                     struct err *err) {
  assert(preview->data && !preview->data->ready && !preview->fork);
  if (move_volumes(writer, sandbox->name, preview, txn, err) < 0)
    return -1;

  /* The transaction conflicts with a removal of the preview, and with a failure of the sandbox. */
  uint64_t mod;
  AUTO_PB Model__Preview *changed = api_copy_or_new(preview_get(writer->cache, preview->name, &mod), &model__preview__descriptor);
  PB_SET(changed->data, ready, true);
  PB_SET(changed->data, data_ms, sandbox->sandbox->data_ms);
  api_put(txn, API_PREVIEWS, preview->name, mod, &changed->base);
  sandbox_release(writer->cache, sandbox, txn);
  return 0;
}
