/* Tokens in requests and responses. Threads: the loop's. */
#ifndef ORCA_APISERVER_TOKEN_JSON_H
#define ORCA_APISERVER_TOKEN_JSON_H

#include "orca-apiserver/rest/request.h"

void token_json(struct api_request *request, const Model__Token *token, const char *key, struct api_json *json);
/* Replaces the projects of a token that owns its fields. */
void token_read_projects(const json_t *value, Model__Token *token, struct spec_faults *faults);

#endif
