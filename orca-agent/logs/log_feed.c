#include "orca-agent/logs/log_feed.h"

#include <assert.h>
#include <string.h>

#include "common/bus/pb.h"

#define INTERVAL_PER_VIEWER (8 * NS_PER_MS)
#define RETRY_AFTER (100 * NS_PER_MS)
#define JOIN_TIMEOUT (2 * LOG_AGAIN_MAX)
/* A log that grows faster than this many lines per read exhausts a viewer's credit, and only a read of its own can pause. */
#define SHARED_LINES_MAX 4096u

static void dismiss(struct log_stream *viewer, int64_t delay) {
  log_feed_unsubscribe(viewer);
  log_stream_read_in(viewer, delay);
}

/* ---- forwarding lines ---- */

/* Returns the index of the first line that the viewer lacks, or the number of lines. */
static size_t first_new_line(struct log_stream *viewer, const Node__LogChunk *chunk) {
  if (viewer->joined)
    return 0;

  for (size_t i = 0; i < chunk->n_lines; i++)
    if (chunk->lines[i]->ns == viewer->mark.ns && PB_GET(chunk->lines[i], err, false) == viewer->mark.err) {
      viewer->joined = true;
      loop_timer_cancel(viewer->all->agent->loop, &viewer->again);
      return i + 1;
    }
  return chunk->n_lines;
}

static void forward(struct log_stream *viewer, const Node__LogChunk *chunk) {
  size_t first = first_new_line(viewer, chunk);
  if (first == chunk->n_lines)
    return;

  Node__LogChunk rest = NODE__LOG_CHUNK__INIT;
  rest.lines = chunk->lines + first;
  rest.n_lines = chunk->n_lines - first;
  if (log_stream_push(viewer, &rest) != 0) {
    log_feed_unsubscribe(viewer);
    viewer->starved = true; /* it reads again when there is credit */
    return;
  }

  for (size_t i = 0; i < rest.n_lines; i++) {
    const Node__LogLine *line = rest.lines[i];
    log_stream_note(viewer, &(struct log_line){.ns = line->ns, .err = PB_GET(line, err, false), .partial = PB_GET(line, partial, false)});
  }
}

static int on_chunk(void *arg, const Node__LogChunk *chunk) {
  struct log_stream *feed = arg;
  for (struct log_stream *s = feed->all->streams; s; s = s->next) {
    if (s->feed != feed)
      continue;

    if (PB_GET(chunk, lost, false) || strcmp(s->container, feed->container) != 0)
      dismiss(s, 0);
    else
      forward(s, chunk);
  }
  return 0;
}

/* After an error the viewers wait, or they would open a new feed at once and fail again. */
static void on_end(void *arg, const struct err *why) {
  const struct log_stream *feed = arg;
  for (struct log_stream *s = feed->all->streams; s; s = s->next)
    if (s->feed == feed)
      dismiss(s, why ? RETRY_AFTER : 0);
}

/* ---- subscriptions ---- */

static struct log_stream *open_feed(const struct log_stream *viewer) {
  static const struct log_sink_ops ops = {.push = on_chunk, .end = on_end};
  struct log_stream *feed = log_stream_continue(viewer);
  feed->is_feed = true;
  feed->sink = &ops;
  feed->sink_arg = feed;
  return feed;
}

/* Returns NULL if nobody else follows the viewer's log. */
static struct log_stream *feed_for(const struct log_stream *viewer) {
  bool has_company = false;
  for (struct log_stream *s = viewer->all->streams; s; s = s->next) {
    if (s == viewer || strcmp(s->container, viewer->container) != 0)
      continue;
    if (s->is_feed && s->viewers)
      return s;
    has_company |= s->call && s->follow;
  }
  return has_company ? open_feed(viewer) : NULL;
}

bool log_feed_subscribe(struct log_stream *viewer) {
  assert(!viewer->feed && !viewer->read);

  /* Only the mark of a whole line identifies the same position for readers that began at different lines. */
  if (!viewer->call || viewer->from != FROM_MARK || !viewer->mark_whole || viewer->lost || viewer->fresh > SHARED_LINES_MAX)
    return false;

  struct log_stream *feed = feed_for(viewer);
  if (!feed)
    return false;

  bool at_same_line = feed->mark.ns == viewer->mark.ns && feed->mark.err == viewer->mark.err && feed->mark.count == 1;
  if (!at_same_line && feed->mark.ns > viewer->mark.ns)
    return false;

  viewer->feed = feed;
  viewer->joined = at_same_line;
  feed->viewers++;
  if (viewer->joined)
    loop_timer_cancel(viewer->all->agent->loop, &viewer->again);
  else
    log_stream_read_in(viewer, JOIN_TIMEOUT); /* the feed may have passed its line: timestamps of stdout and stderr are not in one order */
  return true;
}

void log_feed_unsubscribe(struct log_stream *viewer) {
  struct log_stream *feed = viewer->feed;
  if (!feed)
    return;

  viewer->feed = NULL;
  if (--feed->viewers == 0)
    log_stream_read_in(feed, 0); /* which frees it: it may be on the stack now */
}

int64_t log_feed_interval(const struct log_stream *feed) {
  return feed->viewers * INTERVAL_PER_VIEWER;
}
