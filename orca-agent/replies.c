#include "orca-agent/replies.h"

#include <stdarg.h>
#include <stdio.h>

static struct bus_call *take(struct bus_call **slot) {
  struct bus_call *call = *slot;
  *slot = NULL;
  return call;
}

void reply_done(struct bus_call **call) {
  Node__Done done = NODE__DONE__INIT;
  if (*call)
    bus_reply(take(call), NODE_REPLY(DONE, .done = &done));
}

void reply_error(struct bus_call **call, enum err_code code, const char *fmt, ...) {
  struct err err;
  char text[2 * sizeof err.msg]; /* err_set() shortens it */
  va_list ap;
  va_start(ap, fmt);
  vsnprintf(text, sizeof text, fmt, ap);
  va_end(ap);
  err_set(&err, code, "%s", text);
  if (*call)
    bus_fail(take(call), &err);
}

static void on_cancelled(void *slot) {
  take(slot);
}

void reply_later(struct bus_call **slot, struct bus_call *call) {
  static const struct bus_answer_ops ops = {.cancelled = on_cancelled};
  *slot = call;
  bus_answer_on(call, &ops, slot);
}
