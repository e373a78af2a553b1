#include "orcactl/tui/fetch.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "common/alloc.h"
#include "orcactl/core/api.h"

#define FETCH_RESULTS_MAX 2000 /* of streams; then their threads wait */
#define RETRY_MS 1000

struct call {
  unsigned request;
  char method[8], path[512];
  json_t *body;
  struct call *next;
};
struct worker { /* a thread with its own connection */
  struct fetch *of;
  struct ctl ctl;
  pthread_t thread;
  bool ended;       /* guarded by the mutex; ctl.cancel_fd is readable then */
  unsigned request; /* of a stream */
  char path[512];
  struct worker *next;
};
struct fetch {
  struct context context;
  pthread_mutex_t mutex; /* guards all lists */
  pthread_cond_t changed;
  int fd;
  struct fetch_result *first, **last;
  size_t count;
  struct call *calls, **last_call;
  struct worker *sender, *streams;
};

/* ---- results ---- */

static void wake(int fd) {
  while (eventfd_write(fd, 1) < 0 && errno == EINTR) /* EAGAIN: it is readable already */
    ;
}

/* Takes json. A stream waits while there are too many results. False: it was ended. */
static bool add_result(struct worker *w, unsigned request, const char *name, json_t *json, const struct err *err) {
  struct fetch *f = w->of;
  struct fetch_result *r = xcalloc(1, sizeof *r);
  pthread_mutex_lock(&f->mutex);
  while (!w->ended && w != f->sender && f->count >= FETCH_RESULTS_MAX)
    pthread_cond_wait(&f->changed, &f->mutex);
  bool goes_on = !w->ended && r;
  if (goes_on) {
    *r = (struct fetch_result){.request = request, .is_call = w == f->sender, .json = json, .err = json ? (struct err){0} : *err};
    snprintf(r->name, sizeof r->name, "%s", name);
    *f->last = r;
    f->last = &r->next;
    f->count++;
  }
  pthread_mutex_unlock(&f->mutex);
  if (goes_on) {
    wake(f->fd);
  } else {
    json_decref(json);
    free(r);
  }
  return goes_on;
}

struct fetch_result *fetch_take(struct fetch *f) {
  eventfd_t ignored;
  pthread_mutex_lock(&f->mutex);
  struct fetch_result *r = f->first;
  if (r) {
    f->first = r->next;
    f->last = f->first ? f->last : &f->first;
    f->count--;
    pthread_cond_broadcast(&f->changed);
  } else if (eventfd_read(f->fd, &ignored) < 0 && errno != EAGAIN) {
    perror("orcactl: eventfd");
  }
  pthread_mutex_unlock(&f->mutex);
  return r;
}

void fetch_result_free(struct fetch_result *result) {
  json_decref(result->json);
  free(result);
}

/* ---- threads ---- */

static struct worker *worker_new(struct fetch *f, void *(*run)(void *arg), const char *path, unsigned request) {
  struct worker *w = xcalloc(1, sizeof *w);
  w->of = f;
  w->request = request;
  w->ctl.context = f->context; /* the threads change their own copies */
  w->ctl.has_context = true;
  w->ctl.cancel_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
  snprintf(w->path, sizeof w->path, "%s", path);
  int rc = w->ctl.cancel_fd < 0 ? errno : pthread_create(&w->thread, NULL, run, w);
  if (rc == 0)
    return w;
  if (w->ctl.cancel_fd >= 0)
    close(w->ctl.cancel_fd);
  context_free(&w->ctl.context);
  free(w);
  errno = rc;
  return NULL;
}

static void worker_end(struct worker *w) {
  pthread_mutex_lock(&w->of->mutex);
  w->ended = true;
  pthread_cond_broadcast(&w->of->changed);
  pthread_mutex_unlock(&w->of->mutex);
  wake(w->ctl.cancel_fd);
  pthread_join(w->thread, NULL);
  api_end(&w->ctl);
  close(w->ctl.cancel_fd);
  free(w);
}

/* The next request; NULL: the thread ends. */
static struct call *next_call(struct worker *w) {
  struct fetch *f = w->of;
  pthread_mutex_lock(&f->mutex);
  while (!w->ended && !f->calls)
    pthread_cond_wait(&f->changed, &f->mutex);
  struct call *c = w->ended ? NULL : f->calls;
  if (c) {
    f->calls = c->next;
    f->last_call = f->calls ? f->last_call : &f->calls;
  }
  pthread_mutex_unlock(&f->mutex);
  return c;
}

static void *send_calls(void *arg) {
  struct worker *w = arg;
  for (struct call *c; (c = next_call(w));) {
    struct err err = {0};
    json_t *reply = NULL;
    if (api_call(&w->ctl, c->method, c->path, c->body, &reply, &err) < 0)
      reply = NULL;
    add_result(w, c->request, "", reply, &err);
    json_decref(c->body);
    free(c);
  }
  return NULL;
}

static bool on_event(void *arg, const char *event, const char *data) {
  struct worker *w = arg;
  json_t *json = json_loads(data, JSON_ALLOW_NUL, NULL);
  return !json || add_result(w, w->request, event, json, NULL);
}

/* Waits before the next attempt. False: the stream was ended. */
static bool wait_to_retry(const struct worker *w) {
  struct pollfd cancelled = {.fd = w->ctl.cancel_fd, .events = POLLIN};
  return poll(&cancelled, 1, RETRY_MS) == 0;
}

static void *read_stream(void *arg) {
  struct worker *w = arg;
  char last_id[64] = "";
  do {
    struct err err;
    int rc = api_stream(&w->ctl, "GET", w->path, NULL, last_id, on_event, w, &err);
    if (rc < 0 && !w->ctl.unreachable && err.code != ERR_UNAVAILABLE && err.code != ERR_BUSY) {
      add_result(w, w->request, "", NULL, &err);
      break;
    }
  } while (wait_to_retry(w));
  return NULL;
}

/* ---- the owner's side ---- */

struct fetch *fetch_new(const struct ctl *ctl, struct err *err) {
  struct fetch *f = xcalloc(1, sizeof *f);
  f->context = ctl->context;
  pthread_mutex_init(&f->mutex, NULL);
  pthread_cond_init(&f->changed, NULL);
  f->last = &f->first;
  f->last_call = &f->calls;
  f->fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
  if (f->fd >= 0) {
    pthread_mutex_lock(&f->mutex); /* the thread reads f->sender */
    f->sender = worker_new(f, send_calls, "", 0);
    pthread_mutex_unlock(&f->mutex);
  }
  if (!f->sender) {
    err_errno(err, errno, "failed to start the request thread");
    fetch_free(f);
    return NULL;
  }
  return f;
}

void fetch_free(struct fetch *f) {
  while (f->streams) {
    struct worker *w = f->streams;
    f->streams = w->next;
    worker_end(w);
  }
  if (f->sender)
    worker_end(f->sender);
  for (struct call *c; (c = f->calls);) {
    f->calls = c->next;
    json_decref(c->body);
    free(c);
  }
  for (struct fetch_result *r; (r = f->first);) {
    f->first = r->next;
    fetch_result_free(r);
  }
  if (f->fd >= 0)
    close(f->fd);
  pthread_cond_destroy(&f->changed);
  pthread_mutex_destroy(&f->mutex);
  context_free(&f->context);
  free(f);
}

int fetch_fd(const struct fetch *f) {
  return f->fd;
}

void fetch_call(struct fetch *f, unsigned request, const char *method, const char *path, json_t *body) {
  struct call *c = xcalloc(1, sizeof *c);
  *c = (struct call){.request = request, .body = body};
  snprintf(c->method, sizeof c->method, "%s", method);
  snprintf(c->path, sizeof c->path, "%s", path);
  pthread_mutex_lock(&f->mutex);
  *f->last_call = c;
  f->last_call = &c->next;
  pthread_cond_broadcast(&f->changed);
  pthread_mutex_unlock(&f->mutex);
}

int fetch_follow(struct fetch *f, unsigned request, const char *path, struct err *err) {
  struct worker *w = worker_new(f, read_stream, path, request);
  if (!w)
    return err_errno(err, errno, "failed to start the stream thread");
  w->next = f->streams;
  f->streams = w;
  return 0;
}

void fetch_unfollow(struct fetch *f, unsigned request) {
  for (struct worker **at = &f->streams; *at; at = &(*at)->next)
    if ((*at)->request == request) {
      struct worker *w = *at;
      *at = w->next;
      worker_end(w);
      return;
    }
}
