#include "orca-apiserver/rest/header_timeouts.h"

#include <stdlib.h>
#include <sys/socket.h>

#include "common/log.h"

#define LOOK_EVERY (10 * NS_PER_SEC)

static void schedule_check(struct api_header_timeouts *heads) {
  if (!loop_timer_is_set(&heads->timer))
    loop_timer_in(heads->loop, &heads->timer, LOOK_EVERY);
}

static void close_overdue(void *arg) {
  struct api_header_timeouts *heads = arg;
  for (struct api_header_timeout *head = heads->list; head; head = head->next)
    if (head->since && loop_now(heads->loop) - head->since > API_HEADER_TIMEOUT)
      shutdown(head->fd, SHUT_RDWR); /* libmicrohttpd then reads the end of the stream and closes the connection */
  if (heads->list)
    schedule_check(heads);
}

void api_header_timeouts_init(struct api_header_timeouts *heads, struct loop *loop) {
  *heads = (struct api_header_timeouts){.loop = loop, .timer = {.cb = close_overdue, .arg = heads}};
}

void api_header_timeouts_fini(struct api_header_timeouts *heads) {
  loop_timer_cancel(heads->loop, &heads->timer);
}

struct api_header_timeout *api_header_timeout_new(struct api_header_timeouts *heads, int fd) {
  struct api_header_timeout *head = calloc(1, sizeof *head);
  if (!head)
    return NULL;
  *head = (struct api_header_timeout){.fd = fd, .since = loop_now(heads->loop), .next = heads->list};
  if (head->next)
    head->next->prev = head;
  heads->list = head;
  schedule_check(heads);
  return head;
}

void api_header_timeout_arm(struct api_header_timeouts *heads, struct api_header_timeout *head, bool waits) {
  if (head)
    head->since = waits ? loop_now(heads->loop) : 0;
}

void api_header_timeout_free(struct api_header_timeouts *heads, struct api_header_timeout *head) {
  if (!head)
    return;
  if (head->prev)
    head->prev->next = head->next;
  else
    heads->list = head->next;
  if (head->next)
    head->next->prev = head->prev;
  free(head);
}
