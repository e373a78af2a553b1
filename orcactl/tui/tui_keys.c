/* What each key does. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/crypto/crypto.h"
#include "common/json.h"
#include "orcactl/terminal/text.h"
#include "orcactl/tui/backup_rows.h"
#include "orcactl/tui/tui.h"
#include "orcactl/tui/webhook_form.h"

#define REPLICAS_MAX 10000
#define BUSY "the previous change is still in progress"

/* ---- commands of a view ---- */

static void send_change(struct tui *t, const char *tail, json_t *body, struct tui_actions *ret) {
  struct err err;
  char path[512];
  if (t->change || tui_object_path(tui_here(t)->view, t->target, tail, path, &err) < 0) {
    tui_say(t, true, "%s", t->change ? BUSY : err.msg);
    json_decref(body);
    return;
  }
  struct tui_action *a = tui_add_action(ret, TUI_CALL);
  a->request = t->change = ++t->last_request;
  a->method = t->asked->method;
  a->body = body;
  memcpy(a->path, path, sizeof a->path);
  t->said = t->asked->said;
  tui_say(t, false, "%s: %s…", t->target, t->asked->help);
}

/* Runs `orcactl WORDS` in the context of this one, with the row's name in place of %s. */
static void run_words(const struct tui *t, const char *words, bool pauses, struct tui_actions *ret) {
  char copy[sizeof t->input], *rest = copy;
  struct tui_action *a = tui_add_action(ret, TUI_PROGRAM);
  a->pauses = pauses;
  a->body = t->uses_environment ? json_array() : json_pack("[s, s]", "--context", t->context);
  snprintf(copy, sizeof copy, "%s", words);
  for (char *word; (word = strsep(&rest, " "));)
    if (*word)
      json_array_append_new(a->body, json_string(strcmp(word, "%s") == 0 ? t->target : word));
}

static void start_batch(struct tui *t, struct tui_actions *ret) {
  if (t->batch.subjects) {
    tui_say(t, true, BUSY);
    return;
  }
  t->batch.subjects = json_incref(json_object_get(t->asked_row, "subjects"));
  snprintf(t->batch.of, sizeof t->batch.of, "%s", t->target);
  tui_batch_step(t, NULL, ret);
}

static void open_form(struct tui *t, const json_t *hook) {
  if (t->change) {
    tui_say(t, true, BUSY);
    return;
  }
  webhook_form_open(&t->form, hook);
  t->mode = TUI_IN_FORM;
}

/* After its question, if it has one. */
static void carry_out(struct tui *t, int64_t now, struct tui_actions *ret) {
  const struct tui_command *c = t->asked;
  switch (c->kind) {
  case TUI_OPEN:
    tui_open(t, tui_view_find(c->view), t->target, now, ret);
    break;
  case TUI_RUN:
  case TUI_RESTORE:
    run_words(t, c->words, c->pauses, ret);
    break;
  case TUI_SCALE:
    t->mode = TUI_ASK_NUMBER;
    break;
  case TUI_REQUEST:
    send_change(t, c->tail, NULL, ret);
    break;
  case TUI_BACK_UP:
    start_batch(t, ret);
    break;
  case TUI_ADD_WEBHOOK:
  case TUI_EDIT_WEBHOOK:
    open_form(t, c->kind == TUI_EDIT_WEBHOOK ? t->asked_row : NULL);
    break;
  }
}

/* A webhook's ID says nothing to people. */
static void put_question(struct tui *t, const char *question, const json_t *row) {
  const char *mark = strstr(question, "%s");
  char about[300] = "";
  if (*json_text(row, "repo"))
    snprintf(about, sizeof about, " (%.140s, %.140s)", json_text(row, "repo"), json_text(row, "service"));
  snprintf(t->question, sizeof t->question, "%.*s%s%s%.200s", (int)(mark - question), question, t->target, about, mark + 2);
}

static void run_command(struct tui *t, const struct tui_command *c, int64_t now, struct tui_actions *ret) {
  const json_t *row = tui_selected(t);
  struct err err;
  if (!row && c->kind != TUI_ADD_WEBHOOK)
    return;
  tui_row_name(row, t->target);
  json_decref(t->asked_row);
  t->asked_row = json_deep_copy(row);
  t->asked = c;
  t->input[0] = t->question[0] = 0;
  if (c->question)
    put_question(t, c->question, row);
  if (c->kind == TUI_RESTORE && backup_restore_question(row, t->question, sizeof t->question, &err) < 0)
    tui_say(t, true, "%s", err.msg);
  else if (*t->question)
    t->mode = TUI_ASK_CONFIRM;
  else
    carry_out(t, now, ret);
}

/* Adds a line, cut into pieces that fit the screen. */
static void add_folded(struct tui *t, const char *line) {
  struct buf piece = BUF_INIT((size_t)1 << 20);
  unsigned used = 0, width;
  for (size_t len; (len = text_next(line, &width)); line += len) {
    if (used + width > t->columns) {
      tui_text_add(&t->text, buf_str(&piece));
      buf_reset(&piece);
      used = 0;
    }
    buf_add(&piece, line, len);
    used += width;
  }
  tui_text_add(&t->text, buf_str(&piece));
  buf_free(&piece);
}

/* Takes the text. */
static void show_text(struct tui *t, const char *name, char *text, int64_t now, struct tui_actions *ret) {
  char *rest = text;
  tui_text_free(&t->text);
  for (char *line; (line = strsep(&rest, "\n"));) {
    char *clean = text_cleaned(line);
    add_folded(t, clean);
    free(clean);
  }
  free(text);
  tui_open(t, tui_view_find("details"), name, now, ret);
}

/* Shows all fields of the row as JSON, or a whole line of a log. */
static void show_details(struct tui *t, int64_t now, struct tui_actions *ret) {
  const struct tui_place *here = tui_here(t);
  const json_t *row = tui_selected(t);
  char name[TUI_NAME_MAX] = "", *text = NULL;
  if (row) {
    tui_row_name(row, name);
    text = json_dumps(row, JSON_INDENT(2));
  } else if (here->view->source == TUI_OF_LOG && here->row < t->shown_count) {
    snprintf(name, sizeof name, "%s", here->subject);
    text = xstrdup(t->shown[here->row].text);
  }
  if (text)
    show_text(t, name, text, now, ret);
}

/* ---- the form ---- */

static void close_form(struct tui *t) {
  crypto_wipe(&t->form, sizeof t->form);
  t->mode = TUI_BROWSE;
  t->message[0] = 0;
}

static void send_form(struct tui *t, struct tui_actions *ret) {
  struct err err;
  char path[512];
  snprintf(path, sizeof path, "%s", tui_here(t)->view->path);
  bool has_path = t->asked->kind == TUI_ADD_WEBHOOK || tui_object_path(tui_here(t)->view, t->target, "", path, &err) == 0;
  json_t *body = has_path ? webhook_form_body(&t->form, &err) : NULL;
  if (!body) {
    tui_say(t, true, "%s", err.msg);
    return;
  }
  struct tui_action *a = tui_add_action(ret, TUI_CALL);
  a->request = t->change = ++t->last_request;
  a->method = t->asked->method;
  a->body = body;
  memcpy(a->path, path, sizeof a->path);
  tui_say(t, false, "Saving…");
}

void tui_form_answered(struct tui *t, const struct tui_event *reply, struct tui_actions *ret) {
  const char *id = json_text(json_object_get(reply->json, "webhook"), "id");
  if (reply->err) {
    tui_say(t, true, "%s", reply->err->msg);
    return;
  }
  close_form(t);
  snprintf(tui_here(t)->selected, TUI_NAME_MAX, "%s", id);
  if (t->asked->kind == TUI_ADD_WEBHOOK || *json_text(reply->json, "secret"))
    show_text(t, id, webhook_form_result(reply->json), t->now, ret);
  tui_say(t, false, "webhook %s saved", id);
}

/* The form stays until its response has come, which may have the only copy of a secret. */
static void edit_form(struct tui *t, int key, struct tui_actions *ret) {
  if (t->change)
    return;
  if (key == TUI_KEY_ENTER)
    send_form(t, ret);
  else if (key == TUI_KEY_ESCAPE)
    close_form(t);
  else
    webhook_form_key(&t->form, key);
}

/* ---- lines that are typed ---- */

static void finish_input(struct tui *t, int64_t now, struct tui_actions *ret) {
  enum tui_mode mode = t->mode;
  t->mode = TUI_BROWSE;
  if (mode == TUI_ASK_VIEW && *t->input) {
    const struct tui_view *view = tui_view_find(t->input);
    if (view && tui_view_is_top(view))
      tui_open(t, view, "", now, ret);
    else
      tui_say(t, true, "unknown view %s: press ? for a list", t->input);
  } else if (mode == TUI_ASK_WORDS && *t->input) {
    t->target[0] = 0;
    run_words(t, t->input, true, ret);
  } else if (mode == TUI_ASK_NUMBER && *t->input) {
    char *end;
    long n = strtol(t->input, &end, 10);
    if (*end || n < 0 || n > REPLICAS_MAX)
      tui_say(t, true, "%s: expected a replica count from 0 to %d", t->input, REPLICAS_MAX);
    else
      send_change(t, t->asked->tail, json_pack("{s:I}", "replicas", (json_int_t)n), ret);
  }
}

static void use_filter(struct tui *t) {
  snprintf(tui_here(t)->filter, sizeof tui_here(t)->filter, "%s", t->input);
  t->stale = true;
}

static void edit_input(struct tui *t, int key, int64_t now, struct tui_actions *ret) {
  if (key == TUI_KEY_ENTER) {
    finish_input(t, now, ret);
    return;
  }
  if (key == TUI_KEY_ESCAPE || (key == TUI_KEY_BACKSPACE && !*t->input)) {
    t->input[0] = 0;
    if (t->mode == TUI_ASK_FILTER)
      use_filter(t);
    t->mode = TUI_BROWSE;
    return;
  }
  form_edit_text(t->input, sizeof t->input, key);
  if (t->mode == TUI_ASK_FILTER)
    use_filter(t);
}

/* ---- browsing ---- */

static bool move_selection(struct tui *t, int key) {
  size_t row = tui_here(t)->row, page = tui_body_rows(t);
  switch (key) {
  case TUI_KEY_UP:
  case 'k':
    tui_move(t, row ? row - 1 : 0);
    return true;
  case TUI_KEY_DOWN:
  case 'j':
    tui_move(t, row + 1);
    return true;
  case TUI_KEY_PAGE_UP:
  case TUI_CTRL('b'):
    tui_move(t, row > page ? row - page : 0);
    return true;
  case TUI_KEY_PAGE_DOWN:
  case TUI_CTRL('f'):
  case ' ':
    tui_move(t, row + page);
    return true;
  case TUI_KEY_HOME:
  case 'g':
    tui_move(t, 0);
    return true;
  case TUI_KEY_END:
  case 'G':
    tui_move(t, t->shown_count);
    return true;
  default:
    return false;
  }
}

static void start_input(struct tui *t, enum tui_mode mode, const char *text) {
  t->mode = mode;
  snprintf(t->input, sizeof t->input, "%s", text);
}

static void go_back(struct tui *t, int64_t now, struct tui_actions *ret) {
  if (*tui_here(t)->filter) {
    tui_here(t)->filter[0] = 0;
    t->stale = true;
  } else if (t->depth > 1) {
    tui_close(t, now, ret);
  } else if (tui_here(t)->view != &tui_views[0]) {
    tui_open(t, &tui_views[0], "", now, ret);
  }
}

static void browse(struct tui *t, int key, int64_t now, struct tui_actions *ret) {
  const struct tui_command *commands = tui_here(t)->view->commands;
  t->message[0] = 0;
  if (move_selection(t, key))
    return;
  for (size_t i = 0; i < TUI_COMMANDS_MAX && commands[i].key; i++)
    if (commands[i].key == key) {
      run_command(t, &commands[i], now, ret);
      return;
    }
  switch (key) {
  case TUI_KEY_ENTER:
    if (commands[0].key && commands[0].kind == TUI_OPEN)
      run_command(t, &commands[0], now, ret);
    else
      show_details(t, now, ret);
    break;
  case TUI_KEY_ESCAPE:
  case TUI_KEY_BACKSPACE:
    go_back(t, now, ret);
    break;
  case 'v':
    show_details(t, now, ret);
    break;
  case ':':
    start_input(t, TUI_ASK_VIEW, "");
    break;
  case '!':
    start_input(t, TUI_ASK_WORDS, "");
    break;
  case '/':
    start_input(t, TUI_ASK_FILTER, tui_here(t)->filter);
    break;
  case '?':
    t->mode = TUI_SHOW_KEYS;
    break;
  case 'q':
    tui_add_action(ret, TUI_QUIT);
    break;
  default:
    break;
  }
}

void tui_key_pressed(struct tui *t, int key, int64_t now_ms, struct tui_actions *ret) {
  if (key == TUI_CTRL('c')) {
    tui_add_action(ret, TUI_QUIT);
    return;
  }
  if (key == TUI_CTRL('l') || key == TUI_KEY_REDRAW) {
    tui_add_action(ret, TUI_CLEAR);
    return;
  }
  switch (t->mode) {
  case TUI_BROWSE:
    browse(t, key, now_ms, ret);
    break;
  case TUI_SHOW_KEYS:
    t->mode = TUI_BROWSE;
    break;
  case TUI_ASK_CONFIRM:
    t->mode = TUI_BROWSE;
    if (key == 'y' || key == 'Y')
      carry_out(t, now_ms, ret);
    break;
  case TUI_IN_FORM:
    edit_form(t, key, ret);
    break;
  case TUI_ASK_VIEW:
  case TUI_ASK_FILTER:
  case TUI_ASK_NUMBER:
  case TUI_ASK_WORDS:
    edit_input(t, key, now_ms, ret);
    break;
  }
}
