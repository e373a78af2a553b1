/* Closes connections whose request head is not complete in time. libmicrohttpd closes only idle connections, not those that send a byte now and then.
 * Threads: the loop's. */
#ifndef ORCA_APISERVER_HEADER_TIMEOUTS_H
#define ORCA_APISERVER_HEADER_TIMEOUTS_H

#include <stdbool.h>
#include <sys/queue.h>

#include "common/loop.h"

#define API_HEADER_TIMEOUT (60 * NS_PER_SEC) /* from the start of the connection, or its last response */

struct api_header_timeout { /* of one connection */
  int fd;
  int64_t since; /* 0: a request is being handled */
  LIST_ENTRY(api_header_timeout) link;
};

struct api_header_timeouts {
  struct loop *loop;
  struct loop_timer timer;
  LIST_HEAD(, api_header_timeout) list;
};
void api_header_timeouts_init(struct api_header_timeouts *heads, struct loop *loop);
void api_header_timeouts_fini(struct api_header_timeouts *heads); /* remaining entries are freed by api_header_timeout_free() */

struct api_header_timeout *api_header_timeout_new(struct api_header_timeouts *heads, int fd);
void api_header_timeout_arm(struct api_header_timeouts *heads, struct api_header_timeout *head, bool waits);
void api_header_timeout_free(struct api_header_timeout *head);

#endif
