/* The steps of giving this machine's node another address, for `node address` and `join`. Threads: none. */
#ifndef ORCA_ORCACTL_ADDRESS_CHANGE_H
#define ORCA_ORCACTL_ADDRESS_CHANGE_H

#include "common/spec/node_config.h"
#include "orcactl/setup/node_address.h"

/* Asks the masters, apart from this machine, to store the address; the agent's key shows which node asks. Returns 1, or 0 when there are no others.
 * ERR_UNAVAILABLE: none has answered. */
int address_change_ask_masters(const struct node_config *config, const char *address, struct err *err);
/* dry_run: only checks that the file can be changed. */
int address_change_write(const char *node_toml, const struct node_address *change, bool dry_run, struct err *err);
/* Changes a master's address in the lists that agent and proxy have saved. ERR_NOT_FOUND: the node knows no such master. */
int address_change_write_lists(const struct node_config *config, const char *master, const char *address, struct err *err);
/* Restarts the node's daemons, if systemd runs them. Returns whether it does. */
int address_change_restart(bool master, struct err *err);

#endif
