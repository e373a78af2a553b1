#include <stdio.h>

#include "common/cleanup.h"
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
  AUTO_BUF struct buf path = BUF_INIT(4096);
  buf_printf(&path, "/api/v1/cluster/rebalance?dry_run=%s", ctl_flag(ctl, "dry-run") ? "true" : "false");
  if (api_add_query(&path, "max_moves", ctl_value(ctl, "max-moves")) < 0)
    return ctl_usage(ctl, "--max-moves: expected a number from 1 to 32");

  return api_show(ctl, "POST", buf_str(&path), NULL, print_moves);
}
