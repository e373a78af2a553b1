#include "common/compose/values.h"

#include <errno.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define DIGITS "0123456789"

bool compose_integer(const char *text, long least, long most, long *ret) {
  char *end;
  if (!text || !strspn(text + (*text == '-' || *text == '+'), DIGITS))
    return false;
  errno = 0;
  long n = strtol(text, &end, 10);
  if (n < least || n > most || errno || *end)
    return false;
  *ret = n;
  return true;
}

/* The length of "1", "1.", "1.5" or ".5". */
static size_t decimal_length(const char *text) {
  size_t whole = strspn(text, DIGITS), fraction = text[whole] == '.' ? strspn(text + whole + 1, DIGITS) : 0;
  return whole || fraction ? whole + (text[whole] == '.') + fraction : 0;
}

bool compose_number(const char *text, double *ret) {
  if (!text)
    return false;

  const char *p = text + (*text == '-' || *text == '+');
  size_t len = decimal_length(p);
  if (len && (p[len] | 0x20) == 'e') {
    size_t sign = p[len + 1] == '-' || p[len + 1] == '+', digits = strspn(p + len + 1 + sign, DIGITS);
    len += digits ? 1 + sign + digits : 0;
  }
  return len && !p[len] && isfinite(*ret = strtod(text, NULL));
}

bool compose_bytes(const char *text, int64_t *ret) {
  static const char letters[] = "bkmgtp";
  size_t len = text ? decimal_length(text) : 0;
  if (text && strcmp(text, "-1") == 0) {
    *ret = -1;
    return true;
  }
  if (!len)
    return false;
  const char *unit = text + len + (text[len] == ' '), *letter = *unit ? strchr(letters, *unit | 0x20) : letters;
  if (!letter || (*unit && unit[1] && strcasecmp(unit + 1, "b") != 0 && strcasecmp(unit + 1, "ib") != 0 && strcasecmp(unit + 1, "i") != 0))
    return false;
  double bytes = strtod(text, NULL) * pow(1024, (double)(letter - letters));
  if (bytes > 1e18)
    return false;
  *ret = (int64_t)bytes;
  return true;
}

bool compose_duration(const char *text, int64_t *ret_ms) {
  static const struct {
    const char *unit;
    double ms;
  } units[] = {{"ms", 1}, {"us", 1e-3}, {"µs", 1e-3}, {"ns", 1e-6}, {"w", 6048e5}, {"d", 864e5}, {"h", 36e5}, {"m", 6e4}, {"s", 1e3}};
  double all = 0;
  if (!text || !*text)
    return false;
  for (text += strcmp(text, "0") == 0; *text;) {
    size_t len = decimal_length(text), i = 0;
    while (i < sizeof units / sizeof *units && strncmp(text + len, units[i].unit, strlen(units[i].unit)) != 0)
      i++;
    if (!len || i == sizeof units / sizeof *units)
      return false;
    all += strtod(text, NULL) * units[i].ms;
    text += len + strlen(units[i].unit);
  }
  if (all > 1e15)
    return false;
  *ret_ms = (int64_t)ceil(all - 1e-7);
  return true;
}

bool compose_port_range(const char *text, long *ret_first, long *ret_last) {
  size_t len = text ? strspn(text, DIGITS) : 0;
  if (!len || len > 5)
    return false;
  *ret_first = *ret_last = strtol(text, NULL, 10);
  return *ret_first <= 65535 && (!text[len] || (text[len] == '-' && compose_integer(text + len + 1, *ret_first, 65535, ret_last)));
}

/* ---- values without quotes ---- */

/* As Go prints it: the shortest digits, with an exponent outside of 0.0001 to 999999. */
static const char *print_real(struct tree *tree, double real) {
  char text[32];
  int digits = 0;
  do
    snprintf(text, sizeof text, "%.*e", digits, real);
  while (strtod(text, NULL) != real && ++digits < 17);
  int exponent = (int)strtol(strchr(text, 'e') + 1, NULL, 10);
  return exponent < -4 || exponent >= 6 ? tree_printf(tree, "%s", text) : tree_printf(tree, "%.*f", digits > exponent ? digits - exponent : 0, real);
}

static const char *print_integer(struct tree *tree, const char *text) {
  bool negative = *text == '-';
  const char *p = text + (negative || *text == '+');
  int prefix = *p == '0' ? p[1] | 0x20 : 0, base = prefix == 'x' ? 16 : prefix == 'b' ? 2 : *p == '0' ? 8 : 10;
  p += prefix == 'x' || prefix == 'b' || prefix == 'o' ? 2 : 0;
  if (!*p || p[strspn(p, base == 16 ? DIGITS "abcdefABCDEF" : base == 10 ? DIGITS : base == 8 ? "01234567" : "01")])
    return NULL;
  errno = 0;
  unsigned long long n = strtoull(p, NULL, base);
  return errno || (negative && n > (unsigned long long)INT64_MAX + 1) ? NULL : tree_printf(tree, "%s%llu", negative ? "-" : "", n);
}

/* Reads from `least` to `most` digits after `before`, which may be any of its characters. */
static bool read_field(const char **p, const char *before, size_t least, size_t most, int *ret) {
  const char *digits = *p + (*before != 0);
  size_t len = *before && (!**p || !strchr(before, **p)) ? 0 : strspn(digits, DIGITS);
  if (len < least || len > most)
    return false;
  *ret = (int)strtol(digits, NULL, 10);
  *p = digits + len;
  return true;
}

/* A date is a value of its own in YAML, which Compose prints as "2024-01-02 00:00:00 +0000 UTC". */
static const char *print_time(struct tree *tree, const char *p) {
  static const int days[] = {31, 29, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
  int year, month, day, hour = 0, minute = 0, second = 0, zone_hours = 0, zone_minutes = 0;
  if (!read_field(&p, "", 4, 4, &year) || !read_field(&p, "-", 1, 2, &month) || !read_field(&p, "-", 1, 2, &day) || month < 1 || month > 12 ||
      day < 1 || day > days[month - 1] || (month == 2 && day == 29 && year % 4))
    return NULL;
  bool has_zone = (*p | 0x20) == 't';
  if (*p && (!read_field(&p, "Tt ", 1, 2, &hour) || !read_field(&p, ":", 1, 2, &minute) || !read_field(&p, ":", 1, 2, &second)))
    return NULL;
  const char *fraction = p;
  p += *p == '.' ? 1 + strspn(p + 1, DIGITS) : 0;
  int shown = (int)(p - fraction);
  while (shown && strchr("0.", fraction[shown - 1]))
    shown--;
  char sign = *p;
  if (has_zone && *p == 'Z')
    p++;
  else if (has_zone && (!read_field(&p, "+-", 2, 2, &zone_hours) || !read_field(&p, ":", 2, 2, &zone_minutes)))
    return NULL;
  if (*p || hour > 23 || minute > 59 || second > 59)
    return NULL;
  const char *zone = zone_hours || zone_minutes ? tree_printf(tree, "%c%02d%02d", sign, zone_hours, zone_minutes) : NULL;
  return tree_printf(tree, "%04d-%02d-%02d %02d:%02d:%02d%.*s %s %s", year, month, day, hour, minute, second, shown, fraction, zone ? zone : "+0000",
                     zone ? zone : "UTC");
}

static const char *resolve(struct tree *tree, const char *text, enum scalar_kind *ret_kind) {
  static const char *const booleans[] = {"true", "True", "TRUE", "false", "False", "FALSE"};
  char plain[100];
  size_t len = 0;
  double real;
  const char *found;
  for (size_t i = 0; i < 6; i++)
    if (strcmp(text, booleans[i]) == 0) {
      *ret_kind = SCALAR_BOOLEAN;
      return booleans[i - i % 3];
    }
  if (!*text || !strchr(DIGITS "+-.", *text) || strlen(text) >= sizeof plain)
    return text;
  if ((found = print_time(tree, text)))
    return found;
  for (const char *p = text; *p; p++)
    if (*p != '_' || *text == '.')
      plain[len++] = *p;
  plain[len] = 0;
  if ((found = print_integer(tree, plain))) {
    *ret_kind = SCALAR_INTEGER;
    return found;
  }
  if (!compose_number(plain, &real))
    return text;
  *ret_kind = SCALAR_REAL;
  return print_real(tree, real);
}

const char *compose_scalar(struct tree *tree, const struct tree_node *text, enum scalar_kind *ret_kind) {
  enum scalar_kind kind = SCALAR_TEXT;
  const char *found = text->plain ? resolve(tree, text->text, &kind) : text->text;
  if (ret_kind)
    *ret_kind = kind;
  return found;
}
