/* Keys of service.toml: [service.wasm]. */
#include "common/spec/keys/service_key.h"

static const struct spec_key wasm_keys[] = {
    {KEY("memory", REACH_NOTHING), .kind = SPEC_SIZE, .min = 64 << 10, .max = INT64_C(4) << 30, .otherwise = "\"16Mi\"",
     .help = "Memory limit per instance. Allocations beyond it fail. For components, the default is 64Mi."},
    {KEY("fuel", REACH_NOTHING), .kind = SPEC_INTEGER, .min = 1, .max = INT64_MAX, .otherwise = "(no limit)",
     .help = "Approximate instruction limit per request. Metering slows the module slightly."},
    {KEY("timeout", REACH_NOTHING), .kind = SPEC_DURATION, .field = "timeout_ms", .min = 1, .max = 3600 * 1000, .otherwise = "\"10s\"",
     .help = "Timeout per request. When it expires, the module is stopped and the client receives 504."},
};
const struct spec_table spec_wasm_table = {"[service.wasm]", "Resource limits for a WebAssembly module.", &model__wasm_rules__descriptor,
                                           KEYS(wasm_keys)};
