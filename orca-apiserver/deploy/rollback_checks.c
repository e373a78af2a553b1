#include "orca-apiserver/deploy/rollback_checks.h"

#include <inttypes.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "orca-apiserver/access/domains.h"
#include "orca-apiserver/deploy/checks/database_conflicts.h"
#include "orca-apiserver/deploy/checks/image_volume_checks.h"
#include "orca-apiserver/deploy/checks/major_versions.h"
#include "orca-apiserver/deploy/redeploy.h"
#include "orca-apiserver/state/processes/process_group.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"
#include "orca-apiserver/team/team_policy.h"

static bool is_project(void *own, const char *project) {
  return strcmp(own, project) == 0;
}

const Model__VolumeRecord *rollback_renamed_volume(const struct api_cache *cache, const Model__ServiceSpec *target) {
  const Model__ServiceSpec *deployed = api_deployed_spec(cache, target->project, target->name);
  struct api_records all = volumes_of_project(cache, target->project);

  for (const Model__VolumeRecord *record; (record = api_next(&all));)
    if (record->renamed_to && spec_uses_volume(target, record->name) && !spec_uses_volume(deployed, record->name))
      return record;
  return NULL;
}

int rollback_check_revision(const struct api_cache *cache, const Model__Service *service, uint64_t number,
                            bool (*sees)(void *arg, const char *project), void *arg, struct err *err) {
  if (api_revision_allowed(cache, service, number, err) < 0)
    return -1;

  const Model__ServiceSpec *spec = api_spec(cache, service->project, service->name, number);
  const Model__VolumeRecord *renamed = rollback_renamed_volume(cache, spec);
  if (renamed)
    return err_set(err, ERR_CONFLICT,
                   "revision %" PRIu64 " of %s/%s mounts volume %s, which was renamed to %s: deploy that version with the new name", number,
                   service->project, service->name, renamed->name, renamed->renamed_to);

  AUTO_PB Model__Revision *target = team_rollback_target(cache, service, number);
  if (team_auth_is_on(target->spec->proxy) && team_auth_bypass(spec))
    return err_set(err, ERR_UNPROCESSABLE, "revision %" PRIu64 " of %s/%s has `%s`, which bypasses the team login: deploy its image instead", number,
                   service->project, service->name, team_auth_bypass(spec));
  if (major_version_check(cache, spec, err) < 0 || image_volumes_check_service(cache, service, spec, err) < 0)
    return -1;
  if (database_conflicts_check_service(cache, service, spec, err) < 0)
    return -1;
  return sees ? api_domains_free(cache, spec, sees, arg, err) : api_domains_free(cache, spec, is_project, service->project, err);
}

int rollback_check_group(const struct api_cache *cache, const Model__Service *service, uint64_t number, struct err *err) {
  const char *project = service->project, *name = service->name;
  const Model__ServiceSpec *spec = api_spec(cache, project, name, number);

  struct process child;
  struct process_children children = process_children(cache, project, name);
  if (spec_parent_problem(spec) && process_next_child(&children, &child))
    return err_set(err, ERR_UNPROCESSABLE, "%s inherits from %s/%s, whose revision %" PRIu64 " %s: choose another revision", child.revision->name,
                   project, name, number, spec_parent_problem(spec));

  if (spec_inherits(spec) && !spec_follows(spec, process_parent_revision(cache, process_parent(cache, spec, NULL))))
    return err_set(err, ERR_UNPROCESSABLE,
                   "revision %" PRIu64 " of %s/%s has another image or environment than %s, from which it inherits: run `orcactl rollback %s/%s` to "
                   "roll back both",
                   number, project, name, spec->inherit, project, spec->inherit);
  return 0;
}
