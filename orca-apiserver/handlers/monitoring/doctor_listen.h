/* Checks that a node has each address of [api] listen. Threads: reads the addresses of this machine; otherwise pure. */
#ifndef ORCA_APISERVER_DOCTOR_LISTEN_H
#define ORCA_APISERVER_DOCTOR_LISTEN_H

#include "common/doctor/doctor.h"
#include "orca-apiserver/state/cache.h"

/* Reports addresses that belong neither to this machine nor to a node, except 0.0.0.0 and ::. is_here: whether this machine has the address. */
void doctor_listen_check(struct doctor_report *report, const struct api_cache *cache, bool (*is_here)(const char *host));
bool doctor_listen_is_here(const char *host);

#endif
