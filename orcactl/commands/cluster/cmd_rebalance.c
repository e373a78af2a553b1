#include <stdio.h>

#include "common/json.h"
#include "orcactl/core/api.h"
#include "orcactl/terminal/text.h"
#include "orcactl/views/view.h"

static void print_moves(struct ctl *ctl, const json_t *reply) {
  bool dry = ctl_flag(ctl, "dry-run");
  const json_t *moves = json_object_get(reply, "moves");
  if (!json_array_size(moves))
    view_say(stdout, "Nothing to move: %s.", json_text(reply, "reason"));
  json_each(move, moves) {
    view_say(stdout, "%s %s from %s to %s (%s)", json_text(move, "instance"), dry ? "would move" : "is moving", json_text(move, "from"),
             json_text(move, "to"), BYTES(json_int(move, "memory")));
  }
}

int cmd_rebalance(struct ctl *ctl) {
  return api_show(ctl, "POST", ctl_flag(ctl, "dry-run") ? "/api/v1/cluster/rebalance?dry_run=true" : "/api/v1/cluster/rebalance", NULL, print_moves);
}
