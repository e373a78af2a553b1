/* Sends bodies of JSON by the program orca-post, which looks up names and speaks TLS. It is started with the first body and again after a failure,
 * and gets the login each time that it starts. Threads: the loop's. */
#ifndef ORCA_COMMON_HTTP_POST_LINK_H
#define ORCA_COMMON_HTTP_POST_LINK_H

#include "common/buf.h"
#include "common/err.h"
#include "common/loop.h"

struct post_link;

struct post_link_ops {
  /* Asks for the login of url, as post_link_new() got it. When it returns 0, call post_link_login() exactly once, now or later, also after
   * post_link_free(). */
  int (*login)(void *arg, struct post_link *l, const char *url, struct err *err);
  void (*done)(void *arg, int status, const char *why); /* status 0: there was no answer */
};

/* url: "https://logs.example.com", copied. */
struct post_link *post_link_new(struct loop *loop, const char *url, const struct post_link_ops *ops, void *arg);
void post_link_free(struct post_link *l); /* accepts NULL */
/* path: below the url, "/loki/api/v1/push"; static. One body at a time, borrowed until `done`, which is never called before this returns. */
void post_link_send(struct post_link *l, const char *path, const struct buf *body);
void post_link_login(struct post_link *l, const char *user, const char *password); /* NULL: none */

#endif
