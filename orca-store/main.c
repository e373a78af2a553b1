/* orca-store: stores the cluster's state. See README.md. */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/crypto/crypto.h"
#include "common/daemon/daemon.h"
#include "common/daemon/masters.h"
#include "common/log.h"
#include "orca-store/etcd/etcd.h"
#include "orca-store/member/existed.h"
#include "orca-store/member/store.h"
#include "orca-store/peers/peers.h"
#include "orca-store/rpc/store_rpc.h"

#define HAND_OVER_NS (300 * NS_PER_MS) /* an election takes less */

struct app {
  uint64_t logged_leader, logged_term;
  struct daemon d;
  struct peers *peers; /* NULL until the store is open */
  struct acl acl;
  struct store *store;
  struct store_rpc *rpc;
  struct etcd *etcd; /* instead of the store, its peers and its rpc */
};

/* Used only by the signal handler; written once, before it is installed. */
static char crash_file[4096];

/* The crash may be caused by the map (a torn page, a failed read): create a marker, so that the next start rebuilds it. */
static void on_fault(int signo) {
  int fd = open(crash_file, O_CREAT | O_WRONLY | O_CLOEXEC, 0600);
  if (fd >= 0)
    close(fd);
  raise(signo); /* SA_RESETHAND: the default action now */
}

static int watch_for_faults(const char *dir, struct err *err) {
  int n = snprintf(crash_file, sizeof crash_file, "%s/crashed", dir);
  if (n < 0 || (size_t)n >= sizeof crash_file)
    return err_set(err, ERR_INVALID, "path too long: %s", dir);
  struct sigaction act = {.sa_handler = on_fault, .sa_flags = (int)SA_RESETHAND};
  const int signals[] = {SIGSEGV, SIGBUS, SIGABRT, SIGILL, SIGFPE};
  for (size_t i = 0; i < sizeof signals / sizeof *signals; i++)
    sigaction(signals[i], &act, NULL);
  return 0;
}

static void on_serving(void *arg) {
  struct app *app = arg;
  const struct kv_state *st = kv_state(store_kv(app->store));
  char text[96];
  snprintf(text, sizeof text, "serving at revision %llu, %llu keys", (unsigned long long)st->revision, (unsigned long long)st->keys);
  daemon_ready(&app->d, text);
}

static void on_changed(void *arg, bool compacted) {
  struct app *app = arg;
  store_rpc_changed(app->rpc, compacted);
}

/* Durability is no longer guaranteed: end at once, without answering any request. */
static void on_fatal(void *arg, const struct err *why) {
  struct app *app = arg;
  log_error("fatal store error", "error", why->msg, "code", err_code_text(why->code));
  if (why->code == ERR_CORRUPT && crash_file[0])
    close(open(crash_file, O_CREAT | O_WRONLY | O_CLOEXEC, 0600)); /* the next start rebuilds the map */
  (void)app;
  _exit(1);
}

static void on_note(void *arg, const char *what, const char *text) {
  (void)arg;
  log_info(what, "detail", text);
}

static void on_send(void *arg, const struct raft_msg *msg) {
  struct app *app = arg;
  if (app->peers)
    peers_send(app->peers, msg);
}

static void on_send_wire(void *arg, Raft__Message *message) {
  struct app *app = arg;
  if (app->peers)
    peers_send_wire(app->peers, message);
}

static void log_leader(struct app *app) {
  Store__StatusReply status = STORE__STATUS_REPLY__INIT;
  uint64_t leader = store_leader(app->store);
  store_leadership(app->store, &status);

  if (leader && (leader != app->logged_leader || status.term != app->logged_term))
    log_info("leader elected", "leader", status.leader_node ? status.leader_node : "(unknown until this store has joined)", "term",
             log_u64(status.term));
  else if (!leader && app->logged_leader)
    log_warn("no leader: changes are refused until an election succeeds", "term", log_u64(status.term));

  app->logged_leader = leader;
  app->logged_term = status.term;
}

static void on_leader(void *arg) {
  struct app *app = arg;
  if (app->store)
    log_leader(app);
  store_rpc_leader_changed(app->rpc);
}

static void on_members(void *arg, const struct raft_members *members, uint64_t index) {
  struct app *app = arg;
  struct err err;
  if (app->peers && peers_follow(app->peers, members, index, &err) < 0)
    log_error("the other members cannot be reached", "error", err.msg);
}

static void on_message(void *arg, const struct raft_msg *msg, const Raft__Message *wire) {
  store_receive(((struct app *)arg)->store, msg, wire);
}

static void on_forwarded(void *arg, struct bus_call *call, const char *role, const uint8_t *body, size_t len) {
  store_rpc_forwarded(((struct app *)arg)->rpc, call, role, body, len);
}

/* A store that waits to be added knows only the masters of its node.toml. */
static int follow_masters(struct app *app, struct err *err) {
  const struct node_config *c = &app->d.config;
  struct raft_members masters = {0};
  for (size_t i = 0; i < c->master_count && masters.n < RAFT_MEMBERS_MAX; i++) {
    struct raft_member *m = &masters.m[masters.n];
    if (strcmp(c->masters[i].name, c->name) == 0 || !*c->masters[i].store_key)
      continue;
    snprintf(m->address, sizeof m->address, "%s", c->masters[i].address);
    snprintf(m->key, sizeof m->key, "%s", c->masters[i].store_key);
    masters.n++;
  }
  return masters.n ? peers_follow(app->peers, &masters, 0, err) : 0;
}

static int open_peers(struct app *app, struct bus *bus, const char *key, struct err *err) {
  static const struct peers_ops ops = {.message = on_message, .forwarded = on_forwarded};
  const struct node_config *c = &app->d.config;
  char endpoint[MASTERS_ENDPOINT_MAX];
  if (masters_endpoint(node_listen_address(c), c->port_raft, endpoint, err) < 0)
    return -1;
  struct peers_options options = {.bus = bus,
                                  .loop = app->d.loop,
                                  .cluster_id = (const uint8_t *)c->cluster_id,
                                  .cluster_id_len = strlen(c->cluster_id),
                                  .id = store_id(app->store),
                                  .key = key,
                                  .endpoint = endpoint,
                                  .port = c->port_raft,
                                  .ops = &ops,
                                  .arg = app};
  app->peers = peers_new(&options, err);
  if (!app->peers)
    return -1;
  store_rpc_set_peers(app->rpc, app->peers);
  uint64_t index;
  const struct raft_members *members = store_members(app->store, &index);
  bool waits = members->n == 1 && !members->m[0].key[0] && members->m[0].id != store_id(app->store);
  return waits ? follow_masters(app, err) : peers_follow(app->peers, members, index, err);
}

/* Hands the leadership over before a planned stop, so that nobody waits for an election timeout. */
static void hand_over(struct app *app) {
  struct err err;
  int64_t until = loop_now(app->d.loop) + HAND_OVER_NS;
  if (!app->peers || !store_is_leader(app->store) || store_members(app->store, NULL)->n == 1)
    return;
  store_transfer(app->store, 0);
  while (store_is_leader(app->store) && loop_now(app->d.loop) < until)
    if (loop_once(app->d.loop, 10 * NS_PER_MS, &err) < 0)
      return;
}

static void on_reload(void *arg) {
  struct app *app = arg;
  struct err err;
  if (acl_load(&app->acl, app->d.config.key_dir, &err) < 0) {
    log_warn("failed to reload the keys", "error", err.msg);
    return;
  }
  if (app->etcd)
    etcd_recheck(app->etcd);
  else
    store_rpc_recheck(app->rpc);
  log_info("reloaded the keys");
}

static void on_etcd(void *arg, const char *text) {
  struct app *app = arg;
  struct err err;
  if (existed_forget(&app->d.config, &err) < 0)
    log_warn("the state cannot be migrated back from etcd while this file exists", "error", err.msg);
  daemon_ready(&app->d, text);
}

static int run_etcd(struct app *app, struct bus **bus, const char *endpoint, struct err *err) {
  if (daemon_hold(&app->d, err) < 0 || !(*bus = daemon_bus(&app->d, err)))
    return -1;
  const struct etcd_options options = {
      .loop = app->d.loop, .bus = *bus, .acl = &app->acl, .config = &app->d.config, .listen = endpoint, .up = on_etcd, .arg = app};
  if (!(app->etcd = etcd_new(&options, err)))
    return -1;
  app->d.on_reload = on_reload;
  app->d.reload_arg = app;
  return daemon_run(&app->d);
}

static int open_store(struct app *app, const struct store_options *options, struct err *err) {
  const struct node_config *c = &app->d.config;
  if (existed_check(c, options->dir, err) < 0)
    return -1;
  if (mkdir(c->state_dir, 0700) < 0 && errno != EEXIST)
    return err_errno(err, errno, "%s", c->state_dir);
  if (watch_for_faults(options->dir, err) < 0 || !(app->store = store_open(options, err)))
    return -1;
  if (existed_mark(c, err) < 0) /* a whole store is not kept from its work for that */
    log_error("failed to write the marker that detects an emptied store directory", "error", err->msg);
  return 0;
}

static int run(struct app *app, struct bus **bus, struct err *err) {
  static const struct store_ops ops = {.serving = on_serving,
                                       .changed = on_changed,
                                       .fatal = on_fatal,
                                       .note = on_note,
                                       .send = on_send,
                                       .send_wire = on_send_wire,
                                       .leader = on_leader,
                                       .members = on_members};
  const struct node_config *c = &app->d.config;
  char dir[4096], endpoint[MASTERS_ENDPOINT_MAX];
  int n = snprintf(dir, sizeof dir, "%s/store", c->state_dir);
  if (n < 0 || (size_t)n >= sizeof dir)
    return err_set(err, ERR_INVALID, "state_dir is too long");
  if (masters_endpoint(node_connect_address(c, c->address), c->port_store, endpoint, err) < 0)
    return -1;
  if (acl_load(&app->acl, c->key_dir, err) < 0)
    return -1;
  if (c->store_backend == STORE_ETCD)
    return run_etcd(app, bus, endpoint, err);
  struct bus_key_pair keys;
  if (bus_key_load(c->key_dir, "store", &keys, err) < 0)
    return -1;
  struct store_options options = {.loop = app->d.loop,
                                  .dir = dir,
                                  .cluster_id = c->cluster_id,
                                  .node = c->name,
                                  .address = c->address,
                                  .key = keys.public_key,
                                  .joins = !node_config_founds(c),
                                  .ops = &ops,
                                  .arg = app};
  crypto_wipe(&keys.secret_key, sizeof keys.secret_key);
  if (open_store(app, &options, err) < 0)
    return -1;
  if (!(*bus = daemon_bus(&app->d, err)) || !(app->rpc = store_rpc_new(app->d.loop, *bus, app->store, &app->acl, endpoint, err)))
    return -1;
  if (open_peers(app, *bus, options.key, err) < 0)
    return -1;
  app->d.on_reload = on_reload;
  app->d.reload_arg = app;
  int rc = daemon_run(&app->d);
  hand_over(app);
  return rc;
}

int main(int argc, char **argv) {
  struct app app = {0};
  struct bus *bus = NULL;
  struct err err;
  if (!daemon_start(&app.d, argc, argv, "store"))
    return app.d.exit_code;
  int rc = run(&app, &bus, &err);
  if (rc < 0)
    rc = daemon_fail(&app.d, &err);
  etcd_free(app.etcd);
  store_rpc_free(app.rpc);
  peers_free(app.peers);
  app.peers = NULL;
  if (store_close(app.store, &err) < 0)
    rc = daemon_fail(&app.d, &err);
  bus_free(bus);
  daemon_fini(&app.d);
  return rc;
}
