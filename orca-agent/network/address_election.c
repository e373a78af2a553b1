#include "orca-agent/network/address_election.h"

static bool is_alive(const struct address_election *e, unsigned who, int64_t now) {
  return e->others[who].heard && now - e->others[who].heard < ELECTION_DEAD;
}

void election_hear(struct address_election *e, unsigned who, const struct election_beat *beat, int64_t now) {
  if (who >= e->count || who == e->self)
    return;

  /* A node of an earlier release sends no generation. */
  bool has_returned = !beat->generation && !is_alive(e, who, now);
  e->is_contested |= beat->holds || has_returned || beat->generation != e->others[who].beat.generation;
  e->others[who].heard = now;
  e->others[who].beat = *beat;
}

unsigned election_silent_holder(const struct address_election *e, int64_t now) {
  unsigned silent = e->count;
  for (unsigned i = 0; i < e->count && !e->holds; i++) {
    if (i == e->self || !e->others[i].beat.holds)
      continue;
    if (now - e->others[i].heard < ELECTION_DOUBT)
      return e->count;
    if (silent == e->count || e->others[i].heard > e->others[silent].heard)
      silent = i;
  }
  return silent;
}

static enum election_step decide_as_holder(const struct address_election *e, bool able, int64_t now) {
  bool other_holds = false, other_is_silent = false;
  for (unsigned i = 0; i < e->count; i++) {
    const struct election_beat *beat = &e->others[i].beat;
    if (i == e->self)
      continue;
    if (!is_alive(e, i, now)) {
      other_is_silent |= beat->able && now - e->claimed_at >= e->claimed_at - e->others[i].heard;
      continue;
    }

    if (beat->holds && beat->able && (i < e->self || !able))
      return ELECTION_RELEASE;
    other_holds |= beat->holds;
  }

  bool is_due = e->is_contested || (other_is_silent && now - e->claimed_at >= ELECTION_RECLAIM_AFTER);
  return is_due && able && !other_holds ? ELECTION_RECLAIM : ELECTION_KEEP;
}

enum election_step election_decide(const struct address_election *e, bool able, bool is_served, int64_t now) {
  if (e->holds)
    return decide_as_holder(e, able, now);
  if (!able || now - e->began < ELECTION_DEAD)
    return ELECTION_KEEP;

  for (unsigned i = 0; i < e->self; i++)
    if (is_alive(e, i, now) && e->others[i].beat.able)
      return ELECTION_KEEP;

  return is_served ? ELECTION_KEEP : ELECTION_TAKE;
}

void election_claimed(struct address_election *e, int64_t now) {
  e->holds = true;
  e->is_contested = false;
  e->claimed_at = now;
}
