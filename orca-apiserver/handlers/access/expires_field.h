/* The field "expires" in the requests for tokens and registry credentials. Threads: the loop's. */
#ifndef ORCA_APISERVER_EXPIRES_FIELD_H
#define ORCA_APISERVER_EXPIRES_FIELD_H

#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/routes.h"

/* Reads a time or a duration from now, or adds a fault. JSON's null leaves *ret_ms unchanged. */
void api_read_expires(const struct api_request *r, const json_t *value, struct spec_faults *faults, int64_t *ret_ms);

#endif
