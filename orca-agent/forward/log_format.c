#include "orca-agent/forward/log_format.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#include "common/bus/pb.h"
#include "common/loop.h"

#define LOKI_BEGIN "{\"streams\":["
#define OTLP_BEGIN "{\"resourceLogs\":["
#define STREAM_ATTRIBUTE(name) "\",\"attributes\":[{\"key\":\"log.iostream\",\"value\":{\"stringValue\":\"" name "\"}}],\"body\":{\"stringValue\":\""
#define SYSLOG_ERROR "11" /* facility user, severity error */
#define SYSLOG_INFO "14"

/* Not zero when one of eight bytes is `c`; bytes of 0x80 and above don't matter. */
static uint64_t any_is(uint64_t eight, uint8_t c) {
  uint64_t ones = UINT64_MAX / 255, other = eight ^ ones * c;
  return (other - ones) & ~other & ones << 7;
}

/* How many bytes at the start need no change in a JSON string; it may stop before one that needs none. */
static size_t plain_len(const uint8_t *text, size_t len) {
  size_t i = 0;
  uint64_t eight, ones = UINT64_MAX / 255;
  for (; i + sizeof eight <= len; i += sizeof eight) {
    memcpy(&eight, text + i, sizeof eight);
    if (((eight | (eight - ones * 0x20)) & ones << 7) || any_is(eight, '"') || any_is(eight, '\\') || any_is(eight, 0x7f))
      break;
  }
  return i;
}

/* The inside of a JSON string. */
static void escape(const uint8_t *text, size_t len, struct buf *to) {
  size_t start = plain_len(text, len), plain = 0; /* plain: start of what needs no change */
  bool utf8 = start == len || pb_utf8_valid((const char *)text + start, len - start);
  for (size_t i = start; i < len; i++) {
    uint8_t c = text[i];
    if (c >= 0x20 && c != '"' && c != '\\' && c != 0x7f && (c < 0x80 || utf8))
      continue;
    buf_add(to, text + plain, i - plain);
    plain = i + 1;
    if (c == '"' || c == '\\')
      buf_add(to, (const uint8_t[]){'\\', c}, 2);
    else if (c >= 0x80)
      buf_add_byte(to, '?');
    else
      buf_printf(to, "\\u%04x", c);
  }
  buf_add(to, text + plain, len - plain);
}

/* With zeros before it up to so many digits. buf_printf() would take longer than all else that is done for a line. */
static void add_number(uint64_t number, ptrdiff_t digits, struct buf *to) {
  char text[20], *end = text + sizeof text, *at = end;
  for (; number || end - at < digits; number /= 10)
    *--at = (char)('0' + number % 10);
  buf_add(to, at, (size_t)(end - at));
}

static void attribute(const char *key, const char *value, const char *before, struct buf *to) {
  buf_printf(to, "%s{\"key\":\"%s\",\"value\":{\"stringValue\":\"", before, key);
  escape((const uint8_t *)value, strlen(value), to);
  buf_add_str(to, "\"}}");
}

static void label(const char *key, const char *value, const char *before, struct buf *to) {
  buf_printf(to, "%s\"%s\":\"", before, key);
  escape((const uint8_t *)value, strlen(value), to);
  buf_add_byte(to, '"');
}

void log_format_begin(Model__LogTargetType type, struct buf *to) {
  if (type != MODEL__LOG_TARGET_TYPE__LOG_TARGET_SYSLOG)
    buf_add_str(to, type == MODEL__LOG_TARGET_TYPE__LOG_TARGET_LOKI ? LOKI_BEGIN : OTLP_BEGIN);
}

void log_format_end(Model__LogTargetType type, struct buf *to) {
  if (type != MODEL__LOG_TARGET_TYPE__LOG_TARGET_SYSLOG)
    buf_add_str(to, "]}");
}

const char *log_format_path(Model__LogTargetType type) {
  if (type == MODEL__LOG_TARGET_TYPE__LOG_TARGET_LOKI)
    return "/loki/api/v1/push";
  return type == MODEL__LOG_TARGET_TYPE__LOG_TARGET_OTLP ? "/v1/logs" : NULL;
}

static void begin_loki(const struct log_origin *o, bool err, struct buf *to) {
  buf_add_str(to, to->len > sizeof LOKI_BEGIN - 1 ? ",{\"stream\":{" : "{\"stream\":{");
  label("project", o->project, "", to);
  label("service", o->service, ",", to);
  label("instance", o->instance, ",", to);
  label("node", o->node, ",", to);
  label("stream", err ? "stderr" : "stdout", ",", to);
  buf_add_str(to, "},\"values\":[");
}

/* All lines of one stream have the same labels, so each change of the stream begins another one. */
static void add_loki(const struct log_origin *o, const Node__LogChunk *chunk, struct buf *to) {
  for (size_t i = 0; i < chunk->n_lines; i++) {
    const Node__LogLine *line = chunk->lines[i];
    bool first = !i || chunk->lines[i - 1]->err != line->err;
    if (first) {
      if (i)
        buf_add_str(to, "]}");
      begin_loki(o, line->err, to);
    }
    buf_add_str(to, first ? "[\"" : ",[\"");
    add_number((uint64_t)line->ns, 1, to);
    buf_add_str(to, "\",\"");
    escape(line->text.data, line->text.len, to);
    buf_add_str(to, "\"]");
  }
  buf_add_str(to, "]}");
}

static void add_otlp(const struct log_origin *o, const Node__LogChunk *chunk, struct buf *to) {
  buf_add_str(to, to->len > sizeof OTLP_BEGIN - 1 ? ",{\"resource\":{\"attributes\":[" : "{\"resource\":{\"attributes\":[");
  attribute("service.namespace", o->project, "", to);
  attribute("service.name", o->service, ",", to);
  attribute("service.instance.id", o->instance, ",", to);
  attribute("host.name", o->node, ",", to);
  buf_add_str(to, "]},\"scopeLogs\":[{\"logRecords\":[");
  for (size_t i = 0; i < chunk->n_lines; i++) {
    const Node__LogLine *line = chunk->lines[i];
    buf_add_str(to, i ? ",{\"timeUnixNano\":\"" : "{\"timeUnixNano\":\"");
    add_number((uint64_t)line->ns, 1, to);
    buf_add_str(to, line->err ? STREAM_ATTRIBUTE("stderr") : STREAM_ATTRIBUTE("stdout"));
    escape(line->text.data, line->text.len, to);
    buf_add_str(to, "\"}}");
  }
  buf_add_str(to, "]}]}");
}

static void add_syslog(const struct log_origin *o, const Node__LogChunk *chunk, struct buf *to) {
  const char *number = strrchr(o->instance, '.');
  char names[600], stamp[32] = "";
  time_t second = -1;
  int names_len = snprintf(names, sizeof names, "Z %.128s %.48s %.32s - [orca@32473 project=\"%.64s\" instance=\"%.160s\"] ", o->node, o->service,
                           number ? number + 1 : "-", o->project, o->instance);
  for (size_t i = 0; i < chunk->n_lines; i++) {
    const Node__LogLine *line = chunk->lines[i];
    if (line->ns / NS_PER_SEC != second) {
      struct tm tm;
      second = (time_t)(line->ns / NS_PER_SEC);
      gmtime_r(&second, &tm);
      strftime(stamp, sizeof stamp, ">1 %Y-%m-%dT%H:%M:%S.", &tm);
    }
    size_t stamp_len = strlen(stamp);
    add_number(3 + stamp_len + 6 + (size_t)names_len + line->text.len, 1, to);
    buf_add_str(to, line->err ? " <" SYSLOG_ERROR : " <" SYSLOG_INFO);
    buf_add(to, stamp, stamp_len);
    add_number((uint64_t)(line->ns % NS_PER_SEC / 1000), 6, to);
    buf_add(to, names, (size_t)names_len);
    buf_add(to, line->text.data, line->text.len);
  }
}

void log_format_chunk(Model__LogTargetType type, const struct log_origin *origin, const Node__LogChunk *chunk, struct buf *to) {
  if (!chunk->n_lines)
    return;
  switch (type) {
  case MODEL__LOG_TARGET_TYPE__LOG_TARGET_LOKI:
    add_loki(origin, chunk, to);
    break;
  case MODEL__LOG_TARGET_TYPE__LOG_TARGET_OTLP:
    add_otlp(origin, chunk, to);
    break;
  case MODEL__LOG_TARGET_TYPE__LOG_TARGET_SYSLOG:
    add_syslog(origin, chunk, to);
    break;
  case _MODEL__LOG_TARGET_TYPE_IS_INT_SIZE:
    break;
  }
}
