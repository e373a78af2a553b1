/* What is backed up: the volumes of a service or a job, in one part for each slot. Most have only the part "", a per-node service has one for each
 * node, and one with members for each of them. A part is on one node, and has backups of its own. Results are borrowed from the cache. Threads: pure
 * functions of the cache. */
#ifndef ORCA_APISERVER_BACKUP_BACKUP_PARTS_H
#define ORCA_APISERVER_BACKUP_BACKUP_PARTS_H

#include "orca-apiserver/state/volumes/volume_lookup.h"

#define BACKUP_VOLUMES_MAX 64u

struct backup_subject {
  const char *project, *name;
  const Model__Service *service; /* NULL: it is a job */
  const Model__ServiceSpec *spec;
  int64_t created_ms;
};
/* false: there is no such service or job; *ret then has only the names. */
bool backup_subject_find(const struct api_cache *cache, const char *project, const char *name, struct backup_subject *ret);

/* Iterates over the services, then the jobs, that have named volumes or back themselves up, and are of no preview. */
struct backup_subjects {
  const struct api_cache *cache;
  struct api_records services, jobs;
};
struct backup_subjects backup_subjects(const struct api_cache *cache);
bool backup_next_subject(struct backup_subjects *all, struct backup_subject *ret);
bool backup_is_by_command(const Model__ServiceSpec *spec); /* false for NULL. Such a service has one part, without volumes */
bool backup_is_of_preview(const struct api_cache *cache, const char *project);

/* Whether the subject's backups contain this volume of its spec. A job's leave out what a service has: that one's rules apply to it. */
bool backup_includes(const struct api_cache *cache, const struct backup_subject *subject, const char *volume);

struct backup_part {
  const char *slot;
  const Model__VolumeRecord *volumes[BACKUP_VOLUMES_MAX];
  size_t count;
  size_t next_node;             /* of the iteration */
  uint32_t member;              /* 0: it is no member's */
  char number[MEMBER_SLOT_MAX]; /* of a member: `slot` points here */
};
/* Iterates over the parts that have an existing volume; *part is all zeroes at first. */
bool backup_next_part(const struct api_cache *cache, const struct backup_subject *subject, struct backup_part *part);

/* The node on which the subject's backup reads the volume. "": none is known. */
const char *backup_volume_node(const struct api_cache *cache, const struct backup_subject *subject, const Model__VolumeRecord *volume);
/* An instance of the service that is to run on the node, and is no loader; or only a loader. NULL: there is none. */
const Model__Instance *backup_instance_on(const struct api_cache *cache, const char *project, const char *service, const char *node, bool loader);
/* The instance in which a service's command runs now: the holder of the role with its name if it has that role, else the one that has been ready
 * for the longest time. NULL: there is none. */
const Model__Instance *backup_command_instance(const struct api_cache *cache, const struct backup_subject *subject);

#endif
