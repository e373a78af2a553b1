/* A compiled module or component. Each call runs a new instance of it, with the limits of [service.wasm], and ends with the instance.
 *
 * The interface of modules is WASI preview 1 (`wasi_snapshot_preview1`) and its command convention: `_start` runs from the beginning, with arguments,
 * environment, stdin, stdout and stderr. That of components: see component.h. Threads: wasm_module_call() from any, also at the same time; the rest
 * by one owner. */
#ifndef ORCA_WASM_MODULE_H
#define ORCA_WASM_MODULE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/buf.h"
#include "common/err.h"

#define WASM_OUTPUT_MAX ((size_t)64 << 20) /* bytes that one call may write to stdout */
#define WASM_LOG_MAX ((size_t)64 << 10)    /* bytes of stderr that are kept of one call */

struct wasm_options {
  uint64_t memory;            /* bytes that the linear memory of an instance may grow to */
  uint64_t fuel;              /* for each call; 0: no limit */
  uint64_t timeout_ms;        /* for each call */
  uint32_t concurrency;       /* calls at the same time; more wait */
  const char *cache;          /* the folder for compiled code, see code_cache.h; borrowed; may be NULL */
  const char *const *args;    /* argv[1…], ends with NULL; borrowed */
  const char *const *folders; /* folders that the module sees under the same names, ends with NULL; borrowed */
};

struct cgi_request;
struct wasm_module;
/* Compiles it. ERR_UNPROCESSABLE: it is damaged, needs another interface or more than the limits, which the message says. */
struct wasm_module *wasm_module_new(const uint8_t *binary, size_t len, const struct wasm_options *options, struct err *err);
void wasm_module_free(struct wasm_module *m);

enum wasm_outcome {
  WASM_OK,          /* it returned, or exited with code 0 */
  WASM_EXITED,      /* with another code */
  WASM_TRAPPED,     /* ended by an error: `why` */
  WASM_TIMEOUT,     /* ended after timeout_ms */
  WASM_OUT_OF_FUEL, /* ended after `fuel` */
};

struct wasm_call {
  const char *const *names, *const *values; /* the environment, UTF-8 */
  size_t env_count;
  const uint8_t *input; /* stdin */
  size_t input_len;
  const struct cgi_request *request; /* for components that handle HTTP; NULL while one is tried */
  /* set by the call; the caller initialises both buffers and frees them */
  struct buf output, log;
  enum wasm_outcome outcome;
  int exit_code;
  bool output_too_large;
  char why[256]; /* "" unless the outcome needs it */
};
void wasm_module_call(struct wasm_module *m, struct wasm_call *call);

#endif
