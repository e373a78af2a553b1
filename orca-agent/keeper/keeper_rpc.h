/* The connection to this node's keeper (keeper.proto), on ipc://RUN_DIR/agent.sock: sends targets, receives verdicts, runs commands of exec probes,
 * and hands calls about backups to backup_relay.h. Threads: the loop's. */
#ifndef ORCA_AGENT_KEEPER_KEEPER_RPC_H
#define ORCA_AGENT_KEEPER_KEEPER_RPC_H

#include "orca-agent/agent.h"
#include "proto/keeper.pb-c.h"

struct keeper_link *keeper_open(struct agent *a, struct err *err);
void keeper_close(struct keeper_link *k);
bool keeper_is_connected(const struct keeper_link *k); /* and has asked for its targets */
/* Sends the keeper what has changed in its targets. Call it after the core's state has changed. */
void keeper_flush(struct keeper_link *k);

/* probe_command.c: runs the command in its container and answers the call. of_spec: it is not the image's, so ${secrets.X} and $${ mean something. */
void exec_run(struct agent *a, struct bus_call *call, const Keeper__Exec *request, bool of_spec);

#endif
