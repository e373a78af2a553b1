/* Writes a user as JSON, without credentials. Threads: the loop's. */
#ifndef ORCA_APISERVER_USER_JSON_H
#define ORCA_APISERVER_USER_JSON_H

#include "orca-apiserver/rest/request.h"

void user_json(const struct api_request *request, const Model__Token *user, const char *key, struct api_json *json);

#endif
