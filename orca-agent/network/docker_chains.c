#include "orca-agent/network/docker_chains.h"

#include <stdio.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/file.h"
#include "common/log.h"
#include "orca-agent/network/nftables.h"
#include "orca-agent/node/faults.h"

#define CHECK_EVERY NS_PER_SEC
#define RELOAD_CHECKS 10u
#define FIREWALLD "/usr/bin/firewall-cmd"
#define FAULT MODEL__NODE_FAULT_KIND__FAULT_DOCKER_FIREWALL

static const struct { const char *table, *name; } known[] = {{"nat", "DOCKER"}, {"filter", "DOCKER"}, {"docker-bridges", "filter-FORWARD"}};
#define KNOWN (sizeof known / sizeof *known)

struct docker_chains {
  struct agent_context *agent;
  char *path;
  unsigned expected; /* a bit for each known chain */
  unsigned misses;   /* consecutive checks at which a chain was missing */
  bool was_up;
  struct loop_timer timer;
};

static void expect(struct docker_chains *chains, unsigned expected) {
  if (expected == chains->expected)
    return;

  char text[16];
  struct err err;
  chains->expected = expected;
  int len = snprintf(text, sizeof text, "%u\n", expected);
  if (file_write_unsynced(chains->path, text, (size_t)len, 0600, &err) < 0)
    log_warn("after a restart, the agent may not notice that Docker's firewall chains are missing", "error", err.msg);
}

bool docker_chains_are_lost(unsigned misses, bool has_firewalld) {
  return misses >= (has_firewalld ? RELOAD_CHECKS : 1);
}

void docker_chains_check(struct docker_chains *chains) {
  unsigned present = 0, missing = 0;
  for (unsigned i = 0; i < KNOWN; i++) {
    if (nftables_has_chain(known[i].table, known[i].name))
      present |= 1u << i;
    else if (chains->expected & 1u << i && nftables_lacks_chain(known[i].table, known[i].name))
      missing |= 1u << i;
  }
  expect(chains, chains->expected | present);

  chains->misses = missing ? chains->misses + 1 : 0;
  if (!missing) {
    node_fault_clear(chains->agent, FAULT, NULL);
    return;
  }

  if (docker_chains_are_lost(chains->misses, access(FIREWALLD, F_OK) == 0))
    node_fault_set(chains->agent, FAULT, "", "Docker's firewall chains are missing, so Docker cannot create networks or publish ports",
                   "run `systemctl restart docker` on that node; restarting nftables, starting firewalld or flushing the ruleset can delete them");
}

static void on_timer(void *arg) {
  struct docker_chains *chains = arg;
  bool is_up = docker_is_up(chains->agent->docker);

  if (is_up)
    docker_chains_check(chains);
  else if (chains->was_up) /* it may start with other settings */
    expect(chains, 0);

  chains->was_up = is_up;
  loop_timer_in(chains->agent->loop, &chains->timer, CHECK_EVERY);
}

struct docker_chains *docker_chains_open(struct agent_context *agent) {
  struct docker_chains *chains = xmalloc(sizeof *chains);
  *chains = (struct docker_chains){.agent = agent, .timer = {.cb = on_timer, .arg = chains}};
  chains->path = xasprintf("%s/docker-chains", agent->daemon->config.run_dir);

  /* An earlier process may have reported the fault, and a grace period would release the rollouts that wait for its end. */
  chains->misses = RELOAD_CHECKS;

  char text[16];
  if (file_read_start(chains->path, text, sizeof text) > 0)
    chains->expected = (unsigned)strtoul(text, NULL, 10);

  /* The first report must include the fault, even if it is sent before Docker connects. */
  if (chains->expected)
    docker_chains_check(chains);

  loop_timer_in(agent->loop, &chains->timer, CHECK_EVERY);
  return chains;
}

void docker_chains_close(struct docker_chains *chains) {
  if (!chains)
    return;

  loop_timer_cancel(chains->agent->loop, &chains->timer);
  free(chains->path);
  free(chains);
}
