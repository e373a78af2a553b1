/* The screen: the cluster's health, the view's title, its rows, details of the selected row, and a line for input, messages and keys. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/json.h"
#include "orcactl/terminal/text.h"
#include "orcactl/tui/tui.h"

static const struct grid_style plain = {0}, bold = {.bold = true}, dim = {.color = TABLE_DIM}, red = {.color = TABLE_RED};

static unsigned put_clean(struct grid *g, unsigned row, unsigned column, struct grid_style style, const char *text) {
  return grid_put(g, row, column, style, CLEAN(text));
}

/* Draws text over `rows` rows, between words. */
static void put_wrapped(struct grid *g, unsigned row, unsigned rows, struct grid_style style, const char *text) {
  struct buf wrapped = BUF_INIT((size_t)1 << 20);
  text_wrap(CLEAN(text), 0, 0, g->columns, &wrapped);
  char *copy = xstrdup(buf_str(&wrapped)), *rest = copy, *line;
  for (unsigned i = 0; i < rows && (line = strsep(&rest, "\n")); i++)
    grid_put(g, row + i, 0, style, line);
  free(copy);
  buf_free(&wrapped);
}

/* ---- parts of the screen ---- */

static void draw_headline(const struct tui *t, struct grid *g) {
  const json_t *status = t->status.reply;
  bool failed = t->status.err.code != ERR_NONE, well = !failed && json_flag(status, "well");
  struct grid_style style = {.color = well ? TABLE_GREEN : TABLE_RED, .bold = true};
  put_wrapped(g, 0, tui_headline_rows(t), style, failed ? t->status.err.msg : json_text(status, "summary"));
}

static void draw_title(const struct tui *t, struct grid *g) {
  const struct tui_place *here = &t->places[t->depth - 1];
  char text[160];
  unsigned row = tui_headline_rows(t), at = put_clean(g, row, 0, dim, t->context);
  for (size_t i = 0; i < t->depth; i++) {
    at = grid_put(g, row, at, dim, " > ");
    at = grid_put(g, row, at, bold, t->places[i].view->name);
    if (*t->places[i].subject)
      at = put_clean(g, row, at + 1, plain, t->places[i].subject);
  }
  snprintf(text, sizeof text, "  %zu", t->shown_count);
  at = grid_put(g, row, at, dim, text);
  if (*here->filter) {
    at = grid_put(g, row, at, dim, "  /");
    at = put_clean(g, row, at, plain, here->filter);
  }
  if (tui_silent_ms(t)) {
    snprintf(text, sizeof text, "  no response for %lld s", (long long)(tui_silent_ms(t) / 1000));
    grid_put(g, row, at, red, text);
  }
}

static void draw_graph_heads(const struct tui *t, struct grid *g, unsigned row) {
  static const char *const heads[][2] = {{"cpu", "CPU"}, {"memory", "MEMORY"}, {"requests_rate", "REQ/S"}, {"errors_rate", "ERR/S"}};
  const char *const *graphs = t->places[t->depth - 1].view->graphs;
  unsigned count = tui_graphs(t), column = t->columns - count * TUI_GRAPH_COLUMNS;
  for (unsigned i = 0; i < count; i++, column += TUI_GRAPH_COLUMNS)
    for (size_t k = 0; k < sizeof heads / sizeof *heads; k++)
      if (strcmp(heads[k][0], graphs[i]) == 0)
        grid_put(g, row, column + 1, bold, heads[k][1]);
}

static void draw_graphs(const struct tui *t, struct grid *g, unsigned row, const json_t *one) {
  const char *const *graphs = t->places[t->depth - 1].view->graphs;
  unsigned count = tui_graphs(t), column = t->columns - count * TUI_GRAPH_COLUMNS;
  char name[TUI_NAME_MAX];
  tui_row_name(one, name);
  for (unsigned i = 0; i < count; i++, column += TUI_GRAPH_COLUMNS) {
    struct buf graph = BUF_INIT(256);
    double last = usage_graph(t->usage, name, graphs[i], &graph);
    grid_put(g, row, column + 1, strcmp(graphs[i], "errors_rate") == 0 && last > 0 ? red : plain, buf_str(&graph));
    buf_free(&graph);
  }
}

/* Where the rows of the view are from. */
static const struct tui_feed *feed_of(const struct tui *t) {
  enum tui_source source = t->places[t->depth - 1].view->source;
  return source == TUI_OF_STATUS ? &t->status : source == TUI_OF_TOP ? &t->top : &t->list;
}

/* Why there are no rows. */
static void draw_nothing(const struct tui *t, struct grid *g, unsigned row) {
  const struct tui_place *here = &t->places[t->depth - 1];
  bool waits = here->view->source == TUI_OF_LOG || !feed_of(t)->reply;
  if (here->view->table && feed_of(t)->err.code != ERR_NONE) {
    put_wrapped(g, row, tui_body_rows(t), red, feed_of(t)->err.msg);
    return;
  }
  grid_put(g, row, 0, dim, *here->filter ? "Nothing matches the filter." : waits ? "Waiting for the cluster..." : "None.");
}

static void draw_rows(const struct tui *t, struct grid *g) {
  const struct tui_place *here = &t->places[t->depth - 1];
  unsigned row = tui_headline_rows(t) + 1, body = tui_body_rows(t);
  if (here->view->table && t->page.len) {
    draw_graph_heads(t, g, row);
    grid_put(g, row++, 0, bold, (const char *)t->page.data);
  }
  if (!t->shown_count)
    draw_nothing(t, g, row);
  for (size_t i = here->top; i < t->shown_count && i < here->top + body; i++, row++) {
    grid_put(g, row, 0, plain, t->shown[i].text);
    if (here->view->table)
      draw_graphs(t, g, row, json_array_get(t->items, t->shown[i].item));
    if (i == here->row)
      grid_reverse_row(g, row);
  }
}

/* Why the selected row is as it is. */
static void draw_reason(const struct tui *t, struct grid *g) {
  const json_t *selected = tui_selected(t);
  if (t->places[t->depth - 1].view->table && selected && t->rows > 8)
    put_wrapped(g, t->rows - 3, 2, plain, tui_row_reason(selected));
}

/* ---- the last line ---- */

static void draw_key(struct grid *g, unsigned row, unsigned *column, const char *key, const char *help) {
  if (*column + strlen(key) + strlen(help) + 1 > g->columns)
    return;
  *column = grid_put(g, row, *column, bold, key);
  *column = grid_put(g, row, *column + 1, dim, help) + 2;
}

static void draw_key_line(const struct tui *t, struct grid *g, unsigned row) {
  const struct tui_command *commands = t->places[t->depth - 1].view->commands;
  unsigned column = 0;
  draw_key(g, row, &column, "?", "keys");
  draw_key(g, row, &column, ":", "view");
  draw_key(g, row, &column, "/", "filter");
  draw_key(g, row, &column, "q", "quit");
  for (size_t i = 0; i < TUI_COMMANDS_MAX && commands[i].key; i++)
    if (strlen(commands[i].help) < 12)
      draw_key(g, row, &column, (char[]){(char)commands[i].key, 0}, commands[i].help);
}

static void draw_input(const struct tui *t, struct grid *g, unsigned row, const char *before) {
  const char *input = t->input;
  unsigned at = put_clean(g, row, 0, bold, before), width;
  while (*input && at + text_width(input) >= t->columns) /* the end is shown */
    input += text_next(input, &width);
  at = put_clean(g, row, at, plain, input);
  grid_put(g, row, at, (struct grid_style){.reversed = true}, " ");
}

/* `:` and the views that Enter could mean. */
static void draw_view_input(const struct tui *t, struct grid *g, unsigned row) {
  unsigned column = (unsigned)strlen(t->input) + 4;
  draw_input(t, g, row, ":");
  for (size_t i = 0; i < tui_view_count; i++)
    if (tui_view_is_top(&tui_views[i]) && strncmp(tui_views[i].name, t->input, strlen(t->input)) == 0)
      column = grid_put(g, row, column, dim, tui_views[i].name) + 1;
}

/* Over as many of the last rows as it needs: what it names must not be cut off. */
static void draw_at_bottom(struct grid *g, struct grid_style style, const char *text) {
  struct buf wrapped = BUF_INIT((size_t)1 << 20);
  unsigned rows = 1;
  text_wrap(CLEAN(text), 0, 0, g->columns, &wrapped);
  for (const char *c = buf_str(&wrapped); *c; c++)
    rows += *c == '\n' && c[1];
  buf_free(&wrapped);
  rows = rows < g->rows ? rows : g->rows;
  for (unsigned row = g->rows - rows; row < g->rows; row++)
    for (unsigned column = 0; column < g->columns; column++)
      grid_put(g, row, column, plain, " ");
  put_wrapped(g, g->rows - rows, rows, style, text);
}

static void draw_question(const struct tui *t, struct grid *g) {
  char text[sizeof t->question + 8];
  snprintf(text, sizeof text, "%s [y/N]", t->question);
  draw_at_bottom(g, bold, text);
}

static void draw_form_keys(struct grid *g, unsigned row) {
  unsigned column = 0;
  draw_key(g, row, &column, "Enter", "save");
  draw_key(g, row, &column, "Esc", "cancel");
  draw_key(g, row, &column, "Tab", "next field");
  draw_key(g, row, &column, "Space", "next choice");
}

static void draw_last_line(const struct tui *t, struct grid *g) {
  unsigned row = t->rows - 1;
  char text[TUI_NAME_MAX + 100];
  switch (t->mode) {
  case TUI_ASK_VIEW:
    draw_view_input(t, g, row);
    break;
  case TUI_ASK_FILTER:
    draw_input(t, g, row, "/");
    break;
  case TUI_ASK_WORDS:
    draw_input(t, g, row, "orcactl ");
    break;
  case TUI_ASK_NUMBER:
    snprintf(text, sizeof text, "Replica count for %s: ", t->target);
    draw_input(t, g, row, text);
    break;
  case TUI_ASK_CONFIRM:
    draw_question(t, g);
    break;
  case TUI_IN_FORM:
    draw_form_keys(g, row);
    break;
  case TUI_BROWSE:
  case TUI_SHOW_KEYS:
    if (*t->message)
      draw_at_bottom(g, t->message_is_error ? red : bold, t->message);
    else
      draw_key_line(t, g, row);
    break;
  }
}

/* ---- a form ---- */

#define VALUES_AT 14 /* column */

static void draw_field(struct grid *g, unsigned row, const struct form_field *f, bool has_focus) {
  char stars[FORM_TEXT_MAX] = "";
  unsigned at = VALUES_AT, width;
  grid_put(g, row, 0, bold, has_focus ? ">" : "");
  grid_put(g, row, 2, has_focus ? bold : plain, f->label);
  if (f->choices) {
    at = grid_put(g, row, at, dim, "< ");
    at = grid_put(g, row, at, (struct grid_style){.reversed = has_focus}, f->choices[f->choice]);
    grid_put(g, row, at, dim, " >");
    return;
  }
  memset(stars, '*', f->masked ? strlen(f->text) : 0);
  const char *text = f->masked ? stars : f->text;
  while (*text && at + text_width(text) >= g->columns) /* the end is shown */
    text += text_next(text, &width);
  at = put_clean(g, row, at, plain, text);
  at = grid_put(g, row, at, (struct grid_style){.reversed = has_focus}, " ");
  grid_put(g, row, at + 1, dim, has_focus || !*f->text ? f->hint : "");
}

static void draw_form(const struct tui *t, struct grid *g) {
  unsigned row = tui_headline_rows(t) + 1;
  put_clean(g, row++, 0, bold, t->form.title);
  for (size_t i = 0; i < t->form.count; i++)
    if (!t->form.fields[i].hidden)
      draw_field(g, ++row, &t->form.fields[i], i == t->form.focus);
  put_wrapped(g, row + 2, t->rows > row + 3 ? t->rows - row - 3 : 0, t->message_is_error ? red : bold, t->message);
}

/* ---- the keys ---- */

#define VIEWS_AT 48 /* column of the list of views */

static unsigned draw_help_line(struct grid *g, unsigned row, unsigned column, const char *key, const char *help) {
  unsigned end = grid_put(g, row, column, bold, key) + 2;
  grid_put(g, row, end > column + 8 ? end : column + 8, plain, help);
  return row + 1;
}

static void draw_keys(const struct tui *t, struct grid *g) {
  static const struct {
    const char *key, *help;
  } common[] = {{"Enter", "open the row"},   {"v", "all fields of the row"},  {"Esc", "back"}, {"/", "filter"},
                {":", "go to another view"}, {"!", "run an orcactl command"}, {"q", "quit"}};
  const struct tui_view *view = t->places[t->depth - 1].view;
  unsigned row = 0;
  grid_put(g, row++, 0, bold, view->name);
  for (size_t i = 0; i < TUI_COMMANDS_MAX && view->commands[i].key; i++)
    row = draw_help_line(g, row, 0, (char[]){(char)view->commands[i].key, 0}, view->commands[i].help);
  for (size_t i = 0; i < sizeof common / sizeof *common; i++)
    row = draw_help_line(g, row, 0, common[i].key, common[i].help);
  row = t->columns > VIEWS_AT + 12 ? 0 : row;
  unsigned column = row ? 0 : VIEWS_AT;
  grid_put(g, row++, column, bold, "views");
  for (size_t i = 0; i < tui_view_count; i++)
    if (tui_view_is_top(&tui_views[i]))
      row = draw_help_line(g, row, column, tui_views[i].name, t->columns > VIEWS_AT + 60 ? tui_views[i].summary : "");
}

void tui_draw(struct tui *t, struct grid *to) {
  grid_resize(to, t->rows, t->columns);
  tui_layout(t);
  if (t->mode == TUI_SHOW_KEYS) {
    draw_keys(t, to);
    return;
  }
  draw_headline(t, to);
  if (t->mode == TUI_IN_FORM) {
    draw_form(t, to);
  } else {
    draw_title(t, to);
    draw_rows(t, to);
    if (t->mode != TUI_ASK_CONFIRM)
      draw_reason(t, to);
  }
  draw_last_line(t, to);
}
