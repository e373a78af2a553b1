/* orcactl node address: gives this machine's node another address, or tells it that of a master. It can be repeated. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/socket_address.h"
#include "common/spec/faults.h"
#include "orcactl/core/ctl.h"
#include "orcactl/setup/address_change.h"
#include "orcactl/setup/node_setup.h"

#define NODE_TOML "/etc/orca/node.toml"
#define WITNESS_ENABLED "/etc/systemd/system/multi-user.target.wants/orca-witness.target"

static int read_config(const char *address, struct node_config *ret, struct err *err) {
  struct spec_faults faults = {0};
  if (!socket_address_is_for_others(address))
    return err_set(err, ERR_INVALID, "%.80s is not an IP address that other servers can reach", address);
  if (geteuid() != 0)
    return err_set(err, ERR_DENIED, "changing %s requires root: use sudo", NODE_TOML);
  if (access(NODE_TOML, F_OK) < 0)
    return err_set(err, ERR_NOT_FOUND, "this machine is not a node: run this command on the node whose address changed");
  if (access(WITNESS_ENABLED, F_OK) == 0)
    return err_set(err, ERR_CONFLICT, "a witness cannot change its address: remove it with `orcactl master rm NAME`, then join it again");
  int rc = node_config_read(NODE_TOML, ret, &faults, err);
  spec_faults_free(&faults);
  return rc;
}

/* The masters come first: what they refuse is not written. A master goes on without the others, since they may need it for their majority. Returns 1
 * if other masters have stored it. */
static int change_own(const struct node_config *config, struct node_address *change, struct err *err) {
  bool worker = config->role != NODE_MASTER;
  if (node_setup_check_address(change->address, change->behind_nat || config->behind_nat, &change->behind_nat, err) < 0 ||
      (change->public_address && node_setup_check_public_address(change->public_address, worker, err) < 0) ||
      address_change_write(NODE_TOML, change, true, err) < 0)
    return -1;
  int stored = address_change_ask_masters(config, change->address, err);
  if (stored < 0 && (worker || err->code != ERR_UNAVAILABLE))
    return err_context(err, "nothing was changed");
  if (stored < 0)
    fprintf(stderr, "Warning: %s. If `orcactl master list` does not show them connected afterwards, see docs/cluster/masters.md\n", err->msg);
  if (address_change_write(NODE_TOML, change, false, err) < 0 ||
      (!worker && address_change_write_lists(config, config->name, change->address, err) < 0))
    return -1;
  return stored > 0;
}

static int change_masters(const struct node_config *config, const struct node_address *change, struct err *err) {
  if (change->behind_nat || change->public_address || strcmp(change->master, config->name) == 0)
    return err_set(err, ERR_INVALID, "--of must specify another server and cannot be combined with other options");
  return address_change_write_lists(config, change->master, change->address, err) < 0 ? -1 : address_change_write(NODE_TOML, change, false, err);
}

static void print_result(const struct node_config *before, const struct node_address *change, bool stored, bool runs) {
  const char *when = runs ? "now" : "after its daemons restart";
  if (change->master) {
    printf("This node reaches master %s at %s %s.\n", change->master, change->address, when);
    return;
  }
  printf("Other nodes reach %s at %s %s.\n", before->name, change->address, when);
  if (!socket_address_is_for_others(before->address)) {
    printf("To add a server: orcactl token create --join\n");
  } else if (before->role == NODE_MASTER && strcmp(before->address, change->address) != 0) {
    if (!stored)
      printf("On every other node, run: sudo orcactl node address %s --of %s\n", change->address, before->name);
    printf("Replace %s under [api] listen in cluster.toml, and update your contexts with `orcactl login %s`\n", before->address, change->address);
  }
}

int cmd_node_address(struct ctl *ctl) {
  struct node_address change = {.address = ctl->argv[0],
                                .master = ctl_value(ctl, "of"),
                                .behind_nat = ctl_flag(ctl, "behind-nat"),
                                .public_address = ctl_value(ctl, "public-address")};
  struct node_config config;
  struct err err;
  if (read_config(change.address, &config, &err) < 0)
    return ctl_fail(ctl, &err);
  int stored = change.master ? change_masters(&config, &change, &err) : change_own(&config, &change, &err);
  int runs = stored < 0 ? -1 : address_change_restart(config.role == NODE_MASTER, &err); /* also when an earlier try has changed only the file */
  if (runs >= 0)
    ctl_print_done(ctl, "address", json_string(change.address));
  if (runs >= 0 && ctl->output != CTL_JSON)
    print_result(&config, &change, stored, runs);
  node_config_free(&config);
  return runs < 0 ? ctl_fail(ctl, &err) : CTL_OK;
}
