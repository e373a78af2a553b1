/* The log of requests, on stderr: what the module wrote to its own, then one line with the outcome. It is written some milliseconds later, together
 * with that of other requests: who reads it pays for each write. Threads: any. */
#ifndef ORCA_WASM_REQUEST_LOG_H
#define ORCA_WASM_REQUEST_LOG_H

#include <stdint.h>

#include "orca-agent/helpers/wasm/module.h"

struct request_entry {
  const char *method, *target;
  int status;
  int64_t us;      /* that the call took */
  const char *why; /* "": it did not fail */
};
void request_log(const struct request_entry *entry, const struct wasm_call *call);
void request_log_flush(void); /* called at each tick, and at the end */

/* Why a call has failed, with what to do where that is known. */
void wasm_outcome_explain(const struct wasm_call *call, char *out, size_t size);

#endif
