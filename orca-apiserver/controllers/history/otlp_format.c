#include "orca-apiserver/controllers/history/otlp_format.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "orca-apiserver/state/json_out.h"

static void attribute(struct api_json *json, const char *key, const char *value) {
  api_json_object(json, NULL);
  api_json_str(json, "key", key);
  api_json_object(json, "value");
  api_json_str(json, "stringValue", value);
  api_json_object_end(json);
  api_json_object_end(json);
}

/* ---- metrics ---- */

static void point(struct api_json *json, const char *key, double value, int64_t now_ms) {
  const char *name = strchr(key, '/') + 1, *slash = strchr(name, '/');
  char text[40], project[64] = "";
  api_json_object(json, NULL);
  api_json_array(json, "attributes");
  if (slash) {
    snprintf(project, sizeof project, "%.*s", (int)(slash - name), name);
    attribute(json, "service.namespace", project);
    attribute(json, "service.name", slash + 1);
  } else {
    attribute(json, "host.name", name);
  }
  api_json_array_end(json);
  snprintf(text, sizeof text, "%" PRId64 "000000", now_ms);
  api_json_str(json, "timeUnixNano", text);
  snprintf(text, sizeof text, "%.6g", value);
  api_json_raw(json, "asDouble", text);
  api_json_object_end(json);
}

static void metric(const struct history *h, const char *kind, unsigned which, int64_t now_ms, struct api_json *json) {
  const char *const *names = strcmp(kind, "node") == 0 ? history_node_metrics : history_service_metrics;
  const struct history_range newest = history_range(h, h->now_ms);
  char text[80];
  size_t count;
  snprintf(text, sizeof text, "%s/", kind);
  const struct api_smap_entry *subjects = api_smap_prefix(&h->subjects, text, &count);
  snprintf(text, sizeof text, "orca.%s.%s", kind, names[which]);
  api_json_object(json, NULL);
  api_json_str(json, "name", text);
  api_json_object(json, "gauge");
  api_json_array(json, "dataPoints");
  for (size_t i = 0; i < count; i++) {
    double value = history_point(h, subjects[i].value, which, &newest, 0).mean;
    if (!isnan(value))
      point(json, subjects[i].key, value, now_ms);
  }
  api_json_array_end(json);
  api_json_object_end(json);
  api_json_object_end(json);
}

void otlp_format_metrics(const struct history *history, const char *cluster, int64_t now_ms, struct buf *to) {
  struct api_json json = {.out = to};
  api_json_object(&json, NULL);
  api_json_array(&json, "resourceMetrics");
  api_json_object(&json, NULL);
  api_json_object(&json, "resource");
  api_json_array(&json, "attributes");
  attribute(&json, "orca.cluster", cluster);
  api_json_array_end(&json);
  api_json_object_end(&json);
  api_json_array(&json, "scopeMetrics");
  api_json_object(&json, NULL);
  api_json_array(&json, "metrics");
  for (unsigned m = 0; m < HISTORY_METRICS; m++)
    metric(history, "node", m, now_ms, &json);
  for (unsigned m = 0; m < HISTORY_METRICS; m++)
    metric(history, "service", m, now_ms, &json);
  api_json_array_end(&json);
  api_json_object_end(&json);
  api_json_array_end(&json);
  api_json_object_end(&json);
  api_json_array_end(&json);
  api_json_object_end(&json);
}

/* ---- spans ---- */

static void time_text(struct api_json *json, const char *key, int64_t ns) {
  char text[32];
  snprintf(text, sizeof text, "%" PRId64, ns);
  api_json_str(json, key, text);
}

static void span_json(const Node__Span *s, struct api_json *json) {
  const char *service = PB_STR(s->service), *slash = strchr(service, '/');
  char status[16], project[64] = "";
  snprintf(status, sizeof status, "%u", PB_GET(s, status, 0));
  snprintf(project, sizeof project, "%.*s", slash ? (int)(slash - service) : 0, service);
  api_json_object(json, NULL);
  api_json_str(json, "traceId", PB_STR(s->trace));
  api_json_str(json, "spanId", PB_STR(s->id));
  if (*PB_STR(s->parent))
    api_json_str(json, "parentSpanId", s->parent);
  api_json_str(json, "name", PB_STR(s->method));
  api_json_u64(json, "kind", 2); /* a server's */
  time_text(json, "startTimeUnixNano", PB_GET(s, end_ns, 0) - (int64_t)PB_GET(s, us, 0) * 1000);
  time_text(json, "endTimeUnixNano", PB_GET(s, end_ns, 0));
  api_json_array(json, "attributes");
  attribute(json, "http.request.method", PB_STR(s->method));
  attribute(json, "server.address", PB_STR(s->host));
  attribute(json, "url.path", PB_STR(s->path));
  attribute(json, "http.response.status_code", status);
  attribute(json, "orca.project", project);
  attribute(json, "orca.service", slash ? slash + 1 : service);
  api_json_array_end(json);
  if (PB_GET(s, status, 0) >= 500) {
    api_json_object(json, "status");
    api_json_u64(json, "code", 2);
    api_json_object_end(json);
  }
  api_json_object_end(json);
}

void otlp_format_spans(const char *node, const Node__Spans *spans, struct buf *to) {
  struct api_json json = {.out = to};
  api_json_object(&json, NULL);
  api_json_object(&json, "resource");
  api_json_array(&json, "attributes");
  attribute(&json, "service.name", "orca-proxy");
  attribute(&json, "host.name", node);
  api_json_array_end(&json);
  api_json_object_end(&json);
  api_json_array(&json, "scopeSpans");
  api_json_object(&json, NULL);
  api_json_array(&json, "spans");
  for (size_t i = 0; i < spans->n_spans; i++)
    span_json(spans->spans[i], &json);
  api_json_array_end(&json);
  api_json_object_end(&json);
  api_json_array_end(&json);
  api_json_object_end(&json);
}
