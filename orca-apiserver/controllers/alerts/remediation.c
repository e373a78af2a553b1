#include "orca-apiserver/controllers/alerts/remediation.h"

#include <string.h>

#include "common/bus/pb.h"

#define DAY_MS (INT64_C(24) * 3600 * 1000)
#define DEFAULT_ACTIONS 3u
#define DEFAULT_PERIOD_MS UINT64_C(3600000)
#define DEFAULT_REPLICAS 10u

static const Model__AiRemediate *settings(const struct api_cache *cache) {
  const Model__ClusterSpec *cluster = api_cache_cluster(cache, NULL);
  return cluster && cluster->ai ? cluster->ai->auto_remediate : NULL;
}

/* The events of its changes are stored with them, so the count survives a restart of the master. */
static uint32_t actions_since(const struct api_cache *cache, int64_t from_ms) {
  size_t count;
  uint32_t found = 0;
  const struct api_smap_entry *all = api_cache_all(cache, API_HISTORY_APISERVER, &count);
  bool before = false;
  for (size_t i = count; i > 0 && !before; i--) {
    const struct api_object *object = all[i - 1].value;
    Model__Event *event = (Model__Event *)(void *)pb_unpack(&model__event__descriptor, object->bytes, object->len, NULL);
    before = event && event->ms < from_ms;
    found += event && !before && strcmp(PB_STR(event->actor), REMEDIATION_ACTOR) == 0;
    pb_free(event);
  }
  return found;
}

/* "service-down.shop.api", "rule-slow.shop.api": the service that the alert names. */
static const Model__Service *service_of(const struct api_cache *cache, const Model__Alert *alert) {
  const char *dot = strrchr(PB_STR(alert->id), '.');
  return dot && *PB_STR(alert->project) ? api_cache_service(cache, alert->project, dot + 1, NULL) : NULL;
}

bool remediation_allows(const struct api_cache *cache, const Model__Alert *alert, const char *tool, int64_t now_ms) {
  const Model__AiRemediate *s = settings(cache);
  const Model__Service *service = service_of(cache, alert);
  bool is_down = strncmp(PB_STR(alert->id), "service-down.", 13) == 0, is_rule = strncmp(PB_STR(alert->id), "rule-", 5) == 0;
  if (!s || !service || service->stopped || service->paused || PB_GET(alert, ended_ms, 0))
    return false;
  if (actions_since(cache, now_ms - (int64_t)PB_GET(s, period_ms, DEFAULT_PERIOD_MS)) >= PB_GET(s, max_actions, DEFAULT_ACTIONS))
    return false;
  if (strcmp(tool, "restart") == 0)
    return is_down && s->restart_crashed;
  if (strcmp(tool, "scale") == 0)
    return is_rule && s->scale_on_pressure && service->replicas && service->replicas < PB_GET(s, max_replicas, DEFAULT_REPLICAS);
  const Model__Revision *newest = api_cache_revision(cache, service->project, service->name, service->revision);
  return strcmp(tool, "rollback") == 0 && is_down && s->rollback_on_failure && newest && service->revision > 1 &&
         newest->created_ms > now_ms - DAY_MS;
}

int remediation_check(const struct api_cache *cache, const Model__Alert *alert, const char *tool, json_t *arguments, int64_t now_ms,
                      struct err *err) {
  const Model__Service *service = service_of(cache, alert);
  if (!remediation_allows(cache, alert, tool, now_ms))
    return err_set(err, ERR_DENIED, "%.20s is not allowed now: see [ai.auto_remediate] in cluster.toml", tool);
  int rc = json_object_set_new(arguments, "service", json_sprintf("%s/%s", service->project, service->name));
  if (strcmp(tool, "scale") == 0)
    rc |= json_object_set_new(arguments, "replicas", json_integer((json_int_t)service->replicas + 1));
  json_object_del(arguments, "to");
  if (!json_object_get(arguments, "reason"))
    rc |= json_object_set_new(arguments, "reason", json_string(PB_STR(alert->text)));
  return rc == 0 ? 0 : err_set(err, ERR_MEMORY, "not enough memory for a change");
}
