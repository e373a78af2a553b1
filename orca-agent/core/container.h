/* A container as Docker reports it: filled in by docker_parse.c, used by the core. It owns no memory and can be copied. */
#ifndef ORCA_AGENT_CORE_CONTAINER_H
#define ORCA_AGENT_CORE_CONTAINER_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#define AGENT_CONTAINER_ID 65
#define AGENT_NAME_MAX 256
#define AGENT_SIDECAR_MAX 32
#define AGENT_EXPOSED_MAX 16
#define AGENT_EXIT_LOST 255 /* Docker's exit code for a container that was running when the machine went down */

#define AGENT_LABEL_CLUSTER "orca.cluster"
#define AGENT_LABEL_NODE "orca.node"
#define AGENT_LABEL_PROJECT "orca.project"
#define AGENT_LABEL_SERVICE "orca.service"
#define AGENT_LABEL_INSTANCE "orca.instance"
#define AGENT_LABEL_CONTAINER "orca.container" /* of a sidecar: its name */
#define AGENT_LABEL_REVISION "orca.revision"
#define AGENT_LABEL_EPOCH "orca.epoch"
#define AGENT_LABEL_SPEC "orca.spec"
#define AGENT_LABEL_RESTART "orca.restart"     /* always | on-failure | never: the restart policy while no master is reachable */
#define AGENT_LABEL_PARTITION "orca.partition" /* "stop": it may run only while a master answers */
#define AGENT_LABEL_STANDBY "orca.standby"     /* "true": a volume has a standby copy, so it starts only while a master answers */
#define AGENT_LABEL_SECRETS "orca.secrets"     /* which versions it was made with: secret_values.h */
#define AGENT_SECRETS_LABEL_MAX 1024
#define AGENT_LABEL_HEALTH "orca.health" /* the image's HEALTHCHECK, or "port": probes.h */
#define AGENT_HEALTH_MAX 1024
#define AGENT_LABEL_VOLUME "orca.volume" /* of a volume: its source in the spec */
#define AGENT_LABEL_SLOT "orca.slot"     /* likewise: VolumeRecord.slot */
#define AGENT_CONTAINER_VOLUMES 64       /* a container with more counts as having every volume */
#define AGENT_CONTAINER_BINDS 32

enum agent_cstate {
  AGENT_C_UNKNOWN, /* must be inspected first */
  AGENT_C_NONE,
  AGENT_C_CREATED,
  AGENT_C_RUNNING,
  AGENT_C_EXITED,
  AGENT_C_BROKEN, /* dead or partly removed: it can only be removed */
};

/* Checksums of the writable bind mounts of a container. Further ones are compared only by their paths in the spec. */
struct agent_binds {
  struct {
    uint32_t target;
    uint32_t source; /* without symbolic links */
  } list[AGENT_CONTAINER_BINDS];
  size_t count;
};

struct agent_container {
  char id[AGENT_CONTAINER_ID]; /* "" when there is none */
  char name[AGENT_NAME_MAX];   /* without the leading slash */
  bool ours;                   /* carries this cluster's and this node's labels and names an instance */
  char project[64], service[64];
  char sidecar[AGENT_SIDECAR_MAX]; /* its name; "" for the instance's main container */
  uint64_t number, revision, epoch;
  char spec_hash[65];
  uint8_t restart; /* Model__RestartPolicy by its label */
  bool stops_on_partition, has_standby;
  enum agent_cstate state;
  bool paused;          /* Docker reported the state "paused" in the list or inspection */
  bool paused_for_copy; /* the agent paused it to copy a volume; only lists set this field */
  bool host_network;
  char network[AGENT_NAME_MAX];              /* the network it was created on */
  char address[46];                          /* on that network; "" when it has none */
  char address6[46];                         /* likewise, when the network has IPv6 too */
  uint32_t fixed_address;                    /* the one that it gets at every start; 0: Docker chooses */
  char joined[AGENT_CONTAINER_ID];           /* the container whose network name space it shares; "" when it has its own */
  uint32_t volumes[AGENT_CONTAINER_VOLUMES]; /* checksums of the names of its named volumes */
  size_t volume_count;
  struct agent_binds binds;
  bool detailed;                   /* the fields below are set: by inspect, not by a list */
  int64_t started_ns, finished_ns; /* Unix time; 0: never */
  int32_t exit_code;
  bool oom_killed;
  bool interrupted;                    /* it has exited, and Docker does not confirm that it did so by itself */
  uint16_t exposed[AGENT_EXPOSED_MAX]; /* TCP ports of EXPOSE; 0 after the last */
  pid_t pid;
  bool has_stop_grace;
  uint64_t stop_grace_ms;                /* the value that it was created with */
  char secrets[AGENT_SECRETS_LABEL_MAX]; /* its label, unparsed */
  char health[AGENT_HEALTH_MAX];         /* likewise; "" for a container of a version that had no default probes */
};

void agent_container_add_volume(struct agent_container *c, const char *name); /* Docker's name of it */
void agent_binds_add(struct agent_binds *binds, const char *target, const char *resolved_source);

#endif
