/* Finds the time from which on a search returns its newest `limit` lines. Threads: one owner. */
#ifndef ORCA_COMMON_LOGS_NEWEST_TIMES_H
#define ORCA_COMMON_LOGS_NEWEST_TIMES_H

#include <stddef.h>
#include <stdint.h>

struct newest_times { /* the owner sets `limit`, zeroes the rest and frees `times` */
  size_t limit;
  int64_t *times;
  size_t count, capacity;
};

void newest_times_add(struct newest_times *newest, int64_t ns);
/* Reduces `times` to the newest limit + 1. Returns the time of the oldest line within the limit, or 0 if the limit excludes no line. */
int64_t newest_times_cutoff(struct newest_times *newest);

#endif
