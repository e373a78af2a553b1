/* Tells people what is wrong, once, and when it has ended: writes a record for each condition of alert_conditions.h, and sends messages by the
 * program orca-notify, one at a time. A message that could not be sent is tried again for the receivers that lack it.
 *
 * Of several masters, the one whose scheduler leads does it. Threads: the loop's. */
#ifndef ORCA_APISERVER_ALERTS_H
#define ORCA_APISERVER_ALERTS_H

#include "orca-apiserver/controllers/controller_set.h"

#define ALERT_ID_MAX 200

/* Sends a test message to everyone who would be told. done: "" when all have it, else what failed; called later. -1: nobody is named, or another test
 * runs. */
typedef void alerts_sent_fn(void *arg, const char *error);
int alerts_test(const struct controller_set *set, alerts_sent_fn *done, void *arg, struct err *err);

#endif
