/* Between the files of the simulated agent. */
#ifndef ORCA_TESTS_SIM_HOUSE_AGENT_VOLUMES_H
#define ORCA_TESTS_SIM_HOUSE_AGENT_VOLUMES_H

#include "orca-agent/agent.h"
#include "tests/sim/house/engine.h"

struct engine *engine_of(const struct agent_context *agent);
/* Its process ends. */
void volume_calls_drop(const struct volume_context *ctx);
void backup_steps_drop(const struct backup_context *ctx);

#endif
