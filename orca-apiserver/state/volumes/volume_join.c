#include "orca-apiserver/state/volumes/volume_join.h"

#include <string.h>

#include "common/bus/pb.h"
#include "orca-apiserver/state/volumes/volume_standby.h"

#define STORAGE(name) MODEL__VOLUME_STORAGE__STORAGE_##name
#define FILL(name) MODEL__VOLUME_FILL__FILL_##name

Model__VolumeOperation volume_operation_of(const char *id, Model__VolumeWork work, const char *node) {
  Model__VolumeOperation op = MODEL__VOLUME_OPERATION__INIT;
  op.id = PB_BORROW(id);
  op.node = PB_BORROW(node);
  PB_SET(&op, work, work);
  return op;
}

/* A move to the standby copy's node fills the spare copy, which has most of the files already. */
static uint32_t add_new_copy(const struct volume_edit *edit, Model__VolumeRecord *record, const char *origin) {
  Model__VolumeCopy *spare = PB_BORROW(volume_spare(record));
  if (spare && record->operation->fill == FILL(TRANSFER) && strcmp(PB_STR(spare->node), record->operation->node) == 0) {
    volume_set_role(edit, record, spare->number, MODEL__COPY_ROLE__COPY_NEW, false);
    api_set_text(&spare->origin, origin);
    return spare->number;
  }
  return volume_add_copy(edit, record, record->operation->node, NULL, MODEL__COPY_ROLE__COPY_NEW, origin)->number;
}

void volume_add_write_back(const struct volume_edit *edit, Model__VolumeRecord *record) {
  Model__VolumeOperation *op = record->operation;
  const Model__VolumeCopy *current = volume_current(record);
  if (record->storage == STORAGE(DOCKER))
    return;
  bool here = current && (record->storage == STORAGE(SHARED) || strcmp(PB_STR(current->node), op->node) == 0);
  const char *node = record->storage == STORAGE(SHARED) ? "" : op->node;
  PB_SET(op, into, here ? current->number : volume_add_copy(edit, record, node, NULL, MODEL__COPY_ROLE__COPY_NEW, "created")->number);
  Model__VolumeCopy *saved = volume_add_copy(edit, record, op->node, NULL, MODEL__COPY_ROLE__COPY_NEW, "the replaced content");
  PB_SET(saved, content_only, true);
  PB_SET(op, saved, saved->number);
}

void volume_join_filled(const struct volume_edit *edit, Model__VolumeRecord *record, const Model__VolumeOperation *shared, Model__VolumeFill fill,
                        const char *origin) {
  Model__VolumeOperation *op = volume_operation_join(edit, record, shared);
  PB_SET(op, fill, fill);
  PB_SET(op, copy, add_new_copy(edit, record, origin));
  volume_add_write_back(edit, record);
}

void volume_join_empty(const struct volume_edit *edit, Model__VolumeRecord *record, const Model__VolumeOperation *shared, const char *origin) {
  Model__VolumeOperation *op = volume_operation_join(edit, record, shared);
  const char *node = record->storage == STORAGE(SHARED) ? "" : op->node;
  PB_SET(op, fill, record->storage == STORAGE(DOCKER) ? FILL(EMPTY) : FILL(NONE));
  PB_SET(op, copy, volume_add_copy(edit, record, node, NULL, MODEL__COPY_ROLE__COPY_NEW, origin)->number);
}
