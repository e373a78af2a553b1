/* All controllers of the apiserver. Threads: constant data. */
#ifndef ORCA_APISERVER_CONTROLLER_TABLE_H
#define ORCA_APISERVER_CONTROLLER_TABLE_H

#include "orca-apiserver/controllers/controller.h"

/* A line for each folder of controllers/, which defines NAME_controller. They start in this order, and stop in the reverse one. */
#define CONTROLLERS(X)                                                                                                                               \
  X(masters)                                                                                                                                         \
  X(addresses)                                                                                                                                       \
  X(volumes)                                                                                                                                         \
  X(paths)                                                                                                                                           \
  X(backups)                                                                                                                                         \
  X(operations)                                                                                                                                      \
  X(sandboxes)                                                                                                                                       \
  X(rebalancing)                                                                                                                                     \
  X(maintenance)                                                                                                                                     \
  X(deploys)                                                                                                                                         \
  X(checkpoints)                                                                                                                                     \
  X(one_offs)                                                                                                                                        \
  X(commands)                                                                                                                                        \
  X(pulls)                                                                                                                                           \
  X(git)                                                                                                                                             \
  X(alerts)                                                                                                                                          \
  X(notices)                                                                                                                                         \
  X(heartbeat)                                                                                                                                       \
  X(images)                                                                                                                                          \
  X(replication)                                                                                                                                     \
  X(platforms)                                                                                                                                       \
  X(builds)                                                                                                                                          \
  X(previews)                                                                                                                                        \
  X(repositories)                                                                                                                                    \
  X(scaling)                                                                                                                                         \
  X(history)                                                                                                                                         \
  X(certificates)                                                                                                                                    \
  X(triggers)

#define X(name) extern const struct controller_ops name##_controller;
CONTROLLERS(X)
#undef X

extern const struct controller_ops *const controller_table[]; /* ends with NULL */

#endif
