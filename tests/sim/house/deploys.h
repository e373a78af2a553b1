/* The records of deploys in every life, and lives in which services exchange domains: each deploy has all services, moves some domains among them,
 * adds and removes some, and may be atomic. Revisions fail and masters' daemons die, but no instance of a good revision does, so a domain that is
 * without an endpoint is so because of a deploy. Threads: one. */
#ifndef ORCA_TESTS_SIM_HOUSE_DEPLOYS_H
#define ORCA_TESTS_SIM_HOUSE_DEPLOYS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

void deploys_begin(bool exchanges);
void deploys_changed(const char *key, const uint8_t *value, size_t len); /* as checks_changed() */
void deploys_step(void);
/* Faults have stopped long ago: every record has ended. */
void deploys_settled(void);

/* ---- only in lives with exchanges ---- */

/* with_faults: then no revision crashes after it was ready. While no master hears its agent, the scheduler would take it for ready all the time. */
void deploys_act(bool with_faults);
void deploys_disturb(void);
void deploys_repair(void); /* a deploy with good revisions; also the first one */

#endif
