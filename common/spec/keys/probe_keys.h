/* The rows that all probes share: readiness, startup and liveness, roles and checks. They are in three parts, to keep the order in which keys are
 * printed. */
#ifndef ORCA_COMMON_SPEC_KEYS_PROBE_KEYS_H
#define ORCA_COMMON_SPEC_KEYS_PROBE_KEYS_H

#include "common/spec/keys/service_key.h"

/* clang-format off */
#define PROBE_TARGET_KEYS \
    {KEY("path", REACH_NOTHING), .kind = SPEC_STRING, .check = spec_check_http_path, .help = "Path for an HTTP GET probe. Status 200 to 399 passes."}, \
    {KEY("tcp", REACH_NOTHING), .kind = SPEC_BOOL, .help = "Use a TCP probe, which passes if the connection succeeds."}, \
    {KEY("exec", REACH_SECRETS_IN_TEXT), .kind = SPEC_STRINGS, .flags = SPEC_SECRETS, \
     .help = "Command to run in the container. Exit code 0 passes. Supports `${secrets.X}` references."}, \
    {KEY("grpc", REACH_NOTHING), .kind = SPEC_STRING, .check = spec_check_grpc_service, \
     .help = "Service name for a gRPC health check. `SERVING` passes. Use `\"\"` to check the whole server."}, \
    {KEY("port", REACH_NOTHING), .kind = SPEC_INTEGER, .min = 1, .max = 65535, .otherwise = "(the service's port)", .help = "Port to probe."}

#define PROBE_FAILURE_KEYS \
    {KEY("interval_secs", REACH_NOTHING), .preferred = "interval", .unit_ms = SPEC_SECOND_MS, \
     .kind = SPEC_INTEGER, .min = 1, .max = 86400, .otherwise = "10", .help = "Time between probes."}, \
    {KEY("timeout_secs", REACH_NOTHING), .preferred = "timeout", .unit_ms = SPEC_SECOND_MS, \
     .kind = SPEC_INTEGER, .min = 1, .max = 3600, .otherwise = "3", .help = "Time after which a probe fails."}, \
    {KEY("failure_threshold", REACH_NOTHING), .kind = SPEC_INTEGER, .min = 1, .max = 1000, .otherwise = "3", \
     .help = "Consecutive failures before the probe is considered failing."}

#define PROBE_OTHER_KEYS \
    {KEY("success_threshold", REACH_NOTHING), .kind = SPEC_INTEGER, .min = 1, .max = 1000, .otherwise = "1", \
     .help = "Consecutive successes before the probe is considered passing."}, \
    {KEY("initial_delay_secs", REACH_NOTHING), .preferred = "initial_delay", .unit_ms = SPEC_SECOND_MS, \
     .kind = SPEC_INTEGER, .max = 86400, .otherwise = "0", \
     .help = "Delay between container start and the first probe."}, \
    {KEY("headers", REACH_NOTHING), .kind = SPEC_MAP, .check_name = spec_check_header_name, .check = spec_check_header_value, \
     .otherwise = "(Host: the service's first domain)", .help = "Request headers for an HTTP probe."}
/* clang-format on */

#endif
