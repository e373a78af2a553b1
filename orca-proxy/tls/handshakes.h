/* Computes TLS handshakes beside a worker. A step takes up to several milliseconds (RSA keys of 4096 bits), in which the worker's other clients would
 * wait. Threads: each worker has one of these, with a thread of its own; the functions are the worker's, or control's while the worker does not run.
 */
#ifndef ORCA_PROXY_HANDSHAKES_H
#define ORCA_PROXY_HANDSHAKES_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>

#include "common/err.h"

struct client;
struct worker;

struct handshakes {
  pthread_t thread;
  pthread_mutex_t lock;
  pthread_cond_t more;
  bool started, ending;
  struct client *first, *last; /* to do; under the lock */
  struct client *_Atomic done; /* newest first */
};

void handshakes_init(struct handshakes *h);
/* Starts the thread, also after handshakes_stop(), which ends it after the step that it is at: the others wait. */
int handshakes_start(struct worker *w, struct err *err);
void handshakes_stop(struct handshakes *h);
/* Gives c away for a step: until handshakes_take() returns it, only the fields that the worker's events set may be used. */
void handshakes_add(struct handshakes *h, struct client *c);
/* Those whose step is done, linked by `next_handshake`; c->handshake_result is tls_handshake()'s result. */
struct client *handshakes_take(struct handshakes *h);

#endif
