/* The agent's subsystems, and the only place that links them to each other. subsystems.c has one table line for each. Threads: the loop's. */
#ifndef ORCA_AGENT_SUBSYSTEMS_H
#define ORCA_AGENT_SUBSYSTEMS_H

#include "orca-agent/backup/backup_context.h"
#include "orca-agent/builds/build_context.h"
#include "orca-agent/containers/container_context.h"
#include "orca-agent/exec/exec_context.h"
#include "orca-agent/gateway/gateway_rpc.h"
#include "orca-agent/images/image_fetch.h"
#include "orca-agent/images/image_prefetch.h"
#include "orca-agent/keeper/keeper_rpc.h"
#include "orca-agent/pushes/layer_upload.h"
#include "orca-agent/snapshots/sandbox_guard.h"
#include "orca-agent/snapshots/snapshot.h"
#include "orca-agent/volumes/volume_context.h"

struct subsystems {
  struct agent_context *agent;
  const struct gateway_ops *gateway_ops; /* they get agent->host */
  size_t opened;                         /* lines of the table, including one that has failed */
  bool uses_docker;

  struct usage *usage;
  struct node_checks *checks;
  struct packages *packages;
  struct trash *trash;

  struct keeper_context keeper_context;
  struct keeper_link *keeper;

  struct gossip *gossip;
  struct addresses *addresses;
  struct wireguard *wireguard;
  struct network *network;
  struct egress *egress;
  struct docker_chains *docker_chains;
  struct hairpin *hairpin;
  struct balancer *balancer;

  struct gateway *gateway;
  struct cleaner *cleaner;

  struct log_streams *logs;
  struct log_tail *log_tail;
  struct log_history *log_history;
  struct log_files *log_files;
  struct forwarder *forwarder;

  struct exec_context exec;
  struct exec_sessions *exec_sessions;

  struct volume_context volumes;
  struct snapshot_context snapshots;
  struct sandbox_guard *sandbox_guard;
  struct backup_context backups;
  struct fetch_context fetches;
  struct prefetch_context prefetches;
  struct upload_context uploads;
  struct build_context builds;
  struct container_context containers;
};

/* Links the contexts to each other, without any I/O. */
void subsystems_init(struct subsystems *all, struct agent_context *agent, const struct gateway_ops *gateway_ops);
int subsystems_open(struct subsystems *all, struct err *err);

/* The status of an instance has changed. */
void subsystems_changed(struct subsystems *all);
/* Call it at the end of each round of the loop. */
void subsystems_end_round(struct subsystems *all);

/* The three steps of the shutdown, each in the reverse order of the table. */
void subsystems_stop(struct subsystems *all);    /* before Docker's calls end */
void subsystems_close(struct subsystems *all);   /* before the bus is freed */
void subsystems_release(struct subsystems *all); /* no callback can follow */

#endif
