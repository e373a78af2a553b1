/* A WebAssembly component: a program of `wasi:cli/command`, or a handler of `wasi:http/proxy`. It gets WASI 0.2 without files and sockets, and may
 * make HTTP requests.
 *
 * Threads: component_call() from any, also at the same time; the rest by one owner. */
#ifndef ORCA_WASM_COMPONENT_H
#define ORCA_WASM_COMPONENT_H

#include "common/err.h"
#include "orca-agent/helpers/wasm/wasi.h"
#include "orca-agent/helpers/wasm/wasmtime_api.h"

struct component;
/* Takes `compiled`, also when it fails. ERR_UNPROCESSABLE: it exports neither interface. */
struct component *component_new(const wasm_engine_t *engine, wasmtime_component_t *compiled, struct err *err);
void component_free(struct component *c);

/* A new instance in the store of `context`, whose data is `state`; it runs unless `only_try`. Returns what ended it, or NULL. A handler's answer is
 * written to the call's output as a CGI program would. */
wasmtime_error_t *component_call(const struct component *c, wasmtime_context_t *context, struct wasi_state *state, bool only_try);

#endif
