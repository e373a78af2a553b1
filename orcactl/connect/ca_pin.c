#include "orcactl/connect/ca_pin.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netdb.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/crypto/crypto.h"
#include "common/tls/cert.h"

#define WAIT_S 5

static int connect_to(const char *host, uint16_t port, struct err *err) {
  char service[8];
  struct addrinfo want = {.ai_socktype = SOCK_STREAM}, *list;
  snprintf(service, sizeof service, "%u", port);
  int rc = getaddrinfo(host, service, &want, &list);
  if (rc)
    return err_set(err, ERR_UNAVAILABLE, "%s: %s", host, gai_strerror(rc));
  int fd = -1, why = 0;
  for (const struct addrinfo *a = list; a && fd < 0; a = a->ai_next) {
    struct timeval wait = {.tv_sec = WAIT_S}; /* also applies to connect() */
    fd = socket(a->ai_family, a->ai_socktype | SOCK_CLOEXEC, a->ai_protocol);
    if (fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &wait, sizeof wait) == 0 &&
        setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &wait, sizeof wait) == 0 && connect(fd, a->ai_addr, a->ai_addrlen) == 0)
      continue;
    why = errno == EINPROGRESS ? ETIMEDOUT : errno;
    if (fd >= 0)
      close(fd);
    fd = -1;
  }
  freeaddrinfo(list);
  return fd >= 0 ? fd : err_errno(err, why, "%s port %u", host, port);
}

/* The self-signed CA in the server's chain, borrowed from ssl; NULL: none. */
static X509 *ca_of_chain(const SSL *ssl) {
  STACK_OF(X509) *chain = SSL_get_peer_cert_chain(ssl);
  for (int i = chain ? sk_X509_num(chain) : 0; i-- > 0;) {
    X509 *cert = sk_X509_value(chain, i);
    EVP_PKEY *key = X509_get0_pubkey(cert);
    if (X509_check_ca(cert) == 1 && X509_NAME_cmp(X509_get_subject_name(cert), X509_get_issuer_name(cert)) == 0 && key && X509_verify(cert, key) == 1)
      return cert;
  }
  return NULL;
}

static bool is_for_host_or_master(X509 *leaf, const char *host) {
  struct in6_addr any;
  bool ip = inet_pton(AF_INET, host, &any) == 1 || inet_pton(AF_INET6, host, &any) == 1;
  return (ip ? X509_check_ip_asc(leaf, host, 0) : X509_check_host(leaf, host, 0, 0, NULL)) == 1 ||
         X509_check_host(leaf, TLS_MASTER_NAME, 0, X509_CHECK_FLAG_NO_WILDCARDS | X509_CHECK_FLAG_NEVER_CHECK_SUBJECT, NULL) == 1;
}

/* Verifies the chain with the CA as the only root, and the server's name. */
static int verify(const SSL *ssl, X509 *ca, const char *host, struct err *err) {
  X509_STORE *store = X509_STORE_new();
  X509_STORE_CTX *ctx = X509_STORE_CTX_new();
  X509 *leaf = SSL_get0_peer_certificate(ssl);
  int rc = -1;
  if (!store || !ctx || !leaf || X509_STORE_add_cert(store, ca) != 1 || X509_STORE_CTX_init(ctx, store, leaf, NULL) != 1)
    err_set(err, ERR_MEMORY, "out of memory");
  else if (X509_STORE_CTX_set_purpose(ctx, X509_PURPOSE_SSL_SERVER) != 1 || X509_verify_cert(ctx) != 1)
    err_set(err, ERR_INVALID, "%s: the server's certificate is invalid: %s", host, X509_verify_cert_error_string(X509_STORE_CTX_get_error(ctx)));
  else if (!is_for_host_or_master(leaf, host))
    err_set(err, ERR_INVALID, "%s: the server's certificate is not valid for this host", host);
  else
    rc = 0;
  X509_STORE_CTX_free(ctx);
  X509_STORE_free(store);
  return rc;
}

static char *to_pem(X509 *cert) {
  BIO *bio = BIO_new(BIO_s_mem());
  char *text, *copy = NULL;
  if (bio && PEM_write_bio_X509(bio, cert) == 1) {
    long len = BIO_get_mem_data(bio, &text);
    copy = len > 0 ? xstrndup(text, (size_t)len) : NULL;
  }
  BIO_free(bio);
  return copy;
}

static int take_ca(const SSL *ssl, const char *host, const char *expected, char **ret_pem, char ret_hash[65], struct err *err) {
  X509 *ca = ca_of_chain(ssl);
  unsigned char digest[EVP_MAX_MD_SIZE];
  unsigned n = 0;
  if (!ca || X509_digest(ca, EVP_sha256(), digest, &n) != 1 || n != 32)
    return err_set(err, ERR_INVALID, "%s: the server did not send a cluster CA certificate", host);
  crypto_hex(digest, n, ret_hash);
  if (expected && strcasecmp(expected, ret_hash) != 0)
    return err_set(err, ERR_DENIED, "%s: unexpected CA with SHA-256 %s. Either the hash belongs to another cluster, or the connection is intercepted",
                   host, ret_hash);
  if (verify(ssl, ca, host, err) < 0)
    return -1;
  char *pem = to_pem(ca);
  if (!pem)
    return err_set(err, ERR_MEMORY, "out of memory");
  *ret_pem = pem;
  return 0;
}

static int tls_handshake(SSL *ssl, int fd, const char *host, uint16_t port, struct err *err) {
  struct in6_addr any;
  bool ip = inet_pton(AF_INET, host, &any) == 1 || inet_pton(AF_INET6, host, &any) == 1;
  if (SSL_set_fd(ssl, fd) != 1 || (!ip && SSL_ctrl(ssl, SSL_CTRL_SET_TLSEXT_HOSTNAME, TLSEXT_NAMETYPE_host_name, (void *)(uintptr_t)host) != 1))
    return err_set(err, ERR_MEMORY, "out of memory");
  ERR_clear_error();
  if (SSL_connect(ssl) == 1)
    return 0;
  const char *why = ERR_reason_error_string(ERR_peek_error());
  return err_set(err, ERR_UNAVAILABLE, "%s port %u: TLS 1.3 handshake failed: %s", host, port, why ? why : "the connection was closed or timed out");
}

/* Connects, and calls take() with the connection once the server's chain leads to the expected CA. */
static int with_pinned(const char *host, uint16_t port, const char *expected_sha256, char **ret_pem, char ret_hash[65],
                       int (*take)(const SSL *ssl, char *ret, struct err *err), char *ret, struct err *err) {
  ret_hash[0] = 0;
  if (expected_sha256 && (strlen(expected_sha256) != 64 || strspn(expected_sha256, "0123456789abcdefABCDEF") != 64))
    return err_set(err, ERR_INVALID, "invalid CA hash: expected the 64 hex digits that `orcactl keys show` prints");
  int fd = connect_to(host, port, err);
  if (fd < 0)
    return -1;
  /* OpenSSL doesn't verify here: the expected CA is known only after the handshake, and no data is sent before that. */
  SSL_CTX *ctx = SSL_CTX_new(TLS_client_method());
  SSL *ssl = ctx && SSL_CTX_set_min_proto_version(ctx, TLS1_3_VERSION) == 1 ? SSL_new(ctx) : NULL;
  int rc = ssl ? tls_handshake(ssl, fd, host, port, err) : err_set(err, ERR_MEMORY, "out of memory");
  if (rc == 0)
    rc = take_ca(ssl, host, expected_sha256, ret_pem, ret_hash, err);
  if (rc == 0 && take)
    rc = take(ssl, ret, err);
  SSL_free(ssl);
  SSL_CTX_free(ctx);
  close(fd);
  ERR_clear_error();
  return rc;
}

int ca_pin_fetch(const char *host, uint16_t port, const char *expected_sha256, char **ret_pem, char ret_hash[65], struct err *err) {
  return with_pinned(host, port, expected_sha256, ret_pem, ret_hash, NULL, NULL, err);
}

static int take_server_key(const SSL *ssl, char *ret, struct err *err) {
  unsigned char *der = NULL, digest[32], text[48];
  int len = i2d_X509_PUBKEY(X509_get_X509_PUBKEY(SSL_get0_peer_certificate(ssl)), &der);
  if (len <= 0)
    return err_set(err, ERR_MEMORY, "out of memory");
  crypto_sha256(der, (size_t)len, digest);
  OPENSSL_free(der);
  EVP_EncodeBlock(text, digest, sizeof digest);
  snprintf(ret, 64, "sha256//%s", (const char *)text);
  return 0;
}

int ca_pin_server_key(const char *host, uint16_t port, const char *ca_sha256, char ret[64], struct err *err) {
  char *pem = NULL, hash[65];
  int rc = with_pinned(host, port, ca_sha256, &pem, hash, take_server_key, ret, err);
  free(pem);
  return rc;
}

int ca_check_public(const char *host, uint16_t port, struct err *err) {
  int fd = connect_to(host, port, err);
  if (fd < 0)
    return -1;
  SSL_CTX *ctx = SSL_CTX_new(TLS_client_method());
  SSL *ssl = ctx && SSL_CTX_set_min_proto_version(ctx, TLS1_3_VERSION) == 1 && SSL_CTX_set_default_verify_paths(ctx) == 1 ? SSL_new(ctx) : NULL;
  int rc = -1;
  if (!ssl || SSL_set1_host(ssl, host) != 1) {
    err_set(err, ERR_MEMORY, "out of memory");
  } else {
    SSL_set_verify(ssl, SSL_VERIFY_PEER, NULL);
    rc = tls_handshake(ssl, fd, host, port, err);
    long fault = SSL_get_verify_result(ssl);
    if (rc < 0 && fault != X509_V_OK)
      err_set(err, ERR_INVALID, "%s port %u: the certificate is not publicly trusted: %s", host, port, X509_verify_cert_error_string(fault));
  }
  SSL_free(ssl);
  SSL_CTX_free(ctx);
  close(fd);
  ERR_clear_error();
  return rc;
}

bool ca_pin_split_url(const char *url, char ret_host[254], uint16_t *ret_port) {
  char *host = NULL, *port = NULL;
  CURLU *parts = allocated(curl_url());
  bool valid = curl_url_set(parts, CURLUPART_URL, url, 0) == CURLUE_OK && curl_url_get(parts, CURLUPART_HOST, &host, 0) == CURLUE_OK &&
               curl_url_get(parts, CURLUPART_PORT, &port, CURLU_DEFAULT_PORT) == CURLUE_OK && strlen(host) < 254;
  if (valid) {
    const char *bare = host + (*host == '[');
    snprintf(ret_host, 254, "%.*s", (int)strcspn(bare, "]"), bare);
    *ret_port = (uint16_t)strtoul(port, NULL, 10);
  }
  curl_free(host);
  curl_free(port);
  curl_url_cleanup(parts);
  return valid;
}

/* In place of OpenSSL's own check of the chain, which it includes. */
static int verify_chain_and_name(X509_STORE_CTX *chain, void *url) {
  char host[254];
  uint16_t port;
  if (X509_verify_cert(chain) != 1)
    return 0;
  if (ca_pin_split_url(url, host, &port) && is_for_host_or_master(X509_STORE_CTX_get0_cert(chain), host))
    return 1;
  X509_STORE_CTX_set_error(chain, X509_V_ERR_HOSTNAME_MISMATCH);
  return 0;
}

static CURLcode on_tls_context(CURL *curl, void *context, void *url) {
  (void)curl;
  SSL_CTX_set_cert_verify_callback(context, verify_chain_and_name, url);
  return CURLE_OK;
}

void ca_pin_accept_masters(CURL *curl, char *url) {
  const char *library = curl_version_info(CURLVERSION_NOW)->ssl_version;
  if (library && strncmp(library, "OpenSSL/3.", 10) == 0 && curl_easy_setopt(curl, CURLOPT_SSL_CTX_DATA, url) == CURLE_OK &&
      curl_easy_setopt(curl, CURLOPT_SSL_CTX_FUNCTION, on_tls_context) == CURLE_OK)
    curl_easy_setopt(curl, CURLOPT_SSL_VERIFYHOST, 0L); /* verify_chain_and_name() does it */
}

int ca_pin_of_pem(const char *pem, char ret_hash[65]) {
  BIO *bio = BIO_new_mem_buf(pem, -1);
  X509 *ca = bio ? PEM_read_bio_X509(bio, NULL, NULL, NULL) : NULL;
  uint8_t digest[EVP_MAX_MD_SIZE];
  unsigned n = 0;
  int rc = ca && X509_digest(ca, EVP_sha256(), digest, &n) == 1 && n == 32 ? 0 : -1;
  if (rc == 0)
    crypto_hex(digest, n, ret_hash);
  X509_free(ca);
  BIO_free(bio);
  return rc;
}
