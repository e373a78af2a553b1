/* The certificate for clients of the API. The proxy creates the key, the apiserver signs the certificate with the cluster's CA. Both are cached in
 * STATE_DIR/proxy/api.pem (key and chain, 0400) and used while no apiserver is reachable. The certificate is renewed after two thirds of its life,
 * when it lacks an address, or when the cluster has another CA. Threads: the loop's. */
#ifndef ORCA_PROXY_CERTIFICATE_H
#define ORCA_PROXY_CERTIFICATE_H

#include <stdbool.h>
#include <stdint.h>

#include "common/bus/bus.h"
#include "common/err.h"
#include "common/loop.h"
#include "common/tls/server.h"
#include "orca-proxy/state.h"

struct certificate;

/* Reads the cached certificate. `changed` is called when the certificate or the error changes. */
struct certificate *certificate_new(struct loop *loop, struct state *state, void (*changed)(void *arg), void *arg, struct err *err);
void certificate_free(struct certificate *c); /* accepts NULL */

/* Sets the addresses that the certificate must cover, without ports; copied. With no address no certificate is requested. */
int certificate_want(struct certificate *c, const char *const *addresses, size_t count, struct err *err);
/* Sets the SHA-256 of the cluster's CA. A certificate of another one is served only until it is replaced. */
void certificate_follow_ca(struct certificate *c, const char *sha256);
/* Sets the connection to an apiserver; NULL: there is none. Call it again when the connection is up. */
void certificate_connected(struct certificate *c, struct bus_conn *conn);

/* Returns the TLS context for new connections; borrowed until `changed` is called. NULL: there is no certificate. */
struct tls_server *certificate_server(const struct certificate *c);
int64_t certificate_ends_s(const struct certificate *c); /* Unix; 0: there is none */
bool certificate_covers(const struct certificate *c, const char *address);
const char *certificate_fault(const struct certificate *c); /* why there is no certificate, or why it cannot be renewed; else "" */

/* Returns when to renew a certificate: a pure function of Unix times in seconds. */
int64_t certificate_renew_at(int64_t not_before_s, int64_t not_after_s);

#endif
