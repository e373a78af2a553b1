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
  size_t mark = len >= 3 && memcmp(text, "\xef\xbb\xbf", 3) == 0 ? 3 : 0; /* editors on Windows write a byte order mark */
  for (const char *line = text + mark, *end = text + len; line < end;) {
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
    size_t skip = keeps;
    while (skip < n && strchr(" \t", line[skip]))
      skip++;
    char *pattern = comment || !n ? NULL : xstrndup(line + skip, n - skip);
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

static bool matches(const char *pattern, const char *path, unsigned *steps);

/* stars: the first ** in the pattern's first part. Docker reads it as nothing or any text that ends with a slash, and at the end as any text. */
static bool matches_across(const char *pattern, const char *stars, const char *path, unsigned *steps) {
  const char *rest = stars + 2 + (stars[2] == '/');
  bool suffix = stars == pattern && !strpbrk(rest, "*?[\\"); /* Docker then compares only the ends */
  for (size_t head = 0; head <= strcspn(path, "/") && *steps <= STEPS_MAX; head++) {
    if (!matches_part(pattern, (size_t)(stars - pattern), path, head))
      continue;
    for (const char *p = path + head; *p || !*rest; p++)
      if (!*rest || ((suffix || p == path + head || p[-1] == '/') && matches(rest, p, steps)))
        return true;
  }
  return false;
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
    const char *stars = memmem(pattern, n, "**", 2);
    if (stars) /* within a part, as in **.log, it also spans folders */
      return matches_across(pattern, stars, path, steps);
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

/* Whether the pattern's first parts fit the folder, and more parts follow. */
static bool reaches_below(const char *pattern, const char *folder) {
  while (*pattern && *folder) {
    size_t n = strcspn(pattern, "/"), m = strcspn(folder, "/");
    if (memmem(pattern, n, "**", 2))
      return true;
    if (!matches_part(pattern, n, folder, m))
      return false;
    pattern += n + (pattern[n] == '/');
    folder += m + (folder[m] == '/');
  }
  return *pattern != 0;
}

bool ignore_may_differ_below(const struct ignore *ignore, const char *folder) {
  bool matched = ignore_matches(ignore, folder);
  for (size_t i = 0; i < ignore->count; i++)
    if (ignore->rules[i].keeps == matched && reaches_below(ignore->rules[i].pattern, folder))
      return true;
  return false;
}

void ignore_free(struct ignore *ignore) {
  for (size_t i = 0; i < ignore->count; i++)
    free(ignore->rules[i].pattern);
  free(ignore->rules);
  *ignore = (struct ignore){0};
}
