#include "tests/sim/house/time.h"

#include <stdlib.h>
#include <string.h>

#include "common/crypto/crypto.h"
#include "tests/sim/house/house.h"

#define STANDS_STILL 20000 /* steps at one time */

struct posted {
  void (*cb)(void *arg);
  void *arg;
  struct loop *loop;
  struct loop_timer timer;
  struct posted *next;
};

struct loop {
  struct loop_hook *hooks, *hook_cursor;
  struct posted *posted;
  int64_t wall; /* ahead of the true time */
  unsigned tag;
};

struct due {
  int64_t at;
  uint64_t seq; /* of two at the same time the first one that was set */
  struct loop *loop;
  struct loop_timer *timer;
};

static struct {
  int64_t now;
  uint64_t random, seq, steps, standing;
  struct due *heap;
  size_t count, size;
  struct loop *world, *running;
} t;

/* ---- numbers ---- */

uint64_t sim_random(uint64_t below) {
  t.random ^= t.random << 13;
  t.random ^= t.random >> 7;
  t.random ^= t.random << 17;
  return below ? (t.random * UINT64_C(0x2545F4914F6CDD1D) >> 11) % below : 0;
}

int64_t sim_delay(int64_t least, int64_t most) {
  int64_t span = most - least;
  return least + (int64_t)sim_random((uint64_t)(sim_chance(80) ? span / 8 : span) + 1);
}

/* Takes the place of the system's: what daemons draw follows from the seed, too. */
int crypto_random(void *out, size_t len, struct err *err) {
  (void)err;
  for (uint8_t *p = out; len--;)
    *p++ = (uint8_t)sim_random(256);
  return 0;
}

/* ---- the heap ---- */

static bool earlier(const struct due *a, const struct due *b) {
  return a->at < b->at || (a->at == b->at && a->seq < b->seq);
}

static void put_at(size_t i, struct due due) {
  t.heap[i] = due;
  due.timer->slot = i + 1;
}

static void sift(size_t i) {
  struct due due = t.heap[i];
  for (; i && earlier(&due, &t.heap[(i - 1) / 2]); i = (i - 1) / 2)
    put_at(i, t.heap[(i - 1) / 2]);
  for (size_t child; (child = 2 * i + 1) < t.count; i = child) {
    if (child + 1 < t.count && earlier(&t.heap[child + 1], &t.heap[child]))
      child++;
    if (!earlier(&t.heap[child], &due))
      break;
    put_at(i, t.heap[child]);
  }
  put_at(i, due);
}

static void take_out(size_t i) {
  t.heap[i].timer->slot = 0;
  struct due last = t.heap[--t.count];
  if (i == t.count)
    return;
  put_at(i, last);
  sift(i);
}

/* ---- timers ---- */

void loop_timer_at(struct loop *loop, struct loop_timer *timer, int64_t at) {
  if (timer->slot)
    take_out(timer->slot - 1);
  if (t.count == t.size) {
    t.size = t.size ? t.size * 2 : 256;
    t.heap = reallocarray(t.heap, t.size, sizeof *t.heap);
    if (!t.heap)
      abort();
  }
  timer->at = at;
  put_at(t.count, (struct due){.at = at > t.now ? at : t.now, .seq = ++t.seq, .loop = loop, .timer = timer});
  sift(t.count++);
}

void loop_timer_in(struct loop *loop, struct loop_timer *timer, int64_t delay) {
  loop_timer_at(loop, timer, t.now + delay);
}

void loop_timer_cancel(struct loop *loop, struct loop_timer *timer) {
  (void)loop;
  if (timer->slot)
    take_out(timer->slot - 1);
}

/* ---- hooks ---- */

void loop_hook_add(struct loop *loop, struct loop_hook *hook) {
  hook->prev = NULL;
  hook->next = loop->hooks;
  if (hook->next)
    hook->next->prev = hook;
  loop->hooks = hook;
}

void loop_hook_remove(struct loop *loop, struct loop_hook *hook) {
  if (loop->hook_cursor == hook)
    loop->hook_cursor = hook->next;
  if (hook->prev)
    hook->prev->next = hook->next;
  else if (loop->hooks == hook)
    loop->hooks = hook->next;
  if (hook->next)
    hook->next->prev = hook->prev;
  hook->next = hook->prev = NULL;
}

static void run_hooks(struct loop *loop) {
  for (bool more = true; more;) {
    more = false;
    for (struct loop_hook *hook = loop->hooks; hook; hook = loop->hook_cursor) {
      loop->hook_cursor = hook->next;
      more |= hook->cb(hook->arg);
    }
  }
  loop->hook_cursor = NULL;
}

void loop_enter(struct loop *loop) {
  t.running = loop;
}

void loop_leave(struct loop *loop) {
  run_hooks(loop);
  t.running = NULL;
}

/* ---- work from other threads ---- */

static void run_posted(void *arg) {
  struct posted *p = arg, **at = &p->loop->posted;
  while (*at != p)
    at = &(*at)->next;
  *at = p->next;
  void (*cb)(void *) = p->cb;
  void *cb_arg = p->arg;
  free(p);
  cb(cb_arg);
}

int loop_post(struct loop *loop, void (*cb)(void *arg), void *arg) {
  struct posted *p = malloc(sizeof *p);
  if (!p)
    return -1;
  *p = (struct posted){cb, arg, loop, {.cb = run_posted, .arg = p}, loop->posted};
  loop->posted = p;
  loop_timer_at(loop, &p->timer, t.now);
  return 0;
}

void loop_post_cancel(struct loop *loop, void (*cb)(void *arg), void *arg) {
  for (struct posted **at = &loop->posted, *p; (p = *at);) {
    if ((cb && p->cb != cb) || (cb && p->arg != arg)) {
      at = &p->next;
      continue;
    }
    *at = p->next;
    loop_timer_cancel(loop, &p->timer);
    free(p);
  }
}

/* ---- what a simulated process does not have ---- */

int loop_io_add(struct loop *loop, struct loop_io *io, int fd, uint32_t events, struct err *err) {
  (void)loop;
  (void)io;
  (void)events;
  return err_set(err, ERR_UNSUPPORTED, "file %d in a simulation", fd);
}

int loop_io_change(struct loop *loop, struct loop_io *io, uint32_t events, struct err *err) {
  return loop_io_add(loop, io, io->fd, events, err);
}

void loop_io_remove(struct loop *loop, struct loop_io *io) {
  (void)loop;
  (void)io;
}

int loop_signal(struct loop *loop, int signo, void (*cb)(void *arg, int signo), void *arg, struct err *err) {
  (void)loop;
  (void)cb;
  (void)arg;
  return err_set(err, ERR_UNSUPPORTED, "signal %d in a simulation", signo);
}

int loop_once(struct loop *loop, int64_t max_wait, struct err *err) {
  (void)loop;
  (void)max_wait;
  return err_set(err, ERR_UNSUPPORTED, "time_step() runs all loops");
}

int loop_run(struct loop *loop, struct err *err) {
  return loop_once(loop, 0, err);
}

void loop_stop(struct loop *loop) {
  (void)loop;
}

/* ---- loops ---- */

struct loop *loop_new(const struct loop_clock *clock, struct err *err) {
  (void)clock;
  struct loop *loop = calloc(1, sizeof *loop);
  if (!loop)
    err_set(err, ERR_MEMORY, "no memory for a loop");
  return loop;
}

void loop_free(struct loop *loop) {
  if (!loop)
    return;
  loop_post_cancel(loop, NULL, NULL);
  for (size_t i = 0; i < t.count; i++) /* of what has crashed */
    if (t.heap[i].loop == loop) {
      take_out(i);
      i = (size_t)-1; /* the heap has another order now */
    }
  free(loop);
}

void loop_tag(struct loop *loop, unsigned tag) {
  loop->tag = tag;
}

void loop_set_wall(struct loop *loop, int64_t ahead) {
  loop->wall = ahead;
}

int64_t loop_now(const struct loop *loop) {
  (void)loop;
  return t.now;
}

int64_t loop_wall(const struct loop *loop) {
  return TIME_FIRST_WALL + t.now + loop->wall;
}

/* ---- time ---- */

void time_begin(uint64_t seed) {
  struct due *heap = t.heap;
  size_t size = t.size;
  memset(&t, 0, sizeof t);
  t.heap = heap;
  t.size = size;
  t.now = NS_PER_SEC;
  t.random = seed * UINT64_C(0x9e3779b97f4a7c15) + 1;
  for (int i = 0; i < 8; i++)
    sim_random(0);
  t.world = loop_new(NULL, NULL);
}

void time_end(void) {
  loop_free(t.world);
  t.world = NULL;
}

int64_t time_now(void) {
  return t.now;
}

uint64_t time_steps(void) {
  return t.steps;
}

struct loop *time_world(void) {
  return t.world;
}

unsigned time_tag(void) {
  return t.running ? t.running->tag : 0;
}

bool time_step(int64_t until) {
  if (!t.count || t.heap[0].at > until) {
    t.now = until;
    return false;
  }
  struct loop *loop = t.heap[0].loop;
  t.standing = t.heap[0].at > t.now ? 0 : t.standing + 1;
  if (t.standing > STANDS_STILL) {
    house_fault("no time passes any more: a daemon on n%u sets timers that are due at once", loop->tag);
    return false;
  }
  t.now = t.heap[0].at;
  t.running = loop;
  do { /* one round of this loop */
    struct loop_timer *timer = t.heap[0].timer;
    take_out(0);
    t.steps++;
    timer->cb(timer->arg);
  } while (t.count && t.heap[0].at <= t.now && t.heap[0].loop == loop);
  run_hooks(loop);
  t.running = NULL;
  return true;
}
