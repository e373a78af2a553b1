/* Decrypts a secrets.enc.toml with orca-git. A file belongs to the project for whose key it is encrypted. A file for the cluster's key may be any
 * project's, so only a token for all projects can have it decrypted. Threads: the loop's. */
#ifndef ORCA_APISERVER_ENCRYPTED_FILE_H
#define ORCA_APISERVER_ENCRYPTED_FILE_H

#include "orca-apiserver/rest/api.h"

/* Receives either {NAME: VALUE}, which is borrowed, or an error. */
typedef void encrypted_file_fn(struct api_request *request, void *arg, json_t *values, struct err *err);

/* Calls `done` once, possibly before returning. The request's token must have access to the project. */
void encrypted_file_decrypt(struct api_request *request, const char *project, const char *text, encrypted_file_fn *done, void *arg);
/* Whether deploying a file with this value sets the secret. A value from before a rotation does not. */
bool encrypted_file_changes(const struct api *api, const char *project, const char *name, const json_t *value);

#endif
