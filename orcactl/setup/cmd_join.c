/* orcactl join */
#include "common/crypto/crypto.h"
#include "orcactl/core/ctl.h"
#include "orcactl/setup/join.h"

int cmd_join(struct ctl *ctl) {
  struct join_word word;
  struct join join;
  struct err err;
  bool failed = join_word_parse(ctl->argv[0], &word, &err) < 0 || join_prepare(ctl, &word, &join, &err) < 0 || join_run(ctl, &join, &err) < 0;
  crypto_wipe(&word, sizeof word);
  if (failed)
    return ctl_fail(ctl, &err);
  ctl_print_done(ctl, "node", json_string(join.node.name));
  return CTL_OK;
}
