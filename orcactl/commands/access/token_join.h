/* `orcactl token create --join`: a token for machines that join, and the line to run there; `orcactl node add` runs it by ssh. Threads: none. */
#ifndef ORCA_ORCACTL_TOKEN_JOIN_H
#define ORCA_ORCACTL_TOKEN_JOIN_H

#include <stdbool.h>

struct ctl;

/* Opens the API on the master's address first, if the user agrees. Returns the exit code. */
int token_create_join(struct ctl *ctl);
/* Installs orca on USER@HOST, and lets it join. */
int token_join_machine(struct ctl *ctl, const char *target, bool master);
/* Whether the text can be USER@HOST for ssh. */
bool token_join_is_target(const char *text);

#endif
