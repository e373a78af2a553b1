/* Selects the user's browser, and builds and checks URLs for it. Threads: none. */
#ifndef ORCA_ORCACTL_BROWSER_H
#define ORCA_ORCACTL_BROWSER_H

#include "orcactl/core/ctl.h"

const char *browser_find(void); /* NULL: there is no graphical session */
bool browser_url_is_http(const char *url);
int browser_check_url(const char *url, struct err *err);
/* The web UI's URL: `url` in a response, or the context's if that is empty. Borrowed. */
const char *browser_base_url(const struct ctl *ctl, const json_t *response);
char *browser_invitation_link(const struct ctl *ctl, const json_t *response); /* the caller frees it */

#endif
