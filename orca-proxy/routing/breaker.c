#include "orca-proxy/routing/breaker.h"

uint32_t breaker_refuses(struct breaker *b, const struct breaker_rule *rule, int64_t now) {
  if (!b->open_until)
    return 0;
  if (now < b->open_until)
    return (uint32_t)((b->open_until - now + 999) / 1000);
  b->trying = true;
  b->open_until = now + rule->open_ms; /* if it never ends, another one tries then */
  return 0;
}

static void forget_old(struct breaker *b, int64_t now) {
  if (now - b->window_began < BREAKER_WINDOW_MS)
    return;
  bool recent = now - b->window_began < 2 * BREAKER_WINDOW_MS;
  b->requests[1] = recent ? b->requests[0] : 0;
  b->errors[1] = recent ? b->errors[0] : 0;
  b->requests[0] = b->errors[0] = 0;
  b->window_began = now;
}

void breaker_answered(struct breaker *b, const struct breaker_rule *rule, bool error, int64_t now) {
  if (b->trying) {
    *b = (struct breaker){.window_began = now, .open_until = error ? now + rule->open_ms : 0};
    return;
  }
  if (b->open_until) /* it was sent before the breaker opened */
    return;
  forget_old(b, now);
  b->requests[0]++;
  b->errors[0] += error;
  uint32_t requests = b->requests[0] + b->requests[1], errors = b->errors[0] + b->errors[1];
  if (requests >= BREAKER_REQUESTS_MIN && (uint64_t)errors * 100 >= (uint64_t)requests * rule->errors_percent)
    *b = (struct breaker){.window_began = now, .open_until = now + rule->open_ms};
}
