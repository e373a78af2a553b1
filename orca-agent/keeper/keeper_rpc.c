#include "orca-agent/keeper/keeper_rpc.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/file.h"
#include "common/list.h"
#include "common/log.h"
#include "common/spec/roles.h"
#include "orca-agent/backup/backup_relay.h"
#include "orca-agent/core/probes.h"
#include "orca-agent/core/roles.h"
#include "orca-agent/keeper/verdicts.h"
#include "orca-agent/volumes/volume_pause.h"
#include "proto/keeper.pb-c.h"

#define MAX_STREAMS 8u
#define MAX_ARGS 256u

/* A target as it was last sent on a stream. */
struct sent_target {
  char instance[AGENT_TARGET_KEY_MAX];
  char container[AGENT_CONTAINER_ID];
  int64_t started_ms, last_absence_ms;
  uint64_t revision, epoch;
  bool tls;
  bool seen;
};

struct stream {
  struct keeper_link *k;
  struct bus_call *call;
  struct sent_target *sent_target;
  size_t count;
  bool full_sent, blocked;
  struct buf paused;  /* ids of the containers that the keeper takes for paused, with a space after each */
  char log_level[16]; /* as it was last sent */
  struct stream *next;
};

struct keeper_link {
  struct keeper_context *ctx;
  struct bus_listener *listener;
  struct stream *streams;
};

/* ---- targets ---- */

static bool is_probed(const struct agent_instance *i) {
  return agent_has_probes(i) && i->want == AGENT_WANT_RUN && i->phase == MODEL__PHASE__PHASE_RUNNING && i->c.detailed && i->c.id[0];
}

/* Its container may still run, for instance while dockerd restarts: a target that was removed and set again would begin as not ready. */
static bool is_unsure(const struct agent_instance *i) {
  return i->want == AGENT_WANT_RUN && i->phase == MODEL__PHASE__PHASE_RUNNING && !i->c.detailed;
}

static Keeper__Target *bare_target(const struct keeper_context *ctx, const struct agent_instance *i, const char *key) {
  Keeper__Target *t = pb_new(&keeper__target__descriptor);
  t->instance = xstrdup(key);
  t->container_id = xstrdup(i->c.id);
  t->address = xstrdup(i->c.host_network ? ctx->agent->daemon->config.address : i->c.address);
  PB_SET(t, started_ms, i->c.started_ns / NS_PER_MS);
  return t;
}

static Keeper__Target *target_of(const struct keeper_context *ctx, const struct agent_instance *i) {
  struct agent_probes probes;
  if (agent_probes_of(i, &probes) < 0)
    return NULL;
  Keeper__Target *t = bare_target(ctx, i, i->id);
  t->readiness = probes.readiness;
  t->startup = probes.startup;
  t->liveness = probes.liveness;
  if (probes.start_limit_ms)
    PB_SET(t, start_limit_ms, probes.start_limit_ms);
  return t;
}

static struct sent_target *find_sent(struct stream *s, const char *instance) {
  for (size_t n = 0; n < s->count; n++)
    if (strcmp(s->sent_target[n].instance, instance) == 0)
      return &s->sent_target[n];
  return NULL;
}

/* The targets that the keeper is to have, and those of them that it has to be sent. */
struct wanted_targets {
  struct sent_target *list;
  size_t count, size, set_size;
  Keeper__Targets *message;
};

/* Returns whether the keeper lacks the target, or has another one under this key. */
static bool want(struct stream *s, struct wanted_targets *w, const struct agent_instance *i, const char *key, int64_t last_absence_ms) {
  struct sent_target *old = find_sent(s, key), entry = {.started_ms = i->c.started_ns / NS_PER_MS,
                                                        .last_absence_ms = last_absence_ms,
                                                        .revision = i->c.revision,
                                                        .epoch = i->c.epoch,
                                                        .tls = agent_probes_use_tls(i)};
  snprintf(entry.instance, sizeof entry.instance, "%s", key);
  memcpy(entry.container, i->c.id, sizeof entry.container);
  if (old)
    old->seen = true;
  ARRAY_PUSH(w->list, w->count, w->size) = entry;
  return !s->full_sent || !old || strcmp(old->container, entry.container) != 0 || old->started_ms != entry.started_ms ||
         old->last_absence_ms != entry.last_absence_ms || old->revision != entry.revision || old->tls != entry.tls;
}

static void want_named(struct stream *s, struct wanted_targets *w, const struct agent_instance *i) {
  char name[65], key[AGENT_TARGET_KEY_MAX];
  const Model__Probe *probe;
  for (size_t n = 0; (probe = agent_named_probe(i, n, name)); n++) {
    bool is_role = *name == AGENT_ROLE_MARK;
    snprintf(key, sizeof key, "%s%s", i->id, name);
    if (!want(s, w, i, key, is_role ? i->assigned->last_absence_ms : 0))
      continue;
    Keeper__Target *t = ARRAY_PUSH(w->message->set, w->message->n_set, w->set_size) = bare_target(s->k->ctx, i, key);
    *(is_role ? &t->role : &t->check) = agent_probe_filled(i, probe);
    if (is_role)
      PB_SET(t, last_absence_ms, i->assigned->last_absence_ms);
  }
}

static void want_instance(struct stream *s, struct wanted_targets *w, const struct agent_instance *i) {
  struct sent_target *old = is_unsure(i) ? find_sent(s, i->id) : NULL;
  if (old && strcmp(old->container, i->c.id) == 0) {
    old->seen = true;
    ARRAY_PUSH(w->list, w->count, w->size) = *old;
  }
  Keeper__Target *t = is_probed(i) && want(s, w, i, i->id, 0) ? target_of(s->k->ctx, i) : NULL;
  if (t)
    ARRAY_PUSH(w->message->set, w->message->n_set, w->set_size) = t;
  want_named(s, w, i);
}

/* Sends the differences between the current targets and those sent before. */
static void send_changes(struct stream *s) {
  struct keeper_context *ctx = s->k->ctx;
  /* Wait until all containers and assignments are known. From an incomplete list the keeper would remove targets, and later add them again as not
   * ready. */
  if (s->blocked || (!s->full_sent && !(ctx->agent->core->have_desired && agent_core_all_inspected(ctx->agent->core))))
    return;
  Keeper__Targets targets = KEEPER__TARGETS__INIT;
  struct wanted_targets wanted = {.message = &targets};
  PB_SET(&targets, full, !s->full_sent);
  targets.removed = xcalloc(s->count + 1, sizeof *targets.removed);
  for (size_t n = 0; n < s->count; n++)
    s->sent_target[n].seen = false;
  for (size_t n = 0; n < ctx->agent->core->count; n++)
    want_instance(s, &wanted, ctx->agent->core->instances[n]);
  for (size_t n = 0; s->full_sent && n < s->count; n++)
    if (!s->sent_target[n].seen)
      targets.removed[targets.n_removed++] = s->sent_target[n].instance;
  int rc = 0;
  char log_level[sizeof s->log_level] = "";
  if (ctx->agent->core->cluster)
    snprintf(log_level, sizeof log_level, "%s", *PB_STR(ctx->agent->core->cluster->log_level) ? ctx->agent->core->cluster->log_level : "info");
  bool level_due = *log_level && strcmp(log_level, s->log_level) != 0;
  if (level_due)
    targets.log_level = log_level;
  if (!s->full_sent || targets.n_set || targets.n_removed || level_due) {
    Keeper__Item item = KEEPER__ITEM__INIT;
    item.body_case = KEEPER__ITEM__BODY_TARGETS;
    item.targets = &targets;
    rc = bus_push(s->call, &item.base);
    s->blocked = rc == 1;
    if (rc == 0) {
      s->full_sent = true;
      if (level_due)
        memcpy(s->log_level, log_level, sizeof s->log_level);
      free(s->sent_target);
      s->sent_target = wanted.list;
      s->count = wanted.count;
      wanted.list = NULL;
    }
  }
  for (size_t n = 0; n < targets.n_set; n++)
    pb_free(targets.set[n]);
  free(targets.set);
  free(targets.removed);
  free(wanted.list);
}

/* Sends the pauses of containers that have begun or ended. */
static void send_pauses(struct stream *s) {
  const struct keeper_context *ctx = s->k->ctx;
  if (s->blocked || !s->full_sent || (!ctx->volumes->pauses && !s->paused.len))
    return;
  Keeper__Targets targets = KEEPER__TARGETS__INIT;
  Keeper__Item item = {PROTOBUF_C_MESSAGE_INIT(&keeper__item__descriptor), .body_case = KEEPER__ITEM__BODY_TARGETS, .targets = &targets};
  Keeper__Pauses *pauses = targets.pauses = pb_new(&keeper__pauses__descriptor);
  struct buf paused = BUF_INIT(AGENT_MAX_INSTANCES * AGENT_CONTAINER_ID);
  size_t size = 0;
  for (size_t n = 0; n < ctx->agent->core->count; n++) {
    const char *id = ctx->agent->core->instances[n]->c.id;
    int64_t left = volume_pause_left(ctx->volumes, id);
    if (left)
      buf_printf(&paused, "%s ", id);
    if (!*id || (left > 0) == (s->paused.len && strstr(buf_str(&s->paused), id)))
      continue;
    Keeper__Pause *pause = ARRAY_PUSH(pauses->list, pauses->n_list, size) = pb_new(&keeper__pause__descriptor);
    pause->container_id = xstrdup(id);
    PB_SET(pause, at_most_ms, (uint64_t)(left / NS_PER_MS));
  }
  s->blocked = pauses->n_list && bus_push(s->call, &item.base) == 1;
  buf_free(s->blocked ? &paused : &s->paused);
  if (!s->blocked)
    s->paused = paused;
  pb_free(pauses);
}

static void flush(struct stream *s) {
  send_changes(s);
  send_pauses(s);
}

void keeper_flush(struct keeper_link *k) {
  for (struct stream *s = k->streams; s; s = s->next)
    flush(s);
}

static void stream_free(struct stream *s) {
  LIST_UNLINK(s->k->streams, s);
  buf_free(&s->paused);
  free(s->sent_target);
  free(s);
}

static void on_cancelled(void *arg) {
  stream_free(arg);
}

static void on_ready(void *arg) {
  struct stream *s = arg;
  s->blocked = false;
  flush(s);
}

static void hello(struct keeper_link *k, struct bus_call *call) {
  static const struct bus_answer_ops ops = {.cancelled = on_cancelled, .ready = on_ready};
  struct err err;
  size_t count = 0;
  for (struct stream *s = k->streams; s; s = s->next)
    count++;
  struct stream *s = count < MAX_STREAMS ? xcalloc(1, sizeof *s) : NULL;
  if (!s) {
    err_set(&err, ERR_BUSY, "too many keepers");
    bus_fail(call, &err);
    return;
  }
  s->k = k;
  s->call = call;
  s->next = k->streams;
  k->streams = s;
  bus_answer_on(call, &ops, s);
  flush(s);
}

/* ---- verdicts ---- */

static void verdicts(struct keeper_link *k, const Keeper__Verdicts *m) {
  bool repeated = false;
  for (size_t n = 0; n < m->n_verdicts; n++) {
    struct agent_event ev = verdict_event(m->verdicts[n]);
    agent_event(k->ctx->agent, &ev);
    repeated |= ev.kind == AGENT_EV_NAMED_VERDICT;
  }
  if (repeated)
    verdicts_confirmed(k->ctx->verdicts);
}

static bool is_command(const Model__Probe *probe, const Keeper__Exec *m) {
  bool same = probe && probe->n_exec == m->n_argv;
  for (size_t n = 0; same && n < m->n_argv; n++)
    same = strcmp(probe->exec[n], m->argv[n]) == 0;
  return same;
}

/* The keeper may only run the commands of the instance's probes: its key gives no other access to containers. */
static bool is_probe(const struct agent_instance *i, const Keeper__Exec *m, bool *ret_of_spec) {
  struct agent_probes probes;
  const Model__Probe *named;
  *ret_of_spec = true;
  for (size_t n = 0; (named = spec_named_probe(agent_instance_spec(i), n)); n++)
    if (is_command(named, m))
      return true;
  if (agent_probes_of(i, &probes) < 0)
    return false;
  bool found = is_command(probes.readiness, m) || is_command(probes.startup, m) || is_command(probes.liveness, m);
  *ret_of_spec = probes.source != AGENT_PROBES_IMAGE;
  agent_probes_fini(&probes);
  return found;
}

static void exec(struct keeper_link *k, struct bus_conn *conn, struct bus_call *call, const Keeper__Exec *m) {
  struct err err;
  bool of_spec;
  const struct agent_instance *i = *PB_STR(m->container_id) ? agent_core_find_container(k->ctx->agent->core, m->container_id) : NULL;
  if (!i || strcmp(i->c.id, m->container_id) != 0 || strncmp(i->id, PB_STR(m->instance), strlen(i->id)) != 0)
    err_set(&err, ERR_NOT_FOUND, "no such container");
  else if (!m->n_argv || m->n_argv > MAX_ARGS)
    err_set(&err, ERR_INVALID, "exec requires a command");
  else if (!is_probe(i, m, &of_spec)) {
    err_set(&err, ERR_DENIED, "the command does not match any probe of %s", i->id);
    bus_conn_refused(conn, err.msg);
  } else {
    exec_run(k->ctx, call, m, of_spec);
    return;
  }
  bus_fail(call, &err);
}

/* ---- the listener ---- */

static void on_call(void *arg, struct bus_conn *conn, struct bus_call *call, const uint8_t *body, size_t len) {
  struct keeper_link *k = arg;
  struct err err;
  Keeper__Call *m = (Keeper__Call *)pb_unpack(&keeper__call__descriptor, body, len, &err);
  if (!m) {
    bus_conn_refused(conn, err.msg);
    bus_fail(call, &err);
    return;
  }
  switch (m->body_case) {
  case KEEPER__CALL__BODY_HELLO:
    hello(k, call);
    break;
  case KEEPER__CALL__BODY_VERDICTS: {
    verdicts(k, m->verdicts);
    Keeper__Done done = KEEPER__DONE__INIT;
    Keeper__Reply reply = KEEPER__REPLY__INIT;
    reply.body_case = KEEPER__REPLY__BODY_DONE;
    reply.done = &done;
    bus_reply(call, &reply.base);
    break;
  }
  case KEEPER__CALL__BODY_EXEC:
    exec(k, conn, call, m->exec);
    break;
  case KEEPER__CALL__BODY_TAKE_BACKUPS:
  case KEEPER__CALL__BODY_BACKUP_STEP:
  case KEEPER__CALL__BODY_BACKUP_REPORT:
    backup_relay_serve(k->ctx->backups->relay, call, m);
    break;
  case KEEPER__CALL__BODY__NOT_SET:
  case _KEEPER__CALL__BODY__CASE_IS_INT_SIZE:
    err_set(&err, ERR_UNSUPPORTED, "the agent does not support this call");
    bus_fail(call, &err);
    break;
  }
  pb_free(m);
}

/* Reads the keeper's key for each connection, so that a key created after the agent's start is accepted. */
static bool allow(void *arg, const char *public_key, char who[64], uint64_t *tag) {
  struct keeper_link *k = arg;
  char key[BUS_KEY_LEN + 1];
  if (bus_key_public(k->ctx->agent->daemon->config.key_dir, "keeper", key, NULL) < 0 || strcmp(key, public_key) != 0)
    return false;
  snprintf(who, 64, "keeper@%.50s", k->ctx->agent->core->node);
  *tag = 0;
  return true;
}

struct keeper_link *keeper_open(struct keeper_context *ctx, struct err *err) {
  static const struct bus_conn_ops ops = {.call = on_call};
  struct keeper_link *k = xcalloc(1, sizeof *k);
  char endpoint[PATH_MAX];
  k->ctx = ctx;
  if (mkdir(ctx->agent->daemon->config.run_dir, 0755) < 0 && errno != EEXIST) {
    err_errno(err, errno, "run_dir %s", ctx->agent->daemon->config.run_dir);
    free(k);
    return NULL;
  }
  snprintf(endpoint, sizeof endpoint, "ipc://%s/agent.sock", ctx->agent->daemon->config.run_dir);
  k->listener = bus_listen(ctx->agent->bus, endpoint, allow, &ops, k, err);
  if (!k->listener) {
    free(k);
    return NULL;
  }
  return k;
}

bool keeper_is_connected(const struct keeper_link *k) {
  return k->streams;
}

void keeper_close(struct keeper_link *k) {
  if (!k)
    return;
  bus_listener_free(k->listener);
  while (k->streams)
    stream_free(k->streams);
  free(k);
}
