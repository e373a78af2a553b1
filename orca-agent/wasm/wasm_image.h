/* The image in which this node runs WebAssembly modules. The program orca-wasm makes it, of itself, when Docker lacks it.
 * Threads: the loop's. */
#ifndef ORCA_AGENT_WASM_WASM_IMAGE_H
#define ORCA_AGENT_WASM_WASM_IMAGE_H

#include <jansson.h>
#include <stdbool.h>

#include "common/err.h"
#include "common/loop.h"

#define WASM_IMAGE_MAX 64

/* "orca-wasm:ID". The ID changes with the installed program, its libraries, and the authorities that the node trusts. */
void wasm_image_name(char out[WASM_IMAGE_MAX]);
bool wasm_image_is(const char *image);

/* Gives Docker the image, and calls `done` at once or within a minute. ERR_NOT_FOUND: the package orca-wasm is missing. */
typedef void wasm_image_done_fn(void *arg, enum err_code code, const char *why);
void wasm_image_import(struct loop *loop, const char *docker_socket, const char *image, wasm_image_done_fn *done, void *arg);

/* The sandbox of its containers, into HostConfig: no capabilities, no new privileges, nothing to write to but volumes. */
void wasm_image_sandbox(const char *image, json_t *host_config);

#endif
