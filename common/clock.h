/* The machine's clocks. Code that runs in a loop uses loop_now() instead, which tests can set. Threads: any. */
#ifndef ORCA_COMMON_CLOCK_H
#define ORCA_COMMON_CLOCK_H

#include <stdint.h>
#include <time.h>

static inline int64_t clock_ns(clockid_t clock) {
  struct timespec t;
  clock_gettime(clock, &t);
  return (int64_t)t.tv_sec * 1000000000 + t.tv_nsec;
}

static inline int64_t monotonic_ms(void) {
  return clock_ns(CLOCK_MONOTONIC) / 1000000;
}

#endif
