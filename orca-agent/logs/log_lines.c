#include "orca-agent/logs/log_lines.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#include "common/logs/line_joiner.h"
#include "orca-agent/logs/log_record.h"

#define FRAME 8u
#define SECOND_LEN 19u
#define FRACTION_END 29u /* always nine digits */
#define OFFSET_LEN 6u
#define TIME_MAX (FRACTION_END + OFFSET_LEN + 1) /* with the space after it */
#define MESSAGE_MAX (LOG_LINES_BUFFER / 2)       /* Docker sends chunks of slightly more than 16 KiB */

void log_lines_init(struct log_lines *l, uint8_t *buf) {
  *l = (struct log_lines){.buf = buf};
  http_response_init(&l->response);
}

static bool bad(struct log_lines *l, const char *what) {
  snprintf(l->fault, sizeof l->fault, "%s", what);
  return false;
}

uint8_t *log_lines_room(struct log_lines *l, size_t *ret_room) {
  if (l->at) {
    memmove(l->buf, l->buf + l->at, l->have - l->at);
    l->have -= l->at;
    l->at = 0;
  }
  *ret_room = LOG_LINES_BUFFER - l->have;
  return l->buf + l->have;
}

bool log_lines_received(struct log_lines *l, size_t len) {
  if (l->records) {
    l->have += len;
    return true;
  }

  l->have += http_response_decode(&l->response, l->buf + l->have, len);
  return l->response.state != HTTP_RESPONSE_BAD || bad(l, l->response.fault);
}

static int two(const uint8_t *s) {
  return s[0] >= '0' && s[0] <= '9' && s[1] >= '0' && s[1] <= '9' ? (s[0] - '0') * 10 + s[1] - '0' : -1;
}

/* "Z" or "+02:00", in seconds east of UTC. */
static bool read_offset(const uint8_t *s, size_t len, int *ret_secs) {
  *ret_secs = 0;
  if (len == 1)
    return *s == 'Z';
  if (len != OFFSET_LEN || (*s != '+' && *s != '-') || s[3] != ':')
    return false;
  int hours = two(s + 1), minutes = two(s + 4);
  *ret_secs = (hours * 60 + minutes) * 60 * (*s == '+' ? 1 : -1);
  return hours >= 0 && hours < 24 && minutes >= 0 && minutes < 60;
}

/* "2026-11-21T12:00:00.123456789Z", or with an offset such as +02:00, in ns since 1970; -1: anything else. */
static int64_t log_lines_time(struct log_lines *l, const uint8_t *s, size_t len) {
  int offset;
  if (len <= FRACTION_END || s[SECOND_LEN] != '.' || !read_offset(s + FRACTION_END, len - FRACTION_END, &offset))
    return -1;
  int64_t ns = -(int64_t)offset * 1000000000;
  int64_t fraction = 0;
  for (unsigned i = SECOND_LEN + 1; i < FRACTION_END; i++) {
    if (s[i] < '0' || s[i] > '9')
      return -1;
    fraction = fraction * 10 + s[i] - '0';
  }
  ns += fraction;
  if (memcmp(s, l->second, SECOND_LEN) != 0) {
    int century = two(s), year = two(s + 2), month = two(s + 5), day = two(s + 8), hour = two(s + 11), minute = two(s + 14), second = two(s + 17);
    if (century < 19 || century > 21 || year < 0 || month < 1 || month > 12 || day < 1 || day > 31 || hour < 0 || hour > 23 || minute < 0 ||
        minute > 59 || second < 0 || second > 60 || s[4] != '-' || s[7] != '-' || s[10] != 'T' || s[13] != ':' || s[16] != ':')
      return -1;
    struct tm tm = {.tm_year = century * 100 + year - 1900, .tm_mon = month - 1, .tm_mday = day, .tm_hour = hour, .tm_min = minute, .tm_sec = second};
    int64_t at = timegm(&tm);
    if (tm.tm_mon != month - 1) /* the month has no such day */
      return -1;
    memcpy(l->second, s, SECOND_LEN);
    l->second_ns = at * INT64_C(1000000000);
  }
  return l->second_ns + ns < 0 ? -1 : l->second_ns + ns;
}

/* Where the text of a message begins, after its time; NULL: it has no time. */
static const uint8_t *after_time(struct log_lines *l, const uint8_t *message, size_t len, int64_t *ret_ns) {
  const uint8_t *blank = memchr(message, ' ', len < TIME_MAX ? len : TIME_MAX);
  return blank && (*ret_ns = log_lines_time(l, message, (size_t)(blank - message))) >= 0 ? blank + 1 : NULL;
}

/* Docker 20.10 gives a long line's last piece no line end: the next message's time follows at once. */
static size_t up_to_next_time(struct log_lines *l, const uint8_t *text, size_t len) {
  int64_t ns;
  for (size_t at = 0; at + FRACTION_END < len; at++)
    if (text[at + SECOND_LEN] == '.' && after_time(l, text + at, len - at, &ns))
      return at;
  return len;
}

/* A terminal ends lines with CR LF. */
static void drop_carriage_return(struct log_line *line) {
  line->len -= !line->partial && line->len && line->text[line->len - 1] == '\r';
}

/* The log of a container with a terminal has no frames: a message ends with its line, or after a piece. */
static int next_of_terminal(struct log_lines *l, const uint8_t *head, size_t have, struct log_line *ret) {
  bool over = l->response.state == HTTP_RESPONSE_DONE;
  if (!(ret->text = after_time(l, head, have, &ret->ns)))
    return have < TIME_MAX && !over ? 0 : bad(l, "a message has no timestamp") - 1;
  size_t rest = have - (size_t)(ret->text - head), seen = rest < LOG_PIECE ? rest : LOG_PIECE;
  const uint8_t *end = memchr(ret->text, '\n', seen);
  size_t len = end ? (size_t)(end - ret->text) : seen;
  ret->len = l->in_long_line ? up_to_next_time(l, ret->text, len) : len;
  bool has_end = end && ret->len == len;
  if (!end && ret->len == len && len < LOG_PIECE && !over)
    return 0;
  ret->err = false;
  ret->partial = l->in_long_line = ret->len == LOG_PIECE;
  l->at += (size_t)(ret->text - head) + ret->len + has_end;
  drop_carriage_return(ret);
  return 1;
}

int log_lines_next(struct log_lines *l, struct log_line *ret) {
  const uint8_t *head = l->buf + l->at;
  size_t have = l->have - l->at;
  if (l->records) {
    int size = log_record_parse(head, have, ret);
    if (size < 0)
      return bad(l, "unsupported log file format") - 1;
    l->at += (size_t)size;
    if (size)
      drop_carriage_return(ret);
    return size > 0;
  }
  if (have && l->format == LOG_FORMAT_UNKNOWN)
    l->format = head[0] >= '0' && head[0] <= '9' ? LOG_FORMAT_TERMINAL : LOG_FORMAT_FRAMES;
  if (have && l->format == LOG_FORMAT_TERMINAL)
    return next_of_terminal(l, head, have, ret);
  if (have < FRAME)
    return 0;
  uint32_t len = (uint32_t)head[4] << 24 | (uint32_t)head[5] << 16 | (uint32_t)head[6] << 8 | head[7];
  if (head[0] < 1 || head[0] > 3 || head[1] || head[2] || head[3])
    return bad(l, "invalid frame header") - 1;
  if (len > MESSAGE_MAX)
    return bad(l, "a message is too long") - 1;
  if (have - FRAME < len)
    return 0;
  const uint8_t *text = head + FRAME;
  if (head[0] == 3) {
    snprintf(l->fault, sizeof l->fault, "%.*s", (int)(len < sizeof l->fault - 1 ? len : sizeof l->fault - 1), (const char *)text);
    l->fault[strcspn(l->fault, "\r\n")] = 0;
    return -1;
  }
  if (!(ret->text = after_time(l, text, len, &ret->ns)))
    return bad(l, "a message has no timestamp") - 1;
  ret->err = head[0] == 2;
  ret->len = len - (size_t)(ret->text - text);
  bool has_end = ret->len && ret->text[ret->len - 1] == '\n';
  ret->partial = !has_end && ret->len >= LOG_PIECE; /* Docker 20.10 gives a line's last piece no line end */
  ret->len -= has_end;
  l->at += FRAME + len;
  return 1;
}

bool log_lines_over(const struct log_lines *l) {
  return l->response.state == HTTP_RESPONSE_DONE && l->at == l->have;
}
