/* The agent's core: decides which actions make this node's containers match the instances assigned to it.
 *
 * Pure: agent_core_step() takes one event and the time, changes the state and appends actions; agent.c carries them out and reports the result of
 * each with an event that has the same `op`. No I/O, clock, threads or globals. A result may be late, lost, duplicated or wrong, so each decision
 * starts from the last state that Docker reported, and an instance has at most one action in flight. A container's name is derived from its instance,
 * so Docker itself refuses a second one.
 *
 *   what Docker has     wanted: run                                          wanted: stop, or nothing
 *   UNKNOWN             inspect                                              inspect
 *   NONE                image, network, prepare, create                      gone
 *   CREATED             start (remove when it is not the wanted epoch)       remove
 *                       (replace it if an earlier start could repeat a run)
 *   RUNNING             leave (stop when not the wanted epoch, not live)     stop; kill when that hangs
 *   EXITED              start as the restart policy and the backoff say      remove
 *                       (a job's container is kept: its exit is the result)
 *   BROKEN              remove                                               remove
 *
 * The container of an attached one-off starts once a client has attached to it, and is stopped when that client is gone.
 *
 * Ownership: events are borrowed for the step; actions hold copies. */
#ifndef ORCA_AGENT_CORE_CORE_H
#define ORCA_AGENT_CORE_CORE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/err.h"
#include "common/overlay/overlay.h"
#include "common/spec/ids.h"
#include "common/spec/volume_record.h"
#include "orca-agent/core/backoff.h"
#include "orca-agent/core/container.h"
#include "proto/model.pb-c.h"
#include "proto/node.pb-c.h"

#define AGENT_IMAGE_MAX 512
#define AGENT_COMPARE_EVERY INT64_C(30000000000)
#define AGENT_MAX_INSTANCES 10000u
#define AGENT_PARTITION_STOP INT64_C(10000000000) /* ns; the scheduler replaces such an instance later (NODE_LOSS_STOPPED_MS) */
#define AGENT_VOLUMES_WAIT INT64_C(10000000000)   /* ns that a container with volumes waits for a master after the agent's start */

struct agent_now {
  int64_t mono_ns, wall_ms;
};

enum agent_want {
  AGENT_WANT_KEEP, /* found by its labels before a master has sent assignments: keep it, restart it when it crashes */
  AGENT_WANT_RUN,
  AGENT_WANT_STOP, /* stop, remove, report it, keep the entry */
  AGENT_WANT_NONE, /* not assigned: stop, remove, delete the entry */
};

enum agent_op {
  AGENT_OP_NONE,
  AGENT_OP_PREPARE, /* volumes, files, host paths */
  AGENT_OP_CREATE,
  AGENT_OP_START,
  AGENT_OP_INSPECT,
  AGENT_OP_STOP,
  AGENT_OP_KILL,
  AGENT_OP_REMOVE,
};

struct agent_verdict {
  bool known, started, ready;
  char reason[160];
};

/* A role or a check of the running container (roles.h). */
struct agent_named {
  char key[65]; /* "#ROLE" or "?CHECK" */
  bool known, passes;
  int64_t last_absence_ms; /* of the target that the verdict is about */
  int64_t confirmed_at;    /* mono; without a verdict: since when one is expected */
  char reason[256];
  bool stale;    /* the verdict was not repeated in time */
  bool outdated; /* a role that was probed before the node's last absence */
  bool listed;   /* in the reported status: a role that it has, a check that fails */
};

struct agent_instance {
  char id[INSTANCE_ID_MAX];
  char project[64], service[64];
  uint64_t number;
  char sidecar[AGENT_SIDECAR_MAX]; /* "": the instance itself. Sidecars (core_sidecar.c) follow their instance in the list */
  enum agent_want want;
  Node__Assignment *assigned; /* NULL with KEEP and NONE */
  struct agent_container c;   /* the last known state */

  enum agent_op op; /* in flight */
  uint64_t op_id;
  bool died_during_start; /* a die event arrived while op START was in flight */
  bool reassigned;        /* the assignment changed while op was in flight */
  bool operation_failed;  /* the last inspect, start or removal: it is inspected again later */
  bool name_taken;        /* the container's name was in use; the next inspect shows by which container */
  uint64_t changed_seq;   /* step number of the last change of c or op: older lists are ignored */
  bool queued;            /* waits until a create or start may run */
  uint64_t queued_at;

  uint32_t fixed_address;   /* of its containers in the private network; 0: none */
  bool fixed_address_taken; /* by a container that is not an instance's */

  char attached_to[AGENT_CONTAINER_ID]; /* of an attached one-off: the container whose streams a client has; "": none */

  struct agent_binds prepared_binds; /* of the last AGENT_OP_PREPARE; they count until Docker reports the container's */

  const char *sandbox_stop; /* static; why it is killed and never started again, or NULL */
  bool may_have_run;        /* its container may have been started; a sandbox does not replace such a container */

  bool past_restored; /* the status reported by an earlier process was restored, or there was none */
  bool checked;       /* the assigned spec is valid */
  bool prepared, recreate, gone;
  bool no_start_sent;      /* this process requested the container, and has not requested its start yet */
  bool restart_timed_out;  /* Docker may still restart the container; reset by its next exit */
  bool sidecars_ran;       /* all its sidecars have run at one time since its container started */
  unsigned failed_exits;   /* number of consecutive nonzero exit codes */
  bool crash_looping;      /* of a sidecar: it has failed repeatedly, and has not run stably since */
  bool rejoins;            /* of a sidecar: restarted since its instance's container was, whose network it had */
  bool failed_by_itself;   /* its last run has exited with an error, without having been stopped */
  bool completed;          /* its last run has ended by itself with 0, and its restart policy leaves it so */
  bool ran;                /* of a job: its container was started, which happens only once */
  int64_t exit_handled_ns; /* Docker's time of the last exit that was handled */
  uint64_t seen_seq;       /* step of the last list that contained it */
  uint64_t assigned_seq;   /* step of the last desired state that contained it */
  bool restart_wanted;     /* its liveness probe failed, or it has lost its network */
  bool forced_restart;     /* the agent stopped it for a restart: start it again whatever the exit code */
  char restart_reason[200];
  struct agent_backoff crash, failure;
  int64_t next_try;    /* mono; 0: at once */
  bool delay_restored; /* next_try is an earlier process's: this one may inspect the container before that */
  int64_t run_since;   /* mono */
  unsigned stop_tries, address_tries;
  unsigned pause_reports; /* consecutive reports by Docker of a pause outside orca, up to AGENT_PAUSE_REPORTS */
  uint32_t restarts;
  int32_t last_exit; /* exit code of the last exit */
  bool last_oom;
  int64_t log_tail_ns; /* time of the exit whose last log lines are being read; 0: none. The container is not removed meanwhile */
  char *last_lines;
  size_t last_lines_len;
  int64_t ended_ms;
  char ended_by[200];
  struct agent_verdict verdict; /* of the running container */
  struct agent_named *named;
  size_t named_count;
  int64_t named_run;      /* started_ns of the run that they are about */
  int64_t roles_since_ms; /* when it last got or lost the role with its service's name */

  Model__Phase phase; /* the reported status: this and the following fields */
  bool ready, started;
  char reason[256];
  int64_t since_ms, ready_since_ms, next_try_ms;
  char progress[64];
  uint64_t status_seq; /* increases with every change of the reported status */
};

enum agent_image_state { AGENT_IMAGE_NEW, AGENT_IMAGE_INSPECTING, AGENT_IMAGE_PULLING, AGENT_IMAGE_READY, AGENT_IMAGE_FAILED };

struct agent_image { /* of one revision, or of one sidecar of it */
  char project[64], service[64], sidecar[AGENT_SIDECAR_MAX];
  uint64_t revision;
  int64_t created_ms; /* of the revision; with the hash it tells the revision from one of a deleted service with the same number */
  char spec_hash[65];
  char ref[AGENT_IMAGE_MAX]; /* the image to find: from the spec, or from the revision's status */
  bool given;                /* ref is the revision's resolved image */
  bool implicit;             /* the pull follows from the tag or a redeploy, not from the spec: a local build may be used if it fails */
  bool pulled;               /* the pull is done, or has failed and `fallback` is set */
  bool fallback;
  bool by_id; /* NAME@DIGEST was not found: try the digest as an image id */
  Model__PullPolicy policy;
  enum agent_image_state state;
  uint64_t op_id;
  char run[AGENT_IMAGE_MAX];     /* what containers are created from */
  char health[AGENT_HEALTH_MAX]; /* AGENT_LABEL_HEALTH of its containers */
  bool generated;                /* it has APPLICATION_LABEL */
  bool takes_script;             /* its entrypoint is that of Nixpacks */
  char progress[64], error[256];
  struct agent_backoff failure;
  int64_t next_try;
  Node__Assignment *prefetch; /* owned; NULL unless an AGENT_EV_PREFETCH waits for it. Instances do not share such an entry */
  uint64_t prefetch_op;       /* of that event */
};

enum agent_network_state { AGENT_NETWORK_NEW, AGENT_NETWORK_CREATING, AGENT_NETWORK_READY, AGENT_NETWORK_FAILED, AGENT_NETWORK_REMOVING };

struct agent_network {
  char name[AGENT_NAME_MAX];
  char project[64];
  bool ours; /* created by this node's agent, which may remove it */
  bool v6;   /* has IPv6 addresses, too */
  enum agent_network_state state;
  uint64_t op_id;
  char error[256];
  struct agent_backoff failure;
  int64_t next_try;
};

/* The private network of all nodes as this node has it. Without it (subnet.prefix 0) Docker chooses the subnets of networks. */
struct agent_overlay {
  struct overlay_range subnet;
  uint32_t node;                /* this node's index */
  unsigned mtu;                 /* of containers' interfaces */
  bool v6;                      /* containers have IPv6 addresses, too */
  bool pending;                 /* it is being set up for the first time, and has no subnet yet */
  const Node__Overlay *message; /* has the indexes of networks; borrowed until the next AGENT_EV_OVERLAY */
  char error[256];              /* why there is none although the masters want one; "" otherwise */
};

enum agent_docker_state { AGENT_DOCKER_DOWN, AGENT_DOCKER_LISTING, AGENT_DOCKER_UP };

struct agent_core {
  char node[64], cluster_id[80], cluster8[16];
  char address[64];    /* the node's address, for containers on the host's network; set by agent.c */
  char wasm_image[64]; /* in which WebAssembly modules run; set by agent.c */
  unsigned slots;      /* maximum number of simultaneous creates and starts */
  unsigned busy_slots;
  struct agent_instance **instances; /* sorted by id */
  size_t count, size;
  struct agent_image **images;
  size_t image_count, image_size;
  struct agent_network **networks;
  size_t network_count, network_size;
  struct agent_overlay overlay;
  Model__ClusterSpec *cluster; /* NULL until received: nothing that needs permission is allowed */
  bool have_desired;           /* a complete desired state has been received */
  uint64_t full_since;         /* step of the last full desired state's first part */
  uint64_t desired_version;
  enum agent_docker_state docker;
  bool ever_listed; /* a list of containers has been received since the start */
  char docker_error[256];
  uint64_t seq, next_op, status_seq, list_op, list_seq;
  int64_t compare_at, first_list_ns;
  uint64_t roles_seq; /* increases when an instance gets or loses a role */
  int64_t stale_at;   /* when the next verdict of a role or a check becomes stale; 0: never */
  int64_t cut_off_at; /* when instances with on_partition = "stop" end, since no master has answered; 0: one is connected */
  bool cut_off;       /* they have ended */
  bool counted;       /* a master has stored a report since then: the scheduler knows that this node runs, and they may start */
};

/* ---- events ---- */

enum agent_event_kind {
  AGENT_EV_DOCKER_UP,
  AGENT_EV_DOCKER_DOWN,     /* text: why */
  AGENT_EV_LISTED,          /* op, code, containers; networks */
  AGENT_EV_DESIRED,         /* desired */
  AGENT_EV_OVERLAY,         /* overlay: what this node has set up */
  AGENT_EV_DONE,            /* op of an instance: code, http, text; container (inspect), text = id (create), binds (prepare) */
  AGENT_EV_CONTAINER,       /* an event of Docker: what, container_id, time_ns, exit_code */
  AGENT_EV_IMAGE_INSPECTED, /* op, code; image_id, image_digest */
  AGENT_EV_IMAGE_PULLED,    /* op, code, text */
  AGENT_EV_IMAGE_PROGRESS,  /* op, text */
  AGENT_EV_PREFETCH,        /* op, chosen by the sender; assignment: get its image, in one attempt → AGENT_ACT_PREFETCHED */
  AGENT_EV_NETWORK_DONE,    /* op, code, text; ours */
  AGENT_EV_LOG_TAIL,        /* instance, time_ns, text, text_len */
  AGENT_EV_VERDICT,         /* instance, container_id, started_ms, verdict, live */
  AGENT_EV_NAMED_VERDICT,   /* instance: the key of its target; container_id, started_ms, named; restored */
  AGENT_EV_MASTERS,         /* live: a master is connected; else time_ns: none is, since then (mono) */
  AGENT_EV_REPORTED,        /* a master has stored a report */
  AGENT_EV_ATTACHED,        /* instance, container_id: a client has attached to it; "": the client is gone */
  AGENT_EV_STOP_SANDBOXES,  /* text: why; must be static */
  AGENT_EV_TICK,
};

enum agent_container_event { AGENT_CE_START, AGENT_CE_DIE, AGENT_CE_OOM, AGENT_CE_DESTROY, AGENT_CE_PAUSE, AGENT_CE_UNPAUSE };

struct agent_found_network {
  char name[AGENT_NAME_MAX], project[64];
  bool ours, v6;
  char id[AGENT_CONTAINER_ID]; /* needed to remove it: Docker allows several networks of one name */
  int64_t created_ns;
};

struct agent_event {
  enum agent_event_kind kind;
  uint64_t op;
  enum err_code code; /* ERR_NONE: success */
  const char *text;
  size_t text_len; /* of LOG_TAIL */
  const struct agent_container *containers;
  size_t container_count;
  const struct agent_binds *binds; /* may be NULL */
  const struct agent_found_network *networks;
  size_t network_count;
  const Node__DesiredState *desired;
  const Node__Assignment *assignment;
  const struct agent_overlay *overlay;
  enum agent_container_event what;
  const char *container_id;
  int64_t time_ns;
  int32_t exit_code;
  const char *image_id, *image_digest; /* "sha256:…"; "NAME@sha256:…" or NULL for a local image */
  bool image_was_pulled;               /* by this node, at any time */
  bool image_generated;                /* it has APPLICATION_LABEL */
  bool image_takes_script;             /* its entrypoint is that of Nixpacks */
  const char *image_health;            /* AGENT_LABEL_HEALTH of its containers */
  bool ours;
  const char *instance;
  int64_t started_ms; /* 0: unknown */
  struct agent_verdict verdict;
  bool live;
  struct {
    bool passes;
    int64_t last_absence_ms, age_ns; /* the reason is `text` */
  } named;
  bool restored; /* from an earlier process: it is no news */
};

/* ---- actions ---- */

enum agent_action_kind {
  AGENT_ACT_LIST,           /* containers and networks → LISTED */
  AGENT_ACT_INSTANCE,       /* op_kind on instance; container: its id, or its name when the id is not known → DONE */
  AGENT_ACT_IMAGE_INSPECT,  /* name → IMAGE_INSPECTED */
  AGENT_ACT_IMAGE_PULL,     /* name → IMAGE_PROGRESS…, IMAGE_PULLED */
  AGENT_ACT_NETWORK_CREATE, /* name, project → NETWORK_DONE */
  AGENT_ACT_NETWORK_REMOVE, /* name → NETWORK_DONE */
  AGENT_ACT_REMOVE_STRAY,   /* container: a second container of an instance; no answer */
  AGENT_ACT_RESOLVED,       /* project, service, container = sidecar, number = revision, name = image, text = pull error: report it */
  AGENT_ACT_PREFETCHED,     /* op of the AGENT_EV_PREFETCH; text: why it failed, or "" */
  AGENT_ACT_GONE,           /* instance: it is removed; report it to the masters, delete its files */
  AGENT_ACT_LOG_TAIL,       /* instance, container; number: when it ended, ns → LOG_TAIL */
  AGENT_ACT_EVENT,          /* for the history: name = kind, text, severity, instance */
};

struct agent_action {
  enum agent_action_kind kind;
  enum agent_op op_kind;
  uint64_t op;
  char instance[INSTANCE_ID_MAX];
  char container[AGENT_NAME_MAX];
  char name[AGENT_IMAGE_MAX];
  char project[64], service[64];
  uint64_t number;
  int64_t created_ms; /* RESOLVED: of the revision */
  char text[256];
  const char *severity; /* static */
  uint64_t grace_ms;    /* STOP */
  bool only_unstarted;  /* REMOVE: fail with ERR_CONFLICT if the container has started */
  int64_t started_ns;   /* with only_unstarted: the start of a run that has ended, and does not count; 0: none */
};

struct agent_actions {
  struct agent_action *list;
  size_t count, size;
  bool failed; /* there were too many: actions are missing; the next comparison creates them again */
};
void agent_actions_fini(struct agent_actions *actions);

/* ---- the core ---- */

int agent_core_init(struct agent_core *core, const char *node, const char *cluster_id, unsigned slots, struct err *err);
void agent_core_fini(struct agent_core *core);
void agent_core_step(struct agent_core *core, const struct agent_event *ev, struct agent_now now, struct agent_actions *out);
/* Returns the monotonic time at which to send AGENT_EV_TICK; INT64_MAX: never. */
int64_t agent_core_next(const struct agent_core *core);

struct agent_instance *agent_core_find(const struct agent_core *core, const char *id);
/* The instance that a sidecar belongs to; NULL: it is not known (any more). */
struct agent_instance *agent_core_instance_of(const struct agent_core *core, const struct agent_instance *sidecar);
/* Iterates over the sidecars of an instance: *at is 0 at first. NULL: there are no more. */
struct agent_instance *agent_core_next_sidecar(const struct agent_core *core, const struct agent_instance *i, size_t *at);
/* "shop/api.3", or "shop/api.3/exporter" for a sidecar. */
void agent_instance_id(char out[INSTANCE_ID_MAX], const char *project, const char *service, uint64_t number, const char *sidecar);
struct agent_instance *agent_core_find_container(const struct agent_core *core, const char *container_id);
const struct agent_image *agent_core_image(const struct agent_core *core, const struct agent_instance *i);
/* Returns whether all containers of this node have been inspected: before that a report would be wrong. */
bool agent_core_all_inspected(const struct agent_core *core);

/* Returns whether the image may have been built on this machine: it has no digest from a registry ("NAME@sha256:…", or NULL). */
bool agent_image_may_be_local(const char *id, const char *digest);

/* Returns the assigned spec, borrowed; NULL when there is none. */
const Model__ServiceSpec *agent_instance_spec(const struct agent_instance *i);
/* The revision in the containers' label. A routing change does not alter it. */
uint64_t agent_container_revision(const Node__Assignment *assigned);
/* Returns the restart policy of the assigned spec, or without one that of the container's label. Always "never" for a job. */
Model__RestartPolicy agent_instance_restart(const struct agent_instance *i);
bool agent_instance_runs_once(const struct agent_instance *i); /* see run_once in [service.compose] */
/* Returns whether an exit with an error must be told from an interruption, because `run_once` and `retries` treat them differently. */
bool agent_instance_checks_failures(const struct agent_instance *i);
/* Returns whether it has ended with 0 only because Docker, the machine or the agent stopped it. */
bool agent_instance_was_interrupted(const struct agent_instance *i);
bool agent_instance_is_job(const struct agent_instance *i);
/* Returns whether Docker has confirmed that the container was paused outside orca. */
bool agent_instance_is_paused(const struct agent_instance *i);
#define AGENT_UNPAUSE_REMEDY "run `docker unpause %.12s` on %s" /* container ID, node */
/* Returns a creation time by a master's clock, for comparison with Service.created_ms; 0 if the instance is NULL or was never assigned. */
int64_t agent_instance_created_ms(const struct agent_instance *i);
/* Returns NULL unless the instance is a one-off container of a service or job. Borrowed. */
const Model__OneOff *agent_instance_one_off(const struct agent_instance *i);
/* Returns whether its container may run only while a client is attached. Such a container has no log. */
bool agent_instance_needs_client(const struct agent_instance *i);
/* Returns whether it may run only while a master answers: on_partition = "stop". */
bool agent_instance_stops_on_partition(const struct agent_instance *i);
/* Returns a secret that the spec refers to and that is not set; NULL: none is missing. */
const Model__SecretVersion *agent_instance_missing_secret(const struct agent_instance *i);
/* The image that the spec names, for an AGENT_ACT_IMAGE_PULL that runs; borrowed. NULL: nothing waits for it. */
const char *agent_core_image_name(const struct agent_core *core, uint64_t op);
/* The same where NAME@DIGEST is pulled, and the spec allows that another node has built it by hand. NULL otherwise. */
const char *agent_core_image_tag(const struct agent_core *core, uint64_t op);
/* The `platform` of the spec that waits for the operation; NULL: none. Borrowed. */
const char *agent_core_image_platform(const struct agent_core *core, uint64_t op);
/* "orca-CLUSTERID8-NODE.PROJECT.SERVICE.NUMBER[.SIDECAR]" */
void agent_container_name(const struct agent_core *core, const struct agent_instance *i, char out[AGENT_NAME_MAX]);
/* The Docker network of a spec's containers; "" for the host's network.
 * "orca-CLUSTERID8-PROJECT[.NETWORK]", "orca-CLUSTERID8-.NETWORK" for a network shared between projects: Docker chooses the subnet.
 * "orca-CLUSTERID8--ADDRESS-PROJECT[.NETWORK]" in the private network of all nodes: the subnet is the one of this address. */
void agent_network_name(const struct agent_core *core, const Model__ServiceSpec *spec, char out[AGENT_NAME_MAX]);
/* The n-th network that its containers join beside that one. false: there are no more. */
bool agent_network_further(const struct agent_core *core, const Model__ServiceSpec *spec, size_t n, char out[AGENT_NAME_MAX]);
/* Returns whether the private network has no subnet for the spec's network yet: its containers wait. */
bool agent_network_awaits_subnet(const struct agent_core *core, const Model__ServiceSpec *spec);
/* The subnet of a Docker network, by its name. Returns false when Docker chooses one. */
bool agent_network_subnet(const struct agent_core *core, const char *name, struct overlay_range *ret);
/* Returns the part of the name of a network with a subnet chosen by Docker that spec_network_name() has given. */
const char *agent_network_in_cluster(const struct agent_core *core, const char *name);
/* Returns whether the network exists, and has IPv6 addresses too. */
bool agent_network_has_v6(const struct agent_core *core, const char *name);
/* The network with a subnet chosen by Docker that containers of this spec join too, because others of the same project still use it. NULL: none. */
const struct agent_network *agent_network_before_overlay(const struct agent_core *core, const Model__ServiceSpec *spec);
/* Returns whether the container joined the named network only because older ones used it. */
bool agent_network_is_joined_too(const struct agent_core *core, const struct agent_container *c, const char *name);

/* ---- volumes (core_volumes.c) ---- */

/* Docker's name of a copy: "orca-CLUSTERID8-COPY". */
void agent_copy_name(const struct agent_core *core, const char *copy, char out[AGENT_NAME_MAX]);
/* NULL: the master is of a release without records, where every volume has its plain name. */
const Node__VolumeBinding *agent_assignment_binding(const Node__Assignment *assigned, const char *source);
void agent_assignment_copy(const Node__Assignment *assigned, const char *source, char out[VOLUME_COPY_MAX]);
void agent_volume_name(const struct agent_core *core, const Node__Assignment *assigned, const char *source, char out[AGENT_NAME_MAX]);
/* Returns whether the copy may be created if Docker lacks it: the volume is new, or its data is not in Docker's folder. */
bool agent_assignment_may_create(const Node__Assignment *assigned, const Model__Volume *volume);
/* Returns whether one of its volumes may have been replaced by a standby copy while the node was away. */
bool agent_instance_has_standby(const struct agent_instance *i);
/* Returns whether a container of an instance has the copy, or is about to. */
bool agent_core_uses_copy(const struct agent_core *core, const char *copy);

#endif
