#include "common/daemon/master_links.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/list.h"
#include "common/log.h"

#define MOVES_MAX 6u /* within MOVES_WINDOW: enough to try each of seven masters */
#define MOVES_WINDOW (500 * NS_PER_MS)
#define HELLO_AGAIN NS_PER_SEC

struct link {
  struct master_links *all;
  struct master_entry where[2]; /* in the cluster's list, in node.toml; an empty name: not there */
  struct bus_conn *conn;
  bool stale;             /* `where` has changed, but this connection may last */
  struct bus_call *hello; /* the short one */
  struct loop_timer again;
  struct link *next;
};

struct master_links {
  struct daemon *daemon;
  struct bus *bus;
  const struct master_links_ops *ops;
  void *arg;
  char path[4096], outdated_path[4096];
  struct master_list known;    /* the cluster's list; empty: none was received yet */
  struct master_list outdated; /* what node.toml said when that list was received */
  bool unsaved;
  struct loop_timer follow; /* connections are not closed in their own callbacks */
  struct link *links, *primary;
  int64_t moves_since;
  unsigned moves;
};

/* ---- which master is the primary ---- */

static void hello_again(struct link *l) {
  l->hello = NULL;
  if (bus_conn_is_up(l->conn))
    loop_timer_in(l->all->daemon->loop, &l->again, HELLO_AGAIN);
}

static void on_hello_done(void *arg, const uint8_t *body, size_t len) {
  (void)body;
  (void)len;
  hello_again(arg);
}

static void on_hello_failed(void *arg, const struct err *why) {
  struct link *l = arg;
  log_debug("a master closed the session", "peer", bus_peer_name(l->conn), "error", why->msg);
  hello_again(l);
}

static void say_hello(struct link *l) {
  static const struct bus_call_ops stream = {.done = on_hello_done, .failed = on_hello_failed};
  if (!l->hello && !(l->hello = l->all->ops->hello(l->all->arg, l->conn, &stream, l)))
    hello_again(l);
}

static void on_again(void *arg) {
  struct link *l = arg;
  if (bus_conn_is_up(l->conn) && l->all->primary != l)
    say_hello(l);
}

static void make_primary(struct link *l) {
  loop_timer_cancel(l->all->daemon->loop, &l->again);
  if (l->hello)
    bus_call_cancel(l->hello);
  l->hello = NULL;
  l->all->primary = l;
  log_info("reporting to this master", "peer", bus_peer_name(l->conn));
  l->all->ops->primary(l->all->arg, l->conn);
}

/* The first connected master after this one, in turn; NULL: no other one is connected. */
static struct link *next_connected(const struct link *l) {
  for (struct link *n = l->next ? l->next : l->all->links; n != l; n = n->next ? n->next : l->all->links)
    if (bus_conn_is_up(n->conn))
      return n;
  return NULL;
}

static void replace_primary(struct link *l, struct link *by, const struct err *why) {
  l->all->primary = NULL;
  l->all->ops->lost(l->all->arg, l->conn, why);
  if (by)
    make_primary(by);
}

static void on_up(void *arg, struct bus_conn *conn) {
  struct link *l = arg;
  (void)conn;
  if (l->all->primary)
    say_hello(l);
  else
    make_primary(l);
}

static void on_down(void *arg, struct bus_conn *conn, const struct err *why) {
  struct link *l = arg;
  loop_timer_cancel(l->all->daemon->loop, &l->again);
  log_warn("disconnected from a master", "peer", bus_peer_name(conn), "error", why->msg);
  if (l->all->primary == l)
    replace_primary(l, next_connected(l), why);
  if (l->stale)
    loop_timer_in(l->all->daemon->loop, &l->all->follow, 0);
}

static void on_call(void *arg, struct bus_conn *conn, struct bus_call *call, const uint8_t *body, size_t len) {
  const struct link *l = arg;
  l->all->ops->call(l->all->arg, conn, call, body, len);
}

bool master_links_move(struct master_links *m, const struct err *why) {
  struct link *old = m->primary, *next = old ? next_connected(old) : NULL;
  int64_t now = loop_now(m->daemon->loop);
  if (now - m->moves_since >= MOVES_WINDOW) {
    m->moves_since = now;
    m->moves = 0;
  }
  if (!next || m->moves++ >= MOVES_MAX) /* without a quorum all refuse at once, one after the other */
    return false;
  replace_primary(old, next, why);
  say_hello(old);
  return true;
}

/* ---- connections ---- */

static void read_node_toml(const struct node_config *config, struct master_list *ret) {
  *ret = (struct master_list){0};
  for (size_t i = 0; i < config->master_count; i++) /* use_master() reports an entry that is not valid */
    master_list_add(ret, config->masters[i].name, config->masters[i].address, config->masters[i].key);
}

static bool is_outdated(const struct master_links *m, const struct node_master *configured) {
  const struct master_entry *then = master_list_get(&m->outdated, configured->name);
  return then && strcmp(then->address, configured->address) == 0 && strcmp(then->key, configured->key) == 0;
}

/* The address in node.toml may be the only one that leads to the master from here, so it stays in use, with the keys that the cluster says. */
static bool in_node_toml(const struct master_links *m, const char *name, const struct master_entry *known, struct master_entry *ret) {
  const struct node_config *config = &m->daemon->config;
  struct master_list one = {0};
  for (size_t i = 0; i < config->master_count; i++) {
    const struct node_master *c = &config->masters[i];
    bool outdated = known && is_outdated(m, c);
    if (strcmp(c->name, name) == 0 &&
        master_list_add_with_next(&one, name, c->address, outdated ? known->key : c->key, outdated ? known->next_key : "")) {
      *ret = one.list[0];
      return true;
    }
  }
  return false;
}

static void link_free(struct link *l) {
  LIST_UNLINK(l->all->links, l);
  loop_timer_cancel(l->all->daemon->loop, &l->again);
  bus_conn_free(l->conn);
  free(l);
}

static void drop(struct link *l, const char *reason) {
  struct err why;
  err_set(&why, ERR_UNAVAILABLE, "%s", reason);
  if (l->all->primary == l)
    replace_primary(l, next_connected(l), &why);
  link_free(l);
}

static int link_new(struct master_links *m, const struct master_entry where[2], struct err *err) {
  static const struct bus_conn_ops ops = {.up = on_up, .down = on_down, .call = on_call};
  char endpoints[2][MASTERS_ENDPOINT_MAX];
  struct bus_address addresses[4];
  size_t count = 0;
  struct link *l = xcalloc(1, sizeof *l), **end = &m->links;
  *l = (struct link){.all = m, .where = {where[0], where[1]}, .again = {.cb = on_again, .arg = l}};
  for (size_t i = 0; i < 2; i++) {
    if (!*where[i].name || (i && master_entry_equal(&where[0], &where[1])))
      continue;
    if (masters_endpoint(node_connect_address(&m->daemon->config, where[i].address), m->daemon->config.port_gateway, endpoints[i], err) < 0) {
      free(l);
      return -1;
    }
    addresses[count++] = (struct bus_address){.endpoint = endpoints[i], .server_key = l->where[i].key};
    if (*where[i].next_key)
      addresses[count++] = (struct bus_address){.endpoint = endpoints[i], .server_key = l->where[i].next_key};
  }
  if (!(l->conn = bus_connect(m->bus, addresses, count, &ops, l, err))) {
    free(l);
    return -1;
  }
  while (*end)
    end = &(*end)->next;
  *end = l;
  return 0;
}

/* Whether the link is connected to the master at its present address, with a key that is still the master's. */
static bool may_last(const struct link *l, const struct master_entry *now) {
  const char *key = bus_peer_key(l->conn);
  return bus_conn_is_up(l->conn) && strcmp(l->where[0].address, now->address) == 0 && (strcmp(key, now->key) == 0 || strcmp(key, now->next_key) == 0);
}

/* Connects to the master, or keeps its connection if it leads to the same places. */
static int use_master(struct master_links *m, const char *name, struct err *err) {
  const struct master_entry *known = master_list_get(&m->known, name);
  struct master_entry where[2] = {0};
  if (known)
    where[0] = *known;
  if (!in_node_toml(m, name, known, &where[known ? 1 : 0]) && !known)
    return err_set(err, ERR_INVALID, "node.toml: master %s requires an `address` and a gateway `key`", name);
  for (struct link *l = m->links; l; l = l->next)
    if (strcmp(l->where[0].name, name) == 0) {
      l->stale = !master_entry_equal(&l->where[0], &where[0]) || !master_entry_equal(&l->where[1], &where[1]);
      if (!l->stale || may_last(l, &where[0]))
        return 0;
      drop(l, "the master's address or key has changed");
      break;
    }
  return link_new(m, where, err);
}

static void drop_masters_that_left(struct master_links *m) {
  for (struct link *l = m->links, *next; l; l = next) {
    next = l->next;
    if (master_list_get(&m->known, l->where[0].name))
      continue;
    log_info("a master has left the cluster", "name", l->where[0].name);
    drop(l, "the master has left the cluster");
  }
}

static void on_follow(void *arg) {
  struct master_links *m = arg;
  struct err err;
  for (size_t i = 0; i < m->known.count; i++)
    if (use_master(m, m->known.list[i].name, &err) < 0)
      log_error("no connection to a master", "name", m->known.list[i].name, "error", err.msg);
  drop_masters_that_left(m);
}

int master_links_follow(struct master_links *m, const struct master_list *list, struct err *err) {
  struct master_list configured;
  if (!list->count)
    return 0;
  read_node_toml(&m->daemon->config, &configured);
  if (!m->unsaved && master_list_equal(list, &m->known) && master_list_equal(&configured, &m->outdated))
    return 0;
  m->known = *list;
  m->outdated = configured;
  loop_timer_in(m->daemon->loop, &m->follow, 0);
  m->unsaved = master_list_write(m->path, list, err) < 0 || master_list_write(m->outdated_path, &configured, err) < 0;
  if (m->unsaved)
    log_warn("the list of masters could not be saved", "error", err->msg);
  return m->unsaved ? -1 : 0;
}

struct bus_conn *master_links_primary(const struct master_links *m) {
  return m && m->primary && bus_conn_is_up(m->primary->conn) ? m->primary->conn : NULL;
}

struct bus_conn *master_links_for_call(const struct master_links *m) {
  return m->primary ? m->primary->conn : m->links->conn; /* master_links_follow() ignores an empty list */
}

struct bus_conn *master_links_connected(const struct master_links *m, size_t i) {
  for (const struct link *l = m->links; l; l = l->next)
    if (bus_conn_is_up(l->conn) && i-- == 0)
      return l->conn;
  return NULL;
}

/* ---- open and close ---- */

struct master_links *master_links_open(struct daemon *d, struct bus *bus, const char *folder, const struct master_links_ops *ops, void *arg,
                                       struct err *err) {
  struct master_links *m = xcalloc(1, sizeof *m);
  *m = (struct master_links){.daemon = d, .bus = bus, .ops = ops, .arg = arg, .follow = {.cb = on_follow, .arg = m}};
  if (snprintf(m->path, sizeof m->path, "%s/%s/" MASTERS_FILE, d->config.state_dir, folder) >= (int)sizeof m->path ||
      snprintf(m->outdated_path, sizeof m->outdated_path, "%s.outdated", m->path) >= (int)sizeof m->outdated_path) {
    err_set(err, ERR_INVALID, "state_dir is too long");
    free(m);
    return NULL;
  }
  struct err why;
  if ((master_list_read(m->path, &m->known, &why) < 0 || (m->known.count && master_list_read(m->outdated_path, &m->outdated, &why) < 0)) &&
      why.code != ERR_NOT_FOUND)
    log_warn("the saved list of masters is unusable", "error", why.msg);
  int rc = 0;
  for (size_t i = 0; i < m->known.count && rc == 0; i++)
    rc = use_master(m, m->known.list[i].name, err);
  for (size_t i = 0; i < d->config.master_count && rc == 0; i++)
    if (!master_list_get(&m->known, d->config.masters[i].name) && !is_outdated(m, &d->config.masters[i]))
      rc = use_master(m, d->config.masters[i].name, err);
  if (rc == 0 && !m->links)
    rc = err_set(err, ERR_INVALID, "node.toml does not list any masters");
  if (rc == 0)
    return m;
  master_links_free(m);
  return NULL;
}

void master_links_free(struct master_links *m) {
  if (!m)
    return;
  m->primary = NULL;
  loop_timer_cancel(m->daemon->loop, &m->follow);
  while (m->links)
    link_free(m->links);
  free(m);
}
