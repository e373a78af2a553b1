#include "tests/sim/house/cluster.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/ids.h"
#include "tests/sim/house/disk.h"
#include "tests/sim/house/house.h"
#include "tests/sim/house/net.h"
#include "tests/sim/house/store.h"
#include "tests/sim/house/time.h"

struct cluster cluster;
static bool crashing;

static const struct {
  const char *name;
  void *(*open)(const struct house_place *place);
  void (*close)(void *part);
} daemons[DAEMON_KINDS] = {
    [AGENT] = {"agent", house_agent_open, house_agent_close},
    [KEEPER] = {"keeper", house_keeper_open, house_keeper_close},
    [PROXY] = {"proxy", house_proxy_open, house_proxy_close},
    [SCHEDULER] = {"scheduler", house_scheduler_open, house_scheduler_close},
    [APISERVER] = {"apiserver", house_apiserver_open, house_apiserver_close},
};

bool house_is_crashing(void) {
  return crashing;
}

/* Masters tell a copied machine by it. */
void daemon_boot(char out[DAEMON_BOOT_MAX]) {
  snprintf(out, DAEMON_BOOT_MAX, "boot-%u", time_tag());
}

void node_disturbed(struct node *node) {
  node->calm_since = time_now();
}

/* ---- processes ---- */

static void key_of(enum daemon_kind kind, const struct node *node, char out[BUS_KEY_LEN + 1]) {
  char text[BUS_KEY_LEN + 1];
  snprintf(text, sizeof text, "%s-%s-", daemons[kind].name, node->name);
  net_pad_key(text, out);
}

void process_start(struct process *p) {
  const struct node *node = &cluster.nodes[p->node];
  char key[BUS_KEY_LEN + 1];
  if (p->part || !node->power)
    return;
  struct loop *loop = loop_new(NULL, NULL);
  loop_tag(loop, p->node + 1);
  loop_set_wall(loop, node->wall);
  key_of(p->kind, node, key);
  p->daemon = (struct daemon){.name = daemons[p->kind].name, .config = node->config, .loop = loop};
  p->bus = net_bus(loop, p->node, key);
  house_say("%s starts on %s", p->daemon.name, node->name);
  node_disturbed(&cluster.nodes[p->node]);
  loop_enter(loop);
  p->part = daemons[p->kind].open(&(struct house_place){&p->daemon, p->bus, node->engine});
  loop_leave(loop);
}

void process_stop(struct process *p, bool killed) {
  if (!p->part)
    return;
  house_say("%s on %s is %s", p->daemon.name, cluster.nodes[p->node].name, killed ? "killed" : "stopped");
  node_disturbed(&cluster.nodes[p->node]);
  crashing = killed;
  if (killed)
    net_silence(p->bus);
  daemons[p->kind].close(p->part);
  p->part = NULL;
  bus_free(p->bus);
  loop_free(p->daemon.loop);
  crashing = false;
}

static void on_restart(void *arg) {
  process_start(arg);
}

void process_restart(struct process *p, bool killed) {
  process_stop(p, killed);
  p->restart = (struct loop_timer){.cb = on_restart, .arg = p};
  loop_timer_in(time_world(), &p->restart, sim_delay(50 * NS_PER_MS, 10 * NS_PER_SEC));
}

/* ---- machines ---- */

static void on_power(void *arg) {
  struct node *node = arg;
  if (node->dead)
    return;
  house_say("%s is on again", node->name);
  node->power = true;
  node_disturbed(node);
  net_set_power((unsigned)(node - cluster.nodes), true);
  engine_start(node->engine);
  for (int k = 0; k < daemons_of(node->master); k++)
    process_start(&node->processes[k]);
}

void node_crash(struct node *node, int64_t for_ns) {
  if (!node->power)
    return;
  house_say("%s loses its power", node->name);
  node->power = false;
  net_set_power((unsigned)(node - cluster.nodes), false);
  for (int k = 0; k < DAEMON_KINDS; k++) {
    loop_timer_cancel(time_world(), &node->processes[k].restart);
    process_stop(&node->processes[k], true);
  }
  engine_stop(node->engine, true);
  loop_timer_in(time_world(), &node->power_on, for_ns);
}

void node_set_clock(struct node *node, int64_t ahead) {
  house_say("the clock of %s is %.1f s ahead", node->name, (double)ahead / 1e9);
  node->wall = ahead;
  node_disturbed(node);
  for (int k = 0; k < DAEMON_KINDS; k++)
    if (node->processes[k].part)
      loop_set_wall(node->processes[k].daemon.loop, ahead);
}

static void on_engine(void *arg) {
  const struct node *node = arg;
  if (node->power)
    engine_start(node->engine);
}

void node_restart_engine(struct node *node, bool with_containers) {
  house_say("Docker on %s restarts%s", node->name, with_containers ? ", and its containers end" : "");
  node_disturbed(node);
  engine_stop(node->engine, with_containers);
  loop_timer_in(time_world(), &node->engine_on, sim_delay(100 * NS_PER_MS, 30 * NS_PER_SEC));
}

static void set_parts(uint32_t nodes) {
  house_say("network: %x apart", nodes);
  cluster.parted = nodes;
  for (unsigned a = 0; a < cluster.count; a++) {
    node_disturbed(&cluster.nodes[a]);
    for (unsigned b = 0; b < a; b++)
      net_cut(a, b, (nodes >> a & 1) != (nodes >> b & 1));
  }
}

static void on_heal(void *arg) {
  (void)arg;
  set_parts(0);
}

void cluster_part(uint32_t nodes, int64_t for_ns) {
  set_parts(nodes);
  loop_timer_in(time_world(), &cluster.heal, for_ns);
}

void cluster_cut(struct node *a, struct node *b, int64_t for_ns) {
  house_say("network: %s and %s can't reach each other", a->name, b->name);
  node_disturbed(a);
  node_disturbed(b);
  net_cut((unsigned)(a - cluster.nodes), (unsigned)(b - cluster.nodes), true);
  loop_timer_in(time_world(), &cluster.heal, for_ns);
}

void cluster_heal(void) {
  loop_timer_cancel(time_world(), &cluster.heal);
  set_parts(0);
  for (unsigned i = 0; i < cluster.count; i++) {
    struct node *node = &cluster.nodes[i];
    node->engine->faults = false;
    if (!node->power) {
      loop_timer_cancel(time_world(), &node->power_on);
      on_power(node);
    }
    on_engine(node);
  }
}

/* ---- a new cluster ---- */

static char *text(const char *s) {
  return (char *)(uintptr_t)s;
}

/* As `orcactl init` and the joins of the other machines leave them. */
static void write_first_records(void) {
  char key[KEY_MAX];
  Model__ClusterSpec spec = MODEL__CLUSTER_SPEC__INIT;
  store_put(KEY_CLUSTER, &spec.base);
  for (unsigned i = 0; i < cluster.count; i++) {
    const struct node *node = &cluster.nodes[i];
    char keys[DAEMON_KINDS][BUS_KEY_LEN + 1];
    Model__NodeKey parts[DAEMON_KINDS], *list[DAEMON_KINDS];
    Model__Node record = MODEL__NODE__INIT;
    record.name = text(node->name);
    record.address = text(node->address);
    record.role = text(node->master ? "master" : "worker");
    PB_SET(&record, created_ms, TIME_FIRST_WALL / NS_PER_MS);
    for (int k = 0; k < DAEMON_KINDS; k++) {
      key_of((enum daemon_kind)k, node, keys[k]);
      model__node_key__init(&parts[k]);
      parts[k].role = text(daemons[k].name);
      parts[k].key = keys[k];
      list[k] = &parts[k];
    }
    record.keys = list;
    record.n_keys = DAEMON_KINDS;
    key_named(key, KEY_NODES, node->name);
    store_put(key, &record.base);
    if (!node->master)
      continue;
    Model__Master master = MODEL__MASTER__INIT;
    master.name = text(node->name);
    master.address = text(node->address);
    master.gateway_key = keys[APISERVER];
    PB_SET(&master, since_ms, TIME_FIRST_WALL / NS_PER_MS);
    key_named(key, KEY_MASTERS, node->name);
    store_put(key, &master.base);
  }
}

static void describe(struct node *node, unsigned index, struct node_master *masters) {
  snprintf(node->name, sizeof node->name, "n%u", index + 1);
  snprintf(node->address, sizeof node->address, "127.0.0.%u", index + 1);
  snprintf(node->state_dir, sizeof node->state_dir, "/%s", node->name);
  node->master = index < cluster.masters;
  node->config = (struct node_config){.name = node->name,
                                      .address = node->address,
                                      .state_dir = node->state_dir,
                                      .run_dir = text("/tmp"), /* has to exist, and stays as it is */
                                      .key_dir = text("/"),
                                      .role = node->master ? NODE_MASTER : NODE_WORKER,
                                      .cluster_id = text("housesimulation"),
                                      .masters = masters,
                                      .master_count = cluster.masters,
                                      .port_api = 6880,
                                      .port_gateway = 6881,
                                      .port_store = 6882,
                                      .port_http = 80,
                                      .port_https = 443};
}

void cluster_begin(unsigned nodes, unsigned masters) {
  static struct node_master list[NODES_MAX];
  static char keys[NODES_MAX][BUS_KEY_LEN + 1];
  memset(&cluster, 0, sizeof cluster);
  cluster.heal = (struct loop_timer){.cb = on_heal};
  cluster.count = nodes;
  cluster.masters = masters;
  for (unsigned i = 0; i < nodes; i++) {
    struct node *node = &cluster.nodes[i];
    describe(node, i, list);
    key_of(APISERVER, node, keys[i]);
    list[i] = (struct node_master){node->name, node->address, keys[i], text("")};
    node->engine = engine_new(i);
    node->power_on = (struct loop_timer){.cb = on_power, .arg = node};
    node->engine_on = (struct loop_timer){.cb = on_engine, .arg = node};
    for (int k = 0; k < DAEMON_KINDS; k++)
      node->processes[k] = (struct process){.node = i, .kind = (enum daemon_kind)k};
  }
  write_first_records();
  for (unsigned i = 0; i < nodes; i++)
    on_power(&cluster.nodes[i]);
}

void cluster_end(void) {
  for (unsigned i = 0; i < cluster.count; i++) {
    struct node *node = &cluster.nodes[i];
    for (int k = 0; k < DAEMON_KINDS; k++) {
      loop_timer_cancel(time_world(), &node->processes[k].restart);
      process_stop(&node->processes[k], true);
    }
    loop_timer_cancel(time_world(), &node->power_on);
    loop_timer_cancel(time_world(), &node->engine_on);
    engine_free(node->engine);
  }
  loop_timer_cancel(time_world(), &cluster.heal);
  disk_wipe();
}
