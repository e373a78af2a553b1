/* The keeper's verdicts, saved in STATE_DIR/agent/verdicts. After a restart of the agent, ready instances stay ready until the keeper reports again.
 *
 * One line each: CONTAINER STARTED_MS STARTED READY. The file can be deleted; without it instances are unready until the keeper reports.
 * Roles and failed checks follow: +CONTAINER STARTED_MS LAST_ABSENCE_MS KEY REASON. The time of the file says how old these are.
 * Threads: the loop's. */
#ifndef ORCA_AGENT_KEEPER_VERDICTS_H
#define ORCA_AGENT_KEEPER_VERDICTS_H

#include "orca-agent/context.h"
#include "proto/keeper.pb-c.h"

/* Converts a verdict to an event for the core; the event borrows its strings. */
struct agent_event verdict_event(const Keeper__Verdict *said);

struct verdicts *verdicts_open(struct agent_context *agent, struct err *err);
void verdicts_close(struct verdicts *v);
/* Passes saved verdicts of newly found containers to the core, and saves changed verdicts. Call it after the core's state has changed. */
void verdicts_restore(struct verdicts *v);
/* The keeper has repeated verdicts of roles or checks. */
void verdicts_confirmed(struct verdicts *v);

#endif
