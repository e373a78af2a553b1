/* The access log: one line per request on stdout, as JSON or in the common log format. A separate thread writes it: when the reader stalls, lines are
 * dropped and counted, but requests are not delayed. Threads: accesslog_add() any; the rest one. */
#ifndef ORCA_PROXY_ACCESSLOG_H
#define ORCA_PROXY_ACCESSLOG_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/err.h"
#include "orca-proxy/http/head.h"

enum accesslog_format { ACCESSLOG_OFF, ACCESSLOG_JSON, ACCESSLOG_COMMON };

struct accesslog_entry {
  const char *client, *service, *instance; /* service and instance may be "" */
  struct span method, host, target, referer, agent;
  unsigned minor, status, attempts;
  bool h2; /* HTTP/2; minor does not count */
  uint64_t bytes_in, bytes_out, us;
};

struct accesslog;
struct accesslog *accesslog_new(enum accesslog_format format, int fd, struct err *err); /* NULL with *err */
void accesslog_free(struct accesslog *log);                                             /* ends the thread as accesslog_pause() does */
/* Pause before and resume after a fork: pausing writes all lines and ends the thread. accesslog_add() must not be called in between. After half a
 * second with a stalled reader, the remaining lines are dropped and counted. */
void accesslog_pause(struct accesslog *log);
int accesslog_resume(struct accesslog *log, struct err *err);
void accesslog_add(struct accesslog *log, const struct accesslog_entry *e);
/* Formats one line. Returns its length, at most cap. */
size_t accesslog_format(enum accesslog_format format, char *out, size_t cap, const struct accesslog_entry *e, int64_t wall_ms);

#endif
