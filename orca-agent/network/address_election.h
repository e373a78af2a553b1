/* Decides which node holds a floating IP: the first of its list that is alive and able.
 *
 * Each node sends a beat a few times a second that says whether it is able to hold the IP, and whether it does. A node takes the IP when it has heard
 * no able node before it for ELECTION_DEAD, unless a silent holder still serves clients. A holder releases the IP as soon as a node before it holds
 * it too.
 *
 * Nodes that do not hear each other both hold the IP, and the one that took it last has the clients. So a holder claims the IP again whenever another
 * node may have had it. Threads: pure functions. */
#ifndef ORCA_AGENT_NETWORK_ADDRESS_ELECTION_H
#define ORCA_AGENT_NETWORK_ADDRESS_ELECTION_H

#include <stdbool.h>
#include <stdint.h>

#define ELECTION_NODES 32u
#define ELECTION_BEAT INT64_C(250000000)   /* ns, from one message to the next */
#define ELECTION_DEAD INT64_C(1500000000)  /* longer than an agent needs to start again */
#define ELECTION_DOUBT (2 * ELECTION_BEAT) /* after this silence, the holder's proxy is checked directly */
/* A silent node may have taken the IP before it failed, so the holder repeats its claim. The interval doubles, because two
 * holders in a lasting partition take the IP from each other. */
#define ELECTION_RECLAIM_AFTER INT64_C(60000000000)

struct election_beat {
  bool able, holds;
  uint64_t generation; /* changes when the node takes or releases the IP, and when its hook ends */
};

struct address_election {
  unsigned self, count; /* self: this node's place in the list */
  int64_t began;        /* when this node has begun to listen */
  struct {
    int64_t heard; /* 0: never */
    struct election_beat beat;
  } others[ELECTION_NODES];
  bool holds;
  bool is_contested; /* another node may have had the IP since claimed_at */
  int64_t claimed_at;
};

enum election_step { ELECTION_KEEP, ELECTION_TAKE, ELECTION_RELEASE, ELECTION_RECLAIM };

void election_hear(struct address_election *election, unsigned who, const struct election_beat *beat, int64_t now);
/* Returns the holder whose beats are overdue, or `count`. Its agent may only be stalled. */
unsigned election_silent_holder(const struct address_election *election, int64_t now);
/* able: whether this node can hold the IP. is_served: the proxy of the silent holder responds. */
enum election_step election_decide(const struct address_election *election, bool able, bool is_served, int64_t now);
/* Call it after ELECTION_TAKE or ELECTION_RECLAIM has been carried out. */
void election_claimed(struct address_election *election, int64_t now);

#endif
