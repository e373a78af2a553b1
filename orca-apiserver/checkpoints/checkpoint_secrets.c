#include "orca-apiserver/checkpoints/checkpoint_secrets.h"

#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/spec/engines/engine.h"
#include "common/spec/engines/server_spec.h"
#include "common/spec/postgres_version.h"
#include "orca-apiserver/access/former_secrets.h"
#include "orca-apiserver/checkpoints/deleted_services.h"
#include "orca-apiserver/state/checkpoints/checkpoint_records.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"

static bool is_global(const Model__Secret *secret) {
  return !*PB_STR(secret->project);
}

/* ---- recording ---- */

/* After a password change, the database's own container may still have the version that it was initialized with, so the newest one counts. */
static const Model__SecretVersion *version_in_use(const struct api_cache *cache, const Model__Checkpoint *checkpoint, const char *name) {
  const Model__SecretVersion *newest = NULL;
  struct api_records all = api_records_of_project(cache, API_INSTANCES, checkpoint->project);
  for (const Model__Instance *instance; (instance = api_next(&all));) {
    const Model__CheckpointMember *member = checkpoint_member(cache, checkpoint, PB_STR(instance->service));
    const Model__InstanceStatus *status = api_cache_instance_status(cache, instance);
    if (!member || !status || instance->job || instance->revision != member->revision)
      continue;

    for (size_t i = 0; i < status->n_secrets; i++)
      if (strcmp(PB_STR(status->secrets[i]->name), name) == 0 && status->secrets[i]->version > (newest ? newest->version : 0))
        newest = status->secrets[i];
  }
  return newest;
}

/* The deploy that waits for the checkpoint has already stored its own values. */
static const Model__Secret *value_before_deploy(const struct api_cache *cache, const Model__Secret *secret, const char *project,
                                                const Model__CheckpointMember *member) {
  const Model__Service *service = api_cache_service(cache, project, member->name, NULL);
  const Model__Rollout *rollout = api_cache_rollout(cache, project, member->name);
  const Model__Job *job = api_cache_job(cache, project, member->name, NULL);
  const Model__Secret *value = NULL;

  if (service && rollout && rollout->stable_revision == member->revision)
    value = secret_history_at_stable(cache, secret, service, rollout->stable_revision, rollout->stable_generation);
  else if (job && member->target)
    value = secret_history_before_job(cache, secret, job);
  return value ? value : secret;
}

struct recording {
  const struct api_cache *cache;
  Model__Checkpoint *checkpoint;
  const Model__CheckpointMember *member;
};

static int record_secret(void *arg, const char *name, bool file) {
  const struct recording *r = arg;
  Model__Checkpoint *checkpoint = r->checkpoint;
  const Model__Secret *secret = secrets_find(r->cache, checkpoint->project, name);
  (void)file;
  if (!secret)
    return 0;

  for (size_t i = 0; i < checkpoint->n_secrets; i++)
    if (strcmp(checkpoint->secrets[i]->name, name) == 0)
      return 0;

  Model__SecretVersion *version = api_copy_or_new(version_in_use(r->cache, checkpoint, name), &model__secret_version__descriptor);
  if (!version->name) {
    const Model__Secret *value = checkpoint->restored ? secret : value_before_deploy(r->cache, secret, checkpoint->project, r->member);
    version->name = xstrdup(name);
    PB_SET(version, version, value->version);
    PB_SET(version, global, is_global(value));
  }

  size_t capacity = checkpoint->n_secrets;
  ARRAY_PUSH(checkpoint->secrets, checkpoint->n_secrets, capacity) = version;
  return 0;
}

static const Model__ServiceSpec *deleted_database(const struct api_cache *cache, const char *project, const char *successor) {
  const Model__ServiceSpec *spec = api_deployed_spec(cache, project, successor);
  return spec && engine_of_service(spec) ? deleted_volume_user(cache, spec) : NULL;
}

void checkpoint_secrets_record(const struct api_cache *cache, Model__Checkpoint *checkpoint) {
  for (size_t i = 0; i < checkpoint->n_members; i++) {
    const Model__CheckpointMember *member = checkpoint->members[i];
    const Model__ServiceSpec *spec = api_spec(cache, checkpoint->project, member->name, member->revision);
    if (!spec && member->holds_data) /* a renamed database keeps its password */
      spec = deleted_database(cache, checkpoint->project, member->name);
    if (spec)
      spec_secret_names(spec, record_secret, &(struct recording){cache, checkpoint, member});
  }
}

/* ---- restoring ---- */

/* Returns the spec with which the service would mount restored data, or NULL. */
static const Model__ServiceSpec *holder_spec(const struct api_cache *cache, const Model__Checkpoint *checkpoint, const char *name) {
  const Model__CheckpointMember *member = checkpoint_member(cache, checkpoint, name);
  if (member && member->revision)
    return member->holds_data ? api_spec(cache, checkpoint->project, name, member->revision) : NULL;

  const Model__ServiceSpec *spec = api_deployed_spec(cache, checkpoint->project, name);
  for (size_t i = 0; spec && i < checkpoint->n_volumes; i++)
    if (spec_uses_volume(spec, checkpoint->volumes[i]))
      return spec;
  return NULL;
}

static bool is_database_password(const struct api_cache *cache, const Model__Checkpoint *checkpoint, const char *name) {
  struct spec_walk walk = specs_of_project(cache, checkpoint->project);
  while (next_spec(&walk)) {
    const Model__ServiceSpec *spec = holder_spec(cache, checkpoint, walk.name);
    if (spec && (engine_of_service(spec) || postgres_has_members(spec)) && spec_uses_as_password(spec, name))
      return true;
  }
  return false;
}

/* Returns NULL if the value is current, global or no longer stored. */
static const Model__Secret *former_value(const struct api_cache *cache, const char *project, const Model__SecretVersion *recorded) {
  const Model__Secret *secret = recorded->global ? NULL : secrets_get(cache, project, recorded->name, NULL);
  return secret && secret->version != recorded->version ? former_secret_with_version(cache, secret, recorded->version) : NULL;
}

json_t *checkpoint_secrets_former(const struct api_cache *cache, const struct keyring *ring, const Model__Checkpoint *checkpoint) {
  json_t *values = json_object();
  for (size_t i = 0; i < checkpoint->n_secrets; i++) {
    const Model__Secret *former = former_value(cache, checkpoint->project, checkpoint->secrets[i]);
    AUTO(buf_wipe) struct buf value = BUF_INIT(SECRETS_VALUE_MAX + 1);
    struct err unreadable; /* checkpoint_secrets_restore() reports it */
    if (former && secrets_open(ring, former, &value, &unreadable) == 0)
      json_object_set_new(values, checkpoint->secrets[i]->name, json_string(buf_str(&value)));
  }
  return values;
}

/* Considers the passwords that were replaced before this time. An unreadable one fails the rollback when it is restored itself. */
static bool contains_former_password(const struct secret_edit *edit, const Model__Checkpoint *checkpoint, const struct buf *value, int64_t time_ms) {
  for (size_t i = 0; i < checkpoint->n_secrets; i++) {
    const Model__Secret *former = former_value(edit->writer->cache, checkpoint->project, checkpoint->secrets[i]);
    if (!former || former->updated_ms >= time_ms || !is_database_password(edit->writer->cache, checkpoint, checkpoint->secrets[i]->name))
      continue;

    AUTO(buf_wipe) struct buf password = BUF_INIT(SECRETS_VALUE_MAX);
    struct err unreadable;
    if (secrets_open(edit->ring, former, &password, &unreadable) == 0 && password.len && value->len &&
        memmem(value->data, value->len, password.data, password.len))
      return true;
  }
  return false;
}

static bool has_other_user(const struct api_cache *cache, const Model__Checkpoint *checkpoint, const char *name) {
  struct spec_walk walk = specs_of_project(cache, checkpoint->project);
  for (const Model__ServiceSpec *spec; (spec = next_spec(&walk));) {
    const Model__Job *job = api_cache_job(cache, checkpoint->project, walk.name, NULL);
    if (!(job && job->task) && secrets_uses(spec, name) && !checkpoint_member(cache, checkpoint, walk.name))
      return true;
  }
  return false;
}

/* Returns NULL if the former value is to be restored. */
static const char *why_it_stays(const struct secret_edit *edit, const Model__Checkpoint *checkpoint, const Model__Secret *secret,
                                const Model__Secret *former, struct buf *value) {
  const struct api_cache *cache = edit->writer->cache;
  if (!former)
    return "its earlier value is global or no longer stored";
  if (contains_former_password(edit, checkpoint, value, INT64_MAX))
    return NULL;

  bool was_deployed = secret->link && former_secret_get(cache, secret, secret->link->former) == former;
  if (!was_deployed && former_secret_predates_rotation(cache, edit->ring, secret, buf_str(value), value->len))
    return "it was rotated with `orcactl secrets set`";
  return has_other_user(cache, checkpoint, secret->name) ? "a service or job outside the checkpoint uses it" : NULL;
}

static bool is_archive_secret(const struct api_cache *cache, const Model__Checkpoint *checkpoint, const char *name) {
  for (size_t i = 0; i < checkpoint->n_members; i++) {
    const Model__ServiceSpec *spec = holder_spec(cache, checkpoint, checkpoint->members[i]->name);
    if (spec && spec_uses_as_archive_passphrase(spec, name))
      return true;
  }
  return false;
}

/* A password is changed in the database before its secret. If the secret changed before the checkpoint, the data therefore has the new password,
 * although no client had restarted with it. Returns that value, which may be `secret`, or NULL. */
static const Model__Secret *password_set_before(const struct secret_edit *edit, const Model__Checkpoint *checkpoint, const Model__Secret *secret,
                                                const Model__Secret *former, const struct buf *value) {
  const struct api_cache *cache = edit->writer->cache;
  if (!former || checkpoint->restored || is_archive_secret(cache, checkpoint, secret->name))
    return NULL;
  if (!contains_former_password(edit, checkpoint, value, checkpoint->moment_ms))
    return NULL;

  return former_secret_successor(cache, secret, former->version, checkpoint->moment_ms);
}

static int restore_secret(const struct secret_edit *edit, const Model__Checkpoint *checkpoint, const Model__SecretVersion *recorded,
                          struct api_smap *notes, struct err *err) {
  const Model__Secret *secret = secrets_find(edit->writer->cache, checkpoint->project, recorded->name);
  if (!secret)
    return err_set(err, ERR_CONFLICT, "secret %s has been deleted, and the restored revisions need it: run `orcactl secrets set %s -p %s`",
                   recorded->name, recorded->name, checkpoint->project);
  if (secret->version == recorded->version && is_global(secret) == (bool)recorded->global)
    return 0;

  const Model__Secret *former = former_value(edit->writer->cache, checkpoint->project, recorded);
  AUTO(buf_wipe) struct buf value = BUF_INIT(SECRETS_VALUE_MAX);
  if (former && secrets_open(edit->ring, former, &value, err) < 0)
    return -1;

  const Model__Secret *password = password_set_before(edit, checkpoint, secret, former, &value);
  if (password) {
    AUTO_FREE char *note =
        xasprintf("secret %s has the password that was set just before the checkpoint: if the database got it later or "
                  "never, run `orcactl secrets set` with the earlier value after the rollback, and restart the database and its clients",
                  secret->name);
    api_smap_slot(notes, note);
    return password == secret ? 0 : secret_history_restore(edit, secret, password, NULL, err);
  }

  const char *reason = why_it_stays(edit, checkpoint, secret, former, &value);
  const char *advice = is_database_password(edit->writer->cache, checkpoint, secret->name)
                           ? ": if .env or secrets.enc.toml has a newer password, change it in the database again before the next deploy"
                           : "";
  AUTO_FREE char *note = reason ? xasprintf("secret %s keeps its new value: %s", secret->name, reason)
                                : xasprintf("secret %s returns to its value at the checkpoint%s", secret->name, advice);
  api_smap_slot(notes, note);
  return reason ? 0 : secret_history_restore(edit, secret, former, NULL, err);
}

int checkpoint_secrets_restore(const struct secret_edit *edit, const Model__Checkpoint *checkpoint, struct api_smap *notes, struct err *err) {
  for (size_t i = 0; i < checkpoint->n_secrets; i++)
    if (restore_secret(edit, checkpoint, checkpoint->secrets[i], notes, err) < 0)
      return -1;
  return 0;
}
