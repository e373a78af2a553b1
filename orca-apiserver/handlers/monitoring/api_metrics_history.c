/* GET /metrics/history: figures of nodes and services over the last day. */
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "orca-apiserver/controllers/history/recorder.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/routes.h"

#define HOUR_MS INT64_C(3600000)

struct wanted {
  const char *node, *service, *project, *metric; /* NULL: all */
};

static void values_json(const void *thing, unsigned metric, const struct history_range *range, struct api_json *json) {
  api_json_array(json, "values");
  for (size_t i = 0; i < range->count; i++) {
    double value = history_value(thing, metric, range, i);
    char text[40];
    snprintf(text, sizeof text, "%.4g", value);
    api_json_raw(json, NULL, isnan(value) ? "null" : text);
  }
  api_json_array_end(json);
}

static bool is_wanted(struct api_request *r, const struct wanted *w, bool is_node, const char *name) {
  char project[64];
  if (is_node)
    return !w->service && !w->project && (!w->node || strcmp(w->node, name) == 0);
  size_t len = strcspn(name, "/");
  snprintf(project, sizeof project, "%.*s", (int)len, name);
  return !w->node && api_auth_sees(&r->api->cache, &r->who, project) && (!w->project || strcmp(w->project, project) == 0) &&
         (!w->service || strcmp(w->service, name) == 0 || strcmp(w->service, name + len + 1) == 0);
}

static void thing_json(struct api_request *r, const struct api_smap_entry *thing, const struct wanted *w, const struct history_range *range,
                       struct api_json *json) {
  bool is_node = strncmp(thing->key, "node/", 5) == 0;
  const char *name = strchr(thing->key, '/') + 1;
  const char *const *metrics = is_node ? history_node_metrics : history_service_metrics;
  if (!is_wanted(r, w, is_node, name))
    return;
  for (unsigned m = 0; m < HISTORY_METRICS; m++) {
    if (w->metric && strcmp(w->metric, metrics[m]) != 0)
      continue;
    api_json_object(json, NULL);
    api_json_str(json, is_node ? "node" : "service", name);
    api_json_str(json, "metric", metrics[m]);
    values_json(thing->value, m, range, json);
    api_json_object_end(json);
  }
}

void api_get_metrics_history(struct api_request *r) {
  const struct history *h = recorder_history(&r->api->controllers);
  const struct wanted w = {api_request_query(r, "node"), api_request_query(r, "service"), api_request_query(r, "project"),
                           api_request_query(r, "metric")};
  uint64_t after = 0;
  int64_t from_ms = 0;
  struct err err;
  if (api_parse_since(r, &after, &from_ms, &err) < 0) {
    api_fail(r, &err);
    return;
  }
  if (after) {
    api_fail_with(r, ERR_INVALID, "since: must be a duration such as 2h, or a timestamp");
    return;
  }
  struct history_range range = history_range(h, from_ms ? from_ms : api_now_ms(r->api) - HOUR_MS);
  struct api_json json = api_reply_json(r, 200);
  api_json_u64(&json, "interval", (uint64_t)history_interval_ms(&range) / 1000);
  api_json_time(&json, "start", range.count ? range.first * history_interval_ms(&range) : 0);
  api_json_array(&json, "series");
  for (size_t i = 0; i < h->things.count; i++)
    if (h->things.list[i].value)
      thing_json(r, &h->things.list[i], &w, &range, &json);
  api_json_array_end(&json);
  api_reply_end(r);
}
