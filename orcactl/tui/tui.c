#include "orcactl/tui/tui.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/crypto/crypto.h"
#include "common/json.h"

#define REFRESH_MS 5000 /* usage and ages change without events */
#define SOONEST_MS 1000 /* between two requests for the same list, however many events there are */
#define SILENT_MS 3000  /* a response that takes longer is worth a remark */
#define EVENTS_MAX 1000 /* shown */

struct tui_place *tui_here(struct tui *t) {
  return &t->places[t->depth - 1];
}

void tui_say(struct tui *t, bool is_error, const char *fmt, ...) {
  va_list ap;
  va_start(ap, fmt);
  vsnprintf(t->message, sizeof t->message, fmt, ap);
  va_end(ap);
  t->message_is_error = is_error;
}

/* ---- actions ---- */

struct tui_action *tui_add_action(struct tui_actions *actions, enum tui_action_type type) {
  static struct tui_action unused; /* one event causes fewer than TUI_ACTIONS_MAX */
  struct tui_action *a = actions->count < TUI_ACTIONS_MAX ? &actions->list[actions->count++] : &unused;
  *a = (struct tui_action){.type = type};
  return a;
}

void tui_actions_free(struct tui_actions *actions) {
  for (size_t i = 0; i < actions->count; i++)
    json_decref(actions->list[i].body);
  actions->count = 0;
}

/* ---- lists that are requested again from time to time ---- */

static void feed_free(struct tui_feed *feed) {
  json_decref(feed->reply);
  *feed = (struct tui_feed){0};
}

static void feed_ask(struct tui *t, struct tui_feed *feed, const char *path, int64_t now, struct tui_actions *ret) {
  if (feed->request || feed->due > now)
    return;
  struct tui_action *a = tui_add_action(ret, TUI_CALL);
  a->method = "GET";
  a->request = feed->request = ++t->last_request;
  snprintf(a->path, sizeof a->path, "%s", path);
  feed->asked = now;
}

static void feed_take(struct tui_feed *feed, const struct tui_event *e, int64_t now) {
  feed->request = 0;
  if (feed->due <= now)
    feed->due = now + REFRESH_MS;
  feed->err = e->err ? *e->err : (struct err){0};
  if (e->err)
    return;
  json_decref(feed->reply);
  feed->reply = json_incref((json_t *)(uintptr_t)e->json);
}

/* After an event, the next request doesn't wait for its usual time. */
static void feed_hurry(struct tui_feed *feed) {
  if (feed->due > feed->asked + SOONEST_MS)
    feed->due = feed->asked + SOONEST_MS;
}

static bool has_list(const struct tui_view *view) {
  return view->table && view->source != TUI_OF_STATUS && view->source != TUI_OF_TOP;
}

static void refresh(struct tui *t, int64_t now, struct tui_actions *ret) {
  const struct tui_place *here = tui_here(t);
  struct err err;
  char path[512];
  feed_ask(t, &t->status, "/api/v1/status", now, ret);
  if (here->view->graphs[0])
    feed_ask(t, &t->top, "/api/v1/top", now, ret);
  if (!has_list(here->view))
    return;
  if (tui_list_path(here->view, here->subject, path, &err) == 0)
    feed_ask(t, &t->list, path, now, ret);
  else
    t->list.err = err;
}

int64_t tui_silent_ms(const struct tui *t) {
  int64_t waited = t->status.request ? t->now - t->status.asked : 0;
  return waited < SILENT_MS ? 0 : waited;
}

/* While a response is missing, the remark about it is kept up to date. */
static int64_t feed_due(const struct tui *t, const struct tui_feed *feed, bool is_shown) {
  return !is_shown ? INT64_MAX : feed->request ? t->now + 1000 : feed->due;
}

int64_t tui_wakes_at(const struct tui *t) {
  const struct tui_view *view = t->places[t->depth - 1].view;
  int64_t status = feed_due(t, &t->status, true), list = feed_due(t, &t->list, has_list(view)), top = feed_due(t, &t->top, view->graphs[0]);
  int64_t first = status < list ? status : list;
  return first < top ? first : top;
}

/* ---- views ---- */

static void follow_log(struct tui *t, struct tui_actions *ret) {
  struct err err;
  char path[512];
  if (tui_list_path(tui_here(t)->view, tui_here(t)->subject, path, &err) < 0) {
    tui_say(t, true, "%s", err.msg);
    return;
  }
  struct tui_action *a = tui_add_action(ret, TUI_FOLLOW);
  a->request = t->log = ++t->last_request;
  memcpy(a->path, path, sizeof a->path);
}

/* Frees what the view before showed, and requests what this one shows. */
static void enter(struct tui *t, struct tui_actions *ret) {
  if (t->log) {
    tui_add_action(ret, TUI_UNFOLLOW)->request = t->log;
    t->log = 0;
  }
  feed_free(&t->list);
  t->stale = true;
  if (tui_here(t)->view->source != TUI_OF_TEXT)
    tui_text_free(&t->text);
  if (tui_here(t)->view->source == TUI_OF_LOG)
    follow_log(t, ret);
}

void tui_open(struct tui *t, const struct tui_view *view, const char *subject, int64_t now_ms, struct tui_actions *ret) {
  if (tui_view_is_top(view) && !*subject)
    t->depth = 0;
  if (t->depth == TUI_DEPTH) {
    tui_say(t, true, "too many views are open: Esc closes one");
    return;
  }
  struct tui_place *here = &t->places[t->depth++];
  *here = (struct tui_place){.view = view, .newest = true};
  snprintf(here->subject, sizeof here->subject, "%s", subject);
  enter(t, ret);
  refresh(t, now_ms, ret);
}

void tui_close(struct tui *t, int64_t now_ms, struct tui_actions *ret) {
  t->depth--;
  enter(t, ret);
  refresh(t, now_ms, ret);
}

/* ---- responses ---- */

static void change_done(struct tui *t, const struct tui_event *e) {
  t->change = 0;
  if (e->err) {
    tui_say(t, true, "%s: %s", t->target, e->err->msg);
    return;
  }
  const char *note = json_text(e->json, "note");
  bool unchanged = json_is_false(json_object_get(e->json, "changed"));
  tui_say(t, false, "%s %s%s%s", t->target, unchanged ? "is unchanged" : t->said, *note ? "; " : "", note);
  feed_hurry(&t->status);
  feed_hurry(&t->list);
}

static void end_batch(struct tui *t) {
  struct tui_batch *b = &t->batch;
  size_t count = json_array_size(b->subjects);
  if (!b->failed)
    tui_say(t, false, "%s: %zu backup%s requested", b->of, count, count == 1 ? "" : "s");
  else if (count == 1)
    tui_say(t, true, "%s", b->error);
  else
    tui_say(t, true, "%zu of %zu backups were refused: %s", b->failed, count, b->error);
  json_decref(b->subjects);
  *b = (struct tui_batch){0};
}

void tui_batch_step(struct tui *t, const struct tui_event *reply, struct tui_actions *ret) {
  struct tui_batch *b = &t->batch;
  if (reply && reply->err && !b->failed++)
    snprintf(b->error, sizeof b->error, "%.128s: %.168s", json_as_text(json_array_get(b->subjects, b->next - 1)), reply->err->msg);
  const char *subject = json_as_text(json_array_get(b->subjects, b->next++)), *slash = strchr(subject, '/');
  if (!slash) {
    end_batch(t);
    return;
  }
  struct tui_action *a = tui_add_action(ret, TUI_CALL);
  a->request = b->request = ++t->last_request;
  a->method = "POST";
  a->body = json_pack("{s:s}", "service", slash + 1);
  snprintf(a->path, sizeof a->path, "/api/v1/backups?project=%.*s", (int)(slash - subject), subject);
  tui_say(t, false, "%s: backing up…", subject);
}

static void take_reply(struct tui *t, const struct tui_event *e, int64_t now, struct tui_actions *ret) {
  if (e->request == t->status.request) {
    feed_take(&t->status, e, now);
    t->stale |= tui_here(t)->view->source == TUI_OF_STATUS;
  } else if (e->request == t->list.request) {
    feed_take(&t->list, e, now);
    t->stale = true;
  } else if (e->request == t->top.request) {
    feed_take(&t->top, e, now);
    t->usage = e->err ? t->usage : usage_add(t->usage, e->json);
    t->stale |= tui_here(t)->view->source == TUI_OF_TOP;
  } else if (e->request == t->batch.request) {
    tui_batch_step(t, e, ret);
  } else if (e->request == t->change && t->mode == TUI_IN_FORM) {
    t->change = 0;
    feed_hurry(&t->list);
    tui_form_answered(t, e, ret);
  } else if (e->request == t->change) {
    change_done(t, e);
  }
}

/* ---- streams ---- */

static void take_log(struct tui *t, const struct tui_event *e) {
  const char *id = json_text(e->json, "instance"), *slash = strchr(id, '/');
  const json_t *text = json_object_get(e->json, "text");
  struct buf line = BUF_INIT((size_t)1 << 20);
  if (strcmp(e->name, "log") != 0 && strcmp(e->name, "note") != 0)
    return;
  buf_printf(&line, "%s | ", slash ? slash + 1 : id);
  for (size_t i = 0; i < json_string_length(text); i++) /* a line may contain NUL */
    buf_add_byte(&line, json_string_value(text)[i] ? (uint8_t)json_string_value(text)[i] : ' ');
  tui_text_add(&t->text, buf_str(&line));
  buf_free(&line);
  t->stale = true;
}

static void take_event(struct tui *t, const struct tui_event *e) {
  const struct tui_place *here = tui_here(t);
  json_t *events = json_object_get(t->list.reply, "events");
  if (strcmp(e->name, "event") != 0)
    return;
  feed_hurry(&t->status);
  if (strcmp(here->view->name, "events") != 0 || *here->subject || !events) {
    feed_hurry(&t->list);
    return;
  }
  json_array_append(events, (json_t *)(uintptr_t)e->json);
  if (json_array_size(events) > EVENTS_MAX)
    json_array_remove(events, 0);
  t->stale = true;
}

/* ---- start and steps ---- */

void tui_init(struct tui *t, const char *context, const json_t *status, unsigned rows, unsigned columns, int64_t now_ms) {
  *t = (struct tui){.rows = rows, .columns = columns, .depth = 1, .stale = true};
  snprintf(t->context, sizeof t->context, "%s", context);
  t->places[0].view = &tui_views[0];
  t->status.reply = json_incref((json_t *)(uintptr_t)status);
  t->status.asked = t->now = now_ms;
  t->status.due = now_ms + REFRESH_MS;
}

void tui_free(struct tui *t) {
  feed_free(&t->status);
  feed_free(&t->list);
  feed_free(&t->top);
  json_decref(t->usage);
  json_decref(t->asked_row);
  json_decref(t->batch.subjects);
  crypto_wipe(&t->form, sizeof t->form);
  tui_text_free(&t->text);
  json_decref(t->items);
  free(t->shown);
  buf_free(&t->page);
}

void tui_step(struct tui *t, const struct tui_event *e, int64_t now_ms, struct tui_actions *ret) {
  ret->count = 0;
  t->now = now_ms;
  if (!t->events) {
    struct tui_action *a = tui_add_action(ret, TUI_FOLLOW);
    a->request = t->events = ++t->last_request;
    snprintf(a->path, sizeof a->path, "/api/v1/events?follow=true");
  }
  tui_layout(t);
  switch (e->type) {
  case TUI_KEY:
    tui_key_pressed(t, e->key, now_ms, ret);
    break;
  case TUI_RESIZE:
    t->rows = e->rows;
    t->columns = e->columns;
    t->stale = true;
    break;
  case TUI_REPLY:
    take_reply(t, e, now_ms, ret);
    break;
  case TUI_DATA:
    if (e->request == t->events)
      take_event(t, e);
    else if (e->request == t->log)
      take_log(t, e);
    break;
  case TUI_ENDED:
    if (e->request == t->log || e->request == t->events)
      tui_say(t, true, "%s", e->err->msg);
    break;
  case TUI_TIME:
    break;
  }
  refresh(t, now_ms, ret);
}
