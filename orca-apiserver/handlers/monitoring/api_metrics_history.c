/* GET /metrics/history: the metrics of nodes and services over the last 30 days. */
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "orca-apiserver/controllers/history/recorder.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/state/records.h"
#include "orca-apiserver/state/route_claims.h"

#define HOUR_MS INT64_C(3600000)
#define VALUES_MAX ((size_t)2100000) /* in a response: enough for one day of a full history */

struct query {
  struct api_request *request;
  const struct history *history;
  const char *node, *service, *project, *metric; /* NULL: all */
  struct history_range range;
  bool peaks;
};

static bool is_node(const struct api_smap_entry *entry) {
  return strncmp(entry->key, HISTORY_NODE, strlen(HISTORY_NODE)) == 0;
}

static const char *subject_name(const struct api_smap_entry *entry) {
  return strchr(entry->key, '/') + 1;
}

static bool matches(const char *filter, const char *value) {
  return !filter || strcmp(filter, value) == 0;
}

static bool selects_service(const struct query *q, const Model__Service *service) {
  char id[SERVICE_ID_MAX];
  service_id(id, service->project, service->name);
  return matches(q->project, service->project) && (matches(q->service, id) || matches(q->service, service->name)) &&
         api_request_sees(q->request, service->project);
}

static bool is_requested(const struct query *q, const struct api_smap_entry *entry) {
  const char *name = subject_name(entry);
  if (is_node(entry))
    return !q->service && !q->project && matches(q->node, name);

  const Model__Service *service = api_record(&q->request->api->cache, API_SERVICES, name, NULL);
  if (q->node || !service || !history_find(q->history, entry->key, service->created_ms))
    return false;
  return selects_service(q, service);
}

static size_t count_values(const struct query *q) {
  size_t arrays = 0;
  for (size_t i = 0; i < q->history->subjects.count; i++)
    arrays += is_requested(q, &q->history->subjects.list[i]);

  if (!q->metric)
    arrays *= HISTORY_METRICS;
  if (q->peaks)
    arrays *= 2;
  return arrays * q->range.count;
}

static void values_json(const struct query *q, const struct history_subject *subject, unsigned metric, bool peaks, struct api_json *json) {
  api_json_array(json, peaks ? "peaks" : "values");
  for (size_t i = 0; i < q->range.count; i++) {
    const struct history_point point = history_point(q->history, subject, metric, &q->range, i);
    char text[40] = "null";
    if (!isnan(point.mean))
      snprintf(text, sizeof text, "%.4g", peaks ? point.peak : point.mean);
    api_json_raw(json, NULL, text);
  }
  api_json_array_end(json);
}

static void subject_json(const struct query *q, const struct api_smap_entry *entry, struct api_json *json) {
  const char *const *metrics = is_node(entry) ? history_node_metrics : history_service_metrics;
  for (unsigned m = 0; m < HISTORY_METRICS; m++) {
    if (!matches(q->metric, metrics[m]))
      continue;

    api_json_object(json, NULL);
    api_json_str(json, is_node(entry) ? "node" : "service", subject_name(entry));
    api_json_str(json, "metric", metrics[m]);
    values_json(q, entry->value, m, false, json);
    if (q->peaks)
      values_json(q, entry->value, m, true, json);
    api_json_object_end(json);
  }
}

/* A service that the caller cannot see counts as missing. */
static bool has_service(const struct query *q) {
  struct api_records all = api_records_with_sandboxes(&q->request->api->cache, API_SERVICES);
  for (const Model__Service *service; (service = api_next(&all));)
    if (selects_service(q, service))
      return true;
  return false;
}

static bool has_node(const struct query *q) {
  struct api_records all = api_records(&q->request->api->cache, API_NODES);
  for (const Model__Node *node; (node = api_next(&all));)
    if (matches(q->node, PB_STR(node->name)))
      return true;

  AUTO_FREE char *key = xasprintf(HISTORY_NODE "%s", q->node);
  return history_find(q->history, key, 0) != NULL; /* a removed node */
}

static void metric_warning_json(const struct query *q, struct api_json *json) {
  AUTO_BUF struct buf text = BUF_INIT(1024);
  buf_add_str(&text, "Unknown metric.");

  const struct {
    bool selected;
    const char *title;
    const char *const *metrics;
  } kinds[] = {{q->node || (!q->service && !q->project), "Nodes", history_node_metrics}, {!q->node, "Services", history_service_metrics}};
  for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
    if (!kinds[i].selected)
      continue;

    buf_printf(&text, " %s have", kinds[i].title);
    for (unsigned m = 0; m < HISTORY_METRICS; m++) {
      if (matches(q->metric, kinds[i].metrics[m]))
        return;
      buf_printf(&text, " %s%c", kinds[i].metrics[m], m + 1 < HISTORY_METRICS ? ',' : '.');
    }
  }
  api_json_str(json, NULL, buf_str(&text));
}

/* These are not errors, because released clients expect status 200. */
static void query_warnings_json(const struct query *q, struct api_json *json) {
  const bool of_services = q->service || q->project;
  if (api_request_query(q->request, "until"))
    api_json_str(json, NULL, "The until parameter is not supported. Every series ends at the current time.");
  if (q->node && of_services)
    api_json_str(json, NULL, "The node parameter cannot be combined with service or project. Use separate requests.");
  if (q->node && !has_node(q))
    api_json_str(json, NULL, "Unknown node. Check its name.");
  if (of_services && !has_service(q))
    api_json_str(json, NULL, "No service matches. Check the service and project names.");
  if (q->metric)
    metric_warning_json(q, json);
}

static void warnings_json(const struct query *q, struct api_json *json) {
  const struct api *api = q->request->api;
  const struct err *error = recorder_save_error(&api->controllers);

  api_json_array(json, "warnings");
  query_warnings_json(q, json);
  if (error) {
    const char *cause = error->sys_errno ? strerror(error->sys_errno) : err_code_text(error->code);
    AUTO_FREE char *text =
        xasprintf("Master %s cannot save the metrics history (%s), so a restart can lose recent metrics. Check its disk.", api->config->name, cause);
    api_json_str(json, NULL, text);
  }
  if (history_is_full(q->history)) {
    AUTO_FREE char *text = xasprintf("The metrics history is limited to %u nodes and services. Use Prometheus for more.", HISTORY_SUBJECTS_MAX);
    api_json_str(json, NULL, text);
  }
  api_json_array_end(json);
}

static int read_range(struct query *q, struct err *err) {
  uint64_t revision;
  int64_t from_ms;
  if (api_parse_since(q->request, &revision, &from_ms, err) < 0 || revision)
    return err_set(err, ERR_INVALID, "since: must be a duration such as 2h, or a timestamp");

  q->range = history_range(q->history, from_ms ? from_ms : api_now_ms(q->request->api) - HOUR_MS);
  if (count_values(q) > VALUES_MAX)
    return err_set(err, ERR_INVALID, "the response would exceed %zu values: filter by project, service, node or metric", VALUES_MAX);
  return 0;
}

void api_get_metrics_history(struct api_request *r) {
  struct query q = {.request = r,
                    .history = recorder_history(&r->api->controllers),
                    .node = api_request_query(r, "node"),
                    .service = api_request_query(r, "service"),
                    .project = api_request_query(r, "project"),
                    .metric = api_request_query(r, "metric"),
                    .peaks = api_request_flag(r, "peaks")};
  struct err err;
  if (read_range(&q, &err) < 0) {
    api_fail(r, &err);
    return;
  }

  struct api_json json = api_reply_json(r, 200);
  api_json_u64(&json, "interval", (uint64_t)history_interval_ms(&q.range) / 1000);
  api_json_time(&json, "start", q.range.count ? q.range.first * history_interval_ms(&q.range) : 0);

  api_json_array(&json, "series");
  for (size_t i = 0; i < q.history->subjects.count; i++)
    if (is_requested(&q, &q.history->subjects.list[i]))
      subject_json(&q, &q.history->subjects.list[i], &json);
  api_json_array_end(&json);

  warnings_json(&q, &json);
  api_reply_end(r);
}
