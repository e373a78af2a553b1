#include "orca-apiserver/streams/log_query.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/spec/rules/log_settings.h"
#include "common/spec/spec.h"
#include "orca-apiserver/gateway/gateway.h"
#include "orca-apiserver/rest/lookup.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/state/feature_levels.h"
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

/* Returns NULL if the parameter is missing or empty. */
static const char *value_of(const struct api_request *request, const char *name) {
  const char *text = api_request_query(request, name);
  return text && *text ? text : NULL;
}

/* Returns the part of a valid timestamp that api_time_parse() drops. */
static int64_t submillisecond_ns(const char *timestamp) {
  const char *dot = strchr(timestamp, '.');
  size_t digits = dot ? strspn(dot + 1, "0123456789") : 0;
  int64_t ns = 0;
  for (size_t i = 4; i <= 9; i++)
    ns = ns * 10 + (i <= digits ? dot[i] - '0' : 0);
  return ns;
}

/* Leaves *ret unchanged without the parameter. */
static int parse_time(const struct api_request *request, const char *name, bool exact, int64_t *ret, struct err *err) {
  const char *text = value_of(request, name);
  int64_t ms;
  uint64_t age;
  if (!text)
    return 0;

  if (api_time_parse(text, &ms) == 0) {
    ms = MIN(ms, INT64_MAX / NS_PER_MS - 1);
    *ret = MAX(ms, 0) * NS_PER_MS + (exact ? submillisecond_ns(text) : 0);
    return 0;
  }

  if (spec_parse_duration(text, &age, NULL) < 0 || age >= INT64_MAX / NS_PER_MS)
    return err_set(err, ERR_INVALID, "%s: expected a timestamp (2026-01-02T03:04:05Z) or a duration (10m)", name);
  *ret = loop_wall(request->api->loop) - (int64_t)age * NS_PER_MS;
  return 0;
}

static int choose_history(const struct api_request *request, struct log_query *q, struct err *err) {
  bool wanted = api_request_flag(request, "history"), previous = api_request_flag(request, "previous");
  bool resumed = api_request_query(request, "resume") || (request->last_event_id && !previous);
  bool excluded = q->follow || resumed || api_request_flag(request, "requests") || (value_of(request, "history") && !wanted);

  wanted |= q->grep || q->limit || q->until_ns != INT64_MAX;
  if (wanted && excluded)
    return err_set(err, ERR_INVALID, "until, grep, limit and history cannot be combined with follow, requests, resume or history=false");

  wanted |= value_of(request, "since") != NULL;
  q->history = previous || (wanted && !excluded);
  if (previous && !wanted && !value_of(request, "tail")) {
    q->has_tail = true;
    q->tail = LOG_PREVIOUS_TAIL;
  }
  return 0;
}

/* Only the nodes' search processes compile the pattern: regcomp(3) has no bounds on time or memory. */
static int parse_search(const struct api_request *request, struct log_query *q, struct err *err) {
  q->until_ns = INT64_MAX;
  if (parse_time(request, "until", true, &q->until_ns, err) < 0)
    return -1;
  if (q->since_ns && q->until_ns < q->since_ns)
    return err_set(err, ERR_INVALID, "until: must not be earlier than since");

  q->grep = xstrdup(value_of(request, "grep"));
  q->ignore_case = api_request_flag(request, "ignore_case");
  q->unfiltered = api_request_flag(request, "unfiltered");
  if (q->grep && strlen(q->grep) > LOG_PATTERN_MAX)
    return err_set(err, ERR_INVALID, "grep: must be at most %u bytes long", LOG_PATTERN_MAX);

  const char *text = value_of(request, "limit");
  uint64_t limit = 0;
  if (text && (!api_parse_number(text, &limit) || !limit || limit > LOG_LIMIT_MAX))
    return err_set(err, ERR_INVALID, "limit: expected a number from 1 to %u", LOG_LIMIT_MAX);
  if (limit && q->has_tail)
    return err_set(err, ERR_INVALID, "limit: cannot be combined with tail");
  q->limit = (uint32_t)limit;

  return choose_history(request, q, err);
}

static bool any_revision_has_sidecar(const struct api_cache *cache, const struct log_query *q, const char *sidecar) {
  struct api_records all = api_records_of(cache, API_REVISIONS, q->project, q->name);
  for (const Model__Revision *revision; (revision = api_next(&all));)
    for (size_t i = 0; revision->spec && i < revision->spec->n_containers; i++)
      if (strcmp(PB_STR(revision->spec->containers[i]->name), sidecar) == 0)
        return true;
  return false;
}

static int parse_sidecar(const struct api_request *request, struct log_query *q, struct err *err) {
  const char *sidecar = value_of(request, "container");
  if (!sidecar)
    return 0;

  bool in_history = q->history && any_revision_has_sidecar(&request->api->cache, q, sidecar);
  if (!in_history && sidecar_query(request, q->project, q->name, &sidecar, err) < 0)
    return -1;
  api_text_copy(q->sidecar, sizeof q->sidecar, sidecar);
  return 0;
}

/* The record of a finished run has only its last lines, so the history is the better source if its node can be asked. */
static bool is_run_in_history(const struct api_request *request, const struct log_query *q) {
  const struct api_cache *cache = &request->api->cache;
  if (!q->run || q->follow || request->last_event_id || api_request_query(request, "resume") || value_of(request, "history"))
    return false;

  const Model__JobRun *run = log_query_run(q, cache);
  if (!run || !api_run_is_over(run) || !request->api->gateway)
    return false;
  return gateway_agent(request->api->gateway, PB_STR(run->node)) && node_has_feature_level(cache, PB_STR(run->node), FEATURE_LEVEL_TEAMS);
}

static int parse_options(struct api_request *request, struct log_query *q, struct err *err) {
  const char *tail = api_request_query(request, "tail"), *instance = api_request_query(request, "instance"),
             *resume = api_request_query(request, "resume"), *run = api_request_query(request, "run");
  if (member_query(request, q->project, q->name, &q->member, err) < 0)
    return -1;
  q->follow = api_request_flag(request, "follow");
  q->events = q->follow || api_request_flag(request, "events");
  q->timestamps = api_request_flag(request, "timestamps");
  q->has_tail = tail && *tail && strcmp(tail, "all") != 0;
  if (q->has_tail && parse_number(tail, "tail", &q->tail, err) < 0)
    return -1;
  if (parse_time(request, "since", false, &q->since_ns, err) < 0 || parse_search(request, q, err) < 0)
    return -1;
  if (parse_sidecar(request, q, err) < 0)
    return -1;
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
    if (!there && !(q->only && (q->history || (q->job && log_query_run(q, &request->api->cache)))))
      return err_set(err, ERR_NOT_FOUND, "no such instance: %s/%s.%" PRIu64 "; use `--previous` for the logs of removed instances", q->project,
                     q->name, q->only);
  }
  q->history |= is_run_in_history(request, q);
  if (q->history && q->run && !q->only) {
    const Model__JobRun *selected = log_query_run(q, &request->api->cache);
    q->only = selected && selected->instance ? selected->instance : UINT64_MAX; /* a run without a container has no lines */

    /* A restored service reuses instance numbers, but not revisions. */
    const Model__Revision *revision = selected ? api_cache_revision(&request->api->cache, q->project, q->name, selected->revision) : NULL;
    if (revision)
      q->created_ms = MAX(q->created_ms, revision->created_ms);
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
  free(q->grep);
}

bool log_query_is_resumed(const struct log_query *q) {
  return q->resume.began_ns || q->resume.count;
}
