/* All daemons of a cluster in one process, over a simulated network, store, Docker, disks and time. All that happens follows from the seed. */
#ifndef ORCA_TESTS_SIM_HOUSE_HOUSE_H
#define ORCA_TESTS_SIM_HOUSE_HOUSE_H

#include <stdbool.h>
#include <stdint.h>

struct house_result {
  bool violated;
  char text[512]; /* of the first violation */
  uint64_t steps, writes, starts, requests, faults;
};

/* trace: the history, on stdout. */
void house_run(uint64_t seed, bool trace, struct house_result *ret);

/* ---- for the parts of the simulation ---- */

/* Something that must never be. The simulation ends soon. */
void house_fault(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
void house_say(const char *fmt, ...) __attribute__((format(printf, 1, 2))); /* a line of the trace */
/* Otherwise the machine's agent counts as one of an earlier release, which gets no prefetch requests. */
bool house_reports_feature_level(unsigned machine);
/* A process is being killed: what it does while its memory is freed has never happened. */
bool house_is_crashing(void);

#endif
