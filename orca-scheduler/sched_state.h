/* The scheduler's copy of the store's records, indexed by service and node, with the resources in use on each node. It is updated from the mirror's
 * puts and deletes, and by sched_core with its own decisions.
 *
 * Ownership: everything here belongs to the state. Malformed values are refused and leave the state as it was. Threads: none. Times: Unix ms. */
#ifndef ORCA_SCHEDULER_SCHED_STATE_H
#define ORCA_SCHEDULER_SCHED_STATE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/cron/cron.h"
#include "common/err.h"
#include "common/spec/architecture.h"
#include "orca-scheduler/needs.h"
#include "orca-scheduler/place/place.h"
#include "orca-scheduler/rollout.h"
#include "orca-scheduler/map/sched_map.h"
#include "orca-scheduler/sched_volumes.h"
#include "proto/model.pb-c.h"

struct zone;

struct sched_revision {
  uint64_t number;
  Model__Revision *record;  /* the spec as written */
  Model__ServiceSpec *spec; /* with defaults */
  struct place_need need;   /* borrows from spec */
  struct rollout_policy policy;
  uint64_t min_ready_ms, drain_limit_ms;
  struct sched_revision *release; /* its release command, as the job that runs it; NULL: none */
  bool gone;                      /* deleted from the store, kept for the instances that still run it */
};

struct sched_instance {
  struct sched_service *service;
  uint64_t number;
  Model__Instance *record;                /* NULL: only a status is known */
  Model__InstanceStatus *status;          /* NULL: its agent has not reported it, or has removed it */
  int64_t ready_since_ms, first_ready_ms; /* by the scheduler's own clock where it saw the change; 0: not ready, never was */
  int64_t unready_since_ms;               /* when it saw the end of its readiness; 0: it is ready, or was not seen to be */
  int64_t sidecar_failed_ms;              /* when it last saw a sidecar fail, or restart after that */
  bool was_reported;                      /* this scheduler has seen a status of it */
  bool on_hold;                           /* of a job: not placed while another instance of the job may still run */
  bool being_deleted;                     /* of a job: this step deletes its record */
  bool was_available;                     /* this scheduler has seen it ready for min_ready */
  uint32_t excused_restarts;              /* its restarts when another service that it may need was last seen starting */
  bool evacuated;                         /* its node has a fault, and another one had room for it */
  bool was_lost, was_leaving;             /* in the service's previous step */
  bool orphan;                            /* its service was deleted: it does not belong to a later service of that name */
  struct place_node *counted;             /* the node that its resources are counted on; NULL: none */
  const struct sched_revision *counted_as;
  struct sched_instance *next_on_node, **link_on_node; /* the list of `counted` */
  int gpu_group;
};

struct sched_job {
  Model__Job *record; /* NULL: there is none (any more) */
  Model__JobState *state;
  Model__JobRun **runs; /* sorted by number */
  size_t run_count, run_size;
  const Model__Revision *rules_of; /* the revision whose schedule is parsed below */
  struct cron cron;
  struct zone *zone;
  char error[160];               /* why the schedule cannot be used; "" */
  int64_t wake_ms, wake_wall_ms; /* INT64_MAX */
};

struct sched_service {
  char *id; /* PROJECT/NAME */
  char project[64], name[64];
  Model__Service *record; /* NULL: there is none (any more) */
  Model__Rollout *rollout;
  struct sched_job *job;             /* the job of this name (sched_jobs.h); NULL: there is none */
  struct sched_revision **revisions; /* sorted by number */
  size_t revision_count, revision_size;
  struct sched_instance **instances; /* sorted by number */
  size_t instance_count, instance_size;
  struct sched_volume **volumes; /* that one of its revisions names, or did */
  size_t volume_count, volume_size;
  size_t pending;      /* RUN without a node, at its last step */
  uint64_t serial;     /* counts up in the order of appearance */
  bool follows_all;    /* stepped after any change: it has an anchor, or an instance that no node lists because its revision is missing */
  bool avoids;         /* one of its revisions does, or did */
  bool rollout_is_old; /* the rollout is of a deleted service of that name: only its next_number counts */
  int64_t wake_ms;     /* ROLLOUT_NEVER */
  bool dirty;
  struct sched_service *next_dirty;
};

struct sched_event_key { /* of an event in /history/scheduler/, oldest first */
  int64_t ms;
  uint32_t seq;
};

struct sched_state {
  struct sched_map services;
  struct sched_service **list; /* the same, in order of appearance */
  size_t count, size;
  uint64_t last_serial;
  struct sched_service **waiting; /* those whose next step may be due without a change of their own records, in the same order */
  size_t waiting_count, waiting_size;
  struct sched_service **checkpointed; /* those that have or had a revision with deploy.checkpoint, in the same order */
  size_t checkpointed_count, checkpointed_size;
  struct place_table nodes;
  size_t reporting_faults;             /* nodes whose status has any */
  size_t nodes_of[ARCHITECTURE_COUNT]; /* by the bit of their architecture */
  uint32_t architectures;              /* that any node has */
  bool simulated;                      /* a copy for a plan: nobody looks up its images */
  struct sched_volumes volumes;
  bool nodes_changed; /* one has come, gone, or changed its state since the last RUN */
  struct sched_service *dirty, **dirty_end;
  bool retry;                                                   /* a change may allow pending instances to be placed */
  bool synced;                                                  /* the initial state is complete: later changes arrive as they happen */
  int64_t synced_ms;                                            /* when the state became synced */
  size_t avoiding;                                              /* revisions with placement.avoid */
  struct zone *(*load_zone)(const char *name, struct err *err); /* NULL: only UTC is known */
  struct sched_event_key *history;                              /* a ring */
  size_t history_first, history_count, history_size;
};

void sched_state_init(struct sched_state *state);
void sched_state_fini(struct sched_state *state);

/* Applies one change of the mirror. Keys that the scheduler does not need are ignored. Returns -1 when the key or value is malformed. */
int sched_state_put(struct sched_state *state, const char *key, const uint8_t *value, size_t len, int64_t now_ms, struct err *err);
int sched_state_delete(struct sched_state *state, const char *key, struct err *err);
/* The same for a copy of the state: the key is well-formed, and the message, which is copied, is of its type. NULL deletes the key. */
void sched_state_set(struct sched_state *state, const char *key, const void *message, int64_t now_ms);

struct sched_service *sched_state_service(const struct sched_state *state, const char *id); /* NULL when unknown */
/* The same for NAME or PROJECT/NAME in a spec of `project`. */
struct sched_service *sched_state_referenced(const struct sched_state *state, const char *project, const char *reference);
const struct sched_revision *sched_service_revision(const struct sched_service *service, uint64_t number);
struct sched_instance *sched_service_instance(const struct sched_service *service, uint64_t number);
void sched_state_touch(struct sched_state *state, struct sched_service *service); /* queues the service for its next step */
struct sched_service *sched_state_next(struct sched_state *state);                /* removes and returns the first queued service; NULL: none */
void sched_state_tidy(struct sched_state *state, struct sched_service *service);  /* call it after a step; may free the service */

/* Changes by the scheduler itself. */
struct sched_instance *sched_state_add(struct sched_state *state, struct sched_service *service, uint64_t number,
                                       Model__Instance *record); /* takes record */
void sched_instance_place(struct sched_state *state, struct sched_instance *instance,
                          struct place_node *node); /* sets its node and counts its resources there */
void sched_instance_unplace(struct sched_state *state, struct sched_instance *instance);
void sched_instance_drop(struct sched_state *state, struct sched_instance *instance); /* its record is deleted; the instance may be freed */
void sched_history_add(struct sched_state *state, int64_t ms, uint32_t seq);

struct sched_job *sched_service_job(struct sched_service *service); /* creates it if there is none */
bool sched_jobs_is_empty(const struct sched_service *service);
Model__JobRun *sched_job_run(const struct sched_job *job, uint64_t number);            /* NULL when unknown */
void sched_job_put_run(struct sched_job *job, uint64_t number, Model__JobRun *record); /* takes record, and sets its number */
void sched_job_drop_run(struct sched_job *job, uint64_t number);

/* Returns the revision that the instance runs, or its release command; NULL when unknown. */
const struct sched_revision *sched_instance_revision(const struct sched_instance *instance);

/* Returns the instance's status if it belongs to the current placement, else NULL. */
const Model__InstanceStatus *sched_instance_status(const struct sched_instance *instance);
bool sched_instance_is_held(const struct sched_instance *instance); /* it waits for a missing secret, or for the files of a seed */
/* Returns the revision that the service or job should run, or NULL. */
const struct sched_revision *sched_service_deployed(const struct sched_service *service);
/* Returns whether the instance, which must have a record, is meant to keep running. */
bool sched_instance_is_server(const struct sched_state *state, const struct sched_instance *instance);
/* Returns whether the instance has completed. A server's exit counts only if its record is already marked as completed. */
bool sched_instance_has_completed(const struct sched_state *state, const struct sched_instance *instance);

#endif
