/* Sends one message at a time to the receivers of [observability.alerts], by a task of orca-notify for each. Threads: the loop's. */
#ifndef ORCA_APISERVER_NOTIFIER_H
#define ORCA_APISERVER_NOTIFIER_H

#include "common/child.h"
#include "orca-apiserver/controllers/controller.h"

#define NOTIFIER_ERROR_MAX 400

enum notifier_state { NOTIFY_BEGUN, NOTIFY_ENDED, NOTIFY_TEST, NOTIFY_EVENT };

struct notifier_message { /* copied; texts may be NULL */
  enum notifier_state state;
  const char *id, *text, *diagnosis;
  const char *kind; /* of the event */
  int64_t since_ms;
  const uint64_t *delivered; /* of an earlier try: these receivers are left out */
  size_t delivered_count;
};

/* error: "" when everyone has the message. It is notifier.error. */
typedef void notifier_fn(void *arg, const char *error);

/* Begins as zeroes with `ctx`. The result stays until the next message is sent. */
struct notifier {
  const struct controller_context *ctx;
  bool running;
  char error[NOTIFIER_ERROR_MAX];
  uint64_t *delivered; /* who has the message: a hash of each receiver's setting, which is the same on every master */
  size_t delivered_count;

  struct child child;
  struct loop_timer step;
  json_t *message, *receivers; /* those that are still to be tried, the current one first */
  notifier_fn *done;
  void *arg;
};

bool notifier_has_targets(const struct controller_context *ctx);
/* These never call done before they return. Only while none is running. */
void notifier_send(struct notifier *n, const struct notifier_message *message, notifier_fn *done, void *arg);
void notifier_send_heartbeat(struct notifier *n, notifier_fn *done, void *arg);
void notifier_fini(struct notifier *n); /* done is not called */

#endif
