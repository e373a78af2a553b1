/* Decides whom a context trusts. A cluster's own CA is fetched from its TLS server, and trusted if its SHA-256 matches the hash that `orcactl init`
 * printed on the master.
 *
 * The CA's certificate is then stored in the context: it is the only root that orcactl trusts for that cluster, and the server's certificate must be
 * for the host, or a master's (TLS_MASTER_NAME). Threads: none; blocks up to ten seconds. */
#ifndef ORCA_ORCACTL_CA_PIN_H
#define ORCA_ORCACTL_CA_PIN_H

#include <curl/curl.h>
#include <stdbool.h>
#include <stdint.h>

#include "common/err.h"

/* expected_sha256: 64 hex digits; NULL: accept any CA, the caller asks the user to confirm ret_hash. The server's certificate must be signed by the
 * CA, valid now and for `host` or a master. *ret_pem: the CA's certificate, which the caller frees. ret_hash: the CA's hash, also if it is not the
 * expected one
 * ("": no CA).
 *
 * ERR_UNAVAILABLE: no connection; ERR_DENIED: unexpected CA; ERR_INVALID: no usable chain. */
int ca_pin_fetch(const char *host, uint16_t port, const char *expected_sha256, char **ret_pem, char ret_hash[65], struct err *err);

/* The server's public key as curl's --pinnedpubkey takes it: "sha256//BASE64". Trust the server as by ca_pin_fetch() first. */
int ca_pin_server_key(const char *host, uint16_t port, const char *ca_sha256, char ret[64], struct err *err);

/* Whether the server's certificate is valid for `host` by the system's certificate authorities, or those of SSL_CERT_FILE: then no CA needs to be
 * pinned. 0, or -1: ERR_UNAVAILABLE no connection; ERR_INVALID another certificate. */
int ca_check_public(const char *host, uint16_t port, struct err *err);

/* Lets libcurl accept a master's certificate beside one for the URL's host. Only for a handle that trusts nothing but the cluster's CA. url: borrowed
 * while the handle is used. No effect where libcurl has another TLS library. */
void ca_pin_accept_masters(CURL *curl, char *url);
/* The host, without brackets, and the port of a URL. False: it is none. */
bool ca_pin_split_url(const char *url, char ret_host[254], uint16_t *ret_port);

/* The hash of a stored CA. -1: not a certificate. */
int ca_pin_of_pem(const char *pem, char ret_hash[65]);

#endif
