#include "tests/sim/gossip/net.h"

#include <stdio.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "orca-agent/gossip/packet.h"
#include "orca-apiserver/gateway/gossip_groups.h"

#define SLOTS 65536 /* one for each millisecond; more than the longest delay */
#define IP_UDP_HEADERS 28u
#define STARVED_FOR 3000

struct event {
  struct event *next;
  struct sim_node *to;
  uint64_t from; /* 0: a timer */
  struct swim_message message;
};

struct sim_net net;
static struct event *due[SLOTS];
static struct api_smap groups;
static unsigned short random_state[3];

unsigned net_random(size_t below) {
  return (unsigned)((size_t)nrand48(random_state) % below);
}

static void add(int64_t at, struct event event) {
  event.next = due[at % SLOTS];
  due[at % SLOTS] = xmemdup(&event, sizeof event);
}

static void on_send(void *arg, uint64_t id, const struct swim_message *message) {
  struct sim_node *from = arg, *to = &net.nodes[id - 1];
  const struct event event = {.to = to, .from = from->swim.self, .message = *message};
  uint8_t packet[PACKET_MAX];
  if (net.count_bytes)
    net.bytes += IP_UDP_HEADERS + packet_seal(&(struct packet_keys){0}, event.from, message, packet);
  if (from->side != to->side || to->firewalled || from->cut_from == to || net_random(100) < net.loss)
    return;
  int64_t at = net.now + from->distance + to->distance + net_random(3);
  if (to->starved)
    at += STARVED_FOR - (at + (int64_t)id * 977) % STARVED_FOR;
  add(at, event);
  if (net_random(100) < net.replays)
    add(at + net_random(20000), event);
}

static void on_changed(void *arg, uint64_t id, bool failed) {
  struct sim_node *node = &net.nodes[id - 1];
  (void)arg;
  net.false_alarms += failed && !node->down && !node->starved;
  if (failed && node->down && !node->reported_at)
    node->reported_at = net.now;
}

static void deliver(const struct event *event) {
  struct sim_node *node = event->to;
  const struct swim_actions actions = {on_send, on_changed, node};
  if (node->down || (!event->from && node->tick_at != net.now))
    return;
  if (event->from)
    swim_receive(&node->swim, event->from, &event->message, net.now, &actions);
  int64_t next = swim_tick(&node->swim, net.now, &actions);
  if (next != node->tick_at && next != INT64_MAX)
    add(next, (struct event){.to = node});
  node->tick_at = next;
}

void net_run(int64_t ms) {
  for (int64_t end = net.now + ms; net.now < end; net.now++)
    for (struct event *event; (event = due[net.now % SLOTS]); free(event)) {
      due[net.now % SLOTS] = event->next;
      deliver(event);
    }
}

void net_restart(struct sim_node *node) {
  char name[32];
  uint64_t ids[SWIM_MEMBERS];
  size_t self = (size_t)(node - net.nodes) + 1, count = 0;
  Node__GossipGroup group;
  snprintf(name, sizeof name, "n%zu", self);
  gossip_group_of(&groups, name, &group);
  for (; count < group.n_members && count < SWIM_MEMBERS; count++)
    ids[count] = strtoull(group.members[count]->name + 1, NULL, 10);
  free(group.members);
  swim_init(&node->swim, self, net_random(INT32_MAX));
  swim_set_members(&node->swim, ids, count);
  node->swim.plain = net.plain;
  node->down = false;
  node->reported_at = 0;
  node->tick_at = net.now + net_random(SWIM_PERIOD);
  add(node->tick_at, (struct event){.to = node});
}

void net_begin(size_t count, uint64_t seed, bool plain) {
  net = (struct sim_net){.nodes = xcalloc(count, sizeof *net.nodes), .count = count, .now = 1, .plain = plain};
  for (unsigned i = 0; i < 3; i++)
    random_state[i] = (unsigned short)(seed * UINT64_C(0x9e3779b97f4a7c15) >> (16 + 16 * i));
  for (size_t i = 0, changed; i < count; i++) {
    char name[32];
    Model__Node record = MODEL__NODE__INIT;
    snprintf(name, sizeof name, "n%zu", i + 1);
    record.name = name;
    gossip_groups_follow(&groups, NULL, &record, &changed);
  }
  for (size_t i = 0; i < count; i++)
    net_restart(&net.nodes[i]);
}

void net_end(void) {
  for (size_t i = 0; i < net.count; i++)
    net.nodes[i].down = true;
  net_run(SLOTS);
  api_smap_clear(&groups, pb_free);
  free(net.nodes);
}
