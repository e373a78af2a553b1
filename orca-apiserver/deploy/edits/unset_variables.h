/* Reports the deployed values that change where a Compose file uses an unset variable, as in a checkout without .env. Threads: pure function. */
#ifndef ORCA_APISERVER_DEPLOY_EDITS_UNSET_VARIABLES_H
#define ORCA_APISERVER_DEPLOY_EDITS_UNSET_VARIABLES_H

#include "common/spec/spec.h"
#include "orca-apiserver/deploy/origins/field_origins.h"

/* Appends messages that continue "this deploy ". They omit the deployed values, which an earlier release may not have recognized as secrets. */
void unset_variables_report(const struct spec_set *set, const Model__ServiceSpec *spec, const struct field_change *change, json_t *messages);

#endif
