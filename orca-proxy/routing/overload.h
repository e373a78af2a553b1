/* Finds how many requests an instance can work on at once, from the time until its answers begin.
 *
 * As in CoDel, the least delay of a window counts: when even the fastest answer took much longer than one does without load, requests queue up in the
 * instance. Then the limit of outstanding requests is lowered by a fifth; it grows again while answers are fast. The delay without load is that of
 * windows with at most two requests at a time, and never more than the fastest answer. An instance that has stopped answering has a limit, too.
 * Threads: pure functions; each worker has its own state. */
#ifndef ORCA_PROXY_OVERLOAD_H
#define ORCA_PROXY_OVERLOAD_H

#include <stdbool.h>
#include <stdint.h>

#define OVERLOAD_WINDOW_MS 100
#define OVERLOAD_ANSWERS 8       /* a window has at least so many */
#define OVERLOAD_DELAY_US 20000u /* beyond twice the delay without load: overloaded */
#define OVERLOAD_SILENCE_MS 1000 /* without an answer: no more requests than OVERLOAD_SILENT, or twice the usual number */
#define OVERLOAD_SILENT 16u

struct overload {
  uint32_t limit;             /* 0: none was found */
  uint32_t most, most_before; /* outstanding requests in this window, and in the one before */
  uint32_t answers, calm;     /* answers in this window; windows in a row that did not reach half of the limit */
  uint32_t least_us, base_us; /* in this window; without load (0: not known) */
  int64_t ends_ms, answered_ms;
};

bool overload_full(const struct overload *o, uint32_t outstanding, int64_t now_ms);
/* An answer began `us` after its request was sent. outstanding: with this one. */
void overload_answered(struct overload *o, uint32_t outstanding, uint64_t us, int64_t now_ms);

#endif
