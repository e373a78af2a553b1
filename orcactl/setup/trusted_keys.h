/* Writes what a node trusts into its files, from the answer of GET /cluster/keys. Threads: none. */
#ifndef ORCA_ORCACTL_TRUSTED_KEYS_H
#define ORCA_ORCACTL_TRUSTED_KEYS_H

#include <jansson.h>

#include "common/err.h"
#include "common/spec/node_config.h"

/* ca.pem, and the keys of the masters that node.toml names; its other text stays. ERR_CONFLICT: the answer is another cluster's. */
int trusted_keys_write(const char *node_toml, const json_t *keys, struct err *err);
/* The lists of masters that agent and proxy read when they start. */
int trusted_keys_write_lists(const struct node_config *node, const json_t *keys, struct err *err);

#endif
