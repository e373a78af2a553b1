#include "orca-agent/network/addresses.h"

#include <arpa/inet.h>
#include <errno.h>
#include <ifaddrs.h>
#include <limits.h>
#include <net/if.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/child.h"
#include "common/cleanup.h"
#include "common/log.h"
#include "common/text_elide.h"
#include "orca-agent/gossip/gossip.h"
#include "orca-agent/network/address_election.h"
#include "orca-agent/network/device_of.h"
#include "orca-agent/network/proxy_check.h"
#include "orca-agent/network/rtnetlink.h"

#define MESSAGE_MAX 4096u
/* One with each beat, for 2 s: hosts may miss the first, and Linux overhears them for 1 s after it has learnt an address (its `locktime`). */
#define ANNOUNCEMENTS 9
#define HOOK "address-hook"
#define HOOK_LIMIT (30 * NS_PER_SEC)
#define HOOK_RETRIES 3u        /* of a repeated `take`, before the holder gives up an IP that may still be routed to it */
#define AGAIN (5 * NS_PER_SEC) /* after a failure */

struct shared {
  struct addresses *all;
  char ip[16], device[IF_NAMESIZE]; /* device: as it was configured */
  uint32_t address;
  bool by_hook;
  bool is_new; /* the previous settings did not have it */
  char nodes[ELECTION_NODES][64];
  uint32_t peers[ELECTION_NODES]; /* their addresses */
  struct address_election election;
  int64_t unable_until;
  unsigned announce; /* how many are left */
  int link;          /* where it is; 0: nowhere */
  uint64_t generation;
  unsigned hook_failures;
  int64_t reclaim_after;
  bool hook_succeeded;             /* since it was taken */
  struct proxy_check holder_proxy; /* while the holder is silent */
  bool is_served;                  /* its result */
};

/* A running address-hook process. It is separate from struct shared, which is freed when the settings or the nodes change. */
struct hook {
  struct addresses *all;
  char ip[16];
  bool takes;
  struct child child;
  struct hook *next;
};

struct addresses {
  struct agent_context *agent;
  struct gossip *gossip;
  struct shared **list;
  size_t count;
  struct hook *hooks; /* at most one for each address */
  uint32_t *others;   /* the addresses of all other nodes */
  size_t other_count;
  struct rtnetlink *rtnetlink;
  struct loop_timer beat, heard;
  struct proxy_check proxy;
  bool proxy_answers;
  unsigned first_checks; /* of the proxy, up to PROXY_CHECK_DEAD or its first response */
  int64_t beat_at;       /* when the next beat is due */
};

/* ---- events ---- */

static void __attribute__((format(printf, 4, 5))) report(struct addresses *all, const char *kind, const char *severity, const char *fmt, ...) {
  struct agent_action event = {.kind = AGENT_ACT_EVENT, .severity = severity};
  va_list ap;
  va_start(ap, fmt);
  text_vformat_elided(event.text, sizeof event.text, fmt, ap);
  va_end(ap);
  pb_make_utf8(event.text);
  snprintf(event.name, sizeof event.name, "%s", kind);
  log_info(event.name, "detail", event.text);
  report_event(&all->agent->report, &event, all->agent->core->node, loop_wall(all->agent->loop) / NS_PER_MS);
}

/* The node's status lists the IPs that are routed to it, while its proxy serves them. */
static void update_status(struct addresses *all) {
  Model__NodeStatus *status = &all->agent->node;
  char **list = xcalloc(all->count + 1, sizeof *list);
  size_t count = 0;
  for (size_t i = 0; all->proxy_answers && i < all->count; i++)
    if (all->list[i]->election.holds && (!all->list[i]->by_hook || all->list[i]->hook_succeeded))
      list[count++] = all->list[i]->ip;
  free(status->shared_addresses);
  status->shared_addresses = list;
  status->n_shared_addresses = count;
  all->agent->report.node_dirty = true;
}

/* ---- the hook ---- */

void addresses_hook_path(const char *key_dir, char out[PATH_MAX]) {
  char parent[PATH_MAX], resolved[PATH_MAX];
  snprintf(parent, sizeof parent, "%.4000s/..", key_dir);
  snprintf(out, PATH_MAX, "%.4003s/" HOOK, realpath(parent, resolved) ? resolved : parent);
}

/* Kills the address-hook process for this IP address if it is still running, and frees its record. */
static void end_hook(struct addresses *all, const char *ip) {
  struct hook **at = &all->hooks;
  while (*at && strcmp((*at)->ip, ip) != 0)
    at = &(*at)->next;
  struct hook *hook = *at;
  if (!hook)
    return;
  *at = hook->next;
  child_cancel(&hook->child);
  free(hook);
}

static bool hook_is_running(const struct shared *s) {
  const struct hook *hook = s->all->hooks;
  while (hook && strcmp(hook->ip, s->ip) != 0)
    hook = hook->next;
  return hook != NULL;
}

static void after_take_hook(struct shared *s, bool failed) {
  int64_t again = loop_now(s->all->agent->loop) + AGAIN;
  s->hook_failures = failed ? s->hook_failures + 1 : 0;

  if (failed && s->hook_succeeded && s->hook_failures <= HOOK_RETRIES) {
    s->election.is_contested = true;
    s->reclaim_after = again;
    return;
  }

  s->hook_succeeded = !failed;
  if (failed) { /* another node shall try */
    s->election.holds = false;
    s->unable_until = again;
  }
  update_status(s->all);
}

static void on_hook_end(void *arg, const struct child_result *result) {
  const struct hook *hook = arg;
  struct addresses *all = hook->all;
  bool failed = result->late || result->status;
  const char *why = result->late ? "timed out after 30 seconds" : result->len ? result->output : "the command failed";
  if (failed)
    report(all, "address.hook_failed", "error", "%s %s %s: %.*s", HOOK, hook->takes ? "take" : "release", hook->ip, (int)strcspn(why, "\n"), why);
  for (size_t i = 0; i < all->count; i++) {
    struct shared *s = all->list[i];
    if (strcmp(s->ip, hook->ip) != 0)
      continue;

    s->generation++;
    if (hook->takes && s->by_hook)
      after_take_hook(s, failed);
  }
  end_hook(all, hook->ip);
}

static void run_hook(const struct shared *s, bool take) {
  struct addresses *all = s->all;
  char path[PATH_MAX];
  struct err err;
  addresses_hook_path(all->agent->daemon->config.key_dir, path);
  end_hook(all, s->ip);
  if (!s->by_hook && access(path, X_OK) < 0)
    return;
  const char *const argv[] = {path, take ? "take" : "release", s->ip, all->agent->core->node, NULL};
  const struct subprocess_options options = {.argv = argv, .input = "", .output_max = 4096, .errors_too = true};
  struct hook *hook = xmalloc(sizeof *hook);
  *hook = (struct hook){.all = all, .takes = take, .next = all->hooks};
  memcpy(hook->ip, s->ip, sizeof hook->ip);
  all->hooks = hook;
  if (child_start(&hook->child, all->agent->loop, &options, HOOK_LIMIT, on_hook_end, hook, &err) < 0) {
    report(all, "address.hook_failed", "error", "%s", err.msg);
    end_hook(all, s->ip);
  }
}

/* ---- the address ---- */

/* Lets the kernel ask for a neighbour's MAC address in the name of the shared one. All of the network hear the question, and learn where the address
 * is now. A packet that is made by hand would need CAP_NET_RAW. */
static int ask_neighbour(const struct shared *s, int fd, uint32_t neighbour, struct err *err) {
  const struct kernel_entry known = {.kind = KERNEL_NEIGHBOUR, .link = s->link, .range = {neighbour, 32}};
  struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(s->all->agent->daemon->config.port_gossip), .sin_addr.s_addr = htonl(neighbour)};
  if (rtnetlink_remove(s->all->rtnetlink, &known, err) < 0)
    return -1;
  return sendto(fd, "", 0, MSG_DONTWAIT | MSG_NOSIGNAL, (const struct sockaddr *)&to, sizeof to) == 0 ? 0
                                                                                                      : err_errno(err, errno, "sending a datagram");
}

/* Asks for the other nodes and the gateway: who is asked believes it at once. */
static int ask_neighbours(const struct shared *s, struct err *err) {
  struct sockaddr_in own = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(s->address)};
  struct kernel_state has = {0};
  int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  bool ready = fd >= 0 && bind(fd, (const struct sockaddr *)&own, sizeof own) == 0 && rtnetlink_read(s->all->rtnetlink, &has, err) == 0;
  int rc = ready ? 0 : err_errno(err, errno, "creating a socket");
  for (size_t i = 0; ready && i < s->all->other_count; i++)
    rc |= ask_neighbour(s, fd, s->all->others[i], err);
  for (size_t i = 0; ready && i < has.entry_count; i++)
    if (has.entries[i].kind == KERNEL_ROUTE && !has.entries[i].range.prefix && has.entries[i].link == s->link && has.entries[i].via)
      rc |= ask_neighbour(s, fd, has.entries[i].via, err);
  kernel_state_fini(&has);
  if (fd >= 0)
    close(fd);
  return rc;
}

static void announce(struct shared *s) {
  struct err err;
  if (!s->election.holds || !s->announce || !s->link)
    return;
  s->announce--;
  if (ask_neighbours(s, &err) < 0 && !s->announce)
    log_warn("failed to announce a floating IP: neighbors will find it when their caches expire", "ip", s->ip, "error", err.msg);
}

static struct kernel_entry entry_of(const struct shared *s) {
  return (struct kernel_entry){.kind = KERNEL_ADDRESS, .link = s->link, .range = {s->address, 32}};
}

static int add_address(struct shared *s, struct err *err) {
  char device[IF_NAMESIZE];
  if (s->device[0])
    snprintf(device, sizeof device, "%s", s->device);
  else
    device_of(s->address, device);
  s->link = device[0] ? (int)if_nametoindex(device) : 0;
  if (!s->link)
    return err_set(err, ERR_NOT_FOUND, "no network interface on this node is in the subnet of %s: set `device`", s->ip);
  if (!s->all->rtnetlink && !(s->all->rtnetlink = rtnetlink_open(err)))
    return -1;
  struct kernel_entry entry = entry_of(s);
  return rtnetlink_add(s->all->rtnetlink, &entry, 0, err);
}

/* Routes the IP to this node. */
static void claim(struct shared *s) {
  election_claimed(&s->election, loop_now(s->all->agent->loop));
  s->generation++;
  s->announce = s->by_hook ? 0 : ANNOUNCEMENTS;
  announce(s);
  run_hook(s, true);
}

static void reclaim(struct shared *s) {
  /* A running hook may have sent its request before the other node's. */
  if (hook_is_running(s) || loop_now(s->all->agent->loop) < s->reclaim_after)
    return;

  log_info("claiming a floating IP again, because another node may have held it", "ip", s->ip);
  claim(s);
}

static void take(struct shared *s) {
  struct err err;
  if (!s->by_hook && add_address(s, &err) < 0) {
    report(s->all, "address.failed", "error", "failed to acquire floating IP %s: %.300s", s->ip, err.msg);
    s->unable_until = loop_now(s->all->agent->loop) + AGAIN;
    return;
  }
  claim(s);
  update_status(s->all);
  report(s->all, "address.taken", "info", "acquired floating IP %s", s->ip);
}

static void release(struct shared *s) {
  struct err err;
  struct kernel_entry entry = entry_of(s);
  if (s->link && (s->all->rtnetlink || (s->all->rtnetlink = rtnetlink_open(&err))) && rtnetlink_remove(s->all->rtnetlink, &entry, &err) < 0)
    report(s->all, "address.failed", "error", "failed to release floating IP %s: %.300s", s->ip, err.msg);
  s->election.holds = false;
  s->generation++;
  s->hook_succeeded = false;
  s->link = 0;
  run_hook(s, false);
  update_status(s->all);
  report(s->all, "address.released", "info", "released floating IP %s", s->ip);
}

/* An earlier process may have taken it. */
static void find_taken(struct shared *s) {
  struct ifaddrs *list;
  struct err err;
  if (s->by_hook || (!s->all->rtnetlink && !(s->all->rtnetlink = rtnetlink_open(&err))) || getifaddrs(&list) < 0)
    return;
  for (const struct ifaddrs *i = list; i; i = i->ifa_next)
    if (i->ifa_addr && i->ifa_addr->sa_family == AF_INET &&
        ((const struct sockaddr_in *)(const void *)i->ifa_addr)->sin_addr.s_addr == htonl(s->address)) {
      s->link = (int)if_nametoindex(i->ifa_name);
      s->election.holds = true;
      s->announce = ANNOUNCEMENTS;
    }
  freeifaddrs(list);
}

/* Network managers remove addresses that they do not know, such as when they are restarted. */
static void restore_if_removed(struct shared *s) {
  if (!s->election.holds || !s->link)
    return;

  const struct sockaddr_in own = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(s->address)};
  AUTO_CLOSE int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  if (fd < 0 || bind(fd, (const struct sockaddr *)&own, sizeof own) == 0 || errno != EADDRNOTAVAIL)
    return;

  log_warn("another program has removed a floating IP from its interface", "ip", s->ip);
  s->election.holds = false;
  update_status(s->all);
  take(s);
}

/* ---- the other nodes ---- */

static bool is_able(const struct shared *s) {
  return s->all->proxy_answers && loop_now(s->all->agent->loop) >= s->unable_until;
}

static void send_beat(struct addresses *all, uint32_t peer) {
  Node__AddressBeat beat = NODE__ADDRESS_BEAT__INIT;
  Node__AddressState *states = xcalloc(all->count, sizeof *states), **list = xcalloc(all->count, sizeof *list);
  struct buf packed = BUF_INIT(MESSAGE_MAX);
  beat.cluster = PB_BORROW(all->agent->core->cluster_id);
  beat.node = PB_BORROW(all->agent->core->node);
  for (size_t i = 0; i < all->count; i++) {
    struct shared *s = all->list[i];
    bool is_peer = false;
    for (unsigned k = 0; k < s->election.count; k++)
      is_peer |= s->peers[k] == peer;
    if (!is_peer)
      continue;
    node__address_state__init(&states[i]);
    states[i].ip = s->ip;
    PB_SET(&states[i], able, is_able(s));
    PB_SET(&states[i], holds, s->election.holds);
    PB_SET(&states[i], generation, s->generation);
    list[beat.n_states++] = &states[i];
  }
  beat.states = list;
  if (beat.n_states && pb_pack(&beat.base, &packed) == 0)
    gossip_send_datagram(all->gossip, peer, packed.data, packed.len);
  buf_free(&packed);
  free(states);
  free(list);
}

static void send_beats(struct addresses *all) {
  uint32_t sent[ELECTION_NODES * 4];
  size_t count = 0;
  for (size_t i = 0; i < all->count; i++)
    for (unsigned k = 0; k < all->list[i]->election.count; k++) {
      uint32_t peer = all->list[i]->peers[k];
      size_t n = 0;
      while (n < count && sent[n] != peer)
        n++;
      if (n < count || k == all->list[i]->election.self || count == sizeof sent / sizeof *sent)
        continue;
      sent[count++] = peer;
      send_beat(all, peer);
    }
}

static void decide(struct shared *s) {
  int64_t now = loop_now(s->all->agent->loop);
  switch (election_decide(&s->election, is_able(s), s->is_served, now)) {
  case ELECTION_KEEP:
    break;
  case ELECTION_TAKE:
    take(s);
    break;
  case ELECTION_RECLAIM:
    reclaim(s);
    break;
  case ELECTION_RELEASE:
    release(s);
    break;
  }
}

/* Only a node's own address counts: what it says of another is ignored. */
static void on_beat(struct addresses *all, const Node__AddressBeat *beat, uint32_t from) {
  if (strcmp(PB_STR(beat->cluster), all->agent->core->cluster_id) != 0)
    return;
  for (size_t i = 0; i < beat->n_states; i++)
    for (size_t k = 0; k < all->count; k++) {
      struct shared *s = all->list[k];
      for (unsigned n = 0; strcmp(PB_STR(beat->states[i]->ip), s->ip) == 0 && n < s->election.count; n++)
        if (s->peers[n] == from && strcmp(PB_STR(beat->node), s->nodes[n]) == 0)
          election_hear(&s->election, n, &(struct election_beat){beat->states[i]->able, beat->states[i]->holds, beat->states[i]->generation},
                        loop_now(all->agent->loop));
    }
}

static void on_message(void *arg, const uint8_t *data, size_t len, uint32_t from) {
  struct addresses *all = arg;
  Node__AddressBeat *beat = (Node__AddressBeat *)(void *)pb_unpack(&node__address_beat__descriptor, data, len, NULL);
  if (!beat)
    return;
  on_beat(all, beat, from);
  pb_free(beat);
  loop_timer_in(all->agent->loop, &all->heard, 0); /* decides when all beats that wait are read */
}

/* After a stall of its own, this node cannot tell whether the others were silent: it listens again before it takes anything. */
static void listen_after_stall(struct addresses *all) {
  int64_t now = loop_now(all->agent->loop);
  for (size_t i = 0; now - all->beat_at >= ELECTION_DOUBT && i < all->count; i++)
    all->list[i]->election.began = MAX(all->list[i]->election.began, now - ELECTION_DEAD + 2 * ELECTION_DOUBT);
}

static void decide_all(void *arg) {
  struct addresses *all = arg;
  listen_after_stall(all);
  for (size_t i = 0; i < all->count; i++)
    decide(all->list[i]);
}

static uint16_t proxy_port(const struct addresses *all) {
  const Model__ClusterSpec *cluster = all->agent->core->cluster;
  return cluster && cluster->has_http_port ? (uint16_t)cluster->http_port : all->agent->daemon->config.port_http;
}

static void check_own_proxy(struct addresses *all) {
  struct in_addr own;
  bool before = all->proxy_answers;

  all->proxy_answers =
      inet_pton(AF_INET, all->agent->daemon->config.address, &own) == 1 && proxy_check_run(&all->proxy, ntohl(own.s_addr), proxy_port(all));
  all->first_checks = all->proxy_answers ? PROXY_CHECK_DEAD : MIN(all->first_checks + 1, PROXY_CHECK_DEAD);
  if (before != all->proxy_answers)
    update_status(all);
  if (before && !all->proxy_answers)
    report(all, "address.proxy_silent", "warning", "the proxy is not responding on port %u: moving floating IPs to other nodes", proxy_port(all));
}

/* Moving the IP breaks open connections, so it stays with a node whose proxy serves although its agent is stalled or stopped. */
static void check_holder_proxy(struct shared *s) {
  unsigned holder = election_silent_holder(&s->election, loop_now(s->all->agent->loop));
  if (holder == s->election.count) {
    proxy_check_stop(&s->holder_proxy);
    s->is_served = false;
    return;
  }

  /* A reboot removes an IP from its interface. One that a hook has assigned stays, and may be unreachable from here. */
  s->is_served = proxy_check_run(&s->holder_proxy, s->by_hook ? s->peers[holder] : s->address, proxy_port(s->all));
}

static void on_time(void *arg) {
  struct addresses *all = arg;

  check_own_proxy(all);
  for (size_t i = 0; i < all->count; i++) {
    restore_if_removed(all->list[i]);
    check_holder_proxy(all->list[i]);
    announce(all->list[i]);
  }
  decide_all(all);

  /* A restarted agent that called itself unable before its first check had ended would make the next node take over. */
  if (all->first_checks == PROXY_CHECK_DEAD)
    send_beats(all);

  all->beat_at = loop_now(all->agent->loop) + ELECTION_BEAT;
  loop_timer_at(all->agent->loop, &all->beat, all->beat_at);
}

/* ---- the settings ---- */

static const Node__OverlayNode *find_node(const Node__Overlay *overlay, const char *name) {
  for (size_t i = 0; i < overlay->n_nodes; i++)
    if (strcmp(PB_STR(overlay->nodes[i]->name), name) == 0)
      return overlay->nodes[i];
  return NULL;
}

static void add_candidate(struct shared *s, const Node__OverlayNode *node) {
  struct in_addr in;
  unsigned n = s->election.count;
  if (!node || n == ELECTION_NODES || inet_pton(AF_INET, PB_STR(node->address), &in) != 1)
    return;
  if (strcmp(node->name, s->all->agent->core->node) == 0)
    s->election.self = n;
  snprintf(s->nodes[n], sizeof s->nodes[n], "%s", node->name);
  s->peers[n] = ntohl(in.s_addr);
  s->election.count++;
}

/* NULL: this node may not have it. */
static struct shared *new_shared(struct addresses *all, const Node__Overlay *overlay, const Model__SharedAddress *from) {
  struct shared *s = xcalloc(1, sizeof *s);
  struct in_addr in;
  if (inet_pton(AF_INET, PB_STR(from->ip), &in) != 1) {
    free(s);
    return NULL;
  }
  s->all = all;
  s->generation = (uint64_t)loop_wall(all->agent->loop); /* differs from those of the last process */
  s->holder_proxy = PROXY_CHECK_INIT;
  s->address = ntohl(in.s_addr);
  s->by_hook = strcmp(PB_STR(from->method), "hook") == 0;
  snprintf(s->ip, sizeof s->ip, "%s", from->ip);
  snprintf(s->device, sizeof s->device, "%s", PB_STR(from->device));
  s->election = (struct address_election){.self = UINT32_MAX, .began = loop_now(all->agent->loop)};
  for (size_t i = 0; i < from->n_nodes; i++)
    add_candidate(s, find_node(overlay, from->nodes[i]));
  for (size_t i = 0; !from->n_nodes && i < overlay->n_nodes; i++)
    add_candidate(s, overlay->nodes[i]);
  if (s->election.self != UINT32_MAX)
    return s;
  free(s);
  return NULL;
}

static void shared_free(struct shared *s) {
  proxy_check_stop(&s->holder_proxy);
  free(s);
}

static void adopt(struct shared *s, struct shared *before) {
  s->is_new = !before;
  if (!before)
    return;
  s->election.holds = before->election.holds;
  s->election.began = before->election.began;
  s->election.is_contested = before->election.is_contested;
  s->election.claimed_at = before->election.claimed_at;
  s->generation = before->generation;
  s->hook_succeeded = before->hook_succeeded;
  s->holder_proxy = before->holder_proxy;
  before->holder_proxy = PROXY_CHECK_INIT;
  s->is_served = before->is_served;
  s->link = before->link;
  s->announce = before->announce;
  s->unable_until = before->unable_until;
  for (unsigned i = 0; i < s->election.count; i++)
    for (unsigned k = 0; k < before->election.count; k++)
      if (strcmp(s->nodes[i], before->nodes[k]) == 0)
        s->election.others[i] = before->election.others[k];
}

static void follow_others(struct addresses *all, const Node__Overlay *overlay) {
  size_t count = overlay ? overlay->n_nodes : 0;
  struct in_addr in;
  free(all->others);
  all->others = xcalloc(count + 1, sizeof *all->others);
  all->other_count = 0;
  for (size_t i = 0; i < count; i++)
    if (strcmp(PB_STR(overlay->nodes[i]->name), all->agent->core->node) != 0 && inet_pton(AF_INET, PB_STR(overlay->nodes[i]->address), &in) == 1)
      all->others[all->other_count++] = ntohl(in.s_addr);
}

void addresses_follow(struct addresses *all, const Node__Overlay *overlay) {
  size_t wanted = overlay ? overlay->n_addresses : 0, count = 0;
  struct shared **list = xcalloc(wanted + 1, sizeof *list);
  struct err err;
  follow_others(all, overlay);
  for (size_t i = 0; i < wanted; i++) {
    struct shared *s = new_shared(all, overlay, overlay->addresses[i]), *before = NULL;
    for (size_t k = 0; s && k < all->count; k++)
      if (all->list[k]->address == s->address && all->list[k]->by_hook == s->by_hook && strcmp(all->list[k]->device, s->device) == 0)
        before = all->list[k];
    if (s) {
      adopt(s, before);
      list[count++] = s;
    }
    if (before)
      before->election.holds = false; /* it goes on in the new list */
  }
  for (size_t k = 0; k < all->count; k++) {
    if (all->list[k]->election.holds)
      release(all->list[k]);
    shared_free(all->list[k]);
  }
  free(all->list);
  all->list = list;
  all->count = count;

  /* Only now: an IP whose `device` has changed was still on the old one. */
  for (size_t i = 0; i < count; i++)
    if (list[i]->is_new)
      find_taken(list[i]);
  update_status(all);
  if (count && gossip_share_port(all->gossip, on_message, all, &err) < 0)
    log_error("floating IP failover is unavailable: this node cannot communicate with the others", "error", err.msg);
  if (!count) {
    loop_timer_cancel(all->agent->loop, &all->beat);
    proxy_check_stop(&all->proxy);
    all->first_checks = 0;
    all->proxy_answers = false;
  } else if (!loop_timer_is_set(&all->beat))
    on_time(all);
}

int addresses_step_back(struct addresses *all, const char *ip, int64_t ns, struct err *err) {
  for (size_t i = 0; i < all->count; i++)
    if (strcmp(all->list[i]->ip, ip) == 0 && all->list[i]->election.holds) {
      all->list[i]->unable_until = loop_now(all->agent->loop) + ns;
      return 0;
    }
  return err_set(err, ERR_NOT_FOUND, "this node does not hold %.40s", ip);
}

/* ---- life ---- */

struct addresses *addresses_open(struct agent_context *agent, struct gossip *gossip) {
  struct addresses *all = xcalloc(1, sizeof *all);
  *all = (struct addresses){
      .agent = agent, .gossip = gossip, .beat = {.cb = on_time, .arg = all}, .heard = {.cb = decide_all, .arg = all}, .proxy = PROXY_CHECK_INIT};
  return all;
}

void addresses_close(struct addresses *all) {
  if (!all)
    return;
  for (size_t i = 0; i < all->count; i++)
    shared_free(all->list[i]);
  while (all->hooks)
    end_hook(all, all->hooks->ip);
  loop_timer_cancel(all->agent->loop, &all->beat);
  proxy_check_stop(&all->proxy);
  loop_timer_cancel(all->agent->loop, &all->heard);
  rtnetlink_close(all->rtnetlink);
  free(all->agent->node.shared_addresses);
  all->agent->node.shared_addresses = NULL;
  all->agent->node.n_shared_addresses = 0;
  free(all->others);
  free(all->list);
  free(all);
}
