#include "orca-apiserver/node_timer.h"

#include "orca-apiserver/controllers/maintenance/maintenance.h"
#include "orca-apiserver/controllers/rebalancing/rebalancer.h"
#include "orca-apiserver/rest/worker.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"

#define AGAIN (10 * NS_PER_SEC)
#define SOON (50 * NS_PER_MS)

static void run(void *arg) {
  struct worker *timer = arg;
  struct api *api = timer->api;
  worker_run_in(timer, AGAIN);
  if (!api->store_connected || !api->gateway || !api_leads(api) || cluster_is_held(&api->cache))
    return;
  rebalancer_look(api);
  maintenance_advance(api);
}

void node_timer_changed(struct worker *timer, enum api_kind kind) {
  if (timer && (kind == API_CLUSTER || kind == API_NODES || kind == API_NODE_STATUS || kind == API_NODE_LINKS))
    worker_run_in(timer, SOON);
}

static void stop(void *arg) {
  ((struct worker *)arg)->api->node_timer = NULL;
}

void node_timer_open(struct api *api) {
  static const struct worker_ops ops = {.run = run, .stop = stop};
  api->node_timer = worker_new(api, sizeof *api->node_timer, &ops);
  worker_run_in(api->node_timer, AGAIN);
}
