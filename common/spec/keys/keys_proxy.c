/* Keys of service.toml: [service.proxy]. */
#include "common/spec/keys/service_key.h"

static const struct spec_choice protocols[] = {{"http", MODEL__PROXY_PROTOCOL__PROXY_HTTP, false, false},
                                               {"https", MODEL__PROXY_PROTOCOL__PROXY_HTTPS, false, false},
                                               {"h2c", MODEL__PROXY_PROTOCOL__PROXY_H2C, false, false},
                                               {"grpc", MODEL__PROXY_PROTOCOL__PROXY_GRPC, false, false},
                                               END};

static const struct spec_choice request_logs[] = {{"keep", MODEL__REQUEST_LOG__REQUEST_LOG_KEEP, false, false},
                                                  {"forward", MODEL__REQUEST_LOG__REQUEST_LOG_FORWARD, false, false},
                                                  {"off", MODEL__REQUEST_LOG__REQUEST_LOG_OFF, false, false},
                                                  END};

static const struct spec_key rewrite_keys[] = {
    {KEY("from", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_REQUIRED, .check = spec_check_path_pattern,
     .help = "A path; a final `*` stands for any rest."},
    {KEY("to", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_REQUIRED, .check = spec_check_path_pattern,
     .help = "The path for the instance; its `*` is that rest."},
};
static const struct spec_table rewrite_table = {"[[service.proxy.rewrites]]",
                                                "Paths that the instances know by another name. The first that matches counts.",
                                                &model__path_rule__descriptor, KEYS(rewrite_keys), .finish = spec_finish_path_rule};

static const struct spec_key redirect_keys[] = {
    {KEY("from", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_REQUIRED, .check = spec_check_address_pattern,
     .help = "A path, or an address with one of the service's domains; a final `*` stands for any rest."},
    {KEY("to", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_REQUIRED, .check = spec_check_address_pattern,
     .help = "A path or an address; its `*` is that rest."},
    {KEY("status", REACH_NOTHING), .kind = SPEC_INTEGER, .min = 301, .max = 308, .otherwise = "302", .help = "301 or 308: browsers remember it."},
};
static const struct spec_table redirect_table = {"[[service.proxy.redirects]]", "Requests that are sent elsewhere. The first that matches counts.",
                                                 &model__path_rule__descriptor, KEYS(redirect_keys), .finish = spec_finish_path_rule};

static const struct spec_key queue_keys[] = {
    {KEY("size", REACH_NOTHING), .kind = SPEC_INTEGER, .min = 1, .max = 10000, .otherwise = "100", .help = "How many requests wait on each node."},
    {KEY("timeout", REACH_NOTHING), .kind = SPEC_DURATION, .field = "timeout_ms", .min = 100, .max = 300000, .otherwise = "\"5s\"",
     .help = "Then they get 503."},
};
static const struct spec_table queue_table = {"[service.proxy.queue]",
                                              "Requests that wait while all instances are busy, instead of slowing them down.",
                                              &model__proxy_queue__descriptor, KEYS(queue_keys)};

static const struct spec_key breaker_keys[] = {
    {KEY("errors_percent", REACH_NOTHING), .kind = SPEC_INTEGER, .min = 1, .max = 100, .otherwise = "50",
     .help = "Of the requests of the last ten seconds, at least 20."},
    {KEY("open", REACH_NOTHING), .kind = SPEC_DURATION, .field = "open_ms", .min = 1000, .max = 600000, .otherwise = "\"10s\"",
     .help = "For so long requests get 503 at once; then one tries again."},
};
static const struct spec_table breaker_table = {"[service.proxy.breaker]", "Gives a service that fails time to recover.",
                                                &model__proxy_breaker__descriptor, KEYS(breaker_keys)};

static const struct spec_key proxy_keys[] = {
    {KEY("sticky", REACH_NOTHING), .kind = SPEC_BOOL, .otherwise = "false",
     .help = "A client stays with its instance while that is ready, by a cookie."},
    {KEY("rate_limit", REACH_NOTHING), .kind = SPEC_STRING, .check = spec_check_rate,
     .help = "Requests for each client address on each node, like \"100/s\", \"5/m\" or \"1000/h\"; beyond it 429 with Retry-After."},
    {KEY("rate_burst", REACH_NOTHING), .kind = SPEC_INTEGER, .min = 1, .max = 1000000, .otherwise = "(twice the limit's number)",
     .help = "How many may come at once."},
    {KEY("max_body", REACH_NOTHING), .kind = SPEC_SIZE, .max = BYTES_MAX, .otherwise = "\"100Mi\"",
     .help = "Larger request bodies get 413. 0: no limit. gRPC calls have none unless it is written."},
    {KEY("buffer_requests", REACH_NOTHING), .kind = SPEC_BOOL, .otherwise = "false",
     .help = "An instance gets a request once its body is complete, always with Content-Length, as Django and PHP need it. Not for gRPC calls."},
    {KEY("max_header", REACH_NOTHING), .kind = SPEC_SIZE, .min = 1024, .max = 65536, .otherwise = "\"64Ki\"",
     .help = "Larger heads of requests get 431."},
    {KEY("timeout", REACH_NOTHING), .kind = SPEC_DURATION, .field = "timeout_ms", .min = 100, .max = 24 * 3600 * 1000, .otherwise = "\"60s\"",
     .help = "The instance must begin its answer within this time. gRPC calls have an hour unless it is written."},
    {KEY("restart_wait", REACH_NOTHING), .kind = SPEC_DURATION, .field = "restart_wait_ms", .max = 600000, .otherwise = "\"30s\"",
     .help = "While the only instance is replaced, a request waits so long for its successor; then 503. \"0s\": 503 at once."},
    {KEY("basic_auth", REACH_SECRETS_IN_TEXT), .kind = SPEC_STRING, .flags = SPEC_SECRETS, .check = spec_check_basic_auth,
     .help = "Users who may enter: lines of USER:HASH as `htpasswd -nB USER` prints them, best as a secret: \"${secrets.STAGING_AUTH}\"."},
    {KEY("allow", REACH_NOTHING), .kind = SPEC_STRINGS, .check = spec_check_cidr, .help = "Only clients of these networks; others get 403."},
    {KEY("headers", REACH_NOTHING), .kind = SPEC_MAP, .check = spec_check_header_value, .check_name = spec_check_answer_header,
     .help = "In every answer, instead of the instance's own. An empty value removes a header."},
    {KEY("security_headers", REACH_NOTHING), .kind = SPEC_BOOL, .otherwise = "false",
     .help =
         "Headers that protect browsers, where the instance sends none: no guessing of types, no framing by other sites, no full addresses to other "
         "sites, and HTTPS for a year."},
    {KEY("redirect_https", REACH_NOTHING), .kind = SPEC_BOOL, .otherwise = "(true, once there is a certificate)",
     .help = "Send http:// to https://."},
    {KEY("redirects", REACH_NOTHING), .kind = SPEC_TABLES, .table = &redirect_table, .help = "Requests that are sent elsewhere."},
    {KEY("rewrites", REACH_NOTHING), .kind = SPEC_TABLES, .table = &rewrite_table, .help = "Other paths for the instances."},
    {KEY("maintenance", REACH_NOTHING), .kind = SPEC_BOOL, .otherwise = "false", .help = "Answer 503 with a page."},
    {KEY("maintenance_page", REACH_NOTHING), .kind = SPEC_STRING, .read = spec_read_text_file,
     .help = "That page: a file in the infra directory, or HTML."},
    {KEY("error_pages", REACH_NOTHING), .kind = SPEC_MAP, .check_name = spec_check_error_status, .read = spec_read_error_pages,
     .help =
         "Pages for browsers in place of errors: a folder in the infra directory with 404.html, 502.html …, or a table of files or HTML by status."},
    {KEY("protocol", REACH_NOTHING), .kind = SPEC_CHOICE, .choices = protocols, .otherwise = "\"http\"",
     .help = "Between the proxy and the instances: HTTP/1.1, that over TLS with any certificate (for probes of `port`, too), HTTP/2 without TLS, or "
             "gRPC, which is that with errors as gRPC clients expect them."},
    {KEY("proxy_protocol", REACH_NOTHING), .kind = SPEC_BOOL, .otherwise = "false",
     .help = "Connections by `node_port` and `node_ports` begin with a header of the PROXY protocol, version 2, which says the client's address. TCP "
             "only."},
    {KEY("compress", REACH_NOTHING), .kind = SPEC_BOOL, .otherwise = "false", .help = "Send text as zstd, brotli or gzip to clients that accept it."},
    {KEY("forward_auth", REACH_AUTH_ADDRESS), .kind = SPEC_STRING, .check = spec_check_http_url,
     .help = "An address that is asked about each request, like \"http://auth:9000/verify\": 200 to 299 lets it pass, any other answer goes to the "
             "client."},
    {KEY("forward_auth_headers", REACH_NOTHING), .kind = SPEC_STRINGS, .check = spec_check_answer_header,
     .help = "Headers of its answer that the instance gets."},
    {KEY("client_ca", REACH_NOTHING), .kind = SPEC_STRING, .check = spec_check_client_ca, .read = spec_read_text_file,
     .help = "Clients need a certificate that this CA has signed: a PEM file in the infra directory, or its text. It holds for the whole domain."},
    {KEY("request_ids", REACH_NOTHING), .kind = SPEC_BOOL, .otherwise = "false",
     .help = "Give requests an X-Request-Id and a traceparent (W3C) where they have none; the answer has the id, too."},
    {KEY("request_log", REACH_NOTHING), .kind = SPEC_CHOICE, .choices = request_logs, .otherwise = "\"keep\"",
     .help =
         "Each proxy keeps the newest 1,000 requests for `orcactl logs --requests`. \"forward\" also sends all to the targets of [logs] forward."},
    {KEY("queue", REACH_NOTHING), .kind = SPEC_TABLE, .table = &queue_table, .help = "Requests that wait while all instances are busy."},
    {KEY("breaker", REACH_NOTHING), .kind = SPEC_TABLE, .table = &breaker_table, .help = "Gives a service that fails time to recover."},
};
const struct spec_table spec_proxy_table = {"[service.proxy]", "How requests to the service are treated.", &model__proxy_rules__descriptor,
                                            KEYS(proxy_keys), .finish = spec_finish_proxy};
