#include "orca-agent/network/egress.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <limits.h>
#include <net/if.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/child.h"
#include "common/cidr.h"
#include "common/cleanup.h"
#include "common/log.h"
#include "common/spec/spec.h"
#include "common/spec/spec_networks.h"
#include "common/subprocess.h"
#include "orca-agent/network/change_watch.h"
#include "orca-agent/network/device_of.h"
#include "orca-agent/network/egress_names.h"
#include "orca-agent/network/egress_rules.h"
#include "orca-agent/network/nftables.h"

#define RULES_MAX ((size_t)8 << 20)
#define COMPARE_EVERY (10 * NS_PER_SEC)
#define COMPARE_SOON (100 * NS_PER_MS)
#define RETRY_AFTER NS_PER_SEC
#define LOOKUP_LIMIT (10 * NS_PER_SEC)
#define WARN_EVERY (60 * NS_PER_SEC)
#define TARGETS_MAX 1024 /* of a container */
#define RESOLVERS_MAX 3

struct limited { /* a container, with the memory that its rules borrow */
  struct egress_target targets[TARGETS_MAX];
  struct overlay_range networks[OVERLAY_NETWORKS];
  char bridge[IF_NAMESIZE];
};

struct waiter { /* a container that is to be created */
  egress_ready_fn *ready;
  void *arg;
  struct waiter *next;
};

struct egress {
  struct agent_context *agent;
  bool armed;   /* the table is there */
  char *rules;  /* the commands that made the table, or that nft is running; NULL: unknown */
  char *listed; /* the table as nft lists it since then; NULL: it is being replaced */
  struct nftables_call nft;
  bool is_checking; /* nft only compares the table */
  bool is_starting; /* the table that the last process had is missing */
  bool is_stale;    /* containers have changed while nft was running */
  struct waiter *waiters;
  struct loop_timer compare;
  struct change_watch watch;
  bool watching;
  struct egress_names *names;
  int64_t next_quota_warning[2]; /* for allow and deny */
  struct loop_timer next_lookup;
  struct child lookup;       /* resolve_tool.h */
  struct egress_name *asked; /* while it runs */
};

/* ---- names ---- */

static void look_up_next(void *arg);

static void on_found(void *arg, const struct child_result *result) {
  struct egress *e = arg;
  e->asked->resolving = false;

  int64_t now = loop_now(e->agent->loop);
  bool was_unknown = egress_name_is_unknown(e->asked, now);
  bool failed = result->late || result->not_started || result->status != 0;
  egress_name_resolved(e->asked, failed ? NULL : result->output, now);

  if (e->asked->denied && !was_unknown && egress_name_is_unknown(e->asked, now))
    log_warn("failed to resolve a denied hostname, so its ports are blocked on all external servers; check the node's resolver", "hostname",
             e->asked->text);

  egress_follow(e);
  look_up_next(e);
}

static void look_up_next(void *arg) {
  struct egress *e = arg;
  struct egress_name *n = egress_names_next(e->names);
  if (!n || !e->armed || e->lookup.running)
    return;

  int64_t now = loop_now(e->agent->loop);
  if (n->due > now) {
    loop_timer_in(e->agent->loop, &e->next_lookup, n->due - now);
    return;
  }

  struct err err;
  const char *const argv[] = {"/proc/self/exe", "resolve", n->text, NULL};
  n->due = now + EGRESS_LOOKUP_EVERY;
  if (child_start(&e->lookup, e->agent->loop, &(struct subprocess_options){.argv = argv, .output_max = 65536}, LOOKUP_LIMIT, on_found, e, &err) < 0) {
    log_warn("failed to resolve [service.egress] hostnames", "error", err.msg);
    return;
  }

  n->resolving = true;
  e->asked = n;
}

static void warn_quota_full(struct egress *e, const char *host, bool denied) {
  int64_t now = loop_now(e->agent->loop);
  if (now < e->next_quota_warning[denied])
    return;

  e->next_quota_warning[denied] = now + WARN_EVERY;
  log_warn("the node's [service.egress] hostname quota is full, so traffic is blocked; remove hostnames or use IP ranges", "list",
           denied ? "deny" : "allow", "hostname", host);
}

/* ---- what a container may reach ---- */

static void add_target(struct limited *l, struct egress_container *c, uint32_t address, unsigned prefix, uint32_t port) {
  uint32_t mask = prefix ? UINT32_MAX << (32 - prefix) : 0;
  if (c->target_count < TARGETS_MAX)
    l->targets[c->target_count++] = (struct egress_target){{address & mask, prefix}, port};
}

/* Returns false if the addresses of a hostname are not known yet. */
static bool add_entry(struct egress *e, const char *text, bool denied, struct limited *l, struct egress_container *c) {
  char host[SPEC_EGRESS_HOST];
  uint32_t port, address;
  struct cidr range;
  if (!spec_egress_parse(text, host, &port, &range))
    return false;
  if (range.bits) {
    memcpy(&address, range.addr + 12, sizeof address);
    add_target(l, c, ntohl(address), range.bits - 96u, port);
    return true;
  }

  struct egress_name *n = egress_names_use(e->names, host, denied, loop_now(e->agent->loop));
  if (!n) {
    warn_quota_full(e, host, denied);
    return false;
  }

  if (denied && egress_name_is_unknown(n, loop_now(e->agent->loop)))
    add_target(l, c, 0, 0, port);

  for (size_t i = 0; i < n->count; i++)
    if (n->list[i].found + EGRESS_ADDRESS_VALID > loop_now(e->agent->loop))
      add_target(l, c, n->list[i].address, 32, port);
  return n->answered;
}

/* Where Docker answers names itself, it asks the node's resolvers from inside of the container. */
static void add_resolvers(struct limited *l, struct egress_container *c) {
  char line[256], text[64];
  struct in_addr in;
  FILE *file = fopen("/etc/resolv.conf", "re");
  for (int found = 0; file && found < RESOLVERS_MAX && fgets(line, sizeof line, file);)
    if (sscanf(line, "nameserver %63s", text) == 1 && inet_pton(AF_INET, text, &in) == 1) {
      add_target(l, c, ntohl(in.s_addr), 32, 53);
      found++;
    }
  if (file)
    fclose(file);
}

/* The subnets that have a network in common with its own, as on the node with the index 0. */
static void add_networks(const struct agent_overlay *overlay, uint32_t index, struct limited *l, struct egress_container *c) {
  const Node__Overlay *all = overlay->message;
  const Model__Network *own = NULL;
  c->node_bits = overlay_node_slice((struct overlay_range){0, overlay->subnet.prefix}, OVERLAY_NODES - 1).address;
  l->networks[c->network_count++] = overlay_network(overlay->subnet, 0, index);
  for (size_t n = 0; all && n < all->n_networks; n++)
    if (all->networks[n]->index == index)
      own = all->networks[n];
  for (size_t n = 0; own && n < all->n_networks && c->network_count < OVERLAY_NETWORKS; n++)
    if (all->networks[n] != own && network_bond(own, all->networks[n]) != NETWORKS_APART)
      l->networks[c->network_count++] = overlay_network(overlay->subnet, 0, all->networks[n]->index % OVERLAY_NETWORKS);
}

static void describe(struct egress *e, const Model__Egress *egress, bool has_way_out, uint32_t address, struct limited *l,
                     struct egress_container *c) {
  const struct agent_overlay *overlay = &e->agent->core->overlay;
  uint32_t node, network;
  *c = (struct egress_container){.address = address, .targets = l->targets, .networks = l->networks};
  device_of(address, l->bridge);
  c->bridge = l->bridge[0] ? l->bridge : NULL;

  /* Denied targets come first, so that a full list can only lose allowed ones. */
  for (size_t i = 0; i < egress->n_deny; i++)
    if (!add_entry(e, egress->deny[i], true, l, c))
      c->incomplete = true;
  c->denied_count = c->target_count;

  if (overlay->subnet.prefix && overlay_find(overlay->subnet, address, &node, &network)) {
    add_networks(overlay, network, l, c);
  } else if (has_way_out) {
    add_resolvers(l, c);
  }
  for (size_t i = 0; i < egress->n_allow; i++)
    add_entry(e, egress->allow[i], false, l, c);
}

/* Writes the table for the containers that run. *ret_needed: whether any instance is limited. */
static int write_rules(struct egress *e, struct buf *to, bool *ret_needed, struct err *err) {
  const struct agent_core *core = e->agent->core;
  struct egress_container *list = xcalloc(core->count + 1, sizeof *list);
  struct limited **memory = xcalloc(core->count + 1, sizeof *memory);
  size_t count = 0;
  *ret_needed = false;
  for (size_t i = 0; i < core->count; i++) {
    const struct agent_instance *instance = core->instances[i];
    const Model__ServiceSpec *spec = instance->assigned ? agent_instance_spec(instance) : NULL;
    const Model__Egress *egress = spec ? spec_egress(spec, core->cluster) : NULL;
    struct in_addr in;
    if (!egress)
      continue;
    *ret_needed = true;
    if (*instance->sidecar || inet_pton(AF_INET, instance->c.address, &in) != 1)
      continue;
    memory[count] = xcalloc(1, sizeof **memory);
    describe(e, egress, egress == spec->egress, ntohl(in.s_addr), memory[count], &list[count]);
    count++;
  }
  egress_write(core->cluster_id, list, count, to);
  for (size_t i = 0; i < count; i++)
    free(memory[i]);
  free(memory);
  free(list);
  return !buf_failed(to) ? 0 : err_set(err, ERR_MEMORY, "out of memory for firewall rules");
}

/* ---- the table ---- */

static void list_table(struct egress *e, nftables_fn *done) {
  char command[EGRESS_TABLE_SIZE + 16] = "list table ip ";
  egress_table(e->agent->core->cluster_id, command + strlen(command));
  nftables_list(&e->nft, e->agent->loop, command, done, e);
}

/* A file says that the node needs the table: after a reboot it is made before any container starts. */
static void remember(const struct egress *e, bool needed) {
  char path[PATH_MAX];
  snprintf(path, sizeof path, "%.4000s/egress", files_dir(e->agent->files));
  int fd = needed ? open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600) : -1;
  if (fd >= 0)
    close(fd);
  else if (needed)
    log_warn("[service.egress] will not be enforced after a reboot until a master is reachable", "file", path);
  else
    unlink(path);
}

static bool remembered(const struct egress *e) {
  char path[PATH_MAX];
  snprintf(path, sizeof path, "%.4000s/egress", files_dir(e->agent->files));
  return access(path, F_OK) == 0;
}

static void on_change(void *arg) {
  struct egress *e = arg;
  if (e->watch.rules_changed && (!loop_timer_is_set(&e->compare) || e->compare.at > loop_now(e->agent->loop) + COMPARE_SOON))
    loop_timer_in(e->agent->loop, &e->compare, COMPARE_SOON);
}

static void arm(struct egress *e) {
  struct err err;
  if (!e->armed)
    remember(e, true);
  e->armed = true;
  if (!e->watching && change_watch_open(&e->watch, e->agent->loop, on_change, e, &err) < 0)
    log_warn("external changes to [service.egress] rules take up to 10 s to detect", "error", err.msg);
  else
    e->watching = true;
  if (!loop_timer_is_set(&e->compare))
    loop_timer_in(e->agent->loop, &e->compare, COMPARE_EVERY);
}

static void wake_waiters(struct egress *e, const struct err *why) {
  struct err err = why ? *why : (struct err){0};
  if (why)
    err_context(&err, "[service.egress]");

  for (struct waiter *w = TAKE(e->waiters), *next; w; w = next) {
    next = w->next;
    w->ready(w->arg, err.code, err.msg);
    free(w);
  }
}

static void apply(struct egress *e);

static void apply_if_stale(struct egress *e) {
  if (e->is_stale)
    apply(e);
}

static void report_failure(struct egress *e, const struct err *err) {
  log_error(e->armed ? "failed to update [service.egress] rules: allowed traffic may be blocked" : "[service.egress] is not enforced", "error",
            err->msg);
  free(TAKE(e->rules));
  loop_timer_in(e->agent->loop, &e->compare, RETRY_AFTER);
  wake_waiters(e, err);
}

static void on_listed(void *arg, const char *output, const struct err *err) {
  struct egress *e = arg;
  if (err) {
    report_failure(e, err);
    return;
  }

  e->listed = xstrdup(output);
  apply_if_stale(e);
}

static void on_loaded(void *arg, const char *output, const struct err *err) {
  struct egress *e = arg;
  (void)output;
  e->is_starting = false;
  if (err) {
    report_failure(e, err);
    return;
  }

  arm(e);
  list_table(e, on_listed);
  if (!e->is_stale)
    wake_waiters(e, NULL);
  look_up_next(e);
}

static void load(struct egress *e, const char *rules) {
  char *copy = xstrdup(rules);
  free(e->rules);
  e->rules = copy;
  free(TAKE(e->listed));
  nftables_run(&e->nft, e->agent->loop, e->rules, on_loaded, e);
}

static void on_removed(void *arg, const char *output, const struct err *err) {
  struct egress *e = arg;
  (void)output;
  if (err)
    log_warn("failed to remove unused [service.egress] rules", "error", err->msg);
  else
    remember(e, false);

  apply_if_stale(e);
}

static void remove_table(struct egress *e) {
  char table[EGRESS_TABLE_SIZE];
  egress_table(e->agent->core->cluster_id, table);
  AUTO_FREE char *commands = xasprintf("add table ip %s\ndelete table ip %s\n", table, table);

  e->armed = false;
  free(TAKE(e->rules));
  loop_timer_cancel(e->agent->loop, &e->compare);
  nftables_run(&e->nft, e->agent->loop, commands, on_removed, e);
}

static void apply(struct egress *e) {
  e->is_stale = nftables_is_busy(&e->nft) && !e->is_checking;
  if (e->is_stale)
    return;

  AUTO_BUF struct buf rules = BUF_INIT(RULES_MAX);
  struct err err;
  bool used;
  if (write_rules(e, &rules, &used, &err) < 0) {
    report_failure(e, &err);
    return;
  }

  bool needed = used || e->waiters;
  bool is_right = needed ? e->rules && strcmp(buf_str(&rules), e->rules) == 0 : !e->armed;
  if (is_right) {
    wake_waiters(e, NULL);
    return;
  }

  nftables_cancel(&e->nft);
  e->is_checking = false;
  if (needed)
    load(e, buf_str(&rules));
  else
    remove_table(e);
}

void egress_follow(struct egress *e) {
  if (!e->agent->core->have_desired) /* the specs are not known yet: the table stays as it is */
    return;

  apply(e);
  look_up_next(e);
}

void egress_prepare(struct egress *e, const Model__ServiceSpec *spec, egress_ready_fn *ready, void *arg) {
  if (!spec_egress(spec, e->agent->core->cluster)) {
    ready(arg, ERR_NONE, "");
    return;
  }

  /* It may get the address of a removed container, whose rules must be gone by then. */
  e->waiters = xmemdup(&(struct waiter){ready, arg, e->waiters}, sizeof(struct waiter));
  apply(e);
}

static void on_checked(void *arg, const char *output, const struct err *err) {
  struct egress *e = arg;
  e->is_checking = false;
  if (!e->rules || (!err && strcmp(output, e->listed) == 0))
    return;

  log_info("repairing [service.egress] rules");
  load(e, e->rules);
}

static void on_compare(void *arg) {
  struct egress *e = arg;
  bool is_busy = nftables_is_busy(&e->nft);
  loop_timer_in(e->agent->loop, &e->compare, is_busy ? COMPARE_SOON : COMPARE_EVERY);
  if (is_busy)
    return;

  e->watch.rules_changed = false;
  if (!e->rules) { /* the last attempt has failed */
    egress_follow(e);
    return;
  }

  e->is_checking = true;
  list_table(e, on_checked);
  look_up_next(e);
}

/* ---- life ---- */

/* Until the specs are known, limited containers reach nothing new, and what the last process allowed. */
static void resume(struct egress *e) {
  char table[EGRESS_TABLE_SIZE];
  egress_table(e->agent->core->cluster_id, table);
  e->armed = nftables_has_chain(table, EGRESS_CHAIN);
  if (e->armed)
    return;

  AUTO_BUF struct buf rules = BUF_INIT(RULES_MAX);
  egress_write(e->agent->core->cluster_id, NULL, 0, &rules);
  e->is_starting = true;
  load(e, buf_str(&rules));
}

struct egress *egress_open(struct agent_context *agent) {
  struct egress *e = xcalloc(1, sizeof *e);
  e->names = xcalloc(1, sizeof *e->names);
  e->agent = agent;
  e->next_lookup = (struct loop_timer){.cb = look_up_next, .arg = e};
  e->compare = (struct loop_timer){.cb = on_compare, .arg = e};

  if (remembered(e))
    resume(e);
  return e;
}

bool egress_is_pending(const struct egress *e) {
  return e->is_starting;
}

void egress_stop(struct egress *e) {
  if (e)
    wake_waiters(e, &(struct err){.code = ERR_CANCELLED, .msg = "the agent was stopped"});
}

void egress_close(struct egress *e) {
  if (!e)
    return;
  loop_timer_cancel(e->agent->loop, &e->next_lookup);
  child_cancel(&e->lookup);
  nftables_cancel(&e->nft);
  loop_timer_cancel(e->agent->loop, &e->compare);
  if (e->watching)
    change_watch_close(&e->watch);
  free(e->rules);
  free(e->listed);
  free(e->names);
  free(e);
}
