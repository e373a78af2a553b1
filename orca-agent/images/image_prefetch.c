#include "orca-agent/images/image_prefetch.h"

#include <stdlib.h>

#include "common/alloc.h"
#include "common/list.h"
#include "orca-agent/replies.h"

struct image_prefetch {
  struct image_prefetch *next;
  uint64_t op;
  struct bus_call *call; /* NULL once it was cancelled */
};

void image_prefetch_start(struct prefetch_context *ctx, struct bus_call *call, const Node__Assignment *assignment) {
  struct image_prefetch *p = xcalloc(1, sizeof *p);
  *p = (struct image_prefetch){.next = ctx->prefetches, .op = ++ctx->last_op};
  ctx->prefetches = p;
  reply_later(&p->call, call);

  agent_event(ctx->agent, &(struct agent_event){.kind = AGENT_EV_PREFETCH, .op = p->op, .assignment = assignment});
}

/* Never ERR_UNSUPPORTED, by which masters recognize an agent without this call. */
static void end(struct prefetch_context *ctx, struct image_prefetch *p, const char *error) {
  if (*error)
    reply_error(&p->call, ERR_UNAVAILABLE, "%s", error);
  else
    reply_done(&p->call);

  LIST_UNLINK(ctx->prefetches, p);
  free(p);
}

void image_prefetch_finish(struct prefetch_context *ctx, const struct agent_action *act) {
  struct image_prefetch *p = ctx->prefetches;
  while (p && p->op != act->op)
    p = p->next;
  if (p)
    end(ctx, p, act->text);
}

void image_prefetches_close(struct prefetch_context *ctx) {
  while (ctx->prefetches)
    end(ctx, ctx->prefetches, "the agent is shutting down");
}
