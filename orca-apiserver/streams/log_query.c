#include "orca-apiserver/streams/log_query.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/spec/spec.h"
#include "orca-apiserver/rest/lookup.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/state/job_runs.h"
#include "orca-apiserver/streams/member_query.h"
#include "orca-apiserver/streams/sidecar_query.h"

/* ---- the position of a client ---- */

static int parse_place(const char *text, size_t len, struct log_resume_place *ret) {
  const char *colon = memchr(text, ':', len);
  char number[24];
  if (!colon || colon == text || (size_t)(colon - text) >= sizeof number || strspn(text, "0123456789") != (size_t)(colon - text))
    return -1;
  memcpy(number, text, (size_t)(colon - text));
  number[colon - text] = 0;
  ret->number = strtoull(number, NULL, 10);
  return log_mark_parse(colon + 1, len - (size_t)(colon + 1 - text), &ret->mark);
}

int log_resume_parse(const char *text, struct log_resume *ret, struct err *err) {
  *ret = (struct log_resume){0};
  if (*text == '@') {
    char *end;
    long long began = strtoll(text + 1, &end, 10);
    if (text[1] < '0' || text[1] > '9' || (*end && *end != ',') || began == INT64_MAX)
      return err_set(err, ERR_INVALID, "resume: missing timestamp");
    ret->began_ns = began;
    text = *end ? end + 1 : end;
  }
  size_t most = 1;
  for (const char *p = text; *p; p++)
    most += *p == ',';
  if (most > LOG_SOURCES_MAX)
    return err_set(err, ERR_INVALID, "resume: too many log positions");
  ret->places = xcalloc(most, sizeof *ret->places);
  while (*text) {
    size_t len = strcspn(text, ",");
    if (parse_place(text, len, &ret->places[ret->count]) < 0) {
      free(ret->places);
      *ret = (struct log_resume){0};
      return err_set(err, ERR_INVALID, "resume: invalid log position");
    }
    ret->count++;
    text += len + (text[len] == ',');
  }
  return 0;
}

/* ---- the request ---- */

const Model__JobRun *log_query_run(const struct log_query *q, const struct api_cache *cache) {
  size_t count;
  const struct api_smap_entry *list = api_cache_of_service(cache, API_JOB_RUNS, q->project, q->name, &count);
  for (size_t i = count; i-- > 0;) {
    const Model__JobRun *run = API_MSG(&list[i], Model__JobRun);
    if (q->run ? run->number == q->run : run->instance && (q->only ? run->instance == q->only : run->state != MODEL__RUN_STATE__RUN_SKIPPED))
      return run;
  }
  return NULL;
}

static int find_subject(struct api_request *request, struct log_query *q, struct err *err) {
  struct api_subject of;
  if (api_find_subject(request, &of, err) < 0)
    return -1;
  api_text_copy(q->project, sizeof q->project, of.project);
  api_text_copy(q->name, sizeof q->name, of.name);
  q->job = of.job != NULL;
  q->created_ms = of.job ? of.job->created_ms : of.service->created_ms;
  return 0;
}

static int parse_number(const char *text, const char *what, uint64_t *ret, struct err *err) {
  return api_parse_number(text, ret) && strlen(text) <= 18 ? 0 : err_set(err, ERR_INVALID, "%s: expected a number", what);
}

static int parse_options(struct api_request *request, struct log_query *q, struct err *err) {
  const char *tail = api_request_query(request, "tail"), *since = api_request_query(request, "since"),
             *instance = api_request_query(request, "instance"), *resume = api_request_query(request, "resume"),
             *run = api_request_query(request, "run");
  int64_t ms;
  uint64_t age;
  const char *sidecar;
  if (sidecar_query(request, q->project, q->name, &sidecar, err) < 0 || member_query(request, q->project, q->name, &q->member, err) < 0)
    return -1;
  api_text_copy(q->sidecar, sizeof q->sidecar, sidecar ? sidecar : "");
  q->follow = api_request_flag(request, "follow");
  q->events = q->follow || api_request_flag(request, "events");
  q->timestamps = api_request_flag(request, "timestamps");
  q->has_tail = tail && *tail && strcmp(tail, "all") != 0;
  if (q->has_tail && parse_number(tail, "tail", &q->tail, err) < 0)
    return -1;
  if (since && *since) {
    if (api_time_parse(since, &ms) == 0)
      q->since_ns = ms > INT64_MAX / NS_PER_MS ? INT64_MAX : ms > 0 ? ms * NS_PER_MS : 0;
    else if (spec_parse_duration(since, &age, NULL) == 0 && age < INT64_MAX / NS_PER_MS)
      q->since_ns = loop_wall(request->api->loop) - (int64_t)age * NS_PER_MS;
    else
      return err_set(err, ERR_INVALID, "since: expected a timestamp (2026-01-02T03:04:05Z) or a duration (10m)");
  }
  if (run && *run && parse_number(run, "run", &q->run, err) < 0)
    return -1;
  q->follows_run = q->run && q->follow;
  if (api_request_flag(request, "release") && !q->job) {
    const Model__JobRun *newest = api_last_run(&request->api->cache, q->project, q->name, false);
    if (!newest)
      return err_set(err, ERR_NOT_FOUND, "%s/%s has not run a release command", q->project, q->name);
    q->run = newest->number;
  }
  q->job |= q->run != 0; /* a release command runs like a job */
  if (q->run && !log_query_run(q, &request->api->cache))
    return err_set(err, ERR_NOT_FOUND, "%s/%s has no run %" PRIu64, q->project, q->name, q->run);
  q->previous = api_request_flag(request, "previous");
  if (q->previous && (q->follow || q->run || resume))
    return err_set(err, ERR_INVALID, "previous: cannot be combined with follow, run, release or resume");
  q->requests = api_request_flag(request, "requests");
  if (q->requests && (q->job || q->previous || *q->sidecar || (instance && *instance)))
    return err_set(err, ERR_INVALID,
                   "requests: applies only to a whole service, and cannot be combined with instance, container, previous, run or release");
  if (q->requests && q->since_ns < q->created_ms * NS_PER_MS) /* not those of an earlier service of that name */
    q->since_ns = q->created_ms * NS_PER_MS;
  if (instance && *instance) {
    const char *dot = strrchr(instance, '.'); /* accepts 3, web.3 and shop/web.3 */
    if (parse_number(dot ? dot + 1 : instance, "instance", &q->only, err) < 0)
      return -1;
    bool there = q->only && api_cache_instance(&request->api->cache, q->project, q->name, q->only);
    if (!there && !(q->only && (q->previous || (q->job && log_query_run(q, &request->api->cache)))))
      return err_set(err, ERR_NOT_FOUND, "no such instance: %s/%s.%" PRIu64 "; use `--previous` for the logs of removed instances", q->project,
                     q->name, q->only);
  }
  if (!resume && !q->previous)
    resume = request->last_event_id;
  return resume ? log_resume_parse(resume, &q->resume, err) : 0;
}

int log_query_parse(struct api_request *request, struct log_query *ret, struct err *err) {
  *ret = (struct log_query){0};
  if (find_subject(request, ret, err) < 0)
    return -1;
  return parse_options(request, ret, err);
}

void log_query_fini(struct log_query *q) {
  free(q->resume.places);
}

bool log_query_is_resumed(const struct log_query *q) {
  return q->resume.began_ns || q->resume.count;
}
