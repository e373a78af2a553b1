/* Changes addresses in the text of a node.toml; all else stays, comments too. Threads: pure function. */
#ifndef ORCA_ORCACTL_NODE_ADDRESS_H
#define ORCA_ORCACTL_NODE_ADDRESS_H

#include <stdbool.h>

#include "common/buf.h"
#include "common/err.h"

struct node_address {
  const char *address;
  const char *master; /* the other master whose address it is; NULL: it is this node's, and the rest counts */
  bool behind_nat;
  const char *public_address; /* NULL: as it is; that of `address`: none */
};

/* Appends the new text. Returns 1, or 0 when it says all that already. */
int node_address_change(const char *text, size_t len, const struct node_address *change, struct buf *ret, struct err *err);

#endif
