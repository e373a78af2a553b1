/* Finds credentials of the cluster that are secrets for all projects. Threads: a pure function of the cache. */
#ifndef ORCA_APISERVER_DOCTOR_SECRETS_H
#define ORCA_APISERVER_DOCTOR_SECRETS_H

#include "common/doctor/doctor.h"
#include "orca-apiserver/state/cache.h"

void doctor_secrets_check(struct doctor_report *report, const struct api_cache *cache);

#endif
