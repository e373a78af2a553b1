/* Reads nftables rules by the program `nft` without waiting for it. Threads: the loop's. */
#ifndef ORCA_AGENT_NETWORK_RULES_READER_H
#define ORCA_AGENT_NETWORK_RULES_READER_H

#include "common/child.h"

struct rules_reader {
  struct loop *loop;
  void (*done)(void *arg, const char *rules); /* rules: as text without counters; "": they could not be read */
  void *arg;
  struct child nft;
};

/* lists: commands like "list table ip NAME\n". Calls `done` later, once; not after -1. The struct must not move meanwhile. */
int rules_reader_start(struct rules_reader *reader, const char *lists, struct err *err);
void rules_reader_cancel(struct rules_reader *reader); /* `done` is not called */

#endif
