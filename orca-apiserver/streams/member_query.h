/* ?member= of exec and logs. Threads: a pure function. */
#ifndef ORCA_APISERVER_MEMBER_QUERY_H
#define ORCA_APISERVER_MEMBER_QUERY_H

#include "orca-apiserver/rest/request.h"

/* *ret: a member of the service; 0: none is asked for. */
int member_query(const struct api_request *request, const char *project, const char *service, uint32_t *ret, struct err *err);

#endif
