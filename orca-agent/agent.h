/* The agent's state and event loop: passes events to the core and carries out its actions.
 * Threads: the loop's. */
#ifndef ORCA_AGENT_AGENT_H
#define ORCA_AGENT_AGENT_H

#include "common/bus/bus.h"
#include "common/daemon/daemon.h"
#include "common/http/http.h"
#include "orca-agent/core/core.h"
#include "orca-agent/docker/docker.h"
#include "orca-agent/docker/docker_helper.h"
#include "orca-agent/docker/docker_parse.h"
#include "orca-agent/files.h"
#include "orca-agent/report.h"
#include "orca-agent/secrets/secret_files.h"

struct agent {
  struct daemon *daemon;
  struct loop *loop;
  struct bus *bus;
  struct http_client *http;
  struct docker *docker;
  struct docker_helpers login_helpers;
  struct docker_self self;
  struct agent_core core;
  struct agent_actions queue; /* actions of the core that have not started yet */
  size_t queue_at;
  bool draining, closing;
  struct files *files;
  struct secret_files secret_files;
  struct agent_held *held_secrets; /* secrets of containers that are being created */
  struct gateway *gateway;
  struct gossip *gossip;
  struct keeper_link *keeper;
  struct network *network;
  struct balancer *balancer;
  struct hairpin *hairpin;
  struct stop_delay *stop_delays;
  struct egress *egress;
  struct addresses *addresses;
  struct wireguard *wireguard;
  struct usage *usage;
  struct node_checks *checks;
  struct log_streams *logs;
  struct log_tail *log_tail;
  struct kept_logs *kept_logs;
  struct verdicts *verdicts;
  struct exec_marks *exec_marks;
  struct exec_sessions *execs;
  struct pipe_sessions *pipes;
  struct cleaner *cleaner;
  struct forwarder *forwarder;
  struct assets *assets;
  struct image_build *build; /* NULL: none runs */
  struct layer_upload *uploads;
  struct image_backup *image_backup;
  struct image_fetch *image_fetches;
  struct log_files *log_files;
  struct packages *packages;
  struct backup_relay *backups;
  struct snapshot *backup_snapshot; /* of the current task; NULL: none */
  struct snapshot_store *snapshot_store;
  struct image_volumes *image_volumes;
  struct prune_guard *prune_guard;
  struct volume_list *volume_list;
  struct volume_tasks *volume_tasks;
  struct volume_hold *volume_holds;
  struct volume_pause *volume_pauses;
  struct seed_upload *seed_uploads;
  struct seed_sync *seed_syncs;
  struct subpath_hold *subpath_holds;
  struct volume_sizes *volume_sizes; /* NULL until it is needed */
  Model__NodeStatus node;            /* owns its strings */
  char docker_version[64], docker_error[256];
  struct report report;
  struct loop_timer tick;
  struct loop_hook hook;
  uint64_t notified_seq; /* core.status_seq at the last agent_notify_peers() */
};

/* Sends changes of the core's state to the keeper and the gateway. Restores saved verdicts first: without them a report would call running containers
 * not ready. */
void agent_notify_peers(struct agent *a);
void agent_notify_of_pauses(struct agent *a); /* a pause of containers is about to begin, or has ended */

int agent_open(struct agent *a, struct daemon *d, struct err *err);
void agent_close(struct agent *a);

/* Passes an event to the core and carries out its actions. Must not be called from within a core step. */
void agent_event(struct agent *a, const struct agent_event *ev);
void agent_done(struct agent *a, const struct agent_action *act, enum err_code code, const char *text); /* AGENT_EV_DONE for the action */
bool agent_knows(void *agent, const char *container); /* returns whether the container's name belongs to an instance of this agent */
struct agent_now agent_now(const struct agent *a);

/* agent_docker.c */
void agent_docker_do(struct agent *a, const struct agent_action *act);
void agent_docker_start(struct agent *a);
void agent_docker_start_container(struct agent *a, const struct agent_action *act); /* starts the container; its secret files must exist */
/* agent_prepare.c */
void agent_prepare(struct agent *a, const struct agent_action *act);
/* node_status.c */
/* The login for a target of [logs] forward, from a master. NULL: it has none, or no master answers. Never called before the function returns; the
 * texts are wiped after it. */
typedef void agent_login_fn(void *arg, const char *user, const char *password);
int agent_get_target_login(struct agent *a, const char *url, agent_login_fn *done, void *arg, struct err *err);

void agent_node_status_init(struct agent *a);
void agent_node_status_check_reboot(struct agent *a);
void agent_node_status_fini(struct agent *a);

#endif
