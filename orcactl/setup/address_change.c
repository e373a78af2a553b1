#include "orcactl/setup/address_change.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "common/daemon/daemon.h"
#include "common/daemon/masters.h"
#include "common/file.h"
#include "orcactl/setup/run_program.h"
#include "orcactl/setup/systemd_units.h"
#include "proto/node.pb-c.h"

#define WAIT (20 * NS_PER_SEC) /* longer than a master keeps the connection from the old address */
#define AGAIN (500 * NS_PER_MS)

static const char *const list_owners[] = {"agent", "proxy"};

/* The list is empty if the daemon has saved none. */
static int read_list(const struct node_config *config, const char *daemon, char path[PATH_MAX], struct master_list *ret, struct err *err) {
  *ret = (struct master_list){0};
  if (snprintf(path, PATH_MAX, "%s/%s/" MASTERS_FILE, config->state_dir, daemon) >= PATH_MAX)
    return err_set(err, ERR_INVALID, "state_dir is too long");
  return master_list_read(path, ret, err) < 0 && err->code != ERR_NOT_FOUND ? -1 : 0;
}

/* ---- asking the masters ---- */

struct asking;
struct master_call {
  struct asking *all;
  struct bus_conn *conn;
  struct loop_timer again;
};
struct asking {
  struct loop *loop;
  struct bus *bus;
  const char *address;
  struct master_call masters[MASTERS_MAX];
  size_t count;
  bool ended, stored;
  struct err why; /* the last one */
};

static void on_done(void *arg, const uint8_t *body, size_t len) {
  struct master_call *m = arg;
  (void)body;
  (void)len;
  m->all->ended = m->all->stored = true;
}

static void on_failed(void *arg, const struct err *why) {
  struct master_call *m = arg;
  if (m->all->ended)
    return;
  m->all->why = *why;
  if (why->code == ERR_UNSUPPORTED)
    err_set(&m->all->why, ERR_UNSUPPORTED, "the masters' version does not support changing a node's address: update them first");
  if (why->code == ERR_INVALID || why->code == ERR_CONFLICT || why->code == ERR_DENIED || why->code == ERR_NOT_FOUND || why->code == ERR_UNSUPPORTED)
    m->all->ended = true;
  else
    loop_timer_in(m->all->loop, &m->again, AGAIN);
}

static void ask(void *arg) {
  static const struct bus_call_ops ops = {.done = on_done, .failed = on_failed};
  struct master_call *m = arg;
  char boot[DAEMON_BOOT_MAX];
  Node__ChangeAddress change = NODE__CHANGE_ADDRESS__INIT;
  Node__Call call = NODE__CALL__INIT;
  if (!bus_conn_is_up(m->conn))
    return;
  daemon_boot(boot);
  change.address = PB_BORROW(m->all->address);
  change.boot = boot;
  call.body_case = NODE__CALL__BODY_CHANGE_ADDRESS;
  call.change_address = &change;
  bus_call(m->conn, &call.base, WAIT, &ops, m);
}

static void on_up(void *arg, struct bus_conn *conn) {
  (void)conn;
  ask(arg);
}

static void on_report(void *arg, const char *peer, const char *what) {
  err_set(&((struct asking *)arg)->why, ERR_UNAVAILABLE, "%s %s", peer, what);
}

static int connect_master(struct asking *a, const struct master_entry *master, uint16_t port, struct err *err) {
  static const struct bus_conn_ops ops = {.up = on_up};
  char endpoint[MASTERS_ENDPOINT_MAX];
  struct master_call *m = &a->masters[a->count];
  const struct bus_address addresses[] = {{endpoint, master->key}, {endpoint, master->next_key}};
  *m = (struct master_call){.all = a, .again = {.cb = ask, .arg = m}};
  if (masters_endpoint(master->address, port, endpoint, err) < 0 ||
      !(m->conn = bus_connect(a->bus, addresses, *master->next_key ? 2 : 1, &ops, m, err)))
    return -1;
  a->count++;
  return 0;
}

/* A secret key is read only by its owner (common/crypto/key_file.h), so root becomes that user for the moment. */
static int load_agent_key(const char *key_dir, struct bus_key_pair *ret, struct err *err) {
  char path[PATH_MAX];
  struct stat file;
  uid_t user = geteuid();
  gid_t group = getegid();
  snprintf(path, sizeof path, "%.4000s/agent.key", key_dir);
  if (stat(path, &file) < 0)
    return err_errno(err, errno, "%s", path);
  int rc = setegid(file.st_gid) < 0 || seteuid(file.st_uid) < 0 ? err_errno(err, errno, "read %s", path) : bus_key_load(key_dir, "agent", ret, err);
  return seteuid(user) < 0 || setegid(group) < 0 ? err_errno(err, errno, "failed to regain root privileges") : rc;
}

static int connect_masters(struct asking *a, const struct node_config *config, struct err *err) {
  char path[PATH_MAX];
  struct master_list known;
  struct bus_key_pair keys;
  if (read_list(config, "agent", path, &known, err) < 0 || load_agent_key(config->key_dir, &keys, err) < 0)
    return -1;
  a->bus = bus_new(a->loop, &(struct bus_config){.keys = &keys, .report = on_report, .report_arg = a}, err);
  crypto_wipe(&keys, sizeof keys);
  if (!a->bus)
    return -1;
  for (size_t i = 0, count = known.count ? 0 : config->master_count; i < count; i++)
    master_list_add(&known, config->masters[i].name, config->masters[i].address, config->masters[i].key);
  for (size_t i = 0; i < known.count; i++)
    if (strcmp(known.list[i].name, config->name) != 0 && connect_master(a, &known.list[i], config->port_gateway, err) < 0)
      return -1;
  return 0;
}

int address_change_ask_masters(const struct node_config *config, const char *address, struct err *err) {
  struct asking a = {.loop = loop_new(NULL, err), .address = address};
  if (!a.loop)
    return -1;
  err_set(&a.why, ERR_UNAVAILABLE, "no response on TCP port %u", config->port_gateway);
  int rc = connect_masters(&a, config, err);
  for (int64_t end = loop_now(a.loop) + WAIT; rc == 0 && a.count && !a.ended && loop_now(a.loop) < end;)
    rc = loop_once(a.loop, AGAIN, err) < 0 ? -1 : 0;
  if (rc == 0 && a.count && !a.stored)
    rc = a.ended || a.why.code == ERR_BUSY ? err_set(err, ERR_CONFLICT, "%s", a.why.msg)
                                           : err_set(err, ERR_UNAVAILABLE, "failed to save the address on any master: %.300s", a.why.msg);
  a.ended = true;
  for (size_t i = 0; i < a.count; i++) {
    loop_timer_cancel(a.loop, &a.masters[i].again);
    bus_conn_free(a.masters[i].conn);
  }
  bus_free(a.bus);
  loop_free(a.loop);
  return rc < 0 ? -1 : a.stored;
}

/* ---- this machine ---- */

int address_change_write(const char *node_toml, const struct node_address *change, bool dry_run, struct err *err) {
  struct buf before = BUF_INIT((size_t)1 << 20), after = BUF_INIT((size_t)1 << 20);
  int rc = file_read(node_toml, 0, &before, err);
  if (rc == 0)
    rc = node_address_change(buf_str(&before), before.len, change, &after, err);
  if (rc > 0 && !dry_run)
    rc = file_write(node_toml, after.data, after.len, 0644, err);
  buf_free(&before);
  buf_free(&after);
  return rc < 0 ? err_context(err, "%s", node_toml) : 0;
}

int address_change_write_lists(const struct node_config *config, const char *master, const char *address, struct err *err) {
  bool known = false;
  for (size_t i = 0; i < config->master_count; i++)
    known |= strcmp(config->masters[i].name, master) == 0;
  for (size_t i = 0; i < sizeof list_owners / sizeof *list_owners; i++) {
    char path[PATH_MAX];
    struct master_list masters;
    if (read_list(config, list_owners[i], path, &masters, err) < 0)
      return -1;
    for (size_t k = 0; k < masters.count; k++) {
      if (strcmp(masters.list[k].name, master) != 0)
        continue;
      known = true;
      snprintf(masters.list[k].address, sizeof masters.list[k].address, "%s", address);
      if (master_list_give(path, &masters, err) < 0)
        return -1;
    }
  }
  return known ? 0 : err_set(err, ERR_NOT_FOUND, "master %.64s is unknown to this node", master);
}

static int systemctl(const char *verb, const char *unit, struct err *err) {
  const char *const argv[] = {"systemctl", verb, "--quiet", unit, NULL};
  return run_program(argv, err) < 0 ? err_context(err, "%s", unit) : 0;
}

/* One after the other, each ready before the next, masters' first. */
int address_change_restart(bool master, struct err *err) {
  static const char *const units[] = {"orca-store", "orca-apiserver", "orca-scheduler", "orca-agent", "orca-keeper", "orca-proxy"};
  if (!systemd_units_installed() || systemctl("is-active", master ? "orca-master.target" : "orca-worker.target", err) < 0)
    return 0;
  for (size_t i = master ? 0 : 3; i < sizeof units / sizeof *units; i++)
    if (systemctl("restart", units[i], err) < 0)
      return err_context(err, "node.toml has the new address, but some daemons failed to restart (see `journalctl -u 'orca-*'`)");
  return 1;
}
