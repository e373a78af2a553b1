/* Advances one entry of commands.toml; state/commands/command_runs.h has the transitions. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_CONTROLLERS_COMMANDS_COMMAND_STEP_H
#define ORCA_APISERVER_CONTROLLERS_COMMANDS_COMMAND_STEP_H

#include "orca-apiserver/state/commands/command_runs.h"
#include "orca-apiserver/state/record_writer.h"

#define COMMAND_NODE_WAIT_MS (INT64_C(300) * 1000) /* a reboot waits this long for all nodes to be ready */

/* Adds the changed record to txn, together with the action itself, so that a new leader neither repeats nor misses it. Adds nothing while the entry
 * waits. The record must be open. */
void command_step(struct record_writer *writer, const Model__CommandRun *stored, int64_t now_ms, struct storec_txn *txn);

#endif
