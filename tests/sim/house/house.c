#include "tests/sim/house/house.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/log.h"
#include "common/spec/ids.h"
#include "tests/sim/house/acknowledged.h"
#include "tests/sim/house/checks.h"
#include "tests/sim/house/cluster.h"
#include "tests/sim/house/deploys.h"
#include "tests/sim/house/disk.h"
#include "tests/sim/house/members.h"
#include "tests/sim/house/net.h"
#include "tests/sim/house/order.h"
#include "tests/sim/house/storage.h"
#include "tests/sim/house/store.h"
#include "tests/sim/house/time.h"

#define SERVICES 4

static struct {
  bool trace;
  bool storage;          /* its services have volumes */
  bool exchanges;        /* they exchange domains: deploys.h */
  bool ordered;          /* they wait for one another: order.h */
  unsigned most_members; /* of a service: members.h; 0: they have none */
  struct house_result *result;
  unsigned current_machines; /* see house_reports_feature_level() */
  unsigned images;
  struct kind { /* of a service */
    unsigned replicas, max_surge, max_unavailable, min_ready;
    bool stops;      /* without masters, and before it is replaced */
    char domain[32]; /* and further keys, as JSON with a comma at the end */
    char more[100];
    const char *strategy;
  } kinds[SERVICES];
  struct loop_timer request;
  const struct node *drained; /* at the end */
} h;

void house_say(const char *fmt, ...) {
  if (!h.trace)
    return;
  va_list ap;
  va_start(ap, fmt);
  printf("%9.3f  ", (double)time_now() / 1e9);
  vprintf(fmt, ap);
  putchar('\n');
  va_end(ap);
}

void house_fault(const char *fmt, ...) {
  va_list ap;
  if (h.result->violated)
    return;
  h.result->violated = true;
  va_start(ap, fmt);
  int n = snprintf(h.result->text, sizeof h.result->text, "at %.3f s: ", (double)time_now() / 1e9);
  vsnprintf(h.result->text + n, sizeof h.result->text - (size_t)n, fmt, ap);
  va_end(ap);
  house_say("VIOLATION %s", h.result->text);
}

/* The daemons' log is part of the trace. */
void log_event(enum log_level level, const char *msg, ...) {
  static const char marks[] = "..-!X";
  va_list ap;
  if (!h.trace)
    return;
  printf("%9.3f    %c n%u %s:", (double)time_now() / 1e9, marks[level], time_tag(), msg);
  va_start(ap, msg);
  for (const char *key; (key = va_arg(ap, const char *));) {
    const char *value = va_arg(ap, const char *);
    if (value)
      printf(" %s=%s", key, value);
  }
  va_end(ap);
  putchar('\n');
}

bool house_reports_feature_level(unsigned machine) {
  return machine < h.current_machines;
}

/* ---- people ---- */

static void *any_apiserver(void) {
  const struct node *node = &cluster.nodes[sim_random(cluster.masters)];
  return node->processes[APISERVER].part;
}

static void on_answer(void *arg, int status, const char *body) {
  (void)arg;
  house_say("  answer: %d %.300s", status, body);
  if (status == 400 || status == 422 || status == 500)
    house_fault("a request was answered with %d %.300s", status, body);
}

static void ask(const char *body, const char *method, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
static void ask(const char *body, const char *method, const char *fmt, ...) {
  void *apiserver = any_apiserver();
  char path[128];
  va_list ap;
  va_start(ap, fmt);
  vsnprintf(path, sizeof path, fmt, ap);
  va_end(ap);
  house_say("%s %s %s%s", method, path, body ? body : "", apiserver ? "" : ": no apiserver");
  if (apiserver)
    house_apiserver_ask(apiserver, method, path, body, on_answer, NULL);
}

static enum behaviour any_behaviour(void) {
  return sim_chance(75) ? BEHAVES : (enum behaviour)sim_random(BEHAVIOURS);
}

/* What a service is like follows from its number and the seed; only its image changes. */
static void deploy(unsigned service, enum behaviour behaviour) {
  char body[700];
  const struct kind *kind = &h.kinds[service];
  snprintf(body, sizeof body,
           "{\"services\":[{\"name\":\"s%u\",\"project\":\"shop\",\"image\":\"app:%u\",\"port\":80,%s%s\"replicas\":%u,\"on_partition\":\"%s\","
           "\"deploy\":{\"strategy\":\"%s\",\"max_surge\":%u,\"max_unavailable\":%u,\"min_ready\":\"%us\",\"timeout\":\"60s\"}}]}",
           service, engine_image_number(++h.images, behaviour), kind->domain, kind->more, kind->replicas, kind->stops ? "stop" : "keep",
           kind->strategy, kind->max_surge, kind->max_unavailable, kind->min_ready);
  ask(body, "POST", "/api/v1/deploy");
}

static void act(void) {
  unsigned service = (unsigned)sim_random(SERVICES);
  char body[64];
  switch (sim_random(10)) {
  case 0:
  case 1:
  case 2:
  case 3:
  case 4:
    deploy(service, any_behaviour());
    break;
  case 5:
    snprintf(body, sizeof body, "{\"replicas\":%u}", (unsigned)sim_random(h.most_members ? h.most_members + 1 : 5));
    ask(body, "POST", "/api/v1/services/s%u/scale", service);
    break;
  case 6:
    ask(NULL, "POST", "/api/v1/services/s%u/restart", service);
    break;
  case 7:
    ask(NULL, "POST", "/api/v1/services/s%u/%s", service, sim_chance(50) ? "stop" : "start");
    break;
  case 8:
    ask(NULL, "POST", "/api/v1/cluster/nodes/n%u/%s", 1 + (unsigned)sim_random(cluster.count), sim_chance(50) ? "drain" : "undrain");
    break;
  case 9:
    ask(NULL, "DELETE", "/api/v1/services/s%u%s", service, sim_chance(50) ? "?purge=true" : "");
    break;
  }
}

/* Sends requests to the proxies, as clients of the services do. */
static void on_request_time(void *arg) {
  const struct node *node = &cluster.nodes[sim_random(cluster.count)];
  char host[16];
  uint64_t version;
  (void)arg;
  snprintf(host, sizeof host, "s%u.test", (unsigned)sim_random(SERVICES));
  const char *instance = node->processes[PROXY].part ? house_proxy_request(node->processes[PROXY].part, host, &version) : NULL;
  if (instance)
    checks_requested(node, instance, version);
  loop_timer_in(time_world(), &h.request, sim_delay(10 * NS_PER_MS, 4 * NS_PER_SEC));
}

/* ---- faults ---- */

static void run_until(int64_t until) {
  while (!h.result->violated && time_step(until))
    checks_step();
}

/* A new version: the daemons of one node after the other. */
static void upgrade(void) {
  house_say("upgrade");
  for (unsigned i = 0; i < cluster.count; i++) {
    struct node *node = &cluster.nodes[i];
    for (int k = 0; k < daemons_of(node->master); k++)
      if (node->processes[k].part)
        process_restart(&node->processes[k], false);
    run_until(time_now() + sim_delay(NS_PER_SEC, 20 * NS_PER_SEC));
  }
}

/* From a moment to longer than any time limit between daemons. */
static int64_t any_time(void) {
  return sim_chance(50) ? sim_delay(100 * NS_PER_MS, 10 * NS_PER_SEC) : (int64_t)sim_random(100) * NS_PER_SEC;
}

static void disturb(void) {
  struct node *node = &cluster.nodes[sim_random(cluster.count)];
  struct process *p = &node->processes[sim_random((uint64_t)daemons_of(node->master))];
  h.result->faults++;
  switch (sim_random(12)) {
  case 0:
  case 1:
  case 2:
    if (p->part)
      process_restart(p, sim_chance(60));
    break;
  case 3:
  case 4:
    node_crash(node, any_time());
    break;
  case 5:
  case 6:
    if (node->engine->count) {
      struct engine_container *c = node->engine->containers[sim_random(node->engine->count)];
      house_say("%s dies", c->c.name);
      engine_kill(c, sim_chance(50) ? 0 : 139);
    }
    break;
  case 7:
  case 8:
    if (!cluster.parted && cluster.masters > 1 && node != &cluster.nodes[0] && sim_chance(40))
      cluster_cut(node, &cluster.nodes[0], any_time());
    else
      cluster_part(sim_chance(60) ? 1u << sim_random(cluster.count) : (uint32_t)sim_random(1u << cluster.count), any_time());
    break;
  case 9:
    house_say("the store on %s restarts", node->name);
    node_disturbed(node);
    store_restart((unsigned)(node - cluster.nodes));
    break;
  case 10:
    node_restart_engine(node, sim_chance(30));
    break;
  case 11:
    if (sim_chance(50))
      node_set_clock(node, sim_delay(0, 7200 * NS_PER_SEC) - 3600 * NS_PER_SEC);
    else
      upgrade();
    break;
  }
}

/* The fault comes while the deploy is under way. */
static void exchange_domains(unsigned faults) {
  deploys_act(faults != 0);
  if (!sim_chance(2 * faults))
    return;
  run_until(time_now() + sim_delay(0, 20 * NS_PER_SEC));
  h.result->faults++;
  deploys_disturb();
}

/* ---- the end: people repair what they have broken, and nothing else happens ---- */

static bool behaves(const char *service, uint64_t revision) {
  char key[KEY_MAX];
  struct err err;
  key_numbered(key, KEY_REVISIONS, "shop", service, revision);
  const struct store_record *r = store_find(key);
  Model__Revision *m = r ? (Model__Revision *)pb_unpack(&model__revision__descriptor, r->value, r->len, &err) : NULL;
  if (!m)
    return revision == 0;
  bool good = strtoul(strchr(m->spec->image, ':') + 1, NULL, 10) % BEHAVIOURS <= BEHAVES_SLOWLY;
  model__revision__free_unpacked(m, NULL);
  return good;
}

static void repair(void) {
  struct err err;
  for (unsigned i = 0; i < cluster.count; i++)
    ask(NULL, "POST", "/api/v1/cluster/nodes/n%u/%s", i + 1, &cluster.nodes[i] == h.drained ? "drain" : "undrain");
  for (unsigned i = 0; i < SERVICES; i++) {
    char key[KEY_MAX], name[8];
    snprintf(name, sizeof name, "s%u", i);
    key_service(key, KEY_SERVICES, "shop", name);
    const struct store_record *r = store_find(key);
    Model__Service *m = r ? (Model__Service *)pb_unpack(&model__service__descriptor, r->value, r->len, &err) : NULL;
    key_service(key, KEY_ROLLOUTS, "shop", name);
    r = store_find(key);
    Model__Rollout *rollout = r ? (Model__Rollout *)pb_unpack(&model__rollout__descriptor, r->value, r->len, &err) : NULL;
    if (m && (!behaves(name, m->revision) || (rollout && !behaves(name, rollout->stable_revision))))
      deploy(i, BEHAVES);
    if (m)
      model__service__free_unpacked(m, NULL);
    if (rollout)
      model__rollout__free_unpacked(rollout, NULL);
  }
}

/* A rollout times out while it waits for a member on a dead node. If it rolls back to a broken revision, people repeat the deploy. */
static void repair_again(unsigned service) {
  char key[KEY_MAX], name[8];
  struct err err;
  snprintf(name, sizeof name, "s%u", service);
  key_service(key, KEY_ROLLOUTS, "shop", name);
  const struct store_record *r = store_find(key);
  Model__Rollout *rollout = r ? (Model__Rollout *)pb_unpack(&model__rollout__descriptor, r->value, r->len, &err) : NULL;
  if (!rollout)
    return;

  bool reverted = rollout->state == MODEL__ROLLOUT_STATE__ROLLOUT_ROLLING_BACK || rollout->state == MODEL__ROLLOUT_STATE__ROLLOUT_ROLLED_BACK;
  if (reverted && !behaves(name, rollout->stable_revision))
    deploy(service, BEHAVES);
  pb_free(rollout);
}

static void replace_members(const char *dead_node) {
  unsigned replaced = 0;
  for (int round = 0; round < 2; round++) { /* the deploys of the repair may bring members back */
    run_until(time_now() + 100 * NS_PER_SEC);
    replaced |= members_replace_on(dead_node);
  }

  for (unsigned i = 0; i < SERVICES; i++)
    if (replaced & 1u << i)
      repair_again(i);
}

/* The masters lose the state, and get that of a backup; the other machines run on. */
static void restore_cluster(void) {
  for (unsigned i = 0; i < cluster.masters; i++) {
    node_set_clock(&cluster.nodes[i], 0);
    for (int k = NODE_DAEMONS; k < DAEMON_KINDS; k++)
      process_stop(&cluster.nodes[i].processes[k], true);
  }
  run_until(time_now() + 120 * NS_PER_SEC);
  for (unsigned i = 0; i < cluster.count; i++)
    node_disturbed(&cluster.nodes[i]);
  bool restored = storage_restore_state();
  acknowledged_restored();
  for (unsigned i = 0; i < cluster.masters; i++)
    for (int k = NODE_DAEMONS; k < DAEMON_KINDS; k++)
      process_start(&cluster.nodes[i].processes[k]);
  run_until(time_now() + 200 * NS_PER_SEC);
  if (restored)
    storage_release();
  run_until(time_now() + 300 * NS_PER_SEC);
}

static void come_to_rest(void) {
  struct node *last = &cluster.nodes[cluster.count - 1];
  house_say("no more faults");
  if (cluster.count > 3 && !last->master && !h.exchanges && sim_chance(30)) {
    node_crash(last, NS_PER_SEC);
    last->dead = true;
  }
  if (cluster.count > 1 && !h.storage && !h.exchanges && !h.most_members && sim_chance(30))
    h.drained = &cluster.nodes[0];
  store_set_faults(false);
  cluster_heal();
  run_until(time_now() + 60 * NS_PER_SEC);
  checks_reported();
  if (h.storage) {
    storage_rejoin();
    run_until(time_now() + 200 * NS_PER_SEC);
    if (sim_chance(40))
      restore_cluster();
    storage_repair();
  }
  if (h.exchanges)
    deploys_repair();
  else
    repair();
  if (h.most_members)
    replace_members(last->dead ? last->name : "none");
  if (h.ordered) {
    run_until(time_now() + 200 * NS_PER_SEC); /* runs that were asked for may have waited for a node */
    order_repair();
  }
  run_until(time_now() + (h.ordered ? 900 : 400) * NS_PER_SEC);
  if (h.ordered) {
    order_settled();
    deploys_settled();
  } else if (!h.result->violated)
    checks_settled(h.drained);
  uint64_t revision = store_revision();
  run_until(time_now() + 100 * NS_PER_SEC);
  if (!h.result->violated && store_revision() != revision)
    house_fault("there is nothing to do, and the store was written to %llu times", (unsigned long long)(store_revision() - revision));
}

/* ---- a life ---- */

static void choose_kinds(void) {
  for (unsigned i = 0; i < SERVICES; i++) {
    struct kind *kind = &h.kinds[i];
    *kind = (struct kind){.replicas = 1 + (unsigned)sim_random(4),
                          .max_surge = (unsigned)sim_random(3),
                          .max_unavailable = (unsigned)sim_random(3),
                          .min_ready = (unsigned)sim_random(4),
                          .stops = sim_chance(30)};
    kind->strategy = kind->stops ? "recreate" : sim_chance(15) ? "blue-green\",\"keep\":\"20s" : "rolling";
    if (sim_chance(20))
      snprintf(kind->more, sizeof kind->more, "\"health\":\"/health\",");
    else if (sim_chance(10))
      snprintf(kind->more, sizeof kind->more, "\"containers\":[{\"name\":\"beside\",\"image\":\"beside:%u\"}],",
               engine_image_number(100000, BEHAVES));
    if (!kind->max_surge && !kind->max_unavailable)
      kind->max_surge = 1; /* nothing could ever be replaced */
    if (sim_chance(80))
      snprintf(kind->domain, sizeof kind->domain, "\"domain\":\"s%u.test\",", i);
  }
}

/* Half of them have volumes. A node that may die is left free. */
static void choose_members(void) {
  h.most_members = cluster.count > 5 ? 4 : cluster.count - (cluster.count > 3);
  for (unsigned i = 0; i < SERVICES; i++) {
    struct kind *kind = &h.kinds[i];
    kind->replicas = kind->replicas < h.most_members ? kind->replicas : h.most_members;
    kind->max_surge = kind->max_unavailable = 1;
    kind->strategy = sim_chance(15) ? "recreate" : "rolling";
    snprintf(kind->more, sizeof kind->more, "\"identity\":true,");
    if (i % 2)
      snprintf(kind->more, sizeof kind->more, "\"identity\":true,\"volumes\":[\"data%u:/data\"],", i);
  }
}

void house_run(uint64_t seed, bool trace, struct house_result *ret) {
  *ret = (struct house_result){0};
  h = (typeof(h)){.trace = trace, .result = ret, .storage = seed % 3 == 0, .exchanges = seed % 6 == 1, .ordered = seed % 12 == 11};
  time_begin(seed);
  net_begin();
  unsigned nodes = 1 + (unsigned)sim_random(sim_chance(97) ? 5 : NODES_MAX), masters = nodes >= 3 && sim_chance(60) ? 3 : 1;
  unsigned list[NODES_MAX];
  nodes += h.storage && nodes < NODES_MAX; /* a worker to move to, and to remove */
  if (seed % 5 == 0)
    h.current_machines = seed % 25 ? nodes : masters;
  for (unsigned i = 0; i < masters; i++)
    list[i] = i;
  house_say("seed %llu: %u nodes, %u masters", (unsigned long long)seed, nodes, masters);
  deploys_begin(h.exchanges);
  order_begin(h.ordered);
  members_begin();
  store_begin(list, masters, checks_changed);
  engine_begin(checks_started);
  checks_begin(ret);
  acknowledged_begin();
  cluster_begin(nodes, masters);
  run_until(5 * NS_PER_SEC);
  choose_kinds();
  if (seed % 12 == 5)
    choose_members();
  if (h.storage) {
    storage_begin();
    storage_deploy();
  }
  if (h.exchanges) {
    deploys_repair();
    run_until(time_now() + 60 * NS_PER_SEC);
  }
  h.request = (struct loop_timer){.cb = on_request_time};
  loop_timer_in(time_world(), &h.request, 0);
  unsigned faults = sim_chance(20) ? 0 : 10 + (unsigned)sim_random(40); /* percent of what happens */
  store_set_faults(faults);
  for (unsigned i = 0; i < nodes; i++)
    cluster.nodes[i].engine->faults = faults && !h.exchanges;
  for (unsigned round = 0; round < (h.storage ? 30 : 18) && !ret->violated; round++) {
    if (sim_chance(15))
      acknowledged_send();
    if (h.exchanges)
      exchange_domains(faults);
    else if (sim_chance(faults))
      disturb();
    else if (h.ordered)
      order_act();
    else if (h.storage)
      storage_act();
    else
      act();
    run_until(time_now() + sim_delay(0, 60 * NS_PER_SEC));
  }
  come_to_rest();
  for (unsigned i = 0; ret->violated && i < nodes; i++)
    if (cluster.nodes[i].processes[AGENT].part)
      house_agent_describe(cluster.nodes[i].processes[AGENT].part);
  ret->steps = time_steps();
  ret->writes = store_revision();
  acknowledged_end();
  storage_end();
  checks_end();
  cluster_end();
  store_end();
  time_end();
}
