#include "orca-apiserver/controllers/scaling/scale_schedule.h"

#include "common/bus/pb.h"
#include "common/cron/cron.h"
#include "common/cron/zone.h"

#define HOUR INT64_C(3600)
#define TICKS_MAX 4000 /* of one entry that are looked at: those of an hour, each second */

/* The last tick at or before `now`, in seconds; 0: none in the last 35 days. */
static int64_t last_tick(const struct cron *cron, struct zone *zone, int64_t now) {
  static const int64_t spans[] = {HOUR, 24 * HOUR, 8 * 24 * HOUR, 35 * 24 * HOUR};
  for (size_t i = 0; i < sizeof spans / sizeof *spans; i++) {
    int64_t last = 0, at = now - spans[i], next;
    for (int n = 0; n < TICKS_MAX && cron_next(cron, at, zone_offset, zone, &next) && next <= now; n++)
      last = at = next;
    if (last)
      return last;
  }
  return 0;
}

uint32_t scale_schedule_min(const Model__ScaleRules *rules, int64_t now_ms, int64_t *ret_until) {
  uint32_t min = PB_GET(rules, min, 1);
  int64_t now = now_ms / 1000, newest = 0, until = INT64_MAX / 1000;
  struct err err;
  struct zone *zone = rules->n_schedule && *PB_STR(rules->tz) ? zone_load(rules->tz, &err) : NULL;
  for (size_t i = 0; i < rules->n_schedule; i++) {
    struct cron cron;
    int64_t next;
    if (cron_parse(PB_STR(rules->schedule[i]->cron), &cron, &err) < 0)
      continue; /* refused when it was deployed */
    int64_t last = last_tick(&cron, zone, now);
    if (last > newest) {
      newest = last;
      min = PB_GET(rules->schedule[i], min, min);
    }
    if (cron_next(&cron, now, zone_offset, zone, &next) && next < until)
      until = next;
  }
  zone_free(zone);
  *ret_until = until * 1000;
  return min;
}
