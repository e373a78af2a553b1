/* Sends bodies to a syslog server over TCP. A body counts as taken when the other machine has acknowledged all of its bytes: syslog has no answers.
 * Threads: the loop's. */
#ifndef ORCA_AGENT_FORWARD_SYSLOG_LINK_H
#define ORCA_AGENT_FORWARD_SYSLOG_LINK_H

#include <sys/socket.h>

#include "common/buf.h"
#include "common/err.h"
#include "common/loop.h"

struct syslog_link;
typedef void syslog_done_fn(void *arg, const struct err *why); /* NULL: it was taken */

struct syslog_link *syslog_link_new(struct loop *loop, const char *url, syslog_done_fn *done, void *arg, struct err *err);
void syslog_link_free(struct syslog_link *l); /* accepts NULL */
/* One body at a time, borrowed until `done`, which is never called before this returns. */
void syslog_link_send(struct syslog_link *l, const struct buf *body);

#endif
