#include "orcactl/terminal/table.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/json.h"
#include "orcactl/terminal/text.h"

#define GAP 2
/* Minimum widths of a column, tried in this order until the table fits. */
#define READABLE 12 /* after this, minor columns are removed */
#define NARROW 6
#define NARROWEST 4

void table_free(struct table *t) {
  for (size_t i = 0; i < t->count; i++)
    free(t->cells[i].text);
  free(t->cells);
  *t = (struct table){0};
}

void table_column(struct table *t, const char *head, bool right) {
  if (t->columns == TABLE_COLUMNS_MAX)
    return;
  t->heads[t->columns] = head;
  t->right[t->columns++] = right;
}

void table_cell(struct table *t, enum table_color color, const char *text) {
  ARRAY_PUSH(t->cells, t->count, t->size) = (struct table_cell){text_cleaned(text ? text : ""), color};
}

struct table table_of(const struct table_form *form, const json_t *list, bool wide) {
  struct table t = {.minor = form->minor, .whole = form->whole, .remark = form->remark, .wide = wide};
  for (size_t i = 0; i < TABLE_COLUMNS_MAX && form->heads[i]; i++)
    if (wide || *form->heads[i] != '+')
      table_column(&t, form->heads[i] + strspn(form->heads[i], "+>"), strchr(form->heads[i], '>'));
  json_each(one, list) form->row(&t, one);
  return t;
}

void table_cellf(struct table *t, enum table_color color, const char *fmt, ...) {
  struct buf b = BUF_INIT((size_t)1 << 20);
  va_list ap;
  va_start(ap, fmt);
  buf_vprintf(&b, fmt, ap);
  va_end(ap);
  table_cell(t, color, buf_str(&b));
  buf_free(&b);
}

const char *table_color_code(enum table_color color) {
  static const char *const codes[] = {
      [TABLE_PLAIN] = "", [TABLE_GREEN] = "\033[32m", [TABLE_YELLOW] = "\033[33m", [TABLE_RED] = "\033[31m", [TABLE_DIM] = "\033[2m"};
  return codes[color];
}

#define USUAL 60 /* terminal width from which identifying columns aren't cut */

struct layout {
  unsigned widths[TABLE_COLUMNS_MAX];
  unsigned least[TABLE_COLUMNS_MAX]; /* minimum widths of identifying columns */
  bool hidden[TABLE_COLUMNS_MAX];
  size_t last; /* the last visible column */
};

static bool has_head(const char *heads, const char *head) {
  size_t len = strlen(head);
  for (const char *p = heads; p && *p; p += strcspn(p, ","), p += *p == ',')
    if (strcspn(p, ",") == len && strncmp(p, head, len) == 0)
      return true;
  return false;
}

static unsigned total_of(const struct table *t, const struct layout *l) {
  unsigned total = 0;
  for (size_t c = 0; c < t->columns; c++)
    total += l->hidden[c] ? 0 : l->widths[c] + (c ? GAP : 0);
  return total;
}

/* Shrinks the widest columns, but none below `narrowest` or its own minimum. Returns whether the table fits. */
static bool fit(const struct table *t, struct layout *l, unsigned width, unsigned narrowest) {
  for (unsigned total = total_of(t, l); total > width; total--) {
    size_t widest = t->columns;
    for (size_t c = 0; c < t->columns; c++)
      if (!l->hidden[c] && l->widths[c] > narrowest && l->widths[c] > l->least[c] && (widest == t->columns || l->widths[c] > l->widths[widest]))
        widest = c;
    if (widest == t->columns)
      return false;
    l->widths[widest]--;
  }
  return true;
}

/* Hides the first visible column of t->minor. */
static bool hide_one(const struct table *t, struct layout *l) {
  for (const char *head = t->minor; head && *head; head += strcspn(head, ","), head += *head == ',')
    for (size_t c = 1; c < t->columns; c++)
      if (!l->hidden[c] && strlen(t->heads[c]) == strcspn(head, ",") && strncmp(t->heads[c], head, strlen(t->heads[c])) == 0)
        return l->hidden[c] = true;
  return false;
}

/* Shortens "registry.example.com/shop/api:1.4" to "…/api:1.4": the part after the last slash identifies the image. */
static const char *tail_of(const char *image) {
  const char *slash = strrchr(image, '/');
  return slash ? slash : image;
}

/* The width at which the column's rows are distinguishable. */
static unsigned least_of(const struct table *t, size_t column, unsigned width) {
  unsigned least = 0;
  bool image = strcmp(t->heads[column], "IMAGE") == 0;
  if (column && !image && !has_head(t->whole, t->heads[column]))
    return 0;
  for (size_t i = column; i < t->count; i += t->columns) {
    const char *text = t->cells[i].text;
    unsigned whole = text_width(text), tail = image ? text_width(tail_of(text)) + 1 : whole;
    unsigned needs = tail < whole ? tail : whole;
    least = needs > least ? needs : least;
  }
  return least < width ? least : width;
}

static bool is_remark(const struct table *t, size_t column) {
  return t->remark && strcmp(t->heads[column], t->remark) == 0;
}

/* Whether the table fits with full remarks, or has none. */
static bool remarks_fit(const struct table *t, struct layout *l, unsigned width) {
  for (size_t c = 0; c < t->columns; c++)
    if (is_remark(t, c))
      l->least[c] = l->widths[c];
  return fit(t, l, width, READABLE);
}

static void fit_all(const struct table *t, struct layout *l, unsigned width) {
  struct layout whole = *l;
  if (width < USUAL) {
    unsigned half = width / 2 > NARROW ? width / 2 : NARROW;
    memset(whole.least, 0, sizeof whole.least);
    whole.least[0] = l->widths[0] < half ? l->widths[0] : half;
  }
  *l = whole;
  if (remarks_fit(t, l, width))
    return;
  *l = whole;
  for (size_t c = 0; c < t->columns && width >= USUAL; c++)
    l->hidden[c] = whole.hidden[c] = is_remark(t, c);
  do {
    memcpy(l->widths, whole.widths, sizeof l->widths);
    if (fit(t, l, width, READABLE))
      return;
  } while (hide_one(t, l));
  if (fit(t, l, width, NARROW) || width >= USUAL)
    return;
  l->least[0] = 0;
  if (fit(t, l, width, NARROW))
    return;
  struct layout narrow = *l;
  if (fit(t, &narrow, width, NARROWEST))
    *l = narrow;
}

static void put(const char *text, unsigned width, bool right, bool last, bool image, const char *color, struct buf *to) {
  struct buf cut = BUF_INIT((size_t)1 << 20);
  const char *end = image && text_width(text) > width ? strchr(text, '/') : NULL;
  while (end && text_width(end) >= width) /* cut to the available width */
    end = strchr(end + 1, '/');
  if (end) {
    buf_add_str(&cut, "…");
    buf_add_str(&cut, end);
  } else {
    text_cut(text, width, &cut);
  }
  unsigned used = text_width(buf_str(&cut));
  unsigned pad = used < width ? width - used : 0;
  if (right)
    buf_printf(to, "%*s", (int)pad, "");
  buf_printf(to, "%s%s%s", color, buf_str(&cut), *color ? "\033[0m" : "");
  if (!right && !last)
    buf_printf(to, "%*s", (int)pad, "");
  if (!last)
    buf_printf(to, "%*s", GAP, "");
  buf_free(&cut);
}

/* Prints the remarks that didn't fit, each after the name of its row: "shop/web.1: …", "run 3: …". */
static void print_remarks(const struct table *t, const struct layout *l, struct buf *to) {
  char what[32] = "";
  for (size_t i = 0; t->columns && t->right[0] && t->heads[0][i] && i + 2 < sizeof what; i++)
    what[i] = (char)tolower((unsigned char)t->heads[0][i]), what[i + 1] = ' ';
  for (size_t c = 1; c < t->columns; c++)
    for (size_t i = 0; is_remark(t, c) && l->hidden[c] && i + t->columns <= t->count; i += t->columns)
      if (*t->cells[i + c].text)
        buf_printf(to, "%s%s: %s\n", what, t->cells[i].text, t->cells[i + c].text);
}

static void print_row(const struct table *t, const struct layout *l, size_t first, bool color, struct buf *to) {
  for (size_t c = 0; c < t->columns; c++)
    if (!l->hidden[c])
      put(t->cells[first + c].text, l->widths[c], t->right[c], c == l->last, strcmp(t->heads[c], "IMAGE") == 0,
          color ? table_color_code(t->cells[first + c].color) : "", to);
  buf_add_byte(to, '\n');
}

void table_print(const struct table *t, unsigned width, bool color, struct buf *to) {
  struct layout l = {0};
  for (size_t c = 0; c < t->columns; c++) {
    l.widths[c] = text_width(t->heads[c]);
    for (size_t i = c; i < t->count; i += t->columns) {
      unsigned w = text_width(t->cells[i].text);
      if (w > l.widths[c])
        l.widths[c] = w;
    }
    l.least[c] = least_of(t, c, l.widths[c]);
  }
  if (width && t->columns)
    fit_all(t, &l, width);
  for (size_t c = 0; c < t->columns; c++)
    l.last = l.hidden[c] ? l.last : c;
  for (size_t c = 0; c < t->columns; c++)
    if (!l.hidden[c])
      put(t->heads[c], l.widths[c], t->right[c], c == l.last, false, color ? "\033[1m" : "", to);
  buf_add_byte(to, '\n');
  for (size_t i = 0; i + t->columns <= t->count; i += t->columns)
    print_row(t, &l, i, color, to);
  print_remarks(t, &l, to);
}
