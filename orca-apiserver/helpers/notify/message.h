/* An alert in the form that each kind of receiver wants. Threads: pure functions. */
#ifndef ORCA_NOTIFY_MESSAGE_H
#define ORCA_NOTIFY_MESSAGE_H

#include <jansson.h>

#include "common/buf.h"

enum message_form { MESSAGE_JSON, MESSAGE_SLACK, MESSAGE_DISCORD, MESSAGE_NTFY, MESSAGE_APPRISE };

/* *ret_url: the address without a prefix like "slack+"; borrowed. */
enum message_form message_form(const char *webhook, const char **ret_url);
/* alert: {"id", "cluster", "text", "state": "begun" | "ended" | "test" | "event", "since", "diagnosis", "kind"}, the last two may be missing. Appends
 * the body. -1: no memory. */
int message_body(enum message_form form, const json_t *alert, struct buf *to);
/* A whole mail, with lines that end in CR LF. */
int message_mail(const json_t *alert, const char *from, const char *to_address, const char *date, struct buf *to);

#endif
