/* Keys of service.toml: [service.wasm]. */
#include "common/spec/keys/service_key.h"

static const struct spec_key wasm_keys[] = {
    {KEY("memory", REACH_NOTHING), .kind = SPEC_SIZE, .min = 64 << 10, .max = INT64_C(4) << 30, .otherwise = "\"16Mi\"",
     .help = "That one instance may use. Beyond it, the module gets no more memory. The default of a component is 64Mi."},
    {KEY("fuel", REACH_NOTHING), .kind = SPEC_INTEGER, .min = 1, .max = INT64_MAX, .otherwise = "(no limit)",
     .help = "For each request: how many instructions it may run, about. It makes modules a little slower."},
    {KEY("timeout", REACH_NOTHING), .kind = SPEC_DURATION, .field = "timeout_ms", .min = 1, .max = 3600 * 1000, .otherwise = "\"10s\"",
     .help = "For each request. Then it is ended, and the client gets 504."},
};
const struct spec_table spec_wasm_table = {"[service.wasm]", "Limits of a WebAssembly module.", &model__wasm_rules__descriptor, KEYS(wasm_keys)};
