/* Sends a message by the program apprise, and blocks. The URL travels in its environment, the text on its stdin. What it prints may quote the URL, so
 * errors have only words of our own. */
#ifndef ORCA_NOTIFY_APPRISE_H
#define ORCA_NOTIFY_APPRISE_H

#include <jansson.h>

#include "common/err.h"

/* alert: as for message_body(). Changes this process's environment. */
int apprise_send(const char *program, const char *url, const json_t *alert, struct err *err);

#endif
