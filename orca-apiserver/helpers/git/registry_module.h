/* Fetches a WebAssembly module from a registry. Threads: none. */
#ifndef ORCA_GIT_REGISTRY_MODULE_H
#define ORCA_GIT_REGISTRY_MODULE_H

#include <jansson.h>

#include "common/buf.h"
#include "common/err.h"

/* Appends the module. image: "registry.example.com/name:tag"; login: has "username" and "password", or is NULL. */
int registry_module_get(const char *image, const json_t *login, struct buf *to, struct err *err);
/* main.c lists the keys of the request and of the answer. */
json_t *registry_module_read(const json_t *request);

#endif
