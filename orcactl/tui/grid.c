#include "orcactl/tui/grid.h"

#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "orcactl/terminal/text.h"

void grid_resize(struct grid *g, unsigned rows, unsigned columns) {
  size_t count = (size_t)rows * columns;
  struct grid_cell *cells = xcalloc(count + 1, sizeof *cells);
  for (size_t i = 0; i < count; i++)
    cells[i].text[0] = ' ';
  free(g->cells);
  g->cells = cells;
  g->rows = rows;
  g->columns = columns;
}

void grid_free(struct grid *g) {
  free(g->cells);
  *g = (struct grid){0};
}

/* Reads a color code of table.h; 0: there is none. */
static size_t read_color(const char *text, struct grid_style base, struct grid_style *style) {
  static const enum table_color colors[] = {TABLE_GREEN, TABLE_YELLOW, TABLE_RED, TABLE_DIM};
  if (*text != '\033')
    return 0;
  *style = base;
  for (size_t i = 0; i < sizeof colors / sizeof *colors; i++)
    if (strncmp(text, table_color_code(colors[i]), strlen(table_color_code(colors[i]))) == 0)
      style->color = colors[i];
  return strcspn(text, "m") + (text[strcspn(text, "m")] == 'm');
}

static void add_mark(struct grid_cell *cell, const char *mark, size_t len) {
  size_t used = strlen(cell->text);
  if (used + len < sizeof cell->text) {
    memcpy(cell->text + used, mark, len);
    cell->text[used + len] = 0;
  }
}

unsigned grid_put(struct grid *g, unsigned row, unsigned column, struct grid_style style, const char *text) {
  struct grid_style now = style;
  if (row >= g->rows)
    return column;
  struct grid_cell *line = g->cells + (size_t)row * g->columns;
  while (*text) {
    unsigned width;
    size_t code = read_color(text, style, &now), len = code ? code : text_next(text, &width);
    if (!code && !width && column && !g->ascii)
      add_mark(&line[column - (column > 1 && !*line[column - 1].text ? 2 : 1)], text, len);
    if (!code && width) {
      if (column + width > g->columns)
        break;
      bool shown = !g->ascii || (unsigned char)*text < 0x80;
      for (unsigned i = 0; i < width; i++)
        line[column + i] = (struct grid_cell){.style = now};
      add_mark(&line[column], shown ? text : strncmp(text, "…", len) == 0 ? "~" : "?", shown ? len : 1);
      if (!shown && width == 2)
        line[column + 1].text[0] = ' ';
      column += width;
    }
    text += len;
  }
  return column;
}

void grid_reverse_row(struct grid *g, unsigned row) {
  for (unsigned c = 0; row < g->rows && c < g->columns; c++)
    g->cells[(size_t)row * g->columns + c].style.reversed = true;
}
