/* What the routes of pushed images share. Threads: the loop's. */
#ifndef ORCA_APISERVER_IMAGE_REQUEST_H
#define ORCA_APISERVER_IMAGE_REQUEST_H

#include "common/bus/bus.h"
#include "common/image_config.h"
#include "orca-apiserver/rest/api.h"

/* These return false or NULL when they have answered the request. */
bool image_request_project(struct api_request *request, char project[64]); /* ?project=, which is required */
/* Checks `name` and `config` of the body. */
bool image_request_body(struct api_request *request, const char *project, struct image_config *ret);
struct bus_conn *image_request_agent(struct api_request *request, const char *project); /* of ?node= */

/* Answers the request with what a node has said. */
void image_request_fail(struct api_request *request, const char *node, const struct err *why);

#endif
