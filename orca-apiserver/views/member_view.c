#include "orca-apiserver/views/member_view.h"

#include <stdio.h>

#include "common/bus/pb.h"
#include "common/text_elide.h"
#include "orca-apiserver/state/operations/drills.h"
#include "orca-apiserver/state/backups/backup_recovery.h"
#include "orca-apiserver/state/members.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"
#include "orca-apiserver/views/recovery_health.h"
#include "orca-apiserver/views/status_view.h"

/* Of its volumes, a lost one if there is any. NULL: it has none of its own. */
static const Model__VolumeRecord *own_volume(const struct api_cache *cache, const Model__Service *service, uint32_t member) {
  const Model__VolumeRecord *found = NULL;
  struct volume_use use;
  for (size_t at = 0; spec_next_volume(api_service_spec(cache, service), &at, &use);) {
    const Model__VolumeRecord *record = volume_of_member(cache, service->project, use.name, member);
    if (record && record->storage != MODEL__VOLUME_STORAGE__STORAGE_SHARED && (!found || record->state == MODEL__VOLUME_STATE__VOLUME_LOST))
      found = record;
  }
  return found;
}

/* Also while it is pending. */
static const char *node_of(const Model__Instance *instance, const Model__VolumeRecord *volume) {
  return volume ? volume_home(volume) : instance ? PB_STR(instance->node) : "";
}

void members_json(const struct api_cache *cache, const Model__Service *service, struct api_json *json) {
  char name[MEMBER_NAME_MAX];
  uint32_t count = members_wanted(cache, service);
  if (!count)
    return;
  api_json_array(json, "members");
  for (uint32_t member = 1; member <= count; member++) {
    const Model__Instance *instance = member_instance(cache, service, member);
    member_name(service->name, member, name);
    api_json_object(json, NULL);
    api_json_u64(json, "member", member);
    api_json_str(json, "name", name);
    api_json_str(json, "node", node_of(instance, own_volume(cache, service, member)));
    api_json_str(json, "state",
                 !instance                                 ? service->stopped ? "stopped" : "pending"
                 : api_instance_is_missed(cache, instance) ? "lost"
                                                           : api_phase_text(instance, api_cache_instance_status(cache, instance)));
    api_json_bool(json, "ready", member_is_ready(cache, service, member));
    api_json_object_end(json);
  }
  api_json_array_end(json);
}

/* Returns a warning if the service has other members and none is ready, else "". `orcactl member replace` then requires --force. */
static const char *only_copy_warning(const struct api_cache *cache, const Model__Service *service, uint32_t member) {
  if (members_wanted(cache, service) == 1 || member_find_other(cache, service, member, true))
    return "";
  return " No other member is ready, so the node may have the only copy of the data: bring it back, or wait for another member.";
}

void member_health(const struct api_cache *cache, const Model__Service *service, struct health_summary *h, struct api_json *problems) {
  char cause[300], text[900];
  const char *project = PB_STR(service->project), *name = PB_STR(service->name);
  uint32_t count = members_wanted(cache, service);
  const Model__Rollout *rollout = count ? api_cache_rollout(cache, project, name) : NULL;
  if (database_needs_archive(cache, service)) {
    database_archive_problem(cache, service, problems);
    return;
  }
  if (rollout && *PB_STR(rollout->member_wait)) {
    char amended[DRILL_REASON_MAX];
    const char *wait = drill_amend_reason(cache, rollout->member_wait, amended);
    health_summary_add(h, 22, "%s/%s: %s", project, name, wait);
    text_format_elided(text, sizeof text, "%.63s/%.63s: %s", project, name, wait);
    api_json_str(problems, NULL, text);
  }
  for (uint32_t member = 1; member <= count; member++) {
    const Model__VolumeRecord *volume = own_volume(cache, service, member);
    const char *node = node_of(member_instance(cache, service, member), volume);
    if (volume && (count == 1 || volume_replacement(volume) || volume->renamed_to || recovery_restores_volume(cache, volume)))
      continue; /* volume_health() says it */
    if (volume && volume->state == MODEL__VOLUME_STATE__VOLUME_LOST)
      text_format_elided(cause, sizeof cause, "has lost its volume %.64s: %s. Run", volume->name, PB_STR(volume->reason));
    else if (*node && node_is_gone(cache, node))
      snprintf(cause, sizeof cause, "is waiting for %.63s, which is not responding.%s If that node is permanently lost, run", node,
               only_copy_warning(cache, service, member));
    else
      continue;
    text_format_elided(text, sizeof text, "member %u of %.63s/%.63s %s `orcactl member replace %.63s/%.63s %u` to recreate it%s.", member, project,
                       name, cause, project, name, member, volume ? " with empty volumes" : "");
    api_json_str(problems, NULL, text);
  }
}
