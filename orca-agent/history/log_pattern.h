/* Matches log lines against a POSIX extended regular expression.
 *
 * If every alternative starts with literal text, a whole block is scanned for that text, and regexec(3) sees only the lines that contain it.
 * Threads: one; log_pattern_init() may set the process's locale. */
#ifndef ORCA_AGENT_HISTORY_LOG_PATTERN_H
#define ORCA_AGENT_HISTORY_LOG_PATTERN_H

#include <regex.h>

#include "common/buf.h"
#include "common/err.h"
#include "common/spec/rules/log_settings.h"

#define LOG_LITERALS_MAX 8u

struct log_literal {
  char text[LOG_PATTERN_MAX];
  size_t len;
};

struct log_pattern {
  struct log_literal literals[LOG_LITERALS_MAX]; /* a match contains one of them */
  size_t literal_count;                          /* 0: any line may match */
  bool ignore_case, has_regex;
  regex_t regex;
};

struct log_scan { /* starts zeroed */
  const struct log_pattern *pattern;
  const uint8_t *text, *haystack;
  size_t len;
  size_t next[LOG_LITERALS_MAX]; /* the offset of each literal's next occurrence, or SIZE_MAX */
  bool has_colors;               /* a line also matches without its color codes */
  struct buf lowercase;
};

/* An empty pattern matches every line. */
int log_pattern_init(struct log_pattern *pattern, const void *text, size_t len, bool ignore_case, struct err *err);
void log_pattern_fini(struct log_pattern *pattern);

/* Borrows the pattern and the text, which must be followed by a NUL. Returns false if no line in the text can match. */
bool log_scan_start(struct log_scan *scan, const struct log_pattern *pattern, const uint8_t *text, size_t len);
/* The line must be a part of the text, after the line of the previous call. */
bool log_scan_matches(struct log_scan *scan, const uint8_t *line, size_t len);
void log_scan_fini(struct log_scan *scan);

#endif
