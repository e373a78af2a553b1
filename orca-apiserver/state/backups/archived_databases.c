#include "orca-apiserver/state/backups/archived_databases.h"

#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/pairs.h"
#include "common/spec/postgres_version.h"
#include "common/spec/spec_table.h"
#include "orca-apiserver/state/volumes/rollback_members.h"

/* A preview has production's archive in its variables, and must not restore it. */
const Model__ServiceSpec *archived_database_spec(const struct api_cache *cache, const Model__Service *service) {
  const Model__ServiceSpec *spec = api_service_spec(cache, service);
  if (!service || !postgres_archive_stanza(spec) || api_record(cache, API_PREVIEWS, service->project, NULL))
    return NULL;
  return spec;
}

const Model__VolumeRecord *archived_database_volume(const struct api_cache *cache, const Model__ServiceSpec *spec, uint32_t member) {
  const char *name = postgres_shared_data(spec, spec);
  return name ? volume_of_member(cache, spec->project, name, member) : NULL;
}

const Model__Service *archived_database_of_volume(const struct api_cache *cache, const Model__VolumeRecord *volume) {
  struct api_records services = api_records_of_project(cache, API_SERVICES, volume->project);

  for (const Model__Service *service; volume->member && (service = api_next(&services));) {
    const Model__ServiceSpec *spec = archived_database_spec(cache, service);
    if (spec && spec_uses_volume(spec, volume->name))
      return service;
  }
  return NULL;
}

bool archived_database_is_lost(const struct api_cache *cache, const Model__Service *service) {
  const Model__ServiceSpec *spec = archived_database_spec(cache, service);
  bool had_data = false;

  for (uint32_t member = 1; spec && member <= service->replicas; member++) {
    const Model__VolumeRecord *volume = archived_database_volume(cache, spec, member);
    if (volume_is_reachable(cache, volume))
      return false;
    had_data |= volume && volume->state != MODEL__VOLUME_STATE__VOLUME_FILLING && !volume->renamed_to;
  }
  return had_data;
}

void archived_database_location(const Model__ServiceSpec *spec, char out[ARCHIVE_NAME_MAX]) {
  const char *bucket = spec_env(spec, "PGBACKREST_REPO1_S3_BUCKET");
  const char *path = spec_env(spec, "PGBACKREST_REPO1_PATH");
  for (size_t i = 0; !*bucket && i < spec->n_mounts; i++)
    if (strcmp(PB_STR(spec->mounts[i]->target), path) == 0) {
      path = PB_STR(spec->mounts[i]->source);
      break;
    }

  snprintf(out, ARCHIVE_NAME_MAX, "%.120s%s%.63s%.120s (stanza %.70s)", spec_env(spec, "PGBACKREST_REPO1_S3_ENDPOINT"), *bucket ? "/" : "", bucket,
           path, postgres_archive_stanza(spec));
  pb_make_utf8(out);
}

static void set_variable(Model__ServiceSpec *spec, const char *name, const char *value) {
  Model__Pair *pair = pairs_find(spec->env, spec->n_env, name);
  if (pair)
    api_set_text(&pair->value, value);
  else
    spec_pairs_add(&spec->base, "env", name, value);
}

static Model__Revision *revision_after_rollback(const struct api_cache *cache, const Model__Revision *revision) {
  if (!rollback_members_expect_data(cache, revision->spec))
    return NULL;

  Model__Revision *guarded = api_copy_or_new(revision, &model__revision__descriptor);
  set_variable(guarded->spec, "POSTGRES_ROLLED_BACK", "1");
  return guarded;
}

Model__Revision *archived_database_revision(const struct api_cache *cache, const Model__Instance *instance, const Model__Revision *revision) {
  if (!revision || !revision->spec || !instance->member)
    return NULL;

  const char *stanza = postgres_archive_stanza(revision->spec);
  const Model__VolumeCopy *copy = stanza ? volume_current(archived_database_volume(cache, revision->spec, instance->member)) : NULL;
  if (!copy || !copy->from_archive)
    return revision_after_rollback(cache, revision);

  /* A database from `db restore` has these variables already, with the archive and the time that it started from. */
  Model__Revision *restoring = api_copy_or_new(revision, &model__revision__descriptor);
  set_variable(restoring->spec, "POSTGRES_RESTORE_STANZA", stanza);
  set_variable(restoring->spec, "POSTGRES_RESTORE_TO", "latest");
  return restoring;
}
