/* The apiserver's copy of the store's records: typed, sorted, read without copying.
 *
 * store_link.c feeds it keys and values in the order of the store's revisions; all responses are read from it. Pointers are valid until the loop's
 * next callback; copy what you keep longer. A value that can't be decoded is refused and counted, and the key keeps its old value. Threads: the
 * loop's. */
#ifndef ORCA_APISERVER_CACHE_H
#define ORCA_APISERVER_CACHE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/err.h"
#include "common/spec/ids.h"
#include "orca-apiserver/state/smap.h"
#include "orca-apiserver/state/store_voters.h"
#include "proto/model.pb-c.h"

/* kind, prefix, message (of what is kept unpacked), how it is kept */
#define API_KINDS(X)                                                                                                                                 \
  X(API_CLUSTER, KEY_CLUSTER, model__cluster_spec__descriptor, API_KEEP_MESSAGE)                                                                     \
  X(API_WANTED, KEY_WANTED, model__wanted__descriptor, API_KEEP_MESSAGE)                                                                             \
  X(API_USERS_CHANGED, KEY_USERS_CHANGED, model__wanted__descriptor, API_KEEP_MESSAGE)                                                               \
  X(API_SERVICES, KEY_SERVICES, model__service__descriptor, API_KEEP_MESSAGE)                                                                        \
  X(API_REVISIONS, KEY_REVISIONS, model__revision__descriptor, API_KEEP_MESSAGE)                                                                     \
  X(API_REVISION_STATUS, KEY_REVISION_STATUS, model__revision_status__descriptor, API_KEEP_MESSAGE)                                                  \
  X(API_INSTANCES, KEY_INSTANCES, model__instance__descriptor, API_KEEP_MESSAGE)                                                                     \
  X(API_INSTANCE_STATUS, KEY_INSTANCE_STATUS, model__instance_status__descriptor, API_KEEP_MESSAGE)                                                  \
  X(API_ROLLOUTS, KEY_ROLLOUTS, model__rollout__descriptor, API_KEEP_MESSAGE)                                                                        \
  X(API_JOBS, KEY_JOBS, model__job__descriptor, API_KEEP_MESSAGE)                                                                                    \
  X(API_JOB_STATE, KEY_JOB_STATE, model__job_state__descriptor, API_KEEP_MESSAGE)                                                                    \
  X(API_JOB_RUNS, KEY_JOB_RUNS, model__job_run__descriptor, API_KEEP_MESSAGE)                                                                        \
  X(API_NODES, KEY_NODES, model__node__descriptor, API_KEEP_MESSAGE)                                                                                 \
  X(API_WITNESSES, KEY_WITNESSES, model__witness__descriptor, API_KEEP_MESSAGE)                                                                      \
  X(API_MASTERS, KEY_MASTERS, model__master__descriptor, API_KEEP_MESSAGE)                                                                           \
  X(API_NODE_LINKS, KEY_NODE_LINKS, model__node_link__descriptor, API_KEEP_MESSAGE)                                                                  \
  X(API_NETWORKS, KEY_NETWORKS, model__network__descriptor, API_KEEP_MESSAGE)                                                                        \
  X(API_ADDRESSES, KEY_ADDRESSES, model__service_address__descriptor, API_KEEP_MESSAGE)                                                              \
  X(API_ADDRESS_POOL, KEY_ADDRESS_POOL, model__address_pool__descriptor, API_KEEP_MESSAGE)                                                           \
  X(API_NODE_STATUS, KEY_NODE_STATUS, model__node_status__descriptor, API_KEEP_MESSAGE)                                                              \
  X(API_TOKENS, KEY_TOKENS, model__token__descriptor, API_KEEP_MESSAGE)                                                                              \
  X(API_SECRETS, KEY_SECRETS, model__secret__descriptor, API_KEEP_MESSAGE)                                                                           \
  X(API_CERTIFICATES, KEY_CERTIFICATES, model__certificate__descriptor, API_KEEP_MESSAGE)                                                            \
  X(API_WEBHOOKS, KEY_WEBHOOKS, model__webhook__descriptor, API_KEEP_MESSAGE)                                                                        \
  X(API_DEPLOYS, KEY_DEPLOYS, model__deploy__descriptor, API_KEEP_MESSAGE)                                                                           \
  X(API_HANDOVERS, KEY_HANDOVERS, model__handovers__descriptor, API_KEEP_MESSAGE)                                                                    \
  X(API_REMOVED, KEY_REMOVED, model__removed__descriptor, API_KEEP_MESSAGE)                                                                          \
  X(API_ALERTS, KEY_ALERTS, model__alert__descriptor, API_KEEP_MESSAGE)                                                                              \
  X(API_NOTICES, KEY_NOTICES, model__notice_queue__descriptor, API_KEEP_MESSAGE)                                                                     \
  X(API_HEARTBEAT, KEY_HEARTBEAT, model__heartbeat__descriptor, API_KEEP_MESSAGE)                                                                    \
  X(API_QUEUES, KEY_QUEUES, model__queue_message__descriptor, API_KEEP_MESSAGE)                                                                      \
  X(API_TRIGGERS, KEY_TRIGGERS, model__trigger_state__descriptor, API_KEEP_MESSAGE)                                                                  \
  X(API_VOLUMES, KEY_VOLUMES, model__volume_record__descriptor, API_KEEP_MESSAGE)                                                                    \
  X(API_STORAGE, KEY_STORAGE, model__storage_state__descriptor, API_KEEP_MESSAGE)                                                                    \
  X(API_BACKUPS, KEY_BACKUPS, model__backup__descriptor, API_KEEP_MESSAGE)                                                                           \
  X(API_BACKUP_TARGETS, KEY_BACKUP_TARGETS, model__known_target__descriptor, API_KEEP_MESSAGE)                                                       \
  X(API_BACKUP_SCAN, KEY_BACKUP_SCAN, model__backup_scan__descriptor, API_KEEP_MESSAGE)                                                              \
  X(API_BUILDS, KEY_BUILDS, model__build__descriptor, API_KEEP_MESSAGE)                                                                              \
  X(API_IMAGES, KEY_IMAGES, model__pushed_image__descriptor, API_KEEP_MESSAGE)                                                                       \
  X(API_IMAGE_COPIES, KEY_IMAGE_COPIES, model__image_copies__descriptor, API_KEEP_MESSAGE)                                                           \
  X(API_OPERATIONS, KEY_OPERATIONS, model__operation__descriptor, API_KEEP_MESSAGE)                                                                  \
  X(API_COMMANDS, KEY_COMMANDS, model__command_run__descriptor, API_KEEP_MESSAGE)                                                                    \
  X(API_CHECKPOINTS, KEY_CHECKPOINTS, model__checkpoint__descriptor, API_KEEP_MESSAGE)                                                               \
  X(API_PROJECTS, KEY_PROJECTS, model__project__descriptor, API_KEEP_MESSAGE)                                                                        \
  X(API_PREVIEWS, KEY_PREVIEWS, model__preview__descriptor, API_KEEP_MESSAGE)                                                                        \
  X(API_REPOSITORIES, KEY_REPOSITORIES, model__repository_link__descriptor, API_KEEP_MESSAGE)                                                        \
  X(API_GIT, KEY_GIT, model__git_state__descriptor, API_KEEP_MESSAGE)                                                                                \
  X(API_REGISTRIES, KEY_REGISTRIES, model__registry__descriptor, API_KEEP_MESSAGE)                                                                   \
  X(API_AUDIT, KEY_AUDIT, model__audit_entry__descriptor, API_KEEP_BYTES)                                                                            \
  X(API_LEADER, KEY_SCHEDULER_LEADER, model__leader__descriptor, API_KEEP_MESSAGE)                                                                   \
  X(API_HISTORY_APISERVER, KEY_HISTORY_APISERVER, model__event__descriptor, API_KEEP_BYTES)                                                          \
  X(API_HISTORY_SCHEDULER, KEY_HISTORY_SCHEDULER, model__event__descriptor, API_KEEP_BYTES)                                                          \
  X(API_FILES, KEY_FILES, model__file__descriptor, API_KEEP_KEY)

enum api_kind {
#define X(kind, prefix, desc, keep) kind,
  API_KINDS(X)
#undef X
      API_KIND_COUNT
};

/* Records when this process saw an instance's last exit or change of readiness. Status timestamps come from another node's clock. */
struct api_observation {
  int64_t monotonic_ms;
  bool is_first; /* the change may have happened before this process started */
};

struct api_object {
  uint64_t mod;                    /* mod_revision */
  ProtobufCMessage *msg;           /* NULL for history and files */
  struct api_observation observed; /* of an instance status */
  size_t size;                     /* of the value as it is stored */
  size_t len;                      /* length of `bytes`: history stays encoded, since it is large and seldom read */
  uint8_t bytes[];
};

struct api_cache_ops {
  /* Called after each change of the cache. old or now is NULL when there is none; both are NULL for kinds that are kept encoded. */
  void (*changed)(void *arg, enum api_kind kind, const char *key, const ProtobufCMessage *old, const ProtobufCMessage *now);
};
struct api_cache {
  struct api_smap tables[API_KIND_COUNT];  /* key → struct api_object */
  struct api_smap indexes[API_KIND_COUNT]; /* text → a struct api_smap like the table: see api_cache_with() */
  uint64_t revision;                       /* the cache contains all changes up to this revision */
  uint64_t latest;                         /* the revision of the newest change: `revision`, or greater while the changes of one are made */
  uint64_t refused;                        /* values that could not be decoded */
  int64_t monotonic_ms;                    /* the owner sets it before each api_cache_put() */
  struct store_voters voters;              /* polled, not stored */
  const struct api_cache_ops *ops;         /* may be NULL */
  void *arg;
};

void api_cache_fini(struct api_cache *cache);
const char *api_kind_prefix(enum api_kind kind);
int api_cache_put(struct api_cache *cache, const char *key, const uint8_t *value, size_t len, uint64_t mod, struct err *err);
void api_cache_del(struct api_cache *cache, const char *key);
int api_cache_put_message(struct api_cache *cache, const char *key, const ProtobufCMessage *msg, uint64_t mod, struct err *err);

/* ---- reading: NULL when there is none; mod (may be NULL) gets 0 then ---- */

const struct api_object *api_cache_object(const struct api_cache *cache, enum api_kind kind, const char *key);
const Model__ClusterSpec *api_cache_cluster(const struct api_cache *cache, uint64_t *mod);
const Model__Service *api_cache_service(const struct api_cache *cache, const char *project, const char *name, uint64_t *mod);
const Model__Job *api_cache_job(const struct api_cache *cache, const char *project, const char *name, uint64_t *mod);
const Model__JobState *api_cache_job_state(const struct api_cache *cache, const char *project, const char *name);
const Model__Revision *api_cache_revision(const struct api_cache *cache, const char *project, const char *name, uint64_t number);
const Model__RevisionStatus *api_cache_revision_status(const struct api_cache *cache, const char *project, const char *name, uint64_t number);
const Model__Rollout *api_cache_rollout(const struct api_cache *cache, const char *project, const char *name);
const Model__Instance *api_cache_instance(const struct api_cache *cache, const char *project, const char *name, uint64_t number);
/* NULL also when the status is from another node or epoch. */
const Model__InstanceStatus *api_cache_instance_status(const struct api_cache *cache, const Model__Instance *instance);
const Model__InstanceStatus *api_status_of_instance(const Model__InstanceStatus *status, const Model__Instance *instance);
/* Returns when this process saw the instance's last exit or change of readiness. The instance must have a status. */
struct api_observation api_cache_observation(const struct api_cache *cache, const Model__Instance *instance);
const Model__Node *api_cache_node(const struct api_cache *cache, const char *name, uint64_t *mod);
const Model__NodeStatus *api_cache_node_status(const struct api_cache *cache, const char *name);

/* All objects of a service, sorted by number: values are struct api_object. */
const struct api_smap_entry *api_cache_of_service(const struct api_cache *cache, enum api_kind kind, const char *project, const char *name,
                                                  size_t *count);
/* The same, to walk several kinds at once; the key after the prefix is the number in ten digits. */
struct api_smap_walk api_cache_walk(const struct api_cache *cache, enum api_kind kind, const char *project, const char *name);
const struct api_smap_entry *api_cache_all(const struct api_cache *cache, enum api_kind kind, size_t *count);
/* The part of a table with the instances or their statuses on this node, or with the nodes that have this address. Never NULL. */
const struct api_smap *api_cache_with(const struct api_cache *cache, enum api_kind kind, const char *text);
#define API_MSG(entry, type) ((const type *)(const void *)((const struct api_object *)(entry)->value)->msg)

#endif
