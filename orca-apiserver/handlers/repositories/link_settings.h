/* Reads and authorizes the settings of an application repository in a request. Threads: the loop's. */
#ifndef ORCA_APISERVER_HANDLERS_REPOSITORIES_LINK_SETTINGS_H
#define ORCA_APISERVER_HANDLERS_REPOSITORIES_LINK_SETTINGS_H

#include "orca-apiserver/rest/api.h"

/* Checks that the path's {name} is a project that the token may use, and no preview. It need not exist yet. False: the request was answered. */
bool link_settings_check_project(struct api_request *request);

/* Returns a record with the project and the body's settings, which the caller frees. The caller needs the same permissions as for a service that is
 * built from the repository. NULL: the request was answered. */
Model__RepositoryLink *link_settings_read(struct api_request *request);

#endif
