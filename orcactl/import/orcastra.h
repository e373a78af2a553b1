/* Orcastra steers a Docker swarm: which services follow which, labels of nodes, when services move. Its folder of settings becomes keys of the infra
 * directory, into which `orcactl import swarm` has written the services. Threads: none. */
#ifndef ORCA_ORCACTL_ORCASTRA_H
#define ORCA_ORCACTL_ORCASTRA_H

#include "common/spec/spec.h"
#include "common/spec/import/import.h"

struct orcastra {
  json_t *cluster; /* keys of cluster.toml: `node` and `rebalance` */
  json_t *anchors; /* {SERVICE: {anchor: NAME, restart_with_anchor: true}}, by their names in orca */
};
/* Reads swarm.yml, or nodes.yml and dependencies.yml, and rebalance_config.yml of the folder. ERR_NOT_FOUND: it has neither. */
int orcastra_read(const struct file_source *source, const char *folder, struct orcastra *ret, struct err *err);
void orcastra_free(struct orcastra *o);

/* Adds the keys to the table of a service that begins at `line` of a service.toml. ERR_CONFLICT: it has an anchor. */
int orcastra_add_anchor(const struct buf *text, unsigned line, const json_t *keys, struct buf *to, struct err *err);

#endif
