#include "orca-scheduler/sched_volumes.h"

#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/spec/engines/data_directory.h"
#include "common/spec/spec.h"
#include "orca-scheduler/sched_state.h"

static void volume_free(struct sched_volume *volume) {
  for (size_t i = 0; i < volume->slot_count; i++)
    pb_free(volume->slots[i]);
  pb_free(volume->itself);
  free(volume->slots);
  free(volume->users);
  free(volume->id);
  free(volume);
}

void sched_volumes_fini(struct sched_volumes *volumes) {
  for (size_t i = 0; i < volumes->by_id.size; i++)
    if (volumes->by_id.slots[i].key)
      volume_free(volumes->by_id.slots[i].value);
  sched_map_fini(&volumes->by_id);
}

struct sched_volume *sched_volumes_find(const struct sched_volumes *volumes, const char *project, const char *name) {
  char id[VOLUME_ID_MAX];
  volume_id(id, project, name, "");
  return sched_map_get(&volumes->by_id, id);
}

static struct sched_volume *find_or_add(struct sched_volumes *volumes, const char *project, const char *name) {
  struct sched_volume *volume = sched_volumes_find(volumes, project, name);
  if (volume)
    return volume;
  volume = xcalloc(1, sizeof *volume);
  volume->id = xasprintf("%s/%s", project, name);
  sched_map_put(&volumes->by_id, volume->id, volume);
  return volume;
}

static struct sched_volume *drop_if_empty(struct sched_volumes *volumes, struct sched_volume *volume) {
  if (volume->itself || volume->slot_count || volume->user_count)
    return volume;
  sched_map_remove(&volumes->by_id, volume->id);
  volume_free(volume);
  return NULL;
}

/* Slots are sorted by name. */
static size_t slot_position(const struct sched_volume *volume, const char *slot, bool *found) {
  size_t low = 0;
  for (size_t high = volume->slot_count; low < high;) {
    size_t middle = (low + high) / 2;
    if (strcmp(volume->slots[middle]->slot, slot) < 0)
      low = middle + 1;
    else
      high = middle;
  }
  *found = low < volume->slot_count && strcmp(volume->slots[low]->slot, slot) == 0;
  return low;
}

const Model__VolumeRecord *sched_volume_slot(const struct sched_volume *volume, const char *slot) {
  bool found;
  size_t at = slot_position(volume, slot, &found);
  return found ? volume->slots[at] : NULL;
}

const Model__VolumeRecord *sched_volume_of_member(const struct sched_volume *volume, uint32_t member) {
  char slot[MEMBER_SLOT_MAX];
  return volume_for_member(volume->itself, sched_volume_slot(volume, member_slot(member, MODEL__VOLUME_STORAGE__STORAGE_DOCKER, slot)), member);
}

static void set_slot(struct sched_volume *volume, const char *slot, Model__VolumeRecord *record) {
  bool found;
  size_t at = slot_position(volume, slot, &found);
  if (found) {
    pb_free(volume->slots[at]);
    memmove(volume->slots + at, volume->slots + at + 1, (--volume->slot_count - at) * sizeof(Model__VolumeRecord *));
  }
  if (!record)
    return;
  free(record->slot);
  record->slot = xstrdup(slot); /* the key says it */
  volume->slots = xgrow(volume->slots, &volume->slot_size, volume->slot_count + 1, sizeof(Model__VolumeRecord *));
  memmove(volume->slots + at + 1, volume->slots + at, (volume->slot_count++ - at) * sizeof(Model__VolumeRecord *));
  volume->slots[at] = record;
}

struct sched_volume *sched_volumes_set(struct sched_volumes *volumes, const char *project, const char *name, const char *slot,
                                       Model__VolumeRecord *record) {
  struct sched_volume *volume = find_or_add(volumes, project, name);
  if (*slot) {
    set_slot(volume, slot, record);
  } else {
    pb_free(volume->itself);
    volume->itself = record;
  }
  return drop_if_empty(volumes, volume);
}

static void add_user(struct sched_volume *volume, struct sched_service *service) {
  for (size_t i = 0; i < service->volume_count; i++)
    if (service->volumes[i] == volume)
      return;

  ARRAY_PUSH(service->volumes, service->volume_count, service->volume_size) = volume;
  ARRAY_PUSH(volume->users, volume->user_count, volume->user_size) = service;
}

/* A directory's ID has a colon before its first slash, so it never equals a volume's. */
const struct sched_volume *sched_volumes_find_directory(const struct sched_volumes *volumes, const char *id) {
  return sched_map_get(&volumes->by_id, id);
}

static void add_directory_user(struct sched_volumes *volumes, struct sched_service *service, const Model__ServiceSpec *spec) {
  struct data_use use;
  for (size_t at = 0; data_directory_next(spec, &at, &use);) {
    AUTO_FREE char *id = use.id;
    struct sched_volume *directory = sched_map_get(&volumes->by_id, id);
    if (!directory) {
      directory = xcalloc(1, sizeof *directory);
      directory->id = TAKE(id);
      directory->is_data_directory = true;
      sched_map_put(&volumes->by_id, directory->id, directory);
    }
    add_user(directory, service);
  }
}

void sched_volumes_add_user(struct sched_volumes *volumes, struct sched_service *service, const Model__ServiceSpec *spec) {
  struct volume_use use;
  for (size_t at = 0; spec_next_volume(spec, &at, &use);)
    add_user(find_or_add(volumes, service->project, use.name), service);

  add_directory_user(volumes, service, spec);
  AUTO_PB Model__ServiceSpec *release = spec_release_job(spec);
  if (release)
    add_directory_user(volumes, service, release);
}

void sched_volumes_remove_user(struct sched_volumes *volumes, struct sched_service *service) {
  for (size_t i = 0; i < service->volume_count; i++) {
    struct sched_volume *volume = service->volumes[i];
    size_t at = 0;
    while (volume->users[at] != service)
      at++;
    memmove(volume->users + at, volume->users + at + 1, (--volume->user_count - at) * sizeof(struct sched_service *));
    drop_if_empty(volumes, volume);
  }
  free(service->volumes);
  service->volumes = NULL;
  service->volume_count = service->volume_size = 0;
}
