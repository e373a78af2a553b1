#include "orca-apiserver/helpers/acme/renewal.h"

#include <limits.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <string.h>

#include "common/json.h"
#include "orca-apiserver/helpers/acme/jws.h"

static int no_password(char *out, int size, int writing, void *arg) {
  (void)out;
  (void)size;
  (void)writing;
  (void)arg;
  return 0;
}

/* The serial number as in DER: a leading zero byte where the highest bit is set. */
static void add_serial(const X509 *cert, struct buf *out) {
  const ASN1_INTEGER *serial = X509_get0_serialNumber(cert);
  uint8_t bytes[64] = {0};
  int len = ASN1_STRING_length(serial);
  if (len <= 0 || len >= (int)sizeof bytes) {
    out->failed = true;
    return;
  }
  memcpy(bytes + 1, ASN1_STRING_get0_data(serial), (size_t)len);
  bool zero = bytes[1] & 0x80;
  jws_base64url(bytes + !zero, (size_t)len + zero, out);
}

int renewal_id(const char *chain_pem, struct buf *out) {
  size_t len = strlen(chain_pem);
  BIO *bio = len && len <= INT_MAX ? BIO_new_mem_buf(chain_pem, (int)len) : NULL;
  X509 *cert = bio ? PEM_read_bio_X509(bio, NULL, no_password, NULL) : NULL;
  const ASN1_OCTET_STRING *issuer = cert ? X509_get0_authority_key_id(cert) : NULL;
  if (issuer) {
    jws_base64url(ASN1_STRING_get0_data(issuer), (size_t)ASN1_STRING_length(issuer), out);
    buf_add_byte(out, '.');
    add_serial(cert, out);
  }
  X509_free(cert);
  BIO_free(bio);
  ERR_clear_error();
  return issuer && !buf_failed(out) ? 0 : -1;
}

int renewal_ask(const struct acme_io *io, const json_t *directory, const char *chain_pem, struct renewal_window *ret, struct err *err) {
  const char *at = json_text(directory, "renewalInfo");
  struct buf url = BUF_INIT(2048);
  struct acme_answer answer = {.body = BUF_INIT((size_t)1 << 16)};
  if (!*at)
    return 0;
  buf_printf(&url, "%s/", at);
  int rc = renewal_id(chain_pem, &url) < 0 ? err_set(err, ERR_INVALID, "renewal information: the certificate has no authority key identifier")
                                           : io->fetch(io->arg, "GET", buf_str(&url), NULL, &answer, err);
  json_t *info = rc == 0 && answer.status == 200 ? json_loadb((const char *)answer.body.data, answer.body.len, 0, NULL) : NULL;
  const json_t *window = json_object_get(info, "suggestedWindow");
  if (rc == 0 && (!*json_text(window, "start") || !*json_text(window, "end")))
    rc = err_set(err, ERR_UNPROCESSABLE, "renewal information: the ACME server returned status %ld without a renewal window", answer.status);
  if (rc == 0) {
    *ret = (struct renewal_window){.retry_after_s = answer.retry_after_s};
    snprintf(ret->start, sizeof ret->start, "%s", json_text(window, "start"));
    snprintf(ret->end, sizeof ret->end, "%s", json_text(window, "end"));
    snprintf(ret->explanation, sizeof ret->explanation, "%s", json_text(info, "explanationURL"));
  }
  json_decref(info);
  buf_free(&url);
  buf_free(&answer.body);
  return rc == 0 ? 1 : -1;
}
