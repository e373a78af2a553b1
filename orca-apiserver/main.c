/* orca-apiserver: REST for people, the node gateway for daemons. README.md has the map. */
#include <stdio.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/crypto/wiping_heap.h"
#include "common/daemon/daemon.h"
#include "common/daemon/masters.h"
#include "common/log.h"
#include "orca-apiserver/controller_host.h"
#include "orca-apiserver/controllers/table.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/http.h"
#include "orca-apiserver/rest/listeners.h"
#include "orca-apiserver/rest/no_gnutls.h"
#include "orca-apiserver/store_link.h"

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
  struct controller_context context = controller_host_context(&api);
  struct bus *bus = daemon_hold(d, &err) < 0 || keyring_open(&api.keyring, d->config.key_dir, &err) < 0 ? NULL : daemon_bus(d, &err);
  context.bus = bus;
  if (bus)
    api.bus_counters = bus_counters(bus);
  snprintf(own, sizeof own, "%s:%u", address, d->config.port_api);
  if (!bus || masters_stores(&d->config, &stores, &err) < 0 || !(http = api_http_open(&api, address, d->config.port_api, &err)) ||
      !(api.listeners = api_listeners_new(&api, own, api_http_accepted, http, &err)) ||
      !(link = store_link_open(&api, bus, stores.list, stores.count, on_state_lost, &err)) ||
      controllers_start(&api.controllers, &context, controller_table, &err) < 0) {
    daemon_fail(d, &err);
  } else {
    char status[96];
    snprintf(status, sizeof status, "REST on %s", own);
    daemon_ready(d, status);
    daemon_run(d);
  }
  controllers_stop(&api.controllers);
  api_listeners_free(api.listeners);
  api.listeners = NULL;
  api_http_close(http);
  store_link_close(link);
  masters_free(&stores);
  bus_free(bus);
  api_fini(&api);
  controllers_free(&api.controllers);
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
