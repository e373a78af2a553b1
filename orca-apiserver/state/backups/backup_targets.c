#include "orca-apiserver/state/backups/backup_targets.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "orca-apiserver/state/backups/backup_state.h"

#define WITNESSES_MAX 4u
#define HASH_BYTES 8u

void backup_target_name(const Model__BackupTarget *target, char out[BACKUP_TARGET_MAX]) {
  if (PB_GET(target, type, 0) == MODEL__BACKUP_TARGET_TYPE__BACKUP_S3)
    snprintf(out, BACKUP_TARGET_MAX, "%.256s/%.256s", PB_STR(target->endpoint), PB_STR(target->bucket));
  else
    snprintf(out, BACKUP_TARGET_MAX, "%s", PB_STR(target->path));
}

bool backup_target_is_folder(const char *name) {
  return *name == '/';
}

/* ---- reading ---- */

static void hash_of(const char *name, char out[2 * HASH_BYTES + 1]) {
  uint8_t digest[32];
  crypto_sha256(name, strlen(name), digest);
  crypto_hex(digest, HASH_BYTES, out);
}

static const Model__KnownTarget *known_target(const struct api_cache *cache, const char *name, uint64_t *mod) {
  char hash[2 * HASH_BYTES + 1];
  hash_of(name, hash);
  return api_record(cache, API_BACKUP_TARGETS, hash, mod);
}

static Model__TargetPlace *place_of(const Model__KnownTarget *t, const char *node) {
  for (size_t i = 0; t && i < t->n_places; i++)
    if (!backup_target_is_folder(PB_STR(t->target)) || strcmp(PB_STR(t->places[i]->node), node) == 0)
      return t->places[i];
  return NULL;
}

static Model__KnownRepository *repository_at(const Model__TargetPlace *place, const char *path) {
  for (size_t i = 0; place && i < place->n_repositories; i++)
    if (strcmp(PB_STR(place->repositories[i]->path), path) == 0)
      return place->repositories[i];
  return NULL;
}

static bool has_id(const Model__TargetPlace *place, const char *id) {
  for (size_t i = 0; place && *id && i < place->n_repositories; i++)
    if (strcmp(PB_STR(place->repositories[i]->id), id) == 0)
      return true;
  return false;
}

static bool have_same_repository(const Model__TargetPlace *a, const Model__TargetPlace *b) {
  for (size_t i = 0; !a->separate && !b->separate && i < a->n_repositories; i++)
    if (has_id(b, PB_STR(a->repositories[i]->id)))
      return true;
  return false;
}

static bool is_shared(const Model__KnownTarget *t) {
  for (size_t i = 0; i < t->n_places; i++)
    for (size_t k = 0; k < i; k++)
      if (have_same_repository(t->places[i], t->places[k]))
        return true;
  return false;
}

static void expect_as_in(const Model__TargetPlace *place, const char *path, Node__BackupRepository *r) {
  const Model__KnownRepository *known = repository_at(place, path);
  if (known && !r->expected) {
    PB_SET(r, expected, true);
    r->id = xstrdup(known->id);
  }
  for (size_t i = place->n_repositories; i-- > 0 && r->n_witnesses < WITNESSES_MAX;)
    if (place->repositories[i] != known && !names_contain(r->witnesses, r->n_witnesses, PB_STR(place->repositories[i]->path)))
      r->witnesses[r->n_witnesses++] = xstrdup(PB_STR(place->repositories[i]->path));
}

void backup_target_expect(const struct api_cache *cache, const char *node, const char *path, Node__BackupRepository *r) {
  const Model__KnownTarget *t = known_target(cache, r->target, NULL);
  const Model__TargetPlace *own = place_of(t, node);
  if (!t)
    return;
  bool shared = is_shared(t), separate = own && own->separate, first = !own || !own->n_repositories;
  r->witnesses = xcalloc(WITNESSES_MAX, sizeof *r->witnesses);
  PB_SET(r, needs_mount, !first && own->mounted);
  if (own)
    expect_as_in(own, path, r);
  for (size_t i = 0; i < t->n_places; i++) {
    const Model__TargetPlace *other = t->places[i];
    bool related = !separate && !other->separate;
    if (other == own)
      continue;
    if (related && (shared || nodes_may_share_docker(cache, node, PB_STR(other->node))))
      expect_as_in(other, path, r);
    else
      PB_SET(r, declare_for_node, true);
    r->needs_mount |= related && first && other->mounted;
  }
}

bool backup_folder_is_known(const struct api_cache *cache, const char *node, const char *path) {
  struct api_records all = api_records(cache, API_BACKUP_TARGETS);
  for (const Model__KnownTarget *t; (t = api_next(&all));)
    if (backup_target_is_folder(PB_STR(t->target)) && repository_at(place_of(t, node), path))
      return true;
  return false;
}

/* ---- changing ---- */

static Model__KnownTarget *open_target(const struct api_cache *cache, const char *name) {
  Model__KnownTarget *t = api_copy_or_new(known_target(cache, name, NULL), &model__known_target__descriptor);
  api_set_text(&t->target, name);
  return t;
}

/* Frees the record. */
static void put_target(const struct api_cache *cache, Model__KnownTarget *t, struct storec_txn *txn) {
  char hash[2 * HASH_BYTES + 1];
  uint64_t mod;
  const Model__KnownTarget *stored = known_target(cache, t->target, &mod);
  hash_of(t->target, hash);
  if (!stored || !pb_equal(&stored->base, &t->base))
    api_put(txn, API_BACKUP_TARGETS, hash, mod, &t->base);
  pb_free(t);
}

static Model__TargetPlace *open_place(Model__KnownTarget *t, const char *node) {
  Model__TargetPlace *place = place_of(t, node);
  if (place)
    return place;
  t->places = xreallocarray(t->places, t->n_places + 1, sizeof *t->places);
  place = t->places[t->n_places++] = pb_new(&model__target_place__descriptor);
  place->node = backup_target_is_folder(t->target) ? xstrdup(node) : NULL;
  return place;
}

static Model__KnownRepository *open_repository(Model__TargetPlace *place, const char *path) {
  Model__KnownRepository *known = repository_at(place, path);
  if (known)
    return known;
  place->repositories = xreallocarray(place->repositories, place->n_repositories + 1, sizeof *place->repositories);
  known = place->repositories[place->n_repositories++] = pb_new(&model__known_repository__descriptor);
  known->path = xstrdup(path);
  return known;
}

void backup_target_learn(const struct api_cache *cache, const char *node, const char *path, const Node__RepositoryState *opened,
                         struct storec_txn *txn) {
  Model__KnownTarget *t = open_target(cache, opened->target);
  Model__TargetPlace *place = open_place(t, node);
  Model__KnownRepository *known = open_repository(place, path);
  if (!known->id)
    known->id = xstrdup(opened->id);
  if (strcmp(known->id, opened->id) == 0)
    PB_SET(place, mounted, opened->mounted);
  put_target(cache, t, txn);
}

void backup_targets_adopt(const struct api_cache *cache, const char *cluster_path, struct storec_txn *txn) {
  struct api_smap targets = {0};
  struct api_records all = api_records(cache, API_BACKUPS);
  for (const Model__Backup *b; (b = api_next(&all));) {
    char own[BACKUP_PATH_MAX];
    snprintf(own, sizeof own, "%.63s/%.63s", PB_STR(b->project), PB_STR(b->service));
    const char *path = backup_is_cluster(b) ? cluster_path : own;
    for (size_t i = 0; *path && i < b->n_copies; i++) {
      const Model__BackupCopy *copy = b->copies[i];
      if (!backup_copy_is_usable(copy) || copy->repository || !copy->target)
        continue;
      void **t = api_smap_slot(&targets, copy->target);
      *t = *t ? *t : open_target(cache, copy->target);
      open_repository(open_place(*t, PB_STR(b->node)), path);
    }
  }
  for (size_t i = 0; i < targets.count; i++)
    put_target(cache, targets.list[i].value, txn);
  api_smap_clear(&targets, NULL);
}

/* place NULL: in any. */
static size_t lose_copies(const struct api_cache *cache, const char *name, const Model__TargetPlace *place, struct storec_txn *txn) {
  struct api_records all = api_records(cache, API_BACKUPS);
  size_t count = 0;
  for (const Model__Backup *b; (b = api_next(&all));)
    for (size_t i = 0; i < b->n_copies; i++) {
      const Model__BackupCopy *copy = b->copies[i];
      if (!backup_copy_is_usable(copy) || strcmp(PB_STR(copy->target), name) != 0 ||
          (place && !(copy->repository ? has_id(place, copy->repository) : strcmp(PB_STR(b->node), PB_STR(place->node)) == 0)))
        continue;
      Model__Backup *record = api_copy_or_new(b, &model__backup__descriptor);
      PB_SET(record->copies[i], lost, true);
      api_put_at(txn, all.key, all.mod, &record->base);
      pb_free(record);
      count++;
    }
  return count;
}

size_t backup_target_declare_new(const struct api_cache *cache, const char *name, const char *node, struct storec_txn *txn) {
  Model__KnownTarget *t = open_target(cache, name);
  Model__TargetPlace *place = *node ? open_place(t, node) : NULL;
  size_t lost = lose_copies(cache, name, place, txn);
  if (place) {
    while (place->n_repositories)
      pb_free(place->repositories[--place->n_repositories]);
    PB_SET(place, mounted, false);
    PB_SET(place, separate, true);
  }
  while (!place && t->n_places)
    pb_free(t->places[--t->n_places]);
  put_target(cache, t, txn);
  return lost;
}
