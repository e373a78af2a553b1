#include "orca-apiserver/rest/api.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "common/file.h"
#include "common/log.h"
#include "orca-apiserver/rest/page_session.h"
#include "orca-apiserver/rest/preconditions.h"
#include "orca-apiserver/rest/routes.h"

#define TRIES 32
#define STARTUP_GRACE (3 * NS_PER_SEC)
#define STARTUP_POLL (10 * NS_PER_MS)

static void wake_waiters(void *arg);

/* Keys of events and audit entries have the time and a sequence number, which starts at another value on each master. */
static uint32_t first_sequence(const char *master) {
  uint8_t hash[32];
  crypto_sha256(master, strlen(master), hash);
  return (uint32_t)hash[0] << 23 | (uint32_t)hash[1] << 15;
}

void api_init(struct api *api, struct loop *loop, const struct node_config *config) {
  static const struct bus_counters no_bus = {0};
  *api = (struct api){.loop = loop, .config = config, .bus_counters = &no_bus};
  snprintf(api->not_ready_reason, sizeof api->not_ready_reason, "the store has not responded yet");
  api->waiters_timer = (struct loop_timer){.cb = wake_waiters, .arg = api};
  api->writer = (struct record_writer){.cache = &api->cache, .loop = loop, .event_seq = first_sequence(config->name)};
  api->started_ms = api_now_ms(api);
  api->startup_deadline = loop_now(loop) + STARTUP_GRACE;
  api_audit_init(&api->audit, api);
  api_token_uses_init(&api->uses, api);
  struct err err;
  if (crypto_random(api->throttle.seed, sizeof api->throttle.seed, &err) < 0)
    log_warn("the rate limiter's seed is predictable", "error", err.msg);
}

void api_finish_waits(struct api *api) {
  api_barrier_cancel(api);
  while (api->waiters) { /* the callback frees its own data */
    struct api_waiter *w = api->waiters;
    api->waiters = w->next;
    w->cb(w->arg);
    free(w);
  }
  loop_timer_cancel(api->loop, &api->waiters_timer);
}

void api_fini(struct api *api) {
  api_finish_waits(api);
  api_audit_fini(&api->audit);
  api_token_uses_fini(&api->uses);
  keyring_wipe(&api->keyring);
  api_cache_fini(&api->cache);
  api_stats_fini(&api->stats);
}

int64_t api_now_ms(const struct api *api) {
  return loop_wall(api->loop) / NS_PER_MS;
}

/* ---- waiting for the cache ---- */

static void set_timer(struct api *api) {
  int64_t first = INT64_MAX;
  for (struct api_waiter *w = api->waiters; w; w = w->next)
    if (w->deadline < first)
      first = w->deadline;
  if (!api->waiters)
    loop_timer_cancel(api->loop, &api->waiters_timer);
  else
    loop_timer_at(api->loop, &api->waiters_timer, first);
}

static void wake_waiters(void *arg) {
  struct api *api = arg;
  int64_t now = loop_now(api->loop);
  struct api_waiter *due = NULL, **due_end = &due;
  for (struct api_waiter **at = &api->waiters; *at;) {
    struct api_waiter *w = *at;
    if (w->revision > api->cache.revision && w->deadline > now) {
      at = &w->next;
      continue;
    }
    *at = w->next;
    w->next = NULL;
    *due_end = w;
    due_end = &w->next;
  }
  while (due) { /* callbacks may add waiters */
    struct api_waiter *w = due;
    due = w->next;
    w->cb(w->arg);
    free(w);
  }
  set_timer(api);
}

void api_wait_for_revision(struct api *api, uint64_t revision, int64_t wait_ns, void (*cb)(void *arg), void *arg) {
  struct api_waiter *w = api->cache.revision >= revision ? NULL : xmalloc(sizeof *w);
  if (!w) {
    cb(arg);
    return;
  }
  *w = (struct api_waiter){.revision = revision, .deadline = loop_now(api->loop) + wait_ns, .cb = cb, .arg = arg};
  struct api_waiter **end = &api->waiters;
  while (*end)
    end = &(*end)->next;
  *end = w;
  set_timer(api);
}

void api_cache_advanced(struct api *api) {
  if (api->waiters)
    wake_waiters(api);
  api_wake_streams(api);
}

void api_wake_streams(void *arg) {
  const struct api *api = arg;
  for (struct api_request *r = api->streams, *next; r; r = next) {
    next = r->next_stream;
    api_stream_wake(r);
  }
}

/* ---- requests ---- */

/* The loop's clock, since the wall clock may be set. */
static int64_t throttle_now(const struct api *api) {
  return loop_now(api->loop) / NS_PER_MS;
}

/* Answers a request without a valid token: 401, or 429 after too many wrong tokens from this address. throttled: the address must wait, whatever the
 * token. */
static void reject_unauthenticated(struct api *api, struct api_request *r, bool gave_one, bool throttled) {
  int64_t now = throttle_now(api), wait = 0;
  if (gave_one)
    wait = throttled ? api_throttle_wait(&api->throttle, r->from.key, now) : api_throttle_failed(&api->throttle, r->from.key, now);
  api->wrong_tokens += gave_one;
  if (wait > 0) {
    r->retry_after = (unsigned)((wait + 999) / 1000);
    api_fail_with(r, ERR_BUSY, "too many invalid tokens from this address: wait %u s", r->retry_after);
  } else {
    api_fail_with(r, ERR_UNAUTHENTICATED, gave_one ? "unknown or expired token" : "a token is required: Authorization: Bearer TOKEN");
  }
}

bool api_request_sees(void *request, const char *project) {
  const struct api_request *r = request;
  return api_auth_sees(&r->api->cache, &r->who, project);
}

bool api_requires_all_projects(struct api_request *r) {
  if (!api_auth_is_limited(&r->api->cache, &r->who))
    return true;
  api_fail_with(r, ERR_DENIED, "%s %s is limited to some projects: this requires a %s for all projects", api_principal_noun(&r->who), r->who.name,
                api_principal_noun(&r->who));
  return false;
}

void api_suggest_another_master(struct api_request *r) {
  static const char *const headers[] = {"Cache-Control", "no-store", "Orca-Try-Another-Master", "true", NULL};
  r->headers = headers;
}

/* For a request of which nothing was done. If only this master's store is away, the client is told that it may send it to another master. */
static void reject_not_begun(struct api_request *r, const struct err *err) {
  if (!r->api->store_connected)
    api_suggest_another_master(r);
  api_fail(r, err);
}

/* A read is judged by the last known state if there is no newer one. */
static void on_token_rechecked(void *arg, const struct err *err) {
  struct api_request *r = arg;
  if (err && api_route_changes(r->route))
    reject_not_begun(r, err);
  else if (r->wake)
    r->wake(r);
  api_request_unref(r);
}

/* Before a token is refused: another master may just have created it, or given it a higher role. False: the refusal stands. */
static bool recheck_token(struct api *api, struct api_request *r, const char *authorization) {
  if (r->token_rechecked || !api->store || !(authorization || api_request_header(r, "Cookie")))
    return false;
  if (!api_route_changes(r->route) && (!api->store_connected || storec_has_no_leader(api->store)))
    return false;
  r->token_rechecked = true;
  api_barrier_wait(api, on_token_rechecked, api_request_ref(r));
  return true;
}

static void retry_admission(void *arg) {
  struct api_request *r = arg;
  if (r->wake)
    r->wake(r);
  api_request_unref(r);
}

/* systemd reports the unit as started before the cache is loaded, and the next command of a script must not fail for that. */
static bool wait_for_startup(struct api *api, struct api_request *r) {
  if (api->synced || !api->store || loop_now(api->loop) >= api->startup_deadline)
    return false;

  api_wait_for_revision(api, UINT64_MAX, STARTUP_POLL, retry_admission, api_request_ref(r));
  return true;
}

static void reject_role(struct api_request *r) {
  api_fail_with(r, ERR_DENIED, "%s %s has the %s role, but this operation requires the %s role", api_principal_noun(&r->who), r->who.name,
                api_role_text(r->who.role), api_role_text(api_role_for(r->route->permission)));
}

bool api_admit(struct api *api, struct api_request *r, const char *authorization) {
  r->who = (struct api_principal){.local = r->who.local};
  bool known = api_auth_check(&api->cache, authorization, api_now_ms(api), &r->who) || (!authorization && page_session_check(r));
  bool throttled = known && r->who.declared && api_throttle_wait(&api->throttle, r->from.key, throttle_now(api)) > 0 &&
                   !api_token_used_from(&api->uses, r->who.token_id, r->from.key);
  if (throttled) {
    r->who = (struct api_principal){.local = r->who.local};
    known = false;
  } else if (known) {
    api_token_used(&api->uses, r->who.token_id, r->from.key);
  }
  enum api_match match = api_route_find(r->method, r->path, &r->route, r->param, r->allow);
  if (match == API_MATCH && (r->route->permission == API_PERM_OPEN || (!known && !authorization && api_auth_allows(&r->who, r->route->permission))))
    return true;
  if (match == API_MATCH && r->route->permission == API_PERM_SIGNED && api->synced)
    return true;
  if (match == API_MATCH && r->route->permission == API_PERM_LOGIN && api->synced) {
    r->who = (struct api_principal){0};
    return true;
  }
  if (match == API_MATCH)
    r->allow[0] = 0;
  if (wait_for_startup(api, r))
    return false;
  if (!api->synced) {
    struct err err;
    err_set(&err, ERR_UNAVAILABLE, "not ready: %s", api->not_ready_reason);
    reject_not_begun(r, &err);
  } else if (match == API_MATCH && !(known && api_auth_allows(&r->who, r->route->permission)) && recheck_token(api, r, authorization)) {
    return false;
  } else if (!known) {
    reject_unauthenticated(api, r, authorization != NULL, throttled);
  } else if (match == API_MATCH_NONE) {
    api_fail_with(r, ERR_NOT_FOUND, "no such path: %.100s", r->path);
  } else if (match == API_MATCH_NO_METHOD) {
    api_fail_with(r, ERR_METHOD, "%.16s is not allowed for this path: use %s", r->method, r->allow);
  } else if (!api_auth_allows(&r->who, r->route->permission)) {
    reject_role(r);
  } else {
    return true;
  }
  if (match != API_MATCH_NO_METHOD || r->status != 405)
    r->allow[0] = 0;
  return false;
}

/* Gives the request the rights that its token has now: a body may take minutes to come, and a barrier brings the changes of other masters. False: it
 * has been answered. */
static bool renew_rights(struct api_request *r) {
  if (!api_auth_renew(&r->api->cache, api_now_ms(r->api), &r->who))
    api_fail_with(r, ERR_UNAUTHENTICATED, "the token was deleted or has expired");
  else if (r->who.token_id[0] && r->route->permission != API_PERM_SIGNED && !api_auth_allows(&r->who, r->route->permission))
    reject_role(r);
  return !r->answered;
}

static int read_request(struct api_request *r, struct err *err) {
  if (r->json) /* the apiserver's own */
    return 0;
  if (r->query_cut)
    return err_set(err, ERR_INVALID, "query: more than %d parameters", API_QUERY_MAX);
  if (api_request_check_query(r, err) < 0)
    return -1;
  bool takes_json = r->route->takes && r->route->permission != API_PERM_SIGNED && strcmp(r->route->takes, API_ARCHIVE) != 0;
  return takes_json ? api_request_parse(r, err) : 0;
}

/* The body is parsed only now: while it is text, it counts against the limits of http.c. */
static void call_handler(struct api_request *r) {
  struct err err;
  if (!renew_rights(r))
    return;
  if (read_request(r, &err) < 0)
    api_fail(r, &err);
  else if (preconditions_check(r, NULL))
    r->route->handler(r);
  json_decref(r->json); /* an answer may take long, and its reader longer */
  r->json = NULL;
}

static void on_request_current(void *arg, const struct err *err) {
  struct api_request *r = arg;
  r->current = !err;
  if (err)
    reject_not_begun(r, err);
  else
    call_handler(r);
  api_request_unref(r);
}

void api_dispatch(struct api *api, struct api_request *r) {
  if (api_route_changes(r->route))
    api_barrier_wait(api, on_request_current, api_request_ref(r));
  else
    call_handler(r);
}

/* ---- writes ---- */

void api_commit(struct api *api, struct storec_txn *txn, storec_txn_fn *done, void *arg) {
  api->commit(api->commit_arg, txn, done, arg);
}

void api_serialize_spec_change(struct api *api, struct storec_txn *txn) {
  writer_serialize_spec_change(&api->writer, txn);
}

static void try_write(void *arg);

static void free_write(struct api_write *w) {
  if (w->free_ctx)
    w->free_ctx(w->ctx);
  spec_faults_free(&w->faults);
  api_request_unref(w->request);
  free(w);
}

static void on_write_visible(void *arg) {
  struct api_write *w = arg;
  w->answer(w);
  free_write(w);
}

static void on_write_current(void *arg, const struct err *err) {
  struct api_write *w = arg;
  if (!err) {
    try_write(w);
    return;
  }
  api_fail(w->request, err);
  free_write(w);
}

static void on_write_done(void *arg, bool succeeded, uint64_t revision, const struct err *err) {
  struct api_write *w = arg;
  w->api->disk_full = err && err->code == ERR_NO_SPACE;
  if (err) {
    api_fail(w->request, err);
    free_write(w);
  } else if (succeeded) {
    w->parts_committed++;
    w->request->audit.done = !w->more;
    api_wait_for_revision(w->api, revision, 5 * NS_PER_SEC, w->more ? try_write : on_write_visible, w);
  } else if (++w->tries == TRIES) {
    api_fail_with(w->request, ERR_CONFLICT, "too many concurrent changes; try again");
    free_write(w);
  } else {
    api_barrier_wait(w->api, on_write_current, w); /* another transaction was first: the next try must see it */
  }
}

static void try_write(void *arg) {
  struct api_write *w = arg;
  struct err err;
  struct storec_txn *txn = storec_txn_new();
  if (!preconditions_check(w->request, txn)) {
    storec_txn_free(txn);
    free_write(w);
    return;
  }

  int rc = w->build(w, txn, &err);
  w->more = rc == 2;
  if (rc == 0)
    api_audit_change(w->request, txn);
  if (rc == 0 || rc == 2) {
    api_commit(w->api, txn, on_write_done, w);
    return;
  }
  storec_txn_free(txn);
  if (rc < 0 && w->faults.count) {
    api_fail_faults(w->request, ERR_UNPROCESSABLE, &w->faults);
  } else if (rc < 0) {
    api_fail(w->request, &err);
  } else {
    api_audit_skip(w->request);
    w->answer(w);
  }
  free_write(w);
}

void api_write_start(struct api_request *r, api_build_fn *build, api_answer_fn *answer, void *ctx, void (*free_ctx)(void *ctx)) {
  struct api_write *w = xmalloc(sizeof *w);
  *w = (struct api_write){.api = r->api,
                          .began_ms = api_now_ms(r->api),
                          .request = api_request_ref(r),
                          .build = build,
                          .answer = answer,
                          .free_ctx = free_ctx,
                          .ctx = ctx};
  if (r->current && r->api->store_connected)
    try_write(w);
  else
    api_barrier_wait(r->api, on_write_current, w);
}

static void free_body(void *json) {
  json_decref(json);
}

void api_write_body(struct api_request *r, api_build_fn *build, api_answer_fn *answer) {
  api_write_start(r, build, answer, json_incref(r->json), free_body);
}

void api_answer_removed(struct api_write *w) {
  api_reply_one(w->request, "removed", w->request->param);
}

/* ---- history ---- */

void api_event(struct api *api, struct storec_txn *txn, const Model__Event *event) {
  writer_event(&api->writer, txn, event);
}

void api_service_event(struct api *api, struct storec_txn *txn, const struct api_request *by, const char *kind, const char *project,
                       const char *service, const char *fmt, ...) {
  va_list ap;
  va_start(ap, fmt);
  writer_service_event_v(&api->writer, txn, by ? by->who.name : NULL, kind, project, service, fmt, ap);
  va_end(ap);
}
