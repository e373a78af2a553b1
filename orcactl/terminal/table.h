/* Prints tables that fit the terminal: the widest columns are cut first, with "…"; then minor columns are removed; then the rest is cut.
 *
 * On a terminal of 60 columns or more, the first column and those of `whole` are not cut; images may lose their start. Remarks that don't fit are
 * printed below the table. Cells are copied and cleaned for the terminal. Threads: none. */
#ifndef ORCA_ORCACTL_TABLE_H
#define ORCA_ORCACTL_TABLE_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>

#include "common/buf.h"

#define TABLE_COLUMNS_MAX 16

enum table_color { TABLE_PLAIN, TABLE_GREEN, TABLE_YELLOW, TABLE_RED, TABLE_DIM };

struct table_cell {
  char *text;
  enum table_color color;
};
struct table {
  const char *heads[TABLE_COLUMNS_MAX];
  bool right[TABLE_COLUMNS_MAX];
  size_t columns;
  const char *minor;        /* heads of columns that may be removed, in this order: "IMAGE,REV"; NULL: none */
  const char *whole;        /* heads of columns that are not cut: "ADDRESS,NODE" */
  const char *remark;       /* head of the column that may be printed below the table; NULL: none */
  struct table_cell *cells; /* row by row */
  size_t count, size;
  bool wide; /* -o wide */
};

/* A table of a list in a response. */
struct table_form {
  void (*row)(struct table *t, const json_t *one); /* adds the cells of one item; none to leave it out */
  const char *heads[TABLE_COLUMNS_MAX];            /* "+HEAD": only with -o wide; ">HEAD": aligned right; "+>HEAD": both */
  const char *minor, *whole, *remark;
};

struct table table_of(const struct table_form *form, const json_t *list, bool wide);

void table_free(struct table *t);
void table_column(struct table *t, const char *head, bool right); /* call it before adding cells */
void table_cell(struct table *t, enum table_color color, const char *text);
void table_cellf(struct table *t, enum table_color color, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
/* width 0: unlimited. */
void table_print(const struct table *t, unsigned width, bool color, struct buf *to);
const char *table_color_code(enum table_color color); /* "\033[32m"; "" for plain */

#endif
