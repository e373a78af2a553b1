#include "orcactl/views/view.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

#include "common/json.h"
#include "common/text_elide.h"
#include "orcactl/core/api.h"
#include "orcactl/terminal/text.h"
#include "orcactl/views/job_view.h"

enum table_color view_status_color(const char *s) {
  static const struct {
    const char *status;
    enum table_color color;
  } colors[] = {
      {"running", TABLE_GREEN}, {"complete", TABLE_GREEN}, {"ready", TABLE_GREEN},  {"stopped", TABLE_DIM}, {"paused", TABLE_DIM},
      {"exited", TABLE_DIM},    {"failed", TABLE_RED},     {"crashing", TABLE_RED}, {"backoff", TABLE_RED}, {"rolled_back", TABLE_RED},
      {"degraded", TABLE_RED},  {"timeout", TABLE_RED},    {"removed", TABLE_RED},  {"asleep", TABLE_DIM},  {"completed", TABLE_GREEN},
  };
  for (size_t i = 0; i < sizeof colors / sizeof *colors; i++)
    if (strcmp(colors[i].status, s) == 0)
      return colors[i].color;
  return *s ? TABLE_YELLOW : TABLE_PLAIN;
}

bool view_status_is_bad(const char *s) {
  static const char *const good[] = {"running", "canary", "deploying", "stopping", "stopped", "paused", "asleep", "completed"};
  for (size_t i = 0; i < sizeof good / sizeof *good; i++)
    if (strcmp(s, good[i]) == 0)
      return false;
  return true;
}

void view_join(const json_t *strings, struct buf *to) {
  size_t i;
  json_t *one;
  json_array_foreach(strings, i, one) buf_printf(to, "%s%s", i ? "," : "", json_as_text(one));
}

char *view_age(const char *rfc3339, char out[16]) {
  int64_t at = text_time(rfc3339);
  if (at < 0)
    snprintf(out, 16, "-");
  else
    text_age((int64_t)time(NULL) - at, out);
  return out;
}

char *view_when(const char *rfc3339, char out[32]) {
  int64_t at = text_time(rfc3339), now = (int64_t)time(NULL);
  char age[16];
  if (at < 0) {
    out[0] = 0;
  } else if (at > now) {
    text_age(at - now, age);
    snprintf(out, 32, "in %s", age);
  } else {
    text_age(now - at, age);
    snprintf(out, 32, "%s ago", age);
  }
  return out;
}

void view_line(const char *name, const char *value) {
  const char *text = CLEAN(value);
  if (*text)
    printf("%-12s %s\n", name, text);
}

void view_put(struct buf *line) {
  puts(buf_str(line));
  buf_free(line);
}

void view_say(FILE *to, const char *fmt, ...) {
  char text[2048];
  va_list ap;
  va_start(ap, fmt);
  text_vformat_elided(text, sizeof text, fmt, ap);
  va_end(ap);
  fprintf(to, "%s\n", CLEAN(text));
}

void view_colored(const struct ctl *ctl, struct buf *to, enum table_color color, const char *text) {
  if (ctl->color)
    buf_add_str(to, table_color_code(color));
  text_clean(text, to);
  if (ctl->color && color != TABLE_PLAIN)
    buf_add_str(to, "\033[0m");
}

void view_after(struct buf *to, const char *before, const char *text) {
  if (!*text)
    return;
  buf_add_str(to, before);
  text_clean(text, to);
}

void view_add_output(struct buf *to, const json_t *lines) {
  json_each(line, lines) {
    buf_printf(to, "    | %s\n", CLEAN(json_as_text(line)));
  }
}

void view_spec(const json_t *spec) {
  char *text = json_dumps(spec, JSON_INDENT(2));
  if (text) {
    struct buf b = BUF_INIT((size_t)16 << 20);
    text_clean_lines(text, &b);
    printf("\nSpec:\n%s\n", buf_str(&b));
    buf_free(&b);
  }
  free(text);
}

void view_table(const struct ctl *ctl, const struct table_form *form, const json_t *list, const char *empty) {
  struct buf out = BUF_INIT((size_t)64 << 20);
  struct table t = table_of(form, list, ctl->output == CTL_WIDE);
  table_print(&t, ctl->width, ctl->color, &out);
  fputs(empty && !t.count ? empty : buf_str(&out), stdout);
  buf_free(&out);
  table_free(&t);
}

int view_list(struct ctl *ctl, const char *path, const char *key, const struct table_form *form, const char *empty) {
  struct err err;
  json_t *reply;
  if (api_call(ctl, "GET", path, NULL, &reply, &err) < 0)
    return ctl_fail(ctl, &err);
  if (ctl->output == CTL_JSON)
    ctl_print_json(ctl, reply);
  else
    view_table(ctl, form, json_object_get(reply, key), empty);
  json_decref(reply);
  return CTL_OK;
}

static void view_add_table(const struct ctl *ctl, const struct table_form *form, const json_t *list, struct buf *to) {
  struct table t = table_of(form, list, ctl->output == CTL_WIDE);
  if (t.count) {
    buf_add_byte(to, '\n');
    table_print(&t, ctl->width, ctl->color, to);
  }
  table_free(&t);
}

/* Color codes have no width. */
static unsigned columns_of(const char *line, size_t len) {
  struct buf plain = BUF_INIT((size_t)64 << 20);
  for (size_t i = 0; i < len; i++)
    if (line[i] == '\033')
      i += strcspn(line + i, "m");
    else
      buf_add_byte(&plain, (uint8_t)line[i]);
  unsigned width = text_width(buf_str(&plain));
  buf_free(&plain);
  return width;
}

void view_fit(const char *page, unsigned rows, unsigned columns, struct buf *to) {
  unsigned used = 0;
  size_t left = 0;
  while (*page) {
    size_t len = strcspn(page, "\n");
    unsigned width = columns ? columns_of(page, len) : 0;
    used += width ? (width - 1) / columns + 1 : 1;
    if (rows && used >= rows) { /* the last row shows the number of hidden lines */
      left++;
    } else {
      buf_add(to, page, len);
      /* Clears the rest of the row, unless it is full: that would delete its last character. */
      buf_add_str(to, width && width % columns == 0 ? "\n" : "\033[K\n");
    }
    page += len + (page[len] == '\n');
  }
  buf_add_str(to, "\033[J"); /* clears the rows below */
  if (left)
    buf_printf(to, "(%zu more line%s: enlarge the window to see them)", left, left == 1 ? "" : "s");
}

void view_draw(struct buf *page) {
  struct winsize size;
  struct buf out = BUF_INIT((size_t)64 << 20);
  bool known = ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0;
  view_fit(buf_str(page), known ? size.ws_row : 0, known ? size.ws_col : 0, &out);
  printf("\033[H%s", buf_str(&out));
  fflush(stdout);
  buf_free(&out);
}

/* ---- instances ---- */

static const char *dash(const char *s) {
  return *s ? s : "-";
}

static bool has_roles_column(const struct table *t) {
  for (size_t i = 0; i < t->columns; i++)
    if (strcmp(t->heads[i], "ROLES") == 0)
      return true;
  return false;
}

static void add_instance_cells(struct table *t, const json_t *in) {
  const char *state = json_text(in, "state");
  const json_t *exit_code = json_object_get(in, "exit_code");
  bool ready = json_flag(in, "ready");
  if (has_roles_column(t)) {
    struct buf roles = BUF_INIT((size_t)1 << 16);
    view_join(json_object_get(in, "roles"), &roles);
    table_cell(t, TABLE_PLAIN, dash(buf_str(&roles)));
    buf_free(&roles);
  }
  table_cell(t, view_status_color(state), state);
  table_cell(t, ready ? TABLE_GREEN : TABLE_PLAIN, ready ? "yes" : "no");
  table_cellf(t, TABLE_PLAIN, "%lld", json_int(in, "restarts"));
  table_cell(t, TABLE_PLAIN, dash(json_text(in, "node")));
  table_cell(t, TABLE_PLAIN, dash(json_text(in, "address")));
  table_cellf(t, TABLE_PLAIN, "%lld", json_int(in, "revision"));
  table_cell(t, TABLE_PLAIN, AGE(*json_text(in, "started") ? json_text(in, "started") : json_text(in, "created")));
  if (t->wide) {
    table_cellf(t, TABLE_PLAIN, "%.12s", dash(json_text(in, "container_id")));
    table_cellf(t, TABLE_PLAIN, "%.3f", api_num(in, "cpu"));
    table_cell(t, TABLE_PLAIN, BYTES(json_int(in, "memory")));
    if (json_is_integer(exit_code))
      table_cellf(t, TABLE_PLAIN, "%lld", (long long)json_integer_value(exit_code));
    else
      table_cell(t, TABLE_PLAIN, "-");
  }
  const json_t *check = json_array_get(json_object_get(in, "failed_checks"), 0);
  if (check && !*json_text(in, "reason"))
    table_cellf(t, TABLE_PLAIN, "check %s is failing: %s", json_text(check, "name"), json_text(check, "reason"));
  else
    table_cellf(t, TABLE_PLAIN, "%s%s%s", json_text(in, "reason"), *json_text(in, "reason") && *json_text(in, "progress") ? ": " : "",
                json_text(in, "progress"));
}

static void view_instance_row(struct table *t, const json_t *in) {
  table_cell(t, TABLE_PLAIN, json_text(in, "id"));
  add_instance_cells(t, in);
}

static void member_row(struct table *t, const json_t *in) {
  table_cell(t, TABLE_PLAIN, json_text(in, "id"));
  if (json_int(in, "member"))
    table_cellf(t, TABLE_PLAIN, "%lld", json_int(in, "member"));
  else
    table_cell(t, TABLE_PLAIN, "-");
  add_instance_cells(t, in);
}

const struct table_form view_instance_table = {
    view_instance_row,
    {"INSTANCE", "STATE", "READY", ">RESTARTS", "NODE", "ADDRESS", ">REV", ">AGE", "+CONTAINER", "+>CPU", "+>MEMORY", "+>EXIT", "REASON"},
    .minor = "CONTAINER,EXIT,REV,CPU,MEMORY,AGE,ADDRESS,NODE",
    .whole = "STATE,NODE,ADDRESS,CONTAINER",
    .remark = "REASON"};

void view_instance_list(const struct ctl *ctl, const json_t *instances, const char *none) {
  struct table_form form = view_instance_table;
  bool has_members = false, has_roles = false;
  json_each(one, instances) has_roles |= json_array_size(json_object_get(one, "roles")) != 0;
  if (has_roles) {
    memmove(form.heads + 2, form.heads + 1, sizeof form.heads - 2 * sizeof *form.heads);
    form.heads[1] = "ROLES";
  }
  json_each(one, instances) has_members |= json_int(one, "member") != 0;
  if (has_members) {
    form.row = member_row;
    memmove(form.heads + 2, form.heads + 1, sizeof form.heads - 2 * sizeof *form.heads);
    form.heads[1] = ">MEMBER";
  }
  view_table(ctl, &form, instances, none);
}

void view_instances(const struct ctl *ctl, const json_t *instances) {
  if (!json_array_size(instances))
    return;
  putchar('\n');
  view_instance_list(ctl, instances, NULL);
}

/* ---- services ---- */

void view_image_cell(struct table *t, const json_t *item) {
  if (*json_text(item, "commit") && !t->wide)
    table_cellf(t, TABLE_PLAIN, "commit %.7s", json_text(item, "commit"));
  else
    table_cell(t, TABLE_PLAIN, dash(json_text(item, "image")));
}

static void view_service_row(struct table *t, const json_t *s) {
  const char *status = json_text(s, "status");
  table_cellf(t, TABLE_PLAIN, "%s/%s", json_text(s, "project"), json_text(s, "name"));
  table_cell(t, view_status_color(status), status);
  table_cellf(t, TABLE_PLAIN, "%lld/%lld", json_int(s, "ready_replicas"), json_int(s, "replicas"));
  view_image_cell(t, s);
  table_cell(t, TABLE_PLAIN, dash(json_text(s, "domain")));
  table_cellf(t, TABLE_PLAIN, "%lld", json_int(s, "revision"));
  if (t->wide) {
    struct buf nodes = BUF_INIT((size_t)1 << 16);
    view_join(json_object_get(s, "nodes"), &nodes);
    table_cell(t, TABLE_PLAIN, dash(buf_str(&nodes)));
    buf_free(&nodes);
  }
  table_cellf(t, TABLE_PLAIN, "%.2f", api_num(s, "cpu"));
  table_cell(t, TABLE_PLAIN, BYTES(json_int(s, "memory")));
}

const struct table_form view_service_table = {view_service_row,
                                              {"SERVICE", "STATUS", ">READY", "IMAGE", "DOMAIN", ">REV", "+NODES", ">CPU", ">MEMORY"},
                                              .minor = "CPU,REV,MEMORY,NODES,IMAGE",
                                              .whole = "STATUS,DOMAIN"};

static void headline(const struct ctl *ctl, const json_t *reply, struct buf *to) {
  bool well = json_flag(reply, "well"), notes = json_array_size(json_object_get(reply, "reasons")) != 0;
  view_colored(ctl, to, !well ? TABLE_RED : notes ? TABLE_YELLOW : TABLE_GREEN, json_text(reply, "summary"));
  buf_add_byte(to, '\n');
}

void view_status(const struct ctl *ctl, const json_t *reply, struct buf *to) {
  const json_t *services = json_object_get(reply, "services");
  headline(ctl, reply, to);
  view_add_table(ctl, &view_service_table, services, to);
  view_add_table(ctl, &job_table, json_object_get(reply, "jobs"), to);
  bool first = true;
  json_each(s, services) {
    if (!json_flag(s, "secrets_newer"))
      continue;
    buf_add_str(to, first ? "\n" : "");
    first = false;
    const char *project = CLEAN(json_text(s, "project")), *name = CLEAN(json_text(s, "name"));
    buf_printf(to, "%s/%s: secrets have changed since the instance started: run `orcactl restart %s/%s` to apply them\n", project, name, project,
               name);
  }
  json_each(s, services) {
    if (!*json_text(s, "last_error"))
      continue;
    if (first)
      buf_add_byte(to, '\n');
    first = false;
    buf_printf(to, "%s/%s: ", CLEAN(json_text(s, "project")), CLEAN(json_text(s, "name")));
    if (strcmp(json_text(s, "status"), "rolled_back") == 0)
      buf_printf(to, "rolled back to revision %lld: ", json_int(s, "revision"));
    buf_printf(to, "%s\n", CLEAN(json_text(s, "last_error")));
  }
}
