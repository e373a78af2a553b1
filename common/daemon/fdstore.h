/* systemd's store of file descriptors (sd_notify(3): FDSTORE, FDNAME; sd_listen_fds(3)): descriptors stored there are passed to the unit's next
 * process, however this one ends. Nothing happens where there is no systemd, or its unit has no FileDescriptorStoreMax=. Threads: one. */
#ifndef ORCA_COMMON_DAEMON_FDSTORE_H
#define ORCA_COMMON_DAEMON_FDSTORE_H

#include <stdbool.h>

/* sd_notify(3) without libsystemd: sends one datagram, with the descriptor unless that is -1. */
void systemd_notify(const char *text, int fd);
/* Returns whether systemd runs this process. */
bool fdstore_has(void);
/* Stores a copy of the descriptor in systemd; the same file is not stored twice. name: letters, digits, -; several may have one name. */
void fdstore_put(const char *name, int fd);
void fdstore_remove(const char *name); /* all of that name */
/* Returns the descriptors that systemd has passed to this process, only at the first call. The caller owns them. Returns how many are in ret; more
 * than `max` are closed. */
unsigned fdstore_take(int *ret, unsigned max);

#endif
