#include "common/packages/version_order.h"

#include <ctype.h>
#include <string.h>

struct part {
  const char *at, *end;
};

static bool at_digit(const struct part *part) {
  return part->at < part->end && isdigit((unsigned char)*part->at);
}

/* A tilde sorts before the end of the text, and letters sort before other characters. */
static int weight(const struct part *part) {
  if (part->at == part->end || at_digit(part))
    return 0;

  unsigned char c = (unsigned char)*part->at;
  if (c == '~')
    return -1;
  return isalpha(c) ? c : c + 256;
}

/* Consumes a number, which can have any length. Returns its digits without leading zeros. */
static struct part take_number(struct part *part) {
  while (at_digit(part) && *part->at == '0')
    part->at++;

  const char *start = part->at;
  while (at_digit(part))
    part->at++;
  return (struct part){start, part->at};
}

static int compare_numbers(struct part a, struct part b) {
  if (a.end - a.at != b.end - b.at)
    return a.end - a.at < b.end - b.at ? -1 : 1;
  return memcmp(a.at, b.at, (size_t)(a.end - a.at));
}

static int compare_parts(struct part a, struct part b) {
  while (a.at < a.end || b.at < b.end) {
    for (; weight(&a) || weight(&b); a.at++, b.at++)
      if (weight(&a) != weight(&b))
        return weight(&a) - weight(&b);

    int order = compare_numbers(take_number(&a), take_number(&b));
    if (order)
      return order;
  }
  return 0;
}

static struct part upstream_of(const char *version) {
  const char *hyphen = strrchr(version, '-');
  return (struct part){version, hyphen ? hyphen : version + strlen(version)};
}

static struct part revision_of(const char *version) {
  const char *hyphen = strrchr(version, '-'), *end = version + strlen(version);
  return (struct part){hyphen ? hyphen + 1 : end, end};
}

int version_compare(const char *a, const char *b) {
  int order = compare_parts(upstream_of(a), upstream_of(b));
  return order ? order : compare_parts(revision_of(a), revision_of(b));
}

bool version_needs_update(const char *installed, const char *wanted, bool may_downgrade) {
  return may_downgrade ? strcmp(installed, wanted) != 0 : version_compare(installed, wanted) < 0;
}
