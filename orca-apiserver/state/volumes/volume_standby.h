/* Standby copies: which volumes get one together, where and when, and what a pass does to their records.
 *
 * A volume with `replicate` has two copies on its second node. A pass fills the spare one while the standby copy is only read; when it is whole and
 * on the disk, both change roles in one transaction, for all volumes of the set. A pass is no operation: it holds nothing, runs beside backups, and
 * is given up for a move or a restore. Threads: pure functions. */
#ifndef ORCA_APISERVER_VOLUMES_VOLUME_STANDBY_H
#define ORCA_APISERVER_VOLUMES_VOLUME_STANDBY_H

#include "orca-apiserver/state/volumes/volume_links.h"

struct standby_set { /* the volumes with `replicate` that services have together; borrowed from the cache */
  struct volume_links links;
  const Model__VolumeRecord *records[VOLUME_GROUP_MAX];
  size_t count;
  int64_t interval_ms; /* the shortest */
  bool hooks;          /* one of the services has a pre_hook */
};

int64_t volume_replicate_ms(const struct api_cache *cache, const Model__VolumeRecord *record); /* 0: it is to have no standby copy */
/* The set that has this volume. Its records are in the order of their names. -1: it is too large. */
int standby_set_find(const struct api_cache *cache, const Model__VolumeRecord *record, struct standby_set *ret, struct err *err);
bool standby_set_is_ready(const struct api_cache *cache, const struct standby_set *set); /* for a pass: all are ready, on one node that works */
const char *standby_set_mark(const struct standby_set *set, const char *node); /* of its spare copies there. NULL: they have none in common */

/* The node of the next pass: that of the last one, as long as it can be. */
int standby_choose_node(const struct api_cache *cache, const struct standby_set *set, int64_t now_ms, char out[64], struct err *err);
int64_t standby_due_ms(const struct standby_set *set, const char *node, int64_t now_ms); /* of the next pass to that node */

struct standby_result {
  const char *error; /* "": it has succeeded */
  bool no_room;
  int64_t moment_ms;
  uint64_t pause_ms, bytes;
  const char *mark;
};
void standby_begin_pass(struct volume_edit *edit, const struct standby_set *set, const char *id, const char *node);
void standby_end_pass(struct volume_edit *edit, const struct standby_set *set, const struct standby_result *result);

/* These change one opened record. */
void standby_give_up_pass(Model__VolumeRecord *record);                            /* if one runs; the next is due at once */
void standby_want(const struct volume_edit *edit, Model__VolumeRecord *record);    /* from now on, unless it was before */
void standby_discard(const struct volume_edit *edit, Model__VolumeRecord *record); /* both copies */
/* Call it when an operation has made another copy the current one. expires: as the copy that it has replaced. */
void standby_follow_switch(const struct volume_edit *edit, Model__VolumeRecord *record, bool same_content, bool expires);

/* The copy on the node whose files a transfer into `into` need not send again. NULL: there is none. */
const Model__VolumeCopy *standby_basis(const Model__VolumeRecord *record, const Model__VolumeCopy *into);

#define STANDBY_PROBLEM_MAX 800
/* Whether the volume lacks the standby copy that it is to have; `out` then says why. A volume that can't be reached has worse problems. */
bool standby_problem(const struct api_cache *cache, const Model__VolumeRecord *record, int64_t now_ms, char out[STANDBY_PROBLEM_MAX]);
const char *standby_age_text(int64_t ms, char out[24]); /* "45 s", "12 min", "3 h", "4 days"; returns out */

#endif
