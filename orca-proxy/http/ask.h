/* forward_auth: asks a service whether a request may pass. One connection for each question; the answer's head decides, or is passed on to the
 * client. Threads: all of it belongs to one worker. */
#ifndef ORCA_PROXY_ASK_H
#define ORCA_PROXY_ASK_H

#include "orca-proxy/conn.h"

struct ask;

/* The question for a request; t: its target. NULL: no memory. It begins with ask_start(). */
struct ask *ask_new(struct worker *w, const struct rules *r, const struct head *h, const struct target *t, const struct serial_peer *peer);
/* The same for the team login, whose service is the control thread. Copies the request. */
struct ask *ask_new_team(const struct team_request *request);
/* Calls exchange_asked() or exchange_team_answered() later, and never before it returns. false: it cannot be asked. */
bool ask_start(struct worker *w, struct ask *a, struct exchange *x);
void ask_event(struct worker *w, struct sock *s);
void ask_timeout(struct worker *w, struct sock *s);
void ask_free(struct worker *w, struct ask *a); /* accepts NULL; ends what has not ended */

#endif
