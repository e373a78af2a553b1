/* Advances the engine's epoch while calls run, which ends those that have reached their timeout. Sleeps when there are none.
 * Threads: ticker_begin() and ticker_end() from any; the rest by one owner. */
#ifndef ORCA_WASM_TICKER_H
#define ORCA_WASM_TICKER_H

#include <stdint.h>

#include "common/err.h"
#include "orca-agent/helpers/wasm/wasmtime_api.h"

struct ticker;
struct ticker *ticker_new(const wasm_engine_t *engine, struct err *err);
void ticker_free(struct ticker *t);
/* A call begins. Returns how many epochs ahead its deadline is. */
uint64_t ticker_begin(struct ticker *t, uint64_t timeout_ms);
void ticker_end(struct ticker *t);

#endif
