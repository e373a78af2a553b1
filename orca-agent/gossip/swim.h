/* Failure detection within a group of agents: SWIM (Das, Gupta, Motivala, 2002) with the extensions of Lifeguard (Dadgar, Phillips, Currey, 2018).
 *
 * Every SWIM_PERIOD an agent pings the next member. Without an answer it asks SWIM_HELPERS others to ping it, and then suspects it. Suspicions and
 * refutations travel with the packets.
 *
 *   ALIVE ──a probe fails, or another member says so──▶ SUSPECT ──a probe of its own has failed, and the time is over──▶ FAILED
 *     ▲                                                    │                                                              │
 *     └──────────────────────the member announces a higher incarnation────────────────────────────────────────────────────┘
 *
 * Lifeguard: an agent that misses answers of its helpers, or is suspected itself, probes more slowly (local health); the time of a suspicion shrinks
 * with each member that confirms it; and every packet to a suspected member tells it so.
 *
 * Differences from the papers:
 * - The masters say who is in the group, and they carry the result to the rest of the cluster. So there are no joins, and FAILED is not gossiped.
 * - A member that has never answered is not suspected: its port may be closed, or its agent may be of an earlier release.
 * - Timeouts follow each member's round-trip time, so that nodes may be far apart.
 *
 * A replayed packet can't keep a member alive: an ACK counts for the current probe only, and updates are ordered by incarnation. Pure functions;
 * times are monotonic milliseconds. */
#ifndef ORCA_AGENT_GOSSIP_SWIM_H
#define ORCA_AGENT_GOSSIP_SWIM_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/gossip.pb-c.h"

#define SWIM_MEMBERS 64u /* besides the agent itself */
#define SWIM_HELPERS 3u
#define SWIM_UPDATES 8u /* in one packet */
#define SWIM_PERIOD INT64_C(200)

struct swim_update {
  uint64_t member, suspected_by; /* 0: it is alive */
  uint32_t incarnation;
};

struct swim_message {
  Gossip__Kind kind;
  uint32_t incarnation, seq;
  uint64_t target; /* 0 in an ACK: its sender */
  struct swim_update updates[SWIM_UPDATES];
  size_t update_count;
};

enum swim_state { SWIM_ALIVE, SWIM_SUSPECT, SWIM_FAILED };

struct swim_member {
  uint64_t id;
  enum swim_state state;
  uint32_t incarnation;
  bool answered;      /* at least once */
  bool probe_failed;  /* in this incarnation */
  int64_t acked_ping; /* when the newest ping that it has answered was sent */
  int64_t round_trip, suspected_at;
  uint64_t suspected_by[1 + SWIM_HELPERS];
  unsigned suspicions;
  unsigned transmits; /* packets that are still to carry its state */
  struct {
    uint64_t target; /* 0: none */
    uint32_t seq, own_seq;
    int64_t nack_at; /* 0: sent */
  } request;         /* its newest PING_REQUEST */
};

struct swim {
  uint64_t self, random;
  uint32_t incarnation, seq_offset;
  unsigned strain; /* Lifeguard's local health multiplier: probes take 1 + strain times as long */
  bool plain;      /* without Lifeguard, for comparison in the simulation */
  struct swim_member members[SWIM_MEMBERS];
  size_t count, next; /* next: to be probed */
  uint64_t urgent;    /* a member that is probed out of turn */
  struct {
    uint64_t target; /* 0: it has answered */
    uint32_t seq;
    int64_t ask_at, end; /* ask_at 0: the helpers were asked */
    unsigned helpers, nacks;
  } probe;
};

/* What a step asks for. The functions must not call back into the core. */
struct swim_actions {
  void (*send)(void *arg, uint64_t to, const struct swim_message *message);
  void (*changed)(void *arg, uint64_t member, bool failed);
  void *arg;
};

void swim_init(struct swim *s, uint64_t self, uint64_t seed);
/* Members that stay keep their state. The agent's own id, and ids beyond SWIM_MEMBERS, are ignored. */
void swim_set_members(struct swim *s, const uint64_t *ids, size_t count);
void swim_receive(struct swim *s, uint64_t from, const struct swim_message *message, int64_t now, const struct swim_actions *actions);
/* Does what is due, and returns when to call it again; INT64_MAX: never. Call it after the other functions, too. */
int64_t swim_tick(struct swim *s, int64_t now, const struct swim_actions *actions);

#endif
