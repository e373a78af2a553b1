/* Agents without machines: they speak the node protocol with real masters as orca-agent does, and say that each container they are given runs at
 * once.
 *
 *   hollow FIRST COUNT GATEWAY_ENDPOINT GATEWAY_KEY
 *
 * Prints the name, address and agent key of each node as a line, for `POST /join`, and connects when it has read a line. Ends with its stdin. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "common/bus/bus.h"
#include "common/bus/pb.h"
#include "common/loop.h"
#include "common/spec/ids.h"
#include "proto/node.pb-c.h"

#define FIGURES_EVERY (15 * NS_PER_SEC) /* like orca-agent */
#define RETRY (500 * NS_PER_MS)
#define REPORT_TIMEOUT (30 * NS_PER_SEC)

struct container {
  char id[INSTANCE_ID_MAX], project[64], service[64];
  uint64_t number, epoch;
};

struct node {
  char name[64], address[64];
  struct bus_key_pair keys;
  struct bus *bus;
  struct bus_conn *conn;
  struct bus_call *hello;
  struct loop_timer figures, again; /* again: reports everything, after a refused report */
  struct container *list;
  size_t count, size;
};

static struct loop *loop;
static struct node *nodes;
static size_t node_count;
static const char *endpoint, *gateway_key;

static void die(const char *what, const struct err *err) {
  fprintf(stderr, "hollow: %s: %s\n", what, err ? err->msg : strerror(errno));
  exit(1);
}

/* ---- reports ---- */

static void on_refused(void *arg, const struct err *why) {
  struct node *n = arg;
  if (why->code != ERR_UNAVAILABLE)
    loop_timer_in(loop, &n->again, RETRY);
}

static void send_report(struct node *n, Node__StatusReport *report) {
  static const struct bus_call_ops ops = {.failed = on_refused};
  Node__Call call = NODE__CALL__INIT;
  call.body_case = NODE__CALL__BODY_STATUS;
  call.status = report;
  if (!bus_call(n->conn, &call.base, REPORT_TIMEOUT, &ops, n))
    die(n->name, NULL);
}

static void fill_node(struct node *n, Model__NodeStatus *to) {
  static char version[] = "0.1.0", arch[] = "amd64";
  model__node_status__init(to);
  to->name = n->name;
  to->version = version;
  to->arch = arch;
  to->boot = n->name;
  PB_SET(to, state, MODEL__NODE_STATE__NODE_READY);
  PB_SET(to, docker_ok, true);
  PB_SET(to, cpu_milli, 8000);
  PB_SET(to, memory, UINT64_C(32) << 30);
  PB_SET(to, pids, 100000);
  PB_SET(to, cgroup, 2);
}

static void fill_status(struct node *n, struct container *c, Model__InstanceStatus *to) {
  static char container[] = "hollow";
  model__instance_status__init(to);
  to->project = c->project;
  to->service = c->service;
  to->node = n->name;
  to->address = n->address;
  to->container_id = container;
  PB_SET(to, number, c->number);
  PB_SET(to, epoch, c->epoch);
  PB_SET(to, phase, MODEL__PHASE__PHASE_RUNNING);
  PB_SET(to, ready, true);
  PB_SET(to, started, true);
  PB_SET(to, started_ms, loop_wall(loop) / NS_PER_MS);
  PB_SET(to, ready_since_ms, loop_wall(loop) / NS_PER_MS);
}

/* from: the first container that is reported. */
static void report(struct node *n, bool full, size_t from, char **gone, size_t gone_count) {
  Node__StatusReport m = NODE__STATUS_REPORT__INIT;
  size_t count = n->count - from;
  Model__InstanceStatus *status = calloc(count + 1, sizeof *status), **list = calloc(count + 1, sizeof *list);
  if (!status || !list)
    die(n->name, NULL);
  for (size_t i = 0; i < count; i++) {
    fill_status(n, &n->list[from + i], &status[i]);
    list[i] = &status[i];
  }
  Model__NodeStatus node;
  fill_node(n, &node);
  if (full)
    m.node = &node;
  PB_SET(&m, full, full);
  m.instances = list;
  m.n_instances = count;
  m.gone = gone;
  m.n_gone = gone_count;
  if (full || count || gone_count)
    send_report(n, &m);
  free(status);
  free(list);
}

static void on_again(void *arg) {
  struct node *n = arg;
  if (n->hello)
    report(n, true, 0, NULL, 0);
}

static void on_figures(void *arg) {
  struct node *n = arg;
  Node__StatusReport m = NODE__STATUS_REPORT__INIT;
  Node__Usage *usage = calloc(n->count + 1, sizeof *usage), **list = calloc(n->count + 1, sizeof *list);
  if (!usage || !list)
    die(n->name, NULL);
  for (size_t i = 0; i < n->count; i++) {
    node__usage__init(&usage[i]);
    usage[i].instance = n->list[i].id;
    PB_SET(&usage[i], memory, 50 << 20);
    PB_SET(&usage[i], cpu_ns, (uint64_t)loop_now(loop) / 100);
    list[i] = &usage[i];
  }
  m.usage = list;
  m.n_usage = n->count;
  PB_SET(&m, cpu_ns, (uint64_t)loop_now(loop) / 10);
  PB_SET(&m, memory_used, UINT64_C(4) << 30);
  if (n->hello)
    send_report(n, &m);
  free(usage);
  free(list);
  loop_timer_in(loop, &n->figures, FIGURES_EVERY);
}

/* ---- the desired state ---- */

static struct container *find(struct node *n, const char *id) {
  for (size_t i = 0; i < n->count; i++)
    if (strcmp(n->list[i].id, id) == 0)
      return &n->list[i];
  return NULL;
}

static bool take_away(struct node *n, const char *id) {
  struct container *c = find(n, id);
  if (c)
    *c = n->list[--n->count];
  return c != NULL;
}

static void add(struct node *n, const Model__Instance *i, const char *id) {
  struct container *c = find(n, id);
  if (!c && n->count == n->size) {
    n->size = n->size ? n->size * 2 : 8;
    n->list = reallocarray(n->list, n->size, sizeof *n->list);
    if (!n->list)
      die(n->name, NULL);
  }
  c = c ? c : &n->list[n->count++];
  snprintf(c->id, sizeof c->id, "%s", id);
  snprintf(c->project, sizeof c->project, "%s", PB_STR(i->project));
  snprintf(c->service, sizeof c->service, "%s", PB_STR(i->service));
  c->number = PB_GET(i, number, 0);
  c->epoch = PB_GET(i, epoch, 0);
}

static void on_desired(struct node *n, const Node__DesiredState *d) {
  size_t before = n->count, gone_count = 0;
  char **gone = calloc(d->n_assigned + d->n_removed + 1, sizeof *gone), (*ids)[INSTANCE_ID_MAX] = calloc(d->n_assigned + 1, sizeof *ids);
  if (!gone || !ids)
    die(n->name, NULL);
  for (size_t i = 0; i < d->n_removed; i++)
    if (take_away(n, d->removed[i])) {
      gone[gone_count++] = d->removed[i];
      before = 0; /* the list has another order now */
    }
  for (size_t i = 0; i < d->n_assigned; i++) {
    const Model__Instance *one = d->assigned[i]->instance;
    instance_id(ids[i], PB_STR(one->project), PB_STR(one->service), PB_GET(one, number, 0));
    if (PB_GET(one, desired, MODEL__DESIRED__DESIRED_RUN) != MODEL__DESIRED__DESIRED_STOP) {
      add(n, one, ids[i]);
    } else {
      take_away(n, ids[i]);
      gone[gone_count++] = ids[i];
      before = 0;
    }
  }
  bool full = PB_GET(d, full, false) && !PB_GET(d, more, false);
  bus_accept_long_heartbeat(n->bus, true);
  report(n, full, full ? 0 : before, gone, gone_count);
  free(gone);
  free(ids);
}

/* ---- the conversation ---- */

static void on_item(void *arg, const uint8_t *body, size_t len) {
  Node__Item *item = (Node__Item *)(void *)pb_unpack(&node__item__descriptor, body, len, NULL);
  if (item && item->body_case == NODE__ITEM__BODY_DESIRED)
    on_desired(arg, item->desired);
  if (item)
    node__item__free_unpacked(item, NULL);
}

/* The connection is cut then; a new one says hello again. */
static void on_hello_failed(void *arg, const struct err *why) {
  struct node *n = arg;
  (void)why;
  n->hello = NULL;
  if (bus_conn_is_up(n->conn))
    bus_conn_cut(n->conn);
}

static void on_up(void *arg, struct bus_conn *conn) {
  static const struct bus_call_ops ops = {.failed = on_hello_failed, .item = on_item};
  struct node *n = arg;
  Model__NodeStatus status;
  Node__AgentHello hello = NODE__AGENT_HELLO__INIT;
  Node__Call call = NODE__CALL__INIT;
  fill_node(n, &status);
  hello.status = &status;
  hello.boot = n->name;
  call.body_case = NODE__CALL__BODY_AGENT_HELLO;
  call.agent_hello = &hello;
  n->hello = bus_call(conn, &call.base, 0, &ops, n);
}

static void on_down(void *arg, struct bus_conn *conn, const struct err *why) {
  (void)conn;
  (void)why;
  ((struct node *)arg)->hello = NULL;
}

static void connect_all(void) {
  static const struct bus_conn_ops ops = {.up = on_up, .down = on_down};
  struct bus_address to = {endpoint, gateway_key};
  struct err err;
  for (size_t i = 0; i < node_count; i++) {
    struct node *n = &nodes[i];
    n->bus = bus_new(loop, &(struct bus_config){.keys = &n->keys}, &err);
    n->conn = n->bus ? bus_connect(n->bus, &to, 1, &ops, n, &err) : NULL;
    n->figures = (struct loop_timer){.cb = on_figures, .arg = n};
    n->again = (struct loop_timer){.cb = on_again, .arg = n};
    /* Spread, as machines that were started one by one are. */
    if (!n->conn)
      die(n->name, &err);
    else
      loop_timer_in(loop, &n->figures, FIGURES_EVERY / (int64_t)node_count * (int64_t)i + RETRY);
  }
}

static void on_input(void *arg, uint32_t events) {
  char line[64];
  static bool connected;
  (void)arg;
  (void)events;
  if (read(STDIN_FILENO, line, sizeof line) <= 0)
    _exit(0);
  if (!connected)
    connect_all();
  connected = true;
}

int main(int argc, char **argv) {
  struct err err;
  struct loop_io input = {.cb = on_input};
  size_t first = argc == 5 ? strtoul(argv[1], NULL, 10) : 0;
  node_count = argc == 5 ? strtoul(argv[2], NULL, 10) : 0;
  if (!node_count) {
    fprintf(stderr, "usage: hollow FIRST COUNT GATEWAY_ENDPOINT GATEWAY_KEY\n");
    return 2;
  }
  endpoint = argv[3];
  gateway_key = argv[4];
  nodes = calloc(node_count, sizeof *nodes);
  loop = loop_new(NULL, &err);
  if (!nodes || !loop || loop_io_add(loop, &input, STDIN_FILENO, EPOLLIN, &err) < 0)
    die("start", nodes ? &err : NULL);
  for (size_t i = 0; i < node_count; i++) {
    size_t number = first + i;
    snprintf(nodes[i].name, sizeof nodes[i].name, "h%zu", number);
    snprintf(nodes[i].address, sizeof nodes[i].address, "127.%zu.%zu.%zu", 200 + (number >> 16), number >> 8 & 255, number & 255);
    if (bus_key_new(&nodes[i].keys, &err) < 0)
      die("keys", &err);
    printf("%s %s %s\n", nodes[i].name, nodes[i].address, nodes[i].keys.public_key);
  }
  fflush(stdout);
  return loop_run(loop, &err) < 0 ? 1 : 0;
}
