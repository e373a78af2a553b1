/* Lives whose services have members: none runs twice, beside another one, or on another one's volume. checks.c has their budget. Threads: one. */
#ifndef ORCA_TESTS_SIM_HOUSE_MEMBERS_H
#define ORCA_TESTS_SIM_HOUSE_MEMBERS_H

#include "tests/sim/house/engine.h"

void members_begin(void);
void members_changed(const char *key, const uint8_t *value, size_t len); /* as checks_changed() */
/* other: a container of the same service that runs, and that its agent could end. */
void members_check_pair(const struct engine_container *started, const struct engine_container *other);
void members_started(const struct engine_container *container);
/* People replace the members that a dead node has, and those whose volume is lost, as `orcactl status` tells them. Returns a bit for each
 * service with such a member. */
unsigned members_replace_on(const char *node);

#endif
