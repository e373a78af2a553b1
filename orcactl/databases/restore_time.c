#include "orcactl/databases/restore_time.h"

#include <stdio.h>
#include <string.h>

#include "common/spec/spec_units.h"

#define WANTED "expected a time such as \"2026-03-01 14:30:00Z\", a duration such as 10m, or latest"

static int print(time_t when, const char *fraction, size_t fraction_len, time_t now, char out[RESTORE_TIME_TEXT], struct err *err) {
  struct tm tm;
  char date[32];
  if (when < 0 || !gmtime_r(&when, &tm) || !strftime(date, sizeof date, "%F %T", &tm))
    return err_set(err, ERR_INVALID, WANTED);
  if (when > now)
    return err_set(err, ERR_INVALID, "%s UTC is in the future", date);
  snprintf(out, RESTORE_TIME_TEXT, "%.19s%.*s+00", date, (int)(fraction_len < 7 ? fraction_len : 7), fraction);
  return 0;
}

int restore_time_parse(const char *text, time_t now, char out[RESTORE_TIME_TEXT], struct err *err) {
  struct tm tm = {0};
  uint64_t ms;
  if (text && strcmp(text, "latest") == 0) {
    snprintf(out, RESTORE_TIME_TEXT, "latest");
    return 0;
  }
  if (text && strpbrk(text, "smhd") && spec_parse_duration(text, &ms, NULL) == 0)
    return print(now - (time_t)(ms / 1000), "", 0, now, out, err);
  const char *at = text ? strptime(text, "%Y-%m-%d", &tm) : NULL;
  at = at && (*at == 'T' || *at == ' ') ? strptime(at + 1, "%H:%M:%S", &tm) : NULL;
  if (!at)
    return err_set(err, ERR_INVALID, WANTED);
  const char *fraction = at;
  size_t digits = *at == '.' ? strspn(at + 1, "0123456789") : 0, fraction_len = digits ? digits + 1 : 0;
  at += fraction_len + strspn(at + fraction_len, " ");
  if (!*at)
    return err_set(err, ERR_INVALID, "the time zone is missing: add Z for UTC, or an offset such as +02:00");
  const char *end = strcmp(at, "UTC") == 0 ? at + 3 : strptime(at, "%z", &tm);
  long offset = tm.tm_gmtoff;
  int day = tm.tm_mday;
  time_t when = timegm(&tm);
  if (!end || *end || tm.tm_mday != day)
    return err_set(err, ERR_INVALID, WANTED);
  return print(when - offset, fraction, fraction_len, now, out, err);
}
