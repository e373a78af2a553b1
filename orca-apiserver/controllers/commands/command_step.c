#include "orca-apiserver/controllers/commands/command_step.h"

#include <assert.h>
#include <stdarg.h>
#include <string.h>

#include "common/cleanup.h"
#include "common/text_elide.h"
#include "orca-apiserver/access/command_access.h"
#include "orca-apiserver/deploy/redeploy.h"
#include "orca-apiserver/state/node_maintenance.h"
#include "orca-apiserver/state/operations/operation.h"
#include "orca-apiserver/state/wanted_replicas.h"
#include "orca-apiserver/views/deploy_view.h"

#define MESSAGE_MAX 500

struct step {
  const struct api_cache *cache;
  struct record_writer *writer;
  struct storec_txn *txn;
  int64_t now_ms;
  Model__CommandRun *run; /* a copy to change */
  struct api_principal who;
};

static void __attribute__((format(printf, 3, 4))) set_state(const struct step *step, Model__CommandState state, const char *fmt, ...) {
  char message[MESSAGE_MAX];
  va_list args;
  va_start(args, fmt);
  text_vformat_elided(message, sizeof message, fmt, args);
  va_end(args);

  Model__CommandRun *run = step->run;
  if (state == COMMAND(RUNNING) && !run->started_ms)
    PB_SET(run, started_ms, step->now_ms);
  PB_SET(run, state, state);
  api_set_text(&run->message, message);
  if (!command_run_is_open(run))
    PB_SET(run, ended_ms, step->now_ms);
}

static Model__DeployResult result_of(const struct api_cache *cache, const Model__Deploy *deploy) {
  const struct api_principal everything = api_principal_of_cluster("");
  return deploy_result(cache, &everything, deploy);
}

/* ---- before the start ---- */

/* Each of these returns whether the entry may start, and otherwise updates its record. */

static bool deploy_has_succeeded(const struct step *step) {
  const char *id = step->run->deploy;
  if (!id)
    return true;

  const Model__Deploy *deploy = api_record(step->cache, API_DEPLOYS, id, NULL);
  if (deploy && deploy_is_open(deploy)) {
    set_state(step, COMMAND(PENDING), "waiting for deploy %s", id);
    return false;
  }
  if (!deploy || result_of(step->cache, deploy) != MODEL__DEPLOY_RESULT__DEPLOY_SUCCEEDED) {
    set_state(step, COMMAND(SKIPPED), "deploy %s did not succeed: deploy again to run the entry", id);
    return false;
  }
  return true;
}

static bool precedes(const Model__CommandRun *other, const Model__CommandRun *run) {
  return other->batch == run->batch && other->accepted_ms == run->accepted_ms && other->position < run->position;
}

/* The messages omit the earlier entry's ID, because it may belong to another project. */
static bool earlier_entries_have_succeeded(const struct step *step) {
  bool waits = false;
  struct api_records all = api_records(step->cache, API_COMMANDS);
  for (const Model__CommandRun *other; (other = api_next(&all));) {
    if (!precedes(other, step->run) || other->state == COMMAND(SUCCEEDED))
      continue;
    if (!command_run_is_open(other)) {
      set_state(step, COMMAND(SKIPPED), "an earlier entry did not succeed: deploy again to run this one");
      return false;
    }
    waits = true;
  }

  if (waits)
    set_state(step, COMMAND(PENDING), "waiting for an earlier entry");
  return !waits;
}

/* Unlike a user at a terminal, a file cannot see that another node is already down. */
static bool all_nodes_are_available(const struct step *step) {
  Model__CommandRun *run = step->run;
  const char *unready = NULL;
  struct api_records nodes = api_records(step->cache, API_NODES);
  for (const Model__Node *node; (node = api_next(&nodes));) {
    if (node->reboot && reboot_under_way(node->reboot->state)) {
      PB_SET(run, blocked_ms, 0);
      set_state(step, COMMAND(PENDING), "waiting for the reboot or update of node %s", node->name);
      return false;
    }
    if (!api_node_is_ready(step->cache, node->name))
      unready = node->name;
  }
  if (!unready)
    return true;

  if (!run->blocked_ms)
    PB_SET(run, blocked_ms, step->now_ms);
  if (step->now_ms - run->blocked_ms < COMMAND_NODE_WAIT_MS)
    set_state(step, COMMAND(PENDING), "waiting for node %s to be ready", unready);
  else
    set_state(step, COMMAND(SKIPPED), "node %s is not ready: repair or remove it, then deploy again", unready);
  return false;
}

/* ---- the start ---- */

static void start_reboot(const struct step *step) {
  const char *name = step->run->command->reboot;
  struct err err;
  if (reboot_check_node(step->cache, name, &err) < 0) {
    set_state(step, COMMAND(FAILED), "%s", err.msg);
    return;
  }
  if (!all_nodes_are_available(step))
    return;

  reboot_request(step->writer, name, step->run->by, MODEL__NODE_WORK__WORK_NONE, step->txn);
  writer_service_event(step->writer, step->txn, step->run->by, "node.rebooting", "", "", "draining node %s for a reboot", name);
  set_state(step, COMMAND(RUNNING), "draining and rebooting");
}

static bool caller_sees(void *arg, const char *project) {
  const struct step *step = arg;
  return api_auth_sees(step->cache, &step->who, project);
}

static void start_restart(struct step *step) {
  Model__CommandRun *run = step->run;
  uint64_t mod;
  const Model__Service *old = api_record(step->cache, API_SERVICES, run->command->restart, &mod);
  if (!old || old->leaving) {
    set_state(step, COMMAND(FAILED), "the service was removed");
    return;
  }
  if (old->stopped) {
    set_state(step, COMMAND(FAILED), "the service is stopped: start it with `orcactl start %s`", run->command->restart);
    return;
  }

  struct err err;
  AUTO_PB Model__Service *service = api_copy_or_new(old, &model__service__descriptor);
  if (api_restart(step->writer, run->by, caller_sees, step, service, step->txn, &err) < 0) {
    set_state(step, COMMAND(FAILED), "%s", err.msg);
    return;
  }

  char id[DEPLOY_ID_MAX];
  PB_SET(service, updated_ms, step->now_ms);
  wake_for_rollout(service);
  AUTO_PB Model__Deploy *record = deploy_new(step->writer, "restart", run->by);
  deploy_add_service(record, step->writer->cache, "restart", service, NULL);
  deploy_put(record, step->txn, id);
  api_put_service(step->txn, mod, service);

  api_set_text(&run->rollout, id);
  set_state(step, COMMAND(RUNNING), "replacing all instances");
}

static void start(struct step *step) {
  const Model__CommandRun *run = step->run;
  if (!deploy_has_succeeded(step) || !earlier_entries_have_succeeded(step))
    return;

  if (!command_caller(step->cache, run, step->now_ms, &step->who))
    set_state(step, COMMAND(SKIPPED), "token %s was deleted, has expired or has lost its permissions: deploy again", PB_STR(run->by));
  else if (run->command->restart)
    start_restart(step);
  else if (run->command->reboot)
    start_reboot(step);
}

/* ---- the result ---- */

static void follow_deploy(const struct step *step, const char *id, const char *success) {
  const Model__Deploy *deploy = api_record(step->cache, API_DEPLOYS, id, NULL);
  if (!deploy) {
    set_state(step, COMMAND(FAILED), "the result is unknown, because the record of deploy %s was deleted", id);
    return;
  }
  if (deploy_is_open(deploy))
    return;

  Model__DeployResult result = result_of(step->cache, deploy);
  if (result == MODEL__DEPLOY_RESULT__DEPLOY_SUCCEEDED)
    set_state(step, COMMAND(SUCCEEDED), "%s", success);
  else
    set_state(step, COMMAND(FAILED), "its deploy ended as %s: see `orcactl deploys %s`", deploy_result_text(result), id);
}

static void follow_reboot(const struct step *step) {
  const Model__Node *node = api_cache_node(step->cache, step->run->command->reboot, NULL);
  const Model__NodeReboot *reboot = node ? node->reboot : NULL;

  if (!reboot || strcmp(PB_STR(reboot->by), PB_STR(step->run->by)) != 0)
    set_state(step, COMMAND(FAILED), "the result is unknown, because the node was removed or has other maintenance: see `orcactl events`");
  else if (reboot->state == MODEL__REBOOT_STATE__REBOOT_DONE)
    set_state(step, COMMAND(SUCCEEDED), "the node has rebooted");
  else if (reboot->state == MODEL__REBOOT_STATE__REBOOT_FAILED)
    set_state(step, COMMAND(FAILED), "%s", PB_STR(reboot->error));
}

static void follow(const struct step *step) {
  const Model__CommandRun *run = step->run;
  if (run->command->restart)
    follow_deploy(step, PB_STR(run->rollout), "all instances were replaced");
  else if (run->command->reboot)
    follow_reboot(step);
  else if (run->deploy)
    follow_deploy(step, run->deploy, "the files were applied");
  else
    set_state(step, COMMAND(SUCCEEDED), "the cluster already matched the files");
}

/* The entry may have run after the backup was taken. */
static bool predates_recovery(const struct api_cache *cache, const Model__CommandRun *run) {
  const Model__Operation *recovery = operation_newest(cache, OPERATION_RESTORE_CLUSTER);
  return recovery && recovery->created_revision > run->batch;
}

static void record_end(const struct step *step) {
  const Model__CommandRun *run = step->run;
  const Model__InfraCommand *command = run->command;
  const char *kind = run->state == COMMAND(SUCCEEDED) ? "command.succeeded" : "command.failed";
  if (run->state == COMMAND(SKIPPED))
    kind = "command.skipped";

  char project[64];
  const char *target = command_target(command);
  writer_service_event(step->writer, step->txn, run->by, kind, command_project(command, project), "", "%s (%s%s%s): %s", command->id,
                       command_action(command), *target ? " " : "", target, PB_STR(run->message));
}

void command_step(struct record_writer *writer, const Model__CommandRun *stored, int64_t now_ms, struct storec_txn *txn) {
  assert(command_run_is_open(stored) && stored->command);
  AUTO_PB Model__CommandRun *run = api_copy_or_new(stored, &model__command_run__descriptor);
  struct step step = {.cache = writer->cache, .writer = writer, .txn = txn, .now_ms = now_ms, .run = run};

  if (predates_recovery(step.cache, run))
    set_state(&step, COMMAND(FAILED), "the result is unknown, because the cluster was restored from a backup");
  else if (run->state == COMMAND(PENDING))
    start(&step);
  else
    follow(&step);

  if (!command_run_is_open(run))
    record_end(&step);
  if (!pb_equal(&run->base, &stored->base))
    command_run_put(step.cache, run, txn);
}
