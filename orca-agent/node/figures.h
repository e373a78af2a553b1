/* The node's figures, as node_exporter reads them: CPUs, load, memory, filesystems, disks, network devices, temperatures.
 * Threads: reads files; no state. */
#ifndef ORCA_AGENT_NODE_FIGURES_H
#define ORCA_AGENT_NODE_FIGURES_H

#include "proto/node.pb-c.h"

#define FIGURES_MAX 32u /* entries of each kind; CPUs: 256 */

/* proc and sys: "/proc" and "/sys" (others in tests). What can't be read is absent. The caller frees the result. */
Node__NodeFigures *figures_read(const char *proc, const char *sys);

#endif
