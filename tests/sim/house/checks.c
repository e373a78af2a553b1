#include "tests/sim/house/checks.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/ids.h"
#include "tests/sim/house/cluster.h"
#include "tests/sim/house/deploys.h"
#include "tests/sim/house/members.h"
#include "tests/sim/house/net.h"
#include "tests/sim/house/order.h"
#include "tests/sim/house/storage.h"
#include "tests/sim/house/store.h"
#include "tests/sim/house/time.h"

#define SERVICES 8
#define NUMBERS 512

/* What a decision may not know yet: it is made on what its daemon had heard, and stored later. */
#define NEWS_TIME (5 * NS_PER_SEC)
/* After this time without a fault near it a node does as it is told, and the masters know how it is. */
#define CALM_TIME (20 * NS_PER_SEC)
/* How long a container may outlive the news that it is to end: slow calls of Docker, and the time to end by itself. */
#define END_TIME (120 * NS_PER_SEC)

/* An instance as the store has it. */
struct instance {
  bool exists, ready, drained;
  Model__Desired desired;
  uint64_t epoch, revision;
  unsigned node; /* index + 1; 0: none */
  int64_t ready_since, ready_until, stopped_at, drained_at;
  int64_t started_ms; /* of the run that the status is about */
};

struct service {
  struct instance *instances[NUMBERS]; /* by number */
  uint32_t replicas, max_unavailable;
  int64_t changed_at;       /* what is wanted of it */
  int64_t count_changed_at; /* how many */
  uint64_t idle;            /* the last revision that blue-green kept without requests */
  unsigned last;
  bool ended_ready; /* an instance that was ready is to end, since this step */
};

static struct {
  struct house_result *result;
  struct service services[SERVICES];
  bool node_ready[NODES_MAX], node_suspected[NODES_MAX];
  int64_t nodes_changed_at;
  struct loop_timer container_timer;
  bool any_ended;
} k;

/* ---- the store's records ---- */

static void *unpack(const ProtobufCMessageDescriptor *type, const char *key, const uint8_t *value, size_t len) {
  struct err err;
  void *m = pb_unpack(type, value, len, &err);
  if (!m)
    house_fault("%s: %s", key, err.msg);
  return m;
}

static void free_message(void *m) {
  protobuf_c_message_free_unpacked(m, NULL);
}

/* The service of PREFIX shop/sN, and the rest of the key. */
static struct service *service_of(const char *key, const char *prefix, const char **ret_rest) {
  size_t len = strlen(prefix);
  if (strncmp(key, prefix, len) != 0 || strncmp(key + len, "shop/s", 6) != 0)
    return NULL;
  *ret_rest = key + len + 7;
  return &k.services[(key[len + 6] - '0') % SERVICES];
}

static struct instance *instance_of(struct service *s, const char *rest) {
  uint64_t number = strtoull(rest + 1, NULL, 10);
  if (number >= NUMBERS)
    return NULL;
  if (!s->instances[number])
    s->instances[number] = calloc(1, sizeof(struct instance));
  s->last = number > s->last ? (unsigned)number : s->last;
  return s->instances[number];
}

static unsigned node_index(const char *name) {
  return *name ? (unsigned)strtoul(name + 1, NULL, 10) : 0;
}

/* While many nodes are lost at once, the scheduler takes them for alive behind a broken network (node_loss.h). */
static bool is_on_ready_node(const struct instance *i) {
  unsigned lost = 0;
  for (unsigned n = 0; n < cluster.count; n++)
    lost += !k.node_ready[n];
  return i->node && (k.node_ready[i->node - 1] || (lost >= 2 && 2 * lost >= cluster.count));
}

static void on_instance(struct service *s, struct instance *i, const char *key, const uint8_t *value, size_t len) {
  Model__Instance *m = value ? unpack(&model__instance__descriptor, key, value, len) : NULL;
  bool ended = i->exists && i->desired == MODEL__DESIRED__DESIRED_RUN && (!m || m->desired != MODEL__DESIRED__DESIRED_RUN);
  if (ended && i->ready && store_sent_at() - i->ready_since > NEWS_TIME && i->revision != s->idle && is_on_ready_node(i))
    s->ended_ready = k.any_ended = true;
  if (m && m->epoch != i->epoch)
    i->ready = i->drained = false;
  if ((!m || m->desired == MODEL__DESIRED__DESIRED_STOP) && !i->stopped_at)
    i->stopped_at = time_now();
  i->exists = m;
  if (m) {
    if (m->desired != MODEL__DESIRED__DESIRED_STOP)
      i->stopped_at = 0;
    i->desired = m->desired;
    i->epoch = m->epoch;
    i->revision = m->revision;
    i->node = node_index(PB_STR(m->node));
    house_say("    %s: %s",
              m->desired == MODEL__DESIRED__DESIRED_RUN     ? "run"
              : m->desired == MODEL__DESIRED__DESIRED_DRAIN ? "drain"
                                                            : "stop",
              PB_STR(m->reason));
    free_message(m);
  }
}

static bool is_calm(const struct node *node) {
  bool parted = cluster.parted || !store_has_quorum((unsigned)(node - cluster.nodes)); /* two cut links can isolate a master too */
  return node->power && !parted && time_now() - node->calm_since > CALM_TIME;
}

/* Also the masters, and the node of the instance. */
static bool all_calm(const struct node *node, const struct instance *i) {
  bool calm = is_calm(node) && (!i || !i->node || is_calm(&cluster.nodes[i->node - 1])) && time_now() - k.nodes_changed_at > CALM_TIME;
  for (unsigned n = 0; n < cluster.masters; n++)
    calm &= is_calm(&cluster.nodes[n]);
  return calm;
}

/* What keepers and agents say of a container is compared with how it is. */
static void check_ready(const struct service *s, const struct instance *i, const Model__InstanceStatus *m, bool ready) {
  const struct engine_container *c = i->node ? engine_find(cluster.nodes[i->node - 1].engine, PB_STR(m->container_id)) : NULL;
  if (!c || PB_GET(m, started_ms, 0) != c->c.started_ns / NS_PER_MS) /* news of an earlier run */
    return;
  /* An agent that started without a master learns only later that there are probes. */
  const void *agent = cluster.nodes[i->node - 1].processes[AGENT].part;
  if (!agent || time_now() - house_agent_was_alone(agent) <= NEWS_TIME)
    return;
  if (ready && !i->ready && !c->answered)
    house_fault("%s is ready, and has never answered a probe", c->c.name);
  /* Docker may have failed to say how its sidecars are, and the probes of a deleted service are gone. */
  char revision[KEY_MAX];
  key_numbered(revision, KEY_REVISIONS, m->project, m->service, i->revision);
  if ((m->n_containers && c->engine->faults) || !s->replicas || !store_find(revision))
    return;
  if (!ready && i->ready && i->desired == MODEL__DESIRED__DESIRED_RUN && i->started_ms == m->started_ms && m->phase == MODEL__PHASE__PHASE_RUNNING &&
      c->c.state == AGENT_C_RUNNING && time_now() - c->ready_at > NEWS_TIME)
    house_fault("%s answers, and is not ready any more", c->c.name);
}

/* Nobody cuts the requests of an instance that has drained. */
static void check_drained(const struct instance *i, const char *id) {
  for (unsigned n = 0; n < cluster.count; n++) {
    const struct node *node = &cluster.nodes[n];
    if (node->processes[PROXY].part && house_proxy_uses(node->processes[PROXY].part, id) && all_calm(node, i))
      house_fault("%s has drained, and still has requests from %s", id, node->name);
  }
}

static void on_status(const struct service *s, struct instance *i, const char *key, const uint8_t *value, size_t len) {
  Model__InstanceStatus *m = value ? unpack(&model__instance_status__descriptor, key, value, len) : NULL;
  bool ready = m && m->epoch == i->epoch && PB_GET(m, ready, false), drained = m && m->epoch == i->epoch && PB_GET(m, drained, false);
  char id[INSTANCE_ID_MAX];
  if (m) {
    check_ready(s, i, m, ready);
    i->started_ms = PB_GET(m, started_ms, 0);
  }
  if (drained && !i->drained) {
    instance_id(id, m->project, m->service, m->number);
    check_drained(i, id);
  }
  if (i->ready && !ready)
    i->ready_until = time_now();
  else if (!i->ready && ready)
    i->ready_since = time_now();
  if (drained && !i->drained)
    i->drained_at = time_now();
  i->ready = ready;
  i->drained = drained;
  if (m)
    free_message(m);
}

static void on_service(struct service *s, const char *key, const uint8_t *value, size_t len) {
  Model__Service *m = value ? unpack(&model__service__descriptor, key, value, len) : NULL;
  uint32_t replicas = m && !PB_GET(m, stopped, false) ? m->replicas : 0;
  s->changed_at = time_now();
  if (replicas != s->replicas)
    s->count_changed_at = time_now();
  s->replicas = replicas;
  if (m)
    free_message(m);
}

static void on_revision(struct service *s, const char *key, const uint8_t *value, size_t len) {
  Model__Revision *m = value ? unpack(&model__revision__descriptor, key, value, len) : NULL;
  if (!m)
    return;
  const Model__DeployPolicy *deploy = m->spec->deploy;
  bool recreate = deploy && PB_GET(deploy, strategy, MODEL__DEPLOY_STRATEGY__ROLLING) == MODEL__DEPLOY_STRATEGY__RECREATE;
  uint32_t allowed = recreate ? UINT32_MAX : deploy ? PB_GET(deploy, max_unavailable, 0) : 0;
  if (allowed > s->max_unavailable) /* of any revision: some go back to an older one */
    s->max_unavailable = allowed;
  free_message(m);
}

static void on_rollout(struct service *s, const char *key, const uint8_t *value, size_t len) {
  Model__Rollout *m = value ? unpack(&model__rollout__descriptor, key, value, len) : NULL;
  if (!m)
    return;
  if (PB_GET(m, idle_revision, 0))
    s->idle = m->idle_revision;
  free_message(m);
}

static void on_node_status(const char *key, const uint8_t *value, size_t len) {
  Model__NodeStatus *m = value ? unpack(&model__node_status__descriptor, key, value, len) : NULL;
  unsigned index = node_index(key + strlen(KEY_NODE_STATUS)) - 1;
  /* If other daemons of a node answer, its instances count as running. */
  bool ready = m && (PB_GET(m, state, MODEL__NODE_STATE__NODE_READY) == MODEL__NODE_STATE__NODE_READY || PB_GET(m, machine_answers, false));
  if (m && !ready)
    house_say("    unreachable: %s", PB_STR(m->reason));
  else if (m && PB_GET(m, machine_answers, false))
    house_say("    only its agent is unreachable");
  if (k.node_ready[index] && !ready && all_calm(&cluster.nodes[index], NULL))
    house_fault("n%u is well, and said to be unreachable", index + 1);
  if (ready != k.node_ready[index])
    k.nodes_changed_at = time_now();
  k.node_ready[index] = ready;
  k.node_suspected[index] = m && PB_GET(m, suspected, false);
  if (m)
    free_message(m);
}

void checks_changed(const char *key, const uint8_t *value, size_t len) {
  const char *rest;
  struct service *s;
  struct instance *i;
  house_say("  %s %s", value ? "put" : "delete", key);
  storage_changed(key, value, len);
  deploys_changed(key, value, len);
  order_changed(key, value, len);
  members_changed(key, value, len);
  if ((s = service_of(key, KEY_INSTANCES, &rest)) && (i = instance_of(s, rest)))
    on_instance(s, i, key, value, len);
  else if ((s = service_of(key, KEY_INSTANCE_STATUS, &rest)) && (i = instance_of(s, rest)))
    on_status(s, i, key, value, len);
  else if ((s = service_of(key, KEY_SERVICES, &rest)))
    on_service(s, key, value, len);
  else if ((s = service_of(key, KEY_REVISIONS, &rest)))
    on_revision(s, key, value, len);
  else if ((s = service_of(key, KEY_ROLLOUTS, &rest)))
    on_rollout(s, key, value, len);
  else if (strncmp(key, KEY_NODE_STATUS, strlen(KEY_NODE_STATUS)) == 0)
    on_node_status(key, value, len);
}

/* ---- the budget of rollouts ---- */

/* The scheduler ends what is ready only while enough others are. */
static void check_budget(const struct service *s) {
  int64_t now = store_sent_at(); /* the time of the decision: the store may apply it much later */
  uint32_t ready = 0, budget = s->replicas > s->max_unavailable ? s->replicas - s->max_unavailable : 0;
  if (now - s->changed_at < NEWS_TIME || now - k.nodes_changed_at < NEWS_TIME)
    return;
  for (unsigned n = 0; n <= s->last; n++) {
    const struct instance *i = s->instances[n];
    if (i && i->exists && i->desired == MODEL__DESIRED__DESIRED_RUN && is_on_ready_node(i))
      ready += i->ready || (i->ready_until && now - i->ready_until < NEWS_TIME);
  }
  if (ready < budget)
    house_fault("s%u: %u are left ready, and %u of %u must be", (unsigned)(s - k.services), ready, budget, s->replicas);
}

void checks_step(void) {
  deploys_step();
  if (!k.any_ended)
    return;
  k.any_ended = false;
  for (int i = 0; i < SERVICES; i++) {
    if (k.services[i].ended_ready)
      check_budget(&k.services[i]);
    k.services[i].ended_ready = false;
  }
}

/* ---- containers ---- */

static bool is_same_service(const struct agent_container *a, const struct agent_container *b) {
  return strcmp(a->service, b->service) == 0 && strcmp(a->project, b->project) == 0;
}

/* Returns true if the agent cannot stop this replaced container because Docker hangs or restarts. docs/cluster/servers.md documents this limit. */
static bool is_beyond_its_agent(const struct service *s, const struct engine *engine, const struct agent_container *c) {
  const struct instance *i = c->number < NUMBERS ? s->instances[c->number] : NULL;
  return (!i || !i->exists || i->desired == MODEL__DESIRED__DESIRED_STOP) &&
         (!engine->up || (engine->hangs_until && time_now() < engine->hangs_until + NEWS_TIME));
}

void checks_started(const struct engine *engine, struct engine_container *started) {
  const struct agent_container *c = &started->c;
  const struct service *s = &k.services[(c->service[1] - '0') % SERVICES];
  unsigned alive = 0;
  k.result->starts++;
  if (*c->sidecar)
    return;
  house_say("  %s starts, epoch %" PRIu64 ", revision %" PRIu64, c->name, c->epoch, c->revision);
  storage_started(engine, started);
  order_started(started);
  members_started(started);
  for (unsigned i = 0; i < cluster.count; i++) {
    const struct engine *other = cluster.nodes[i].engine;
    for (size_t n = 0; n < other->count; n++) {
      const struct agent_container *o = &other->containers[n]->c;
      if (o->state != AGENT_C_RUNNING || *o->sidecar || !is_same_service(o, c))
        continue;
      alive += !is_beyond_its_agent(s, other, o);
      if (!o->stops_on_partition || !is_beyond_its_agent(s, other, o))
        members_check_pair(started, other->containers[n]);
      if (other != engine && o->number == c->number && strcmp(o->spec_hash, c->spec_hash) == 0) /* else of a deleted service of that name */
        house_fault("%s starts while %s still runs", c->name, o->name);
    }
  }
  /* on_partition = "stop", and instances are never replaced by more than one: whatever happens to the network, there are never more than wanted. */
  if (c->stops_on_partition && alive > s->replicas && time_now() - s->count_changed_at > END_TIME)
    house_fault("%s starts, and %u run of %u", c->name, alive, s->replicas);
}

/* A container whose placement is over ends soon after its agent has heard of it. */
static void look_at_containers(void *arg) {
  (void)arg;
  for (unsigned n = 0; n < cluster.count; n++) {
    const struct node *node = &cluster.nodes[n];
    const void *agent = node->processes[AGENT].part;
    for (size_t i = 0; i < node->engine->count; i++) {
      struct engine_container *c = node->engine->containers[i];
      char id[INSTANCE_ID_MAX];
      instance_id(id, c->c.project, c->c.service, c->c.number);
      if (c->c.state != AGENT_C_RUNNING || !agent || !node->engine->up || !house_agent_ends(agent, id, c->c.epoch))
        c->ends_since = 0;
      else if (!c->ends_since)
        c->ends_since = time_now();
      else if (time_now() - c->ends_since > END_TIME)
        house_fault("%s still runs, and its agent has known for %d s that it is to end", c->c.name, (int)(END_TIME / NS_PER_SEC));
    }
  }
  loop_timer_in(time_world(), &k.container_timer, 5 * NS_PER_SEC);
}

/* ---- requests ---- */

static const struct engine_container *find_container(const struct instance *i, const char *project, const char *service, uint64_t number) {
  const struct engine *engine = i->node ? cluster.nodes[i->node - 1].engine : NULL;
  for (size_t n = 0; engine && n < engine->count; n++) {
    const struct agent_container *c = &engine->containers[n]->c;
    if (c->number == number && !*c->sidecar && strcmp(c->service, service) == 0 && strcmp(c->project, project) == 0)
      return engine->containers[n];
  }
  return NULL;
}

/* Proxies that masters can reach send nothing to an instance that has drained, or was told to stop. */
void checks_requested(const struct node *by, const char *instance, uint64_t version) {
  const char *rest;
  char key[KEY_MAX], project[64], name[64];
  uint64_t number;
  k.result->requests++;
  if (!instance_id_parse(instance, project, name, &number))
    return;
  key_numbered(key, KEY_INSTANCES, project, name, number);
  struct service *s = service_of(key, KEY_INSTANCES, &rest);
  const struct instance *i = s ? instance_of(s, rest) : NULL;
  if (!i || !all_calm(by, i))
    return;
  const struct engine_container *c = find_container(i, project, name, number);
  if (!c || c->c.state != AGENT_C_RUNNING) /* it ended by itself */
    return;
  if (i->stopped_at)
    house_fault("%s sends a request to %s, which was told to stop %.3f s ago (routes of revision %" PRIu64 ")", by->name, instance,
                (double)(time_now() - i->stopped_at) / 1e9, version);
  else if (i->exists && i->drained)
    house_fault("%s sends a request to %s, which drained %.3f s ago (routes of revision %" PRIu64 ")", by->name, instance,
                (double)(time_now() - i->drained_at) / 1e9, version);
}

/* ---- checks after the last fault ---- */

static bool is_on_dead_node(const struct instance *i) {
  return i->node && cluster.nodes[i->node - 1].dead;
}

void checks_reported(void) {
  for (unsigned n = 0; n < cluster.count; n++) {
    const struct engine *engine = cluster.nodes[n].engine;
    for (size_t at = 0; at < engine->count; at++) {
      const struct engine_container *c = engine->containers[at];
      const struct instance *i = c->c.number < NUMBERS ? k.services[(c->c.service[1] - '0') % SERVICES].instances[c->c.number] : NULL;
      if (i && i->exists && i->node == n + 1 && i->desired == MODEL__DESIRED__DESIRED_RUN && !*c->c.sidecar && c->c.state == AGENT_C_RUNNING &&
          c->answered && time_now() - c->ready_at > CALM_TIME && i->started_ms != c->c.started_ns / NS_PER_MS)
        house_fault("%s runs, and the store does not know of its start", c->c.name);
    }
  }
}

/* Every proxy knows all instances. */
static void check_routes(const Model__Service *m, unsigned ready) {
  char host[80];
  snprintf(host, sizeof host, "%s.test", m->name);
  for (unsigned n = 0; n < cluster.count; n++) {
    const void *proxy = cluster.nodes[n].processes[PROXY].part;
    int known = proxy ? house_proxy_count(proxy, host) : -1;
    if (known >= 0 && (unsigned)known != ready)
      house_fault("%s: the proxy on n%u knows %d instances of %u", m->name, n + 1, known, ready);
  }
}

static void check_service(const Model__Service *m) {
  char key[KEY_MAX];
  unsigned index = (unsigned)(m->name[1] - '0'), running = 0, existing = 0;
  const struct service *s = &k.services[index];
  key_service(key, KEY_ROLLOUTS, m->project, m->name);
  const struct store_record *r = store_find(key);
  Model__Rollout *rollout = r ? unpack(&model__rollout__descriptor, key, r->value, r->len) : NULL;
  uint32_t wanted = PB_GET(m, stopped, false) ? 0 : m->replicas;
  bool back = rollout && rollout->state == MODEL__ROLLOUT_STATE__ROLLOUT_ROLLED_BACK;
  uint64_t revision = back ? rollout->stable_revision : m->revision;
  for (unsigned n = 0; n <= s->last; n++) {
    const struct instance *i = s->instances[n];
    existing += i && i->exists && !(is_on_dead_node(i) && i->desired == MODEL__DESIRED__DESIRED_STOP);
    running += i && i->exists && i->ready && i->revision == revision && i->desired == MODEL__DESIRED__DESIRED_RUN;
  }
  if (!rollout)
    house_fault("%s: no rollout", m->name);
  else if (running != wanted || existing != wanted)
    house_fault("%s: %u of revision %" PRIu64 " are ready, %u exist, %u are wanted (state %d, %s, %s)", m->name, running, revision, existing, wanted,
                (int)rollout->state, PB_STR(rollout->phase), PB_STR(rollout->reason));
  else if (wanted && rollout->state != MODEL__ROLLOUT_STATE__ROLLOUT_COMPLETE && !back)
    house_fault("%s: its rollout is in state %d: %s", m->name, (int)rollout->state, PB_STR(rollout->phase));
  check_routes(m, running);
  if (rollout)
    free_message(rollout);
}

static unsigned containers_on(const struct node *node) {
  unsigned n = 0;
  for (size_t i = 0; i < node->engine->count; i++)
    n += node->engine->containers[i]->c.state == AGENT_C_RUNNING && !*node->engine->containers[i]->c.sidecar;
  return n;
}

void checks_settled(const struct node *drained) {
  size_t count;
  unsigned wanted = 0, running = 0;
  const struct store_record *const *list = store_range(KEY_SERVICES, &count);
  for (size_t i = 0; i < count && !k.result->violated; i++) {
    Model__Service *m = unpack(&model__service__descriptor, list[i]->key, list[i]->value, list[i]->len);
    wanted += PB_GET(m, stopped, false) ? 0 : m->replicas;
    check_service(m);
    free_message(m);
  }
  for (unsigned i = 0; i < cluster.count; i++)
    running += containers_on(&cluster.nodes[i]);
  for (unsigned i = 0; i < cluster.count; i++)
    if (k.node_ready[i] && k.node_suspected[i])
      house_fault("n%u is still suspected", i + 1);
  if (running != wanted)
    house_fault("%u containers run, and %u are wanted", running, wanted);
  deploys_settled();
  if (drained && containers_on(drained))
    house_fault("%u containers run on %s, which was drained", containers_on(drained), drained->name);
}

/* ---- */

void checks_begin(struct house_result *ret) {
  memset(&k, 0, sizeof k);
  k.result = ret;
  k.container_timer = (struct loop_timer){.cb = look_at_containers};
  loop_timer_in(time_world(), &k.container_timer, 5 * NS_PER_SEC);
}

void checks_end(void) {
  for (int i = 0; i < SERVICES; i++)
    for (unsigned n = 0; n < NUMBERS; n++)
      free(k.services[i].instances[n]);
}
