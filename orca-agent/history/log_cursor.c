#include "orca-agent/history/log_cursor.h"

#include <errno.h>
#include <fcntl.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/logs/line_joiner.h"

struct log_cursor {
  const struct log_filter *filter;
  const struct log_segment *segment, *end;
  int fd;
  uint64_t offset, skip;

  struct buf payload;
  struct log_batch batch;
  struct log_batch_position at;
  struct log_scan scan;
  bool has_block;

  struct line_joiner unfinished[2]; /* of stdout and stderr */
  struct line_joiner joined;        /* the long line that was returned last */
  struct log_line held;             /* was read, but had to wait for that line */
  bool has_held;
};

bool log_filter_overlaps(const struct log_filter *filter, const struct log_block *header) {
  return header->max_ns && header->max_ns >= filter->since_ns && header->min_ns < filter->until_ns;
}

static void report_gap(const struct log_cursor *c, Node__LogGapKind kind, const struct log_block *range) {
  if (c->filter->gap)
    c->filter->gap(c->filter->arg, kind, c->segment->name.number, range->min_ns, range->max_ns);
}

/* ---- blocks ---- */

static bool open_segment(struct log_cursor *c) {
  if (!log_filter_overlaps(c->filter, &c->segment->summary))
    return false;

  char path[PATH_MAX];
  log_segment_path(c->filter->directory, &c->segment->name, path);
  c->fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
  if (c->fd < 0)
    report_gap(c, errno == ENOENT ? NODE__LOG_GAP_KIND__LOG_GAP_EVICTED : NODE__LOG_GAP_KIND__LOG_GAP_DAMAGED, &c->segment->summary);
  return c->fd >= 0;
}

static bool next_header(struct log_cursor *c, struct log_block *ret) {
  for (; c->segment < c->end; c->segment++) {
    if (c->fd < 0 && !open_segment(c))
      continue;

    if (c->offset < c->segment->size) {
      if (log_segment_read_header(c->fd, c->offset, ret))
        return true;
      report_gap(c, NODE__LOG_GAP_KIND__LOG_GAP_DAMAGED, &c->segment->summary);
    }

    close(c->fd);
    c->fd = -1;
    c->offset = 0;
  }
  return false;
}

/* Returns whether the block has lines that must be examined. */
static bool load_block(struct log_cursor *c, const struct log_block *header) {
  if ((header->flags & LOG_BLOCK_SUMMARY) || !log_filter_overlaps(c->filter, header))
    return false;
  if (header->flags & LOG_BLOCK_GAP) {
    report_gap(c, NODE__LOG_GAP_KIND__LOG_GAP_UNREAD, header);
    return false;
  }

  if (!log_segment_read_payload(c->fd, c->offset, header, &c->payload) || !log_block_decode(c->filter->zstd, header, c->payload.data, &c->batch)) {
    report_gap(c, NODE__LOG_GAP_KIND__LOG_GAP_DAMAGED, header);
    return false;
  }

  c->at = (struct log_batch_position){0};
  bool may_match = log_scan_start(&c->scan, c->filter->pattern, c->batch.text.data, c->batch.text.len);
  return may_match || c->skip || (header->flags & LOG_BLOCK_PIECES) || c->unfinished[0].ns || c->unfinished[1].ns;
}

/* ---- lines ---- */

static bool next_stored(struct log_cursor *c, struct log_line *ret) {
  for (;;) {
    int rc = c->has_block ? log_batch_next(&c->batch, &c->at, ret) : 0;
    if (rc > 0)
      return true;
    if (rc < 0)
      report_gap(c, NODE__LOG_GAP_KIND__LOG_GAP_DAMAGED, &c->batch.header);

    struct log_block header;
    c->has_block = false;
    if (!next_header(c, &header))
      return false;
    c->has_block = load_block(c, &header);
    c->offset += sizeof header + log_block_payload_size(&header);
  }
}

static bool next_in_range(struct log_cursor *c, struct log_line *ret) {
  if (c->has_held) {
    c->has_held = false;
    *ret = c->held;
    return true;
  }

  while (next_stored(c, ret)) {
    if (ret->ns < c->filter->since_ns || ret->ns >= c->filter->until_ns)
      continue;
    if (!c->skip)
      return true;
    c->skip--;
  }
  return false;
}

/* Ends the stream's unfinished line. Returns whether there is one, and it matches. */
static bool take_joined(struct log_cursor *c, bool err, struct log_line *ret) {
  if (!c->unfinished[err].ns)
    return false;

  line_joiner_clear(&c->joined);
  c->joined = c->unfinished[err];
  c->unfinished[err] = (struct line_joiner){0};
  *ret = (struct log_line){.ns = c->joined.ns, .err = err, .text = (const uint8_t *)buf_str(&c->joined.text), .len = c->joined.text.len};

  AUTO(log_scan_fini) struct log_scan scan = {0};
  return log_scan_start(&scan, c->filter->pattern, ret->text, ret->len) && log_scan_matches(&scan, ret->text, ret->len);
}

/* Replaces the piece with a whole line, and returns true, if it ends a line that matches. */
static bool join_piece(struct log_cursor *c, struct log_line *line) {
  struct line_joiner *joiner = &c->unfinished[line->err];
  if (joiner->ns && line_joiner_must_end(joiner, line->ns, line->len)) {
    c->held = *line;
    c->has_held = true;
    return take_joined(c, line->err, line);
  }

  line_joiner_add(joiner, line->ns, line->text, line->len);
  return !line->partial && take_joined(c, line->err, line);
}

bool log_cursor_next(struct log_cursor *c, struct log_line *ret) {
  while (next_in_range(c, ret)) {
    bool is_piece = c->filter->join_pieces && (ret->partial || c->unfinished[ret->err].ns);
    if (is_piece ? join_piece(c, ret) : log_scan_matches(&c->scan, ret->text, ret->len))
      return true;
  }
  return take_joined(c, false, ret) || take_joined(c, true, ret);
}

struct log_cursor *log_cursor_open(const struct log_filter *filter, const struct log_segment *segments, size_t count, uint64_t skip) {
  struct log_cursor *c = xmalloc(sizeof *c);
  *c = (struct log_cursor){.filter = filter, .segment = segments, .end = segments + count, .fd = -1, .skip = skip};
  return c;
}

void log_cursor_close(struct log_cursor *c) {
  if (!c)
    return;

  cleanup_fd(&c->fd);
  buf_free(&c->payload);
  log_batch_free(&c->batch);
  log_scan_fini(&c->scan);
  line_joiner_clear(&c->unfinished[0]);
  line_joiner_clear(&c->unfinished[1]);
  line_joiner_clear(&c->joined);
  free(c);
}
