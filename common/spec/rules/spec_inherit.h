/* `inherit`: a service or job, the child, gets the image, environment and secret files of a service, its parent.
 *
 * A file has the declared spec. A revision stores the resolved spec, which also has the inherited values, so agents need not know the parent.
 * `inherited` says which values those are. Threads: pure functions. */
#ifndef ORCA_COMMON_SPEC_RULES_SPEC_INHERIT_H
#define ORCA_COMMON_SPEC_RULES_SPEC_INHERIT_H

#include <stdbool.h>

#include "proto/model.pb-c.h"

/* Accepts NULL. */
static inline bool spec_inherits(const Model__ServiceSpec *spec) {
  return spec && spec->inherit && *spec->inherit;
}

/* Returns why no spec can inherit from this one, as in "web is a job", or NULL. */
const char *spec_parent_problem(const Model__ServiceSpec *parent);

/* Returns the resolved spec of a declared or resolved child. The caller frees it. */
Model__ServiceSpec *spec_resolve_inherit(const Model__ServiceSpec *child, const Model__Revision *parent);
/* Returns whether the child was resolved with the values that this revision passes on. Both may be NULL. */
bool spec_follows(const Model__ServiceSpec *child, const Model__Revision *parent);

/* These accept any spec, and borrow from it. spec_service_to_json() and spec_service_to_toml() print the declared form of a resolved spec, and all
 * values of spec_with_inherited(). */
Model__ServiceSpec spec_declared(const Model__ServiceSpec *spec);
Model__ServiceSpec spec_with_inherited(const Model__ServiceSpec *spec);
/* Returns a copy that has the inherited values as its own, and no parent. The caller frees it. */
Model__ServiceSpec *spec_flattened(const Model__ServiceSpec *stored);

#endif
