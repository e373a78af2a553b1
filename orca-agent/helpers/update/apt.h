/* apt-get, dpkg and systemctl with fixed arguments. All that they print goes to the journal. Threads: none; waits for the programs. */
#ifndef ORCA_UPDATE_APT_H
#define ORCA_UPDATE_APT_H

#include "common/buf.h"
#include "common/err.h"

void apt_log(const char *line);

/* Runs a program; argv ends with NULL. output: what it printed, or NULL. -1 unless its exit code is 0; the message quotes the cause. */
int apt_run(const char *const *argv, struct buf *output, struct err *err);

/* Ends what an interrupted dpkg has left. */
void apt_repair(void);

/* Updates the distribution's packages, and says in /run/reboot-required when a newer kernel is installed than the one that runs. */
int apt_upgrade_system(struct err *err);

#endif
