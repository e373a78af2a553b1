/* Obtains a personal token through an approval in the web UI, and revokes it. Threads: none. */
#ifndef ORCA_ORCACTL_PERSONAL_TOKEN_H
#define ORCA_ORCACTL_PERSONAL_TOKEN_H

#include "orcactl/core/ctl.h"

/* Generates the token in ctl->context, prints a link and a code, and waits until the login is approved or expires. */
int personal_token_obtain(struct ctl *ctl, const char *device, struct err *err);
/* Revokes the context's token if `session` shows that it is personal. Warns of a failure, and returns whether it was revoked. */
bool personal_token_revoke(struct ctl *ctl, const json_t *session);

#endif
