/* Sends one message at a time by the program orca-notify. Threads: the loop's. */
#ifndef ORCA_APISERVER_NOTIFIER_H
#define ORCA_APISERVER_NOTIFIER_H

#include "common/child.h"
#include "orca-apiserver/controllers/controller.h"

enum notifier_state { NOTIFY_BEGUN, NOTIFY_ENDED, NOTIFY_TEST };
typedef void notifier_fn(void *arg, const char *error); /* error: "" when everyone has the message */

struct notifier {
  const struct controller_context *ctx;
  struct child child;
  notifier_fn *done;
  void *arg;
};

bool notifier_has_targets(const struct controller_context *ctx);
/* Never calls done before it returns. Only while none is running. */
int notifier_send(struct notifier *n, const Model__Alert *alert, enum notifier_state state, notifier_fn *done, void *arg, struct err *err);

#endif
