#include "orca-agent/gossip/gossip.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "common/log.h"
#include "orca-agent/gossip/packet.h"

#define DATAGRAM_MAX 4096u
#define DATAGRAMS_AT_ONCE 256
#define OPEN_AGAIN (5 * NS_PER_SEC)
#define LOG_EVERY (60 * NS_PER_SEC)

struct peer {
  uint64_t id;
  char name[64];
  uint32_t address;
  struct packet_keys keys;
};

struct gossip {
  struct daemon *d;
  gossip_failed_fn *failed;
  gossip_datagram_fn *other;
  void *arg, *other_arg;
  struct loop_io io;
  struct loop_timer timer;
  struct swim_actions actions;
  int64_t group_since, log_after;
  uint64_t refused; /* packets */
  size_t count;
  struct peer peers[SWIM_MEMBERS];
  struct swim swim;
};

static const struct peer *find_peer(const struct gossip *g, uint64_t id) {
  for (size_t i = 0; i < g->count; i++)
    if (g->peers[i].id == id)
      return &g->peers[i];
  return NULL;
}

/* ---- the core's actions ---- */

void gossip_send_datagram(const struct gossip *g, uint32_t to, const uint8_t *data, size_t len) {
  struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(g->d->config.port_gossip), .sin_addr.s_addr = htonl(to)};
  if (g->io.active) /* both protocols take an error as a lost packet */
    (void)sendto(g->io.fd, data, len, MSG_NOSIGNAL, (const struct sockaddr *)&address, sizeof address);
}

static void send_message(void *arg, uint64_t to, const struct swim_message *message) {
  const struct gossip *g = arg;
  const struct peer *p = find_peer(g, to);
  uint8_t packet[PACKET_MAX];
  if (p)
    gossip_send_datagram(g, p->address, packet, packet_seal(&p->keys, g->swim.self, message, packet));
}

static void on_changed(void *arg, uint64_t member, bool failed) {
  const struct gossip *g = arg;
  const struct peer *p = find_peer(g, member);
  if (!p)
    return;
  log_info(failed ? "an agent is not responding" : "an agent is responding again", "node", p->name);
  if (failed)
    g->failed(g->arg, p->name);
}

/* ---- the socket ---- */

static void take_datagram(struct gossip *g, const uint8_t *data, size_t len, struct in_addr from) {
  uint64_t sender = packet_sender(data, len);
  const struct peer *p = find_peer(g, sender);
  int64_t now = loop_now(g->d->loop);
  struct swim_message message;
  if (!sender && g->other)
    g->other(g->other_arg, data, len, ntohl(from.s_addr));
  if (!p) /* a new node may know its group before the others do */
    return;
  if (packet_open(&p->keys, data, len, &message)) {
    swim_receive(&g->swim, sender, &message, now / NS_PER_MS, &g->actions);
    return;
  }
  g->refused++;
  if (now < g->log_after)
    return;
  char address[INET_ADDRSTRLEN];
  g->log_after = now + LOG_EVERY;
  log_warn("rejected an unauthenticated gossip packet", "node", p->name, "from", inet_ntop(AF_INET, &from, address, sizeof address), "total",
           log_u64(g->refused));
}

/* Reads before it looks at the time: answers may have arrived while this process was busy. */
static void run(struct gossip *g) {
  uint8_t data[DATAGRAM_MAX];
  for (int i = 0; i < DATAGRAMS_AT_ONCE; i++) {
    struct sockaddr_in from = {0};
    socklen_t len = sizeof from;
    ssize_t n = recvfrom(g->io.fd, data, sizeof data, 0, (struct sockaddr *)&from, &len);
    if (n < 0)
      break;
    take_datagram(g, data, (size_t)n, from.sin_addr);
  }
  int64_t next = swim_tick(&g->swim, loop_now(g->d->loop) / NS_PER_MS, &g->actions);
  if (next != INT64_MAX)
    loop_timer_at(g->d->loop, &g->timer, next * NS_PER_MS);
}

static void on_readable(void *arg, uint32_t events) {
  (void)events;
  run(arg);
}

static int open_port(struct gossip *g, struct err *err) {
  const struct node_config *config = &g->d->config;
  struct sockaddr_in own = {.sin_family = AF_INET, .sin_port = htons(config->port_gossip)};
  if (g->io.active)
    return 0;
  if (inet_pton(AF_INET, node_listen_address(config), &own.sin_addr) != 1)
    return err_set(err, ERR_UNSUPPORTED, "%s is not an IPv4 address", config->address);
  int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  if (fd >= 0 && bind(fd, (const struct sockaddr *)&own, sizeof own) == 0 && loop_io_add(g->d->loop, &g->io, fd, EPOLLIN, err) == 0)
    return 0;
  err_errno(err, errno, "UDP port %u", config->port_gossip);
  if (fd >= 0)
    close(fd);
  return -1;
}

static void on_timer(void *arg) {
  struct gossip *g = arg;
  if (open_port(g, NULL) == 0)
    run(g);
  else
    loop_timer_in(g->d->loop, &g->timer, OPEN_AGAIN);
}

int gossip_share_port(struct gossip *g, gossip_datagram_fn *receive, void *arg, struct err *err) {
  g->other = receive;
  g->other_arg = arg;
  return open_port(g, err);
}

/* ---- the group ---- */

static void set_peers(struct gossip *g, const Node__GossipGroup *group, const struct bus_key_pair *own) {
  uint64_t ids[SWIM_MEMBERS];
  g->count = 0;
  for (size_t i = 0; i < group->n_members && g->count < SWIM_MEMBERS; i++) {
    const Node__GossipMember *m = group->members[i];
    struct peer *p = &g->peers[g->count];
    struct in_addr address;
    if (inet_pton(AF_INET, PB_STR(m->address), &address) != 1 || !packet_keys_derive(own, PB_STR(m->key), &p->keys))
      continue;
    snprintf(p->name, sizeof p->name, "%s", PB_STR(m->name));
    p->address = ntohl(address.s_addr);
    p->id = ids[g->count++] = packet_id(m->key);
  }
  swim_set_members(&g->swim, ids, g->count);
}

void gossip_follow(struct gossip *g, const Node__GossipGroup *group) {
  struct bus_key_pair own;
  struct err err;
  uint64_t seed;
  if (!group->n_members && !g->count)
    return;
  if (crypto_random(&seed, sizeof seed, &err) < 0 || bus_key_load(g->d->config.key_dir, g->d->name, &own, &err) < 0) {
    log_warn("gossip is unavailable: node failures take longer to detect", "error", err.msg);
    return;
  }
  if (!g->swim.self)
    swim_init(&g->swim, packet_id(own.public_key), seed);
  set_peers(g, group, &own);
  crypto_wipe(&own, sizeof own);
  g->group_since = loop_now(g->d->loop);
  if (open_port(g, &err) < 0)
    log_warn("gossip is unavailable until its port can be opened", "error", err.msg);
  loop_timer_in(g->d->loop, &g->timer, 0);
}

void gossip_list_silent(const struct gossip *g, struct buf *names) {
  int64_t enough = NS_PER_SEC + 3 * (int64_t)g->count * SWIM_PERIOD * NS_PER_MS; /* for three pings to each */
  for (size_t i = 0; i < g->swim.count && loop_now(g->d->loop) - g->group_since > enough; i++) {
    const struct swim_member *m = &g->swim.members[i];
    const struct peer *p = find_peer(g, m->id);
    if (p && (!m->answered || m->state == SWIM_FAILED))
      buf_printf(names, "%s%s", names->len ? ", " : "", p->name);
  }
}

static bool has_state(const struct gossip *g, const char *node, enum swim_state state) {
  for (size_t i = 0; i < g->swim.count; i++) {
    const struct peer *p = g->swim.members[i].state == state ? find_peer(g, g->swim.members[i].id) : NULL;
    if (p && strcmp(p->name, node) == 0)
      return true;
  }
  return false;
}

bool gossip_has_failed(const struct gossip *g, const char *node) {
  return has_state(g, node, SWIM_FAILED);
}

bool gossip_answers(const struct gossip *g, const char *node) {
  return has_state(g, node, SWIM_ALIVE);
}

struct gossip *gossip_open(struct daemon *d, gossip_failed_fn *failed, void *arg) {
  struct gossip *g = xcalloc(1, sizeof *g);
  g->d = d;
  g->failed = failed;
  g->arg = arg;
  g->io = (struct loop_io){.cb = on_readable, .arg = g};
  g->timer = (struct loop_timer){.cb = on_timer, .arg = g};
  g->actions = (struct swim_actions){send_message, on_changed, g};
  return g;
}

void gossip_close(struct gossip *g) {
  if (!g)
    return;
  loop_timer_cancel(g->d->loop, &g->timer);
  if (g->io.active) {
    int fd = g->io.fd;
    loop_io_remove(g->d->loop, &g->io);
    close(fd);
  }
  crypto_wipe(g->peers, sizeof g->peers);
  free(g);
}
