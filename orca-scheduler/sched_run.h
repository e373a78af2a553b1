/* One RUN of the core and the writes that it collects. Services and jobs create, place and end their instances through it. */
#ifndef ORCA_SCHEDULER_SCHED_RUN_H
#define ORCA_SCHEDULER_SCHED_RUN_H

#include "common/spec/ids.h"
#include "orca-scheduler/sched_state.h"

#define SCHED_MAX_ACTIONS 512u  /* writes of one step */
#define SCHED_MAX_HISTORY 5000u /* events that are kept */

enum sched_action_kind { SCHED_ACTION_PUT, SCHED_ACTION_DELETE };

struct sched_action {
  enum sched_action_kind kind;
  char key[KEY_MAX];
  uint8_t *value; /* PUT; owned */
  size_t len;
};

struct sched_actions {
  struct sched_action *list;
  size_t count, size;
  char (*unchanged)[KEY_MAX]; /* the transaction must fail if one of these keys has changed since the core's last event */
  size_t unchanged_count, unchanged_size;
  int64_t next_ms; /* send RUN at this time at the latest; ROLLOUT_NEVER */
  bool more;
};
void sched_actions_fini(struct sched_actions *actions);
void sched_actions_clear(struct sched_actions *actions);

struct run {
  struct sched_state *state;
  struct sched_actions *actions;
  int64_t now;
  int64_t wall; /* the wall clock, used only for schedules */
};

bool run_is_full(const struct run *run);
/* Put the record PREFIX PROJECT/NAME or PREFIX PROJECT/NAME/NUMBER; a NULL message deletes it. */
void run_write(struct run *run, const char *prefix, const struct sched_service *service, const void *message);
void run_write_numbered(struct run *run, const char *prefix, const struct sched_service *service, uint64_t number, const void *message);
void run_set_text(char **field, const char *text);
/* Adds an event to the history. number: the instance, 0 for an event of the whole service. */
void run_record_event(struct run *run, const struct sched_service *service, uint64_t number, const char *severity, const char *kind, const char *fmt,
                      ...) __attribute__((format(printf, 6, 7)));
/* Creates the instance in the state only; run_place_pending() stores it. */
struct sched_instance *run_create_instance(struct run *run, struct sched_service *service, uint64_t number, uint64_t revision, uint64_t generation);
/* Places each instance of the service, or of the job of its name, that has no node. Instances numbered fresh_from and above are new and stored in any
 * case. Returns whether one has got a node. */
bool run_place_pending(struct run *run, struct sched_service *service, bool jobs, uint64_t fresh_from);
void run_end_instance(struct run *run, struct sched_instance *instance, Model__Desired desired, const char *why); /* DRAIN or STOP */
/* Stores that it has completed. leaves_node: its container is removed, and nothing but the record stays. */
void run_complete_instance(struct run *run, struct sched_instance *instance, bool leaves_node);
void run_delete_instance(struct run *run, struct sched_instance *instance); /* may free it */
/* Stores the record, and replaces an earlier write of it: a transaction must not change a key twice. */
void run_rewrite_instance(struct run *run, const struct sched_instance *instance);

#endif
