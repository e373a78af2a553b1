#include "orca-apiserver/deploy/checks/major_versions.h"

#include <stdio.h>

#include "common/spec/postgres_version.h"
#include "common/spec/volume_record.h"
#include "orca-apiserver/state/records.h"

/* The spec that the data is of: the newest that has run, or one with other data that is being rolled out, and may have taken writes. */
static const Model__ServiceSpec *spec_in_use(const struct api_cache *cache, const Model__Service *service) {
  const Model__Rollout *rollout = api_cache_rollout(cache, service->project, service->name);
  const Model__Revision *stable = rollout ? api_cache_revision(cache, service->project, service->name, rollout->stable_revision) : NULL;
  const Model__Revision *wanted = api_cache_revision(cache, service->project, service->name, service->revision);
  if (!stable || !stable->spec)
    return NULL;
  return wanted && wanted->spec && postgres_majors_differ(stable->spec, wanted->spec) && !postgres_shared_data(stable->spec, wanted->spec)
             ? wanted->spec
             : stable->spec;
}

/* `orcactl stop` is the documented way to go back to the old data. A pause says nothing about that. */
static bool may_go_back(const Model__Service *service) {
  return service->stopped && !service->paused;
}

static int check_versions(const struct api_cache *cache, const Model__ServiceSpec *spec, struct err *err) {
  const Model__Service *service = postgres_major(spec) ? api_cache_service(cache, spec->project, spec->name, NULL) : NULL;
  const Model__ServiceSpec *old = service ? spec_in_use(cache, service) : NULL;
  if (!old || !postgres_majors_differ(old, spec))
    return 0;
  unsigned from = postgres_major(old), to = postgres_major(spec);
  const char *data = postgres_shared_data(old, spec);
  if (data && to > from)
    return err_set(err, ERR_UNPROCESSABLE,
                   "PostgreSQL %u cannot open the version %u data in %.64s: convert it with `orcactl db upgrade %s/%s --to %u`", to, from, data,
                   spec->project, spec->name, to);
  if (data)
    return err_set(err, ERR_UNPROCESSABLE,
                   "PostgreSQL %u cannot open the version %u data in %.64s, and `orcactl db upgrade` cannot downgrade: keep version %u", to, from,
                   data, from);
  if (to < from && !may_go_back(service))
    return err_set(err, ERR_UNPROCESSABLE,
                   "PostgreSQL %u would use another volume, without the data written since the upgrade to %u. If this is intended, run `orcactl stop "
                   "%s/%s` first",
                   to, from, spec->project, spec->name);
  return 0;
}

static bool drops_volume(const Model__ServiceSpec *current, const Model__ServiceSpec *spec) {
  for (size_t i = 0; i < current->n_volumes; i++)
    if (!spec_uses_volume(spec, current->volumes[i]->source))
      return true;
  return false;
}

/* The file is outdated if orcactl exited during the upgrade. This does not depend on a version in the image's tag. */
static int check_outdated_volume(const struct api_cache *cache, const Model__ServiceSpec *spec, struct err *err) {
  const Model__Service *service = api_cache_service(cache, spec->project, spec->name, NULL);
  const Model__ServiceSpec *current = api_service_spec(cache, service);
  if (!current || !service->outdated_volume || may_go_back(service))
    return 0;
  if (!spec_uses_volume(spec, service->outdated_volume) || spec_uses_volume(current, service->outdated_volume) || !drops_volume(current, spec))
    return 0;

  return err_set(err, ERR_UNPROCESSABLE,
                 "the database would use the old volume %.64s, without the data written since the upgrade. Update the file with `orcactl export "
                 "%s/%s`. To go back deliberately, run `orcactl stop %s/%s` first",
                 service->outdated_volume, spec->project, spec->name, spec->project, spec->name);
}

int major_version_check(const struct api_cache *cache, const Model__ServiceSpec *spec, struct err *err) {
  if (check_outdated_volume(cache, spec, err) < 0)
    return -1;
  return check_versions(cache, spec, err);
}

void major_versions_check_set(const struct api_cache *cache, const struct spec_set *set, struct spec_faults *faults) {
  for (size_t i = 0, place = 0; i < set->service_count; i++) {
    const Model__ServiceSpec *spec = set->services[i];
    struct err err;
    char path[64];
    if (spec->job)
      continue;
    snprintf(path, sizeof path, "services[%zu].%s", place++, postgres_has_members(spec) ? "build.args" : "image");
    if (major_version_check(cache, spec, &err) < 0)
      spec_fault_add(faults, "", 0, 0, path, "%s", err.msg);
  }
}
