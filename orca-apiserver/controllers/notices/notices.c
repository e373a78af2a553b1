/* Tells people what has happened: notice_events.h turns events into notices, which wait in the record of notice_queue.h and are sent one at a time.
 *
 * A try is stored before it begins, so a master without a quorum sends nothing, and the next leader repeats only a try that has no result. Of several
 * masters, the one whose scheduler leads does it. Threads: the loop's. */
#include "common/bus/pb.h"
#include "common/log.h"
#include "orca-apiserver/controllers/alerts/notifier.h"
#include "orca-apiserver/controllers/notices/notice_events.h"
#include "orca-apiserver/controllers/table.h"

#define EVERY NS_PER_SEC
#define SOON (20 * NS_PER_MS)
#define STORE_AGAIN (5 * NS_PER_SEC)

enum phase { IDLE, BEGINNING, SENDING, ENDING }; /* BEGINNING, ENDING: the try, or its result, is being stored */

struct notices {
  struct controller controller;
  const struct controller_context *ctx;
  struct notifier notifier;
  enum phase phase;
  Model__Notice *current; /* a copy of the one that is tried */
  int64_t unconfirmed_ms; /* its next_try_ms, while it is unknown whether the try was stored; else 0 */
  uint64_t known_quiet;   /* no unread event up to this revision is to be told */
};

static Model__NoticeQueue *copy_of_queue(const struct notices *n, uint64_t *mod) {
  return api_copy_or_new(api_record_at(n->ctx->cache, API_NOTICES, KEY_NOTICES, mod), &model__notice_queue__descriptor);
}

static void store_queue(struct notices *n, uint64_t mod, const Model__NoticeQueue *queue) {
  struct storec_txn *txn = storec_txn_new();
  api_put_at(txn, KEY_NOTICES, mod, queue ? &queue->base : NULL);
  controller_commit(&n->controller, txn);
}

static void store_result(struct notices *n) {
  uint64_t mod;
  Model__NoticeQueue *queue = copy_of_queue(n, &mod);
  if (notice_find(queue, n->current->number)) {
    notice_end_try(queue, n->current->number, n->notifier.error, n->notifier.delivered, n->notifier.delivered_count, controller_now_ms(n->ctx));
    store_queue(n, mod, queue);
  } else {
    n->phase = IDLE;
  }
  pb_free(queue);
}

static void on_sent(void *arg, const char *error) {
  struct notices *n = arg;
  if (*error)
    log_warn("failed to send a notification to some channels", "id", PB_STR(n->current->id), "error", error);
  n->phase = ENDING;
  controller_run_in(&n->controller, 0);
}

static void send_current(struct notices *n) {
  char text[NOTICE_TEXT_MAX];
  const Model__Notice *notice = n->current;
  notice_text(notice, text);
  const struct notifier_message message = {.state = NOTIFY_EVENT,
                                           .id = notice->id,
                                           .kind = notice->kind,
                                           .text = text,
                                           .since_ms = notice->since_ms,
                                           .delivered = notice->delivered,
                                           .delivered_count = notice->n_delivered};
  n->phase = SENDING;
  n->unconfirmed_ms = 0;
  notifier_send(&n->notifier, &message, on_sent, n);
}

static void on_stored(void *arg, bool succeeded, const struct err *err) {
  struct notices *n = arg;
  if (err)
    controller_run_in(&n->controller, STORE_AGAIN);
  if (n->phase == BEGINNING && succeeded)
    send_current(n);
  else if (n->phase == BEGINNING || (n->phase == ENDING && succeeded))
    n->phase = IDLE;
}

/* A transaction that has ended with an error may have been stored. Nothing was sent then, so that try need not be waited for. */
static const Model__Notice *next_to_send(const struct notices *n, const Model__NoticeQueue *queue, int64_t now_ms) {
  const Model__Notice *own = n->unconfirmed_ms ? notice_find(queue, n->current->number) : NULL;
  return own && own->next_try_ms == n->unconfirmed_ms ? own : notice_due(queue, now_ms);
}

/* Reads new events and begins the next try, in one transaction. */
static void advance(struct notices *n) {
  uint64_t mod;
  int64_t now = controller_now_ms(n->ctx);
  Model__NoticeQueue *queue = copy_of_queue(n, &mod);
  bool has_news = notice_read_events(n->ctx->cache, queue, n->known_quiet, now);
  const Model__Notice *due = next_to_send(n, queue, now);
  if (!has_news)
    n->known_quiet = queue->event_revision;
  if (due) {
    pb_free(n->current);
    n->current = api_copy_or_new(due, &model__notice__descriptor);
    n->phase = BEGINNING;
    notice_begin_try(notice_find(queue, due->number), now);
    n->unconfirmed_ms = due->next_try_ms;
  }
  if (has_news || due)
    store_queue(n, mod, queue);
  pb_free(queue);
}

static void on_timer(void *arg) {
  struct notices *n = arg;
  uint64_t mod;
  bool is_behind = n->ctx->cache->revision < n->controller.revision;
  controller_run_in(&n->controller, is_behind && n->ctx->store->is_connected(n->ctx->host) ? SOON : EVERY);
  if (is_behind || n->controller.storing || !n->ctx->store->is_connected(n->ctx->host))
    return;
  if (n->phase == ENDING) /* also by a master that no longer leads */
    store_result(n);
  else if (n->phase != IDLE || !controller_leads(n->ctx))
    return;
  else if (notifier_has_targets(n->ctx))
    advance(n);
  else if (api_record_at(n->ctx->cache, API_NOTICES, KEY_NOTICES, &mod))
    store_queue(n, mod, NULL);
}

static void start(void *arg) {
  struct notices *n = arg;
  n->ctx = n->notifier.ctx = n->controller.ctx;
  controller_run_in(&n->controller, EVERY);
}

static void stop(void *arg) {
  struct notices *n = arg;
  notifier_fini(&n->notifier);
  pb_free(n->current);
}

const struct controller_ops notices_controller = {
    .size = sizeof(struct notices),
    .start = start,
    .run = on_timer,
    .stored = on_stored,
    .stop = stop,
    .not_stored = "failed to store notifications",
    .after_commit = SOON,
};
