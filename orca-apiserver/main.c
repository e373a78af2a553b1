/* orca-apiserver: REST for people, the node gateway for daemons. README.md has the map. */
#include <stdio.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/crypto/wiping_heap.h"
#include "common/daemon/daemon.h"
#include "common/daemon/masters.h"
#include "common/log.h"
#include "orca-apiserver/controllers/alerts/alerts.h"
#include "orca-apiserver/controllers/backups/backups.h"
#include "orca-apiserver/controllers/builds/builds.h"
#include "orca-apiserver/controllers/certificates/acme.h"
#include "orca-apiserver/controllers/git/infra_sync.h"
#include "orca-apiserver/controllers/history/recorder.h"
#include "orca-apiserver/controllers/images/image_updates.h"
#include "orca-apiserver/controllers/masters/master_records.h"
#include "orca-apiserver/controllers/previews/previews.h"
#include "orca-apiserver/controllers/scaling/scaler.h"
#include "orca-apiserver/controllers/triggers/triggers.h"
#include "orca-apiserver/controllers/volumes/volumes.h"
#include "orca-apiserver/deploy/needed_images.h"
#include "orca-apiserver/node_timer.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/http.h"
#include "orca-apiserver/rest/listeners.h"
#include "orca-apiserver/rest/no_gnutls.h"
#include "orca-apiserver/rest/worker.h"
#include "orca-apiserver/store_link.h"

static int open_workers(struct api *api, struct err *err) {
  master_records_open(api);
  volumes_open(api);
  backups_open(api);
  node_timer_open(api);
  infra_sync_open(api);
  alerts_open(api);
  image_updates_open(api);
  builds_open(api);
  previews_open(api);
  scaler_open(api);
  recorder_open(api);
  if (acme_open(api, err) < 0)
    return -1;
  triggers_open(api);
  return 0;
}

/* Nothing more may reach the nodes: they would remove the containers that the state no longer has. */
static void on_state_lost(const struct err *why) {
  log_error(why->msg, "code", err_code_text(why->code));
  _exit(1);
}

static int run(struct daemon *d) {
  struct err err;
  struct api api;
  struct masters stores = {0};
  struct api_http *http = NULL;
  struct store_link *link = NULL;
  const char *address = node_api_address(d->config.address);
  char own[80];
  api_init(&api, d->loop, &d->config);
  api.state_lost = on_state_lost;
  api.find_needed = needed_images;
  api.bus = daemon_hold(d, &err) < 0 || keyring_open(&api.keyring, d->config.key_dir, &err) < 0 ? NULL : daemon_bus(d, &err);
  snprintf(own, sizeof own, "%s:%u", address, d->config.port_api);
  if (!api.bus || masters_stores(&d->config, &stores, &err) < 0 || !(http = api_http_open(&api, address, d->config.port_api, &err)) ||
      !(api.listeners = api_listeners_new(&api, own, api_http_accepted, http, &err)) ||
      !(link = store_link_open(&api, stores.list, stores.count, &err)) || open_workers(&api, &err) < 0) {
    daemon_fail(d, &err);
  } else {
    char status[96];
    snprintf(status, sizeof status, "REST on %s", own);
    daemon_ready(d, status);
    daemon_run(d);
  }
  workers_stop(&api);
  api_listeners_free(api.listeners);
  api.listeners = NULL;
  api_http_close(http);
  store_link_close(link);
  masters_free(&stores);
  bus_free(api.bus);
  api_fini(&api);
  workers_free(&api);
  return d->exit_code;
}

int main(int argc, char **argv) {
  struct daemon d;
  json_set_alloc_funcs(xmalloc, free);
  if (!daemon_start(&d, argc, argv, "apiserver"))
    return d.exit_code;
  int rc = run(&d);
  daemon_fini(&d);
  return rc;
}
