#include "orca-proxy/http/request_log.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/logs/request_files.h"
#include "orca-proxy/conn.h"

#define DETAIL_MAX ((size_t)1024) /* bytes of each, as in the access log */
#define LINE_SIZE 16384           /* three details, each byte escaped */

struct ring {
  pthread_mutex_t lock;
  struct request_record *records; /* REQUEST_LOG_KEPT; NULL: none yet */
  uint64_t added;
  int64_t newest_ns, overwritten_ns;
};

struct request_log {
  struct ring *_Atomic rings[WORKER_SERVICES_MAX]; /* by the service's id */
  pthread_mutex_t lock;                            /* guards what follows */
  struct buf lines;
  uint64_t dropped;
};

struct request_details {
  struct accesslog_entry entry; /* its spans point into text */
  uint8_t text[];
};

/* ---- records ---- */

static void append(struct request_record *r, struct span s) {
  size_t room = sizeof r->start - r->len, n = s.len < room ? s.len : room;
  if (n)
    memcpy(r->start + r->len, s.at, n);
  r->len = (uint8_t)(r->len + n);
  r->cut |= n < s.len;
}

void request_record_begin(struct request_record *r, const struct head *h, struct span host, const uint8_t client[16]) {
  r->len = 0;
  r->cut = false;
  memcpy(r->client, client, sizeof r->client);
  append(r, h->method);
  r->start[r->len++] = ' ';   /* no method is that long */
  if (h->target.at[0] == '/') /* else it names the host itself */
    append(r, host);
  append(r, h->target);
}

size_t request_record_text(const struct request_record *r, const char *service, char out[REQUEST_LOG_TEXT_MAX]) {
  char when[32], client[INET6_ADDRSTRLEN], start[3 * sizeof r->start + 1], instance[96] = "-";
  const char *slash = strchr(service, '/');
  time_t seconds = (time_t)(r->ns / 1000000000);
  struct tm tm;
  size_t len = 0;
  strftime(when, sizeof when, "%Y-%m-%dT%H:%M:%S", gmtime_r(&seconds, &tm));
  client_address_text(r->client, client);
  for (size_t i = 0; i < r->len; i++)
    len += (size_t)snprintf(start + len, 4, r->start[i] < ' ' || r->start[i] >= 0x7f ? "%%%02X" : "%c", r->start[i]);
  start[len] = 0;
  if (r->instance)
    snprintf(instance, sizeof instance, "%.64s.%u", slash ? slash + 1 : service, r->instance);
  return (size_t)snprintf(out, REQUEST_LOG_TEXT_MAX, "%s.%03dZ %s %u %s%s %.1fms %lluB %s", when, (int)(r->ns / 1000000 % 1000), client, r->status,
                          start, r->cut ? "..." : "", (double)r->us / 1000, (unsigned long long)r->bytes_out, instance);
}

/* ---- the newest of a service ---- */

struct request_log *request_log_new(void) {
  struct request_log *log = calloc(1, sizeof *log);
  if (!log)
    return NULL;
  pthread_mutex_init(&log->lock, NULL);
  log->lines = BUF_INIT(REQUEST_LOG_LINES_MAX);
  return log;
}

void request_log_free(struct request_log *log) {
  if (!log)
    return;
  for (size_t i = 0; i < WORKER_SERVICES_MAX; i++) {
    struct ring *ring = atomic_load(&log->rings[i]);
    if (ring)
      free(ring->records);
    free(ring);
  }
  buf_free(&log->lines);
  free(log);
}

/* Returns the service's ring, locked. NULL: it has none. */
static struct ring *lock_ring(struct request_log *log, uint32_t service, bool create) {
  if (service >= WORKER_SERVICES_MAX)
    return NULL;
  struct ring *ring = atomic_load_explicit(&log->rings[service], memory_order_acquire);
  struct ring *made = !ring && create ? calloc(1, sizeof *made) : NULL;
  if (made) {
    pthread_mutex_init(&made->lock, NULL);
    if (atomic_compare_exchange_strong(&log->rings[service], &ring, made))
      ring = made;
    else
      free(made); /* another worker was faster */
  }
  if (ring)
    pthread_mutex_lock(&ring->lock);
  return ring;
}

void request_log_add(struct request_log *log, uint32_t service, struct request_record *r, int64_t wall_ns) {
  struct ring *ring = lock_ring(log, service, true);
  r->ns = wall_ns;
  if (!ring)
    return;
  ring->newest_ns = r->ns = wall_ns > ring->newest_ns ? wall_ns : ring->newest_ns + 1;
  if (ring->records || (ring->records = calloc(REQUEST_LOG_KEPT, sizeof *r))) {
    struct request_record *place = &ring->records[ring->added % REQUEST_LOG_KEPT];
    if (ring->added++ >= REQUEST_LOG_KEPT)
      ring->overwritten_ns = place->ns;
    memcpy(place, r, offsetof(struct request_record, start) + r->len);
  }
  pthread_mutex_unlock(&ring->lock);
}

size_t request_log_read(struct request_log *log, uint32_t service, int64_t after_ns, struct request_record *ret, size_t max, bool *lost) {
  struct ring *ring = lock_ring(log, service, false);
  size_t count = 0;
  *lost = ring && ring->overwritten_ns > after_ns;
  if (!ring)
    return 0;
  uint64_t oldest = ring->added > REQUEST_LOG_KEPT ? ring->added - REQUEST_LOG_KEPT : 0, at = ring->added;
  while (at > oldest && ring->records[(at - 1) % REQUEST_LOG_KEPT].ns > after_ns)
    at--;
  for (; at < ring->added && count < max; at++)
    ret[count++] = ring->records[at % REQUEST_LOG_KEPT];
  pthread_mutex_unlock(&ring->lock);
  return count;
}

int64_t request_log_before_newest(struct request_log *log, uint32_t service, uint64_t count) {
  struct ring *ring = lock_ring(log, service, false);
  if (!ring)
    return 0;
  int64_t ns = count < ring->added && count < REQUEST_LOG_KEPT ? ring->records[(ring->added - count - 1) % REQUEST_LOG_KEPT].ns : 0;
  pthread_mutex_unlock(&ring->lock);
  return ns;
}

void request_log_forget(struct request_log *log, uint32_t service) {
  struct ring *ring = lock_ring(log, service, false);
  if (!ring)
    return;
  free(ring->records);
  ring->records = NULL;
  ring->added = 0;
  ring->overwritten_ns = 0;
  pthread_mutex_unlock(&ring->lock);
}

/* ---- lines that are forwarded ---- */

struct request_details *request_details_new(const struct head *h, struct span host, bool h2) {
  struct accesslog_entry e = {.method = h->method,
                              .host = host,
                              .target = h->target,
                              .referer = head_value(h, FIELD_REFERER),
                              .agent = head_value(h, FIELD_USER_AGENT),
                              .minor = h->minor,
                              .h2 = h2};
  struct span *const spans[] = {&e.method, &e.host, &e.target, &e.referer, &e.agent, NULL};
  size_t size = 0;
  for (struct span *const *s = spans; *s; s++) {
    (*s)->len = (*s)->len < DETAIL_MAX ? (*s)->len : DETAIL_MAX;
    size += (*s)->len;
  }
  struct request_details *d = malloc(sizeof *d + size);
  if (!d)
    return NULL;
  uint8_t *at = d->text;
  for (struct span *const *s = spans; *s; at += (*s++)->len)
    (*s)->at = (*s)->len ? memcpy(at, (*s)->at, (*s)->len) : NULL;
  d->entry = e;
  return d;
}

void request_log_forward(struct request_log *log, const char *service, const struct request_record *r, const struct request_details *d) {
  char line[LINE_SIZE], client[INET6_ADDRSTRLEN];
  struct accesslog_entry e = d->entry;
  client_address_text(r->client, client);
  e.client = client;
  e.status = r->status;
  e.bytes_out = r->bytes_out;
  size_t len = (size_t)snprintf(line, sizeof line, "%.*s ", (int)e.host.len, e.host.len ? (const char *)e.host.at : "");
  len += accesslog_format(ACCESSLOG_COMMON, line + len, sizeof line - len - 64, &e, r->ns / 1000000) - 1;
  len += (size_t)snprintf(line + len, 64, " %.3f\n", (double)r->us / 1e6);
  pthread_mutex_lock(&log->lock);
  if (log->lines.len + 2 * LINE_SIZE < REQUEST_LOG_LINES_MAX)
    request_files_add_line(&log->lines, r->ns, service, line, len);
  else
    log->dropped++;
  pthread_mutex_unlock(&log->lock);
}

struct buf request_log_take_lines(struct request_log *log, uint64_t *dropped) {
  pthread_mutex_lock(&log->lock);
  struct buf lines = log->lines;
  log->lines = BUF_INIT(REQUEST_LOG_LINES_MAX);
  *dropped = log->dropped;
  log->dropped = 0;
  pthread_mutex_unlock(&log->lock);
  return lines;
}
