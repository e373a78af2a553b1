/* A circuit breaker: after too many errors, requests are refused for a while, then one tries again. Counts the last ten to twenty seconds.
 * Threads: pure functions; each worker has its own state. Times are monotonic milliseconds. */
#ifndef ORCA_PROXY_BREAKER_H
#define ORCA_PROXY_BREAKER_H

#include <stdbool.h>
#include <stdint.h>

#define BREAKER_WINDOW_MS 10000
#define BREAKER_REQUESTS_MIN 20

struct breaker_rule {
  uint32_t errors_percent; /* 0: none */
  uint32_t open_ms;
};

struct breaker {
  int64_t open_until, window_began;
  bool trying;                     /* one request is on its way after an open time */
  uint32_t requests[2], errors[2]; /* in this window and the one before */
};

/* Returns 0, or the seconds after which a request may try again. */
uint32_t breaker_refuses(struct breaker *b, const struct breaker_rule *rule, int64_t now);
void breaker_answered(struct breaker *b, const struct breaker_rule *rule, bool error, int64_t now);

#endif
