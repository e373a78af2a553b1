/* Interprets the error of a node's reboot or update. Threads: pure functions. */
#ifndef ORCACTL_COMMANDS_CLUSTER_REBOOT_ERROR_H
#define ORCACTL_COMMANDS_CLUSTER_REBOOT_ERROR_H

#include <stdbool.h>
#include <string.h>

/* Whether the node was left unchanged. Every release of the API server uses this prefix. */
static inline bool reboot_was_skipped(const char *error) {
  static const char prefix[] = "not begun";
  return strncmp(error, prefix, sizeof prefix - 1) == 0;
}

#endif
