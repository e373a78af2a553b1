#include "orca-apiserver/volumes/volume_move.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/log.h"
#include "orca-apiserver/gateway/gateway.h"
#include "orca-apiserver/state/wanted_replicas.h"
#include "orca-apiserver/volumes/volume_end.h"

#define PAUSED_WITH "volume " /* begins Service.paused_with of services that a move has stopped */
#define OPEN_EVERY (500 * NS_PER_MS)
#define OPENS_MAX 120u
#define POLL (50 * NS_PER_MS)
#define STOPPED_MAX_MS 100000 /* a move that needs more for the rest is given up */
#define RECOVER_MS 150000     /* later than any such move */

enum step {
  MARK,         /* the copy on the new node does not count */
  OPEN,         /* both agents make their containers */
  TOUCH,        /* nodes may share one Docker, and then the volume: a file on the new node, */
  LOOK,         /* which the old one must not have, */
  UNTOUCH,      /* goes again */
  EMPTY,        /* what an earlier move has left on the new node */
  MEASURE,      /* how much there is */
  ROOM,         /* whether it fits */
  COPY,         /* everything, while the services run */
  COPY_CHANGES, /* what has changed meanwhile */
  STOP,         /* the services */
  WAIT,         /* until their containers are gone */
  COPY_REST,
  COMPARE,
  SWITCH, /* the new copy counts, the services start */
  OVER,
};
static const char *const step_texts[] = {
    [MARK] = "preparing",
    [OPEN] = "preparing",
    [TOUCH] = "preparing",
    [LOOK] = "preparing",
    [UNTOUCH] = "preparing",
    [EMPTY] = "preparing",
    [MEASURE] = "measuring",
    [ROOM] = "measuring",
    [COPY] = "copying while the services run",
    [COPY_CHANGES] = "copying what has changed",
    [STOP] = "stopping the services",
    [WAIT] = "stopping the services",
    [COPY_REST] = "copying the rest",
    [COMPARE] = "comparing",
    [SWITCH] = "switching",
    [OVER] = "",
};

struct volume_move {
  struct api *api;
  struct api_request *request; /* NULL: the client has gone */
  char project[64], from[64], to[64];
  struct api_smap volumes, services; /* names */
  struct volume_end source, target;
  enum step step, told;
  bool started, committing, ended, stopped, same; /* same: both nodes have the same volume */
  char marker[300];
  uint64_t size, copied;
  int64_t stopped_ns, interruption_ms, open_again_ns;
  unsigned opened;
  char error[600];
  struct loop_timer timer;
};

/* ---- which copy is in use ---- */

bool volume_is_old(const Model__Node *node, const char *volume) {
  return node && names_contain(node->old_volumes, node->n_old_volumes, volume);
}

const char *volume_node(const struct api_cache *cache, const char *volume) {
  struct api_records all = api_records(cache, API_NODE_STATUS);
  for (const Model__NodeStatus *status; (status = api_next(&all));)
    if (names_contain(status->volumes, status->n_volumes, volume) && !volume_is_old(api_cache_node(cache, PB_STR(status->name), NULL), volume))
      return PB_STR(status->name);
  return "";
}

/* ---- what moves together ---- */

static bool uses_one(const struct volume_move *m, const Model__ServiceSpec *spec) {
  for (size_t i = 0; i < spec->n_volumes; i++)
    if (api_smap_has(&m->volumes, PB_STR(spec->volumes[i]->source)))
      return true;
  return false;
}

static void add_service(struct volume_move *m, const Model__Service *s, const Model__ServiceSpec *spec, struct spec_faults *faults) {
  const char *pinned = spec->placement ? PB_STR(spec->placement->node) : "";
  if (*pinned && strcmp(pinned, m->to) != 0)
    spec_fault_add(faults, "", 0, 0, s->name, "its [service.placement] wants node %s", pinned);
  api_smap_slot(&m->services, s->name);
  for (size_t i = 0; i < spec->n_volumes; i++) {
    const Model__Volume *v = spec->volumes[i];
    if (PB_GET(v, shared, false))
      continue;
    if (v->n_options || (*PB_STR(v->driver) && strcmp(v->driver, "local") != 0))
      spec_fault_add(faults, "", 0, 0, PB_STR(v->source), "a volume with a driver or options of its own can't be moved");
    else
      api_smap_slot(&m->volumes, PB_STR(v->source));
  }
}

/* All services that use one of the volumes, and all volumes of those: a service runs where all of its volumes are. */
static void gather(struct volume_move *m, struct spec_faults *faults) {
  const struct api_cache *cache = &m->api->cache;
  for (size_t before = SIZE_MAX; before != m->services.count;) {
    before = m->services.count;
    struct api_records all = api_records(cache, API_SERVICES);
    for (const Model__Service *s; (s = api_next(&all));) {
      const Model__ServiceSpec *spec = api_service_spec(cache, s);
      if (spec && strcmp(PB_STR(s->project), m->project) == 0 && !api_smap_has(&m->services, s->name) && uses_one(m, spec))
        add_service(m, s, spec, faults);
    }
  }
}

static void check_target(const struct volume_move *m, struct spec_faults *faults) {
  const Model__Node *node = api_cache_node(&m->api->cache, m->to, NULL);
  if (!node)
    spec_fault_add(faults, "", 0, 0, "node", "there is no node %s", m->to);
  else if (!api_node_is_ready(&m->api->cache, m->to))
    spec_fault_add(faults, "", 0, 0, "node", "%s is not ready", m->to);
  else if (PB_GET(node, drain, false))
    spec_fault_add(faults, "", 0, 0, "node", "%s is being drained", m->to);
  if (node && !node_takes_project(node, m->project))
    spec_fault_add(faults, "", 0, 0, "node", "%s is not for project %s", m->to, m->project);
  if (strcmp(m->from, m->to) == 0)
    spec_fault_add(faults, "", 0, 0, "node", "the volume is on %s already", m->to);
}

/* ---- transactions ---- */

static void fail(struct volume_move *m, const char *why) {
  if (!m->error[0])
    snprintf(m->error, sizeof m->error, "%s", why);
}

static void go_on_in(struct volume_move *m, int64_t ns) {
  loop_timer_in(m->api->loop, &m->timer, ns);
}

static void on_seen(void *arg) {
  struct volume_move *m = arg;
  m->committing = false;
  go_on_in(m, 0);
}

static void on_committed(void *arg, bool succeeded, uint64_t revision, const struct err *err) {
  struct volume_move *m = arg;
  if (!succeeded) { /* services that must start again are tried until that succeeds */
    fail(m, err ? err->msg : "a record was changed by somebody else meanwhile: try again");
    m->committing = false;
    go_on_in(m, 200 * NS_PER_MS);
    return;
  }
  m->stopped = m->step == STOP;
  if (m->step == SWITCH)
    m->interruption_ms = (loop_now(m->api->loop) - m->stopped_ns) / NS_PER_MS;
  m->step++;
  m->started = false;
  api_wait_for_revision(m->api, revision, 5 * NS_PER_SEC, on_seen, m);
}

/* Adds the volumes to the old ones of a node, or removes them. */
static int mark_volumes(const struct volume_move *m, const char *name, bool old, struct storec_txn *txn) {
  uint64_t mod;
  const Model__Node *node = api_cache_node(&m->api->cache, name, &mod);
  if (!node)
    return -1;
  Model__Node copy = *node; /* shares its texts */
  char **list = xcalloc(node->n_old_volumes + m->volumes.count + 1, sizeof(char *));
  copy.n_old_volumes = 0;
  copy.old_volumes = list;
  for (size_t i = 0; i < node->n_old_volumes; i++) {
    const char *slash = strchr(node->old_volumes[i], '/');
    bool ours = slash && strncmp(node->old_volumes[i], m->project, (size_t)(slash - node->old_volumes[i])) == 0 &&
                strlen(m->project) == (size_t)(slash - node->old_volumes[i]) && api_smap_has(&m->volumes, slash + 1);
    if (!ours)
      list[copy.n_old_volumes++] = node->old_volumes[i];
  }
  size_t kept = copy.n_old_volumes;
  for (size_t i = 0; old && i < m->volumes.count; i++)
    list[copy.n_old_volumes++] = xasprintf("%s/%s", m->project, m->volumes.list[i].key);
  api_put(txn, API_NODES, name, mod, &copy.base);
  for (size_t i = kept; i < copy.n_old_volumes; i++)
    free(list[i]);
  free(list);
  return 0;
}

static void put_services(const struct volume_move *m, bool stop, struct storec_txn *txn) {
  char with[200];
  snprintf(with, sizeof with, PAUSED_WITH "%s/%s", m->project, m->volumes.list[0].key);
  for (size_t i = 0; i < m->services.count; i++) {
    uint64_t mod;
    const Model__Service *s = api_cache_service(&m->api->cache, m->project, m->services.list[i].key, &mod);
    if (!s || (stop ? s->stopped : strcmp(PB_STR(s->paused_with), with) != 0))
      continue;
    Model__Service copy = *s; /* shares its texts */
    PB_SET(&copy, paused, stop);
    PB_SET(&copy, stopped, stop);
    PB_SET(&copy, updated_ms, api_now_ms(m->api));
    copy.paused_with = stop ? with : NULL;
    api_put_service(txn, mod, &copy);
  }
}

static void change(struct volume_move *m) {
  struct storec_txn *txn = m->api->store_connected ? storec_txn_new() : NULL;
  int rc = txn ? 0 : -1;
  bool undo = m->error[0];
  if (rc == 0 && m->step == MARK)
    rc = mark_volumes(m, m->to, true, txn);
  if (rc == 0 && m->step == SWITCH && !undo) {
    rc = mark_volumes(m, m->to, false, txn) < 0 || mark_volumes(m, m->from, true, txn) < 0 ? -1 : 0;
    for (size_t i = 0; i < m->services.count; i++)
      api_service_event(m->api, txn, m->request, "volume.moved", m->project, m->services.list[i].key, "its volumes are on %s now, not on %s", m->to,
                        m->from);
  }
  if (rc == 0 && m->step != MARK)
    put_services(m, m->step == STOP, txn);
  if (rc == 0) {
    m->committing = true;
    api_commit(m->api, txn, on_committed, m);
    return;
  }
  storec_txn_free(txn);
  fail(m, "the store does not answer, or there is no memory");
}

/* ---- the programs on both nodes ---- */

static void run(struct volume_move *m, struct volume_end *end, const char *const *argv, bool with_input) {
  struct err err;
  if (!m->error[0] && volume_end_run(end, argv, with_input, &err) < 0)
    fail(m, err.msg);
}

/* Incremental archives of GNU tar: the first has everything, each further one what has changed since, and what is gone. */
static void copy(struct volume_move *m) {
  static const char *const options[] = {"tar",
                                        "--create",
                                        "--file=-",
                                        "--listed-incremental=/tmp/snapshot",
                                        "--no-check-device",
                                        "--sparse",
                                        "--xattrs",
                                        "--numeric-owner",
                                        "--warning=no-file-changed",
                                        "--warning=no-file-removed",
                                        "--warning=no-file-ignored",
                                        "--directory=/volumes",
                                        "--"};
  static const char *const unpack[] = {"tar",
                                       "--extract",
                                       "--file=-",
                                       "--listed-incremental=/dev/null",
                                       "--xattrs",
                                       "--numeric-owner",
                                       "--same-permissions",
                                       "--same-owner",
                                       "--delay-directory-restore",
                                       "--directory=/volumes",
                                       NULL};
  const char *pack[VOLUME_END_WORDS_MAX + 1] = {0};
  size_t count = sizeof options / sizeof *options;
  memcpy(pack, options, sizeof options);
  for (size_t i = 0; i < m->volumes.count && count < VOLUME_END_WORDS_MAX; i++)
    pack[count++] = m->volumes.list[i].key;
  m->source.to = &m->target;
  run(m, &m->target, unpack, true);
  run(m, &m->source, pack, false);
}

static void compare(struct volume_move *m) {
  static const char *const sums[] = {"find", "/volumes", "-type", "f", "-exec", "cksum", "{}", "+", NULL};
  m->source.to = NULL;
  m->source.digests = m->target.digests = true;
  run(m, &m->source, sums, false);
  run(m, &m->target, sums, false);
}

/* An agent does one thing at a time with volumes: a backup, or the end of an interrupted move, is waited for. */
static void open_again(struct volume_move *m) {
  struct err err;
  int64_t now = loop_now(m->api->loop);
  if (now < m->open_again_ns)
    return;
  m->open_again_ns = now + OPEN_EVERY;
  if (m->opened++ >= OPENS_MAX)
    fail(m, "a backup runs on one of the nodes: try again later");
  else if ((m->source.busy && volume_end_open(&m->source, m->project, &m->volumes, false, &err) < 0) ||
           (m->target.busy && volume_end_open(&m->target, m->project, &m->volumes, true, &err) < 0))
    fail(m, err.msg);
}

static void begin(struct volume_move *m) {
  static const char *const empty[] = {"find", "/volumes", "-mindepth", "2", "-delete", NULL};
  static const char *const measure[] = {"du", "--bytes", "--summarize", "/volumes", NULL};
  char folder[200];
  const char *const touch[] = {"touch", m->marker, NULL}, *const untouch[] = {"rm", "-f", m->marker, NULL};
  const char *const find_marker[] = {"find", folder, "-maxdepth", "1", "-path", m->marker, NULL};
  const char *const room[] = {"df", "--block-size=1", "--output=avail", folder, NULL};
  struct err err;
  m->started = true;
  snprintf(folder, sizeof folder, "%.*s", (int)(strrchr(m->marker, '/') - m->marker), m->marker);
  switch (m->step) {
  case MARK:
  case STOP:
  case SWITCH:
    change(m);
    break;
  case OPEN:
    if (volume_end_open(&m->source, m->project, &m->volumes, false, &err) < 0 || volume_end_open(&m->target, m->project, &m->volumes, true, &err) < 0)
      fail(m, err.msg);
    break;
  case TOUCH:
    run(m, &m->target, touch, false);
    break;
  case LOOK:
    run(m, &m->source, find_marker, false);
    break;
  case UNTOUCH:
    run(m, &m->target, untouch, false);
    break;
  case EMPTY:
    run(m, &m->target, empty, false);
    break;
  case MEASURE:
    run(m, &m->source, measure, false);
    break;
  case ROOM:
    run(m, &m->target, room, false);
    break;
  case COPY:
  case COPY_CHANGES:
  case COPY_REST:
    copy(m);
    break;
  case COMPARE:
    compare(m);
    break;
  case WAIT:
  case OVER:
    break;
  }
}

static void program_failed(struct volume_move *m, const struct volume_end *end, const char *what) {
  char why[500];
  snprintf(why, sizeof why, "%s on node %s: exit code %d: %.250s", what, end->node, end->exit_code, end->errors);
  fail(m, why);
}

static bool services_run(const struct volume_move *m) {
  for (size_t i = 0; i < m->services.count; i++) {
    size_t count, reported;
    api_cache_of_service(&m->api->cache, API_INSTANCES, m->project, m->services.list[i].key, &count);
    api_cache_of_service(&m->api->cache, API_INSTANCE_STATUS, m->project, m->services.list[i].key, &reported);
    if (count || reported)
      return true;
  }
  return false;
}

/* Whether the step has succeeded; false also while it goes on. */
static bool is_done(struct volume_move *m) {
  const struct volume_end *a = &m->source, *b = &m->target;
  if (m->step == WAIT)
    return !services_run(m);
  if (m->step == OPEN && (a->busy || b->busy))
    open_again(m);
  if (m->step == OPEN)
    return a->ready && b->ready;
  if (a->running || b->running || b->input) /* a pending write to stdin must complete before the next step starts */
    return false;
  switch (m->step) {
  case LOOK:
    m->same = m->source.text.len != 0;
    if (a->exit_code)
      program_failed(m, a, "looking at the volume");
    break;
  case TOUCH:
  case UNTOUCH:
    if (b->exit_code)
      program_failed(m, b, "writing into the volume");
    else if (m->same)
      fail(m, "both nodes have the same Docker, and so the same volume: there is nothing to move");
    break;
  case EMPTY:
    if (b->exit_code)
      program_failed(m, b, "emptying the volumes");
    break;
  case MEASURE:
    m->size = strtoull(buf_str(&m->source.text), NULL, 10);
    if (a->exit_code)
      program_failed(m, a, "measuring the volumes");
    break;
  case ROOM: {
    const char *line = strchr(buf_str(&m->target.text), '\n');
    uint64_t room = line ? strtoull(line, NULL, 10) : 0;
    if (b->exit_code)
      program_failed(m, b, "measuring the room");
    else if (room < m->size + m->size / 20)
      snprintf(m->error, sizeof m->error, "it does not fit: %" PRIu64 " MiB, and %s has %" PRIu64 " MiB free", m->size >> 20, m->to, room >> 20);
    break;
  }
  case COPY:
  case COPY_CHANGES:
  case COPY_REST:
    if (a->exit_code && (m->step == COPY_REST || a->exit_code != 1)) /* 1: a file has changed while it was read; it comes again */
      program_failed(m, a, "reading the volumes");
    else if (b->exit_code)
      program_failed(m, b, "writing the volumes");
    break;
  case COMPARE:
    if (a->exit_code || b->exit_code)
      program_failed(m, a->exit_code ? a : b, "comparing the volumes");
    else if (a->lines != b->lines || memcmp(a->digest, b->digest, sizeof a->digest) != 0)
      fail(m, "the copy is not the same");
    break;
  default:
    break;
  }
  return !m->error[0];
}

/* ---- the request ---- */

static enum api_piece fill_events(void *arg, struct buf *out) {
  struct volume_move *m = arg;
  if (!m->ended && strcmp(step_texts[m->told], step_texts[m->step]) == 0)
    return API_PIECE_NONE;
  m->told = m->step;
  struct api_json json = api_event_begin(out, !m->ended ? "step" : m->error[0] ? "failed" : "done");
  if (m->ended && m->error[0]) {
    api_json_str(&json, "error", m->error);
  } else if (!m->ended) {
    api_json_str(&json, "step", step_texts[m->step]);
  } else {
    api_json_array(&json, "volumes");
    for (size_t i = 0; i < m->volumes.count; i++)
      api_json_str(&json, NULL, m->volumes.list[i].key);
    api_json_array_end(&json);
    api_json_str(&json, "from", m->from);
    api_json_str(&json, "to", m->to);
    api_json_u64(&json, "bytes", m->copied);
    api_json_u64(&json, "stopped_ms", (uint64_t)m->interruption_ms);
  }
  api_event_end(&json);
  return m->ended ? API_PIECE_LAST : API_PIECE_SOME;
}

static void move_free(struct volume_move *m) {
  loop_timer_cancel(m->api->loop, &m->timer);
  volume_end_fini(&m->source);
  volume_end_fini(&m->target);
  api_smap_clear(&m->volumes, NULL);
  api_smap_clear(&m->services, NULL);
  free(m);
}

/* The client has gone, or has its answer. Services that are stopped by now are not left so. */
static void on_request_over(void *arg) {
  struct volume_move *m = arg;
  m->request = NULL;
  if (m->ended) {
    move_free(m);
    return;
  }
  if (m->step < STOP)
    fail(m, "the client has disconnected");
  go_on_in(m, 0);
}

static void end(struct volume_move *m) {
  m->ended = true;
  log_at(m->error[0] ? LOG_LEVEL_WARN : LOG_LEVEL_INFO, "a move of volumes has ended", "project", m->project, "volume", m->volumes.list[0].key, "to",
         m->to, "error", m->error[0] ? m->error : NULL);
  volume_end_fini(&m->source);
  volume_end_fini(&m->target);
  if (m->request)
    api_stream_wake(m->request);
  else
    move_free(m);
}

/* One step after the other. */
static void go_on(void *arg) {
  struct volume_move *m = arg;
  if (m->committing || m->ended)
    return;
  const char *broken = m->source.failure[0] ? m->source.failure : m->target.failure;
  if (*broken && m->step < SWITCH)
    fail(m, broken);
  if (m->stopped && m->step < SWITCH && loop_now(m->api->loop) - m->stopped_ns > STOPPED_MAX_MS * NS_PER_MS)
    fail(m, "the services would have been stopped for too long: so much changes in the volumes");
  if (m->error[0] && m->stopped) { /* they start again where they were */
    m->step = SWITCH;
    change(m);
  } else if (m->error[0] || m->step == OVER) {
    end(m);
    return;
  } else if (!m->started) {
    if (m->step == STOP)
      m->stopped_ns = loop_now(m->api->loop);
    begin(m);
    if (m->request)
      api_stream_wake(m->request);
  } else if (is_done(m)) {
    m->copied += m->step == COPY || m->step == COPY_CHANGES || m->step == COPY_REST ? m->source.bytes : 0;
    m->step++;
    m->started = false;
    go_on_in(m, 0);
    return;
  }
  if (!m->committing)
    go_on_in(m, m->error[0] && !m->stopped ? 0 : POLL);
}

static void on_changed(void *arg) {
  struct volume_move *m = arg;
  if (!m->committing && !m->ended)
    go_on_in(m, 0);
}

void volume_move_start(struct api_request *r, const char *project, const char *volume, const char *node) {
  static const struct api_stream_ops ops = {.fill = fill_events, .free = on_request_over};
  struct spec_faults faults = {0};
  char id[200];
  struct volume_move *m = xcalloc(1, sizeof *m);
  api_smap_slot(&m->volumes, volume);
  m->api = r->api;
  m->told = OVER;
  m->timer = (struct loop_timer){.cb = go_on, .arg = m};
  snprintf(id, sizeof id, "%s/%s", project, volume);
  snprintf(m->project, sizeof m->project, "%s", project);
  snprintf(m->from, sizeof m->from, "%s", volume_node(&r->api->cache, id));
  snprintf(m->to, sizeof m->to, "%s", node);
  snprintf(m->marker, sizeof m->marker, "/volumes/%.128s/.orca-move-%" PRIi64, volume, loop_now(r->api->loop));
  volume_end_init(&m->source, r->api, m->from, on_changed, m);
  volume_end_init(&m->target, r->api, m->to, on_changed, m);
  api_audit_target(r, project, "volume %s to %s", volume, m->to);
  if (*m->from) {
    gather(m, &faults);
    check_target(m, &faults);
  }
  if (!*m->from)
    api_fail_with(r, ERR_NOT_FOUND, "no node has the volume %s", id);
  else if (faults.count)
    api_fail_faults(r, ERR_UNPROCESSABLE, &faults);
  if (!*m->from || faults.count) {
    move_free(m);
  } else {
    m->request = r;
    api_reply_stream(r, &ops, m);
    go_on_in(m, 0);
  }
  spec_faults_free(&faults);
}

/* ---- records that nobody else corrects ---- */

/* Whether a container runs on the node with the volume, PROJECT/NAME. */
static bool runs_with(const struct api_cache *cache, const char *node, const char *volume) {
  const char *slash = strchr(volume, '/');
  struct api_records all = api_records(cache, API_INSTANCES);
  for (const Model__Instance *instance; slash && (instance = api_next(&all));) {
    const Model__InstanceStatus *status = api_cache_instance_status(cache, instance);
    const char *project = PB_STR(instance->project);
    if (strcmp(PB_STR(instance->node), node) != 0 || !status || status->phase != MODEL__PHASE__PHASE_RUNNING ||
        strlen(project) != (size_t)(slash - volume) || strncmp(project, volume, strlen(project)) != 0)
      continue;
    if (api_spec_volume(api_spec(cache, project, instance->service, instance->revision), slash + 1))
      return true;
  }
  return false;
}

/* The copy in use was lost with its node, and a service has begun again with the old one, or with a new volume of that name. */
static bool use_old_copies(struct api *api) {
  struct api_records all = api_records(&api->cache, API_NODES);
  for (const Model__Node *node; (node = api_next(&all));) {
    for (size_t k = 0; k < node->n_old_volumes; k++) {
      if (!runs_with(&api->cache, PB_STR(node->name), node->old_volumes[k]))
        continue;
      Model__Node *copy = (Model__Node *)(void *)pb_clone(&node->base);
      struct storec_txn *txn = storec_txn_new();
      free(copy->old_volumes[k]);
      copy->old_volumes[k] = copy->old_volumes[--copy->n_old_volumes];
      api_put_at(txn, all.key, all.mod, &copy->base);
      api_commit(api, txn, api_ignore_commit, NULL);
      pb_free(copy);
      return true;
    }
  }
  return false;
}

void volume_moves_recover(struct api *api) {
  struct api_records all = api_records(&api->cache, API_SERVICES);
  if (use_old_copies(api))
    return;
  for (const Model__Service *s; (s = api_next(&all));) {
    if (strncmp(PB_STR(s->paused_with), PAUSED_WITH, strlen(PAUSED_WITH)) != 0 || s->updated_ms + RECOVER_MS > api_now_ms(api))
      continue;
    struct storec_txn *txn = storec_txn_new();
    Model__Service copy = *s; /* shares its texts */
    copy.has_paused = copy.paused = 0;
    copy.has_stopped = copy.stopped = 0;
    copy.paused_with = NULL;
    api_put_at(txn, all.key, all.mod, &copy.base);
    api_service_event(api, txn, NULL, "service.resumed", s->project, s->name, "the move of its volume was interrupted: it runs again, where it was");
    api_commit(api, txn, api_ignore_commit, NULL);
    return; /* the next one in the next round */
  }
}
