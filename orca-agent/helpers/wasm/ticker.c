#include "orca-agent/helpers/wasm/ticker.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdlib.h>
#include <time.h>

#include "common/alloc.h"
#include "orca-agent/helpers/wasm/request_log.h"

#define TICK_MS 10
#define IDLE_TICKS 100 /* it goes on for this long without calls: to wake it costs more than a tick */

struct ticker {
  const wasm_engine_t *engine;
  pthread_t thread;
  pthread_mutex_t lock;
  pthread_cond_t wake;
  atomic_uint calls;
  atomic_bool sleeps;
  bool ends;
};

static void *run(void *arg) {
  struct ticker *t = arg;
  unsigned idle = 0;
  for (;;) {
    pthread_mutex_lock(&t->lock);
    if (idle >= IDLE_TICKS) {
      atomic_store(&t->sleeps, true);
      while (!t->ends && !atomic_load(&t->calls))
        pthread_cond_wait(&t->wake, &t->lock);
      atomic_store(&t->sleeps, false);
    }
    bool ends = t->ends;
    pthread_mutex_unlock(&t->lock);
    if (ends)
      return NULL;
    nanosleep(&(struct timespec){.tv_nsec = TICK_MS * 1000000L}, NULL);
    wasmtime_engine_increment_epoch(t->engine);
    request_log_flush();
    idle = atomic_load(&t->calls) ? 0 : idle + 1;
  }
}

struct ticker *ticker_new(const wasm_engine_t *engine, struct err *err) {
  struct ticker *t = xcalloc(1, sizeof *t);
  t->engine = engine;
  pthread_mutex_init(&t->lock, NULL);
  pthread_cond_init(&t->wake, NULL);
  if (pthread_create(&t->thread, NULL, run, t) == 0)
    return t;
  free(t);
  err_set(err, ERR_MEMORY, "failed to start a thread");
  return NULL;
}

static void wake(struct ticker *t) {
  pthread_mutex_lock(&t->lock);
  pthread_cond_signal(&t->wake);
  pthread_mutex_unlock(&t->lock);
}

void ticker_free(struct ticker *t) {
  if (!t)
    return;
  pthread_mutex_lock(&t->lock);
  t->ends = true;
  pthread_mutex_unlock(&t->lock);
  wake(t);
  pthread_join(t->thread, NULL);
  pthread_mutex_destroy(&t->lock);
  pthread_cond_destroy(&t->wake);
  free(t);
}

uint64_t ticker_begin(struct ticker *t, uint64_t timeout_ms) {
  atomic_fetch_add(&t->calls, 1);
  if (atomic_load(&t->sleeps))
    wake(t);
  return timeout_ms / TICK_MS + 2; /* the tick that is under way does not count */
}

void ticker_end(struct ticker *t) {
  atomic_fetch_sub(&t->calls, 1);
}
