/* Gossip in the simulation: an agent reports members of its group at random, whether they have failed or not. The masters must cope with both. */
#include "orca-agent/gossip/gossip.h"

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "tests/sim/house/time.h"

struct gossip {
  struct loop *loop;
  struct loop_timer timer;
  Node__GossipGroup *group;
  gossip_failed_fn *failed;
  void *arg;
};

static void on_timer(void *arg) {
  struct gossip *g = arg;
  if (g->group && g->group->n_members)
    g->failed(g->arg, g->group->members[sim_random(g->group->n_members)]->name);
  loop_timer_in(g->loop, &g->timer, sim_delay(5 * NS_PER_SEC, 40 * NS_PER_SEC));
}

struct gossip *gossip_open(struct daemon *d, gossip_failed_fn *failed, void *arg) {
  struct gossip *g = xmalloc(sizeof *g);
  *g = (struct gossip){.loop = d->loop, .timer = {.cb = on_timer, .arg = g}, .failed = failed, .arg = arg};
  on_timer(g);
  return g;
}

void gossip_follow(struct gossip *g, const Node__GossipGroup *group) {
  pb_free(g->group);
  g->group = (void *)pb_clone(&group->base);
}

void gossip_close(struct gossip *g) {
  loop_timer_cancel(g->loop, &g->timer);
  pb_free(g->group);
  free(g);
}
