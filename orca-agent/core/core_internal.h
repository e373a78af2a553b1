/* Shared by the files of core/; private to them. */
#ifndef ORCA_AGENT_CORE_CORE_INTERNAL_H
#define ORCA_AGENT_CORE_CORE_INTERNAL_H

#include "common/loop.h"
#include "orca-agent/core/core.h"

#define AGENT_LOST_RETRY NS_PER_SEC /* delay before checking whether an unanswered operation took place */
/* An instance becomes unready when Docker has reported its container as paused this many times in a row. One report is not enough: the response
 * may be stale, and show a pause for a volume copy that has since ended. */
#define AGENT_PAUSE_REPORTS 2u

struct agent_step {
  struct agent_core *core;
  struct agent_now now;
  struct agent_actions *out;
};

/* A zeroed action at the end of the list; NULL when there are too many (noted in the list). */
struct agent_action *agent_add_action(struct agent_step *s, enum agent_action_kind kind);
void agent_add_event(struct agent_step *s, const struct agent_instance *i, const char *kind, const char *severity, const char *fmt, ...)
    __attribute__((format(printf, 5, 6)));
void agent_copy(char *to, size_t size, const char *from); /* truncates */

/* core_instance.c */
/* Checks the image and the spec, which must be there, as the API does: the agent does not trust the masters or the store. */
int agent_assignment_check(const struct agent_core *core, const Node__Assignment *a, struct err *err);
struct agent_instance *agent_instance_add(struct agent_step *s, const char *project, const char *service, uint64_t number, const char *sidecar);
void agent_instance_free(struct agent_instance *i);
bool agent_instance_can_be_freed(const struct agent_instance *i);
void agent_instance_reconcile(struct agent_step *s, struct agent_instance *i);
void agent_stop_sandboxes(struct agent_step *s, const char *cause);
void agent_instance_op_end(struct agent_step *s, struct agent_instance *i); /* nothing is in flight any more */
void agent_slots_run(struct agent_step *s);
bool agent_instance_is_of_assigned(
    const struct agent_instance *i); /* whether its container was created for the current assignment, which must exist */
bool agent_instance_mismatch(const struct agent_instance *i);

void agent_instance_stop(struct agent_step *s, struct agent_instance *i);   /* its running container; kills it when that hangs */
void agent_instance_remove(struct agent_step *s, struct agent_instance *i); /* its ended container, once its last log lines are read */

/* core_sidecar.c */
void agent_sidecars_assign(struct agent_step *s, struct agent_instance *i); /* as the spec of their instance says */
void agent_sidecars_unassign(struct agent_core *core, const struct agent_instance *i);
bool agent_sidecars_exist(const struct agent_core *core, const struct agent_instance *i); /* a container of one may still be there */
/* Returns whether the rules of core_instance.c hold for it now; else it waits, or this has begun an action. */
bool agent_sidecar_may_act(struct agent_step *s, struct agent_instance *sidecar);
/* Returns whether all have been ready since the instance's container started. A later crash of one changes nothing. why: the first that has not. */
bool agent_sidecars_complete(const struct agent_core *core, struct agent_instance *i, char why[160]);
/* After a change of an instance, or of one of its sidecars: what follows for the others. */
void agent_sidecars_follow(struct agent_step *s, struct agent_instance *changed);

/* core_volumes.c. The functions that return whether it waits set its phase then. */
bool agent_instance_waits_for_volume(struct agent_step *s, struct agent_instance *i, bool may_fill);
bool agent_instance_waits_for_predecessor(struct agent_step *s, struct agent_instance *i);
bool agent_instance_waits_for_data_directory(struct agent_step *s, struct agent_instance *i);
bool agent_instance_waits_for_masters(struct agent_step *s, struct agent_instance *i);
bool agent_instance_has_other_copies(const struct agent_core *core, const struct agent_instance *i); /* its container, than those that count */
/* Returns whether the container of an assigned instance was created before the masters adopted its predecessor's image volume. */
bool agent_instance_lacks_image_volume(const struct agent_instance *i);

/* core_assigned.c */
void agent_instance_assign(struct agent_step *s, struct agent_instance *i, const Node__Assignment *assigned);
void agent_instance_unassign(struct agent_instance *i);

/* core_facts.c */
void agent_instance_docker_down(struct agent_step *s, struct agent_instance *i);
void agent_instance_listed(struct agent_step *s, struct agent_instance *i,
                           const struct agent_container *found); /* found NULL: the list does not contain it */
void agent_instance_done(struct agent_step *s, struct agent_instance *i, const struct agent_event *ev);
void agent_instance_container_event(struct agent_step *s, struct agent_instance *i, const struct agent_event *ev);
void agent_instance_log_tail(struct agent_step *s, struct agent_instance *i, const struct agent_event *ev);
void agent_instance_verdict(struct agent_step *s, struct agent_instance *i, const struct agent_event *ev);
/* roles.c. The second brings roles and checks of all instances up to date: call it at the end of each step. */
void agent_named_verdict(struct agent_step *s, const struct agent_event *ev);
void agent_named_refresh(struct agent_step *s);

/* core_phase.c */
void agent_instance_refresh_ready(struct agent_step *s, struct agent_instance *i);
void agent_instance_set_phase(struct agent_step *s, struct agent_instance *i, Model__Phase phase, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));
void agent_instance_set_running(struct agent_step *s, struct agent_instance *i);
void agent_instance_fail(struct agent_step *s, struct agent_instance *i, const char *what, const char *why);

/* core_image.c */
struct agent_image *agent_image_for(struct agent_step *s, const struct agent_instance *i);
void agent_image_reconcile(struct agent_step *s, struct agent_image *image);
void agent_image_mark_missing(struct agent_image *image);
void agent_image_event(struct agent_step *s, const struct agent_event *ev);
void agent_image_docker_down(struct agent_image *image);
bool agent_image_is_of(const struct agent_image *image, const struct agent_instance *i);
bool agent_image_wanted(const struct agent_core *core, const struct agent_image *image);
void agent_image_free(struct agent_image *image);
void agent_prefetch_start(struct agent_step *s, const struct agent_event *ev);
void agent_prefetches_finish(struct agent_step *s); /* reports and frees those that have ended */

/* core_network.c */
struct agent_network *agent_network_for(struct agent_step *s, const char *name, const char *project);
void agent_network_reconcile(struct agent_step *s, struct agent_network *network);
/* Creates the network of this name, and the instance's further ones. Returns one that has failed, else one that is not ready, else any. */
const struct agent_network *agent_networks_prepare(struct agent_step *s, const struct agent_instance *i, const char *name);
void agent_networks_listed(struct agent_step *s, const struct agent_event *ev);
void agent_network_event(struct agent_step *s, const struct agent_event *ev);
/* Sets fixed_address for the instance's next container on this network. */
void agent_network_fix_address(const struct agent_core *core, struct agent_instance *i, const char *name);
void agent_networks_remove_unused(struct agent_step *s);
/* Returns whether the container's network has a subnet that this node does not route and guard (any more): it must not start there. */
bool agent_network_is_unguarded(const struct agent_core *core, const char *name);

#endif
