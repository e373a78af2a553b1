/* Places instances where their host paths exist, and the readers of a path beside their project's writer.
 *
 * It applies to the paths that the last deploy looked up (Service.host_paths). A volume, [service.placement] or an anchor takes precedence, and the
 * deploy reports the path that is then created. Running instances are not moved. Threads: none. */
#ifndef ORCA_SCHEDULER_PATH_PLACEMENT_H
#define ORCA_SCHEDULER_PATH_PLACEMENT_H

#include "orca-scheduler/sched_state.h"

/* Narrows `allowed`, a result of volumes_allow_nodes(). Takes it, and returns the result in the same form. */
bool *paths_narrow_nodes(const struct sched_state *state, const struct sched_service *service, const Model__ServiceSpec *spec, bool *allowed,
                         char why[PLACE_TEXT]);
/* Returns a node that has the spec's host paths if some other node lacks them, or NULL. */
const char *paths_required_node(const struct sched_state *state, const struct sched_service *service, const Model__ServiceSpec *spec);

#endif
