/* Answers to ACME's challenge tls-alpn-01, as RFC 8737 describes them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/crypto/crypto.h"
#include "common/tls/server.h"

#define AUTHORIZATION "token.thumbprint"

/* Returns the certificate that a client gets, NULL when it is refused. */
static X509 *ask(struct tls_server *server, const char *name, const char *protocols, const char **why) {
  int fd[2];
  assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, fd), 0);
  struct tls_stream *stream = tls_stream_new(server, fd[0]);
  SSL_CTX *ctx = SSL_CTX_new(TLS_client_method());
  SSL *client = SSL_new(ctx);
  SSL_set_fd(client, fd[1]);
  SSL_set_tlsext_host_name(client, (char *)(uintptr_t)name);
  SSL_set_alpn_protos(client, (const unsigned char *)protocols, (unsigned)strlen(protocols));
  int rc = 0;
  *why = "";
  for (int turn = 0; turn < 10 && rc == 0; turn++) {
    SSL_connect(client);
    rc = tls_handshake(stream, why);
  }
  X509 *cert = SSL_connect(client) == 1 ? SSL_get1_peer_certificate(client) : NULL;
  SSL_free(client);
  SSL_CTX_free(ctx);
  tls_stream_free(stream);
  close(fd[0]);
  close(fd[1]);
  return cert;
}

static void a_validation_gets_the_hash(void **state) {
  (void)state;
  struct err err;
  size_t skipped;
  const char *why;
  uint8_t hash[34] = {0x04, 32};
  struct tls_server *server = tls_server_of_sites(NULL, NULL, 0, &skipped, &err);
  assert_int_equal(tls_server_answer_acme(server, "a.example.com", AUTHORIZATION, &err), 0);
  X509 *cert = ask(server, "a.example.com",
                   "\x0a"
                   "acme-tls/1",
                   &why);
  assert_non_null(cert);
  assert_string_equal(why, "ACME validation finished"); /* the connection carries nothing else */
  assert_int_equal(X509_check_host(cert, "a.example.com", 0, 0, NULL), 1);
  ASN1_OBJECT *id = OBJ_txt2obj("1.3.6.1.5.5.7.1.31", 1);
  X509_EXTENSION *extension = X509_get_ext(cert, X509_get_ext_by_OBJ(cert, id, -1));
  assert_non_null(extension);
  assert_int_equal(X509_EXTENSION_get_critical(extension), 1);
  crypto_sha256(AUTHORIZATION, strlen(AUTHORIZATION), hash + 2);
  const ASN1_OCTET_STRING *value = X509_EXTENSION_get_data(extension);
  assert_int_equal(ASN1_STRING_length(value), sizeof hash);
  assert_memory_equal(ASN1_STRING_get0_data(value), hash, sizeof hash);
  ASN1_OBJECT_free(id);
  X509_free(cert);
  tls_server_free(server);
}

static void others_do_not(void **state) {
  (void)state;
  static const char *const asked[][2] = {{"b.example.com", "\x0a"
                                                           "acme-tls/1"},
                                         {"a.example.com", "\x08http/1.1"},
                                         {"a.example.com", "\x0a"
                                                           "acme-tls/1"
                                                           "\x08http/1.1"}};
  struct err err;
  size_t skipped;
  const char *why;
  struct tls_server *server = tls_server_of_sites(NULL, NULL, 0, &skipped, &err);
  assert_int_equal(tls_server_answer_acme(server, "a.example.com", AUTHORIZATION, &err), 0);
  for (size_t i = 0; i < sizeof asked / sizeof *asked; i++)
    assert_null(ask(server, asked[i][0], asked[i][1], &why));
  tls_server_free(server);
  server = tls_server_of_sites(NULL, NULL, 0, &skipped, &err);
  assert_int_equal(tls_server_answer_acme(server, "a,DNS:b", AUTHORIZATION, &err), -1);
  tls_server_free(server);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(a_validation_gets_the_hash), cmocka_unit_test(others_do_not)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
