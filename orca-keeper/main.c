/* orca-keeper: probes the containers of this node and runs its backups, both through its agent. See README.md. */
#include <jansson.h>
#include <stdio.h>

#include "common/alloc.h"
#include "common/bus/bus.h"
#include "common/daemon/daemon.h"
#include "orca-keeper/keeper_link.h"

int main(int argc, char **argv) {
  struct daemon d;
  struct err err;
  json_set_alloc_funcs(xmalloc, free);
  if (!daemon_start(&d, argc, argv, "keeper"))
    return d.exit_code;
  char endpoint[4096], agent_key[BUS_KEY_LEN + 1];
  int rc = daemon_hold(&d, &err);
  if (rc == 0)
    rc = bus_key_public(d.config.key_dir, "agent", agent_key, &err);
  if (rc == 0 && snprintf(endpoint, sizeof endpoint, "ipc://%s/agent.sock", d.config.run_dir) >= (int)sizeof endpoint)
    rc = err_set(&err, ERR_INVALID, "run_dir is too long");
  struct bus *bus = rc == 0 ? daemon_bus(&d, &err) : NULL;
  const struct bus_address agent = {endpoint, agent_key};
  struct keeper_link *rpc = bus ? keeper_link_new(d.loop, bus, &agent, &err) : NULL;
  int code;
  if (rpc) {
    daemon_ready(&d, "probing");
    code = daemon_run(&d);
  } else {
    code = daemon_fail(&d, &err);
  }
  keeper_link_free(rpc);
  bus_free(bus);
  daemon_fini(&d);
  return code;
}
