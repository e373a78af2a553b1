#include "orca-apiserver/rest/audit.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/log.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/routes.h"

#define SOON_MS 100
#define AGAIN_MS 2000
#define AT_ONCE 100
#define TRIM_AT_ONCE 64
/* The last character of a key: 's' for refused requests without a known token, 'r' for those with one. Keys of changes have neither. */
#define ANONYMOUS 's'
#define REFUSED 'r'

struct audit_batch {
  struct api_audit *audit;
  size_t count;
  struct {
    uint32_t seq;
    uint64_t count;
  } lines[AT_ONCE];
  struct storec_txn *txn;
};

static void write_pending(void *arg);

void api_audit_init(struct api_audit *a, struct api *api) {
  *a = (struct api_audit){.api = api, .seq = api->writer.event_seq, .timer = {.cb = write_pending, .arg = a}};
}

void api_audit_fini(struct api_audit *a) {
  loop_timer_cancel(a->api->loop, &a->timer);
  audit_fold_free(&a->fold);
}

/* ---- the entry of a request ---- */

void api_audit_target(struct api_request *r, const char *project, const char *fmt, ...) {
  char whole[512];
  va_list ap;
  va_start(ap, fmt);
  vsnprintf(whole, sizeof whole, fmt, ap);
  va_end(ap);
  api_text_copy(r->audit.target, sizeof r->audit.target, whole);
  api_text_copy(r->audit.project, sizeof r->audit.project, project);
}

void api_audit_skip(struct api_request *r) {
  r->audit.done = true;
}

/* Copies client input as printable ASCII. */
static void copy_printable(char *to, size_t size, const char *from) {
  size_t n = 0;
  for (; *from && n + 1 < size; from++)
    to[n++] = *from > ' ' && *from < 0x7f ? *from : '?';
  to[n] = 0;
}

static void fill_line(const struct api_request *r, int status, const char *result, struct audit_line *line) {
  struct api_audit *a = &r->api->audit;
  *line = (struct audit_line){.ms = api_now_ms(r->api), .seq = a->seq++, .status = (uint32_t)status, .count = 1};
  api_text_copy(line->actor, sizeof line->actor, r->who.name);
  snprintf(line->token_id, sizeof line->token_id, "%s", r->who.token_id);
  snprintf(line->from, sizeof line->from, "%s", r->from.text);
  copy_printable(line->method, sizeof line->method, r->method);
  copy_printable(line->path, sizeof line->path, r->route ? r->route->path : r->path);
  const char *project = api_request_query(r, "project");
  if (r->audit.target[0]) {
    snprintf(line->target, sizeof line->target, "%s", r->audit.target);
    snprintf(line->project, sizeof line->project, "%s", r->audit.project);
  } else if (r->route && r->param[0]) {
    char copies[2][80];
    copy_printable(copies[0], sizeof copies[0], project ? project : "");
    copy_printable(copies[1], sizeof copies[1], r->param);
    snprintf(line->target, sizeof line->target, "%s%s%s", copies[0], *copies[0] ? "/" : "", copies[1]);
    snprintf(line->project, sizeof line->project, "%.63s", copies[0]);
  }
  api_text_copy(line->result, sizeof line->result, result);
  api_text_copy(line->reason, sizeof line->reason, r->audit.reason);
}

/* ---- the store ---- */

static char kind_of(const char *key) {
  return key[strlen(key) - 1];
}

/* Deletes the oldest entries: of anonymous requests or of refusals if there are too many of those, else of all. Deletes several at once, not one with
 * each new entry. */
static void trim(const struct api_cache *cache, struct storec_txn *txn) {
  size_t count, strangers = 0, refused = 0, wanted = TRIM_AT_ONCE;
  const struct api_smap_entry *all = api_cache_all(cache, API_AUDIT, &count);
  if (count + AT_ONCE < API_AUDIT_ANONYMOUS_MAX)
    return;
  for (size_t i = 0; i < count; i++) {
    strangers += kind_of(all[i].key) == ANONYMOUS;
    refused += kind_of(all[i].key) == REFUSED;
  }
  char of = strangers + AT_ONCE >= API_AUDIT_ANONYMOUS_MAX ? ANONYMOUS : refused + AT_ONCE >= API_AUDIT_REFUSED_MAX ? REFUSED : 0;
  if (!of && count + AT_ONCE < API_AUDIT_MAX)
    return;
  for (size_t i = 0; i < count && wanted; i++)
    if (!of || kind_of(all[i].key) == of) {
      storec_delete(txn, all[i].key);
      wanted--;
    }
}

static void put_line(struct storec_txn *txn, const struct audit_line *line) {
  struct audit_line l = *line;
  char key[KEY_MAX], kind[] = {l.token_id[0] ? REFUSED : ANONYMOUS, 0};
  Model__AuditEntry entry = MODEL__AUDIT_ENTRY__INIT;
  PB_SET(&entry, ms, l.ms);
  entry.actor = l.actor;
  entry.token_id = l.token_id;
  entry.from = l.from;
  entry.method = l.method;
  entry.path = l.path;
  if (l.target[0])
    entry.target = l.target;
  if (l.project[0])
    entry.project = l.project;
  if (l.reason[0])
    entry.reason = l.reason;
  if (l.status)
    PB_SET(&entry, status, l.status);
  entry.result = l.result;
  if (l.count > 1)
    PB_SET(&entry, count, l.count < UINT32_MAX ? (uint32_t)l.count : UINT32_MAX);
  key_event(key, KEY_AUDIT, l.ms, l.seq);
  if (!l.token_id[0] || l.status >= 400 || !l.status)
    strncat(key, kind, sizeof key - strlen(key) - 1);
  storec_put_message(txn, key, &entry.base, 0);
}

void api_audit_change(const struct api_request *r, struct storec_txn *txn) {
  struct audit_line line;
  fill_line(r, 200, "ok", &line);
  put_line(txn, &line);
  trim(&r->api->cache, txn);
}

/* ---- deferred entries ---- */

static void set_timer(struct api_audit *a, int64_t not_before_ms) {
  int64_t at = audit_fold_due(&a->fold, SOON_MS), now = api_now_ms(a->api);
  if (a->flushing || at == INT64_MAX)
    return;
  if (at < not_before_ms)
    at = not_before_ms;
  if (at > now + AUDIT_MINUTE_MS) /* the clock was set back */
    at = now + AUDIT_MINUTE_MS;
  loop_timer_in(a->api->loop, &a->timer, at > now ? (at - now) * NS_PER_MS : 0);
}

static void on_lines_written(void *arg, bool succeeded, uint64_t revision, const struct err *err) {
  struct audit_batch *batch = arg;
  struct api_audit *a = batch->audit;
  (void)revision;
  int64_t now = api_now_ms(a->api);
  a->flushing = false;
  if (err)
    log_warn("failed to store the audit log; retrying", "error", err->msg);
  for (size_t i = 0; !err && succeeded && i < batch->count; i++)
    audit_fold_written(&a->fold, batch->lines[i].seq, batch->lines[i].count, now);
  set_timer(a, err ? now + AGAIN_MS : 0);
  free(batch);
}

static void add_line(void *arg, const struct audit_line *line) {
  struct audit_batch *batch = arg;
  batch->lines[batch->count].seq = line->seq;
  batch->lines[batch->count++].count = line->count;
  put_line(batch->txn, line);
}

static void write_pending(void *arg) {
  struct api_audit *a = arg;
  struct api *api = a->api;
  int64_t now = api_now_ms(api);
  if (a->flushing)
    return;
  if (!api->store_connected) {
    set_timer(a, now + AGAIN_MS);
    return;
  }
  struct audit_batch *batch = xcalloc(1, sizeof *batch);
  struct storec_txn *txn = storec_txn_new();
  batch->audit = a;
  batch->txn = txn;
  if (!audit_fold_pending(&a->fold, now, AT_ONCE, add_line, batch)) {
    free(batch);
    storec_txn_free(txn);
    audit_fold_written(&a->fold, UINT32_MAX, 0, now); /* removes those whose minute is over and that were not repeated */
    set_timer(a, 0);
    return;
  }
  trim(&api->cache, txn);
  a->flushing = true;
  api_commit(api, txn, on_lines_written, batch);
}

static void on_single_line_written(void *arg, bool succeeded, uint64_t revision, const struct err *err) {
  struct audit_line *line = arg;
  (void)revision;
  if (err || !succeeded)
    log_error("failed to store an audit log entry", "actor", line->actor, "from", line->from, "target", line->target, "error",
              err ? err->msg : "a conflict");
  free(line);
}

/* Writes an entry of a successful request directly when the table is full, so that a flood of refusals can't hide it. */
static int write_single_line(struct api *api, const struct audit_line *line) {
  if (!api->store_connected)
    return -1;
  struct storec_txn *txn = storec_txn_new();
  put_line(txn, line);
  trim(&api->cache, txn);
  api_commit(api, txn, on_single_line_written, xmemdup(line, sizeof *line));
  return 0;
}

void api_audit_record(struct api_request *r, int status, const char *result) {
  struct api_audit *a = &r->api->audit;
  struct audit_line line;
  fill_line(r, status, result, &line);
  r->audit.done = true;
  int rc = audit_fold_add(&a->fold, &line);
  if (rc > 0)
    rc = write_single_line(r->api, &line);
  if (rc < 0)
    log_error("failed to queue an audit log entry", "actor", line.actor, "from", line.from, "path", line.path, "target", line.target, "result",
              line.result);
  set_timer(a, 0);
}

void api_audit_reply(struct api_request *r) {
  bool reads = strcmp(r->method, "GET") == 0 || strcmp(r->method, "HEAD") == 0;
  bool refused = r->status == 401 || r->status == 403 || r->status == 429 ||
                 (r->status == 404 && r->route && r->param[0] && api_auth_is_limited(&r->api->cache, &r->who));
  if (!r->api->synced || (reads && !refused) || (r->status < 400 && r->audit.done))
    return;
  api_audit_record(r, r->status, r->status < 400 ? "ok" : r->audit.result);
}
