/* The store's voting members, and which of them are disconnected from its leader. Status, doctor, alerts, whatif and maintenance read this list.
 *
 * The list is not stored: store_members.c polls it into the cache of each API server. It is empty with etcd and with a single master.
 * Threads: pure functions. */
#ifndef ORCA_APISERVER_STATE_STORE_VOTERS_H
#define ORCA_APISERVER_STATE_STORE_VOTERS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/store.pb-c.h"

#define VOTERS_MAX 16
#define VOTER_GRACE_MS 20000 /* for an election, a store restart or an update */
#define VOTERS_FAILURES_MAX 5u

struct api_cache;

struct store_voter {
  char name[64];
  bool connected;
  bool lost;        /* disconnected for VOTER_GRACE_MS. Never set while its node is not ready, which is reported already. */
  int64_t since_ms; /* start of the grace period, on the monotonic clock */
};

struct store_voters {
  struct store_voter list[VOTERS_MAX];
  size_t count;
  unsigned failures; /* consecutive failed polls */
  bool awaited;      /* the first list has been requested, and has not arrived */
};

/* Replaces the cache's voters with those of the leader's member list. now_ms: monotonic. */
void voters_observe(struct api_cache *cache, const Store__Members *members, int64_t now_ms);
/* Counts a failed poll. After VOTERS_FAILURES_MAX, the list is discarded, so that stale information cannot block maintenance. */
void voters_poll_failed(struct store_voters *voters);

bool voter_is_listed(const struct store_voters *voters, const char *name);
bool voter_is_lost(const struct store_voters *voters, const char *name);
/* Returns whether the voter is lost, or is disconnected while its node is not ready. */
bool voter_is_down(const struct api_cache *cache, const char *name);
/* Returns a disconnected voter, preferably a lost one, without which the store loses quorum if `node` stops. NULL: there is none. */
const struct store_voter *voter_needed_without(const struct store_voters *voters, const char *node);

struct voter_problem {
  const char *name; /* borrowed from the cache */
  char text[160], remedy[200];
};
/* Describes the lost voters, and returns their number. */
size_t voter_problems(const struct api_cache *cache, struct voter_problem ret[VOTERS_MAX]);

#endif
