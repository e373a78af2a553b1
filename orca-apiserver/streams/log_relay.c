#include "orca-apiserver/streams/log_relay.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/log.h"
#include "common/logs/last_lines.h"
#include "common/spec/spec.h"
#include "orca-apiserver/gateway/gateway.h"
#include "orca-apiserver/rest/calls.h"
#include "orca-apiserver/rest/lookup.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/state/job_runs.h"
#include "orca-apiserver/streams/log_merge.h"
#include "orca-apiserver/streams/member_query.h"
#include "orca-apiserver/streams/sidecar_query.h"

#define SOURCES_MAX 1000u
#define CHUNKS_MAX 4u         /* chunks buffered of one source; then its stream is paused */
#define UTF8_CHARACTER_MAX 4u /* bytes */
#define PIECE ((size_t)60 << 10)
#define RETRY (500 * NS_PER_MS)
#define ENDED_RUN_TIMEOUT (10 * NS_PER_SEC) /* for the unreachable node of a run that has ended */
#define END_MISSING "the last lines may be missing: they could not be read before the container was removed"

struct chunk {
  Node__Item *item;
  int64_t arrived;
};

struct source { /* one instance; with `previous` or `requests`, one node */
  struct relay *relay;
  uint64_t number, epoch;
  char id[INSTANCE_ID_MAX], node[64];
  struct bus_call *call;
  struct chunk chunks[CHUNKS_MAX];
  size_t count, at; /* at: line of the first one */
  struct log_mark mark;
  bool first; /* existed when the stream started */
  bool live;  /* its history is complete */
  bool over;  /* the agent has ended it */
  bool away;  /* currently not readable */
  bool known; /* it still exists in the store */
  bool held, told_away, in_pieces, lost;
  bool end_lost; /* its container was removed before the agent had read all of its log */
  int64_t retry_at;
  char note[200]; /* to be written after the buffered lines */
};

struct relay {
  struct api_request *request; /* no reference needed: the stream belongs to the request */
  char project[64], name[64];
  char sidecar[64]; /* "": the instances' own containers */
  uint64_t only;    /* only this instance; 0: all */
  uint32_t member;  /* only its instances; 0: all */
  bool job;         /* its runs are instances; the last lines of finished ones are stored with the run */
  bool follow, events, timestamps, begun, any_output;
  bool previous;       /* what nodes have kept of removed instances */
  bool requests;       /* what the proxies have answered, instead of what instances have written */
  int64_t created_ms;  /* of the service or job */
  uint64_t run;        /* only this run of a job, and the stream ends with it; 0: all */
  bool follows_run;    /* `run` was requested by its number with `follow`: missing output is reported */
  uint64_t last_ended; /* the newest instance whose log was read to its end, or gets a note that it was not */
  int64_t give_up_at;  /* on the unreachable node of `run`; 0: not waiting for it */
  uint64_t tail;
  bool has_tail;
  int64_t since_ns;
  struct log_resume resume;
  struct source **sources; /* by number */
  size_t count, size;
  struct loop_timer timer;
  const struct source *partial; /* text output: the source whose line is incomplete */
  bool torn_err;
};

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
  if (most > SOURCES_MAX)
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

/* ---- lines as text ---- */

static void add_quoted(struct buf *out, const uint8_t *s, size_t len) {
  static const char hex[] = "0123456789abcdef";
  size_t plain = 0, i = 0;
  buf_add_byte(out, '"');
  while (i < len) {
    uint8_t c = s[i];
    if (c >= 0x20 && c < 0x7f && c != '"' && c != '\\') {
      i++;
      continue;
    }
    size_t more = c >= 0xf0 ? 4 : c >= 0xe0 ? 3 : c >= 0xc0 ? 2 : 1;
    if (c >= 0xc0 && i + more <= len && pb_utf8_valid((const char *)s + i, more)) {
      i += more;
      continue;
    }
    buf_add(out, s + plain, i - plain);
    if (c >= 0x80) {
      buf_add(out, "\xef\xbf\xbd", 3);
    } else if (c == '"' || c == '\\') {
      const char escaped[2] = {'\\', (char)c};
      buf_add(out, escaped, 2);
    } else {
      const char escaped[6] = {'\\', 'u', '0', '0', hex[c >> 4], hex[c & 15]};
      buf_add(out, escaped, 6);
    }
    plain = ++i;
  }
  buf_add(out, s + plain, len - plain);
  buf_add_byte(out, '"');
}

static void time_text(struct buf *out, int64_t ns) {
  char text[32], nanos[16];
  api_time_text(ns / NS_PER_MS, text); /* 2026-01-02T03:04:05.678Z */
  buf_add(out, text, 20);
  snprintf(nanos, sizeof nanos, "%09" PRId64 "Z", ns % NS_PER_SEC);
  buf_add(out, nanos, 10);
}

void log_line_json(struct buf *out, const char *instance, int64_t ns, bool err, const uint8_t *text, size_t len, bool partial) {
  buf_add_str(out, "{\"instance\":\"");
  buf_add_str(out, instance);
  buf_add_str(out, "\",\"time\":\"");
  time_text(out, ns);
  buf_add_str(out, err ? "\",\"stream\":\"stderr\",\"text\":" : "\",\"stream\":\"stdout\",\"text\":");
  add_quoted(out, text, len);
  if (!pb_utf8_valid((const char *)text, len)) {
    char *encoded = xmalloc(CRYPTO_BASE64_LEN(len) + 1);
    crypto_base64(text, len, encoded);
    buf_printf(out, ",\"base64\":\"%s\"", encoded);
    free(encoded);
  }
  if (partial)
    buf_add_str(out, ",\"partial\":true");
  buf_add_byte(out, '}');
}

static void end_partial_line(struct relay *r, struct buf *out) {
  if (r->partial)
    buf_add_byte(out, '\n');
  r->partial = NULL;
}

enum note_kind { NOTE_STATE, NOTE_LINES_MISSING };

/* Writes a note, such as a lost connection, which would otherwise look like an idle log. Notes are plain text. */
static void write_note(struct relay *r, struct buf *out, enum note_kind kind, const char *instance, const char *text) {
  if (r->events) {
    buf_add_str(out, "event: note\ndata: {\"instance\":\"");
    buf_add_str(out, instance);
    buf_add_str(out, "\",\"text\":");
    add_quoted(out, (const uint8_t *)text, strlen(text));
    buf_add_str(out, kind == NOTE_LINES_MISSING ? ",\"lines_missing\":true}\n\n" : "}\n\n");
    return;
  }
  end_partial_line(r, out);
  buf_printf(out, "orca: %s: %s\n", instance, text);
}

static void put_line(struct source *s, const Node__LogLine *line, struct buf *out) {
  struct relay *r = s->relay;
  r->any_output = true;
  bool err = PB_GET(line, err, false), partial = PB_GET(line, partial, false);
  static const uint8_t nothing[1];
  const uint8_t *text = line->text.len ? line->text.data : nothing;
  log_mark_seen(&s->mark, err, line->ns);
  s->in_pieces = partial;
  if (r->events) {
    char id[LOG_MARK_TEXT + 24], mark[LOG_MARK_TEXT];
    log_mark_text(&s->mark, mark);
    snprintf(id, sizeof id, "id: %" PRIu64 ":", s->number);
    buf_add_str(out, id);
    buf_add_str(out, mark);
    buf_add_str(out, "\nevent: log\ndata: ");
    log_line_json(out, s->id, line->ns, err, text, line->text.len, partial);
    if (r->requests) { /* within the object. `source` stands for the instance's number in `resume` */
      out->len--;
      buf_printf(out, ",\"node\":\"%s\",\"source\":%" PRIu64 "}", s->node, s->number);
    }
    buf_add(out, "\n\n", 2);
    return;
  }
  bool goes_on = r->partial == s && r->torn_err == err;
  if (!goes_on)
    end_partial_line(r, out);
  if (r->timestamps && !goes_on) {
    time_text(out, line->ns);
    buf_add_byte(out, ' ');
  }
  buf_add(out, text, line->text.len);
  r->partial = partial ? s : NULL;
  r->torn_err = err;
  if (!partial)
    buf_add_byte(out, '\n');
}

/* ---- one instance's stream ---- */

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
  bus_call_cancel(s->call);
  s->call = NULL;
  s->over = true;
  wake(s->relay);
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
  s->told_away = false;
  s->live |= PB_GET(item->log, live, false);
  if (item->log->n_lines) {
    s->lost |= PB_GET(item->log, lost, false);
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

static void on_done(void *arg, const uint8_t *body, size_t len) {
  (void)body;
  (void)len;
  struct source *s = arg;
  s->call = NULL;
  s->held = false;
  s->over = true;

  /* If no line of a run was read, the saved log tail is sent instead of a note. */
  bool left_to_run = s->end_lost && s->relay->run && !s->mark.ns && !s->count;
  s->end_lost &= !left_to_run;
  if (!left_to_run && s->number > s->relay->last_ended)
    s->relay->last_ended = s->number;
  wake(s->relay);
}

static void on_failed(void *arg, const struct err *why) {
  struct source *s = arg;
  s->call = NULL;
  s->held = false;
  s->away = true;
  s->retry_at = loop_now(s->relay->request->api->loop) + RETRY;
  s->over = !s->relay->follow;
  if (why->code != ERR_NOT_FOUND && (s->over || !s->told_away)) {
    api_message_copy(s->note, sizeof s->note, why->msg);
    for (char *p = s->note; *p; p++)
      if ((unsigned char)*p < 0x20 || *p == 0x7f)
        *p = ' ';
    s->told_away = true;
  }
  wake(s->relay);
}

static const struct log_resume_place *place_of(const struct relay *r, uint64_t number) {
  for (size_t i = 0; i < r->resume.count; i++)
    if (r->resume.places[i].number == number)
      return &r->resume.places[i];
  return NULL;
}

static void request_log(struct source *s, struct bus_conn *conn) {
  static const struct bus_call_ops ops = {.done = on_done, .failed = on_failed, .item = on_item};
  struct relay *r = s->relay;
  Node__ReadLogs read = NODE__READ_LOGS__INIT;
  char service[INSTANCE_ID_MAX];
  snprintf(service, sizeof service, "%s/%s", r->project, r->name);
  read.instance = r->requests ? service : s->id;
  if (r->requests)
    PB_SET(&read, requests, true);
  read.container = *r->sidecar ? r->sidecar : NULL;
  PB_SET(&read, follow, r->follow);
  if (r->previous)
    PB_SET(&read, previous_since_ms, r->created_ms);
  bool resumed = r->resume.began_ns || r->resume.count;
  if (s->mark.ns) {
    PB_SET(&read, after_ns, s->mark.ns);
    PB_SET(&read, after_count, s->mark.count);
    PB_SET(&read, after_err, s->mark.err);
  } else {
    /* Without a position, the client has seen nothing of this instance: start at the beginning of the stream if only a part was requested. */
    int64_t began = r->resume.began_ns ? r->resume.began_ns : r->resume.count ? r->resume.places[0].mark.ns + 1 : 0;
    int64_t since = resumed && (r->has_tail || !r->resume.began_ns) && began > r->since_ns ? began : r->since_ns;
    if (since)
      PB_SET(&read, since_ns, since);
    if (r->has_tail && s->first && !resumed)
      PB_SET(&read, tail, r->tail);
  }
  s->call = bus_call(conn, NODE_CALL(READ_LOGS, read_logs, &read), 0, &ops, s);
  s->away = false;
  s->live = false;
}

static void source_free(struct source *s) {
  bus_call_cancel(s->call);
  while (s->count)
    drop_chunk(s);
  if (s->relay->partial == s)
    s->relay->partial = NULL;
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
  if (r->count == SOURCES_MAX)
    return NULL;
  struct source *s = xcalloc(1, sizeof *s);
  s->relay = r;
  s->number = number;
  s->first = !r->begun;
  instance_id(s->id, r->project, r->name, number);
  const struct log_resume_place *place = place_of(r, number);
  if (place)
    s->mark = place->mark;
  ARRAY_PUSH(r->sources, r->count, r->size) = s;
  return s;
}

/* The finished run whose last lines are stored: the requested one, else the newest with a container. */
static const Model__JobRun *kept_run(const struct relay *r) {
  const struct api_cache *cache = &r->request->api->cache;
  size_t count;
  const struct api_smap_entry *list = api_cache_of_service(cache, API_JOB_RUNS, r->project, r->name, &count);
  for (size_t i = count; i-- > 0;) {
    const Model__JobRun *run = API_MSG(&list[i], Model__JobRun);
    if (r->run ? run->number == r->run : run->instance && (r->only ? run->instance == r->only : run->state != MODEL__RUN_STATE__RUN_SKIPPED))
      return run;
  }
  return NULL;
}

/* Any node may have run an instance. */
static void add_node_sources(struct relay *r) {
  struct api_records all = api_records(&r->request->api->cache, API_NODES);
  for (const Model__Node *node; r->count < SOURCES_MAX && (node = api_next(&all));) {
    struct source *s = xmalloc(sizeof *s);
    *s = (struct source){.relay = r, .first = true, .known = true};
    if (r->only)
      instance_id(s->id, r->project, r->name, r->only);
    else
      snprintf(s->id, sizeof s->id, "%s/%s", r->project, r->name);
    api_text_copy(s->node, sizeof s->node, node->name);
    ARRAY_PUSH(r->sources, r->count, r->size) = s;
  }
}

/* Every node has a proxy. */
static void update_proxy_sources(struct relay *r) {
  const struct api_cache *cache = &r->request->api->cache;
  bool exists = api_cache_service(cache, r->project, r->name, NULL) != NULL;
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
    snprintf(s->id, sizeof s->id, "%.63s/%.63s@%.63s", r->project, r->name, s->node);
  }
}

static void update_sources(struct relay *r) {
  if (r->requests) {
    update_proxy_sources(r);
    return;
  }
  struct api_records all = api_records_of(&r->request->api->cache, API_INSTANCES, r->project, r->name);
  const Model__JobRun *run = r->run ? kept_run(r) : NULL;
  for (size_t i = 0; i < r->count; i++)
    r->sources[i]->known = false;
  for (const Model__Instance *one; (one = api_next(&all));) {
    if (!one->node || !*one->node || (r->only && one->number != r->only) || (r->member && one->member != r->member))
      continue;
    struct source *s = find_source(r, one->number);
    if (!s && r->run && (!run || one->number != run->instance)) /* each attempt has its own instance */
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

static void remove_gone_sources(struct relay *r) {
  size_t kept = 0;
  for (size_t i = 0; i < r->count; i++) {
    struct source *s = r->sources[i];
    if (!s->known && !s->count && !s->end_lost && (s->over || s->away || !s->call))
      source_free(s);
    else
      r->sources[kept++] = s;
  }
  r->count = kept;
}

static void open_due_streams(struct relay *r, struct buf *out) {
  int64_t now = loop_now(r->request->api->loop);
  const struct gateway *g = r->request->api->gateway;
  for (size_t i = 0; i < r->count; i++) {
    struct source *s = r->sources[i];
    if (s->call || s->over || s->count || s->retry_at > now) /* the position is after the buffered lines */
      continue;
    struct bus_conn *conn = !g ? NULL : r->requests ? gateway_proxy(g, s->node) : gateway_agent(g, s->node);
    if (conn)
      request_log(s, conn);
    if (s->call)
      continue;
    s->away = true;
    s->retry_at = now + RETRY;
    if (!s->told_away && out) {
      char text[160];
      snprintf(text, sizeof text, "the %s on node %s is not connected", r->requests ? "proxy" : "agent", s->node);
      write_note(r, out, NOTE_STATE, s->id, text);
    }
    s->told_away = s->told_away || out;
    s->over = !r->follow;
  }
}

/* ---- the stream ---- */

static void relay_free(void *arg) {
  struct relay *r = arg;
  r->begun = false; /* prevents wake-ups of a closed stream */
  loop_timer_cancel(r->request->api->loop, &r->timer);
  for (size_t i = 0; i < r->count; i++)
    source_free(r->sources[i]);
  free(r->sources);
  free(r->resume.places);
  free(r);
}

static void emit(struct source *s, int64_t until, struct buf *out) {
  const Node__LogChunk *chunk = s->chunks[0].item->log;
  if (s->relay->previous && s->number != chunk->number) {
    end_partial_line(s->relay, out);
    s->number = chunk->number;
    s->mark = (struct log_mark){0};
    instance_id(s->id, s->relay->project, s->relay->name, s->number);
  }
  if (s->lost)
    write_note(s->relay, out, NOTE_LINES_MISSING, s->id,
               s->relay->requests ? "lines are missing here: requests arrived faster than they could be read"
                                  : "lines are missing here: they were deleted by log rotation before they were read");
  s->lost = false;
  do
    put_line(s, chunk->lines[s->at++], out);
  while (s->at < chunk->n_lines && out->len < PIECE && (chunk->lines[s->at]->ns <= until || s->in_pieces));
  if (s->at < chunk->n_lines)
    return;
  drop_chunk(s);
  if (s->held && !s->count) {
    s->held = false;
    bus_call_resume(s->call);
  }
}

static int pick(struct relay *r, int64_t *until, int64_t *at) {
  static struct log_merge_head heads[SOURCES_MAX];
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
      write_note(r, out, NOTE_STATE, s->id, s->note);
    s->note[0] = 0;

    if (!s->end_lost || s->call)
      continue;
    write_note(r, out, NOTE_LINES_MISSING, s->id, END_MISSING);
    s->end_lost = false;
  }
}

/* Writes the stored last lines of a finished run, with the time of its end. */
static void write_kept_lines(struct relay *r, struct buf *out) {
  const Model__JobRun *run = kept_run(r);
  if (!run || !api_run_is_over(run))
    return;
  char id[INSTANCE_ID_MAX], text[160];
  int64_t ns = (run->ended_ms > 0 ? run->ended_ms : 1) * NS_PER_MS;
  instance_id(id, r->project, r->name, run->instance);
  size_t len = run->has_last_lines ? run->last_lines.len : 0;
  if (r->since_ns && ns < r->since_ns)
    return;
  snprintf(text, sizeof text, "run %" PRIu64 " has ended (%s) and its container was removed%s", run->number, api_run_state_text(run->state),
           len ? "; showing the saved log tail" : "; no log was saved");
  if (!r->run) /* not needed when one run was requested */
    write_note(r, out, NOTE_STATE, id, text);
  const uint8_t *at = run->last_lines.data;
  uint64_t left = 0; /* remaining lines */
  for (size_t i = 0; i < len; i++)
    left += at[i] == '\n' || i + 1 == len;

  bool may_be_cut = left >= LAST_LINES || len > LAST_BYTES - UTF8_CHARACTER_MAX;
  if (r->follows_run && !r->has_tail && may_be_cut)
    write_note(r, out, NOTE_LINES_MISSING, id, "earlier lines may be missing: the container was removed, and only the end of its log was saved");

  for (; len > 0; left--) {
    const uint8_t *end = memchr(at, '\n', len);
    size_t line = end ? (size_t)(end - at) : len;
    if (!r->has_tail || left <= r->tail) {
      if (r->events) {
        buf_add_str(out, "event: log\ndata: ");
        log_line_json(out, id, ns, false, at, line, false);
        buf_add(out, "\n\n", 2);
      } else {
        if (r->timestamps) {
          time_text(out, ns);
          buf_add_byte(out, ' ');
        }
        buf_add(out, at, line);
        buf_add_byte(out, '\n');
      }
    }
    line += end != NULL;
    at += line;
    len -= line;
  }
}

/* Stops waiting for unreachable nodes ENDED_RUN_TIMEOUT after the run has ended. */
static void give_up_unreachable(struct relay *r) {
  const Model__JobRun *run = kept_run(r);
  int64_t now = loop_now(r->request->api->loop);
  bool waits = false;
  for (size_t i = 0; i < r->count; i++)
    waits |= !r->sources[i]->over && r->sources[i]->told_away;

  if (!waits || (run && !api_run_is_over(run))) {
    r->give_up_at = 0;
    return;
  }

  if (!r->give_up_at)
    r->give_up_at = now + ENDED_RUN_TIMEOUT;
  for (size_t i = 0; i < r->count && now >= r->give_up_at; i++)
    r->sources[i]->over |= r->sources[i]->away;
}

/* Writes the saved lines if the client has received none, or else reports if the end of the run's output was not read. */
static void finish_run(struct relay *r, struct buf *out) {
  if (!r->any_output && !r->resume.count) {
    write_kept_lines(r, out);
    return;
  }

  const Model__JobRun *run = kept_run(r);
  if (!run || r->last_ended >= run->instance)
    return;

  char id[INSTANCE_ID_MAX];
  instance_id(id, r->project, r->name, run->instance);
  write_note(r, out, NOTE_LINES_MISSING, id, END_MISSING);
}

static bool is_over(const struct relay *r) {
  const struct api_cache *cache = &r->request->api->cache;
  for (size_t i = 0; i < r->count; i++)
    if (!r->sources[i]->over || r->sources[i]->count)
      return false;
  if (r->run && r->follow) {
    const Model__JobRun *run = kept_run(r);
    return !run || api_run_is_over(run);
  }
  return !r->follow || (!r->count && !api_cache_service(cache, r->project, r->name, NULL) && !api_cache_job(cache, r->project, r->name, NULL));
}

static enum api_piece fill(void *arg, struct buf *out) {
  struct relay *r = arg;
  struct loop *loop = r->request->api->loop;
  if (r->events && !r->begun)
    buf_printf(out, "event: start\ndata: {\"time_ns\":\"%" PRId64 "\"}\n\n", r->resume.began_ns ? r->resume.began_ns : loop_wall(loop));
  if (r->begun && r->follow)
    update_sources(r);
  bool resumed = r->resume.began_ns || r->resume.count;
  if (r->job && r->follow && !r->run && !r->begun && !r->count && !resumed)
    write_kept_lines(r, out);
  r->begun = true;
  remove_gone_sources(r);
  open_due_streams(r, out);
  int64_t until, at = INT64_MAX;
  for (int which; out->len < PIECE && (which = pick(r, &until, &at)) >= 0;)
    emit(r->sources[which], until, out);
  write_notes(r, out);
  if (r->run && r->follow)
    give_up_unreachable(r);
  if (is_over(r)) {
    end_partial_line(r, out);
    if (r->follows_run)
      finish_run(r, out);
    else if (r->job && !r->previous && (!r->follow || r->run) && !r->any_output && !resumed)
      write_kept_lines(r, out);
    return API_PIECE_LAST;
  }
  for (size_t i = 0; i < r->count; i++)
    if (!r->sources[i]->call && !r->sources[i]->over && r->sources[i]->retry_at < at)
      at = r->sources[i]->retry_at;
  if (at == INT64_MAX)
    loop_timer_cancel(loop, &r->timer);
  else
    loop_timer_at(loop, &r->timer, at);
  return out->len ? API_PIECE_SOME : API_PIECE_NONE;
}

/* ---- the request ---- */

static int find_subject(struct api_request *request, struct relay *r, struct err *err) {
  struct api_subject of;
  if (api_find_subject(request, &of, err) < 0)
    return -1;
  api_text_copy(r->project, sizeof r->project, of.project);
  api_text_copy(r->name, sizeof r->name, of.name);
  r->job = of.job != NULL;
  r->created_ms = of.job ? of.job->created_ms : of.service->created_ms;
  return 0;
}

static int parse_number(const char *text, const char *what, uint64_t *ret, struct err *err) {
  return api_parse_number(text, ret) && strlen(text) <= 18 ? 0 : err_set(err, ERR_INVALID, "%s: expected a number", what);
}

static int parse_query(struct api_request *request, struct relay *r, struct err *err) {
  const char *tail = api_request_query(request, "tail"), *since = api_request_query(request, "since"),
             *instance = api_request_query(request, "instance"), *resume = api_request_query(request, "resume"),
             *run = api_request_query(request, "run");
  int64_t ms;
  uint64_t age;
  const char *sidecar;
  if (sidecar_query(request, r->project, r->name, &sidecar, err) < 0 || member_query(request, r->project, r->name, &r->member, err) < 0)
    return -1;
  api_text_copy(r->sidecar, sizeof r->sidecar, sidecar ? sidecar : "");
  r->follow = api_request_flag(request, "follow");
  r->events = r->follow || api_request_flag(request, "events");
  r->timestamps = api_request_flag(request, "timestamps");
  r->has_tail = tail && *tail && strcmp(tail, "all") != 0;
  if (r->has_tail && parse_number(tail, "tail", &r->tail, err) < 0)
    return -1;
  if (since && *since) {
    if (api_time_parse(since, &ms) == 0)
      r->since_ns = ms > INT64_MAX / NS_PER_MS ? INT64_MAX : ms > 0 ? ms * NS_PER_MS : 0;
    else if (spec_parse_duration(since, &age, NULL) == 0 && age < INT64_MAX / NS_PER_MS)
      r->since_ns = loop_wall(request->api->loop) - (int64_t)age * NS_PER_MS;
    else
      return err_set(err, ERR_INVALID, "since: expected a timestamp (2026-01-02T03:04:05Z) or a duration (10m)");
  }
  if (run && *run && parse_number(run, "run", &r->run, err) < 0)
    return -1;
  r->follows_run = r->run && r->follow;
  if (api_request_flag(request, "release") && !r->job) {
    const Model__JobRun *newest = api_last_run(&request->api->cache, r->project, r->name, false);
    if (!newest)
      return err_set(err, ERR_NOT_FOUND, "%s/%s has not run a release command", r->project, r->name);
    r->run = newest->number;
  }
  r->job |= r->run != 0; /* a release command runs like a job */
  if (r->run && !kept_run(r))
    return err_set(err, ERR_NOT_FOUND, "%s/%s has no run %" PRIu64, r->project, r->name, r->run);
  r->previous = api_request_flag(request, "previous");
  if (r->previous && (r->follow || r->run || resume))
    return err_set(err, ERR_INVALID, "previous: cannot be combined with follow, run, release or resume");
  r->requests = api_request_flag(request, "requests");
  if (r->requests && (r->job || r->previous || *r->sidecar || (instance && *instance)))
    return err_set(err, ERR_INVALID,
                   "requests: applies only to a whole service, and cannot be combined with instance, container, previous, run or release");
  if (r->requests && r->since_ns < r->created_ms * NS_PER_MS) /* not those of an earlier service of that name */
    r->since_ns = r->created_ms * NS_PER_MS;
  if (instance && *instance) {
    const char *dot = strrchr(instance, '.'); /* accepts 3, web.3 and shop/web.3 */
    if (parse_number(dot ? dot + 1 : instance, "instance", &r->only, err) < 0)
      return -1;
    bool there = r->only && api_cache_instance(&request->api->cache, r->project, r->name, r->only);
    if (!there && !(r->only && (r->previous || (r->job && kept_run(r)))))
      return err_set(err, ERR_NOT_FOUND, "no such instance: %s/%s.%" PRIu64 "; use `--previous` for the logs of removed instances", r->project,
                     r->name, r->only);
  }
  if (!resume && !r->previous)
    resume = request->last_event_id;
  return resume ? log_resume_parse(resume, &r->resume, err) : 0;
}

void api_get_logs(struct api_request *request) {
  static const struct api_stream_ops ops = {.fill = fill, .free = relay_free};
  struct err err;
  struct relay *r = xcalloc(1, sizeof *r);
  r->request = request;
  r->timer = (struct loop_timer){.cb = wake, .arg = r};
  if (find_subject(request, r, &err) < 0 || parse_query(request, r, &err) < 0) {
    api_fail(request, &err);
    relay_free(r);
    return;
  }
  if (r->previous)
    add_node_sources(r);
  else
    update_sources(r);
  open_due_streams(r, NULL);
  size_t away = 0;
  for (size_t i = 0; i < r->count; i++)
    away += r->sources[i]->away;
  if (!r->follow && r->count && away == r->count) {
    api_fail_with(request, ERR_UNAVAILABLE, "the %s on node %s is not connected", r->requests ? "proxy" : "agent", r->sources[0]->node);
    relay_free(r);
    return;
  }
  for (size_t i = 0; i < r->count && away; i++) { /* written with the first piece */
    r->sources[i]->retry_at = 0;
    r->sources[i]->over = false;
  }
  bool events = r->events;
  if (r->follows_run)
    request->write_timeout_secs = JOB_OUTPUT_WAIT_SECS;
  api_reply_stream(request, &ops, r);
  if (!events)
    request->content_type = "text/plain; charset=utf-8";
}
