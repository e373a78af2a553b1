#include "orca-apiserver/rest/header_timeouts.h"

#include <stdlib.h>
#include <sys/socket.h>

#include "common/alloc.h"

#define LOOK_EVERY (10 * NS_PER_SEC)

static void schedule_check(struct api_header_timeouts *heads) {
  if (!loop_timer_is_set(&heads->timer))
    loop_timer_in(heads->loop, &heads->timer, LOOK_EVERY);
}

static void close_overdue(void *arg) {
  struct api_header_timeouts *heads = arg;
  for (struct api_header_timeout *head = LIST_FIRST(&heads->list); head; head = LIST_NEXT(head, link))
    if (head->since && loop_now(heads->loop) - head->since > API_HEADER_TIMEOUT)
      shutdown(head->fd, SHUT_RDWR); /* libmicrohttpd then reads the end of the stream and closes the connection */
  if (!LIST_EMPTY(&heads->list))
    schedule_check(heads);
}

void api_header_timeouts_init(struct api_header_timeouts *heads, struct loop *loop) {
  *heads = (struct api_header_timeouts){.loop = loop, .timer = {.cb = close_overdue, .arg = heads}};
}

void api_header_timeouts_fini(struct api_header_timeouts *heads) {
  loop_timer_cancel(heads->loop, &heads->timer);
}

struct api_header_timeout *api_header_timeout_new(struct api_header_timeouts *heads, int fd) {
  struct api_header_timeout *head = xcalloc(1, sizeof *head);
  *head = (struct api_header_timeout){.fd = fd, .since = loop_now(heads->loop)};
  LIST_INSERT_HEAD(&heads->list, head, link);
  schedule_check(heads);
  return head;
}

void api_header_timeout_arm(struct api_header_timeouts *heads, struct api_header_timeout *head, bool waits) {
  if (head)
    head->since = waits ? loop_now(heads->loop) : 0;
}

void api_header_timeout_free(struct api_header_timeout *head) {
  if (!head)
    return;
  LIST_REMOVE(head, link);
  free(head);
}
