/* What each key does. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "orcactl/terminal/text.h"
#include "orcactl/tui/tui.h"

#define CTRL(key) ((key)&0x1f)
#define REPLICAS_MAX 10000

/* ---- commands of a view ---- */

static void send_change(struct tui *t, const char *tail, json_t *body, struct tui_actions *ret) {
  struct err err;
  char path[512];
  if (t->change || tui_object_path(tui_here(t)->view, t->target, tail, path, &err) < 0) {
    tui_say(t, true, "%s", t->change ? "the change before this one is still on its way" : err.msg);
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
  a->body = json_pack("[s, s]", "--context", t->context);
  snprintf(copy, sizeof copy, "%s", words);
  for (char *word; (word = strsep(&rest, " "));)
    if (*word)
      json_array_append_new(a->body, json_string(strcmp(word, "%s") == 0 ? t->target : word));
}

static void run_command(struct tui *t, const struct tui_command *c, int64_t now, struct tui_actions *ret) {
  const json_t *row = tui_selected(t);
  if (!row)
    return;
  tui_row_name(row, t->target);
  t->asked = c;
  t->input[0] = 0;
  switch (c->kind) {
  case TUI_OPEN:
    tui_open(t, tui_view_find(c->view), t->target, now, ret);
    break;
  case TUI_RUN:
    run_words(t, c->words, c->pauses, ret);
    break;
  case TUI_SCALE:
    t->mode = TUI_ASK_NUMBER;
    break;
  case TUI_REQUEST:
    if (c->question)
      t->mode = TUI_ASK_CONFIRM;
    else
      send_change(t, c->tail, NULL, ret);
    break;
  }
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

/* Shows all fields of the row as JSON, or a whole line of a log. */
static void show_details(struct tui *t, int64_t now, struct tui_actions *ret) {
  const struct tui_place *here = tui_here(t);
  const json_t *row = tui_selected(t);
  char name[TUI_NAME_MAX] = "", *text = NULL, *rest;
  if (row) {
    tui_row_name(row, name);
    text = json_dumps(row, JSON_INDENT(2));
  } else if (here->view->source == TUI_OF_LOG && here->row < t->shown_count) {
    snprintf(name, sizeof name, "%s", here->subject);
    text = xstrdup(t->shown[here->row].text);
  }
  if (!text)
    return;
  rest = text;
  tui_text_free(&t->text);
  for (char *line; (line = strsep(&rest, "\n"));) {
    char *clean = text_cleaned(line);
    add_folded(t, clean);
    free(clean);
  }
  free(text);
  tui_open(t, tui_view_find("details"), name, now, ret);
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
      tui_say(t, true, "no view is named %s: ? lists them", t->input);
  } else if (mode == TUI_ASK_WORDS && *t->input) {
    t->target[0] = 0;
    run_words(t, t->input, true, ret);
  } else if (mode == TUI_ASK_NUMBER && *t->input) {
    char *end;
    long n = strtol(t->input, &end, 10);
    if (*end || n < 0 || n > REPLICAS_MAX)
      tui_say(t, true, "%s: want a number of instances from 0 to %d", t->input, REPLICAS_MAX);
    else
      send_change(t, t->asked->tail, json_pack("{s:I}", "replicas", (json_int_t)n), ret);
  }
}

static void use_filter(struct tui *t) {
  snprintf(tui_here(t)->filter, sizeof tui_here(t)->filter, "%s", t->input);
  t->stale = true;
}

static void delete_last(char *text) {
  size_t len = strlen(text);
  while (len && ((unsigned char)text[len - 1] & 0xc0) == 0x80)
    len--;
  text[len ? len - 1 : 0] = 0;
}

static void append(char *text, size_t size, int key) {
  unsigned c = (unsigned)key;
  size_t used = strlen(text);
  if (c < 0x20 || (c >= 0x7f && c < 0xa0) || c >= TUI_KEY_UP || used + 5 > size)
    return;
  if (c < 0x80)
    snprintf(text + used, size - used, "%c", (char)c);
  else if (c < 0x800)
    snprintf(text + used, size - used, "%c%c", (char)(0xc0 | c >> 6), (char)(0x80 | (c & 0x3f)));
  else if (c < 0x10000)
    snprintf(text + used, size - used, "%c%c%c", (char)(0xe0 | c >> 12), (char)(0x80 | (c >> 6 & 0x3f)), (char)(0x80 | (c & 0x3f)));
  else
    snprintf(text + used, size - used, "%c%c%c%c", (char)(0xf0 | c >> 18), (char)(0x80 | (c >> 12 & 0x3f)), (char)(0x80 | (c >> 6 & 0x3f)),
             (char)(0x80 | (c & 0x3f)));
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
  if (key == TUI_KEY_BACKSPACE)
    delete_last(t->input);
  else if (key == CTRL('u'))
    t->input[0] = 0;
  else
    append(t->input, sizeof t->input, key);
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
  case CTRL('b'):
    tui_move(t, row > page ? row - page : 0);
    return true;
  case TUI_KEY_PAGE_DOWN:
  case CTRL('f'):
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
  if (key == CTRL('c')) {
    tui_add_action(ret, TUI_QUIT);
    return;
  }
  if (key == CTRL('l') || key == TUI_KEY_REDRAW) {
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
      send_change(t, t->asked->tail, NULL, ret);
    break;
  case TUI_ASK_VIEW:
  case TUI_ASK_FILTER:
  case TUI_ASK_NUMBER:
  case TUI_ASK_WORDS:
    edit_input(t, key, now_ms, ret);
    break;
  }
}
