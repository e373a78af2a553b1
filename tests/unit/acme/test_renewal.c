/* The name by which an authority knows a certificate: the example of RFC 9773 section 4.1. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <string.h>

#include "orca-apiserver/helpers/acme/renewal.h"

static void certificate(uint64_t serial, const char *issuer, struct buf *pem) {
  EVP_PKEY *key = EVP_EC_gen("P-256");
  X509 *cert = X509_new();
  BIO *bio = BIO_new(BIO_s_mem());
  char *text;
  ASN1_INTEGER_set_uint64(X509_get_serialNumber(cert), serial);
  X509_gmtime_adj(X509_getm_notBefore(cert), 0);
  X509_gmtime_adj(X509_getm_notAfter(cert), 60);
  X509_set_pubkey(cert, key);
  X509_EXTENSION *extension = issuer ? X509V3_EXT_conf(NULL, NULL, "2.5.29.35", issuer) : NULL;
  if (extension)
    X509_add_ext(cert, extension, -1);
  assert_true(X509_sign(cert, key, EVP_sha256()) > 0);
  PEM_write_bio_X509(bio, cert);
  long len = BIO_get_mem_data(bio, &text);
  buf_add(pem, text, (size_t)len);
  X509_EXTENSION_free(extension);
  BIO_free(bio);
  X509_free(cert);
  EVP_PKEY_free(key);
}

static void the_name_of_a_certificate(void **state) {
  (void)state;
  static const struct {
    uint64_t serial;
    const char *issuer, *id;
  } cases[] = {{0x87654321, "DER:3016801469885B6B87464041E1B37B847BA0AE2CDE01C8D4", "aYhba4dGQEHhs3uEe6CuLN4ByNQ.AIdlQyE"},
               {0x17654321, "DER:3016801469885B6B87464041E1B37B847BA0AE2CDE01C8D4", "aYhba4dGQEHhs3uEe6CuLN4ByNQ.F2VDIQ"},
               {1, NULL, NULL}};
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    struct buf pem = BUF_INIT(65536), id = BUF_INIT(1024);
    certificate(cases[i].serial, cases[i].issuer, &pem);
    assert_int_equal(renewal_id(buf_str(&pem), &id), cases[i].id ? 0 : -1);
    if (cases[i].id)
      assert_string_equal(buf_str(&id), cases[i].id);
    buf_free(&pem);
    buf_free(&id);
  }
  struct buf id = BUF_INIT(64);
  assert_int_equal(renewal_id("not PEM", &id), -1);
  buf_free(&id);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(the_name_of_a_certificate)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
