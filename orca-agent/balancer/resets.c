#include "orca-agent/balancer/resets.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/log.h"
#include "orca-agent/balancer/tickle.h"

/* Linux answers such packets at most every 500 ms, and one may be lost. They do no harm to a new connection from the same port. */
#define ROUNDS 4u
#define PROBE_ROUNDS 16u /* 9 s: after a reboot without masters, a node answers gossip before its containers run */
#define ROUND_EVERY (600 * NS_PER_MS)
#define BATCH 256u            /* flows in one callback, so that a long list does not block the loop */
#define SEND_BUFFER (8 << 20) /* bytes: packets wait in it until the address of a silent client is resolved */

struct tickled {
  struct flow flow;
  unsigned rounds;
  bool is_probe; /* the connection may be alive */
};

struct resets {
  struct loop *loop;
  int fd; /* -1 until the first sweep */
  struct tickled *list;
  size_t count, size;
  size_t next; /* the first flow that the current round has not reached */
  struct loop_timer again;
  const struct balanced *before, *now; /* during a sweep */
  struct overlay_range clients;        /* likewise, for probes */
};

static int send_packet(const struct resets *r, struct tickle packet) {
  const struct sockaddr_in to = {.sin_family = AF_INET, .sin_addr = {packet.ip.daddr}};
  return sendto(r->fd, &packet, sizeof packet, 0, (const struct sockaddr *)&to, sizeof to) < 0 ? -1 : 0;
}

/* At most one of the two numbers is within the client's window. A SYN could meet a client that is still connecting, and confuse it. */
static int tickle_client(const struct resets *r, const struct flow *f) {
  if (send_packet(r, tickle_make(f->service, f->client, TH_ACK, 0)) < 0)
    return -1;
  return send_packet(r, tickle_make(f->service, f->client, TH_ACK, UINT32_C(1) << 31));
}

/* The interval between probes doubles. */
static bool is_due(const struct tickled *t) {
  return !t->is_probe || (t->rounds < PROBE_ROUNDS && (t->rounds & (t->rounds + 1)) == 0);
}

static void send_batch(const struct resets *r, struct tickled *batch, size_t count) {
  int client_error = 0, instance_error = 0;
  for (size_t n = 0; n < count; n++)
    if (is_due(&batch[n]) && tickle_client(r, &batch[n].flow) < 0)
      client_error = errno;

  for (size_t n = 0; n < count; n++) {
    struct tickled *e = &batch[n];
    /* Firewalls on the way let a SYN pass, but not a number outside of the window. */
    if (!e->is_probe && !e->rounds && send_packet(r, tickle_make(e->flow.peer, e->flow.endpoint, TH_SYN, 0)) < 0)
      instance_error = errno;
    e->rounds++;
  }

  if (client_error)
    log_warn("an idle client may not notice that its connection was reset", "error", strerror(client_error));
  if (instance_error)
    log_debug("an instance may not notice that a connection has ended", "error", strerror(instance_error));
}

static void end_round(struct resets *r) {
  size_t kept = 0;
  for (size_t n = 0; n < r->count; n++)
    if (r->list[n].rounds < (r->list[n].is_probe ? PROBE_ROUNDS : ROUNDS))
      r->list[kept++] = r->list[n];

  r->count = kept;
  r->next = 0;
}

static void continue_round(void *arg) {
  struct resets *r = arg;
  size_t count = r->count - r->next < BATCH ? r->count - r->next : BATCH;
  send_batch(r, r->list + r->next, count);

  r->next += count;
  if (r->next == r->count)
    end_round(r);
  if (r->count)
    loop_timer_in(r->loop, &r->again, r->next ? NS_PER_MS : ROUND_EVERY);
}

static bool ends(void *arg, const struct flow *flow) {
  struct resets *r = arg;
  if (!balanced_ends(r->before, r->now, flow->service.address, flow->endpoint.address))
    return false;
  if (flow->is_open && r->fd >= 0)
    ARRAY_PUSH(r->list, r->count, r->size) = (struct tickled){.flow = *flow};
  return true;
}

static int open_socket(struct resets *r, struct err *err) {
  const int size = SEND_BUFFER;
  if (r->fd >= 0)
    return 0;
  r->fd = socket(AF_INET, SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC, IPPROTO_RAW);
  if (r->fd < 0)
    return err_errno(err, errno, "resetting connections requires a raw socket (CAP_NET_RAW)");
  return setsockopt(r->fd, SOL_SOCKET, SO_SNDBUFFORCE, &size, sizeof size) < 0 ? err_errno(err, errno, "setting the raw socket buffer size") : 0;
}

int resets_sweep(struct resets *r, const struct balanced *before, const struct balanced *now, struct err *err) {
  size_t earlier = r->count;
  int rc = open_socket(r, err); /* without it, clients still get their reset when they speak */
  r->before = before;
  r->now = now;
  if (flows_forget(IPPROTO_TCP, ends, r, err) < 0)
    rc = -1;
  r->before = r->now = NULL;
  if (r->count > earlier) {
    log_info("resetting connections to instances that lost a role, were replaced or were on a removed node", "count", log_u64(r->count - earlier));
    continue_round(r);
  }
  return rc;
}

static void add_probe(void *arg, const struct flow *flow) {
  struct resets *r = arg;
  if (!flow->is_open || !overlay_range_has(r->clients, flow->client.address) || !balanced_is_back(r->before, r->now, flow->endpoint.address))
    return;

  bool is_published_port = flow->service.address != flow->endpoint.address && !balanced_find(r->now, flow->service.address);
  if (!is_published_port)
    ARRAY_PUSH(r->list, r->count, r->size) = (struct tickled){.flow = *flow, .is_probe = true};
}

int resets_probe(struct resets *r, const struct balanced *before, const struct balanced *now, struct overlay_range clients, struct err *err) {
  size_t back = 0;
  uint32_t endpoint = 0;
  for (size_t i = 0; i < now->reachable_count; i++)
    if (balanced_is_back(before, now, now->reachable[i])) {
      endpoint = now->reachable[i];
      back++;
    }
  if (!back)
    return 0;

  if (open_socket(r, err) < 0)
    return -1;

  /* The new probes replace those that are still queued. */
  for (size_t n = 0; n < r->count; n++)
    if (r->list[n].is_probe && balanced_is_back(before, now, r->list[n].flow.endpoint.address))
      r->list[n].rounds = PROBE_ROUNDS;

  r->before = before;
  r->now = now;
  r->clients = clients;
  int rc = flows_list_tcp(back == 1 ? endpoint : 0, add_probe, r, err);
  r->before = r->now = NULL;

  if (r->count && !loop_timer_is_set(&r->again))
    loop_timer_in(r->loop, &r->again, 0);
  return rc;
}

struct resets *resets_new(struct loop *loop) {
  struct resets *r = xmalloc(sizeof *r);
  *r = (struct resets){.loop = loop, .fd = -1, .again = {.cb = continue_round, .arg = r}};
  return r;
}

void resets_free(struct resets *r) {
  if (!r)
    return;
  loop_timer_cancel(r->loop, &r->again);
  if (r->fd >= 0)
    close(r->fd);
  free(r->list);
  free(r);
}
