/* WASI preview 1 for calls that have no files: arguments, environment, clocks, random numbers, and stdin, stdout and stderr in memory.
 *
 * wasmtime's own implementation hands each write to another thread, which takes ten times as long as a whole call here. It is used where a module
 * has folders; even then sleep, exit, clocks and environment are these, so that a sleeping call ends at its timeout too. */
#ifndef ORCA_WASM_WASI_H
#define ORCA_WASM_WASI_H

#include "common/err.h"
#include "orca-agent/helpers/wasm/module.h"
#include "orca-agent/helpers/wasm/wasmtime_api.h"

/* What the functions know of a call: the data of its store. */
struct wasi_state {
  struct wasm_call *call;
  const char *const *argv;
  size_t argc;
  size_t read;         /* bytes of the input */
  int64_t deadline_ns; /* monotonic: no sleep is longer */
  bool exited, late;   /* by proc_exit; a sleep has reached the deadline */
  struct host *host;   /* of a component's call: see component_host.h */
};

/* files: file functions are defined already, and stay. */
int wasi_define(wasmtime_linker_t *linker, bool files, struct err *err);

ptrdiff_t wasi_write_output(void *call, const unsigned char *bytes, size_t len);
ptrdiff_t wasi_write_log(void *call, const unsigned char *bytes, size_t len);

#endif
