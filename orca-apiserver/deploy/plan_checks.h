/* Validates the specs of a deploy before it is planned. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_PLAN_CHECKS_H
#define ORCA_APISERVER_PLAN_CHECKS_H

#include "orca-apiserver/deploy/deploy_plan.h"
#include "orca-apiserver/deploy/scope.h"

/* Checks the caller's permissions. After a fault, skip plan_check_set(), whose messages could reveal other projects. */
void plan_check_scope(const struct scope *scope, const struct api_plan_options *o, struct spec_faults *faults);
/* Checks the set against the policy, and against the `others` deployed specs in `staying`. */
void plan_check_set(struct scope *scope, Model__ServiceSpec *const *staying, size_t others, const struct api_plan_options *o,
                    struct spec_faults *faults);
/* Adds a fault if one of the specs that stay inherits from the pruned service. */
void plan_check_pruned_parent(const Model__Service *pruned, Model__ServiceSpec *const *staying, size_t count, struct spec_faults *faults);
/* Checks the finished plan: see checks/database_conflicts.h. */
void plan_check_databases(const struct api_cache *cache, const struct api_plan *plan, struct spec_faults *faults);

#endif
