#include "common/application/version_range.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/string_match.h"

#define PARTS 3
#define DIGITS_MAX 5
#define LATEST 99999u
#define RANGE_MAX 200
#define SEPARATORS " ,"

struct version {
  unsigned parts[PARTS]; /* LATEST after `count` */
  size_t count;
};

/* Reads "1", "1.2.3", "1.x" or "*". Returns the end, or NULL. */
static const char *parse_version(const char *text, struct version *ret) {
  *ret = (struct version){.parts = {LATEST, LATEST, LATEST}};

  for (size_t i = 0; i < PARTS; i++, text++) {
    size_t len = strspn(text, "0123456789");
    if (len && len <= DIGITS_MAX && ret->count == i)
      ret->parts[ret->count++] = (unsigned)strtoul(text, NULL, 10);
    else if (*text && strchr("xX*", *text))
      len = 1;
    else
      return NULL;

    text += len;
    if (*text != '.')
      return text;
  }
  return NULL;
}

bool version_is_plain(const char *text) {
  struct version version;
  const char *end = parse_version(text, &version);
  return end && !*end && !strpbrk(text, "xX*");
}

static int compare(const struct version *a, const struct version *b, size_t parts) {
  for (size_t i = 0; i < parts; i++)
    if (a->parts[i] != b->parts[i])
      return a->parts[i] < b->parts[i] ? -1 : 1;
  return 0;
}

/* comparator: its text, from the operator on. */
static bool satisfies(const struct version *version, const char *comparator, const struct version *bound) {
  int order = compare(version, bound, bound->count);
  size_t fixed = bound->count; /* leading parts that must be equal */

  if (*comparator == '>')
    return order > 0 || (order == 0 && comparator[1] == '=');
  if (*comparator == '<')
    return order < 0 || (order == 0 && comparator[1] == '=');
  if (*comparator == '!')
    return order != 0;

  if (*comparator == '^' && fixed > 1)
    fixed = 1;
  else if (starts_with(comparator, "~=") && fixed > 1)
    fixed--;
  else if (*comparator == '~' && fixed > 2)
    fixed = 2;
  return order >= 0 && compare(version, bound, fixed) == 0;
}

/* Returns false also for an invalid range. */
static bool range_includes(const char *range, const struct version *version) {
  bool any = false, all = true;

  while (*(range += strspn(range, SEPARATORS))) {
    if (*range == '|') {
      any |= all;
      all = true;
      range += strspn(range, "|");
      continue;
    }

    struct version bound;
    const char *comparator = range;
    range = parse_version(range + strspn(range, "<>=!~^v- "), &bound);
    if (!range || !strchr(SEPARATORS "|", *range))
      return false;

    /* "A - B" is ">=A <=B". */
    if (starts_with(range, " - "))
      comparator = ">=";
    else if (*comparator == '-')
      comparator = "<=";
    all &= satisfies(version, comparator, &bound);
  }
  return any || all;
}

static bool try_version(const char *range, const char *text, char out[VERSION_TEXT_MAX]) {
  struct version version;
  if (!parse_version(text, &version) || !range_includes(range, &version))
    return false;

  int len = 0;
  for (size_t i = 0; i < version.count; i++)
    len += snprintf(out + len, VERSION_TEXT_MAX - (size_t)len, "%s%u", i ? "." : "", version.parts[i]);
  return len > 0;
}

bool version_range_select(const char *range, const char *const *preferred, char out[VERSION_TEXT_MAX]) {
  if (strlen(range) > RANGE_MAX)
    return false;

  for (; *preferred; preferred++)
    if (try_version(range, *preferred, out))
      return true;

  for (const char *named = range; (named = strpbrk(named, "0123456789")); named += strspn(named, "0123456789."))
    if (try_version(range, named, out))
      return true;
  return false;
}
