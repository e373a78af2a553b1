/* Data for HTTPS of services, as workers read it: certificates by name, and answers to ACME challenges. It is immutable and reference-counted: each
 * worker holds a reference, and switches to a newer version between two rounds of events. Open connections keep their certificate. Threads: any may
 * read. */
#ifndef ORCA_PROXY_SITES_H
#define ORCA_PROXY_SITES_H

#include <stdbool.h>
#include <stdint.h>

#include "common/err.h"
#include "common/tls/server.h"
#include "orca-proxy/http/head.h"
#include "proto/node.pb-c.h"

#define SITES_CHALLENGE_PATH "/.well-known/acme-challenge/"

struct sites;

/* before: the earlier version, whose unchanged certificates are used again; NULL: none. Invalid certificates are skipped and counted. Returns NULL
 * when memory runs out. */
struct sites *sites_new(const struct sites *before, const Node__Sites *message, size_t *skipped, struct err *err);
struct sites *sites_ref(struct sites *s);
void sites_free(struct sites *s); /* releases a reference; the last one frees it. Accepts NULL */

uint64_t sites_version(const struct sites *s);
struct tls_server *sites_tls(const struct sites *s); /* borrowed; NULL: there is no certificate */
bool sites_answer(
    const struct sites *s); /* returns whether there are certificates or challenges, which plain HTTP requests must be checked against */
bool sites_has(const struct sites *s, const char *host); /* lower case */
/* The value of a secret that a rule of the service ("shop/api") names; name: ends at a `}`. NULL: it is missing. */
const char *sites_secret(const struct sites *s, const char *service, const char *name);
/* Returns the key authorization for an ACME challenge's path; NULL: there is none. */
const char *sites_challenge(const struct sites *s, struct span path);

#endif
