/* The views of `orcactl tui`: which list each one requests, its columns, and what can be done with a row. Threads: none. */
#ifndef ORCA_ORCACTL_RESOURCE_VIEW_H
#define ORCA_ORCACTL_RESOURCE_VIEW_H

#include <jansson.h>
#include <stdbool.h>

#include "common/err.h"
#include "orcactl/terminal/table.h"

#define TUI_COMMANDS_MAX 14
#define TUI_GRAPHS_MAX 4
#define TUI_NAME_MAX 300 /* bytes of a row's name */

enum tui_command_kind {
  TUI_OPEN,    /* shows another view, of this row */
  TUI_REQUEST, /* sends a request to the API */
  TUI_SCALE,   /* the same, after asking for a number of instances */
  TUI_RUN,     /* leaves the screen while another verb of orcactl runs */
  TUI_BACK_UP, /* requests a backup for each of the row's `subjects` */
  TUI_RESTORE, /* TUI_RUN, after a question that names what the backup replaces */
  TUI_ADD_WEBHOOK,
  TUI_EDIT_WEBHOOK,
};
struct tui_command {
  int key;
  const char *help;
  enum tui_command_kind kind;
  const char *view;          /* TUI_OPEN: its name */
  const char *words;         /* TUI_RUN: "exec -it %s -- sh", with the row's name */
  bool pauses;               /* TUI_RUN: its output stays until Enter */
  const char *method, *tail; /* of the request; tail: what follows the object's path, "/restart" */
  const char *question;      /* asked first, with the row's name; NULL: nothing is asked */
  const char *said;          /* shown after the row's name when the request has succeeded */
};

enum tui_source {
  TUI_OF_CLUSTER, /* one list of the API, at `path` */
  TUI_OF_STATUS,  /* the response to GET /status, which is always there */
  TUI_OF_TOP,     /* the response to GET /top, which also has the graphs */
  TUI_OF_SERVICE, /* the service that is named by the view's subject */
  TUI_OF_JOB,
  TUI_OF_ROW,  /* the subject's own part of the list at `path` */
  TUI_OF_LOG,  /* the log of a service, or of one instance */
  TUI_OF_TEXT, /* text that was made when the view was opened */
};
struct tui_view {
  const char *name, *summary;
  enum tui_source source;
  const char *path, *list;                                    /* list: its key in the response */
  const char *objects;                                        /* path of one object, without its name: "services", "cluster/nodes" */
  json_t *(*items)(const json_t *reply, const char *subject); /* NULL: the array at `list`; else a new array */
  const struct table_form *table;                             /* NULL for text */
  bool (*is_bad)(const json_t *one);                          /* such rows come first; NULL: the order of the API */
  const char *graphs[TUI_GRAPHS_MAX];                         /* figures of GET /top that are drawn beside each row */
  struct tui_command commands[TUI_COMMANDS_MAX];              /* Enter is the first one, if it is TUI_OPEN; ends with key 0 */
};
extern const struct tui_view tui_views[];
extern const size_t tui_view_count;

/* The view with this name or, if there is none, the first one whose name starts so. NULL: none. */
const struct tui_view *tui_view_find(const char *name);
/* Whether `:` can open it: it needs no subject. */
bool tui_view_is_top(const struct tui_view *view);
/* The name by which a row is known: "shop/web", "shop/web.1", "n1". */
void tui_row_name(const json_t *one, char out[TUI_NAME_MAX]);
/* Why a row is as it is, or ""; borrowed. */
const char *tui_row_reason(const json_t *one);
/* Path of the view's list. subject: "" or the row of another view, from which it was opened. */
int tui_list_path(const struct tui_view *view, const char *subject, char out[512], struct err *err);
/* Path of one object of the view + tail. */
int tui_object_path(const struct tui_view *view, const char *name, const char *tail, char out[512], struct err *err);

#endif
