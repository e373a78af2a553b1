#include "orca-proxy/tls/handshakes.h"

#include <errno.h>

#include "orca-proxy/conn.h"

void handshakes_init(struct handshakes *h) {
  pthread_mutex_init(&h->lock, NULL);
  pthread_cond_init(&h->more, NULL);
}

static void give_back(struct worker *w, struct client *c) {
  struct handshakes *h = &w->handshakes;
  struct client *before = atomic_load_explicit(&h->done, memory_order_relaxed);
  do {
    c->next_handshake = before;
  } while (!atomic_compare_exchange_weak_explicit(&h->done, &before, c, memory_order_release, memory_order_relaxed));
  if (!before) /* else the worker has been woken, and has not looked yet. It may have freed c by now */
    worker_wake(w);
}

static void *run(void *arg) {
  struct worker *w = arg;
  struct handshakes *h = &w->handshakes;
  pthread_setname_np(pthread_self(), "handshakes");
  pthread_mutex_lock(&h->lock);
  while (!h->ending) {
    struct client *c = h->first;
    if (!c) {
      pthread_cond_wait(&h->more, &h->lock);
      continue;
    }
    h->first = c->next_handshake;
    pthread_mutex_unlock(&h->lock);
    const char *why;
    c->handshake_result = atomic_load_explicit(&c->given_up, memory_order_relaxed) ? -1 : tls_handshake(c->sock.tls, &why);
    give_back(w, c);
    pthread_mutex_lock(&h->lock);
  }
  pthread_mutex_unlock(&h->lock);
  return NULL;
}

int handshakes_start(struct worker *w, struct err *err) {
  struct handshakes *h = &w->handshakes;
  h->ending = false;
  int rc = pthread_create(&h->thread, NULL, run, w);
  h->started = rc == 0;
  return rc ? err_errno(err, rc, "starting a TLS handshake thread") : 0;
}

void handshakes_stop(struct handshakes *h) {
  if (!h->started)
    return;
  pthread_mutex_lock(&h->lock);
  h->ending = true;
  pthread_cond_signal(&h->more);
  pthread_mutex_unlock(&h->lock);
  pthread_join(h->thread, NULL);
  h->started = false;
}

void handshakes_add(struct handshakes *h, struct client *c) {
  c->next_handshake = NULL;
  pthread_mutex_lock(&h->lock);
  if (h->first)
    h->last->next_handshake = c;
  else
    h->first = c;
  h->last = c;
  pthread_mutex_unlock(&h->lock);
  pthread_cond_signal(&h->more); /* after the unlock, or the thread would wake up only to wait for the lock */
}

struct client *handshakes_take(struct handshakes *h) {
  return atomic_exchange_explicit(&h->done, NULL, memory_order_acquire);
}
