#include "orcactl/views/progress.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/text_elide.h"
#include "orcactl/terminal/text.h"
#include "orcactl/views/view.h"

void progress_free(struct progress *p) {
  free(p->lines);
  p->lines = NULL;
  p->count = p->drawn = 0;
}

static void copy(char *to, size_t size, const char *from) {
  text_format_elided(to, size, "%s", CLEAN(from));
}

static struct progress_line *line_of(struct progress *p, const char *service) {
  for (size_t i = 0; i < p->count; i++)
    if (strcmp(p->lines[i].service, service) == 0)
      return &p->lines[i];
  if (p->count == PROGRESS_MAX)
    return NULL;
  struct progress_line *lines = xreallocarray(p->lines, p->count + 1, sizeof *lines);
  p->lines = lines;
  lines[p->count] = (struct progress_line){0};
  copy(lines[p->count].service, sizeof lines[p->count].service, service);
  return &lines[p->count++];
}

static bool is_in_place(const struct progress *p) {
  return p->live && p->count + 1 < p->height;
}

static void print_line(const struct progress *p, const struct progress_line *l, struct buf *out) {
  char state[40];
  snprintf(state, sizeof state, "%s", l->state);
  for (char *c = state; *c; c++)
    if (*c == '_')
      *c = ' ';
  struct buf rest = BUF_INIT(4096);
  buf_printf(&rest, strcmp(l->state, "completed") == 0 ? "  %lld/%lld" : "  %lld/%lld ready", l->ready, l->replicas);
  if (l->old_ready && (strcmp(l->state, "rolling_back") == 0 || strcmp(l->state, "rolled_back") == 0))
    buf_printf(&rest, ", %lld ready on the previous revision", l->old_ready);
  else if (l->old_ready)
    buf_printf(&rest, ", %lld old still serving", l->old_ready);
  if (*l->phase)
    buf_printf(&rest, "  %s", l->phase);
  else if (strcmp(l->state, "canary") == 0)
    buf_add_str(&rest, "  to continue, run `orcactl promote`");
  unsigned used = text_width(l->service) + 2 + (text_width(state) > 12 ? text_width(state) : 12);
  const char *color = p->color ? table_color_code(view_status_color(l->state)) : "";
  buf_printf(out, "%s  %s%-12s%s", l->service, color, state, *color ? "\033[0m" : "");
  if (is_in_place(p) && p->width)
    text_cut(buf_str(&rest), p->width > used ? p->width - used : 0, out);
  else
    buf_add_str(out, buf_str(&rest));
  buf_free(&rest);
}

/* Leaves out a reason that repeats the last one, and the scheduler's count, which the line has already. */
static void append(const struct progress *p, struct progress_line *l, bool moved, struct buf *out) {
  unsigned available, wanted;
  int counted = 0;
  if ((sscanf(l->phase, "%u of %u available%n", &available, &wanted, &counted) == 2 && counted) || (*l->told && strstr(l->phase, l->told)))
    l->phase[0] = 0;
  if (strcmp(l->state, "rolled_back") == 0) /* on_done() prints the reason */
    l->phase[0] = 0;
  if (*l->phase)
    memcpy(l->told, l->phase, sizeof l->told);
  else if (!moved)
    return;
  print_line(p, l, out);
  buf_add_byte(out, '\n');
}

static void draw(struct progress *p, struct buf *out) {
  if (p->drawn)
    buf_printf(out, "\033[%zuA", p->drawn);
  for (size_t i = 0; i < p->count; i++) {
    buf_add_str(out, "\r");
    print_line(p, &p->lines[i], out);
    buf_add_str(out, "\033[K\n");
  }
  p->drawn = p->count;
}

/* Live lines are cut at the terminal's width, so an error that does not fit is printed once above them. */
static void print_cut_error(struct progress *p, struct progress_line *l, struct buf *out) {
  AUTO_BUF struct buf line = BUF_INIT(8192);
  print_line(p, l, &line);
  if (strstr(buf_str(&line), l->phase) || strcmp(l->told, l->phase) == 0)
    return;

  if (p->drawn)
    buf_printf(out, "\033[%zuA", p->drawn);
  buf_printf(out, "\r\033[J%s: %s\n", l->service, l->phase);

  memcpy(l->told, l->phase, sizeof l->told);
  p->drawn = 0;
}

static void on_progress(struct progress *p, const json_t *data, struct buf *out) {
  struct progress_line *l = line_of(p, json_text(data, "service"));
  if (!l)
    return;
  const char *why = json_text(data, "last_error");
  bool moved = strcmp(l->state, json_text(data, "state")) != 0 || l->ready != json_int(data, "ready") || l->replicas != json_int(data, "replicas");
  copy(l->state, sizeof l->state, json_text(data, "state"));
  copy(l->phase, sizeof l->phase, *why ? why : json_text(data, "phase"));
  l->ready = json_int(data, "ready");
  l->replicas = json_int(data, "replicas");
  l->old_ready = json_int(data, "old_ready");

  if (!is_in_place(p)) {
    append(p, l, moved, out);
    return;
  }

  if (*why)
    print_cut_error(p, l, out);
  draw(p, out);
}

long long progress_new_release(struct progress *p, const json_t *data) {
  long long run = json_int(data, "release_run");
  struct progress_line *l = run ? line_of(p, json_text(data, "service")) : NULL;
  if (!l || l->release == run)
    return 0;
  l->release = run;
  p->drawn = 0; /* the lines are drawn again below the output */
  return run;
}

/* "build N failed: ..." or "build N finished, but ...": the service stays pending until it is built again. */
static bool needs_new_build(const char *reason) {
  int matched = 0;
  return sscanf(reason, "build %*u %n", &matched) == 0 && matched;
}

static void on_done(struct progress *p, const json_t *data, struct buf *out) {
  json_each(s, json_object_get(data, "services")) {
    const char *state = json_text(s, "state");
    if (!view_status_is_bad(state))
      continue;
    buf_add_str(out, p->color ? table_color_code(TABLE_RED) : "");
    buf_printf(out, "%s: ", CLEAN(json_text(s, "service")));
    for (const char *c = state; *c; c++)
      if (*c >= 'a' && *c <= 'z')
        buf_add_byte(out, (uint8_t)*c);
      else
        buf_add_byte(out, ' ');
    buf_add_str(out, p->color ? "\033[0m" : "");
    if (*json_text(s, "reason"))
      buf_printf(out, ": %s", CLEAN(json_text(s, "reason")));
    if (strcmp(state, "pending") == 0 && !json_flag(s, "returned") && !needs_new_build(json_text(s, "reason")))
      buf_add_str(out, "; it is deployed and will start automatically");
    buf_add_byte(out, '\n');
    const struct progress_line *l = line_of(p, json_text(s, "service"));
    if (!(l && l->release && json_flag(s, "release_failed"))) /* else it was printed while it ran */
      view_add_output(out, json_object_get(s, "output"));
  }
  if (json_flag(data, "returned"))
    buf_add_str(out, json_array_size(json_object_get(data, "notes")) ? "The atomic deploy was rolled back, except:\n"
                                                                     : "The atomic deploy was rolled back\n");
  json_each(note, json_object_get(data, "notes")) buf_printf(out, "%s\n", CLEAN(json_as_text(note)));
}

void progress_event(struct progress *p, const char *event, const json_t *data, struct buf *out) {
  if (strcmp(event, "progress") == 0)
    on_progress(p, data, out);
  else if (strcmp(event, "done") == 0)
    on_done(p, data, out);
}
