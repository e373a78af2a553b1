/* The user account of the person who runs `orcactl setup`. Failures are warnings, because the cluster works without it. Threads: none. */
#ifndef ORCA_ORCACTL_OWNER_ACCOUNT_H
#define ORCA_ORCACTL_OWNER_ACCOUNT_H

#include "orcactl/core/ctl.h"

/* If the context has the token that setup generated, creates an admin user who owns that token. */
void owner_account_create(struct ctl *ctl);
/* Prints a new invitation link if the token's user has no credentials yet. */
void owner_account_print_invitation(struct ctl *ctl);

#endif
