/* The state of `orcactl tui` and its decisions, without a terminal and without a network: tui_step() takes what has happened and returns what to do,
 * tui_draw() draws the screen into cells. Threads: none. */
#ifndef ORCA_ORCACTL_TUI_H
#define ORCA_ORCACTL_TUI_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/buf.h"
#include "common/err.h"
#include "orcactl/tui/form.h"
#include "orcactl/tui/grid.h"
#include "orcactl/tui/resource_view.h"
#include "orcactl/tui/usage.h"

/* Keys that aren't characters; the others are their Unicode number. */
enum tui_key {
  TUI_KEY_UP = 0x110000,
  TUI_KEY_DOWN,
  TUI_KEY_LEFT,
  TUI_KEY_RIGHT,
  TUI_KEY_PAGE_UP,
  TUI_KEY_PAGE_DOWN,
  TUI_KEY_HOME,
  TUI_KEY_END,
  TUI_KEY_ENTER,
  TUI_KEY_ESCAPE,
  TUI_KEY_BACKSPACE,
  TUI_KEY_REDRAW,
  TUI_KEY_NONE, /* one that has no meaning here */
};

#define TUI_CTRL(key) ((key)&0x1f)

enum tui_event_type {
  TUI_KEY,    /* key */
  TUI_RESIZE, /* rows, columns */
  TUI_REPLY,  /* request; json, or err */
  TUI_DATA,   /* an event of a stream: name, json */
  TUI_ENDED,  /* a stream can't be read: err */
  TUI_TIME,   /* nothing but time has passed */
};
struct tui_event {
  enum tui_event_type type;
  int key;
  unsigned rows, columns;
  unsigned request; /* of the action that caused it */
  const char *name;
  const json_t *json;    /* borrowed */
  const struct err *err; /* NULL: success */
};

enum tui_action_type {
  TUI_QUIT,
  TUI_CALL,     /* send a request; TUI_REPLY follows */
  TUI_FOLLOW,   /* read a stream until TUI_UNFOLLOW, and reconnect it when it is lost */
  TUI_UNFOLLOW, /* the stream of `request` */
  TUI_PROGRAM,  /* leave the screen and run orcactl with the arguments in `body` */
  TUI_CLEAR,    /* draw every cell again */
};
struct tui_action {
  enum tui_action_type type;
  unsigned request;
  const char *method;
  char path[512];
  json_t *body; /* an object, or the array of arguments; NULL: none. tui_actions_free() frees it */
  bool pauses;  /* TUI_PROGRAM: keep its output until Enter; that of a failed one is always kept */
};
#define TUI_ACTIONS_MAX 8
struct tui_actions {
  struct tui_action list[TUI_ACTIONS_MAX];
  size_t count;
};

/* A response that is requested again from time to time. */
struct tui_feed {
  json_t *reply;
  struct err err;     /* of the last request; ERR_NONE: it has succeeded */
  unsigned request;   /* without a response yet; 0: none */
  int64_t due, asked; /* ms */
};

/* Text of a log, or of a row's details. */
struct tui_text {
  char **lines;                /* clean */
  size_t count, size, dropped; /* dropped: lines that were removed at the start */
};

struct tui_place { /* a view that is open; Esc returns to the one before it */
  const struct tui_view *view;
  char subject[TUI_NAME_MAX], filter[200];
  char selected[TUI_NAME_MAX]; /* name of the selected row */
  size_t row, top;             /* of the rows that the filter shows */
  bool newest;                 /* of a log: stay at its end */
};

struct tui_row {
  const char *text; /* of a table: with color codes */
  size_t item;      /* index in `items` or in the text */
};

enum tui_mode { TUI_BROWSE, TUI_ASK_VIEW, TUI_ASK_FILTER, TUI_ASK_NUMBER, TUI_ASK_WORDS, TUI_ASK_CONFIRM, TUI_IN_FORM, TUI_SHOW_KEYS };

/* Backups that are requested one after the other. */
struct tui_batch {
  json_t *subjects; /* "PROJECT/NAME"; NULL: there is no batch */
  size_t next, failed;
  char error[512]; /* the first one */
  char of[TUI_NAME_MAX];
  unsigned request;
};

#define TUI_DEPTH 8
struct tui {
  char context[64];
  bool uses_environment; /* commands inherit ORCA_TOKEN and ORCA_URL, which --context would override */
  unsigned rows, columns;
  int64_t now; /* of the last step, ms */
  struct tui_place places[TUI_DEPTH];
  size_t depth; /* at least 1 */
  struct tui_feed status, list, top;
  json_t *usage;                              /* samples of usage.h */
  unsigned last_request, events, log, change; /* requests: the last one; the streams of events and of a log; a change */
  struct tui_text text;
  json_t *items; /* of the view, in the order of the screen */
  struct tui_row *shown;
  size_t shown_count;
  struct buf page; /* the table's text, to which `shown` points */
  bool stale;      /* `shown` must be made again */
  enum tui_mode mode;
  char input[200];
  const struct tui_command *asked; /* the command that waits for an answer */
  char target[TUI_NAME_MAX];       /* the row that it is about */
  json_t *asked_row;               /* that row, as it was when the key was pressed */
  char question[1000];
  struct form form;
  struct tui_batch batch;
  const char *said; /* of the change on its way */
  char message[1024];
  bool message_is_error;
};

/* status: the first response to GET /status, borrowed. */
void tui_init(struct tui *t, const char *context, const json_t *status, unsigned rows, unsigned columns, int64_t now_ms);
void tui_free(struct tui *t);
/* now_ms: of a monotonic clock. */
void tui_step(struct tui *t, const struct tui_event *event, int64_t now_ms, struct tui_actions *ret);
void tui_actions_free(struct tui_actions *actions);
/* When TUI_TIME is due at the latest, in ms of the same clock. */
int64_t tui_wakes_at(const struct tui *t);
/* Draws the screen. */
void tui_draw(struct tui *t, struct grid *to);

#define TUI_GRAPH_COLUMNS (USAGE_SAMPLES + 1) /* with the space before it */

/* ---- shared by the files of this folder ---- */

struct tui_place *tui_here(struct tui *t);
struct tui_action *tui_add_action(struct tui_actions *actions, enum tui_action_type type);
void tui_key_pressed(struct tui *t, int key, int64_t now_ms, struct tui_actions *ret);
/* The response to the request of the form, which stays open after an error. */
void tui_form_answered(struct tui *t, const struct tui_event *reply, struct tui_actions *ret);
/* Requests the next backup of the batch, or says how it has ended. reply: to the one before; NULL: this is the first. */
void tui_batch_step(struct tui *t, const struct tui_event *reply, struct tui_actions *ret);
/* Opens a view of a subject, or with "" in place of all open ones. */
void tui_open(struct tui *t, const struct tui_view *view, const char *subject, int64_t now_ms, struct tui_actions *ret);
/* Returns to the view before this one; there must be one. */
void tui_close(struct tui *t, int64_t now_ms, struct tui_actions *ret);
void tui_say(struct tui *t, bool is_error, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
/* Makes `shown` again if it is stale, and keeps the selected row selected. */
void tui_layout(struct tui *t);
unsigned tui_headline_rows(const struct tui *t); /* rows of the screen for the cluster's health */
unsigned tui_body_rows(const struct tui *t);     /* rows of the screen for the list */
void tui_move(struct tui *t, size_t row);        /* selects a row of `shown` */
const json_t *tui_selected(const struct tui *t); /* borrowed; NULL: none, or text */
int64_t tui_silent_ms(const struct tui *t);      /* how long the cluster has not answered; 0: it answers as usual */
unsigned tui_graphs(const struct tui *t);        /* how many fit beside the rows */
void tui_text_add(struct tui_text *text, const char *line);
void tui_text_free(struct tui_text *text);

#endif
