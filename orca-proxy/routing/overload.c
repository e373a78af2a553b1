#include "orca-proxy/routing/overload.h"

#define CALM_WINDOWS 50 /* without half of the limit in use: it is dropped */

bool overload_full(const struct overload *o, uint32_t outstanding, int64_t now_ms) {
  if (o->limit && outstanding >= o->limit)
    return true;
  uint32_t usual = o->most > o->most_before ? o->most : o->most_before;
  return o->answered_ms && now_ms - o->answered_ms > OVERLOAD_SILENCE_MS + (int64_t)o->base_us * 8 / 1000 && outstanding >= OVERLOAD_SILENT &&
         outstanding >= 2 * usual;
}

static void learn_base(struct overload *o) {
  if (!o->base_us || o->least_us < o->base_us)
    o->base_us = o->least_us ? o->least_us : 1;
  else if (o->most <= 2)
    o->base_us += (o->least_us - o->base_us + 7) / 8;
}

static void adjust_limit(struct overload *o) {
  if (o->base_us && o->least_us > 2 * (uint64_t)o->base_us + OVERLOAD_DELAY_US) {
    uint32_t from = o->limit && o->limit < o->most ? o->limit : o->most;
    o->limit = from * 4 / 5 ? from * 4 / 5 : 1;
    o->calm = 0;
  } else if (o->limit && o->most >= o->limit) {
    o->limit += 1 + o->limit / 16;
    o->calm = 0;
  } else if (o->limit && o->most <= o->limit / 2 && ++o->calm >= CALM_WINDOWS) {
    o->limit = 0;
  }
}

void overload_answered(struct overload *o, uint32_t outstanding, uint64_t us, int64_t now_ms) {
  uint32_t delay = us < UINT32_MAX / 4 ? (uint32_t)us : UINT32_MAX / 4;
  if (!o->answers || delay < o->least_us)
    o->least_us = delay;
  if (outstanding > o->most)
    o->most = outstanding;
  o->answers++;
  o->answered_ms = now_ms;
  if (now_ms < o->ends_ms || o->answers < OVERLOAD_ANSWERS)
    return;
  adjust_limit(o);
  learn_base(o);
  o->ends_ms = now_ms + OVERLOAD_WINDOW_MS;
  o->most_before = o->most;
  o->most = o->answers = 0;
}
