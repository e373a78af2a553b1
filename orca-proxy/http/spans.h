/* Spans of requests, for [observability] otlp_endpoint: workers add them, control takes them. More than SPANS_MAX at a time are dropped and counted.
 * Threads: any. */
#ifndef ORCA_PROXY_SPANS_H
#define ORCA_PROXY_SPANS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "orca-proxy/http/head.h"

#define SPANS_MAX 512u /* 200 KB, allocated with the first one */

struct request_span {
  char trace[33], parent[17], id[17]; /* hex; parent "": none */
  int64_t end_ns;                     /* since 1970 */
  uint64_t us;
  unsigned status;
  char method[12], host[100], path[120], service[130]; /* cut where they are longer */
};

struct spans;
struct spans *spans_new(void); /* NULL: no memory */
void spans_free(struct spans *s);
void spans_add(struct spans *s, const struct request_span *span);
/* Moves up to `most` to `to`. dropped: those that were lost since the last call. */
size_t spans_take(struct spans *s, struct request_span *to, size_t most, uint64_t *dropped);

/* Reads the traceparent of a request (W3C Trace Context). is_ours: the proxy has made it, so its span is this one; else this span is a new one below
 * it. False: there is none, or the trace is not recorded. */
bool span_read_parent(const struct head *h, bool is_ours, struct request_span *ret);

#endif
