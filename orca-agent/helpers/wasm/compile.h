/* Compiles a module in a child process: the compiler leaves megabytes behind, and a module that is made to exhaust it takes only that process along.
 * Threads: the caller has no others yet. */
#ifndef ORCA_WASM_COMPILE_H
#define ORCA_WASM_COMPILE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/err.h"
#include "orca-agent/helpers/wasm/wasmtime_api.h"

struct wasm_options;
typedef wasm_engine_t *compile_engine_fn(const struct wasm_options *options);
/* One of both: a compiled module, or a component. */
struct compiled {
  wasmtime_module_t *module;
  wasmtime_component_t *component;
};
/* For the engine of the parent: both are made by `engine` with the same options. Uses the options' cache. */
int compile(const uint8_t *binary, size_t len, compile_engine_fn *engine, const struct wasm_options *options, const wasm_engine_t *parent,
            struct compiled *ret, struct err *err);

/* The binary is a component, not a module. */
bool is_component(const uint8_t *binary, size_t len);

/* Consumes `error` and sets err to "what: CAUSE". Returns -1. */
int compile_error(wasmtime_error_t *error, const char *what, struct err *err);

#endif
