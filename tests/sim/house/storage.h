/* Services with volumes, what people do with them, and what must hold for their data.
 *
 * The content of a copy is one number, and each write of a container gives it a new one. So the simulation knows which content a volume must have:
 * that of its last write, until a reset, revert or restore that somebody asked for has succeeded. Threads: one. */
#ifndef ORCA_TESTS_SIM_HOUSE_STORAGE_H
#define ORCA_TESTS_SIM_HOUSE_STORAGE_H

#include "tests/sim/house/engine.h"

void storage_begin(void);
void storage_end(void);
void storage_deploy(void); /* all services with volumes */
void storage_act(void);    /* one request, or an accident that only concerns volumes */
void storage_rejoin(void); /* the nodes that were removed */
void storage_repair(void); /* as people do once the faults are over: each lost volume gets a way back */
/* As `orcactl restore-cluster`, while no master's daemons run: an earlier state. false: none was saved. */
bool storage_restore_state(void);
bool storage_must_hold(void); /* as the file restored-state */
void storage_release(void);   /* confirms the plan of the restored cluster */

void storage_changed(const char *key, const uint8_t *value, size_t len); /* in the store; value NULL: deleted */
void storage_started(const struct engine *engine, struct engine_container *container);
void storage_check_removal(const struct engine_volume *copy); /* an agent is about to delete it */

#endif
