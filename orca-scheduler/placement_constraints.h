/* Collects the input of place_instance() for one revision of a service: which nodes hold its volumes, which run services that it must avoid, how many
 * of its own instances each node has. Also checks the service's dependencies. Threads: none. */
#ifndef ORCA_SCHEDULER_PLACEMENT_CONSTRAINTS_H
#define ORCA_SCHEDULER_PLACEMENT_CONSTRAINTS_H

#include "orca-scheduler/dependencies.h"
#include "orca-scheduler/sched_state.h"

struct placement_constraints {
  struct place_request request;
  uint32_t *own;
  uint8_t *members;
  const char **avoid;
  bool *has_volumes;
  bool *at_anchor, *has_services;
  bool has_database; /* database_constrain() found a shared data directory, so the constraints are valid for only one instance */
  char volume[PLACE_TEXT], anchor[PLACE_TEXT];
};

/* Valid until the state changes by anything but placement_constraints_add_instance(). */
void placement_constraints_init(struct placement_constraints *constraints, const struct sched_state *state, const struct sched_service *service,
                                const struct sched_revision *revision);
void placement_constraints_add_instance(struct placement_constraints *constraints, const struct sched_state *state,
                                        const struct sched_service *service, const struct sched_revision *revision,
                                        const struct place_node *node); /* counts a new instance of the revision on `node` */
void placement_constraints_fini(struct placement_constraints *constraints);

/* Returns false while the revision waits for its image, a volume, or what dependencies.h says. */
bool sched_dependencies_ready(const struct sched_state *state, const struct sched_service *service, const struct sched_revision *revision,
                              struct dependency_wait *ret);

#endif
