/* The image in which orca runs modules: this program, wasmtime, and the libraries that both use, as they are on this machine.
 * Threads: one; it blocks. */
#ifndef ORCA_WASM_IMAGE_H
#define ORCA_WASM_IMAGE_H

#include "common/err.h"

/* Gives the image to the Docker Engine behind a unix socket, as "REPOSITORY:TAG". */
int image_import(const char *docker_socket, const char *name, struct err *err);

#endif
