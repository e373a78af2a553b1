/* The scheduler's copy of the records of volumes, by name, with the services and jobs that name them. Part of sched_state. Threads: none. */
#ifndef ORCA_SCHEDULER_SCHED_VOLUMES_H
#define ORCA_SCHEDULER_SCHED_VOLUMES_H

#include "common/spec/volume_record.h"
#include "orca-scheduler/map/sched_map.h"

struct sched_service;

struct sched_volume {
  char *id;                    /* PROJECT/NAME */
  Model__VolumeRecord *itself; /* NULL: it has no record */
  Model__VolumeRecord **slots;
  size_t slot_count, slot_size;
  struct sched_service **users; /* one of their revisions names it, or did */
  size_t user_count, user_size;
  bool is_data_directory; /* not a volume: `id` is that of a database's data directory, and the entry has only users */
};

struct sched_volumes {
  struct sched_map by_id;
  bool recorded, held; /* StorageState */
};

void sched_volumes_fini(struct sched_volumes *volumes);
struct sched_volume *sched_volumes_find(const struct sched_volumes *volumes, const char *project, const char *name); /* NULL: unknown */
const Model__VolumeRecord *sched_volume_slot(const struct sched_volume *volume, const char *slot);                   /* NULL: there is none */
const Model__VolumeRecord *sched_volume_of_member(const struct sched_volume *volume, uint32_t member);               /* NULL: it does not exist yet */
const struct sched_volume *sched_volumes_find_directory(const struct sched_volumes *volumes, const char *id);        /* NULL: it has no users */
/* Takes record; NULL: it was deleted. Returns the volume, or NULL if nothing is left of it. */
struct sched_volume *sched_volumes_set(struct sched_volumes *volumes, const char *project, const char *name, const char *slot,
                                       Model__VolumeRecord *record);
/* Also lists the service as a user of the data directories of its containers and its release command. */
void sched_volumes_add_user(struct sched_volumes *volumes, struct sched_service *service, const Model__ServiceSpec *spec);
void sched_volumes_remove_user(struct sched_volumes *volumes, struct sched_service *service);

#endif
