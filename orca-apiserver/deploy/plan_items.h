/* Decides how a deploy changes one service or job, and fills in its item of the plan. Threads: pure functions. */
#ifndef ORCA_APISERVER_DEPLOY_PLAN_ITEMS_H
#define ORCA_APISERVER_DEPLOY_PLAN_ITEMS_H

#include "orca-apiserver/deploy/deploy_plan.h"

/* Returns whether the wanted cluster settings, which may be NULL, require new containers. */
bool plan_changes_network(const struct api_cache *cache, const Model__ServiceSpec *spec, const Model__ClusterSpec *wanted);

/* parent: the revision that the spec inherits from, or NULL. */
void plan_service_item(const struct api_cache *cache, const Model__ServiceSpec *spec, const Model__Revision *parent, const struct spec_set *set,
                       const struct api_plan_options *o, struct api_plan_item *item);

/* awaited: PROJECT/NAME of all that a `depends_on` names. */
void plan_job_item(const struct api_cache *cache, const struct spec_set *set, const Model__ServiceSpec *spec, const Model__Revision *parent,
                   const struct api_smap *awaited, const struct api_plan_options *o, struct api_plan_item *item);

#endif
