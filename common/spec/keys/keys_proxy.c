/* Keys of service.toml: [service.proxy]. */
#include "common/spec/team_auth.h"

#include "common/spec/keys/service_key.h" /* last: it forbids the identifier `name` */

static const struct spec_choice protocols[] = {{"http", MODEL__PROXY_PROTOCOL__PROXY_HTTP, false, false},
                                               {"https", MODEL__PROXY_PROTOCOL__PROXY_HTTPS, false, false},
                                               {"h2c", MODEL__PROXY_PROTOCOL__PROXY_H2C, false, false},
                                               {"grpc", MODEL__PROXY_PROTOCOL__PROXY_GRPC, false, false},
                                               END};

static const struct spec_choice request_logs[] = {{"keep", MODEL__REQUEST_LOG__REQUEST_LOG_KEEP, false, false},
                                                  {"forward", MODEL__REQUEST_LOG__REQUEST_LOG_FORWARD, false, false},
                                                  {"off", MODEL__REQUEST_LOG__REQUEST_LOG_OFF, false, false},
                                                  END};

static const struct spec_choice auth_modes[] = {
    {"none", MODEL__PROXY_AUTH__PROXY_AUTH_NONE, false, false}, {"team", MODEL__PROXY_AUTH__PROXY_AUTH_TEAM, false, false}, END};

/* The marker decides, because an earlier release that copies a spec keeps only the marker. */
static struct toml_value *write_auth(struct toml_doc *doc, const struct spec_key *key, const ProtobufCMessage *msg) {
  const Model__ProxyRules *rules = (const void *)msg;
  (void)key;

  if (team_auth_is_on(rules))
    return toml_new_string(doc, "team", strlen("team"));
  return rules->has_auth ? toml_new_string(doc, "none", strlen("none")) : NULL;
}

static struct toml_value *write_forward_auth(struct toml_doc *doc, const struct spec_key *key, const ProtobufCMessage *msg) {
  const char *url = forward_auth_url((const void *)msg);
  (void)key;
  return url ? toml_new_string(doc, url, strlen(url)) : NULL;
}

static const char *check_forward_auth(const char *url) {
  return starts_with(url, TEAM_AUTH_MARKER) ? "is a reserved URL: set auth = \"team\" instead" : spec_check_http_url(url);
}

static const struct spec_key rewrite_keys[] = {
    {KEY("from", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_REQUIRED, .check = spec_check_path_pattern,
     .help = "Request path to match. A trailing `*` is a wildcard."},
    {KEY("to", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_REQUIRED, .check = spec_check_path_pattern,
     .help = "Path sent to the instance. `*` is replaced with the text that the wildcard matched."},
};
static const struct spec_table rewrite_table = {"[[service.proxy.rewrites]]", "URL rewrites. The first matching rule applies.",
                                                &model__path_rule__descriptor, KEYS(rewrite_keys), .finish = spec_finish_path_rule};

static const struct spec_key redirect_keys[] = {
    {KEY("from", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_REQUIRED, .check = spec_check_address_pattern,
     .help = "Path to match, or a URL on one of the service's domains. A trailing `*` is a wildcard."},
    {KEY("to", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_REQUIRED, .check = spec_check_address_pattern,
     .help = "Destination path or URL. `*` is replaced with the text that the wildcard matched."},
    {KEY("status", REACH_NOTHING), .kind = SPEC_INTEGER, .min = 301, .max = 308, .otherwise = "302",
     .help = "HTTP status code. Browsers cache permanent redirects (301 and 308)."},
};
static const struct spec_table redirect_table = {"[[service.proxy.redirects]]", "HTTP redirects. The first matching rule applies.",
                                                 &model__path_rule__descriptor, KEYS(redirect_keys), .finish = spec_finish_path_rule};

static const struct spec_key queue_keys[] = {
    {KEY("size", REACH_NOTHING), .kind = SPEC_INTEGER, .min = 1, .max = 10000, .otherwise = "100",
     .help = "Maximum number of queued requests per node."},
    {KEY("timeout", REACH_NOTHING), .kind = SPEC_DURATION, .field = "timeout_ms", .min = 100, .max = 300000, .otherwise = "\"5s\"",
     .help = "Maximum time in the queue before the proxy returns 503."},
};
static const struct spec_table queue_table = {"[service.proxy.queue]",
                                              "Request queue. The proxy holds requests while all instances are busy, to avoid overloading them.",
                                              &model__proxy_queue__descriptor, KEYS(queue_keys)};

static const struct spec_key breaker_keys[] = {
    {KEY("errors_percent", REACH_NOTHING), .kind = SPEC_INTEGER, .min = 1, .max = 100, .otherwise = "50",
     .help = "Error rate that opens the circuit, measured over the last 10 seconds and at least 20 requests."},
    {KEY("open", REACH_NOTHING), .kind = SPEC_DURATION, .field = "open_ms", .min = 1000, .max = 600000, .otherwise = "\"10s\"",
     .help = "How long the circuit stays open and returns 503 immediately. The proxy then lets one trial request through."},
};
static const struct spec_table breaker_table = {"[service.proxy.breaker]", "Circuit breaker, which gives a failing service time to recover.",
                                                &model__proxy_breaker__descriptor, KEYS(breaker_keys)};

static const struct spec_key proxy_keys[] = {
    {KEY("sticky", REACH_NOTHING), .kind = SPEC_BOOL, .otherwise = "false",
     .help = "Sticky sessions. A cookie pins each client to one instance for as long as that instance is ready."},
    {KEY("rate_limit", REACH_NOTHING), .kind = SPEC_STRING, .check = spec_check_rate,
     .help =
         "Rate limit per client IP address and node, like `\"100/s\"`, `\"5/m\"` or `\"1000/h\"`. Excess requests receive 429 with `Retry-After`."},
    {KEY("rate_burst", REACH_NOTHING), .kind = SPEC_INTEGER, .min = 1, .max = 1000000, .otherwise = "(twice the number in `rate_limit`)",
     .help = "Maximum burst size for `rate_limit`."},
    {KEY("max_body", REACH_NOTHING), .kind = SPEC_SIZE, .max = BYTES_MAX, .otherwise = "\"100Mi\"",
     .help = "Maximum request body size; larger requests receive 413. 0 disables the limit. gRPC calls are unlimited unless you set this key."},
    {KEY("buffer_requests", REACH_NOTHING), .kind = SPEC_BOOL, .otherwise = "false",
     .help = "Buffer the whole request body and forward it with `Content-Length`, as Django and PHP require. Does not apply to gRPC."},
    {KEY("max_header", REACH_NOTHING), .kind = SPEC_SIZE, .min = 1024, .max = 65536, .otherwise = "\"64Ki\"",
     .help = "Maximum size of the request line and headers; larger requests receive 431."},
    {KEY("timeout", REACH_NOTHING), .kind = SPEC_DURATION, .field = "timeout_ms", .min = 100, .max = 24 * 3600 * 1000, .otherwise = "\"60s\"",
     .help = "How long to wait for the instance to start its response. For gRPC calls, the default is one hour."},
    {KEY("restart_wait", REACH_NOTHING), .kind = SPEC_DURATION, .field = "restart_wait_ms", .max = 600000, .otherwise = "\"30s\"",
     .help = "How long the proxy holds a request while the only instance is being replaced, before returning 503. `\"0s\"` returns 503 immediately."},
    {KEY("auth", REACH_NOTHING), .kind = SPEC_CHOICE, .choices = auth_modes, .write = write_auth, .level = FEATURE_LEVEL_TEAMS,
     .otherwise = "(`none`)",
     .help = "`team` requires visitors to log in to the cluster, with permission to view the project. The application receives their name in "
             "`X-Orca-User`."},
    {KEY("basic_auth", REACH_SECRETS_IN_TEXT), .kind = SPEC_STRING, .flags = SPEC_SECRETS, .check = spec_check_basic_auth,
     .help = "HTTP basic authentication: `USER:HASH` lines from `htpasswd -nB USER`. Preferably use a secret, like `\"${secrets.STAGING_AUTH}\"`."},
    {KEY("allow", REACH_NOTHING), .kind = SPEC_STRINGS, .check = spec_check_cidr,
     .help = "IP allowlist, in CIDR notation. Other clients receive 403."},
    {KEY("headers", REACH_NOTHING), .kind = SPEC_MAP, .check = spec_check_header_value, .check_name = spec_check_answer_header,
     .help = "Headers to set on every response, overriding those from the instance. An empty value removes the header."},
    {KEY("security_headers", REACH_NOTHING), .kind = SPEC_BOOL, .otherwise = "false",
     .help = "Add security headers that the instance does not send. They disable MIME sniffing and cross-site framing, restrict the referrer, and "
             "enable HSTS for one year."},
    {KEY("redirect_https", REACH_NOTHING), .kind = SPEC_BOOL, .otherwise = "(true, once there is a certificate)", .help = "Redirect HTTP to HTTPS."},
    {KEY("redirects", REACH_NOTHING), .kind = SPEC_TABLES, .table = &redirect_table, .help = "HTTP redirects."},
    {KEY("rewrites", REACH_NOTHING), .kind = SPEC_TABLES, .table = &rewrite_table, .help = "URL rewrites."},
    {KEY("maintenance", REACH_NOTHING), .kind = SPEC_BOOL, .otherwise = "false",
     .help = "Maintenance mode: respond with 503 and a maintenance page."},
    {KEY("maintenance_page", REACH_NOTHING), .kind = SPEC_STRING, .read = spec_read_text_file,
     .help = "Custom maintenance page: a file in the infra directory, or inline HTML."},
    {KEY("error_pages", REACH_NOTHING), .kind = SPEC_MAP, .check_name = spec_check_error_status, .read = spec_read_error_pages,
     .help = "Custom error pages for browsers. Either a directory in the infra directory with files like `404.html` and `502.html`, or a table that "
             "maps status codes to files or inline HTML."},
    {KEY("protocol", REACH_NOTHING), .kind = SPEC_CHOICE, .choices = protocols, .otherwise = "\"http\"",
     .help = "Upstream protocol. `http` is HTTP/1.1. `https` adds TLS without certificate verification, and also applies to probes on `port`. `h2c` "
             "is cleartext HTTP/2. `grpc` is `h2c` with errors in gRPC format."},
    {KEY("proxy_protocol", REACH_NOTHING), .kind = SPEC_BOOL, .otherwise = "false",
     .help = "Send a PROXY protocol v2 header with the client's IP address on connections through `node_port` and `node_ports`. TCP only."},
    {KEY("compress", REACH_NOTHING), .kind = SPEC_BOOL, .otherwise = "false",
     .help = "Compress text responses with zstd, Brotli or gzip if the client supports it."},
    {KEY("forward_auth", REACH_AUTH_ADDRESS), .kind = SPEC_STRING, .check = check_forward_auth, .write = write_forward_auth,
     .help = "Forward authentication URL, like `\"http://auth:9000/verify\"`, called for each request. A 2xx response allows the request. Any other "
             "response is returned to the client."},
    {KEY("forward_auth_headers", REACH_NOTHING), .kind = SPEC_STRINGS, .check = spec_check_answer_header,
     .help = "Headers to copy from the authentication response to the upstream request."},
    {KEY("client_ca", REACH_NOTHING), .kind = SPEC_STRING, .check = spec_check_client_ca, .read = spec_read_text_file,
     .help = "Mutual TLS (mTLS): require a client certificate signed by this CA. Specify a PEM file in the infra directory, or inline PEM. Applies "
             "to the whole domain."},
    {KEY("request_ids", REACH_NOTHING), .kind = SPEC_BOOL, .otherwise = "false",
     .help = "Add `X-Request-Id` and W3C `traceparent` headers to requests that lack them. The response also includes the request ID."},
    {KEY("request_log", REACH_NOTHING), .kind = SPEC_CHOICE, .choices = request_logs, .otherwise = "\"keep\"",
     .help = "Access log. With `keep`, each proxy retains the last 1,000 requests for `orcactl logs --requests`. `forward` also sends every request "
             "to the `[[logs.forward]]` receivers."},
    {KEY("queue", REACH_NOTHING), .kind = SPEC_TABLE, .table = &queue_table, .help = "Request queue for when all instances are busy."},
    {KEY("breaker", REACH_NOTHING), .kind = SPEC_TABLE, .table = &breaker_table,
     .help = "Circuit breaker, which gives a failing service time to recover."},
};
const struct spec_table spec_proxy_table = {"[service.proxy]", "Reverse proxy settings for the service.", &model__proxy_rules__descriptor,
                                            KEYS(proxy_keys), .finish = spec_finish_proxy};
