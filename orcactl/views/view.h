/* Output that several commands share. Threads: none. */
#ifndef ORCA_ORCACTL_VIEW_H
#define ORCA_ORCACTL_VIEW_H

#include <jansson.h>
#include <stdio.h>

#include "orcactl/core/ctl.h"
#include "orcactl/terminal/table.h"

enum table_color view_status_color(const char *status);
bool view_status_is_bad(const char *status);                                         /* needs attention */
void view_join(const json_t *strings, struct buf *to);                               /* "n1,n2" */
char *view_age(const char *rfc3339, char out[16]);                                   /* "3h", "-" */
char *view_when(const char *rfc3339, char out[32]);                                  /* "in 12s", "3m ago", "" */
void view_line(const char *name, const char *value);                                 /* to stdout, if there is a value */
void view_put(struct buf *line);                                                     /* prints to stdout with a newline; frees the buffer */
void view_say(FILE *to, const char *fmt, ...) __attribute__((format(printf, 2, 3))); /* one line of cleaned text */
/* Appends cleaned text: in color if the terminal has colors; after a word, and only if there is text. */
void view_colored(const struct ctl *ctl, struct buf *to, enum table_color color, const char *text);
void view_after(struct buf *to, const char *before, const char *text);
void view_add_output(struct buf *to, const json_t *lines);           /* output of a container, indented and cleaned */
void view_spec(const json_t *spec);                                  /* to stdout */
void view_explain_instance(struct ctl *ctl, const json_t *instance); /* cmd_explain.c; to stdout */
extern const struct table_form view_service_table;
extern const struct table_form view_instance_table;
void view_instance_list(const struct ctl *ctl, const json_t *instances, const char *none); /* with a column for members, if there are any */
void view_instances(const struct ctl *ctl, const json_t *instances); /* to stdout, as a table after an empty line; prints nothing for an empty list */
/* The output of `orcactl status`: the health summary, the table, and problems. */
void view_status(const struct ctl *ctl, const json_t *reply, struct buf *to);
/* To stdout. empty: printed instead of a table without rows; NULL: its head is. */
void view_table(const struct ctl *ctl, const struct table_form *form, const json_t *list, const char *empty);
/* A whole list command: requests the path, and prints the response as JSON or its member `key` as a table. Returns the exit code. */
int view_list(struct ctl *ctl, const char *path, const char *key, const struct table_form *form, const char *empty);
/* Replaces the previous page on a terminal, cut to its rows. */
void view_draw(struct buf *page);
void view_fit(const char *page, unsigned rows, unsigned columns, struct buf *to); /* the visible part of the page; 0: unknown size, all of it */
/* Valid to the end of the block. */
#define AGE(rfc3339) view_age(rfc3339, (char[16]){0})
#define WHEN(rfc3339) view_when(rfc3339, (char[32]){0})
/* Adds the IMAGE cell of a service, job or revision. A built image is shown as its commit, except in a wide table. */
void view_image_cell(struct table *t, const json_t *item);

#endif
