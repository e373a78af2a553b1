/* Asks a registry for the tags of an image. Threads: none. */
#ifndef ORCA_GIT_REGISTRY_TAGS_H
#define ORCA_GIT_REGISTRY_TAGS_H

#include <jansson.h>

/* main.c lists the keys of the request and of the answer. */
json_t *registry_tags_read(const json_t *request);

#endif
