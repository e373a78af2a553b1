/* What the routes below /certificates share. */
#ifndef ORCA_APISERVER_API_CERTIFICATES_H
#define ORCA_APISERVER_API_CERTIFICATES_H

#include "common/spec/spec.h"
#include "orca-apiserver/rest/request.h"

/* The domain {name} as it is stored. false: the token sees no such domain, and the request has been answered. */
bool api_find_domain(struct api_request *request, char name[SPEC_DOMAIN_MAX]);

#endif
