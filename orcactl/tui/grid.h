/* A screen of character cells, which is drawn without a terminal. Threads: none. */
#ifndef ORCA_ORCACTL_GRID_H
#define ORCA_ORCACTL_GRID_H

#include <stdbool.h>

#include "orcactl/terminal/table.h"

struct grid_style {
  enum table_color color;
  bool bold, reversed;
};
struct grid_cell {
  char text[16]; /* a character with its combining marks, UTF-8; "": covered by the wide character before it */
  struct grid_style style;
};
struct grid {
  unsigned rows, columns;
  bool ascii; /* other characters are drawn as "?", and "…" as "~" */
  struct grid_cell *cells;
};

void grid_resize(struct grid *g, unsigned rows, unsigned columns); /* also clears it */
void grid_free(struct grid *g);
/* Draws clean text from a column on, cut at the right edge, and returns the column after it. Color codes of table.h change the color. */
unsigned grid_put(struct grid *g, unsigned row, unsigned column, struct grid_style style, const char *text);
/* Sets the style's `reversed` in the whole row. */
void grid_reverse_row(struct grid *g, unsigned row);

#endif
