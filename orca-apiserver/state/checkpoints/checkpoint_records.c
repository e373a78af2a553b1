#include "orca-apiserver/state/checkpoints/checkpoint_records.h"

#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "common/spec/rollout/checkpoint_gate.h"
#include "common/spec/volume_record.h"
#include "orca-apiserver/state/route_claims.h"

#define ID_BYTES 4

Model__Checkpoint *checkpoint_new(struct record_writer *writer, const char *project) {
  char id[2 * ID_BYTES + 1];
  do {
    const uint64_t seed[] = {(uint64_t)writer_now_ms(writer), writer->cache->revision, writer->event_seq++};
    uint8_t hash[32];
    crypto_sha256(seed, sizeof seed, hash);
    crypto_hex(hash, ID_BYTES, id);
  } while (checkpoint_get(writer->cache, project, id));

  uint64_t last = 0;
  struct api_records all = api_records_of_project(writer->cache, API_CHECKPOINTS, project);
  for (const Model__Checkpoint *other; (other = api_next(&all));)
    last = other->order > last ? other->order : last;

  Model__Checkpoint *checkpoint = pb_new(&model__checkpoint__descriptor);
  checkpoint->project = xstrdup(project);
  checkpoint->id = xstrdup(id);
  checkpoint->snapshot = xasprintf("checkpoint-%s", id);
  PB_SET(checkpoint, order, last + 1);
  PB_SET(checkpoint, created_ms, writer_now_ms(writer));
  return checkpoint;
}

static void write_record(const struct api_cache *cache, const Model__Checkpoint *checkpoint, const ProtobufCMessage *value, struct storec_txn *txn) {
  char key[KEY_MAX];
  uint64_t mod;
  key_service(key, KEY_CHECKPOINTS, checkpoint->project, checkpoint->id);
  api_record_at(cache, API_CHECKPOINTS, key, &mod);
  api_put_at(txn, key, mod, value);
}

void checkpoint_put(const struct api_cache *cache, const Model__Checkpoint *checkpoint, struct storec_txn *txn) {
  write_record(cache, checkpoint, &checkpoint->base, txn);
}

void checkpoint_delete(const struct api_cache *cache, const Model__Checkpoint *checkpoint, struct storec_txn *txn) {
  write_record(cache, checkpoint, NULL, txn);
}

const Model__Checkpoint *checkpoint_get(const struct api_cache *cache, const char *project, const char *id) {
  struct api_records all = api_records_of_project(cache, API_CHECKPOINTS, project);
  for (const Model__Checkpoint *checkpoint; id && (checkpoint = api_next(&all));)
    if (strcmp(checkpoint->id, id) == 0)
      return checkpoint;
  return NULL;
}

enum checkpoint_kind checkpoint_kind(const Model__Checkpoint *checkpoint) {
  if (checkpoint->restored)
    return CHECKPOINT_UNDO;
  return checkpoint->follows ? CHECKPOINT_RETRY : CHECKPOINT_DEPLOY;
}

int64_t checkpoint_expires_ms(const Model__Checkpoint *checkpoint) {
  return checkpoint->created_ms + CHECKPOINT_KEPT_DAYS * INT64_C(86400000);
}

/* An undeleted service has its former creation time, but not its former revisions. */
static bool still_exists(const struct api_cache *cache, const char *project, const Model__CheckpointMember *member) {
  if (member->revision && !api_spec(cache, project, member->name, member->revision))
    return false;

  const Model__Job *job = api_cache_job(cache, project, member->name, NULL);
  if (member->job)
    return job && job->created_ms == member->created_ms;

  const Model__Service *service = api_cache_service(cache, project, member->name, NULL);
  return service && service->created_ms == member->created_ms;
}

const Model__CheckpointMember *checkpoint_member(const struct api_cache *cache, const Model__Checkpoint *checkpoint, const char *name) {
  for (size_t i = 0; i < checkpoint->n_members; i++)
    if (strcmp(checkpoint->members[i]->name, name) == 0 && still_exists(cache, checkpoint->project, checkpoint->members[i]))
      return checkpoint->members[i];
  return NULL;
}

bool checkpoint_passes_to(const struct api_cache *cache, const Model__Checkpoint *checkpoint, const Model__Service *service) {
  const Model__ServiceSpec *spec = api_service_spec(cache, service);
  if (!spec)
    return false;

  for (size_t i = 0; i < checkpoint->n_members; i++)
    if (strcmp(checkpoint->members[i]->name, service->name) == 0)
      return false;

  for (size_t i = 0; i < checkpoint->n_volumes; i++)
    if (spec_uses_volume(spec, checkpoint->volumes[i]))
      return true;
  return false;
}

const Model__Checkpoint *checkpoint_latest(const struct api_cache *cache, const char *project, const char *name) {
  const Model__Checkpoint *own = NULL, *shared = NULL;
  struct api_records all = api_records_of_project(cache, API_CHECKPOINTS, project);
  for (const Model__Checkpoint *checkpoint; (checkpoint = api_next(&all));) {
    const Model__CheckpointMember *member = checkpoint_member(cache, checkpoint, name);
    if (!member || !checkpoint->complete || checkpoint_kind(checkpoint) == CHECKPOINT_UNDO)
      continue;

    const Model__Checkpoint **latest = member->owner || member->target ? &own : &shared;
    if (!*latest || checkpoint->order > (*latest)->order)
      *latest = checkpoint;
  }
  return own ? own : shared;
}

const Model__Operation *checkpoint_user(const struct api_cache *cache, const Model__Checkpoint *checkpoint) {
  struct api_records all = api_records(cache, API_OPERATIONS);
  for (const Model__Operation *operation; (operation = api_next(&all));) {
    const Model__DataRollbackWork *work = operation->ended_ms ? NULL : operation->data_rollback;
    if (!work || !names_contain(operation->projects, operation->n_projects, checkpoint->project))
      continue;
    if (strcmp(work->checkpoint, checkpoint->id) == 0 || strcmp(PB_STR(work->undo), checkpoint->id) == 0)
      return operation;
  }
  return NULL;
}

/* ---- retention ---- */

/* A rollback can require such a deploy first, which must not displace the checkpoint to restore. */
static bool recreates_service(const struct api_cache *cache, const Model__Checkpoint *checkpoint) {
  char id[SERVICE_ID_MAX];
  for (size_t i = 0; i < checkpoint->n_members; i++) {
    const Model__CheckpointMember *member = checkpoint->members[i];
    if (!member->revision && member->target && api_record(cache, API_REMOVED, service_id(id, checkpoint->project, member->name), NULL))
      return true;
  }
  return false;
}

static bool is_kept_for(const struct api_cache *cache, const Model__Checkpoint *checkpoint, const char *owner) {
  enum checkpoint_kind kind = checkpoint_kind(checkpoint);
  if (kind == CHECKPOINT_UNDO)
    return true;

  unsigned newer = 0;
  struct api_records all = api_records_of_project(cache, API_CHECKPOINTS, checkpoint->project);
  for (const Model__Checkpoint *other; (other = api_next(&all));) {
    const Model__CheckpointMember *member = checkpoint_member(cache, other, owner);
    newer += member && member->owner && other->complete && other->order > checkpoint->order && checkpoint_kind(other) == kind &&
             !recreates_service(cache, other);
  }
  return newer < (kind == CHECKPOINT_DEPLOY ? CHECKPOINTS_KEPT : 1);
}

static bool has_successor(const struct api_cache *cache, const Model__Checkpoint *checkpoint) {
  struct api_records all = api_records_of_project(cache, API_SERVICES, checkpoint->project);
  for (const Model__Service *service; (service = api_next(&all));)
    if (checkpoint_passes_to(cache, checkpoint, service))
      return true;
  return false;
}

bool checkpoint_is_obsolete(const struct api_cache *cache, const Model__Checkpoint *checkpoint, int64_t now_ms) {
  for (size_t i = 0; now_ms < checkpoint_expires_ms(checkpoint) && i < checkpoint->n_members; i++) {
    const Model__CheckpointMember *member = checkpoint->members[i];
    if (!member->owner)
      continue;
    if (still_exists(cache, checkpoint->project, member) ? is_kept_for(cache, checkpoint, member->name) : has_successor(cache, checkpoint))
      return false;
  }
  return checkpoint->complete && !checkpoint_user(cache, checkpoint);
}

bool checkpoints_keep_secret(const struct api_cache *cache, const char *project, const char *name, uint64_t version) {
  struct api_records all = api_records_of_project(cache, API_CHECKPOINTS, project);
  for (const Model__Checkpoint *checkpoint; (checkpoint = api_next(&all));)
    for (size_t i = 0; i < checkpoint->n_secrets; i++) {
      const Model__SecretVersion *secret = checkpoint->secrets[i];
      if (!secret->global && secret->version == version && strcmp(secret->name, name) == 0)
        return true;
    }
  return false;
}

bool checkpoints_rejected_image(const struct api_cache *cache, const Model__Service *service, const char *image) {
  struct api_records all = api_records_of(cache, API_REVISIONS, service->project, service->name);
  for (const Model__Revision *revision; (revision = api_next(&all));)
    if (data_restore_discarded(service->restored, revision->number) && revision->spec && strcmp(PB_STR(revision->spec->image), image) == 0)
      return true;
  return false;
}
