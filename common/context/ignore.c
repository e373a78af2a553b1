#include "common/context/ignore.h"

#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"

#define STEPS_MAX 20000u /* of one comparison: many ** in a pattern would take very long */

void context_path_clean(char *path) {
  char *to = path;
  for (const char *from = path; *from;) {
    size_t n = strcspn(from, "/");
    if (n == 2 && from[0] == '.' && from[1] == '.') {
      while (to > path && *--to != '/')
        ;
    } else if (n && !(n == 1 && from[0] == '.')) {
      if (to > path)
        *to++ = '/';
      memmove(to, from, n);
      to += n;
    }
    from += n;
    from += strspn(from, "/");
  }
  *to = 0;
}

void ignore_read(struct ignore *ignore, const char *text, size_t len) {
  for (const char *line = text, *end = text + len; line < end;) {
    const char *stop = memchr(line, '\n', (size_t)(end - line));
    const char *next = stop ? stop + 1 : end;
    size_t n = (size_t)((stop ? stop : end) - line);
    bool comment = *line == '#';
    while (n && strchr(" \t\r", line[n - 1]))
      n--;
    while (n && strchr(" \t\r", *line)) {
      line++;
      n--;
    }
    bool keeps = n > 1 && *line == '!';
    char *pattern = comment || !n ? NULL : xstrndup(line + keeps, n - keeps);
    line = next;
    if (!pattern)
      continue;
    context_path_clean(pattern);
    if (!*pattern) { /* "." alone would leave out everything, and Docker ignores it */
      free(pattern);
      continue;
    }
    ignore->rules = xreallocarray(ignore->rules, ignore->count + 1, sizeof *ignore->rules);
    ignore->rules[ignore->count++] = (struct ignore_rule){pattern, keeps};
    ignore->has_keeps |= keeps;
  }
}

static bool matches_part(const char *pattern, size_t pattern_len, const char *path, size_t path_len) {
  char a[PATH_MAX], b[NAME_MAX + 1];
  if (pattern_len >= sizeof a || path_len >= sizeof b)
    return false;
  snprintf(a, sizeof a, "%.*s", (int)pattern_len, pattern);
  snprintf(b, sizeof b, "%.*s", (int)path_len, path);
  return fnmatch(a, b, 0) == 0;
}

/* Part by part; ** stands for any number of them. A pattern that ends before the path matches one of its folders. */
static bool matches(const char *pattern, const char *path, unsigned *steps) {
  while (*pattern) {
    size_t n = strcspn(pattern, "/"), m = strcspn(path, "/");
    const char *rest = pattern + n + (pattern[n] == '/');
    if (++*steps > STEPS_MAX)
      return false;
    if (n == 2 && pattern[0] == '*' && pattern[1] == '*') {
      for (const char *p = path; *p; p += strcspn(p, "/"), p += *p == '/')
        if (matches(rest, p, steps))
          return true;
      return false;
    }
    if (!*path || !matches_part(pattern, n, path, m))
      return false;
    pattern = rest;
    path += m + (path[m] == '/');
  }
  return true;
}

bool ignore_matches(const struct ignore *ignore, const char *path) {
  for (size_t i = ignore->count; i-- > 0;) {
    unsigned steps = 0;
    if (matches(ignore->rules[i].pattern, path, &steps))
      return !ignore->rules[i].keeps;
  }
  return false;
}

void ignore_free(struct ignore *ignore) {
  for (size_t i = 0; i < ignore->count; i++)
    free(ignore->rules[i].pattern);
  free(ignore->rules);
  *ignore = (struct ignore){0};
}
