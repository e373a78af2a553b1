#include "orca-apiserver/streams/run_output.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/logs/last_lines.h"
#include "orca-apiserver/state/job_runs.h"

#define UTF8_CHARACTER_MAX 4u               /* bytes */
#define ENDED_RUN_TIMEOUT (10 * NS_PER_SEC) /* limits the wait for an unreachable node after the run has ended */

/* ---- the saved log tail ---- */

static void write_saved_line(const struct run_output *o, struct buf *out, const char *id, int64_t ns, const uint8_t *text, size_t len) {
  if (!o->query->events) {
    log_writer_text(o->writer, out, o, ns, false, text, len, false);
    return;
  }

  buf_add_str(out, "event: log\ndata: ");
  log_line_json(out, id, ns, false, text, len, false);
  buf_add(out, "\n\n", 2);
}

/* Writes the saved last lines of a finished run, with the time of its end. */
static void write_saved_tail(const struct run_output *o, struct buf *out) {
  const struct log_query *q = o->query;
  const Model__JobRun *run = log_query_run(q, o->cache);
  if (!run || !api_run_is_over(run))
    return;

  int64_t ns = (run->ended_ms > 0 ? run->ended_ms : 1) * NS_PER_MS;
  if (q->since_ns && ns < q->since_ns)
    return;

  char id[INSTANCE_ID_MAX], text[200];
  size_t len = run->has_last_lines ? run->last_lines.len : 0;
  instance_id(id, q->project, q->name, run->instance);
  snprintf(text, sizeof text, "run %" PRIu64 " has ended (%s) and its container was removed%s%s", run->number, api_run_state_text(run->state),
           len ? "; showing the saved log tail" : "; no log tail was saved", q->history ? "" : " (use `--since` to search the log history)");
  if (!q->run) /* not needed when one run was requested */
    log_writer_note(o->writer, out, LOG_NOTE_STATE, id, text);

  const uint8_t *at = run->last_lines.data;
  uint64_t left = 0; /* remaining lines */
  for (size_t i = 0; i < len; i++)
    left += at[i] == '\n' || i + 1 == len;

  bool may_be_cut = left >= LAST_LINES || len > LAST_BYTES - UTF8_CHARACTER_MAX;
  if (q->run && q->events && !q->has_tail && may_be_cut)
    log_writer_note(o->writer, out, LOG_NOTE_LINES_MISSING, id,
                    "earlier lines may be missing: the container was removed, and only the end of its log was saved");

  for (; len > 0; left--) {
    const uint8_t *end = memchr(at, '\n', len);
    size_t line = end ? (size_t)(end - at) : len;
    if (!q->has_tail || left <= q->tail)
      write_saved_line(o, out, id, ns, at, line);

    line += end != NULL;
    at += line;
    len -= line;
  }
}

/* ---- the stream ---- */

void run_output_begin_empty(const struct run_output *o, struct buf *out) {
  const struct log_query *q = o->query;
  if (q->job && q->follow && !q->run && !log_query_is_resumed(q))
    write_saved_tail(o, out);
}

void run_output_instance_ended(struct run_output *o, uint64_t instance) {
  o->ended++;
  if (instance > o->last_ended)
    o->last_ended = instance;
}

bool run_output_is_current_attempt(const struct run_output *o, uint64_t instance) {
  const Model__JobRun *run = o->query->run ? log_query_run(o->query, o->cache) : NULL;
  return run && run->instance == instance;
}

bool run_output_is_pending(const struct run_output *o) {
  const Model__JobRun *run = log_query_run(o->query, o->cache);
  return run && !api_run_is_over(run);
}

bool run_output_gives_up(struct run_output *o, bool any_unreachable, int64_t now) {
  if (!o->query->run || !o->query->follow || !any_unreachable || run_output_is_pending(o)) {
    o->give_up_at = 0;
    return false;
  }

  if (!o->give_up_at)
    o->give_up_at = now + ENDED_RUN_TIMEOUT;
  return now >= o->give_up_at;
}

/* A run records only its last instance, so earlier attempts are counted. */
static void report_unread_attempts(const struct run_output *o, struct buf *out) {
  const struct log_query *q = o->query;
  const Model__JobRun *run = log_query_run(q, o->cache);
  if (!run)
    return;

  bool last_is_unread = o->last_ended < run->instance; /* end_followed_run() handles it */
  if (o->ended + last_is_unread >= run->attempts)
    return;

  /* A task that succeeds after a node failure must exit with 0, which `lines_missing` would prevent. */
  char id[INSTANCE_ID_MAX];
  snprintf(id, sizeof id, "%s/%s", q->project, q->name);
  log_writer_note(o->writer, out, run->rescheduled ? LOG_NOTE_STATE : LOG_NOTE_LINES_MISSING, id,
                  "output of an earlier attempt may be missing: its container was removed, or its node was unreachable");
}

/* Writes the saved lines if the client has received none, or else reports if the end of the run's output was not read. */
static void end_followed_run(const struct run_output *o, bool any_lines, struct buf *out) {
  const struct log_query *q = o->query;
  if (!any_lines && !q->resume.count) {
    write_saved_tail(o, out);
    return;
  }

  const Model__JobRun *run = log_query_run(q, o->cache);
  if (!run || o->last_ended >= run->instance)
    return;

  char id[INSTANCE_ID_MAX];
  instance_id(id, q->project, q->name, run->instance);
  log_writer_note(o->writer, out, LOG_NOTE_LINES_MISSING, id, LOG_END_MISSING);
}

void run_output_end(const struct run_output *o, bool any_lines, struct buf *out) {
  const struct log_query *q = o->query;
  if (q->follows_run) {
    report_unread_attempts(o, out);
    end_followed_run(o, any_lines, out);
    return;
  }

  bool filtered = q->previous || q->grep || (q->limit && q->limit < LAST_LINES) || q->until_ns != INT64_MAX;
  if (q->job && !filtered && (!q->follow || q->run) && !any_lines && !log_query_is_resumed(q))
    write_saved_tail(o, out);
}
