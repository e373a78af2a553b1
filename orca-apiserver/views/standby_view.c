#include "orca-apiserver/views/standby_view.h"

#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "orca-apiserver/state/volumes/volume_requests.h"

static bool is_left_out(const Model__VolumeRecord *linked, const Model__VolumeRecord *record) {
  return volume_exists(linked) && linked->storage != MODEL__VOLUME_STORAGE__STORAGE_SHARED && !volume_fails_over_with(linked, record);
}

/* Without a standby copy there are none, and with too many links no copy is made. */
static void find_links(const struct api_cache *cache, const Model__VolumeRecord *record, struct volume_links *ret) {
  struct err err;
  const char *name = record->name;
  if (!volume_standby(record) || volume_links_find(cache, record->project, "", &name, 1, ret, &err) < 0)
    ret->count = 0;
}

static void linked_json(const struct volume_links *links, const char *key, bool (*is)(const Model__VolumeRecord *, const Model__VolumeRecord *),
                        struct api_json *json) {
  api_json_array(json, key);
  for (size_t i = 1; i < links->count; i++)
    if (is(links->volumes[i].record, links->volumes[0].record))
      api_json_id(json, NULL, links->project, links->volumes[i].name);
  api_json_array_end(json);
}

void standby_json(const struct api_cache *cache, const Model__VolumeRecord *record, int64_t now_ms, struct api_json *json) {
  static const Model__VolumeStandby none = MODEL__VOLUME_STANDBY__INIT;
  char problem[STANDBY_PROBLEM_MAX];
  struct volume_links links;
  const Model__VolumeStandby *state = record->standby ? record->standby : &none;
  const Model__VolumeCopy *copy = volume_standby(record);
  int64_t interval_ms = volume_replicate_ms(cache, record);
  if (!interval_ms && !copy) {
    api_json_null(json, "standby");
    return;
  }
  api_json_object(json, "standby");
  api_json_i64(json, "interval_ms", interval_ms);
  api_json_str(json, "node", copy ? PB_STR(copy->node) : "");
  api_json_time(json, "time", copy ? copy->moment_ms : 0);
  if (copy)
    api_json_i64(json, "age_ms", now_ms > copy->moment_ms ? now_ms - copy->moment_ms : 0);
  else
    api_json_null(json, "age_ms");
  api_json_bool(json, "copying", state->pass != NULL);
  api_json_str(json, "error", PB_STR(state->error));
  api_json_str(json, "problem", standby_problem(cache, record, now_ms, problem) ? problem : "");
  api_json_u64(json, "pause_ms", state->pause_ms);
  api_json_u64(json, "bytes", state->bytes);
  find_links(cache, record, &links);
  linked_json(&links, "with", volume_fails_over_with, json);
  linked_json(&links, "without", is_left_out, json);
  api_json_object_end(json);
}

void standby_health(const struct api_cache *cache, const Model__VolumeRecord *record, int64_t now_ms, struct health_summary *h,
                    struct api_json *problems) {
  char problem[STANDBY_PROBLEM_MAX];
  if (standby_problem(cache, record, now_ms, problem)) {
    health_summary_add(h, HEALTH_WRONG + 5, "%.*s", (int)strcspn(problem, ":"), problem);
    api_json_str(problems, NULL, problem);
  } else if (!volume_standby(record) && volume_replicate_ms(cache, record) && volume_is_reachable(cache, record)) {
    health_summary_add(h, 24, "volume %s/%s has no standby copy yet", record->project, record->name);
  }
}

void standby_failover_command(const struct api_cache *cache, const Model__VolumeRecord *record, char out[FAILOVER_COMMAND_MAX]) {
  struct volume_links links;
  bool left_out = false;
  find_links(cache, record, &links);
  for (size_t i = 1; i < links.count; i++)
    left_out |= is_left_out(links.volumes[i].record, record);
  snprintf(out, FAILOVER_COMMAND_MAX, "orcactl volume failover %.63s/%.64s%s", record->project, record->name, left_out ? " --allow-empty" : "");
}

static bool is_replicated(const struct spec_set *set, const char *project, const char *name) {
  for (size_t i = 0; i < set->service_count; i++)
    for (size_t k = 0; strcmp(PB_STR(set->services[i]->project), project) == 0 && k < set->services[i]->n_volumes; k++)
      if (set->services[i]->volumes[k]->replicate_ms && strcmp(PB_STR(set->services[i]->volumes[k]->source), name) == 0)
        return true;
  return false;
}

void standby_warnings(const struct spec_set *set, struct api_json *warnings) {
  char text[400];
  struct volume_use use;
  for (size_t i = 0; i < set->service_count; i++) {
    const Model__ServiceSpec *spec = set->services[i];
    for (size_t at = 0; spec_replicates(spec) && spec_next_volume(spec, &at, &use);) {
      if (use.storage == MODEL__VOLUME_STORAGE__STORAGE_SHARED || is_replicated(set, PB_STR(spec->project), use.name))
        continue;
      snprintf(text, sizeof text, "%.63s/%.63s: %s %s has no `replicate`, unlike the service's other volumes: it will be empty after a failover",
               PB_STR(spec->project), PB_STR(spec->name), use.volume ? "its volume" : "the host path", use.name);
      api_json_str(warnings, NULL, text);
    }
  }
}
