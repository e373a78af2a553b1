/* Checks of the private network that connects the containers of all nodes. Threads: pure. */
#ifndef ORCA_APISERVER_DOCTOR_NETWORK_H
#define ORCA_APISERVER_DOCTOR_NETWORK_H

#include "common/doctor/doctor.h"
#include "orca-apiserver/state/cache.h"

/* Reports services that take the port of the node's resolver, and services with addresses of an earlier range. */
void doctor_network_check(struct doctor_report *report, const struct api_cache *cache);

#endif
