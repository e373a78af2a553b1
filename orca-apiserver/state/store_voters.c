#include "orca-apiserver/state/store_voters.h"

#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "orca-apiserver/state/records.h"

static const struct store_voter *find_voter(const struct store_voters *voters, const char *name) {
  for (size_t i = 0; i < voters->count; i++)
    if (strcmp(voters->list[i].name, name) == 0)
      return &voters->list[i];
  return NULL;
}

static bool node_is_down(const struct api_cache *cache, const char *name) {
  return api_cache_node(cache, name, NULL) && !api_node_is_ready(cache, name);
}

static struct store_voter observe_voter(const struct api_cache *cache, const Store__Member *member, int64_t now_ms) {
  struct store_voter voter = {.connected = PB_GET(member, connected, false), .since_ms = now_ms};
  snprintf(voter.name, sizeof voter.name, "%s", PB_STR(member->name));

  const struct store_voter *old = find_voter(&cache->voters, voter.name);
  if (voter.connected || node_is_down(cache, voter.name) || !old || old->connected)
    return voter;

  voter.since_ms = old->since_ms;
  voter.lost = now_ms - voter.since_ms >= VOTER_GRACE_MS;
  return voter;
}

void voters_observe(struct api_cache *cache, const Store__Members *members, int64_t now_ms) {
  struct store_voters voters = {0};
  for (size_t i = 0; i < members->n_members && voters.count < VOTERS_MAX; i++)
    if (PB_GET(members->members[i], voter, false))
      voters.list[voters.count++] = observe_voter(cache, members->members[i], now_ms);

  cache->voters = voters;
}

void voters_poll_failed(struct store_voters *voters) {
  if (++voters->failures < VOTERS_FAILURES_MAX)
    return;

  *voters = (struct store_voters){.failures = VOTERS_FAILURES_MAX};
}

bool voter_is_listed(const struct store_voters *voters, const char *name) {
  return find_voter(voters, name) != NULL;
}

bool voter_is_lost(const struct store_voters *voters, const char *name) {
  const struct store_voter *voter = find_voter(voters, name);
  return voter && voter->lost;
}

bool voter_is_down(const struct api_cache *cache, const char *name) {
  const struct store_voter *voter = find_voter(&cache->voters, name);
  if (!voter || voter->connected)
    return false;

  return voter->lost || node_is_down(cache, name);
}

const struct store_voter *voter_needed_without(const struct store_voters *voters, const char *node) {
  const struct store_voter *stopping = find_voter(voters, node), *needed = NULL;
  if (!stopping || !stopping->connected)
    return NULL;

  size_t left = 0;
  for (size_t i = 0; i < voters->count; i++) {
    const struct store_voter *voter = &voters->list[i];
    left += voter->connected && voter != stopping;
    if (!voter->connected && (!needed || voter->lost))
      needed = voter;
  }

  return 2 * left > voters->count ? NULL : needed;
}

size_t voter_problems(const struct api_cache *cache, struct voter_problem ret[VOTERS_MAX]) {
  size_t count = 0;
  for (size_t i = 0; i < cache->voters.count; i++) {
    const char *name = cache->voters.list[i].name;
    bool is_witness = api_record(cache, API_WITNESSES, name, NULL);
    if (!cache->voters.list[i].lost || (!is_witness && !api_record(cache, API_MASTERS, name, NULL)))
      continue;

    struct voter_problem *problem = &ret[count++];
    problem->name = name;
    snprintf(problem->text, sizeof problem->text, "the store on %s %.63s is disconnected, which reduces fault tolerance",
             is_witness ? "witness" : "master", name);
    snprintf(problem->remedy, sizeof problem->remedy,
             "run `systemctl status orca-store` there, or `orcactl master rm %.63s` if the server is permanently lost", name);
  }

  return count;
}
