/* The requests of each service, for `orcactl logs --requests`: the newest REQUEST_LOG_KEPT in memory, as records that cost a copy and no formatting.
 * Those of services that forward them also wait here as lines, until control takes them. Threads: any. */
#ifndef ORCA_PROXY_REQUEST_LOG_H
#define ORCA_PROXY_REQUEST_LOG_H

#include "common/buf.h"
#include "orca-proxy/http/head.h"

#define REQUEST_LOG_KEPT 1000u
#define REQUEST_LOG_LINES_MAX ((size_t)2 << 20) /* bytes that wait for control; further lines are dropped and counted */
#define REQUEST_LOG_TEXT_MAX 1024               /* of request_record_text() */

struct request_record {
  int64_t ns; /* of its end; grows with each record of a service */
  uint64_t us, bytes_out;
  uint32_t instance; /* its number; 0: none was tried */
  uint16_t status;
  uint8_t client[16];
  uint8_t len;
  bool cut;
  uint8_t start[208]; /* "GET shop.example.com/path?query" */
};

struct request_details; /* what a forwarded line has besides */

void request_record_begin(struct request_record *r, const struct head *h, struct span host, const uint8_t client[16]);
/* Writes the record as a line without its end, and returns the length. service: "shop/web". */
size_t request_record_text(const struct request_record *r, const char *service, char out[REQUEST_LOG_TEXT_MAX]);
/* Copies from h. The caller frees it with free(). NULL: no memory. */
struct request_details *request_details_new(const struct head *h, struct span host, bool h2);

struct request_log;
struct request_log *request_log_new(void); /* NULL: no memory */
void request_log_free(struct request_log *log);

/* Sets r->ns, and copies it. wall_ns: now. */
void request_log_add(struct request_log *log, uint32_t service, struct request_record *r, int64_t wall_ns);
/* Copies up to max records that are newer than after_ns, oldest first, and returns how many. *lost: some of those may have been overwritten. */
size_t request_log_read(struct request_log *log, uint32_t service, int64_t after_ns, struct request_record *ret, size_t max, bool *lost);
/* Returns the time after which the newest `count` records follow; 0: there are no more than these. */
int64_t request_log_before_newest(struct request_log *log, uint32_t service, uint64_t count);
void request_log_forget(struct request_log *log, uint32_t service);

/* Adds a line in the combined log format, with the host before it and the seconds after it. */
void request_log_forward(struct request_log *log, const char *service, const struct request_record *r, const struct request_details *d);
/* Takes the lines that wait, as request_files.h has them; the caller frees them. *dropped: how many had no room. */
struct buf request_log_take_lines(struct request_log *log, uint64_t *dropped);

#endif
