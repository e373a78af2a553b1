/* `orcactl token create --join`: a token for machines that join, and the line to run there; `orcactl node add` runs it by ssh. Threads: none. */
#ifndef ORCA_ORCACTL_TOKEN_JOIN_H
#define ORCA_ORCACTL_TOKEN_JOIN_H

#include <stdbool.h>

struct ctl;

/* Opens the API on the master's address first, if the user agrees. Returns the exit code. */
int token_create_join(struct ctl *ctl);

struct joining_machine {
  const char *target; /* USER@HOST; NULL: the line is printed */
  bool master;
  const char *address, *network; /* as `orcactl join` takes them, and the network "public"; NULL: the machine chooses */
  bool behind_nat;
  const char *public_address; /* of a master; NULL: where ssh reaches it, if the cluster's master has a public address, too */
};
/* Installs orca on the machine, and lets it join. */
int token_join_machine(struct ctl *ctl, const struct joining_machine *machine);
/* Returns CTL_OK if --network is absent or valid; else it prints the usage error. */
int token_join_check_network(struct ctl *ctl);
/* Whether the text can be USER@HOST for ssh. */
bool token_join_is_target(const char *text);

#endif
