/* Requests and streams on threads of their own, so that a slow network never delays a key.
 *
 * One thread sends requests in their order; each stream has its own thread, and waits while 2,000 results are not taken yet. The functions
 * here are called by one thread. */
#ifndef ORCA_ORCACTL_FETCH_H
#define ORCA_ORCACTL_FETCH_H

#include <jansson.h>
#include <stdbool.h>

#include "common/err.h"
#include "orcactl/core/ctl.h"

struct fetch;
struct fetch_result {
  unsigned request;
  bool is_call;  /* the response to fetch_call(); else of a stream: an event, or err */
  char name[32]; /* of the event */
  json_t *json;  /* NULL: err */
  struct err err;
  struct fetch_result *next;
};

/* ctl: its context is copied. NULL: err. */
struct fetch *fetch_new(const struct ctl *ctl, struct err *err);
void fetch_free(struct fetch *f);    /* ends all threads */
int fetch_fd(const struct fetch *f); /* readable: there are results */

/* Sends a request. body is taken; it may be NULL. method and path are copied. */
void fetch_call(struct fetch *f, unsigned request, const char *method, const char *path, json_t *body);
/* Reads a stream until fetch_unfollow(), and reconnects it when it is lost. */
int fetch_follow(struct fetch *f, unsigned request, const char *path, struct err *err);
void fetch_unfollow(struct fetch *f, unsigned request);

struct fetch_result *fetch_take(struct fetch *f); /* the oldest one, which the caller frees; NULL: there is none */
void fetch_result_free(struct fetch_result *result);

#endif
