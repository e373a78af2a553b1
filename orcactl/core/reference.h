/* Prints docs/reference/commands.md from the command table: `orcactl --markdown`. Threads: none. */
#ifndef ORCA_ORCACTL_REFERENCE_H
#define ORCA_ORCACTL_REFERENCE_H

int reference_print(void); /* returns the exit code */

#endif
