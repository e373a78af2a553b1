#include "orca-apiserver/controllers/controller_set.h"

#include <stdlib.h>

#include "common/alloc.h"
#include "orca-apiserver/controllers/controller.h"

int controllers_start(struct controller_set *set, const struct controller_context *ctx, const struct controller_ops *const *table, struct err *err) {
  for (const struct controller_ops *ops; (ops = *table); table++) {
    if (ops->check && ops->check(err) < 0)
      return -1;
    struct controller *c = xcalloc(1, ops->size);
    *c = (struct controller){.ctx = ctx, .ops = ops, .set = set, .timer = {.cb = ops->run, .arg = c}};
    ARRAY_PUSH(set->list, set->count, set->size) = c;
    if (ops->start)
      ops->start(c);
  }
  return 0;
}

void controllers_stop(struct controller_set *set) {
  for (size_t i = set->count; i-- > 0;) {
    struct controller *c = set->list[i];
    c->stopped = true;
    loop_timer_cancel(c->ctx->loop, &c->timer);
    if (c->ops->stop)
      c->ops->stop(c);
  }
}

void controllers_free(struct controller_set *set) {
  for (size_t i = 0; i < set->count; i++)
    free(set->list[i]);
  free(set->list);
  *set = (struct controller_set){0};
}

void *controllers_find(const struct controller_set *set, const struct controller_ops *ops) {
  for (size_t i = 0; i < set->count; i++)
    if (set->list[i]->ops == ops && !set->list[i]->stopped)
      return set->list[i];
  return NULL;
}

/* ---- notices ---- */

void controllers_changed(const struct controller_set *set, enum api_kind kind, const char *key, const ProtobufCMessage *old,
                         const ProtobufCMessage *now) {
  for (size_t i = 0; i < set->count; i++) {
    struct controller *c = set->list[i];
    if (c->ops->changed && !c->stopped)
      c->ops->changed(c, kind, key, old, now);
  }
}

void controllers_synced(const struct controller_set *set) {
  for (size_t i = 0; i < set->count; i++) {
    struct controller *c = set->list[i];
    if (c->ops->synced && !c->stopped)
      c->ops->synced(c);
  }
}

void controllers_requests_wait(const struct controller_set *set) {
  for (size_t i = 0; i < set->count; i++) {
    struct controller *c = set->list[i];
    if (c->ops->requests_wait && !c->stopped)
      c->ops->requests_wait(c);
  }
}

void controllers_spans(const struct controller_set *set, const char *node, const Node__Spans *spans) {
  for (size_t i = 0; i < set->count; i++) {
    struct controller *c = set->list[i];
    if (c->ops->spans && !c->stopped)
      c->ops->spans(c, node, spans);
  }
}

bool controllers_master_call(const struct controller_set *set, const Node__Call *request, struct bus_call *call) {
  for (size_t i = 0; i < set->count; i++) {
    struct controller *c = set->list[i];
    if (!c->stopped && c->ops->master_call && c->ops->master_call(c, request, call))
      return true;
  }
  return false;
}
