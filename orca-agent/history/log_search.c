#include "orca-agent/history/log_search.h"

#include <errno.h>
#include <sys/param.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/logs/line_joiner.h"
#include "common/logs/newest_times.h"
#include "common/loop.h"
#include "orca-agent/history/log_cursor.h"
#include "orca-agent/logs/log_chunk.h"

#define GAPS_LISTED 16u /* further gaps are merged into one of each kind */
#define GAP_KINDS 4u

struct source { /* one container */
  const struct log_segment *segments;
  size_t count;
  uint64_t skip;
  int64_t min_ns;
  struct log_cursor *cursor;
  struct log_line line; /* its next one */
};

struct search {
  Node__LogSearchTask *task;
  const Node__LogSearch *options;
  struct log_pattern pattern;
  struct log_filter filter;
  struct newest_times newest;

  struct log_segment *segments;
  size_t segment_count;
  struct source *sources;
  size_t source_count, source_capacity;

  log_search_output_fn *output;
  void *arg;
  Node__LogGap gaps[GAPS_LISTED + GAP_KINDS];
  size_t gap_count;
  Node__LogLine lines[LOG_CHUNK_LINES];
  size_t line_count, text_len;
  uint8_t text[LOG_CHUNK_BYTES + LOG_LINE_MAX];
};

/* ---- output ---- */

static void add_gap(void *arg, Node__LogGapKind kind, uint64_t number, int64_t from_ns, int64_t to_ns) {
  struct search *s = arg;
  if (to_ns < s->filter.since_ns || from_ns >= s->filter.until_ns)
    return;

  for (size_t i = GAPS_LISTED; i < s->gap_count; i++) {
    Node__LogGap *merged = &s->gaps[i];
    if (merged->kind != kind)
      continue;

    merged->number = 0;
    merged->from_ns = MIN(merged->from_ns, from_ns);
    merged->to_ns = MAX(merged->to_ns, to_ns);
    return;
  }

  Node__LogGap *gap = &s->gaps[s->gap_count++];
  node__log_gap__init(gap);
  PB_SET(gap, kind, kind);
  PB_SET(gap, number, number);
  PB_SET(gap, from_ns, from_ns);
  PB_SET(gap, to_ns, to_ns);
}

static void add_marker(struct search *s, const char *marker, Node__LogGapKind kind) {
  int64_t ns = log_marker_read(s->task->directory, marker);
  if (ns && ns / NS_PER_MS >= s->options->created_ms)
    add_gap(s, kind, 0, 0, ns);
}

static int send_gaps(struct search *s, struct err *err) {
  Node__LogGap *gaps[GAPS_LISTED + GAP_KINDS];
  Node__LogChunk chunk = NODE__LOG_CHUNK__INIT;
  chunk.gaps = gaps;
  for (size_t i = 0; i < s->gap_count; i++)
    if (s->gaps[i].to_ns >= s->filter.since_ns) /* the limit may have shortened the range */
      gaps[chunk.n_gaps++] = &s->gaps[i];
  return s->output(s->arg, &chunk, err);
}

static int send_preamble(struct search *s, struct err *err) {
  AUTO_FREE Node__LogContainer **unstored = xcalloc(s->task->n_containers, sizeof(Node__LogContainer *));
  Node__LogChunk chunk = NODE__LOG_CHUNK__INIT;
  chunk.unstored = unstored;
  chunk.newest_ns = s->newest.times;
  chunk.n_newest_ns = s->newest.count;

  for (size_t i = 0; !s->options->removed_only && i < s->task->n_containers; i++)
    if (s->task->containers[i]->unstored)
      unstored[chunk.n_unstored++] = s->task->containers[i];
  return s->output(s->arg, &chunk, err);
}

static int send_lines(struct search *s, struct err *err) {
  if (!s->line_count)
    return 0;

  Node__LogLine *lines[LOG_CHUNK_LINES];
  Node__LogChunk chunk = NODE__LOG_CHUNK__INIT;
  chunk.lines = lines;
  for (; chunk.n_lines < s->line_count; chunk.n_lines++)
    lines[chunk.n_lines] = &s->lines[chunk.n_lines];
  PB_SET(&chunk, number, s->lines[0].number);

  s->line_count = s->text_len = 0;
  return s->output(s->arg, &chunk, err);
}

static int add_line(struct search *s, const struct log_segment_name *name, const struct log_line *line, struct err *err) {
  /* Masters without log history take the instance from the chunk. */
  bool other_instance = s->task->read->has_previous_since_ms && s->lines[0].number != name->number;
  if ((other_instance || s->line_count == LOG_CHUNK_LINES || s->text_len >= LOG_CHUNK_BYTES) && send_lines(s, err) < 0)
    return -1;

  Node__LogLine *added = &s->lines[s->line_count++];
  node__log_line__init(added);
  PB_SET(added, ns, line->ns);
  PB_SET(added, number, name->number);
  PB_SET(added, revision, name->revision);
  PB_SET(added, text, ((ProtobufCBinaryData){line->len, memcpy(s->text + s->text_len, line->text, line->len)}));
  added->has_err = added->err = line->err;
  added->has_partial = added->partial = line->partial;
  s->text_len += line->len;
  return 0;
}

/* ---- selecting segments ---- */

static Node__LogContainer *existing_container(const struct search *s, const char *id) {
  for (size_t i = 0; i < s->task->n_containers; i++)
    if (strcmp(PB_STR(s->task->containers[i]->id), id) == 0)
      return s->task->containers[i];
  return NULL;
}

static bool is_selected(const struct search *s, const struct log_segment_name *name) {
  if (name->created_ms < s->options->created_ms || strcmp(name->sidecar, PB_STR(s->task->read->container)) != 0)
    return false;
  if ((s->task->number && name->number != s->task->number) || (s->options->member && name->member != s->options->member))
    return false;

  const Node__LogContainer *existing = existing_container(s, name->container);
  if (!existing)
    return true;

  bool docker_has_tail = existing->unstored && s->task->read->has_tail && !s->options->has_until_ns;
  return !s->options->removed_only && !docker_has_tail;
}

/* The recorded sizes make the search a snapshot: it ignores blocks that are appended later. */
static int load_segments(struct search *s, struct err *err) {
  size_t count = 0;
  if (log_segment_list(s->task->directory, NULL, &s->segments, &count, err) < 0)
    return -1;

  for (size_t i = 0; i < count; i++) {
    struct log_segment segment = s->segments[i];
    if (!is_selected(s, &segment.name))
      continue;

    if (log_segment_inspect(s->task->directory, &segment, false, err) < 0) {
      if (err->sys_errno == ENOENT) /* a marker reports the deletion */
        continue;
      return -1;
    }

    if (segment.damaged)
      add_gap(s, NODE__LOG_GAP_KIND__LOG_GAP_DAMAGED, segment.name.number, segment.summary.max_ns, MAX(segment.modified_ns, segment.summary.max_ns));
    if (segment.size)
      s->segments[s->segment_count++] = segment;
  }
  return 0;
}

/* Records where the history of an existing container ends, or reports a container that was removed without the agent. */
static void examine_end(struct search *s, const struct log_segment *last) {
  Node__LogContainer *existing = existing_container(s, last->name.container);
  struct log_mark mark = log_block_mark(&last->summary);
  if (existing) {
    PB_SET(existing, after_ns, mark.ns);
    PB_SET(existing, after_count, mark.count);
    PB_SET(existing, after_err, mark.err);
    return;
  }

  bool is_new = last->modified_ns > s->task->listed_ns - 20 * NS_PER_MS; /* file times come from a coarse clock */
  if (!(last->summary.flags & LOG_BLOCK_END) && !is_new)
    add_gap(s, NODE__LOG_GAP_KIND__LOG_GAP_UNREAD, last->name.number, log_segment_read_until(last), s->task->listed_ns);
}

/* Counts lines from the last segment backward, until the source contains its tail. */
static void seek_tail(const struct search *s, struct source *source, uint64_t tail) {
  static const struct log_pattern everything;
  struct log_filter filter = s->filter;
  filter.pattern = &everything;
  filter.join_pieces = false;
  filter.gap = NULL;

  size_t first = source->count;
  uint64_t lines = 0;
  while (first && lines < tail) {
    struct log_cursor *cursor = log_cursor_open(&filter, &source->segments[--first], 1, 0);
    for (struct log_line line; log_cursor_next(cursor, &line);)
      lines++;
    log_cursor_close(cursor);
  }

  source->segments += first;
  source->count -= first;
  source->skip = lines - MIN(lines, tail);
}

static void add_source(struct search *s, struct source source) {
  examine_end(s, &source.segments[source.count - 1]);
  if (s->task->read->has_tail)
    seek_tail(s, &source, s->task->read->tail);

  source.min_ns = INT64_MAX;
  for (size_t i = 0; i < source.count; i++)
    if (log_filter_overlaps(&s->filter, &source.segments[i].summary))
      source.min_ns = MIN(source.min_ns, source.segments[i].summary.min_ns);
  if (source.min_ns != INT64_MAX)
    ARRAY_PUSH(s->sources, s->source_count, s->source_capacity) = source;
}

static int by_first_line(const void *a, const void *b) {
  const struct source *x = a, *y = b;
  return (x->min_ns > y->min_ns) - (x->min_ns < y->min_ns);
}

static void add_sources(struct search *s) {
  for (size_t first = 0, end = 0; first < s->segment_count; first = end) {
    while (end < s->segment_count && strcmp(s->segments[end].name.container, s->segments[first].name.container) == 0)
      end++;
    add_source(s, (struct source){.segments = &s->segments[first], .count = end - first});
  }

  if (s->source_count)
    qsort(s->sources, s->source_count, sizeof *s->sources, by_first_line);
}

/* ---- the limit ---- */

static int newest_segment_first(const void *a, const void *b) {
  const struct log_segment *const *x = a, *const *y = b;
  return ((*x)->summary.max_ns < (*y)->summary.max_ns) - ((*x)->summary.max_ns > (*y)->summary.max_ns);
}

static void note_any_gap(void *arg, Node__LogGapKind kind, uint64_t number, int64_t from_ns, int64_t to_ns) {
  (void)kind;
  (void)number;
  (void)from_ns;
  (void)to_ns;
  *(bool *)arg = true;
}

/* Returns whether the segment may contribute a line or a gap. */
static bool collect_times(struct search *s, const struct log_segment *segment) {
  bool contributes = segment->summary.flags & LOG_BLOCK_PIECES;
  struct log_filter filter = s->filter;
  filter.gap = note_any_gap;
  filter.arg = &contributes;

  struct log_cursor *cursor = log_cursor_open(&filter, segment, 1, 0);
  for (struct log_line line; log_cursor_next(cursor, &line); contributes = true)
    newest_times_add(&s->newest, line.ns);
  log_cursor_close(cursor);
  return contributes;
}

/* Scans the newest segments first, and moves the start of the time range to the oldest line within the limit. */
static void apply_limit(struct search *s) {
  AUTO_FREE struct log_segment **order = xcalloc(s->segment_count, sizeof(struct log_segment *));
  for (size_t i = 0; i < s->segment_count; i++)
    order[i] = &s->segments[i];
  qsort(order, s->segment_count, sizeof(struct log_segment *), newest_segment_first);

  for (size_t i = 0; i < s->segment_count && order[i]->summary.max_ns >= s->filter.since_ns; i++) {
    struct log_segment *segment = order[i];
    bool may_end_line = segment > s->segments && (segment[-1].summary.flags & LOG_BLOCK_PIECES);
    if (!collect_times(s, segment) && !may_end_line) {
      segment->size = 0; /* not worth a second scan */
      continue;
    }

    int64_t cutoff_ns = newest_times_cutoff(&s->newest);
    s->filter.since_ns = MAX(s->filter.since_ns, cutoff_ns);
  }
}

/* ---- merging ---- */

static bool advance(struct source *source) {
  if (log_cursor_next(source->cursor, &source->line))
    return true;

  log_cursor_close(TAKE(source->cursor));
  return false;
}

/* A source is opened when the output reaches its first line, so only containers that ran at the same time are in memory together. */
static int merge(struct search *s, struct err *err) {
  AUTO_FREE struct source **active = xcalloc(s->source_count, sizeof(struct source *));
  size_t count = 0, opened = 0;

  while (count || opened < s->source_count) {
    size_t oldest = 0;
    for (size_t i = 1; i < count; i++)
      if (active[i]->line.ns < active[oldest]->line.ns)
        oldest = i;

    if (opened < s->source_count && (!count || s->sources[opened].min_ns < active[oldest]->line.ns)) {
      struct source *source = &s->sources[opened++];
      source->cursor = log_cursor_open(&s->filter, source->segments, source->count, source->skip);
      if (advance(source))
        active[count++] = source;
      continue;
    }

    if (add_line(s, &active[oldest]->segments->name, &active[oldest]->line, err) < 0)
      return -1;
    if (!advance(active[oldest]))
      active[oldest] = active[--count];
  }
  return send_lines(s, err);
}

static int run(struct search *s, struct err *err) {
  if (log_pattern_init(&s->pattern, s->options->pattern.data, s->options->pattern.len, s->options->ignore_case, err) < 0)
    return -1;
  if (load_segments(s, err) < 0)
    return -1;

  add_marker(s, LOG_MARKER_EXPIRED, NODE__LOG_GAP_KIND__LOG_GAP_EXPIRED);
  add_marker(s, LOG_MARKER_EVICTED, NODE__LOG_GAP_KIND__LOG_GAP_EVICTED);
  if (s->newest.limit)
    apply_limit(s);
  add_sources(s);

  if (send_preamble(s, err) < 0)
    return -1;
  if (merge(s, err) < 0)
    return -1;
  return send_gaps(s, err);
}

int log_search(Node__LogSearchTask *task, log_search_output_fn *output, void *arg, struct err *err) {
  if (!task->directory || !task->read || !task->read->search || task->read->search->limit > LOG_LIMIT_MAX)
    return err_set(err, ERR_INVALID, "invalid search request");

  AUTO_FREE struct search *s = xcalloc(1, sizeof *s);
  s->task = task;
  s->options = task->read->search;
  s->output = output;
  s->arg = arg;
  s->newest.limit = s->options->limit;
  s->filter = (struct log_filter){.directory = task->directory,
                                  .since_ns = task->read->since_ns,
                                  .until_ns = PB_GET(s->options, until_ns, INT64_MAX),
                                  .pattern = &s->pattern,
                                  .join_pieces = s->options->pattern.len || s->options->limit,
                                  .zstd = allocated(ZSTD_createDCtx()),
                                  .gap = add_gap,
                                  .arg = s};
  int rc = run(s, err);

  for (size_t i = 0; i < s->source_count; i++)
    log_cursor_close(s->sources[i].cursor);
  free(s->sources);
  free(s->segments);
  free(s->newest.times);
  ZSTD_freeDCtx(s->filter.zstd);
  log_pattern_fini(&s->pattern);
  return rc;
}
