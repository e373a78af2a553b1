#include "orca-agent/history/log_history.h"

#include "common/alloc.h"
#include "common/list.h"
#include "common/log.h"
#include "orca-agent/history/log_collector.h"
#include "orca-agent/history/log_import.h"
#include "orca-agent/history/log_orphans.h"
#include "orca-agent/history/search_calls.h"

#define DRAIN_TIMEOUT (30 * NS_PER_SEC)
#define FORCED_DRAIN_TIMEOUT NS_PER_SEC /* the container has survived SIGKILL, and its successor may be waiting for a volume */
#define SWEEP_EVERY (300 * NS_PER_SEC)

struct held_removal {
  struct log_history *history;
  struct agent_action action;
  uint64_t ticket;
  struct loop_timer timer;
  struct held_removal *next;
};

struct log_history {
  struct agent_context *agent;
  char *root, *import_directory;
  struct log_collectors collectors;
  struct search_calls searches;

  struct loop_hook hook;
  uint64_t seen_step; /* of the core */

  struct log_job sweep;
  struct loop_timer sweep_timer;
  struct log_job orphans;
  char *existing; /* the containers that this job skips */
  int64_t orphans_at;

  struct held_removal *removals;
  log_removal_fn *remove_container;
  void *arg;
};

/* ---- retention ---- */

static int run_sweep(struct log_store *store, void *arg, struct err *err) {
  const struct log_history *history = arg;
  struct err sweep_error;
  int rc = log_store_sweep(store, &sweep_error);
  if (log_import(store, history->import_directory, err) < 0)
    return -1;

  if (rc < 0)
    *err = sweep_error;
  return rc;
}

static int run_orphans(struct log_store *store, void *arg, struct err *err) {
  const struct log_history *history = arg;
  return log_orphans_close(store, history->existing, err);
}

static void on_orphans_closed(void *arg, const struct err *why) {
  struct log_history *history = arg;
  if (!why)
    return;

  log_warn("failed to close the log history of removed containers", "error", why->msg);
  history->collectors.has_orphans = true;
  history->orphans_at = loop_now(history->agent->loop) + SWEEP_EVERY;
}

/* A collector that is added later opens its series after this job. */
static void close_orphans(struct log_history *history) {
  const struct agent_core *core = history->agent->core;
  struct log_collectors *collectors = &history->collectors;
  if (!collectors->has_orphans || history->orphans.busy || loop_now(history->agent->loop) < history->orphans_at)
    return;
  if (!collectors->worker.settings.retention_ns || !core->ever_listed || !agent_core_all_inspected(core))
    return;

  collectors->has_orphans = false;
  free(history->existing);
  history->existing = log_collectors_containers(collectors);
  log_worker_submit(&collectors->worker, &history->orphans);
}

static void on_swept(void *arg, const struct err *why) {
  struct log_history *history = arg;
  if (why)
    log_warn("failed to clean up the log history", "error", why->msg);

  history->searches.ready = true;
  search_calls_advance(&history->searches);
}

static void on_sweep_due(void *arg) {
  struct log_history *history = arg;
  loop_timer_in(history->agent->loop, &history->sweep_timer, history->sweep.busy ? NS_PER_SEC : SWEEP_EVERY);
  if (!history->sweep.busy)
    log_worker_submit(&history->collectors.worker, &history->sweep);
}

/* Nothing starts before the cluster's settings have arrived: the defaults could delete lines that the cluster retains. */
static void follow_core(struct log_history *history) {
  const struct agent_core *core = history->agent->core;
  if (!core->have_desired || history->seen_step == core->seq)
    return;
  history->seen_step = core->seq;

  struct log_settings *settings = &history->collectors.worker.settings, before = *settings;
  *settings = log_settings_of(core->cluster);
  if (settings->retention_ns != before.retention_ns || settings->history_size != before.history_size)
    on_sweep_due(history);

  log_collectors_update(&history->collectors);
  if (history->searches.list)
    loop_timer_in(history->agent->loop, &history->collectors.changed, 0);
}

static bool on_round(void *arg) {
  follow_core(arg);
  close_orphans(arg);
  return false;
}

/* ---- removals ---- */

static void on_removal_due(void *arg) {
  struct held_removal *removal = arg;
  struct log_history *history = removal->history;
  LIST_UNLINK(history->removals, removal);
  history->remove_container(history->arg, &removal->action);
  free(removal);
}

static void on_collectors_changed(void *arg) {
  struct log_history *history = arg;
  for (struct held_removal *removal = history->removals; removal; removal = removal->next) {
    const struct log_collector *collector = log_collectors_find(&history->collectors, removal->action.container);
    if (!collector || !log_collector_is_flushing(collector, removal->ticket))
      loop_timer_in(history->agent->loop, &removal->timer, 0);
  }

  search_calls_advance(&history->searches);
}

bool log_history_hold(struct log_history *history, const struct agent_action *action) {
  if (!history)
    return false;

  follow_core(history);
  struct log_collector *collector = log_collectors_find(&history->collectors, action->container);
  if (!collector)
    return false;

  struct held_removal *removal = xmalloc(sizeof *removal);
  *removal = (struct held_removal){.history = history,
                                   .action = *action,
                                   .ticket = log_collector_drain(collector),
                                   .timer = {.cb = on_removal_due, .arg = removal},
                                   .next = history->removals};
  history->removals = removal;

  const struct agent_instance *i = agent_core_find(history->agent->core, action->instance);
  bool forced = i && i->c.state == AGENT_C_RUNNING && i->stop_tries >= 2;
  loop_timer_in(history->agent->loop, &removal->timer, forced ? FORCED_DRAIN_TIMEOUT : DRAIN_TIMEOUT);
  return true;
}

/* ---- the subsystem ---- */

void log_history_search(struct log_history *history, struct bus_call *call, const Node__ReadLogs *what) {
  follow_core(history);
  search_calls_add(&history->searches, call, what);
}

struct log_history *log_history_open(struct agent_context *agent, struct log_streams *streams, log_removal_fn *remove_container, void *arg) {
  struct log_history *history = xmalloc(sizeof *history);
  char *root = xasprintf("%s/log-history", files_dir(agent->files));
  *history = (struct log_history){
      .agent = agent,
      .root = root,
      .import_directory = xasprintf("%s/logs", files_dir(agent->files)),
      .collectors = {.agent = agent,
                     .streams = streams,
                     .has_orphans = true,
                     .worker = {.loop = agent->loop, .store.root = root},
                     .changed = {.cb = on_collectors_changed, .arg = history}},
      .searches = {.agent = agent, .collectors = &history->collectors, .root = root},
      .hook = {.cb = on_round, .arg = history},
      .sweep = {.run = run_sweep, .done = on_swept, .arg = history},
      .orphans = {.run = run_orphans, .done = on_orphans_closed, .arg = history},
      .sweep_timer = {.cb = on_sweep_due, .arg = history},
      .remove_container = remove_container,
      .arg = arg,
  };

  loop_hook_add(agent->loop, &history->hook);
  return history;
}

void log_history_close(struct log_history *history) {
  if (!history)
    return;

  struct loop *loop = history->agent->loop;
  while (history->removals) {
    struct held_removal *removal = history->removals;
    history->removals = removal->next;
    loop_timer_cancel(loop, &removal->timer);
    free(removal);
  }

  search_calls_close(&history->searches);
  log_worker_stop(&history->collectors.worker);
  log_collectors_free(&history->collectors);

  loop_hook_remove(loop, &history->hook);
  loop_timer_cancel(loop, &history->collectors.changed);
  loop_timer_cancel(loop, &history->sweep_timer);
  free(history->import_directory);
  free(history->existing);
  free(history->root);
  free(history);
}
