#include "orca-agent/history/log_pattern.h"

#include <errno.h>
#include <locale.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/logs/colors.h"

#define SPECIAL "\\.[]()*+?{}|^$"

static uint8_t to_lower(uint8_t c) {
  return (uint8_t)(c | ((uint8_t)(c - 'A') < 26) << 5);
}

/* ---- literals ---- */

/* Reads the literal text at the start of an alternative. Returns what follows it. */
static const char *read_literal(const char *at, bool ignore_case, struct log_literal *literal) {
  for (; *at; at++) {
    if (*at == '\\' && at[1] && strchr(SPECIAL, at[1]))
      at++;
    else if (strchr(SPECIAL, *at) || (uint8_t)*at >= 0x80)
      break;
    literal->text[literal->len++] = (char)(ignore_case ? to_lower((uint8_t)*at) : (uint8_t)*at);
  }

  if (*at && strchr("*+?{", *at) && literal->len) /* the quantifier applies to the last character */
    literal->len--;
  return at;
}

/* Returns the end of the alternative, or NULL if a group or a bracket expression may contain the next `|`. */
static const char *skip_alternative(const char *at) {
  for (; *at && *at != '|'; at++) {
    if ((*at == '(' || *at == '[') && strchr(at, '|'))
      return NULL;
    if (*at == '\\' && at[1])
      at++;
  }
  return at;
}

/* Returns whether the pattern consists only of its literals. */
static bool find_literals(struct log_pattern *pattern, const char *at) {
  bool exact = true;
  for (size_t i = 0; i < LOG_LITERALS_MAX; i++) {
    const char *rest = read_literal(at + (*at == '^'), pattern->ignore_case, &pattern->literals[i]);
    const char *end = skip_alternative(rest);
    if (!end || !pattern->literals[i].len)
      return false;

    exact &= *at != '^' && end == rest;
    if (!*end) {
      pattern->literal_count = i + 1;
      return exact;
    }
    at = end + 1;
  }
  return false;
}

/* regcomp(3) reads \d as the letter, so the search would silently miss its lines. */
static bool has_digit_escape(const char *at) {
  for (; (at = strchr(at, '\\')) && at[1]; at += 2)
    if (at[1] == 'd' || at[1] == 'D')
      return true;
  return false;
}

int log_pattern_init(struct log_pattern *pattern, const void *text, size_t len, bool ignore_case, struct err *err) {
  *pattern = (struct log_pattern){.ignore_case = ignore_case};
  if (!len)
    return 0;
  if (len > LOG_PATTERN_MAX || memchr(text, 0, len))
    return err_set(err, ERR_INVALID, "grep: expected at most %u bytes without NUL", LOG_PATTERN_MAX);

  AUTO_FREE char *source = xmemdup(text, len);
  if (has_digit_escape(source))
    return err_set(err, ERR_INVALID, "grep: POSIX regular expressions have no \\d or \\D: use [0-9] or [^0-9]");
  if (find_literals(pattern, source))
    return 0;

  setlocale(LC_CTYPE, "C.UTF-8"); /* as in orcactl, which filters followed logs */
  int fault = regcomp(&pattern->regex, source, REG_EXTENDED | REG_NOSUB | (ignore_case ? REG_ICASE : 0));
  if (fault) {
    char why[200];
    regerror(fault, &pattern->regex, why, sizeof why);
    return err_set(err, ERR_INVALID, "grep: invalid regular expression: %s", why);
  }

  pattern->has_regex = true;
  return 0;
}

void log_pattern_fini(struct log_pattern *pattern) {
  if (pattern->has_regex)
    regfree(&pattern->regex);
  pattern->has_regex = false;
}

/* ---- scanning ---- */

static const uint8_t *lowercase_copy(struct buf *copy, const uint8_t *text, size_t len) {
  typedef uint8_t bytes __attribute__((vector_size(16)));
  copy->cap = SIZE_MAX / 2;
  if (buf_reserve(copy, len + 1) < 0)
    out_of_memory();

  size_t at = 0;
  for (bytes some; at + sizeof some <= len; at += sizeof some) {
    memcpy(&some, text + at, sizeof some);
    some |= (bytes)(some - 'A' < 26) & 32;
    memcpy(copy->data + at, &some, sizeof some);
  }
  for (; at < len; at++)
    copy->data[at] = to_lower(text[at]);
  return copy->data;
}

static size_t find_next(const struct log_scan *scan, const struct log_literal *literal, size_t from) {
  const uint8_t *found = memmem(scan->haystack + from, scan->len - from, literal->text, literal->len);
  return found ? (size_t)(found - scan->haystack) : SIZE_MAX;
}

bool log_scan_start(struct log_scan *scan, const struct log_pattern *pattern, const uint8_t *text, size_t len) {
  scan->pattern = pattern;
  scan->text = scan->haystack = text;
  scan->len = len;
  if (pattern->ignore_case && pattern->literal_count)
    scan->haystack = lowercase_copy(&scan->lowercase, text, len);

  scan->has_colors = (pattern->literal_count || pattern->has_regex) && log_has_controls(text, len);
  bool possible = !pattern->literal_count || scan->has_colors;
  for (size_t i = 0; i < pattern->literal_count; i++) {
    scan->next[i] = find_next(scan, &pattern->literals[i], 0);
    possible |= scan->next[i] != SIZE_MAX;
  }
  return possible;
}

static bool regex_matches(const regex_t *regex, const char *line, size_t len) {
  errno = 0;
  regmatch_t range = {.rm_eo = (regoff_t)len};
  bool matches = regexec(regex, line, 1, &range, REG_STARTEND) == 0;
  if (!matches && errno == ENOMEM) /* glibc reports this as REG_NOMATCH */
    out_of_memory();
  return matches;
}

/* Returns 0 if the text does not start with a UTF-8 character. */
static size_t character_length(const char *text, size_t len) {
  for (size_t n = 1; n <= 4 && n <= len; n++)
    if (pb_utf8_valid(text, n))
      return n;
  return 0;
}

/* `.` matches no invalid byte. The copy has U+FFFD for each, like the text that clients receive. */
static char *replace_invalid_bytes(const char *line, size_t len, size_t *ret_len) {
  char *copy = xmalloc(3 * len + 1), *end = copy;
  for (size_t at = 0; at < len;) {
    size_t n = character_length(line + at, len - at);
    end = n ? mempcpy(end, line + at, n) : stpcpy(end, "\xef\xbf\xbd");
    at += n ? n : 1;
  }

  *end = 0;
  *ret_len = (size_t)(end - copy);
  return copy;
}

static bool matches_as_written(struct log_scan *scan, const uint8_t *line, size_t len) {
  const struct log_pattern *pattern = scan->pattern;
  size_t from = (size_t)(line - scan->text);
  bool possible = !pattern->literal_count;
  for (size_t i = 0; !possible && i < pattern->literal_count; i++) {
    if (scan->next[i] < from)
      scan->next[i] = find_next(scan, &pattern->literals[i], from);
    possible = scan->next[i] != SIZE_MAX && scan->next[i] + pattern->literals[i].len <= from + len;
  }
  if (!possible || !pattern->has_regex)
    return possible;

  const char *text = (const char *)line;
  if (regex_matches(&pattern->regex, text, len))
    return true;
  if (pb_utf8_valid(text, len))
    return false;

  AUTO_FREE char *valid = replace_invalid_bytes(text, len, &len);
  return regex_matches(&pattern->regex, valid, len);
}

bool log_scan_matches(struct log_scan *scan, const uint8_t *line, size_t len) {
  if (matches_as_written(scan, line, len))
    return true;
  if (!scan->has_colors)
    return false;

  AUTO_FREE uint8_t *plain = (uint8_t *)log_without_colors(line, len, &len);
  AUTO(log_scan_fini) struct log_scan again = {0};
  return plain && log_scan_start(&again, scan->pattern, plain, len) && matches_as_written(&again, plain, len);
}

void log_scan_fini(struct log_scan *scan) {
  buf_free(&scan->lowercase);
}
