#include "orca-apiserver/helpers/acme/preflight_tls.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include "common/crypto/crypto.h"

#define STEP_SECONDS 4 /* for the connection, and for each message of the handshake */
#define IDENTIFIER "1.3.6.1.5.5.7.1.31"

static int connect_to(const uint8_t address[16], uint16_t port) {
  struct sockaddr_in6 to = {.sin6_family = AF_INET6, .sin6_port = htons(port)};
  const struct timeval limit = {.tv_sec = STEP_SECONDS};
  memcpy(&to.sin6_addr, address, 16);
  struct sockaddr_in to_v4 = {.sin_family = AF_INET, .sin_port = to.sin6_port};
  memcpy(&to_v4.sin_addr, address + 12, 4);
  bool v4 = IN6_IS_ADDR_V4MAPPED(&to.sin6_addr);
  int fd = socket(v4 ? AF_INET : AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (fd < 0)
    return -1;
  if (setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit) == 0 && setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit) == 0 &&
      connect(fd, v4 ? (const struct sockaddr *)&to_v4 : (const struct sockaddr *)&to, v4 ? sizeof to_v4 : sizeof to) == 0)
    return fd;
  close(fd);
  return -1;
}

static bool has_hash(const X509 *cert, const char *key_authorization) {
  uint8_t expected[34] = {V_ASN1_OCTET_STRING, 32};
  ASN1_OBJECT *type = OBJ_txt2obj(IDENTIFIER, 1);
  int at = cert && type ? X509_get_ext_by_OBJ(cert, type, -1) : -1;
  const ASN1_OCTET_STRING *value = at >= 0 ? X509_EXTENSION_get_data(X509_get_ext(cert, at)) : NULL;
  crypto_sha256(key_authorization, strlen(key_authorization), expected + 2);
  ASN1_OBJECT_free(type);
  return value && ASN1_STRING_length(value) == (int)sizeof expected && memcmp(ASN1_STRING_get0_data(value), expected, sizeof expected) == 0;
}

enum preflight_answer preflight_ask_tls(const uint8_t address[16], uint16_t port, const char *name, const char *key_authorization) {
  static const unsigned char protocol[] = "\x0a"
                                          "acme-tls/1";
  int fd = connect_to(address, port);
  if (fd < 0)
    return PREFLIGHT_CLOSED;
  SSL_CTX *ctx = SSL_CTX_new(TLS_client_method());
  SSL *ssl = ctx ? SSL_new(ctx) : NULL;
  bool done = ssl && SSL_set_fd(ssl, fd) == 1 && SSL_set_tlsext_host_name(ssl, (char *)(uintptr_t)name) == 1 &&
              SSL_set_alpn_protos(ssl, protocol, sizeof protocol - 1) == 0 && SSL_connect(ssl) == 1;
  X509 *cert = done ? SSL_get1_peer_certificate(ssl) : NULL;
  bool same = has_hash(cert, key_authorization);
  X509_free(cert);
  SSL_free(ssl);
  SSL_CTX_free(ctx);
  ERR_clear_error();
  close(fd);
  return same ? PREFLIGHT_TOKEN : PREFLIGHT_OTHER;
}
