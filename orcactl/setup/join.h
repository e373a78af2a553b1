/* Makes this machine a node of an existing cluster. Its daemons' private keys are made here and stay here. Threads: none. */
#ifndef ORCA_ORCACTL_JOIN_H
#define ORCA_ORCACTL_JOIN_H

#include "orcactl/core/ctl.h"
#include "orcactl/setup/join_word.h"
#include "orcactl/setup/node_setup.h"

struct join {
  struct node_setup node;
  bool again; /* it has a node.toml of this cluster, and keeps its files */
  bool moved; /* that file has another address */
};

/* Chooses the address by the options of `orcactl join`, and checks the machine, the token and the way to the masters. Changes nothing. Afterwards ctl
 * has a context with the token. */
int join_prepare(struct ctl *ctl, const struct join_word *word, struct join *ret, struct err *err);
/* Makes the keys and node.toml, and starts the daemons if there are units. When the cluster refuses the node, no keys are left. */
int join_run(struct ctl *ctl, struct join *join, struct err *err);

#endif
