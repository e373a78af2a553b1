/* Signed requests of ACME (RFC 8555 section 6.2): JSON Web Signatures with an account's P-256 key, and what is derived from that key.
 * Ownership: the caller frees what is returned. Threads: none. */
#ifndef ORCA_ACME_JWS_H
#define ORCA_ACME_JWS_H

#include <jansson.h>

#include "common/buf.h"
#include "common/err.h"

struct jws_key;

/* Reads an account key; pem "": creates a new one. Returns NULL and sets *err when it is not a P-256 key. */
struct jws_key *jws_key_open(const char *pem, struct err *err);
void jws_key_free(struct jws_key *key); /* accepts NULL */
int jws_key_pem(const struct jws_key *key, struct buf *pem, struct err *err);
int jws_key_traditional_pem(const struct jws_key *key, struct buf *pem, struct err *err); /* RFC 5915 in place of PKCS #8 */

/* The body of a POST to url. kid: the account's address, or NULL to send the public key. payload: JSON, or "" for a POST-as-GET. */
json_t *jws_sign(const struct jws_key *key, const char *url, const char *nonce, const char *kid, const char *payload, struct err *err);
/* The externalAccountBinding of a new account (section 7.3.4). key: the HMAC key that the authority gave, in base64url. */
json_t *jws_bind_account(const struct jws_key *account, const char *url, const char *id, const char *key, struct err *err);
/* TOKEN.THUMBPRINT (RFC 8555 section 8.1). */
int jws_key_authorization(const struct jws_key *key, const char *token, struct buf *out);

/* RFC 4648 section 5, without padding. */
void jws_base64url(const void *data, size_t len, struct buf *out);

#endif
