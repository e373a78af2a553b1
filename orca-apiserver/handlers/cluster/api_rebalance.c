/* POST /rebalance: moves instances now, whatever the threshold and the cooldown say. */
#include <stdlib.h>

#include "common/alloc.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/state/rebalance_records.h"

struct asked {
  struct {
    char instance[INSTANCE_ID_MAX], from[64], to[64];
    uint64_t memory;
  } moves[REBALANCE_MOVES_MAX];
  size_t count;
  uint32_t max_moves; /* 0: as in [rebalance] */
  char why[160];
};

static int build(struct api_write *w, struct storec_txn *txn, struct err *err) {
  struct asked *a = w->ctx;
  (void)err;
  struct rebalance_move moves[REBALANCE_MOVES_MAX];
  struct rebalance_rules rules;
  struct rebalance_figures f;
  bool dry = api_request_flag(w->request, "dry_run");
  rebalance_read_rules(&w->api->cache, true, &rules);
  if (a->max_moves)
    rules.max_moves = a->max_moves;
  rebalance_read_figures(&w->api->cache, &w->api->stats, &f);
  a->count = rebalance_plan(&rules, f.nodes, f.node_count, f.instances, f.instance_count, 0, api_now_ms(w->api), moves, a->why);
  for (size_t i = 0; i < a->count; i++) {
    const struct rebalance_instance *instance = &f.instances[moves[i].instance];
    instance_id(a->moves[i].instance, instance->project, instance->service, instance->number);
    api_text_copy(a->moves[i].from, sizeof a->moves[i].from, f.nodes[instance->node].name);
    api_text_copy(a->moves[i].to, sizeof a->moves[i].to, f.nodes[moves[i].to].name);
    a->moves[i].memory = instance->memory ? instance->memory : instance->memory_used;
    if (!dry)
      rebalance_put_move(&w->api->writer, w->request->who.name, &f, &moves[i], txn);
  }
  rebalance_figures_fini(&f);
  return dry || !a->count ? 1 : 0;
}

static void answer(struct api_write *w) {
  const struct asked *a = w->ctx;
  struct api_json json = api_reply_json(w->request, 200);
  api_json_array(&json, "moves");
  for (size_t i = 0; i < a->count; i++) {
    api_json_object(&json, NULL);
    api_json_str(&json, "instance", a->moves[i].instance);
    api_json_str(&json, "from", a->moves[i].from);
    api_json_str(&json, "to", a->moves[i].to);
    api_json_u64(&json, "memory", a->moves[i].memory);
    api_json_object_end(&json);
  }
  api_json_array_end(&json);
  api_json_str(&json, "reason", a->count ? "" : a->why);
  api_reply_end(w->request);
}

void api_post_rebalance(struct api_request *r) {
  if (!api_requires_all_projects(r))
    return;

  const char *text = api_request_query(r, "max_moves");
  uint64_t max_moves = 0;
  if (text && (!api_parse_number(text, &max_moves) || max_moves < 1 || max_moves > REBALANCE_MOVES_MAX)) {
    api_fail_with(r, ERR_INVALID, "max_moves: expected a number from 1 to %u", REBALANCE_MOVES_MAX);
    return;
  }

  struct asked *asked = xcalloc(1, sizeof *asked);
  asked->max_moves = (uint32_t)max_moves;
  api_write_start(r, build, answer, asked, free);
}
