#include "orca-scheduler/sched_store.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cron/zone.h"
#include "common/log.h"
#include "common/mutant.h"
#include "common/spec/ids.h"
#include "common/storec/storec.h"
#include "orca-scheduler/election/link_watch.h"
#include "orca-scheduler/sched_core.h"

#define LEASE_NS (5 * NS_PER_SEC)
#define TXN_TIMEOUT_NS (10 * NS_PER_SEC)
#define RETRY_NS (250 * NS_PER_MS)
#define TAKEOVER_NS (10 * NS_PER_SEC) /* longer than a restart of an API server */

static const char *const mirrored[] = {KEY_CLUSTER,     "/leader/",    KEY_SERVICES,        KEY_REVISIONS, KEY_NODES,
                                       KEY_NODE_STATUS, KEY_INSTANCES, KEY_INSTANCE_STATUS, KEY_ROLLOUTS,  KEY_HISTORY_SCHEDULER,
                                       KEY_JOBS,        KEY_JOB_STATE, KEY_JOB_RUNS,        KEY_VOLUMES,   KEY_STORAGE};

struct sched_store {
  struct loop *loop;
  struct storec *storec;
  struct storec_mirror *mirror;
  struct storec_lease *lease;
  struct link_watch *links;
  struct sched_core *core;
  struct sched_actions actions;
  char *node;
  void (*status)(void *arg, const char *text);
  void *status_arg;
  struct loop_hook hook;
  struct loop_timer timer;    /* the core's next step, a retry or a takeover */
  int64_t base_ms, base_mono; /* see now_ms() */

  uint64_t lease_id;   /* 0: none */
  uint64_t leader_mod; /* of the key, as mirrored; 0: absent */
  char leader[64];     /* the node in the key; empty: none */
  int64_t takeover_at; /* 0: no takeover is planned */
  uint64_t my_mod;     /* of the key as this process wrote it; 0: it does not hold the key */
  bool synced, in_flight;
  bool stale;                              /* the core contains decisions that may not be stored */
  bool announced;                          /* the leadership was logged */
  bool due;                                /* the core must run */
  uint64_t mirror_revision, wait_revision; /* the core runs only after the mirror has reached wait_revision */
};

/* Returns Unix time that does not jump: the wall clock is read once at the start and advanced by the monotonic clock. Setting the clock does not
 * change min_ready or timeouts. */
static int64_t now_ms(const struct sched_store *s) {
  return s->base_ms + (loop_now(s->loop) - s->base_mono) / NS_PER_MS;
}

static void report_status(struct sched_store *s, const char *text) {
  if (s->status)
    s->status(s->status_arg, text);
}

static void set_timer(struct sched_store *s, int64_t at) {
  loop_timer_at(s->loop, &s->timer, at);
}

static void retry_later(struct sched_store *s) {
  set_timer(s, loop_now(s->loop) + RETRY_NS);
}

static bool leads(const struct sched_store *s) {
  return s->lease_id && s->my_mod && s->leader_mod == s->my_mod;
}

static bool leader_is_this_node(const struct sched_store *s) {
  return strcmp(s->leader, s->node) == 0;
}

static void stop_leading(struct sched_store *s, const char *why) {
  if (s->announced) {
    log_warn("lost leadership", "reason", why);
    report_status(s, "standby");
  }
  s->announced = false;
}

/* ---- the mirror → the core ---- */

static void step_core(struct sched_store *s, const struct sched_event *event) {
  struct err err;
  if (sched_core_step(s->core, event, now_ms(s), &s->actions, &err) < 0)
    log_warn("failed to decode a record", "key", event->key, "error", err.msg);
}

static void leader_changed(struct sched_store *s, uint64_t mod_revision, const char *node) {
  s->leader_mod = mod_revision;
  snprintf(s->leader, sizeof s->leader, "%s", node);
  s->takeover_at = 0;
  if (s->announced && !leads(s))
    stop_leading(s, "another scheduler took over");
  s->due = true;
}

static void follow_level(const uint8_t *value, size_t len) {
  struct err err;
  Model__ClusterSpec *cluster = (Model__ClusterSpec *)pb_unpack(&model__cluster_spec__descriptor, value, len, &err);
  if (!cluster)
    return; /* ignored: the scheduler uses only the log level of this record */
  log_follow_level(PB_STR(cluster->log_level));
  model__cluster_spec__free_unpacked(cluster, NULL);
}

static void on_put(void *arg, const char *key, const uint8_t *value, size_t len, uint64_t mod_revision) {
  struct sched_store *s = arg;
  if (strcmp(key, KEY_SCHEDULER_LEADER) == 0) {
    struct err err;
    Model__Leader *leader = (Model__Leader *)pb_unpack(&model__leader__descriptor, value, len, &err);
    leader_changed(s, mod_revision, leader ? PB_STR(leader->node) : "");
    if (leader)
      model__leader__free_unpacked(leader, NULL);
    return;
  }
  if (strcmp(key, KEY_CLUSTER) == 0) {
    follow_level(value, len);
    return;
  }
  const struct sched_event event = {.kind = SCHED_EVENT_PUT, .key = key, .value = value, .len = len};
  step_core(s, &event);
}

static void on_del(void *arg, const char *key, uint64_t mod_revision) {
  (void)mod_revision;
  struct sched_store *s = arg;
  if (strcmp(key, KEY_SCHEDULER_LEADER) == 0) {
    leader_changed(s, 0, "");
    return;
  }
  if (strcmp(key, KEY_CLUSTER) == 0)
    return;
  const struct sched_event event = {.kind = SCHED_EVENT_DELETE, .key = key};
  step_core(s, &event);
}

static void on_end_of_revision(void *arg, uint64_t revision) {
  struct sched_store *s = arg;
  s->mirror_revision = revision;
  s->due = true;
}

static void on_synced(void *arg, uint64_t revision) {
  struct sched_store *s = arg;
  s->mirror_revision = revision;
  s->synced = s->due = true;
  const struct sched_event event = {.kind = SCHED_EVENT_SYNCED};
  step_core(s, &event);
  log_debug("in touch with the store", "revision", log_u64(revision));
}

static void on_lost(void *arg, const struct err *why) {
  struct sched_store *s = arg;
  s->synced = false;
  log_warn("the store is unreachable", "error", why->msg);
}

/* Replaces core and mirror; the new mirror loads the current state from the store. */
static void reset_core(struct sched_store *s) {
  static const struct storec_mirror_ops ops = {on_put, on_del, on_end_of_revision, on_synced, on_lost};
  storec_mirror_free(s->mirror);
  sched_core_free(s->core);
  s->synced = s->stale = false;
  s->mirror_revision = 0;
  s->leader_mod = 0;
  s->leader[0] = '\0';
  s->core = sched_core_new();
  sched_core_zones(s->core, zone_load);
  s->mirror = storec_mirror_new(s->storec, mirrored, sizeof mirrored / sizeof *mirrored, &ops, s);
}

/* ---- leadership ---- */

static void acquire_done(void *arg, bool succeeded, uint64_t revision, const struct err *err) {
  struct sched_store *s = arg;
  s->in_flight = false;
  s->due = true;
  if (err) {
    log_warn("failed to request leadership", "error", err->msg);
    s->due = false;
    retry_later(s);
    return;
  }
  if (!succeeded)
    return; /* the mirror reports the current leader */
  s->my_mod = s->wait_revision = revision;
}

static void acquire_leadership(struct sched_store *s) {
  struct storec_txn *txn = storec_txn_new();
  Model__Leader leader = MODEL__LEADER__INIT;
  leader.node = s->node;
  PB_SET(&leader, since_ms, now_ms(s));
  storec_if_mod_revision(txn, KEY_SCHEDULER_LEADER, s->leader_mod);
  storec_put_message(txn, KEY_SCHEDULER_LEADER, &leader.base, s->lease_id);
  s->in_flight = true;
  storec_commit(s->storec, txn, TXN_TIMEOUT_NS, acquire_done, s);
}

/* The API server beside the leader runs the controllers, so the leadership must move to a master that has one. */
static bool should_take_over(const struct sched_store *s) {
  return link_watch_has_master(s->links, s->node) && !link_watch_has_master(s->links, s->leader);
}

static void stand_by(struct sched_store *s) {
  if (!should_take_over(s))
    return;

  if (!s->takeover_at)
    s->takeover_at = loop_now(s->loop) + TAKEOVER_NS;
  if (loop_now(s->loop) < s->takeover_at) {
    set_timer(s, s->takeover_at);
    return;
  }

  log_warn("taking over from a leader whose API server is unavailable", "leader", s->leader);
  s->takeover_at = 0;
  acquire_leadership(s);
}

static void on_links_changed(void *arg) {
  struct sched_store *s = arg;
  if (should_take_over(s))
    s->due = true;
  else
    s->takeover_at = 0;
}

static void on_granted(void *arg, uint64_t id) {
  struct sched_store *s = arg;
  s->lease_id = id;
  s->my_mod = 0; /* the key written under the previous lease expired with it */
  s->due = true;
}

static void on_lease_lost(void *arg) {
  struct sched_store *s = arg;
  s->lease_id = 0;
  s->my_mod = 0;
  stop_leading(s, "the lease expired");
}

/* ---- decisions ---- */

static void commit_done(void *arg, bool succeeded, uint64_t revision, const struct err *err) {
  struct sched_store *s = arg;
  s->in_flight = false;
  s->due = true;
  if (!err && succeeded) {
    s->wait_revision = revision;
    return;
  }
  /* The core's state may differ from the store's. Acquiring the leadership again fences the transaction, in case it is still in flight. */
  log_warn("failed to store a scheduling decision", "reason", err ? err->msg : "the leader changed, or a lost node reconnected");
  s->stale = !MUTANT(KEEP_STALE_CORE);
  s->my_mod = 0;
  stop_leading(s, "failed to store a scheduling decision");
  if (err) {
    s->due = false;
    retry_later(s);
  }
}

static void commit(struct sched_store *s) {
  struct storec_txn *txn = storec_txn_new();
  if (!MUTANT(UNFENCED))
    storec_if_mod_revision(txn, KEY_SCHEDULER_LEADER, s->my_mod);
  for (size_t i = 0; i < s->actions.unchanged_count; i++)
    storec_if_unchanged_since(txn, s->actions.unchanged[i], s->mirror_revision);
  for (size_t i = 0; i < s->actions.count; i++) {
    const struct sched_action *action = &s->actions.list[i];
    if (action->kind == SCHED_ACTION_PUT)
      storec_put(txn, action->key, action->value, action->len, 0);
    else
      storec_delete(txn, action->key);
  }
  s->in_flight = true;
  storec_commit(s->storec, txn, TXN_TIMEOUT_NS, commit_done, s);
}

static void log_actions(const struct sched_store *s) {
  if (!log_enabled(LOG_LEVEL_DEBUG))
    return;
  for (size_t i = 0; i < s->actions.count; i++)
    log_debug(s->actions.list[i].kind == SCHED_ACTION_PUT ? "put" : "delete", "key", s->actions.list[i].key);
}

static void run_core(struct sched_store *s) {
  const struct sched_event event = {.kind = SCHED_EVENT_RUN, .wall_ms = loop_wall(s->loop) / NS_PER_MS};
  step_core(s, &event);
  loop_timer_cancel(s->loop, &s->timer);
  if (s->actions.next_ms != ROLLOUT_NEVER)
    set_timer(s, s->base_mono + (s->actions.next_ms - s->base_ms) * NS_PER_MS);
  s->due = s->actions.more;
  if (s->actions.count == 0)
    return;
  log_actions(s);
  commit(s);
}

static void run_or_acquire(struct sched_store *s) {
  if (s->stale && (!leader_is_this_node(s) || leads(s))) {
    /* The unknown transaction is fenced, by this process's new leadership or by another scheduler's. */
    reset_core(s);
  } else if (!s->lease_id) {
    s->due = false;
  } else if (!leads(s)) {
    s->due = false;
    /* A record of this node was written by a previous process, or by this one before it lost the leadership. */
    if (!s->leader_mod || leader_is_this_node(s))
      acquire_leadership(s);
    else
      stand_by(s);
  } else {
    if (!s->announced) {
      log_info("leads");
      report_status(s, "leads");
    }
    s->announced = true;
    run_core(s);
  }
}

/* Once per round, after everything that arrived in it. */
static bool on_round_end(void *arg) {
  struct sched_store *s = arg;
  if (!s->due || s->in_flight || !s->synced || s->mirror_revision < s->wait_revision)
    return false;
  run_or_acquire(s);
  return false;
}

static void on_timer(void *arg) {
  struct sched_store *s = arg;
  s->due = true;
}

/* ---- */

struct sched_store *sched_store_new(struct loop *loop, struct bus *bus, const struct sched_store_config *config, struct err *err) {
  static const struct storec_lease_ops lease_ops = {on_granted, on_lease_lost};
  struct sched_store *s = xcalloc(1, sizeof *s);
  s->node = xstrdup(config->node);
  s->loop = loop;
  s->status = config->status;
  s->status_arg = config->status_arg;
  s->base_mono = loop_now(loop);
  s->base_ms = loop_wall(loop) / NS_PER_MS;
  s->timer = (struct loop_timer){.cb = on_timer, .arg = s};
  s->hook = (struct loop_hook){.cb = on_round_end, .arg = s};
  loop_hook_add(loop, &s->hook);
  s->storec = storec_new(bus, loop, config->stores, config->store_count, err);
  if (!s->storec) {
    sched_store_free(s);
    return NULL;
  }
  reset_core(s);
  s->links = link_watch_new(s->storec, on_links_changed, s);
  s->lease = storec_lease_new(s->storec, LEASE_NS, &lease_ops, s);
  return s;
}

const struct sched_core *sched_store_core(const struct sched_store *s) {
  return s->synced && !s->stale ? s->core : NULL;
}

int64_t sched_store_now_ms(const struct sched_store *s) {
  return now_ms(s);
}

void sched_store_free(struct sched_store *s) {
  if (!s)
    return;
  loop_hook_remove(s->loop, &s->hook);
  storec_mirror_free(s->mirror);
  link_watch_free(s->links);
  storec_lease_free(s->lease);
  storec_free(s->storec);
  loop_timer_cancel(s->loop, &s->timer); /* a commit that fails during the calls above sets it again */
  sched_core_free(s->core);
  sched_actions_fini(&s->actions);
  free(s->node);
  free(s);
}
