/* The rows that all probes share: readiness, startup and liveness, roles and checks. They are in three parts, to keep the order in which keys are
 * printed. */
#ifndef ORCA_COMMON_SPEC_KEYS_PROBE_KEYS_H
#define ORCA_COMMON_SPEC_KEYS_PROBE_KEYS_H

#include "common/spec/keys/service_key.h"

/* clang-format off */
#define PROBE_TARGET_KEYS \
    {KEY("path", REACH_NOTHING), .kind = SPEC_STRING, .check = spec_check_http_path, .help = "HTTP: a GET of this path; 200 to 399 passes."}, \
    {KEY("tcp", REACH_NOTHING), .kind = SPEC_BOOL, .help = "TCP: a connection that opens passes."}, \
    {KEY("exec", REACH_SECRETS_IN_TEXT), .kind = SPEC_STRINGS, .flags = SPEC_SECRETS, \
     .help = "A command in the container; exit code 0 passes. `${secrets.X}` is filled in."}, \
    {KEY("grpc", REACH_NOTHING), .kind = SPEC_STRING, .check = spec_check_grpc_service, \
     .help = "The gRPC health protocol: SERVING for this service's name passes; \"\" asks for the server as a whole."}, \
    {KEY("port", REACH_NOTHING), .kind = SPEC_INTEGER, .min = 1, .max = 65535, .otherwise = "(the service's port)", .help = "Where to."}

#define PROBE_FAILURE_KEYS \
    {KEY("interval_secs", REACH_NOTHING), .kind = SPEC_INTEGER, .min = 1, .max = 86400, .otherwise = "10", .help = "From one probe to the next."}, \
    {KEY("timeout_secs", REACH_NOTHING), .kind = SPEC_INTEGER, .min = 1, .max = 3600, .otherwise = "3", .help = "No answer by then is a failure."}, \
    {KEY("failure_threshold", REACH_NOTHING), .kind = SPEC_INTEGER, .min = 1, .max = 1000, .otherwise = "3", \
     .help = "Failures in a row that make the verdict."}

#define PROBE_OTHER_KEYS \
    {KEY("success_threshold", REACH_NOTHING), .kind = SPEC_INTEGER, .min = 1, .max = 1000, .otherwise = "1", \
     .help = "Successes in a row that make the verdict."}, \
    {KEY("initial_delay_secs", REACH_NOTHING), .kind = SPEC_INTEGER, .max = 86400, .otherwise = "0", \
     .help = "It is not asked before this much time has passed since the start."}, \
    {KEY("headers", REACH_NOTHING), .kind = SPEC_MAP, .check_name = spec_check_header_name, .check = spec_check_header_value, \
     .otherwise = "(Host: the service's first domain)", .help = "With `path`: sent with each request."}
/* clang-format on */

#endif
