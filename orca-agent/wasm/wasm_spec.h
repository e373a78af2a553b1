/* Turns the assigned spec of a WebAssembly service into that of the container in which orca-wasm runs it: from there on the agent knows only
 * containers. Threads: pure functions. */
#ifndef ORCA_AGENT_WASM_WASM_SPEC_H
#define ORCA_AGENT_WASM_WASM_SPEC_H

#include "common/err.h"
#include "proto/node.pb-c.h"

/* Changes the assignment if its service has runtime = "wasm". image: what the node runs modules in. A spec that the API would refuse stays as it is:
 * the check of containers says what is wrong. */
void wasm_spec_expand(Node__Assignment *assigned, const char *image);

#endif
