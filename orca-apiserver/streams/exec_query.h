/* Parses the query of GET …/exec and finds its instance. Threads: pure functions. */
#ifndef ORCA_APISERVER_EXEC_QUERY_H
#define ORCA_APISERVER_EXEC_QUERY_H

#include "orca-apiserver/rest/request.h"
#include "proto/node.pb-c.h"

/* Returns a StartExec without instance and session; the caller frees it (node__start_exec__free_unpacked). NULL: *err. */
Node__StartExec *exec_query_parse(const struct api_request *request, struct err *err);
/* The same for GET …/port-forward (?port=) and …/files (?path=, ?write=). */
#define EXEC_PATH_MAX 4096u
Node__StartExec *exec_query_port(const struct api_request *request, struct err *err);
Node__StartExec *exec_query_files(const struct api_request *request, struct err *err);

/* The instance of ?instance= (its number, or PROJECT/NAME.NUMBER), else the ready one with the lowest number, else the running one with the lowest.
 * It is assigned to a node. */
const Model__Instance *exec_query_instance(const struct api_cache *cache, const char *project, const char *service, const char *wanted,
                                           struct err *err);
/* The instance of ?role=: of those that have it, the one with the lowest number. */
const Model__Instance *exec_query_holder(const struct api_cache *cache, const char *project, const char *service, const char *role, struct err *err);

#endif
