#include "orca-agent/node/usage.h"

#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "orca-agent/node/cgroup.h"
#include "orca-agent/node/daemon_lags.h"
#include "orca-agent/node/figures.h"
#include "orca-agent/node/net_stats.h"
#include "orca-agent/node/node_status.h"
#include "orca-agent/node/usage_average.h"

#define EVERY (15 * NS_PER_SEC)
#define FIRST NS_PER_SEC /* delay of the first sample after a container has started */
#define WATCHED_EVERY_MIN (2 * NS_PER_SEC)
#define WATCHED_FOR_MAX (60 * NS_PER_SEC)
#define MEMORY_THRESHOLD 85u /* of [rebalance], when it says none */
#define NET_TRIES 4u         /* number of searches for a container's interface: a silent one may never be found */

struct sample {
  char instance[INSTANCE_ID_MAX];
  pid_t pid;
  struct cgroup_paths paths;
  struct cgroup_usage last;
  int64_t at;
  uint32_t cpu_milli;
  bool valid;
  bool ready, was_ready;       /* at this sample, and at the one before */
  char interface[IF_NAMESIZE]; /* the host's interface; "": unknown */
  unsigned net_tries;
  bool has_net;
  uint64_t net_rx, net_tx;
};

struct usage {
  struct agent_context *agent;
  struct daemon_lags *lags;
  struct loop_timer timer;
  struct sample *samples; /* one per running container, in the core's order */
  size_t count;
  bool fresh;
  int64_t watched_every, watched_until; /* sample more often until then */
  uint64_t node_cpu_ns, node_memory;
  struct usage_average average;
};

static struct sample *sample_of(const struct usage *u, const struct agent_instance *i) {
  for (size_t n = 0; n < u->count; n++)
    if (u->samples[n].pid == i->c.pid && strcmp(u->samples[n].instance, i->id) == 0)
      return &u->samples[n];
  return NULL;
}

static bool runs(const struct agent_instance *i) {
  return i->c.state == AGENT_C_RUNNING && i->c.detailed && i->c.pid > 0;
}

static void take(struct sample *s, int64_t now) {
  struct cgroup_usage got;
  if (!s->paths.text && cgroup_find("/proc", "/sys/fs/cgroup", s->pid, &s->paths) < 0) {
    s->valid = false;
    return;
  }
  bool before = s->valid;
  s->valid = cgroup_read(&s->paths, &got) == 0;
  if (!s->valid)
    return;
  if (before && now > s->at && got.cpu_ns >= s->last.cpu_ns)
    s->cpu_milli = (uint32_t)((double)(got.cpu_ns - s->last.cpu_ns) * 1000 / (double)(now - s->at));
  s->last = got;
  s->at = now;
}

static void take_net(struct sample *s, const char *address, bool again) {
  s->has_net = false;
  if (!*s->interface && (s->net_tries < NET_TRIES || again)) {
    s->net_tries++;
    if (net_stats_find("/proc", "/sys", address, s->interface) < 0)
      s->interface[0] = 0;
  }
  if (!*s->interface)
    return;
  s->has_net = net_stats_read("/sys", s->interface, &s->net_rx, &s->net_tx) == 0;
  if (!s->has_net)
    s->interface[0] = 0;
}

static void free_samples(struct usage *u) {
  for (size_t n = 0; n < u->count; n++)
    cgroup_paths_free(&u->samples[n].paths);
  free(u->samples);
}

static void update_status(struct usage *u) {
  const Model__ClusterSpec *cluster = u->agent->core->cluster;
  const Model__RebalancePolicy *policy = cluster ? cluster->rebalance : NULL;
  uint32_t threshold = policy ? PB_GET(policy, memory_threshold_percent, MEMORY_THRESHOLD) : MEMORY_THRESHOLD;
  const struct usage_sample sample = {loop_now(u->agent->loop), loop_wall(u->agent->loop) / NS_PER_MS, u->node_cpu_ns, u->node_memory};

  if (usage_average_add(&u->average, &sample, threshold, &u->agent->node))
    u->agent->report.node_dirty = true;
}

static void sample_all(struct usage *u) {
  const struct agent_core *core = u->agent->core;
  size_t count = 0;
  for (size_t n = 0; n < core->count; n++)
    count += runs(core->instances[n]);
  struct sample *now = xcalloc(count + 1, sizeof *now);
  count = 0;
  for (size_t n = 0; n < core->count; n++) {
    const struct agent_instance *i = core->instances[n];
    if (!runs(i))
      continue;
    struct sample *old = sample_of(u, i);
    if (old) {
      now[count] = *old;
      old->paths = (struct cgroup_paths){0}; /* it has moved */
    } else {
      memcpy(now[count].instance, i->id, sizeof now[count].instance);
      now[count].pid = i->c.pid;
    }
    now[count].was_ready = now[count].valid && now[count].ready;
    now[count].ready = i->ready;
    take(&now[count], loop_now(u->agent->loop));
    if (!i->c.host_network && !*i->sidecar)
      take_net(&now[count], i->c.address, u->watched_until > loop_now(u->agent->loop));
    count++;
  }
  free_samples(u);
  u->samples = now;
  u->count = count;
  if (cgroup_read_node("/proc", &u->node_cpu_ns, &u->node_memory) < 0)
    u->node_cpu_ns = u->node_memory = 0;
  u->fresh = true;
  update_status(u);
}

static void on_timer(void *arg) {
  struct usage *u = arg;
  sample_all(u);
  agent_node_status_check_reboot(u->agent);
  loop_timer_in(u->agent->loop, &u->timer, u->watched_until > loop_now(u->agent->loop) ? u->watched_every : EVERY);
}

struct usage *usage_open(struct agent_context *agent) {
  struct usage *u = xcalloc(1, sizeof *u);
  u->agent = agent;
  u->timer = (struct loop_timer){.cb = on_timer, .arg = u};
  loop_timer_in(u->agent->loop, &u->timer, FIRST);
  u->lags = daemon_lags_open(agent->loop, agent->daemon->config.run_dir);
  return u;
}

void usage_close(struct usage *u) {
  if (!u)
    return;
  loop_timer_cancel(u->agent->loop, &u->timer);
  free_samples(u);
  daemon_lags_close(u->lags);
  free(u);
}

void usage_changed(struct usage *u) {
  const struct agent_core *core = u->agent->core;
  for (size_t n = 0; n < core->count; n++) {
    if (!runs(core->instances[n]) || sample_of(u, core->instances[n]))
      continue;
    int64_t soon = loop_now(u->agent->loop) + FIRST;
    if (!loop_timer_is_set(&u->timer) || u->timer.at > soon)
      loop_timer_in(u->agent->loop, &u->timer, FIRST);
    return;
  }
}

void usage_watch(struct usage *u, uint32_t interval_ms, uint32_t for_ms) {
  int64_t now = loop_now(u->agent->loop), every = interval_ms * NS_PER_MS, length = for_ms * NS_PER_MS;
  bool began = u->watched_until > now;
  u->watched_every = every < WATCHED_EVERY_MIN ? WATCHED_EVERY_MIN : every > EVERY ? EVERY : every;
  u->watched_until = now + (length > WATCHED_FOR_MAX ? WATCHED_FOR_MAX : length);
  if (began || !loop_timer_is_set(&u->timer))
    return;
  loop_timer_in(u->agent->loop, &u->timer, 0);
}

bool usage_pending(const struct usage *u) {
  return u->fresh;
}

/* Sidecars follow their instance, whose usage has theirs. */
static bool is_sidecar_of(const char *id, const char *instance) {
  size_t len = strlen(PB_STR(instance));
  return strncmp(id, PB_STR(instance), len) == 0 && id[len] == '/';
}

static void add_sidecar(Node__Usage *instance, const struct sample *sample) {
  Node__SidecarUsage *sidecar = pb_new(&node__sidecar_usage__descriptor);
  sidecar->name = xstrdup(strrchr(sample->instance, '/') + 1);
  PB_SET(sidecar, cpu_milli, sample->cpu_milli);
  PB_SET(sidecar, memory, sample->last.memory);

  size_t capacity = instance->n_sidecars;
  ARRAY_PUSH(instance->sidecars, instance->n_sidecars, capacity) = sidecar;
}

void usage_add(struct usage *u, Node__StatusReport *m) {
  if (!u->fresh)
    return;
  u->fresh = false;
  PB_SET(m, cpu_ns, u->node_cpu_ns);
  PB_SET(m, memory_used, u->node_memory);
  m->figures = figures_read("/proc", "/sys");
  daemon_lags_add(u->lags, m->figures);
  m->usage = xcalloc(u->count + 1, sizeof *m->usage);
  for (size_t n = 0; n < u->count; n++) {
    const struct sample *s = &u->samples[n];
    Node__Usage *last = m->n_usage ? m->usage[m->n_usage - 1] : NULL;
    if (s->valid && last && is_sidecar_of(s->instance, last->instance)) {
      last->cpu_ns += s->last.cpu_ns;
      last->memory += s->last.memory;
      last->pids += s->last.pids;
      last->cpu_milli += s->cpu_milli;
      last->read_bytes += s->last.read_bytes;
      last->written_bytes += s->last.written_bytes;
      add_sidecar(last, s);
      continue;
    }
    if (!s->valid || strchr(strchr(s->instance, '/') + 1, '/'))
      continue;
    Node__Usage *one = pb_new(&node__usage__descriptor);
    one->instance = xstrdup(s->instance);
    PB_SET(one, cpu_ns, s->last.cpu_ns);
    PB_SET(one, memory, s->last.memory);
    PB_SET(one, pids, s->last.pids);
    PB_SET(one, cpu_milli, s->cpu_milli);
    if (!s->ready || !s->was_ready)
      PB_SET(one, of_start, true);
    if (s->last.has_io) {
      PB_SET(one, read_bytes, s->last.read_bytes);
      PB_SET(one, written_bytes, s->last.written_bytes);
    }
    if (s->has_net) {
      PB_SET(one, net_rx, s->net_rx);
      PB_SET(one, net_tx, s->net_tx);
    }
    m->usage[m->n_usage++] = one;
  }
}
