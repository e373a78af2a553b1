#include "orca-apiserver/streams/log_notices.h"

#include <stdarg.h>
#include <stdio.h>

#include "common/alloc.h"
#include "common/spec/spec_units.h"

#define NOTICES_MAX (32 * (size_t)LOG_SOURCES_MAX) /* only a faulty agent sends more */

void log_notices_add(struct log_notices *notices, const char *kind, const char *node, uint64_t instance, const char *fmt, ...) {
  const struct log_query *q = notices->query;
  if (notices->count == NOTICES_MAX)
    return;

  struct log_notice notice = {.kind = kind};
  api_text_copy(notice.node, sizeof notice.node, node);
  if (instance)
    instance_id(notice.instance, q->project, q->name, instance);
  else
    snprintf(notice.instance, sizeof notice.instance, "%s/%s", q->project, q->name);

  va_list args;
  va_start(args, fmt);
  vsnprintf(notice.text, sizeof notice.text, fmt, args);
  va_end(args);
  for (char *c = notice.text; *c; c++)
    if ((unsigned char)*c < ' ' || *c == 0x7f)
      *c = ' ';

  ARRAY_PUSH(notices->list, notices->count, notices->capacity) = notice;
}

void log_notices_add_gap(struct log_notices *notices, const char *node, const Node__LogGap *gap) {
  char from[32], to[32], range[80];
  api_time_text(gap->from_ns > 0 ? gap->from_ns / NS_PER_MS : 0, from);
  api_time_text(gap->to_ns > 0 ? gap->to_ns / NS_PER_MS : 0, to);
  if (gap->from_ns <= 0)
    snprintf(range, sizeof range, "up to %s", to);
  else if (gap->from_ns == gap->to_ns)
    snprintf(range, sizeof range, "around %s", to);
  else
    snprintf(range, sizeof range, "between %s and %s", from, to);

  switch (gap->kind) {
  case NODE__LOG_GAP_KIND__LOG_GAP_EXPIRED:
    log_notices_add(notices, "expired", node, gap->number, "lines %s have expired on node %s", range, node);
    break;
  case NODE__LOG_GAP_KIND__LOG_GAP_EVICTED:
    log_notices_add(notices, "evicted", node, gap->number,
                    "some lines %s were evicted on node %s: to keep more, raise [logs] history_size or free disk space", range, node);
    break;
  case NODE__LOG_GAP_KIND__LOG_GAP_DAMAGED:
    log_notices_add(notices, "damaged", node, gap->number, "lines %s may be missing: a history file on node %s is damaged", range, node);
    break;
  default:
    log_notices_add(notices, "unread", node, gap->number,
                    "lines %s may be missing: Docker's log was rotated, damaged or removed before node %s could store them", range, node);
  }
}

void log_notices_add_retention(struct log_notices *notices, int64_t retention_ns, int64_t now_ns) {
  const struct log_query *q = notices->query;
  int64_t cutoff_ns = now_ns - retention_ns;
  if (q->since_ns >= cutoff_ns || q->created_ms >= cutoff_ns / NS_PER_MS)
    return;

  char cutoff[32], retention[32];
  api_time_text(cutoff_ns / NS_PER_MS, cutoff);
  spec_print_duration((uint64_t)(retention_ns / NS_PER_MS), retention);
  log_notices_add(notices, "expired", "", 0, "the log history before %s has expired: [logs] retention is %s", cutoff, retention);
}

bool log_notices_write(struct log_notices *notices, struct log_writer *writer, struct buf *out, size_t most) {
  while (notices->written < notices->count && out->len < most)
    log_writer_notice(writer, out, &notices->list[notices->written++]);
  return notices->written == notices->count;
}

void log_notices_fini(struct log_notices *notices) {
  free(notices->list);
}
