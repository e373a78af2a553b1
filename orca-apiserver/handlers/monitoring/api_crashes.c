/* GET /crashes: the unexpected exits of services' containers, newest first. They are read from the event history, so they outlast the instances. */
#include <stdlib.h>
#include <string.h>

#include "common/cleanup.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/views/explain_view.h"

#define DAY_MS INT64_C(86400000)
/* Agents of all releases write "exit code N...", and for a sidecar "container NAME: exit code N...". */
#define EXIT_CODE "exit code "
#define SIDECAR "container "

static bool is_release_command(const struct api_cache *cache, const Model__Event *event) {
  struct api_records runs = api_records_of(cache, API_JOB_RUNS, event->project, event->service);
  for (const Model__JobRun *run; (run = api_next(&runs));)
    if (run->instance == event->instance)
      return true;
  return false;
}

/* An agent warns only about a container that should have kept running. */
static bool is_crash(const struct api_cache *cache, const Model__Event *event) {
  if (strcmp(PB_STR(event->kind), "instance.exited") != 0 || strcmp(PB_STR(event->severity), "warn") != 0)
    return false;

  const Model__Service *service = api_cache_service(cache, PB_STR(event->project), PB_STR(event->service), NULL);
  return service && service->created_ms <= event->ms && !is_release_command(cache, event);
}

static bool is_requested(struct api_request *r, const Model__Event *event) {
  const char *project = api_request_query(r, "project"), *service = api_request_query(r, "service");
  if ((project && strcmp(project, event->project) != 0) || (service && strcmp(service, event->service) != 0))
    return false;
  return api_request_sees(r, event->project);
}

/* An instance's status has the output only of its main container's latest exit. */
static ProtobufCBinaryData last_lines(const struct api_cache *cache, const Model__Event *event) {
  const Model__Instance *instance = api_cache_instance(cache, event->project, event->service, event->instance);
  const Model__InstanceStatus *status = instance ? api_cache_instance_status(cache, instance) : NULL;
  bool of_sidecar = strncmp(PB_STR(event->message), SIDECAR, strlen(SIDECAR)) == 0;

  if (of_sidecar || !status || !status->has_last_lines || status->ended_ms > event->ms)
    return (ProtobufCBinaryData){0};
  return status->last_lines;
}

static void crash_json(const struct api_cache *cache, const Model__Event *event, struct api_json *json) {
  char instance[INSTANCE_ID_MAX];
  instance_id(instance, event->project, event->service, event->instance);

  api_json_object(json, NULL);
  api_json_time(json, "time", event->ms);
  api_json_id(json, "service", event->project, event->service);
  api_json_str(json, "instance", instance);
  api_json_str(json, "node", PB_STR(event->node));
  api_json_str(json, "reason", PB_STR(event->message));

  const char *code = strstr(PB_STR(event->message), EXIT_CODE);
  if (code)
    api_json_i64(json, "exit_code", strtoll(code + strlen(EXIT_CODE), NULL, 10));
  else
    api_json_null(json, "exit_code");

  const ProtobufCBinaryData lines = last_lines(cache, event);
  api_lines_json(json, "lines", &lines);
  api_json_object_end(json);
}

static int read_query(struct api_request *r, int64_t *from_ms, size_t *limit, struct err *err) {
  uint64_t revision;
  if (api_parse_since(r, &revision, from_ms, err) < 0)
    return -1;
  if (revision)
    return err_set(err, ERR_INVALID, "since: must be a duration such as 2h, or a timestamp");

  if (!*from_ms)
    *from_ms = api_now_ms(r->api) - DAY_MS;
  return api_parse_limit(r, limit, err);
}

void api_get_crashes(struct api_request *r) {
  int64_t from_ms;
  size_t limit = 0;
  struct err err;
  if (read_query(r, &from_ms, &limit, &err) < 0) {
    api_fail(r, &err);
    return;
  }

  const struct api_cache *cache = &r->api->cache;
  size_t count, total = 0;
  const struct api_smap_entry *events = api_cache_all(cache, API_HISTORY_APISERVER, &count); /* ordered by time */
  struct api_json json = api_reply_json(r, 200);
  api_json_array(&json, "crashes");
  for (size_t i = count; i-- > 0;) {
    const struct api_object *object = events[i].value;
    AUTO_PB Model__Event *event = (Model__Event *)(void *)pb_unpack(&model__event__descriptor, object->bytes, object->len, NULL);
    if (event && event->ms < from_ms)
      break;
    if (event && is_crash(cache, event) && is_requested(r, event) && total++ < limit)
      crash_json(cache, event, &json);
  }
  api_json_array_end(&json);

  api_json_u64(&json, "total", total);
  api_reply_end(r);
}
