/* A cluster with shop/db, whose volume `data` is on n1, and a target /mnt. It was created at midnight, and is backed up at 3:00. */
#ifndef ORCA_TESTS_UNIT_APISERVER_BACKUP_WORLD_H
#define ORCA_TESTS_UNIT_APISERVER_BACKUP_WORLD_H

#include "tests/unit/apiserver/world.h"

#include "common/alloc.h"
#include "orca-apiserver/state/backups/backup_state.h"

#define HOUR INT64_C(3600000)
#define DAY (24 * HOUR)
#define MIDNIGHT (T0 / DAY * DAY)
#define REPOSITORY "1111111111111111111111111111111111111111111111111111111111111111"
#define OTHER_REPOSITORY "2222222222222222222222222222222222222222222222222222222222222222"

static inline void put_volume(struct world *w, const char *name, const char *slot, const char *node) {
  char id[VOLUME_ID_MAX], key[KEY_MAX], copy_name[VOLUME_COPY_MAX];
  Model__VolumeCopy copy = MODEL__VOLUME_COPY__INIT, *copies[] = {&copy};
  Model__VolumeRecord record = MODEL__VOLUME_RECORD__INIT;
  volume_plain_copy(copy_name, "shop", name);
  copy.name = copy_name;
  copy.node = TEXT(node);
  PB_SET(&copy, number, 1);
  record.project = TEXT("shop");
  record.name = TEXT(name);
  record.slot = *slot ? TEXT(slot) : NULL;
  record.copies = copies;
  record.n_copies = 1;
  PB_SET(&record, last_copy, 1);
  PB_SET(&record, state, MODEL__VOLUME_STATE__VOLUME_READY);
  volume_record_id(id, &record);
  key_named(key, KEY_VOLUMES, id);
  put(w, key, &record.base);
}

/* A machine of its own. copy: the one that it reports; NULL: none. */
static inline void put_node(struct world *w, const char *name, bool answers, const char *copy) {
  char key[KEY_MAX];
  Model__Node node = MODEL__NODE__INIT;
  Model__NodeStatus status = MODEL__NODE_STATUS__INIT;
  Model__NodeVolumes storage = MODEL__NODE_VOLUMES__INIT;
  Model__FoundCopy found = MODEL__FOUND_COPY__INIT, *copies[] = {&found};
  node.name = status.name = TEXT(name);
  PB_SET(&node, index, (uint32_t)(name[1] - '0'));
  found.name = TEXT(copy);
  PB_SET(&storage, listed, true);
  storage.copies = copies;
  storage.n_copies = copy != NULL;
  status.storage = &storage;
  PB_SET(&status, state, answers ? MODEL__NODE_STATE__NODE_READY : MODEL__NODE_STATE__NODE_UNREACHABLE);
  PB_SET(&status, docker_ok, true);
  key_named(key, KEY_NODES, name);
  put(w, key, &node.base);
  key_named(key, KEY_NODE_STATUS, name);
  put(w, key, &status.base);
}

static inline void put_storage(struct world *w, int64_t held_ms) {
  Model__StorageState state = MODEL__STORAGE_STATE__INIT;
  PB_SET(&state, recorded_ms, 1);
  PB_SET(&state, held_ms, held_ms);
  put(w, KEY_STORAGE, &state.base);
}

static inline struct world *backup_world(void) {
  struct world *w = world_new();
  char key[KEY_MAX];
  Model__BackupTarget target = MODEL__BACKUP_TARGET__INIT, *targets[] = {&target};
  Model__BackupPolicy policy = MODEL__BACKUP_POLICY__INIT;
  Model__ClusterSpec spec = MODEL__CLUSTER_SPEC__INIT;
  target.path = TEXT("/mnt");
  policy.targets = targets;
  policy.n_targets = 1;
  spec.backup = &policy;
  put(w, KEY_CLUSTER, &spec.base);
  Model__Volume volume = MODEL__VOLUME__INIT, *volumes[] = {&volume};
  Model__ServiceSpec service_spec = MODEL__SERVICE_SPEC__INIT;
  Model__Service service = MODEL__SERVICE__INIT;
  service.project = service_spec.project = TEXT("shop");
  service.name = service_spec.name = TEXT("db");
  volume.source = TEXT("data");
  service_spec.volumes = volumes;
  service_spec.n_volumes = 1;
  put_spec(w, 1, &service_spec);
  PB_SET(&service, revision, 1);
  PB_SET(&service, created_ms, MIDNIGHT);
  key_service(key, KEY_SERVICES, "shop", "db");
  put(w, key, &service.base);
  put_volume(w, "data", "", "n1");
  put_storage(w, 0);
  return w;
}

/* Made by the schedule on n1. snapshot: in REPOSITORY; NULL: it has none. */
static inline Model__Backup *new_backup(uint64_t number, int64_t at, const char *snapshot) {
  Model__Backup *b = pb_new(&model__backup__descriptor);
  b->project = xstrdup("shop");
  b->service = xstrdup("db");
  b->by = xstrdup(BACKUP_BY_SCHEDULE);
  b->node = xstrdup("n1");
  b->volumes = xcalloc(1, sizeof *b->volumes);
  b->volumes[b->n_volumes++] = xstrdup("data");
  PB_SET(b, number, number);
  PB_SET(b, requested_ms, at);
  PB_SET(b, ended_ms, at);
  if (!snapshot)
    return b;
  b->copies = xcalloc(1, sizeof *b->copies);
  b->copies[b->n_copies++] = pb_new(&model__backup_copy__descriptor);
  b->copies[0]->target = xstrdup("/mnt");
  b->copies[0]->snapshot = xstrdup(snapshot);
  b->copies[0]->repository = xstrdup(REPOSITORY);
  return b;
}

/* Frees it. */
static inline void put_backup(struct world *w, Model__Backup *b) {
  char key[KEY_MAX];
  backup_key(b, key);
  put(w, key, &b->base);
  pb_free(b);
}

static inline const Model__Backup *backup_number(const struct world *w, uint64_t number) {
  char key[KEY_MAX];
  key_numbered(key, KEY_BACKUPS, "shop", "db", number);
  return api_record_at(&w->api.cache, API_BACKUPS, key, NULL);
}

static inline void expect_committed(void *arg, bool succeeded, uint64_t revision, const struct err *err) {
  (void)arg;
  (void)revision;
  (void)err;
  assert_true(succeeded);
}

static inline void commit(struct world *w, struct storec_txn *txn) {
  world_commit(w, txn, expect_committed, NULL);
}

#endif
