/* Deploys services on nodes that exist only as records, and reports each instance as ready once it is placed. Nodes have 8 cores and 32 GiB,
 * instances 64 MiB, as in bench_scale.py. Prints JSON.
 *
 *   place-load NODES SERVICES REPLICAS virtual EMPTY_FOLDER
 *   place-load NODES SERVICES REPLICAS daemons STORE_ENDPOINT STORE_KEY KEY_DIR
 *
 * virtual: the scheduler's core and the store's state machine run in this process, by a simulated clock and without sockets or a log.
 * daemons: a running orca-store and orca-scheduler. Once the nodes are stored it prints an empty line and waits for one. */
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <time.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/storec/storec.h"
#include "orca-scheduler/plan.h"
#include "orca-store/kv/kv.h"

#define BATCH 1000  /* writes of one transaction */
#define COMMIT_MS 5 /* of virtual time */
#define TIMEOUT (60 * NS_PER_SEC)

static char project[] = "bench";
static struct err err;
static int64_t now_ms = INT64_C(1700000000000);
static size_t nodes, services, replicas, placed, complete;

/* The transactions of the apiserver that this program plays; those from `sent` on wait. */
static struct storec_txn **queue;
static size_t queued, queue_size, sent;

static void check(bool ok) {
  if (ok)
    return;
  fprintf(stderr, "place-load: %s\n", err.msg);
  exit(1);
}

static double seconds(clockid_t clock) {
  struct timespec t;
  clock_gettime(clock, &t);
  return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

/* ---- the load ---- */

static void put(const char *key, const void *message) {
  if (sent == queued || storec_txn_ops(queue[queued - 1]) == BATCH)
    ARRAY_PUSH(queue, queued, queue_size) = storec_txn_new();
  storec_put_message(queue[queued - 1], key, message, 0);
}

static void put_node(size_t number, Model__NodeState state) {
  char name[32], key[KEY_MAX];
  Model__Node node = MODEL__NODE__INIT;
  Model__NodeStatus status = MODEL__NODE_STATUS__INIT;
  snprintf(name, sizeof name, "h%zu", number);
  node.name = status.name = name;
  PB_SET(&status, state, state);
  PB_SET(&status, docker_ok, true);
  PB_SET(&status, cpu_milli, 8000);
  PB_SET(&status, memory, UINT64_C(32) << 30);
  key_named(key, KEY_NODES, name);
  put(key, &node);
  key_named(key, KEY_NODE_STATUS, name);
  put(key, &status);
}

struct service {
  char name[32];
  Model__Service record;
  Model__Revision revision;
  Model__ServiceSpec spec;
  Model__Resources resources;
  Model__DeployPolicy deploy;
  Node__PlannedChange change;
};

static void describe_service(struct service *s, size_t number, size_t count) {
  static char image[] = "app:1";
  *s = (struct service){"",
                        MODEL__SERVICE__INIT,
                        MODEL__REVISION__INIT,
                        MODEL__SERVICE_SPEC__INIT,
                        MODEL__RESOURCES__INIT,
                        MODEL__DEPLOY_POLICY__INIT,
                        NODE__PLANNED_CHANGE__INIT};
  snprintf(s->name, sizeof s->name, "s%zu", number);
  s->change.project = s->record.project = s->spec.project = project;
  s->change.name = s->record.name = s->spec.name = s->name;
  s->change.service = &s->record;
  s->change.revision = &s->revision;
  s->revision.spec = &s->spec;
  s->spec.image = image;
  s->spec.resources = &s->resources;
  s->spec.deploy = &s->deploy;
  PB_SET(&s->resources, memory, 64 << 20);
  PB_SET(&s->deploy, min_ready_ms, 0);
  PB_SET(&s->revision, number, 1);
  PB_SET(&s->record, revision, 1);
  PB_SET(&s->record, replicas, (uint32_t)count);
}

static void put_service(size_t number, size_t count) {
  struct service s;
  char key[KEY_MAX];
  describe_service(&s, number, count);
  key_numbered(key, KEY_REVISIONS, project, s.name, 1);
  put(key, &s.revision);
  key_service(key, KEY_SERVICES, project, s.name);
  put(key, &s.record);
}

static void report_ready(const Model__Instance *instance) {
  static char container[] = "hollow", address[] = "127.200.0.1";
  char key[KEY_MAX];
  Model__InstanceStatus status = MODEL__INSTANCE_STATUS__INIT;
  status.project = instance->project;
  status.service = instance->service;
  status.node = instance->node;
  status.address = address;
  status.container_id = container;
  PB_SET(&status, number, instance->number);
  PB_SET(&status, epoch, instance->epoch);
  PB_SET(&status, phase, MODEL__PHASE__PHASE_RUNNING);
  PB_SET(&status, ready, true);
  PB_SET(&status, started, true);
  PB_SET(&status, started_ms, instance->created_ms);
  PB_SET(&status, ready_since_ms, instance->created_ms);
  key_numbered(key, KEY_INSTANCE_STATUS, project, instance->service, instance->number);
  put(key, &status);
  placed++;
}

static void on_put(void *arg, const char *key, const uint8_t *value, size_t len, uint64_t revision) {
  (void)arg;
  (void)revision;
  if (strncmp(key, KEY_INSTANCES, strlen(KEY_INSTANCES)) == 0) {
    Model__Instance *instance = allocated(model__instance__unpack(NULL, len, value));
    if (!*instance->node)
      check(err_set(&err, ERR_NO_SPACE, "%s: %s", key, instance->reason) == 0);
    if (instance->desired == MODEL__DESIRED__DESIRED_RUN)
      report_ready(instance);
    model__instance__free_unpacked(instance, NULL);
  } else if (strncmp(key, KEY_ROLLOUTS, strlen(KEY_ROLLOUTS)) == 0) {
    Model__Rollout *rollout = allocated(model__rollout__unpack(NULL, len, value));
    complete += rollout->state == MODEL__ROLLOUT_STATE__ROLLOUT_COMPLETE;
    model__rollout__free_unpacked(rollout, NULL);
  }
}

/* ---- in virtual time ---- */

static struct kv *kv;
static struct sched_core *core;
static struct sched_actions actions;
static double scheduler_s, store_s;

/* Returns the CPU time since the last call. */
static double lap(void) {
  static double last;
  double before = last;
  last = seconds(CLOCK_PROCESS_CPUTIME_ID);
  return last - before;
}

static const char *key_text(const struct kv_event *event, char out[KEY_MAX]) {
  *(char *)mempcpy(out, event->key.data, event->key.len) = 0;
  return out;
}

static bool on_revision(void *arg, uint64_t revision, const struct kv_event *events, size_t count) {
  char key[KEY_MAX];
  store_s += lap();
  for (const struct kv_event *e = events; e < events + count; e++) {
    const struct sched_event event = {
        .kind = e->deleted ? SCHED_EVENT_DELETE : SCHED_EVENT_PUT, .key = key_text(e, key), .value = e->now.value.data, .len = e->now.value.len};
    check(sched_core_step(core, &event, now_ms, &actions, &err) == 0);
  }
  scheduler_s += lap();
  for (const struct kv_event *e = events; e < events + count; e++)
    if (!e->deleted)
      on_put(arg, key_text(e, key), e->now.value.data, e->now.value.len, revision);
  lap();
  return true;
}

static void apply(struct storec_txn *txn) {
  Store__TxnRequest request = *storec_txn_request(txn);
  Store__Call call = STORE__CALL__INIT;
  struct buf packed = BUF_INIT(KV_MAX_TXN), entry = BUF_INIT(2 * KV_MAX_TXN);
  struct kv_result result;
  uint64_t next;
  call.body_case = STORE__CALL__BODY_TXN;
  call.txn = &request;
  now_ms += COMMIT_MS;
  if (pb_pack(&call.base, &packed) < 0 || kv_command(&entry, (uint64_t)now_ms, packed.data, packed.len) < 0)
    out_of_memory();
  check(kv_begin(kv, entry.len, request.n_success, &err) == 0);
  check(kv_apply(kv, kv_state(kv)->applied_index + 1, 1, entry.data, entry.len, &result, &err) == 0 && kv_commit(kv, &err) == 0);
  err = result.err;
  check(result.reply != NULL);
  store__reply__free_unpacked(result.reply, NULL);
  storec_txn_free(txn);
  buf_free(&packed);
  buf_free(&entry);
  check(kv_history(kv, result.revision, result.revision, KV_MAX_EVENTS, on_revision, NULL, &next, &err) == 0);
}

/* Runs until nobody has anything to write. Returns the scheduler's CPU seconds. */
static double run_virtual(void) {
  lap();
  scheduler_s = store_s = 0;
  for (bool more = true; more;) {
    while (sent < queued)
      apply(queue[sent++]);
    check(sched_core_step(core, &(struct sched_event){.kind = SCHED_EVENT_RUN}, now_ms, &actions, &err) == 0);
    more = actions.count || actions.more;
    struct storec_txn *txn = actions.count ? storec_txn_new() : NULL;
    for (size_t i = 0; i < actions.count; i++)
      if (actions.list[i].kind == SCHED_ACTION_PUT)
        storec_put(txn, actions.list[i].key, actions.list[i].value, actions.list[i].len, 0);
      else
        storec_delete(txn, actions.list[i].key);
    scheduler_s += lap();
    if (txn)
      apply(txn);
  }
  return scheduler_s;
}

static double plan_one_service(void) {
  struct service s;
  Node__PlannedChange *change = &s.change;
  Node__Plan ask = NODE__PLAN__INIT;
  describe_service(&s, services, 1);
  ask.changes = &change;
  ask.n_changes = 1;
  lap();
  struct sched_plan *plan = sched_plan_new(core, &ask, now_ms, &err);
  check(plan && sched_plan_advance(plan, PLAN_MAX_ROUNDS, &err) == 0);
  sched_plan_free(plan);
  return lap();
}

static void measure_virtual(const char *folder) {
  struct rusage usage;
  check((kv = kv_open(folder, &(struct kv_options){0}, &err)) != NULL);
  core = sched_core_new();
  check(sched_core_step(core, &(struct sched_event){.kind = SCHED_EVENT_SYNCED}, now_ms, &actions, &err) == 0);
  run_virtual();
  for (size_t i = 0; i < services; i++)
    put_service(i, replicas);
  run_virtual();
  err_set(&err, ERR_INTERNAL, "only %zu instances are placed, %zu rollouts complete", placed, complete);
  check(placed == services * replicas && complete == services);
  getrusage(RUSAGE_SELF, &usage);
  printf("{\"scheduler_s\": %.3f, \"store_s\": %.3f, \"rss_mb\": %ld", scheduler_s, store_s, usage.ru_maxrss * 1024 / 1000000);
  put_service(services++, 1);
  printf(", \"new_service_ms\": %.2f", run_virtual() * 1e3);
  printf(", \"plan_ms\": %.2f", plan_one_service() * 1e3);
  put_node(0, MODEL__NODE_STATE__NODE_UNREACHABLE);
  printf(", \"lost_node_ms\": %.2f", run_virtual() * 1e3);
  put_service(0, 1);
  printf(", \"scale_down_ms\": %.2f}\n", run_virtual() * 1e3);
  sched_actions_fini(&actions);
  sched_core_free(core);
  kv_close(kv);
}

/* ---- with the daemons ---- */

static size_t stored;

static void on_stored(void *arg, bool succeeded, uint64_t revision, const struct err *why) {
  (void)arg;
  (void)revision;
  if (why)
    err = *why;
  check(succeeded);
  stored++;
}

static void on_delete(void *arg, const char *key, uint64_t revision) {
  (void)arg;
  (void)revision;
  check(err_set(&err, ERR_INTERNAL, "%s was deleted", key) == 0);
}

static void ignore_revision(void *arg, uint64_t revision) {
  (void)arg;
  (void)revision;
}

/* One transaction is in flight at a time, like the apiserver's reports. */
static void run_until(struct loop *loop, struct storec *store, const size_t *count, size_t wanted) {
  while (*count < wanted) {
    if (stored == sent && sent < queued)
      storec_commit(store, queue[sent++], TIMEOUT, on_stored, NULL);
    check(loop_once(loop, NS_PER_MS, &err) == 0);
  }
}

static void measure_daemons(const struct bus_address *address, const char *key_dir) {
  static const char *const prefixes[] = {KEY_INSTANCES, KEY_INSTANCE_STATUS, KEY_ROLLOUTS};
  static const struct storec_mirror_ops ops = {.put = on_put, .del = on_delete, .end_of_revision = ignore_revision, .synced = ignore_revision};
  struct bus_key_pair keys;
  check(bus_key_load(key_dir, "apiserver", &keys, &err) == 0);
  struct loop *loop = loop_new(NULL, &err);
  struct bus *bus = loop ? bus_new(loop, &(struct bus_config){.keys = &keys}, &err) : NULL;
  struct storec *store = bus ? storec_new(bus, loop, address, 1, &err) : NULL;
  check(store != NULL);
  struct storec_mirror *mirror = storec_mirror_new(store, prefixes, sizeof prefixes / sizeof *prefixes, &ops, NULL);
  run_until(loop, store, &stored, queued);
  if (puts("") == EOF || fflush(stdout) == EOF || getchar() == EOF)
    exit(1);
  double began = seconds(CLOCK_MONOTONIC);
  for (size_t i = 0; i < services; i++)
    put_service(i, replicas);
  run_until(loop, store, &placed, services * replicas);
  printf("{\"per_second\": %.0f", (double)placed / (seconds(CLOCK_MONOTONIC) - began));
  run_until(loop, store, &complete, services);
  printf(", \"ready_s\": %.2f}\n", seconds(CLOCK_MONOTONIC) - began);
  run_until(loop, store, &stored, queued);
  storec_mirror_free(mirror);
  storec_free(store);
  bus_free(bus);
  loop_free(loop);
}

int main(int argc, char **argv) {
  bool virtual = argc == 6 && strcmp(argv[4], "virtual") == 0, daemons = argc == 8 && strcmp(argv[4], "daemons") == 0;
  if (!(virtual || daemons) || !(nodes = strtoul(argv[1], NULL, 10)) || !(services = strtoul(argv[2], NULL, 10)) ||
      !(replicas = strtoul(argv[3], NULL, 10))) {
    fprintf(stderr, "usage: place-load NODES SERVICES REPLICAS (virtual EMPTY_FOLDER | daemons STORE_ENDPOINT STORE_KEY KEY_DIR)\n");
    return 2;
  }
  for (size_t i = 0; i < nodes; i++)
    put_node(i, MODEL__NODE_STATE__NODE_READY);
  if (virtual)
    measure_virtual(argv[5]);
  else
    measure_daemons(&(struct bus_address){argv[5], argv[6]}, argv[7]);
  free(queue);
  return 0;
}
