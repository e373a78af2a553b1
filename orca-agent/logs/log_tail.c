#include "orca-agent/logs/log_tail.h"

#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/list.h"
#include "orca-agent/logs/docker_logs.h"

#define AT_ONCE 16u
#define WAITING_MAX 256u
#define TAIL 64u                       /* lines to read; they may include lines of the next run */
#define LATE (40 * NS_PER_MS)          /* Docker may timestamp the last lines after the exit; the next start takes longer than this */
#define TIMEOUT (10 * NS_PER_SEC)      /* the read can wait for a concurrent restart of the container */
#define TURN_TIMEOUT (10 * NS_PER_SEC) /* of a queued read: the container is not removed meanwhile */

/* ---- the text ---- */

void log_tail_lines_add(struct last_lines *l, const uint8_t *text, size_t len, bool partial) {
  if (len > LAST_BYTES - 1) {
    text += len - (LAST_BYTES - 1);
    len = LAST_BYTES - 1;
  }
  if (l->len + len + 1 > sizeof l->text) {
    size_t drop = l->len + len + 1 - sizeof l->text;
    memmove(l->text, l->text + drop, l->len - drop);
    l->len -= drop;
  }
  memcpy(l->text + l->len, text, len);
  l->len += len;
  if (!partial)
    l->text[l->len++] = '\n';
}

static size_t char_len(const char *s, size_t left) {
  unsigned char c = (unsigned char)*s;
  size_t len = c < 0x80 ? 1 : c >= 0xf0 ? 4 : c >= 0xe0 ? 3 : 2;
  return c && len <= left && pb_utf8_valid(s, len) ? len : 0;
}

void log_tail_lines_end(struct last_lines *l) {
  if (l->len && l->text[l->len - 1] == '\n')
    l->len--;
  size_t from = l->len, lines = 0;
  while (from && l->len - from < LAST_BYTES && (l->text[from - 1] != '\n' || ++lines < LAST_LINES))
    from--;
  while (from < l->len && ((unsigned char)l->text[from] & 0xc0) == 0x80) /* the rest of a truncated character */
    from++;
  memmove(l->text, l->text + from, l->len - from);
  l->len -= from;
  for (size_t i = 0, n; i < l->len; i += n) {
    n = char_len(l->text + i, l->len - i);
    if (!n) {
      l->text[i] = '?';
      n = 1;
    }
  }
}

/* ---- reading ---- */

struct reading {
  struct log_tail *all;
  struct agent_action act;
  bool under_way; /* else it is queued */
  struct docker_logs *logs;
  struct loop_timer timer;
  struct last_lines lines;
  struct reading *next;
};

struct log_tail {
  struct agent_context *agent;
  struct reading *list;    /* in the order of the requests */
  unsigned count, waiting; /* running; queued */
  struct loop_timer slot;
};

static void drop(struct reading *r) {
  struct log_tail *w = r->all;
  LIST_UNLINK(w->list, r);
  if (r->under_way)
    w->count--;
  else
    w->waiting--;
  docker_logs_close(r->logs);
  loop_timer_cancel(w->agent->loop, &r->timer);
  free(r);
}

static void report_tail(struct agent_context *agent, const struct agent_action *act, const char *words, size_t len) {
  agent_event(agent, &(struct agent_event){
                         .kind = AGENT_EV_LOG_TAIL, .instance = act->instance, .time_ns = (int64_t)act->number, .text = words, .text_len = len});
}

static void finish(struct reading *r) {
  struct log_tail *w = r->all;
  struct agent_action act = r->act;
  static struct last_lines lines;
  log_tail_lines_end(&r->lines);
  lines = r->lines;
  drop(r);
  loop_timer_in(w->agent->loop, &w->slot, 0);
  report_tail(w->agent, &act, lines.text, lines.len);
}

/* Docker may timestamp a log line after the container's exit. Such a line belongs to another run only if the container has restarted. */
static bool may_have_restarted(const struct reading *r) {
  const struct agent_instance *i = agent_core_find(r->all->agent->core, r->act.instance);
  if (!i)
    return true;

  return !agent_instance_is_job(i) && (i->c.state != AGENT_C_EXITED || i->op != AGENT_OP_NONE);
}

static bool on_readable(void *arg, struct docker_logs *logs) {
  struct reading *r = arg;
  struct log_line line;
  int rc;
  while ((rc = log_lines_next(docker_logs_lines(logs), &line)) == 1)
    if (line.ns <= (int64_t)r->act.number + LATE || !may_have_restarted(r))
      log_tail_lines_add(&r->lines, line.text, line.len, line.partial);
  if (rc < 0)
    finish(r);
  return rc == 0;
}

static void on_done(void *arg, struct docker_logs *logs, const struct err *why) {
  (void)logs;
  (void)why; /* without a readable log the result is empty */
  finish(arg);
}

static void on_timeout(void *arg) {
  finish(arg);
}

static void begin(struct reading *r) {
  static const struct docker_logs_ops ops = {on_readable, on_done};
  struct agent_context *agent = r->all->agent;
  struct err err;
  r->under_way = true;
  r->all->count++;
  r->all->waiting--;
  r->logs = docker_logs_open(
      agent->loop, &(struct docker_logs_options){agent->docker, agent->daemon->config.docker, r->act.container, TAIL, 0, false, &ops, r, NULL}, &err);
  if (!r->logs)
    finish(r);
  else
    loop_timer_in(agent->loop, &r->timer, TIMEOUT);
}

static void on_turn(void *arg) {
  struct log_tail *w = arg;
  struct reading *r = w->list;
  while (r && r->under_way)
    r = r->next;
  if (!r || w->count >= AT_ONCE)
    return;
  begin(r); /* r may have been freed */
  loop_timer_in(w->agent->loop, &w->slot, 0);
}

void log_tail_read(struct log_tail *w, const struct agent_action *act) {
  struct reading *r = w->waiting < WAITING_MAX ? xcalloc(1, sizeof *r) : NULL;
  if (!r) {
    report_tail(w->agent, act, "", 0);
    return;
  }
  r->all = w;
  r->act = *act;
  r->timer = (struct loop_timer){.cb = on_timeout, .arg = r};
  struct reading **last = &w->list;
  while (*last)
    last = &(*last)->next;
  *last = r;
  w->waiting++;
  if (w->count < AT_ONCE)
    begin(r);
  else
    loop_timer_in(w->agent->loop, &r->timer, TURN_TIMEOUT);
}

struct log_tail *log_tail_open(struct agent_context *agent) {
  struct log_tail *w = xcalloc(1, sizeof *w);
  w->agent = agent;
  w->slot = (struct loop_timer){.cb = on_turn, .arg = w};
  return w;
}

void log_tail_close(struct log_tail *w) {
  if (!w)
    return;
  while (w->list)
    drop(w->list);
  loop_timer_cancel(w->agent->loop, &w->slot);
  free(w);
}
