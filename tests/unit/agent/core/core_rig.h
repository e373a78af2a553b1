/* Runs the agent's core against a simulated Docker, which is slow, fails, does not answer, loses events and restarts, and simulated masters. The rig
 * checks at every step: an instance has at most one action in progress; there are no more simultaneous starts than slots; containers are created only
 * after their preparation and from their spec's image; a job's run is never started twice.
 *
 * There is one simulation at a time, in `rig`: rig_begin() creates it, rig_finish() frees it. The seed determines everything that happens. Tests may
 * read and change its state. Arguments are borrowed; results belong to the rig or the core unless stated otherwise. */
#ifndef ORCA_TESTS_UNIT_AGENT_CORE_RIG_H
#define ORCA_TESTS_UNIT_AGENT_CORE_RIG_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/loop.h"
#include "orca-agent/core/core.h"
#include "orca-agent/report.h"

#define MAX_CONTAINERS 64
#define MAX_PENDING 512
#define MAX_NETWORKS 32
#define MAX_EVENTS 256
#define NUMBERS 3
#define SLOTS 2
#define EPOCHS 256

/* The services of the project "shop". */
enum {
  API,
  STORES, /* has a volume that changes with each revision */
  OPEN,   /* is on the host's network, with a secret */
  JOB,    /* ends */
  SERVICES
};
extern const char *const rig_services[SERVICES];

struct rig_call { /* what the core has asked of Docker */
  struct agent_action act;
  int64_t due;
  bool effect_done, late; /* late: requested by an agent that has ended; the result is dropped */
  enum err_code outcome;
  struct agent_container made; /* CREATE: what was asked for */
  unsigned image;
  uint64_t prepares; /* PREPARE: for what */
  unsigned snapshot_count;
  struct agent_found_network nets[MAX_NETWORKS];
  unsigned net_count;
  char text[AGENT_CONTAINER_ID];
  struct agent_container seen;
  struct agent_container snapshot[]; /* LIST: the containers that Docker listed. Other calls do not allocate it, because it is large. */
};

struct rig_event {
  struct agent_event ev;
  char id[AGENT_CONTAINER_ID];
  int64_t due;
};

struct rig_want {
  bool assigned, stop;
  uint64_t epoch, revision;
  unsigned made;               /* how many services of this name there were before; its image is another in each */
  uint64_t prepared;           /* for which revision of which of them */
  Model__InstanceStatus *told; /* as the masters have it */
};

extern struct rig {
  struct agent_core core;
  struct agent_actions out;
  int64_t now;
  uint64_t seed;
  int64_t clock; /* how far the wall clock was put */
  uint64_t rng;
  struct agent_container containers[MAX_CONTAINERS];
  unsigned container_count, next_id;
  struct agent_found_network networks[MAX_NETWORKS];
  unsigned network_count;
  struct rig_call *pending[MAX_PENDING];
  unsigned pending_count;
  unsigned conflicts; /* creates that were refused because of their name */
  struct rig_event events[MAX_EVENTS];
  unsigned event_count;
  int64_t event_floor; /* the stream keeps its order */
  bool up, faults, image_there[EPOCHS];
  unsigned gone, resolved, starts, creates;
  unsigned started_events;
  struct rig_want want[SERVICES][NUMBERS];
  unsigned runs[NUMBERS][EPOCHS]; /* starts of the job's instances */
} rig;

/* Docker is not running yet and nothing is assigned. With faults Docker is slow, loses events and fails requests. */
void rig_begin(uint64_t seed, bool faults);
void rig_finish(void);

uint64_t rig_rnd(void);
bool rig_chance(unsigned percent);

/* ---- time ---- */

struct agent_now rig_now(void);
int64_t rig_wall_ns(void);
/* Runs the next event if it is due by that time (mono). Returns false when there was none: the clock is then at that time. */
bool rig_advance(int64_t until);
void rig_run_for(int64_t seconds);
/* Until the first that is under way is this. */
void rig_until(enum agent_op op);

/* ---- the agent ---- */

void rig_step(const struct agent_event *ev);
/* Starts a new agent; the caller has ended the previous one. */
void rig_new_core(void);
/* Replaces the agent by one without state; pending answers of Docker are lost. */
void rig_replace_agent(void);

/* ---- Docker ---- */

void rig_come_up(void);
void rig_end(struct agent_container *c, int32_t code);
void rig_remove(struct agent_container *c);
bool rig_is_job(const struct agent_container *c);
/* Turns the core's actions into calls of Docker, and checks the rules above. */
void rig_take_actions(void);
/* Docker carries out the call according to its outcome, once. */
void rig_run_effect(struct rig_call *call);
/* And says so. */
void rig_reply(struct rig_call *call);
/* Docker does nothing and will answer with this error. */
void rig_refuse(struct rig_call *call, enum err_code outcome);
/* This and nothing else is under way, and is never answered: the core hears of a timeout. */
void rig_hangs(enum agent_op op);

/* ---- masters and keeper ---- */

/* Returns an assignment as a master sends it; the caller frees it. */
Node__Assignment *rig_assignment(unsigned service, unsigned number);
/* Assigns instance 1 of a service, without telling the agent yet. */
void rig_want(unsigned service, uint64_t epoch, uint64_t revision);
/* Sends the agent all assignments as a full state. */
void rig_assign_all(void);
/* Sends the agent one assignment that differs from rig_assignment(). */
void rig_assign(Node__Assignment *a);
/* The masters store the status that the agent reports. */
void rig_report_all(void);
void rig_forget_told(unsigned service, unsigned number);
/* Its liveness probe has failed. */
void rig_verdict_on(const struct agent_container *c);

/* ---- initial states ---- */

/* Without faults: Docker runs, and instance 1 of a service is assigned to the agent. */
void rig_wanted(uint64_t seed, unsigned service);
/* shop/api.1, running for some seconds. */
const struct agent_instance *rig_running(void);

#endif
