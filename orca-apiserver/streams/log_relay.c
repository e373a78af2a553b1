/* GET /services/{name}/logs: the logs of a service's instances, or of a job's runs, sorted by time.
 *
 * Each instance's log is a stream from its node's agent. A slow client pauses these streams (bus_call_hold): at most a few chunks of each are
 * buffered. While a log is followed, new instances are added and removed ones dropped; a lost agent is reported, and its log continues where it
 * stopped. A client that was disconnected continues in the same way: the id of each event is the position in its instance's log.
 *
 * A search of the log history has one stream per node instead. Lines that a node has not stored are read from their containers. Threads: the loop's.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/log.h"
#include "common/logs/last_lines.h"
#include "common/logs/newest_times.h"
#include "common/spec/rules/log_settings.h"
#include "orca-apiserver/gateway/gateway.h"
#include "orca-apiserver/rest/calls.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/state/feature_levels.h"
#include "orca-apiserver/state/job_runs.h"
#include "orca-apiserver/state/route_claims.h"
#include "orca-apiserver/streams/log_merge.h"
#include "orca-apiserver/streams/log_notices.h"
#include "orca-apiserver/streams/log_query.h"
#include "orca-apiserver/streams/log_writer.h"
#include "orca-apiserver/streams/run_output.h"

#define CHUNKS_MAX 4u /* chunks buffered of one source; then its stream is paused */
#define PIECE ((size_t)60 << 10)
#define RETRY (500 * NS_PER_MS)

struct chunk {
  Node__Item *item;
  int64_t arrived;
};

enum source_kind {
  SOURCE_LOG,     /* one instance, or with `requests` one proxy */
  SOURCE_HISTORY, /* one node */
  SOURCE_KEPT,    /* the removed instances of a node without log history */
};

struct source {
  struct relay *relay;
  enum source_kind kind;
  uint64_t number, epoch;
  char id[INSTANCE_ID_MAX], node[64];
  struct bus_call *call;
  struct chunk chunks[CHUNKS_MAX];
  size_t count, at; /* at: line of the first one */
  struct log_mark mark;
  bool first;     /* existed when the stream started */
  bool live;      /* its history is complete */
  bool over;      /* the agent has ended it */
  bool away;      /* currently not readable */
  bool known;     /* it still exists in the store */
  bool measuring; /* its agent cannot apply `limit`, so a first read only finds the cutoff */
  bool held, told_away, in_pieces;
  bool end_lost; /* its container was removed before the agent had read all of its log */
  bool counted;  /* run_output_instance_ended() was called */
  int64_t retry_at;
  char note[200]; /* to be written after the buffered lines */
};

struct relay {
  struct api_request *request; /* no reference needed: the stream belongs to the request */
  struct log_query query;
  struct log_writer writer;
  struct run_output run_output;
  bool begun, any_output;
  struct source **sources; /* by number */
  size_t count, size;
  struct loop_timer timer;

  /* Of a history search. */
  struct log_notices notices;
  struct newest_times newest;
  int64_t requested_ns, cutoff_ns; /* lines before the cutoff are beyond the limit */
  bool range_reported;
};

static void take_search_report(struct source *s, const Node__LogChunk *chunk);

/* ---- one instance's stream ---- */

static void put_line(struct source *s, const Node__LogLine *line, struct buf *out) {
  struct relay *r = s->relay;
  const struct log_query *q = &r->query;
  if (q->history && (line->ns < q->since_ns || line->ns < r->cutoff_ns || line->ns >= q->until_ns))
    return;

  r->any_output = true;
  bool err = PB_GET(line, err, false), partial = PB_GET(line, partial, false);
  static const uint8_t nothing[1];
  const uint8_t *text = line->text.len ? line->text.data : nothing;
  log_mark_seen(&s->mark, err, line->ns);
  s->in_pieces = partial;
  if (r->query.events) {
    char id[LOG_MARK_TEXT + 24], mark[LOG_MARK_TEXT];
    log_mark_text(&s->mark, mark);
    snprintf(id, sizeof id, "id: %" PRIu64 ":", s->number);
    buf_add_str(out, id);
    buf_add_str(out, mark);
    buf_add_str(out, "\nevent: log\ndata: ");
    log_line_json(out, s->id, line->ns, err, text, line->text.len, partial);
    if (r->query.requests) { /* within the object. `source` stands for the instance's number in `resume` */
      out->len--;
      buf_printf(out, ",\"node\":\"%s\",\"source\":%" PRIu64 "}", s->node, s->number);
    }
    if (q->history) {
      out->len--;
      if (line->revision)
        buf_printf(out, ",\"revision\":%" PRIu64, line->revision);
      buf_printf(out, ",\"node\":\"%s\"}", s->node);
    }
    buf_add(out, "\n\n", 2);
    return;
  }
  log_writer_text(&r->writer, out, s, line->ns, err, text, line->text.len, partial);
}

static void drop_chunk(struct source *s) {
  pb_free(s->chunks[0].item);
  memmove(s->chunks, s->chunks + 1, --s->count * sizeof *s->chunks);
  s->at = 0;
}

static void wake(void *arg) {
  const struct relay *r = arg;
  if (r->begun)
    api_stream_wake(r->request);
}

static void refuse(struct source *s, const char *why) {
  log_warn("rejected log data from an agent", "instance", s->id, "error", why);
  if (s->relay->query.history)
    log_notices_add(&s->relay->notices, "failed", s->node, 0, "the search failed on node %s: %s", s->node, why);
  bus_call_cancel(s->call);
  s->call = NULL;
  s->over = true;
  wake(s->relay);
}

static void measure_lines(struct relay *r, const Node__LogChunk *chunk) {
  for (size_t i = 0; i < chunk->n_lines; i++) {
    const Node__LogLine *line = chunk->lines[i];
    if (line->ns >= r->query.since_ns && line->ns < r->query.until_ns)
      newest_times_add(&r->newest, line->ns);
  }
}

static void on_item(void *arg, const uint8_t *body, size_t len) {
  struct source *s = arg;
  struct err err;
  Node__Item *item = (Node__Item *)pb_unpack(&node__item__descriptor, body, len, &err);
  if (!item || item->body_case != NODE__ITEM__BODY_LOG) {
    pb_free(item);
    refuse(s, item ? "invalid log chunk" : err.msg);
    return;
  }
  for (size_t i = 0; i < item->log->n_lines; i++)
    if (PB_GET(item->log->lines[i], ns, 0) <= 0) {
      pb_free(item);
      refuse(s, "a log line has no timestamp");
      return;
    }
  if (s->measuring) {
    measure_lines(s->relay, item->log);
    pb_free(item);
    return;
  }

  if (s->kind == SOURCE_HISTORY)
    take_search_report(s, item->log);
  s->told_away = false;
  s->live |= PB_GET(item->log, live, false);
  if (item->log->n_lines) {
    s->chunks[s->count++] = (struct chunk){item, loop_now(s->relay->request->api->loop)};
    if (s->count == CHUNKS_MAX) {
      s->held = true;
      bus_call_hold(s->call);
    }
  } else {
    s->end_lost |= PB_GET(item->log, lost, false);
    pb_free(item);
  }
  wake(s->relay);
}

/* If no line of an attempt could be read, run_output_end() writes the saved log tail instead of a note, unless the run is retried. */
static bool awaits_saved_tail(const struct source *s) {
  return s->end_lost && !s->mark.ns && !s->count && run_output_is_current_attempt(&s->relay->run_output, s->number);
}

static void count_as_ended(struct source *s) {
  if (!s->counted)
    run_output_instance_ended(&s->relay->run_output, s->number);
  s->counted = true;
}

static void on_done(void *arg, const uint8_t *body, size_t len) {
  (void)body;
  (void)len;
  struct source *s = arg;
  s->call = NULL;
  s->held = false;
  if (s->measuring) {
    s->measuring = false;
    s->relay->cutoff_ns = newest_times_cutoff(&s->relay->newest);
    wake(s->relay);
    return;
  }

  s->over = true;
  if (!awaits_saved_tail(s))
    count_as_ended(s);
  wake(s->relay);
}

static void on_failed(void *arg, const struct err *why) {
  struct source *s = arg;
  s->call = NULL;
  s->held = false;
  s->away = true;
  s->retry_at = loop_now(s->relay->request->api->loop) + RETRY;
  s->over = !s->relay->query.follow;
  if (s->kind == SOURCE_HISTORY) {
    log_notices_add(&s->relay->notices, "failed", s->node, 0, "the search failed on node %s: %s", s->node, why->msg);
  } else if (why->code != ERR_NOT_FOUND && (s->over || !s->told_away)) {
    api_message_copy(s->note, sizeof s->note, why->msg);
    for (char *p = s->note; *p; p++)
      if ((unsigned char)*p < 0x20 || *p == 0x7f)
        *p = ' ';
    s->told_away = true;
  }
  wake(s->relay);
}

static const struct log_resume_place *place_of(const struct relay *r, uint64_t number) {
  for (size_t i = 0; i < r->query.resume.count; i++)
    if (r->query.resume.places[i].number == number)
      return &r->query.resume.places[i];
  return NULL;
}

static Node__LogSearch search_of(const struct log_query *q) {
  Node__LogSearch search = NODE__LOG_SEARCH__INIT;
  PB_SET(&search, created_ms, q->created_ms);
  PB_SET(&search, ignore_case, q->ignore_case);
  PB_SET(&search, limit, q->limit);
  PB_SET(&search, member, q->member);
  PB_SET(&search, removed_only, q->previous);
  if (q->until_ns != INT64_MAX)
    PB_SET(&search, until_ns, q->until_ns);
  if (q->grep)
    PB_SET(&search, pattern, ((ProtobufCBinaryData){strlen(q->grep), (uint8_t *)q->grep}));
  return search;
}

static void request_log(struct source *s, struct bus_conn *conn) {
  static const struct bus_call_ops ops = {.done = on_done, .failed = on_failed, .item = on_item};
  struct relay *r = s->relay;
  const struct log_query *q = &r->query;
  Node__ReadLogs read = NODE__READ_LOGS__INIT;
  char service[INSTANCE_ID_MAX];
  snprintf(service, sizeof service, "%s/%s", q->project, q->name);
  read.instance = q->requests ? service : s->id;
  if (q->requests)
    PB_SET(&read, requests, true);
  read.container = *q->sidecar ? r->query.sidecar : NULL;
  PB_SET(&read, follow, q->follow);
  Node__LogSearch search = search_of(q);
  if (s->kind == SOURCE_HISTORY)
    read.search = &search;
  if (s->kind == SOURCE_KEPT)
    PB_SET(&read, previous_since_ms, q->created_ms);
  bool resumed = log_query_is_resumed(q);
  if (s->mark.ns) {
    PB_SET(&read, after_ns, s->mark.ns);
    PB_SET(&read, after_count, s->mark.count);
    PB_SET(&read, after_err, s->mark.err);
  } else {
    /* Without a position, the client has seen nothing of this instance: start at the beginning of the stream if only a part was requested. */
    int64_t began = q->resume.began_ns ? q->resume.began_ns : q->resume.count ? q->resume.places[0].mark.ns + 1 : 0;
    int64_t since = resumed && (q->has_tail || !q->resume.began_ns) && began > q->since_ns ? began : q->since_ns;
    since = MAX(since, r->cutoff_ns);
    if (since)
      PB_SET(&read, since_ns, since);
    if (q->has_tail && s->first && !resumed)
      PB_SET(&read, tail, q->tail);
    if (s->measuring && q->until_ns == INT64_MAX)
      PB_SET(&read, tail, q->limit + 1);
  }
  s->call = bus_call(conn, NODE_CALL(READ_LOGS, read_logs, &read), 0, &ops, s);
  s->away = false;
  s->live = false;
}

static void source_free(struct source *s) {
  bus_call_cancel(s->call);
  while (s->count)
    drop_chunk(s);
  if (s->relay->writer.partial == s)
    s->relay->writer.partial = NULL;
  free(s);
}

/* ---- instances ---- */

static struct source *find_source(struct relay *r, uint64_t number) {
  for (size_t i = 0; i < r->count; i++)
    if (r->sources[i]->number == number)
      return r->sources[i];
  return NULL;
}

static struct source *add_source(struct relay *r, uint64_t number) {
  if (r->count == LOG_SOURCES_MAX)
    return NULL;
  struct source *s = xcalloc(1, sizeof *s);
  s->relay = r;
  s->number = number;
  s->first = !r->begun || r->query.history;
  instance_id(s->id, r->query.project, r->query.name, number);
  const struct log_resume_place *place = place_of(r, number);
  if (place)
    s->mark = place->mark;
  ARRAY_PUSH(r->sources, r->count, r->size) = s;
  return s;
}

/* Every node has a proxy. */
static void update_proxy_sources(struct relay *r) {
  const struct api_cache *cache = &r->request->api->cache;
  bool exists = api_cache_service(cache, r->query.project, r->query.name, NULL) != NULL;
  struct api_records all = api_records(cache, API_NODES);
  for (size_t i = 0; i < r->count; i++) {
    struct source *s = r->sources[i];
    s->known = false;
    s->over |= !exists;
  }
  for (const Model__Node *node; exists && (node = api_next(&all));) {
    uint64_t number = (uint64_t)crypto_crc32c(0, PB_STR(node->name), strlen(PB_STR(node->name))) + 1; /* the same at every master */
    struct source *s = find_source(r, number);
    if (!s && !(s = add_source(r, number)))
      continue;
    s->known = true;
    api_text_copy(s->node, sizeof s->node, node->name);
    snprintf(s->id, sizeof s->id, "%.63s/%.63s@%.63s", r->query.project, r->query.name, s->node);
  }
}

static void update_sources(struct relay *r) {
  const struct log_query *q = &r->query;
  if (q->requests) {
    update_proxy_sources(r);
    return;
  }
  struct api_records all = api_records_of(&r->request->api->cache, API_INSTANCES, q->project, q->name);
  const Model__JobRun *run = q->run ? log_query_run(q, &r->request->api->cache) : NULL;
  for (size_t i = 0; i < r->count; i++)
    r->sources[i]->known = false;
  for (const Model__Instance *one; (one = api_next(&all));) {
    if (!one->node || !*one->node || (q->only && one->number != q->only) || (q->member && one->member != q->member))
      continue;
    struct source *s = find_source(r, one->number);
    if (!s && q->run && (!run || one->number != run->instance)) /* each attempt has its own instance */
      continue;
    if (!s && !(s = add_source(r, one->number)))
      continue;
    s->known = true;
    if (s->epoch != one->epoch) { /* it was placed again and has a new container */
      bus_call_cancel(s->call);
      s->call = NULL;
      s->over = s->away = s->held = false;
      s->epoch = one->epoch;
      api_text_copy(s->node, sizeof s->node, one->node);
    }
  }
}

static void remove_gone_sources(struct relay *r, struct buf *out) {
  size_t kept = 0;
  for (size_t i = 0; i < r->count; i++) {
    struct source *s = r->sources[i];
    bool is_gone = !s->known && !s->count && !s->end_lost && (s->over || s->away || !s->call);
    if (!is_gone) {
      r->sources[kept++] = s;
      continue;
    }

    if (!s->over && r->query.job && !r->query.follows_run) /* run_output_end() reports it for a followed run */
      log_writer_note(&r->writer, out, LOG_NOTE_LINES_MISSING, s->id, LOG_END_MISSING);
    source_free(s);
  }
  r->count = kept;
}

/* A new request waits until the buffer is empty: it resumes after the last written line, and would fetch buffered lines again. */
static bool needs_request(const struct source *s) {
  return !s->call && !s->over && !s->count;
}

static void open_due_streams(struct relay *r, struct buf *out) {
  const struct log_query *q = &r->query;
  int64_t now = loop_now(r->request->api->loop);
  const struct gateway *g = r->request->api->gateway;
  for (size_t i = 0; i < r->count; i++) {
    struct source *s = r->sources[i];
    if (!needs_request(s) || s->retry_at > now)
      continue;
    struct bus_conn *conn = !g ? NULL : q->requests ? gateway_proxy(g, s->node) : gateway_agent(g, s->node);
    if (conn)
      request_log(s, conn);
    if (s->call)
      continue;
    s->away = true;
    s->retry_at = now + RETRY;
    if (!s->told_away && out) {
      char text[160];
      snprintf(text, sizeof text, "the %s on node %s is not connected", q->requests ? "proxy" : "agent", s->node);
      if (q->history)
        log_notices_add(&r->notices, "unreachable", s->node, s->number, "%s, so its lines are missing", text);
      else
        log_writer_note(&r->writer, out, LOG_NOTE_STATE, s->id, text);
    }
    s->told_away = s->told_away || out;
    s->over = !q->follow;
  }
}

/* ---- history ---- */

static bool accepts_unsearched_lines(const struct log_query *q) {
  return !q->grep || q->unfiltered;
}

static struct source *add_search_source(struct relay *r, enum source_kind kind, const char *node, uint64_t number) {
  struct source *s = add_source(r, number);
  if (!s) {
    log_notices_add(&r->notices, "failed", node, number, "the search has reached the limit of %u nodes and instances", LOG_SOURCES_MAX);
    return NULL;
  }

  s->kind = kind;
  s->measuring = r->query.limit && kind != SOURCE_HISTORY;
  s->known = true;
  api_text_copy(s->node, sizeof s->node, node);
  if (!number)
    snprintf(s->id, sizeof s->id, "%s/%s", r->query.project, r->query.name);
  return s;
}

static bool is_searched(const struct log_query *q, const Model__Instance *instance, const char *node) {
  return instance && !q->previous && strcmp(PB_STR(instance->node), node) == 0 && (!q->only || instance->number == q->only) &&
         (!q->member || instance->member == q->member);
}

static void add_old_node(struct relay *r, const char *node) {
  const struct log_query *q = &r->query;
  log_notices_add(&r->notices, "unsupported", node, 0, "node %s runs a release without log history, so lines may be missing: run `orcactl update`",
                  node);
  if (!accepts_unsearched_lines(q))
    return;

  if (q->previous)
    add_search_source(r, SOURCE_KEPT, node, q->only);
  struct api_records all = api_records_of(&r->request->api->cache, API_INSTANCES, q->project, q->name);
  for (const Model__Instance *instance; (instance = api_next(&all));)
    if (is_searched(q, instance, node))
      add_search_source(r, SOURCE_LOG, node, instance->number);
}

/* Any node may have run an instance. Only a finished run records its node. */
static void add_node_sources(struct relay *r) {
  const struct api_cache *cache = &r->request->api->cache;
  struct api_records all = api_records(cache, API_NODES);
  if (r->query.only == UINT64_MAX)
    return;

  const Model__JobRun *run = r->query.run ? log_query_run(&r->query, cache) : NULL;
  const char *only_node = run && api_run_is_over(run) && run->instance == r->query.only ? PB_STR(run->node) : "";
  for (const Model__Node *node; (node = api_next(&all));) {
    const char *name = PB_STR(node->name);
    if (*only_node && strcmp(name, only_node) != 0)
      continue;

    if (node_has_feature_level(cache, name, FEATURE_LEVEL_TEAMS))
      add_search_source(r, SOURCE_HISTORY, name, r->query.only);
    else if (api_cache_node_status(cache, name)) /* else it has never connected */
      add_old_node(r, name);
  }
}

/* Continues in Docker's log where the container's history ends. */
static void add_unstored(struct relay *r, const char *node, const Node__LogContainer *container) {
  const struct log_query *q = &r->query;
  if (!is_searched(q, api_cache_instance(&r->request->api->cache, q->project, q->name, container->number), node))
    return;

  bool read = accepts_unsearched_lines(q);
  log_notices_add(&r->notices, "unstored", node, container->number, "node %s has not stored the newest lines (%.150s), so they %s", node,
                  PB_STR(container->unstored), read ? "are read from Docker" : "were not searched");
  struct source *s = read ? add_search_source(r, SOURCE_LOG, node, container->number) : NULL;
  if (s && container->after_ns >= q->since_ns)
    s->mark = (struct log_mark){.ns = container->after_ns, .err = container->after_err, .count = container->after_count};
}

/* The merge waits for a line from every node, so the cutoff is final before the first line is written. */
static void take_search_report(struct source *s, const Node__LogChunk *chunk) {
  struct relay *r = s->relay;
  for (size_t i = 0; i < chunk->n_gaps; i++)
    log_notices_add_gap(&r->notices, s->node, chunk->gaps[i]);
  for (size_t i = 0; i < chunk->n_unstored; i++)
    add_unstored(r, s->node, chunk->unstored[i]);
  if (!r->newest.limit || !chunk->n_newest_ns)
    return;

  for (size_t i = 0; i < chunk->n_newest_ns; i++)
    newest_times_add(&r->newest, chunk->newest_ns[i]);
  r->cutoff_ns = newest_times_cutoff(&r->newest);
}

/* A search without a start time asks for what is retained. Expiry matters to it only if it finds nothing, or if Docker may have older lines. */
static bool expiry_matters(const struct relay *r, int64_t cutoff_ns) {
  const struct log_query *q = &r->query;
  struct api_records all = api_records_of(&r->request->api->cache, API_INSTANCES, q->project, q->name);
  for (const Model__Instance *instance; (instance = api_next(&all));) {
    if (!is_searched(q, instance, PB_STR(instance->node)))
      continue;
    if (instance->created_ms < cutoff_ns / NS_PER_MS)
      return true;
    if (q->only)
      return false;
  }
  return q->since_ns || (!r->any_output && (q->events || !q->previous));
}

/* A deploy after a deletion creates a new service, whose user may expect the earlier lines. */
static void report_deletion(struct relay *r) {
  const struct log_query *q = &r->query;
  char id[SERVICE_ID_MAX], time[32];
  const Model__Removed *removed = api_record(&r->request->api->cache, API_REMOVED, service_id(id, q->project, q->name), NULL);
  if (!removed || !removed->service || removed->service->created_ms == q->created_ms)
    return;
  if (!q->events || q->only || MAX(q->since_ns, r->cutoff_ns) / NS_PER_MS > removed->removed_ms)
    return;

  api_time_text(removed->removed_ms, time);
  log_notices_add(&r->notices, "deleted", "", 0, "lines before %s are not searched: the service was deleted then", time);
}

/* A node takes its history with it. */
static void report_removed_nodes(struct relay *r, int64_t retained_ns) {
  const struct log_query *q = &r->query;
  const struct api_cache *cache = &r->request->api->cache;
  if (!q->events || (q->only && r->any_output))
    return;

  int64_t from_ns = MAX(q->since_ns, retained_ns);
  from_ns = MAX(from_ns, r->cutoff_ns);

  size_t count;
  const struct api_smap_entry *events = api_cache_all(cache, API_HISTORY_APISERVER, &count); /* ordered by time */
  while (count--) {
    const struct api_object *object = events[count].value;
    AUTO_PB Model__Event *event = (void *)pb_unpack(&model__event__descriptor, object->bytes, object->len, NULL);
    if (!event)
      continue;
    if (event->ms < from_ns / NS_PER_MS || event->ms < q->created_ms)
      return;
    if (strcmp(PB_STR(event->kind), "node.removed") != 0 && strcmp(PB_STR(event->kind), "master.removed") != 0)
      continue;

    char time[32];
    api_time_text(event->ms, time);
    log_notices_add(&r->notices, "deleted", "", 0, "lines before %s may be missing: a node was removed with its log history", time);
    return;
  }
}

static void report_range(struct relay *r) {
  const struct log_query *q = &r->query;
  const struct api_cache *cache = &r->request->api->cache;
  int64_t retention_ns = log_settings_of(api_cache_cluster(cache, NULL)).retention_ns;
  if (r->cutoff_ns)
    log_notices_add(&r->notices, "limit", "", 0, "showing only the newest %u matching lines", q->limit);
  else if (expiry_matters(r, r->requested_ns - retention_ns))
    log_notices_add_retention(&r->notices, retention_ns, r->requested_ns);
  report_deletion(r);
  report_removed_nodes(r, r->requested_ns - retention_ns);

  const Model__JobRun *run = q->run ? log_query_run(q, cache) : NULL;
  if (run && run->attempts > 1 && run->instance == q->only)
    log_notices_add(&r->notices, "attempts", "", 0, "showing only the last of %u attempts: for the others, search without selecting a run",
                    run->attempts);
}

/* Writes the notes after the lines, where a reader sees them. Returns whether all are written. */
static bool end_search(struct relay *r, struct buf *out) {
  if (!r->range_reported)
    report_range(r);
  r->range_reported = true;

  return log_notices_write(&r->notices, &r->writer, out, PIECE);
}

/* A node's stream has the lines of several instances. */
static void enter_instance(struct source *s, uint64_t number, struct buf *out) {
  if (s->kind == SOURCE_LOG || s->number == number)
    return;

  log_writer_end_line(&s->relay->writer, out);
  s->number = number;
  s->mark = (struct log_mark){0};
  instance_id(s->id, s->relay->query.project, s->relay->query.name, number);
}

/* ---- the stream ---- */

static void relay_free(void *arg) {
  struct relay *r = arg;
  r->begun = false; /* prevents wake-ups of a closed stream */
  loop_timer_cancel(r->request->api->loop, &r->timer);
  for (size_t i = 0; i < r->count; i++)
    source_free(r->sources[i]);
  free(r->sources);
  free(r->newest.times);
  log_notices_fini(&r->notices);
  log_query_fini(&r->query);
  free(r);
}

static void emit(struct source *s, int64_t until, struct buf *out) {
  const struct log_query *q = &s->relay->query;
  const Node__LogChunk *chunk = s->chunks[0].item->log;
  if (!s->at && PB_GET(chunk, lost, false))
    log_writer_note(&s->relay->writer, out, LOG_NOTE_LINES_MISSING, s->id,
                    q->requests ? "lines are missing here: requests arrived faster than they could be read"
                                : "lines are missing here: they were deleted by log rotation before they were read");
  do {
    const Node__LogLine *line = chunk->lines[s->at++];
    enter_instance(s, PB_GET(line, number, chunk->number), out);
    put_line(s, line, out);
  } while (s->at < chunk->n_lines && out->len < PIECE && (chunk->lines[s->at]->ns <= until || s->in_pieces));
  if (s->at < chunk->n_lines)
    return;
  drop_chunk(s);
  if (s->held && !s->count) {
    s->held = false;
    bus_call_resume(s->call);
  }
}

static int pick(struct relay *r, int64_t *until, int64_t *at) {
  static struct log_merge_head heads[LOG_SOURCES_MAX];
  for (size_t i = 0; i < r->count; i++) {
    const struct source *s = r->sources[i];
    heads[i] = (struct log_merge_head){.any = s->count != 0, .in_pieces = s->in_pieces};
    heads[i].state = s->over || s->away ? LOG_MERGE_OVER : s->live ? LOG_MERGE_LIVE : LOG_MERGE_HISTORY;
    if (s->count) {
      heads[i].ns = s->chunks[0].item->log->lines[s->at]->ns;
      heads[i].arrived = s->chunks[0].arrived;
    }
  }
  return log_merge_pick(heads, r->count, loop_now(r->request->api->loop), until, at);
}

static void write_notes(struct relay *r, struct buf *out) {
  for (size_t i = 0; i < r->count; i++) {
    struct source *s = r->sources[i];
    if (s->count)
      continue;

    if (*s->note)
      log_writer_note(&r->writer, out, LOG_NOTE_STATE, s->id, s->note);
    s->note[0] = 0;

    if (!s->end_lost || s->call || awaits_saved_tail(s))
      continue;
    log_writer_note(&r->writer, out, LOG_NOTE_LINES_MISSING, s->id, LOG_END_MISSING);
    s->end_lost = false;
    count_as_ended(s);
  }
}

static void give_up_unreachable(struct relay *r) {
  bool any_unreachable = false;
  for (size_t i = 0; i < r->count; i++)
    any_unreachable |= !r->sources[i]->over && r->sources[i]->told_away;
  if (!run_output_gives_up(&r->run_output, any_unreachable, loop_now(r->request->api->loop)))
    return;

  for (size_t i = 0; i < r->count; i++)
    r->sources[i]->over |= r->sources[i]->away;
}

static bool is_over(const struct relay *r) {
  const struct log_query *q = &r->query;
  const struct api_cache *cache = &r->request->api->cache;
  for (size_t i = 0; i < r->count; i++)
    if (!r->sources[i]->over || r->sources[i]->count)
      return false;
  if (q->run && q->follow)
    return !run_output_is_pending(&r->run_output);
  return !q->follow || (!r->count && !api_cache_service(cache, q->project, q->name, NULL) && !api_cache_job(cache, q->project, q->name, NULL));
}

/* Lists the sidecars of all kept revisions. Their names need no escaping. */
static void write_sidecars(const struct relay *r, struct buf *out) {
  struct api_smap names = {0};
  struct api_records all = api_records_of(&r->request->api->cache, API_REVISIONS, r->query.project, r->query.name);
  for (const Model__Revision *revision; (revision = api_next(&all));)
    for (size_t i = 0; revision->spec && i < revision->spec->n_containers; i++)
      api_smap_slot(&names, PB_STR(revision->spec->containers[i]->name));

  buf_add_str(out, ",\"sidecars\":[");
  for (size_t i = 0; i < names.count; i++)
    buf_printf(out, "%s\"%s\"", i ? "," : "", names.list[i].key);
  buf_add_byte(out, ']');
  api_smap_clear(&names, NULL);
}

static void write_start(const struct relay *r, struct buf *out) {
  const struct log_query *q = &r->query;
  buf_printf(out, "event: start\ndata: {\"time_ns\":\"%" PRId64 "\"", q->resume.began_ns ? q->resume.began_ns : loop_wall(r->request->api->loop));
  if (q->history) {
    buf_add_str(out, ",\"history\":true");
    write_sidecars(r, out);
  }
  buf_add_str(out, "}\n\n");
}

static enum api_piece fill(void *arg, struct buf *out) {
  struct relay *r = arg;
  const struct log_query *q = &r->query;
  struct loop *loop = r->request->api->loop;
  if (q->events && !r->begun)
    write_start(r, out);
  if (r->begun && q->follow)
    update_sources(r);
  if (!r->begun && !r->count)
    run_output_begin_empty(&r->run_output, out);
  r->begun = true;
  remove_gone_sources(r, out);
  open_due_streams(r, out);
  int64_t until, at = INT64_MAX;
  for (int which; out->len < PIECE && (which = pick(r, &until, &at)) >= 0;)
    emit(r->sources[which], until, out);
  write_notes(r, out);
  give_up_unreachable(r);
  if (is_over(r)) {
    log_writer_end_line(&r->writer, out);
    if (q->history && !end_search(r, out))
      return API_PIECE_SOME;
    run_output_end(&r->run_output, r->any_output, out);
    if (q->history && q->events)
      buf_add_str(out, "event: end\ndata: {}\n\n");
    return API_PIECE_LAST;
  }
  for (size_t i = 0; i < r->count; i++)
    if (needs_request(r->sources[i]) && r->sources[i]->retry_at < at)
      at = r->sources[i]->retry_at;
  if (at == INT64_MAX)
    loop_timer_cancel(loop, &r->timer);
  else
    loop_timer_at(loop, &r->timer, at);
  return out->len ? API_PIECE_SOME : API_PIECE_NONE;
}

/* ---- the request ---- */

/* Returns the node of a searched instance if all of them are on disconnected nodes, or else NULL. */
static const char *node_of_outage(const struct relay *r) {
  const struct api *api = r->request->api;
  const char *node = NULL;
  struct api_records all = api_records_of(&api->cache, API_INSTANCES, r->query.project, r->query.name);
  for (const Model__Instance *instance; (instance = api_next(&all));) {
    if (!*PB_STR(instance->node) || !is_searched(&r->query, instance, instance->node))
      continue;
    if (api->gateway && gateway_agent(api->gateway, instance->node))
      return NULL;
    node = instance->node;
  }
  return node;
}

/* Other nodes respond even if they never ran the service, which must not look like success. A client that sends only `since` may not know notes. */
static int check_outage(struct relay *r, struct err *err) {
  const struct log_query *q = &r->query;
  const char *node = q->history ? node_of_outage(r) : NULL;
  if (!node)
    return 0;

  if (!q->grep && !q->limit && q->until_ns == INT64_MAX && !api_request_flag(r->request, "history"))
    return err_set(err, ERR_UNAVAILABLE, "the agent on node %s is not connected", node);
  log_notices_add(&r->notices, "failed", node, 0, "no node with a current instance is connected");
  return 0;
}

void api_get_logs(struct api_request *request) {
  static const struct api_stream_ops ops = {.fill = fill, .free = relay_free};
  struct err err;
  struct relay *r = xcalloc(1, sizeof *r);
  r->request = request;
  r->requested_ns = loop_wall(request->api->loop);
  r->timer = (struct loop_timer){.cb = wake, .arg = r};
  r->notices.query = &r->query;
  if (log_query_parse(request, &r->query, &err) < 0 || check_outage(r, &err) < 0) {
    api_fail(request, &err);
    relay_free(r);
    return;
  }

  const struct log_query *q = &r->query;
  r->writer = (struct log_writer){.events = q->events, .timestamps = q->timestamps};
  r->run_output = (struct run_output){.query = q, .cache = &request->api->cache, .writer = &r->writer};
  r->newest.limit = q->limit;
  if (q->history)
    add_node_sources(r);
  else
    update_sources(r);
  open_due_streams(r, NULL);
  size_t away = 0;
  for (size_t i = 0; i < r->count; i++)
    away += r->sources[i]->away;
  if (!q->follow && r->count && away == r->count) {
    api_fail_with(request, ERR_UNAVAILABLE, "the %s on node %s is not connected", q->requests ? "proxy" : "agent", r->sources[0]->node);
    relay_free(r);
    return;
  }
  for (size_t i = 0; i < r->count && away; i++) { /* written with the first piece */
    r->sources[i]->retry_at = 0;
    r->sources[i]->over = false;
  }
  bool events = q->events;
  if (q->follows_run)
    request->write_timeout_secs = JOB_OUTPUT_WAIT_SECS;
  api_reply_stream(request, &ops, r);
  if (!events)
    request->content_type = "text/plain; charset=utf-8";
}
