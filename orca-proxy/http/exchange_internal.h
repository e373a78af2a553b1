/* Shared by the files of an exchange; private to them. exchange.c has the state machine. */
#ifndef ORCA_PROXY_EXCHANGE_INTERNAL_H
#define ORCA_PROXY_EXCHANGE_INTERNAL_H

#include "orca-proxy/conn.h"

/* exchange.c. Functions that return bool return whether the exchange continues; it must not be used otherwise. */
bool exchange_connect(struct worker *w, struct exchange *x); /* chooses an instance, or waits for one */
/* Sends an error page instead of the instance's answer. Always returns false: the exchange has ended, or only waits until the page is sent. */
bool exchange_send_page(struct worker *w, struct exchange *x, unsigned status, const char *fmt, ...) __attribute__((format(printf, 4, 5)));
/* Likewise the n bytes of w->out, a whole answer. */
bool exchange_send_whole(struct worker *w, struct exchange *x, unsigned status, size_t n);
bool exchange_keeps_client(const struct worker *w, const struct exchange *x);         /* after an answer of the proxy's own */
const struct rules *exchange_rules(const struct worker *w, const struct exchange *x); /* NULL: none */

/* exchange_begin.c */
bool exchange_collected(struct worker *w, struct exchange *x); /* the body is complete: sends the request on, with its length */

/* exchange_answer.c */
/* A compressor for the answer; NULL: it goes on as it is. */
struct compressor *exchange_compressor(struct worker *w, const struct exchange *x, const struct head *h);
/* The fields that the answer gets; marks those of h that are not forwarded. z: its compressor, or NULL. */
struct span exchange_answer_fields(struct worker *w, const struct exchange *x, const struct rules *r, struct head *h, const struct compressor *z);

#endif
