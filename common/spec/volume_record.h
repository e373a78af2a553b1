/* What a record /volumes/… means, for the apiserver, which writes it, and the scheduler, which places by it. Threads: pure functions. */
#ifndef ORCA_COMMON_SPEC_VOLUME_RECORD_H
#define ORCA_COMMON_SPEC_VOLUME_RECORD_H

#include <stdbool.h>
#include <stddef.h>

#include "proto/model.pb-c.h"

#define VOLUME_NAME_MAX 65
#define VOLUME_ID_MAX 200   /* "PROJECT/NAME@SLOT" */
#define VOLUME_COPY_MAX 224 /* VolumeCopy.name */
#define VOLUME_TEXT 320

/* Something that a spec keeps data in, and that has a record: a named volume, or a writable path of the host. */
struct volume_use {
  char name[VOLUME_NAME_MAX];
  Model__VolumeStorage storage;
  const Model__Volume *volume; /* borrowed from the spec; NULL for a host path */
  const char *path;            /* likewise; NULL for a named volume */
};
/* Iterates over them: *at is 0 at first. A name comes twice if it is mounted twice. The host paths of a spec with placement.node are among them. */
bool spec_next_volume(const Model__ServiceSpec *spec, size_t *at, struct volume_use *ret);
/* Returns whether the mount, writable or not, is a host path whose content may differ between nodes. */
bool spec_mounts_node_data(const Model__Mount *mount);
const Model__HostPath *host_paths_find(const Model__HostPaths *paths, const char *path); /* accepts NULL; NULL: it is not listed */
/* ":srv:box" for /srv/box, which no named volume can be called. A path that is too long or has other letters gets a checksum. */
void volume_name_of_host_path(const char *path, char out[VOLUME_NAME_MAX]);
/* "db.var.lib.mysql" for the prefix "db" and the relative path var/lib/mysql. Different paths get different names, if necessary by a checksum. */
void volume_name_of_path(const char *prefix, const char *path, char name[VOLUME_NAME_MAX]);
/* Returns whether the name is that of a named volume or of a host path. */
bool volume_name_valid(const char *name);
/* The name itself; for a host path, the name of a volume that stands in for it, in Docker and in sandboxes. */
void volume_portable_name(const char *name, char out[VOLUME_NAME_MAX]);
/* The copy that stands for the host path itself in a volume task. No Docker volume has this name. */
#define VOLUME_HOST_COPY_PREFIX "-host-"
void volume_host_copy(char out[VOLUME_COPY_MAX], const char *project, const char *name);
/* Returns whether [service.backup] host_paths lists the host path with this name. spec may be NULL. */
bool spec_backs_up_host_path(const Model__ServiceSpec *spec, const char *name);
/* Returns whether host_paths may list this path. */
bool spec_can_back_up_host_path(const Model__ServiceSpec *spec, const char *path);
Model__VolumeStorage spec_volume_storage(const Model__Volume *volume);
const char *spec_volume_option(const Model__Volume *volume, const char *key); /* borrowed; "": it has none */
bool spec_uses_volume(const Model__ServiceSpec *spec, const char *name);      /* false for NULL */
bool spec_replicates(const Model__ServiceSpec *spec);                         /* one of its volumes has `replicate`; false for NULL */

/* "shop/data", or with the slot of a node or a member "shop/data@n2", "shop/data@2". */
void volume_id(char out[VOLUME_ID_MAX], const char *project, const char *name, const char *slot);
void volume_record_id(char out[VOLUME_ID_MAX], const Model__VolumeRecord *record);
/* The reverse. false: it is no such text. */
bool volume_id_parse(const char *id, char project[64], char name[VOLUME_NAME_MAX], char slot[64]);
/* The name that a volume's first copy gets, which is the only one that releases without records know: "shop.data". */
void volume_plain_copy(char out[VOLUME_COPY_MAX], const char *project, const char *name);
bool volume_copy_name_valid(const char *name);

/* All of these accept NULL. Results are borrowed from the record. */
bool volume_exists(const Model__VolumeRecord *record);                                    /* it is not removed */
const Model__VolumeCopy *volume_copy(const Model__VolumeRecord *record, uint32_t number); /* NULL: there is none */
const Model__VolumeCopy *volume_current(const Model__VolumeRecord *record);               /* NULL: no copy counts */
const Model__VolumeCopy *volume_standby(const Model__VolumeRecord *record);               /* NULL: it has no standby copy */
const Model__VolumeCopy *volume_spare(const Model__VolumeRecord *record);                 /* likewise */
const char *volume_home(const Model__VolumeRecord *record);                               /* the node of the current copy, or "" */
const Model__VolumeOperation *volume_replacement(const Model__VolumeRecord *record);      /* its operation, unless that only reads */
bool volume_stops_users(const Model__VolumeRecord *record);                               /* its operation needs the current copy for itself */
/* Returns the date by which old copies and backups are recommended. It is negative for a copy that may never have been completed. */
int64_t volume_old_copy_rank(const Model__VolumeCopy *copy);
/* Replication updates a member's outdated copy, and nodes do not list a driver's storage. */
bool volume_can_be_superseded(const Model__VolumeRecord *record);
/* Whether a recovery found that another node has used the volume. No instance may keep writing to it until the user has chosen its data. */
bool volume_is_superseded(const Model__VolumeRecord *record);
#define VOLUME_REASON_SUPERSEDED "its copy may be outdated, because another node has also used the volume" /* stored and compared */
bool volume_awaits_loader(const Model__VolumeRecord *record, const char *service); /* its restore wants a loading instance of this service */
/* Which record an instance on the node uses: that of the volume itself if its copy is there, else the node's slot. A per-node instance never uses
 * another node's volume. NULL: its volume does not exist yet. */
const Model__VolumeRecord *volume_for_node(const Model__VolumeRecord *itself, const Model__VolumeRecord *slot, const char *node, bool per_node);
/* The same for a member. slot: the record with its number. */
const Model__VolumeRecord *volume_for_member(const Model__VolumeRecord *itself, const Model__VolumeRecord *slot, uint32_t member);

const char *volume_state_name(Model__VolumeState state);
/* Why nothing starts on a volume that is not ready, with the command that helps: "volume shop/data is being moved to n2". */
void volume_why_not_ready(const Model__VolumeRecord *record, char out[VOLUME_TEXT]);
void volume_why_awaits_seed(const Model__VolumeRecord *record, char out[VOLUME_TEXT]); /* likewise */
/* As volume_why_not_ready(), for an instance (member 0: no member). Never advises emptying the volume of a database that has an archive. */
void volume_why_instance_waits(const Model__VolumeRecord *record, const Model__ServiceSpec *spec, uint32_t member, uint32_t replicas,
                               char out[VOLUME_TEXT]);
/* Why members can't use the volume PROJECT/NAME, which has data but no slots of members; or others, the reverse. */
void volume_why_other_kind(const char *id, bool for_members, char out[VOLUME_TEXT]);

#endif
