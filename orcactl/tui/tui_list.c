/* The rows of a view: sorted, filtered, laid out as a table; and the selected one. */
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/json.h"
#include "orcactl/terminal/text.h"
#include "orcactl/tui/tui.h"

#define LINES_MAX 10000 /* of a log; older ones are dropped */
#define LINES_DROPPED 1000
#define HEADLINE_MAX 3 /* rows */
#define TABLE_LEAST 62 /* columns that graphs leave to the table */

/* ---- text ---- */

void tui_text_free(struct tui_text *text) {
  for (size_t i = 0; i < text->count; i++)
    free(text->lines[i]);
  free((void *)text->lines);
  *text = (struct tui_text){0};
}

static void drop_oldest(struct tui_text *text) {
  for (size_t i = 0; i < LINES_DROPPED; i++)
    free(text->lines[i]);
  text->count -= LINES_DROPPED;
  text->dropped += LINES_DROPPED;
  memmove((void *)text->lines, (void *)(text->lines + LINES_DROPPED), text->count * sizeof *text->lines);
}

void tui_text_add(struct tui_text *text, const char *line) {
  if (text->count == LINES_MAX)
    drop_oldest(text);
  ARRAY_PUSH(text->lines, text->count, text->size) = text_cleaned(line);
}

/* ---- rows ---- */

static json_t *items_of(const struct tui *t, const struct tui_place *here) {
  const struct tui_view *view = here->view;
  const json_t *reply = view->source == TUI_OF_STATUS ? t->status.reply : view->source == TUI_OF_TOP ? t->top.reply : t->list.reply;
  json_t *items = view->items ? view->items(reply, here->subject) : json_incref(json_object_get(reply, view->list));
  if (!view->is_bad || !json_is_array(items))
    return items;
  json_t *sorted = json_array();
  for (int bad = 1; bad >= 0; bad--)
    json_each(one, items) if (view->is_bad(one) == (bool)bad) json_array_append(sorted, one);
  json_decref(items);
  return sorted;
}

static bool row_matches(const struct table *t, size_t row, const char *filter) {
  for (size_t c = 0; c < t->columns; c++)
    if (strcasestr(t->cells[row * t->columns + c].text, filter))
      return true;
  return false;
}

/* Moves the rows that the filter hides out of the table and the list of shown rows. */
static void keep_matching(struct tui *t, struct table *table, const char *filter) {
  size_t kept = 0, count = table->columns ? table->count / table->columns : 0;
  for (size_t i = 0; i < count; i++) {
    if (*filter && !row_matches(table, i, filter))
      continue;
    for (size_t c = 0; kept != i && c < table->columns; c++) { /* swapped, so that table_free() finds every cell */
      struct table_cell cell = table->cells[kept * table->columns + c];
      table->cells[kept * table->columns + c] = table->cells[i * table->columns + c];
      table->cells[i * table->columns + c] = cell;
    }
    t->shown[kept++].item = i;
  }
  t->shown_count = kept;
}

/* Splits the printed table into its lines: the heads, then a line for each row. */
static void point_to_lines(struct tui *t) {
  char *line = (char *)t->page.data, *end;
  for (size_t i = 0; line && (end = strchr(line, '\n')); i++) {
    *end = 0;
    if (i > t->shown_count)
      break;
    if (i)
      t->shown[i - 1].text = line;
    line = end + 1;
  }
}

unsigned tui_graphs(const struct tui *t) {
  const char *const *graphs = t->places[t->depth - 1].view->graphs;
  unsigned count = 0;
  while (count < TUI_GRAPHS_MAX && graphs[count] && t->columns >= TABLE_LEAST + (count + 1) * TUI_GRAPH_COLUMNS)
    count++;
  return count;
}

static void lay_out_table(struct tui *t, const struct tui_place *here) {
  json_decref(t->items);
  t->items = items_of(t, here);
  struct table table = table_of(here->view->table, t->items, false);
  struct tui_row *rows = xcalloc(json_array_size(t->items) + 1, sizeof *rows);
  free(t->shown);
  t->shown = rows;
  t->shown_count = 0;
  buf_free(&t->page);
  t->page = BUF_INIT((size_t)64 << 20);
  keep_matching(t, &table, here->filter);
  size_t all = table.count;
  table.count = t->shown_count * table.columns;
  table_print(&table, t->columns - tui_graphs(t) * TUI_GRAPH_COLUMNS, true, &t->page);
  table.count = all;
  table_free(&table);
  if (buf_failed(&t->page) || !t->page.len)
    t->shown_count = 0;
  else
    point_to_lines(t);
}

static void lay_out_text(struct tui *t, const struct tui_place *here) {
  struct tui_row *rows = xcalloc(t->text.count + 1, sizeof *rows);
  free(t->shown);
  t->shown = rows;
  t->shown_count = 0;
  for (size_t i = 0; rows && i < t->text.count; i++)
    if (!*here->filter || strcasestr(t->text.lines[i], here->filter))
      rows[t->shown_count++] = (struct tui_row){t->text.lines[i], i};
}

/* ---- the selected row ---- */

static void name_of(const struct tui *t, size_t row, char out[TUI_NAME_MAX]) {
  const json_t *one = json_array_get(t->items, t->shown[row].item);
  if (t->places[t->depth - 1].view->table)
    tui_row_name(one, out);
  else
    snprintf(out, TUI_NAME_MAX, "%zu", t->text.dropped + t->shown[row].item);
}

/* The first view has room for several reasons why the cluster isn't well. */
unsigned tui_headline_rows(const struct tui *t) {
  const struct tui_place *here = &t->places[t->depth - 1];
  if (here->view != &tui_views[0] || t->rows < 16)
    return 1;
  unsigned rows = text_width(json_text(t->status.reply, "summary")) / t->columns + 1;
  return rows < HEADLINE_MAX ? rows : HEADLINE_MAX;
}

unsigned tui_body_rows(const struct tui *t) {
  /* The headline, the title and the last line; tables have heads, and two lines about the selected row. */
  unsigned used = tui_headline_rows(t) + (t->places[t->depth - 1].view->table ? 5 : 2);
  return t->rows > used ? t->rows - used : 1;
}

void tui_move(struct tui *t, size_t row) {
  struct tui_place *here = tui_here(t);
  size_t body = tui_body_rows(t);
  if (!t->shown_count) {
    here->row = here->top = 0;
    return;
  }
  here->row = row < t->shown_count ? row : t->shown_count - 1;
  here->newest = here->row + 1 == t->shown_count;
  name_of(t, here->row, here->selected);
  if (here->top > here->row)
    here->top = here->row;
  if (here->top + body <= here->row)
    here->top = here->row + 1 - body;
  if (here->top + body > t->shown_count)
    here->top = t->shown_count > body ? t->shown_count - body : 0;
}

void tui_layout(struct tui *t) {
  struct tui_place *here = tui_here(t);
  if (!t->stale)
    return;
  t->stale = false;
  if (here->view->table)
    lay_out_table(t, here);
  else
    lay_out_text(t, here);
  size_t row = here->row;
  char name[TUI_NAME_MAX];
  for (size_t i = 0; *here->selected && i < t->shown_count; i++) {
    name_of(t, i, name);
    if (strcmp(name, here->selected) == 0) {
      row = i;
      break;
    }
  }
  tui_move(t, here->view->source == TUI_OF_LOG && here->newest && t->shown_count ? t->shown_count - 1 : row);
}

const json_t *tui_selected(const struct tui *t) {
  const struct tui_place *here = &t->places[t->depth - 1];
  return here->view->table && here->row < t->shown_count ? json_array_get(t->items, t->shown[here->row].item) : NULL;
}
