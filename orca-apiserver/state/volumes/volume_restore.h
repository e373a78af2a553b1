/* Checks a request to restore volumes from a backup, and begins its operation. See volume_checks.h for the errors. Threads: pure functions. */
#ifndef ORCA_APISERVER_STATE_VOLUMES_VOLUME_RESTORE_H
#define ORCA_APISERVER_STATE_VOLUMES_VOLUME_RESTORE_H

#include "orca-apiserver/state/volumes/volume_operation.h"

struct volume_restore {
  const char *id; /* of the operation; never used before */
  const char *backup;
  int64_t backup_ms; /* see VolumeOperation */
  const char *project, *slot;
  const char *const *names; /* the volumes that get the backup's content; those that don't exist are created */
  size_t count;
  const char *node;                       /* "": where the volumes are, or, if that node is gone, one that their users may run on */
  const char *loader;                     /* the service whose restore_hook runs; "": none */
  const char *emptied;                    /* a volume of the loader whose new copy starts empty; may be NULL */
  const char *skipped;                    /* a volume in the backup that gets its data from the dump instead; may be NULL */
  bool stop;                              /* false: it is refused while an instance uses one of the volumes */
  bool by_recovery;                       /* see VolumeOperation */
  const char *unloaded[VOLUME_GROUP_MAX]; /* targets of a load that a recovery skips: they become placeholders that await a choice */
  size_t unloaded_count;
  /* Selects the linked lost volumes that become placeholders: see missing_data.h. May be NULL. */
  bool (*awaits_restore)(const struct api_cache *cache, const Model__VolumeRecord *record);
};
/* In the phase FILL, each named volume has operation.fill = FILL_BACKUP, and operation.copy is the copy to fill, on operation.node.
 * Further volumes join the operation: those of the same users that are not reachable start empty on that node, and the loader's others are cloned. */
int volume_begin_restore(struct volume_edit *edit, const struct volume_restore *request, struct err *err);

#endif
