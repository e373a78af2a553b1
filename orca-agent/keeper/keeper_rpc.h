/* The connection to this node's keeper (keeper.proto), on ipc://RUN_DIR/agent.sock: sends targets, receives verdicts, runs commands of exec probes,
 * and hands calls about backups to backup_relay.h. Threads: the loop's. */
#ifndef ORCA_AGENT_KEEPER_KEEPER_RPC_H
#define ORCA_AGENT_KEEPER_KEEPER_RPC_H

#include "orca-agent/context.h"
#include "orca-agent/keeper/unchecked.h"
#include "proto/keeper.pb-c.h"

struct keeper_context {
  struct agent_context *agent;
  struct volume_context *volumes;
  struct exec_context *exec;
  struct backup_context *backups;
  struct verdicts *verdicts;
  struct unchecked unchecked;
};

struct keeper_link *keeper_open(struct keeper_context *ctx, struct err *err);
void keeper_close(struct keeper_link *k);
bool keeper_is_connected(const struct keeper_link *k); /* and has asked for its targets */
/* Sends the keeper what has changed in its targets. Call it after the core's state has changed. */
void keeper_flush(struct keeper_link *k);

/* probe_command.c: runs the command in its container and answers the call. of_spec: it is not the image's, so ${secrets.X} and $${ mean something. */
void exec_run(struct keeper_context *ctx, struct bus_call *call, const Keeper__Exec *request, bool of_spec);

#endif
