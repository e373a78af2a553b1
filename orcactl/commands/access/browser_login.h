/* Obtains a personal token through an approval in the web UI. Threads: none. */
#ifndef ORCA_ORCACTL_BROWSER_LOGIN_H
#define ORCA_ORCACTL_BROWSER_LOGIN_H

#include "orcactl/core/ctl.h"

/* Generates the token in ctl->context, prints a link and a code, and waits until the login is approved or expires. */
int browser_login(struct ctl *ctl, const char *device, struct err *err);

#endif
