#include "orca-agent/subsystems.h"

#include "orca-agent/assets/assets.h"
#include "orca-agent/backup/backup_relay.h"
#include "orca-agent/balancer/balancer.h"
#include "orca-agent/builds/image_build.h"
#include "orca-agent/containers/agent_docker.h"
#include "orca-agent/containers/agent_secrets.h"
#include "orca-agent/containers/stop_delay.h"
#include "orca-agent/containers/subpath_hold.h"
#include "orca-agent/copy_notes/copy_notes.h"
#include "orca-agent/exec/exec_marks.h"
#include "orca-agent/exec/exec_sessions.h"
#include "orca-agent/exec/pipe_session.h"
#include "orca-agent/forward/forwarder.h"
#include "orca-agent/gateway/queries.h"
#include "orca-agent/gc/cleaner.h"
#include "orca-agent/gossip/gossip.h"
#include "orca-agent/history/log_history.h"
#include "orca-agent/image_volumes/image_volumes.h"
#include "orca-agent/images/image_backup.h"
#include "orca-agent/keeper/verdicts.h"
#include "orca-agent/logs/log_files.h"
#include "orca-agent/logs/log_stream.h"
#include "orca-agent/logs/log_tail.h"
#include "orca-agent/network/addresses.h"
#include "orca-agent/network/docker_chains.h"
#include "orca-agent/network/egress.h"
#include "orca-agent/network/hairpin.h"
#include "orca-agent/network/network.h"
#include "orca-agent/network/wireguard.h"
#include "orca-agent/node/earlier_faults.h"
#include "orca-agent/node/node_checks.h"
#include "orca-agent/node/node_status.h"
#include "orca-agent/node/packages.h"
#include "orca-agent/node/usage.h"
#include "orca-agent/trash.h"
#include "orca-agent/volumes/prune_guard.h"
#include "orca-agent/volumes/seed_sync.h"
#include "orca-agent/volumes/seed_upload.h"
#include "orca-agent/volumes/volume_hold.h"
#include "orca-agent/volumes/volume_list.h"
#include "orca-agent/volumes/volume_pause.h"
#include "orca-agent/volumes/volume_sizes.h"
#include "orca-agent/volumes/volume_tasks.h"

/* ---- node ---- */

static bool has_keeper(void *arg) {
  const struct subsystems *all = arg;
  return keeper_is_connected(all->keeper);
}

static int open_node(struct subsystems *all, struct err *err) {
  (void)err;
  agent_node_status_init(all->agent);
  earlier_faults_open(all->agent, all->agent->daemon->config.run_dir);
  all->usage = usage_open(all->agent);
  all->checks = node_checks_open(all->agent, has_keeper, all);
  all->packages = packages_open(all->agent);
  all->trash = trash_open(all->agent->loop, files_dir(all->agent->files));
  return 0;
}

static void update_node(struct subsystems *all) {
  usage_changed(all->usage);
}

static void stop_node(struct subsystems *all) {
  node_checks_close(all->checks);
  earlier_faults_close(all->agent);
}

static void close_node(struct subsystems *all) {
  packages_close(all->packages);
  usage_close(all->usage);
  trash_close(all->trash);
}

static void release_node(struct subsystems *all) {
  agent_node_status_fini(all->agent);
}

/* ---- keeper ---- */

static int open_keeper(struct subsystems *all, struct err *err) {
  all->keeper_context.verdicts = verdicts_open(all->agent, err);
  if (!all->keeper_context.verdicts)
    return -1;

  all->keeper = keeper_open(&all->keeper_context, err);
  return all->keeper ? 0 : -1;
}

static void update_keeper(struct subsystems *all) {
  /* Without the saved verdicts, a report would call running containers not ready. */
  verdicts_restore(all->keeper_context.verdicts);
  keeper_flush(all->keeper);
  unchecked_follow(&all->keeper_context.unchecked, all->agent);
}

static void close_keeper(struct subsystems *all) {
  keeper_close(all->keeper);
}

static void release_keeper(struct subsystems *all) {
  verdicts_close(all->keeper_context.verdicts);
  unchecked_fini(&all->keeper_context.unchecked);
}

/* ---- network ---- */

static void report_failed_node(void *arg, const char *node) {
  const struct subsystems *all = arg;
  gateway_report_failed_node(all->gateway, node);
}

static int open_network(struct subsystems *all, struct err *err) {
  struct agent_context *agent = all->agent;

  all->gossip = gossip_open(agent->daemon, report_failed_node, all);
  all->addresses = addresses_open(agent, all->gossip);
  all->wireguard = wireguard_open(agent, err);
  if (!all->wireguard)
    return -1;

  all->network = network_open(agent, all->addresses, all->wireguard);
  all->egress = egress_open(agent);
  all->docker_chains = docker_chains_open(agent);
  all->hairpin = hairpin_open(agent->loop, agent->core, node_listen_address(&agent->daemon->config));
  return 0;
}

static void update_network(struct subsystems *all) {
  egress_follow(all->egress);
  hairpin_follow(all->hairpin);
}

static void stop_network(struct subsystems *all) {
  egress_stop(all->egress);
}

static void close_network(struct subsystems *all) {
  network_close(all->network);
  hairpin_close(all->hairpin);
  egress_close(all->egress);
  docker_chains_close(all->docker_chains);
  addresses_close(all->addresses);
  gossip_close(all->gossip);
  wireguard_close(all->wireguard);
}

/* ---- balancer ---- */

static bool acknowledge_targets(void *arg, uint64_t version) {
  const struct subsystems *all = arg;
  return !all->gateway || gateway_ack_targets(all->gateway, version);
}

static int open_balancer(struct subsystems *all, struct err *err) {
  (void)err;
  all->balancer = balancer_open(all->agent, all->gossip, acknowledge_targets, all);
  return 0;
}

static void close_balancer(struct subsystems *all) {
  balancer_close(all->balancer);
}

/* ---- gateway ---- */

static int open_gateway(struct subsystems *all, struct err *err) {
  all->gateway = gateway_open(all->agent, all->usage, all->gateway_ops, err);
  return all->gateway ? 0 : -1;
}

static void close_gateway(struct subsystems *all) {
  gateway_close(all->gateway);
  all->gateway = NULL;
}

/* ---- backups ---- */

static struct bus_conn *master_connection(void *arg) {
  const struct subsystems *all = arg;
  return gateway_for_call(all->gateway);
}

static void on_images_prepared(void *arg, struct bus_call *call, const Node__BackupTask *task) {
  const struct subsystems *all = arg;
  backup_relay_assign(all->backups.relay, call, task);
}

static int open_backups(struct subsystems *all, struct err *err) {
  struct agent_context *agent = all->agent;
  const struct image_backup_context images = {agent->loop, files_dir(agent->files), master_connection, on_images_prepared, all};
  (void)err;

  all->snapshots.store = snapshot_store_open(agent->loop, agent->docker, agent->core);
  all->sandbox_guard = sandbox_guard_open(agent);
  all->backups.relay = backup_relay_open(&all->backups);
  all->backups.image_backup = image_backup_open(&images);
  return 0;
}

static void close_backups(struct subsystems *all) {
  snapshot_free(all->backups.snapshot);
  sandbox_guard_close(all->sandbox_guard);
  snapshot_store_close(all->snapshots.store);
  image_backup_close(all->backups.image_backup);
  backup_relay_close(all->backups.relay);
  all->backups.relay = NULL;
}

/* ---- volumes ---- */

static void on_pauses_changed(void *arg) {
  const struct subsystems *all = arg;
  keeper_flush(all->keeper);
}

static void on_copy_notes_saved(void *volumes) {
  volume_holds_follow(volumes);
}

static int open_volumes(struct subsystems *all, struct err *err) {
  (void)err;
  volume_list_open(&all->volumes);
  volume_tasks_open(&all->volumes);
  all->volumes.copy_notes = copy_notes_open(all->agent, on_copy_notes_saved, &all->volumes);
  all->volumes.prune_guard = prune_guard_new(&all->volumes);
  all->volumes.image_volumes = image_volumes_open(all->agent, &all->volumes, volume_list_refresh, prune_guard_delete);
  return 0;
}

static void update_volumes(struct subsystems *all) {
  volume_list_follow_containers(&all->volumes);
}

static void close_volumes(struct subsystems *all) {
  seed_uploads_close(&all->volumes);
  seed_syncs_close(&all->volumes);
  volume_pauses_close(&all->volumes);
  image_volumes_close(all->volumes.image_volumes);
  all->volumes.image_volumes = NULL;
  prune_guard_free(all->volumes.prune_guard);
}

static void release_volumes(struct subsystems *all) {
  copy_notes_close(all->volumes.copy_notes);
  volume_sizes_close(&all->volumes);
  volume_tasks_close(&all->volumes);
  volume_list_close(&all->volumes);
}

/* ---- images: cleanup, transfers, pushes and builds ---- */

static void find_needed(void *arg, Node__FindNeeded *what, cleaner_needed_fn *done, void *done_arg) {
  const struct subsystems *all = arg;
  gateway_find_needed(all->gateway, files_dir(all->agent->files), what, done, done_arg);
}

static int open_images(struct subsystems *all, struct err *err) {
  (void)err;
  all->cleaner = cleaner_open(all->agent, &all->volumes, find_needed, all);
  all->fetches.cleaner = all->cleaner;
  all->builds.network = all->network;
  return 0;
}

static void stop_images(struct subsystems *all) {
  image_build_close(&all->builds);
  layer_uploads_close(&all->uploads);
  image_prefetches_close(&all->prefetches);
}

static void release_images(struct subsystems *all) {
  cleaner_close(all->cleaner);
}

/* ---- logs ---- */

static void remove_container(void *arg, const struct agent_action *removal) {
  struct subsystems *all = arg;
  agent_docker_do(&all->containers, removal);
}

static void on_log_stored(void *arg, const struct agent_action *removal) {
  struct subsystems *all = arg;
  if (!log_streams_hold(all->logs, removal))
    remove_container(all, removal);
}

static int get_target_login(void *arg, const char *url, agent_login_fn *done, void *done_arg, struct err *err) {
  const struct subsystems *all = arg;
  if (!all->gateway)
    return err_set(err, ERR_UNAVAILABLE, "no master is known");

  gateway_get_target_login(all->gateway, url, done, done_arg);
  return 0;
}

static int open_logs(struct subsystems *all, struct err *err) {
  (void)err;
  all->logs = log_streams_open(all->agent, remove_container, all);
  all->log_tail = log_tail_open(all->agent);
  all->log_history = log_history_open(all->agent, all->logs, on_log_stored, all);
  all->forwarder = forwarder_open(all->agent, all->logs, get_target_login, all);
  all->log_files = log_files_open(all->agent);
  return 0;
}

static void update_logs(struct subsystems *all) {
  log_streams_changed(all->logs);
  forwarder_changed(all->forwarder);
}

static void stop_logs(struct subsystems *all) {
  forwarder_close(all->forwarder);
  log_history_close(all->log_history);
  all->log_history = NULL;
  log_streams_close(all->logs);
  log_tail_close(all->log_tail);
}

static void release_logs(struct subsystems *all) {
  log_files_close(all->log_files);
}

/* ---- exec ---- */

static int open_exec(struct subsystems *all, struct err *err) {
  all->exec.marks = exec_marks_open(files_dir(all->agent->files), err);
  if (!all->exec.marks)
    return -1;

  all->exec.pipes = pipe_sessions_open(all->agent);
  all->exec_sessions = exec_sessions_open(&all->exec);
  return 0;
}

static void stop_exec(struct subsystems *all) {
  exec_sessions_close(all->exec_sessions);
  pipe_sessions_close(all->exec.pipes);
}

static void release_exec(struct subsystems *all) {
  exec_marks_close(all->exec.marks);
}

/* ---- containers ---- */

static int open_containers(struct subsystems *all, struct err *err) {
  struct agent_context *agent = all->agent;
  struct container_context *containers = &all->containers;
  (void)err;

  containers->gateway = all->gateway;
  containers->balancer = all->balancer;
  containers->egress = all->egress;
  containers->docker_chains = all->docker_chains;
  containers->cleaner = all->cleaner;
  containers->image_volumes = all->volumes.image_volumes;
  containers->assets = assets_open(agent);
  secret_files_open(&containers->secret_files, agent->daemon->config.run_dir, agent->core->cluster8, agent->core->node);
  return 0;
}

static void stop_containers(struct subsystems *all) {
  stop_delays_end(&all->containers);
  assets_close(all->containers.assets);
}

static void close_containers(struct subsystems *all) {
  subpath_holds_release(&all->containers, 0);
  all->containers.image_volumes = NULL;
}

static void release_containers(struct subsystems *all) {
  agent_secrets_fini(&all->containers);
}

/* ---- the table ---- */

typedef void subsystem_fn(struct subsystems *all);

enum step { STEP_CHANGED, STEP_STOP, STEP_CLOSE, STEP_RELEASE, STEP_COUNT };

/* Subsystems open in this order. One that holds a call of a master or of the keeper cancels it before that connection closes, or outlives it. */
static const struct subsystem {
  int (*open)(struct subsystems *all, struct err *err);
  subsystem_fn *steps[STEP_COUNT]; /* NULL: nothing to do */
} table[] = {
    {open_node, {update_node, stop_node, close_node, release_node}},
    {open_keeper, {update_keeper, NULL, close_keeper, release_keeper}},
    {open_network, {update_network, stop_network, close_network, NULL}},
    {open_balancer, {NULL, NULL, close_balancer, NULL}},
    {open_gateway, {NULL, NULL, close_gateway, NULL}},
    {open_backups, {NULL, NULL, close_backups, NULL}},
    {open_volumes, {update_volumes, NULL, close_volumes, release_volumes}},
    {open_images, {NULL, stop_images, NULL, release_images}},
    {open_logs, {update_logs, stop_logs, NULL, release_logs}},
    {open_exec, {NULL, stop_exec, NULL, release_exec}},
    {open_containers, {NULL, stop_containers, close_containers, release_containers}},
};

#define SUBSYSTEMS (sizeof table / sizeof *table)

void subsystems_init(struct subsystems *all, struct agent_context *agent, const struct gateway_ops *gateway_ops) {
  *all = (struct subsystems){
      .agent = agent,
      .gateway_ops = gateway_ops,
      .keeper_context = {.agent = agent, .volumes = &all->volumes, .exec = &all->exec, .backups = &all->backups},
      .exec = {.agent = agent, .volumes = &all->volumes},
      .volumes = {.agent = agent, .pauses_changed = on_pauses_changed, .arg = all},
      .snapshots = {.agent = agent, .volumes = &all->volumes, .exec = &all->exec},
      .backups = {.agent = agent, .volumes = &all->volumes, .exec = &all->exec, .snapshots = &all->snapshots},
      .fetches = {.agent = agent},
      .prefetches = {.agent = agent},
      .uploads = {.agent = agent},
      .builds = {.agent = agent, .fetches = &all->fetches},
      .containers = {.agent = agent, .fetches = &all->fetches, .volumes = &all->volumes},
  };
}

int subsystems_open(struct subsystems *all, struct err *err) {
  while (all->opened < SUBSYSTEMS)
    if (table[all->opened++].open(all, err) < 0)
      return -1;
  return 0;
}

void subsystems_changed(struct subsystems *all) {
  for (size_t i = 0; i < SUBSYSTEMS; i++)
    if (table[i].steps[STEP_CHANGED])
      table[i].steps[STEP_CHANGED](all);
}

void subsystems_end_round(struct subsystems *all) {
  balancer_follow(all->balancer);
  if (all->uses_docker)
    return;

  /* After a reboot, no container may start before the firewall is in place. */
  all->uses_docker = !network_is_pending(all->network) && !egress_is_pending(all->egress) && !balancer_is_pending(all->balancer);
  if (all->uses_docker)
    agent_docker_start(&all->containers);
}

static void shut_down(struct subsystems *all, enum step step) {
  for (size_t i = all->opened; i-- > 0;)
    if (table[i].steps[step])
      table[i].steps[step](all);
}

void subsystems_stop(struct subsystems *all) {
  shut_down(all, STEP_STOP);
}

void subsystems_close(struct subsystems *all) {
  shut_down(all, STEP_CLOSE);
}

void subsystems_release(struct subsystems *all) {
  shut_down(all, STEP_RELEASE);
}
