/* One certificate by ACME (RFC 8555): account, order, challenges, certificate. It blocks; the caller provides the functions for requests and time, so
 * that tests can simulate the server. Errors contain the server's message; retry_after_s is the delay that it requests, 0 for none. */
#ifndef ORCA_ACME_ORDER_H
#define ORCA_ACME_ORDER_H

#include <stdbool.h>

#include "common/buf.h"
#include "common/err.h"
#include "orca-apiserver/helpers/acme/jws.h"

#define ACME_HEADER_MAX 1024

struct acme_answer {
  long status;
  char location[ACME_HEADER_MAX], nonce[ACME_HEADER_MAX];
  unsigned retry_after_s;
  struct buf body; /* at most 1 MiB */
};

struct acme_io {
  /* method GET, HEAD or POST; body NULL or JSON. Returns -1 without an answer. The caller resets the answer. */
  int (*fetch)(void *arg, const char *method, const char *url, const char *body, struct acme_answer *answer, struct err *err);
  /* http-01, tls-alpn-01: returns once every proxy answers the challenge with the key authorization. */
  int (*publish)(void *arg, const char *name, const char *token, const char *key_authorization, struct err *err);
  /* dns-01: creates (or removes) a TXT record, and returns once DNS serves it. */
  int (*set_record)(void *arg, bool present, const char *name, const char *value, struct err *err);
  /* External account binding (section 7.3.4): appends the HMAC key, in base64url. Called only when an account is created. */
  int (*binding_key)(void *arg, struct buf *key, struct err *err);
  void (*wait)(void *arg, unsigned ms);
  void *arg;
};

struct acme_request {
  const json_t *directory;        /* of acme_directory() */
  const char *email, *binding_id; /* "": none; binding_id: the key identifier of an external account */
  const char *replaces;           /* renewal_id() of the certificate that this order renews; "": none */
  const char *const *names;
  size_t name_count;
  const char *challenge; /* http-01, dns-01 or tls-alpn-01 */
};

struct acme_certificate {
  struct buf chain_pem, key_pem;
  unsigned retry_after_s; /* also on failure */
};

/* Reads the server's directory; the caller frees it. */
json_t *acme_directory(const struct acme_io *io, const char *url, struct err *err);
/* Only the first step of an order: finds the account of this key, or creates it. */
int acme_account(const struct acme_io *io, const struct jws_key *account, const struct acme_request *request, char url[ACME_HEADER_MAX],
                 struct err *err);
int acme_order(const struct acme_io *io, const struct jws_key *account, const struct acme_request *request, struct acme_certificate *ret,
               struct err *err);

#endif
