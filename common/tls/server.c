#include "common/tls/server.h"

#include <errno.h>
#include <limits.h>
#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "common/crypto/crypto.h"
#include "common/tls/alpn_challenge.h"
#include "common/tls/tickets.h"
#include "common/tls/tickets_internal.h"

/* Both are OpenSSL's own, counted by it: the names here keep its headers out of those who only carry bytes. */
static SSL_CTX *ctx_of(struct tls_server *s) {
  return (SSL_CTX *)(void *)s;
}
static SSL *ssl_of(struct tls_stream *t) {
  return (SSL *)(void *)t;
}

static int no_password(char *out, int size, int writing, void *arg) {
  (void)out;
  (void)size;
  (void)writing;
  (void)arg;
  return 0;
}

static bool use_chain(SSL_CTX *ctx, const char *pem, size_t len) {
  BIO *bio = len && len <= INT_MAX ? BIO_new_mem_buf(pem, (int)len) : NULL;
  X509 *cert = bio ? PEM_read_bio_X509(bio, NULL, no_password, NULL) : NULL;
  bool ok = cert && SSL_CTX_use_certificate(ctx, cert) == 1;
  X509_free(cert);
  while (ok && (cert = PEM_read_bio_X509(bio, NULL, no_password, NULL)))
    if (SSL_CTX_add0_chain_cert(ctx, cert) != 1) {
      X509_free(cert);
      ok = false;
    }
  BIO_free(bio);
  return ok;
}

static bool use_key(SSL_CTX *ctx, const char *pem, size_t len) {
  BIO *bio = len && len <= INT_MAX ? BIO_new_mem_buf(pem, (int)len) : NULL;
  EVP_PKEY *key = bio ? PEM_read_bio_PrivateKey(bio, NULL, no_password, NULL) : NULL;
  bool ok = key && SSL_CTX_use_PrivateKey(ctx, key) == 1 && SSL_CTX_check_private_key(ctx) == 1;
  EVP_PKEY_free(key);
  BIO_free(bio);
  return ok;
}

/* SHA-256 first: a handshake hashes some thirty times, and processors have instructions for it. AES-256 needs SHA-384. */
#define CIPHERS "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256"
#define CIPHERS_1_2 "ECDHE+AESGCM+AES128:ECDHE+AESGCM:ECDHE+CHACHA20" /* forward secrecy, and authenticated encryption */

static SSL_CTX *new_ctx(int min_version) {
  static const unsigned char context[] = "orca";
  SSL_CTX *ctx = SSL_CTX_new(TLS_server_method());
  bool made = ctx && SSL_CTX_set_min_proto_version(ctx, min_version) == 1 && SSL_CTX_set_max_early_data(ctx, 0) == 1 &&
              SSL_CTX_set_session_id_context(ctx, context, sizeof context - 1) == 1 && SSL_CTX_set_ciphersuites(ctx, CIPHERS) == 1 &&
              SSL_CTX_set_cipher_list(ctx, CIPHERS_1_2) == 1 && SSL_CTX_set_num_tickets(ctx, 1) == 1;
  if (made) {
    SSL_CTX_set_options(ctx, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION | SSL_OP_CIPHER_SERVER_PREFERENCE | SSL_OP_PRIORITIZE_CHACHA);
    SSL_CTX_set_read_ahead(ctx, 1);                          /* one call for the head of a record and its content */
    SSL_CTX_set_session_cache_mode(ctx, SSL_SESS_CACHE_OFF); /* tickets hold what is needed */
    SSL_CTX_set_mode(ctx, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER | SSL_MODE_RELEASE_BUFFERS);
    SSL_CTX_set_verify(ctx, SSL_VERIFY_NONE, NULL);
    return ctx;
  }
  SSL_CTX_free(ctx);
  return NULL;
}

struct tls_server *tls_server_new(const char *chain_pem, size_t chain_len, const char *key_pem, size_t key_len, struct err *err) {
  SSL_CTX *ctx = new_ctx(TLS1_3_VERSION);
  bool made = ctx;
  if (made && use_chain(ctx, chain_pem, chain_len) && use_key(ctx, key_pem, key_len)) {
    ERR_clear_error();
    return (struct tls_server *)(void *)ctx;
  }
  SSL_CTX_free(ctx);
  ERR_clear_error();
  if (made)
    err_set(err, ERR_INVALID, "the private key does not match the certificate");
  else
    err_set(err, ERR_MEMORY, "out of memory for TLS");
  return NULL;
}

/* ---- certificates by name ---- */

struct site_name {
  char *name;
  SSL_CTX *ctx;     /* counted */
  uint8_t hash[32]; /* of chain and key, as PEM */
};
struct site_names {
  SSL_CTX *challenge; /* of an ACME validation; NULL: there is none */
  size_t count;
  struct site_name list[];
};

static int by_name(const void *a, const void *b) {
  return strcmp(((const struct site_name *)a)->name, ((const struct site_name *)b)->name);
}

static const struct site_name *find_name(const struct site_names *names, const char *name) {
  const struct site_name key = {.name = (char *)(uintptr_t)name};
  return names && names->count ? bsearch(&key, names->list, names->count, sizeof key, by_name) : NULL;
}

static const struct site_name *find_site(const struct site_names *names, const char *host) {
  const struct site_name *found = find_name(names, host);
  const char *dot = found ? NULL : strchr(host, '.');
  char wildcard[256];
  if (!dot || strlen(dot) >= sizeof wildcard - 1)
    return found;
  wildcard[0] = '*';
  memcpy(wildcard + 1, dot, strlen(dot) + 1);
  return find_name(names, wildcard);
}

static void names_free(struct site_names *names) {
  for (size_t i = 0; names && i < names->count; i++) {
    free(names->list[i].name);
    SSL_CTX_free(names->list[i].ctx);
  }
  if (names)
    SSL_CTX_free(names->challenge);
  free(names);
}

static void on_free(void *parent, void *ptr, CRYPTO_EX_DATA *ad, int index, long argl, void *argp) {
  (void)parent;
  (void)ad;
  (void)index;
  (void)argl;
  (void)argp;
  names_free(ptr);
}

/* Where a context holds its names: the same for all of the process. The first call comes before there are threads that serve. */
static int names_index(void) {
  static int index = -1;
  if (index < 0)
    index = SSL_CTX_get_ex_new_index(0, NULL, NULL, NULL, on_free);
  return index;
}

static int choose_site(SSL *ssl, int *alert, void *arg) {
  const char *asked = SSL_get_servername(ssl, TLSEXT_NAMETYPE_host_name);
  char host[256];
  size_t len = asked ? strlen(asked) : 0;
  *alert = SSL_AD_UNRECOGNIZED_NAME;
  if (!len || len >= sizeof host)
    return SSL_TLSEXT_ERR_ALERT_FATAL;
  for (size_t i = 0; i <= len; i++)
    host[i] = (char)(asked[i] >= 'A' && asked[i] <= 'Z' ? asked[i] | 0x20 : asked[i]);
  const struct site_name *site = find_site(arg, host);
  if (!site || !SSL_set_SSL_CTX(ssl, site->ctx))
    return SSL_TLSEXT_ERR_ALERT_FATAL;
  SSL_set_verify(ssl, SSL_CTX_get_verify_mode(site->ctx), NULL); /* the context's own does not count any more */
  return SSL_TLSEXT_ERR_OK;
}

/* The context that the site has in `before`, counted; NULL: none, or it has changed. Reading a key and its certificate takes about a millisecond. */
static SSL_CTX *unchanged(const struct site_names *before, const struct tls_site *site, const uint8_t hash[32]) {
  const struct site_name *found = site->name_count ? find_name(before, site->names[0]) : NULL;
  if (!found || memcmp(found->hash, hash, sizeof found->hash) != 0)
    return NULL;
  SSL_CTX_up_ref(found->ctx);
  return found->ctx;
}

static void hash_site(const struct tls_site *site, uint8_t hash[32]) {
  struct crypto_sha256 state;
  crypto_sha256_start(&state);
  crypto_sha256_add(&state, site->chain_pem, site->chain_len);
  crypto_sha256_add(&state, site->key_pem, site->key_len);
  if (site->client_ca_pem)
    crypto_sha256_add(&state, site->client_ca_pem, strlen(site->client_ca_pem));
  crypto_sha256_end(&state, hash);
}

/* HTTP/2 before HTTP/1.1, whatever the client prefers (RFC 7301 section 3.2). Without a common protocol: HTTP/1.1, as without the extension. */
static int choose_http(SSL *ssl, const unsigned char **out, unsigned char *out_len, const unsigned char *offered, unsigned len, void *arg) {
  static const unsigned char ours[] = "\x02h2\x08http/1.1";
  (void)ssl;
  (void)arg;
  unsigned char *chosen;
  if (SSL_select_next_proto(&chosen, out_len, ours, sizeof ours - 1, offered, len) != OPENSSL_NPN_NEGOTIATED)
    return SSL_TLSEXT_ERR_NOACK;
  *out = chosen;
  return SSL_TLSEXT_ERR_OK;
}

bool tls_has_h2(const struct tls_stream *t) {
  const unsigned char *chosen;
  unsigned len;
  SSL_get0_alpn_selected((const SSL *)(const void *)t, &chosen, &len);
  return len == 2 && memcmp(chosen, "h2", 2) == 0;
}

/* Sessions of other sites cannot be resumed here: their clients may have shown no certificate. */
static bool ask_for_certificate(SSL_CTX *ctx, const char *pem) {
  uint8_t id[32];
  BIO *bio = BIO_new_mem_buf(pem, -1);
  X509 *ca;
  size_t count = 0;
  while (bio && (ca = PEM_read_bio_X509(bio, NULL, no_password, NULL))) {
    count += X509_STORE_add_cert(SSL_CTX_get_cert_store(ctx), ca) == 1 && SSL_CTX_add_client_CA(ctx, ca) == 1;
    X509_free(ca);
  }
  BIO_free(bio);
  ERR_clear_error();
  crypto_sha256(pem, strlen(pem), id);
  SSL_CTX_set_verify(ctx, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
  return count && SSL_CTX_set_session_id_context(ctx, id, sizeof id) == 1;
}

const char *tls_certified_for(const struct tls_stream *t) {
  const SSL *ssl = (const SSL *)(const void *)t;
  bool shown = SSL_get_verify_mode(ssl) & SSL_VERIFY_PEER && SSL_get0_peer_certificate(ssl) && SSL_get_verify_result(ssl) == X509_V_OK;
  return shown ? SSL_get_servername(ssl, TLSEXT_NAMETYPE_host_name) : NULL;
}

static void add_site(struct site_names *names, const struct site_names *before, const struct tls_site *site, size_t *skipped) {
  uint8_t hash[32];
  hash_site(site, hash);
  SSL_CTX *ctx = unchanged(before, site, hash);
  if (!ctx && (!(ctx = new_ctx(TLS1_2_VERSION)) || !use_chain(ctx, site->chain_pem, site->chain_len) || !use_key(ctx, site->key_pem, site->key_len) ||
               (site->client_ca_pem && !ask_for_certificate(ctx, site->client_ca_pem)))) {
    SSL_CTX_free(ctx);
    ++*skipped;
    return;
  }
  SSL_CTX_set_alpn_select_cb(ctx, choose_http, NULL);
  for (size_t i = 0; i < site->name_count; i++) {
    char *name = strdup(site->names[i]);
    if (!name)
      continue;
    SSL_CTX_up_ref(ctx);
    names->list[names->count] = (struct site_name){.name = name, .ctx = ctx};
    memcpy(names->list[names->count++].hash, hash, sizeof hash);
  }
  SSL_CTX_free(ctx);
}

struct tls_server *tls_server_of_sites(const struct tls_server *before, const struct tls_site *sites, size_t count, size_t *skipped,
                                       struct err *err) {
  const struct site_names *old = before ? SSL_CTX_get_ex_data((const SSL_CTX *)(const void *)before, names_index()) : NULL;
  size_t total = 0;
  for (size_t i = 0; i < count; i++)
    total += sites[i].name_count;
  SSL_CTX *ctx = new_ctx(TLS1_2_VERSION);
  struct site_names *names = calloc(1, sizeof *names + total * sizeof names->list[0]);
  *skipped = 0;
  for (size_t i = 0; ctx && names && i < count; i++)
    add_site(names, old, &sites[i], skipped);
  ERR_clear_error();
  if (!ctx || !names || SSL_CTX_set_ex_data(ctx, names_index(), names) != 1) {
    names_free(names);
    SSL_CTX_free(ctx);
    err_set(err, ERR_MEMORY, "out of memory for TLS");
    return NULL;
  }
  if (names->count)
    qsort(names->list, names->count, sizeof names->list[0], by_name);
  SSL_CTX_set_tlsext_servername_callback(ctx, choose_site);
  SSL_CTX_set_tlsext_servername_arg(ctx, names);
  return (struct tls_server *)(void *)ctx;
}

void tls_server_use_tickets(struct tls_server *s, struct tls_tickets *t) {
  const struct site_names *names = SSL_CTX_get_ex_data(ctx_of(s), names_index());
  tls_tickets_attach(ctx_of(s), t);
  for (size_t i = 0; names && i < names->count; i++)
    tls_tickets_attach(names->list[i].ctx, t);
}

int tls_server_answer_acme(struct tls_server *s, const char *name, const char *key_authorization, struct err *err) {
  struct site_names *names = SSL_CTX_get_ex_data(ctx_of(s), names_index());
  SSL_CTX *challenge = new_ctx(TLS1_2_VERSION);
  if (challenge && alpn_challenge_fill(challenge, name, key_authorization)) {
    names->challenge = challenge;
    alpn_challenge_attach(ctx_of(s), challenge);
    return 0;
  }
  SSL_CTX_free(challenge);
  ERR_clear_error();
  return err_set(err, ERR_INTERNAL, "failed to create the ACME challenge certificate for %.200s", name);
}

bool tls_server_has(const struct tls_server *s, const char *name) {
  return find_site(SSL_CTX_get_ex_data((const SSL_CTX *)(const void *)s, names_index()), name) != NULL;
}

struct tls_server *tls_server_ref(struct tls_server *s) {
  SSL_CTX_up_ref(ctx_of(s));
  return s;
}

void tls_server_free(struct tls_server *s) {
  SSL_CTX_free(ctx_of(s));
}

/* ---- the socket ----
 *
 * OpenSSL's own BIO does not say whether it has emptied the socket, which costs a system call for each request, and its read() and write() are
 * cancellation points. The BIO's data are the descriptor and, as the lowest bit, whether the current call has emptied it. */

static int fd_of(BIO *bio) {
  return (int)((uintptr_t)BIO_get_data(bio) >> 1);
}

static void set_fd(BIO *bio, int fd, bool is_empty) {
  BIO_set_data(bio, (void *)((uintptr_t)fd << 1 | is_empty));
}

static int read_socket(BIO *bio, char *data, int len) {
  ssize_t n = syscall(SYS_recvfrom, fd_of(bio), data, (size_t)len, 0, NULL, NULL);
  BIO_clear_retry_flags(bio);
  if (n < 0 && (errno == EAGAIN || errno == EINTR))
    BIO_set_retry_read(bio);
  if (n == 0)
    BIO_set_flags(bio, BIO_FLAGS_IN_EOF);
  set_fd(bio, fd_of(bio), n > 0 && n < len);
  return (int)n;
}

static int write_socket(BIO *bio, const char *data, int len) {
  ssize_t n = syscall(SYS_sendto, fd_of(bio), data, (size_t)len, MSG_NOSIGNAL, NULL, 0);
  BIO_clear_retry_flags(bio);
  if (n < 0 && (errno == EAGAIN || errno == EINTR))
    BIO_set_retry_write(bio);
  return (int)n;
}

static long control_socket(BIO *bio, int what, long number, void *pointer) {
  (void)bio;
  (void)number;
  (void)pointer;
  return what == BIO_CTRL_FLUSH;
}

static BIO_METHOD *socket_method;

static void make_socket_method(void) {
  BIO_METHOD *m = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "socket");
  if (m && BIO_meth_set_read(m, read_socket) && BIO_meth_set_write(m, write_socket) && BIO_meth_set_ctrl(m, control_socket))
    socket_method = m;
}

bool tls_has_emptied_socket(const struct tls_stream *t) {
  const SSL *ssl = (const SSL *)(const void *)t;
  return (uintptr_t)BIO_get_data(SSL_get_rbio(ssl)) & 1 && !SSL_has_pending(ssl);
}

static SSL *ssl_on_socket(SSL_CTX *ctx, int fd) {
  static pthread_once_t once = PTHREAD_ONCE_INIT;
  pthread_once(&once, make_socket_method);
  SSL *ssl = ctx ? SSL_new(ctx) : NULL;
  BIO *bio = ssl && socket_method ? BIO_new(socket_method) : NULL;
  if (!bio) {
    SSL_free(ssl);
    return NULL;
  }
  set_fd(bio, fd, false);
  BIO_set_init(bio, 1);
  SSL_set_bio(ssl, bio, bio);
  return ssl;
}

struct tls_stream *tls_stream_new(struct tls_server *s, int fd) {
  SSL *ssl = ssl_on_socket(ctx_of(s), fd);
  if (ssl)
    SSL_set_accept_state(ssl);
  return (struct tls_stream *)(void *)ssl;
}

static SSL_CTX *client_ctx;

static void make_client_ctx(void) {
  SSL_CTX *ctx = SSL_CTX_new(TLS_client_method());
  if (!ctx || SSL_CTX_set_min_proto_version(ctx, TLS1_2_VERSION) != 1) {
    SSL_CTX_free(ctx);
    return;
  }
  SSL_CTX_set_options(ctx, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION);
  SSL_CTX_set_read_ahead(ctx, 1);
  SSL_CTX_set_mode(ctx, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER | SSL_MODE_RELEASE_BUFFERS);
  client_ctx = ctx;
}

struct tls_stream *tls_stream_to_instance(int fd, const char *name) {
  static pthread_once_t once = PTHREAD_ONCE_INIT;
  pthread_once(&once, make_client_ctx);
  SSL *ssl = ssl_on_socket(client_ctx, fd);
  if (!ssl || (*name && SSL_set_tlsext_host_name(ssl, (char *)(uintptr_t)name) != 1)) {
    SSL_free(ssl);
    return NULL;
  }
  SSL_set_connect_state(ssl);
  return (struct tls_stream *)(void *)ssl;
}

const char *tls_server_name(const struct tls_stream *t) {
  const char *name = SSL_get_servername((const SSL *)(const void *)t, TLSEXT_NAMETYPE_host_name);
  return name ? name : "";
}

void tls_stream_free(struct tls_stream *t) {
  SSL_free(ssl_of(t));
}

int tls_handshake(struct tls_stream *t, const char **why) {
  ERR_clear_error();
  int rc = SSL_do_handshake(ssl_of(t));
  if (rc == 1 && alpn_challenge_was_answered(ssl_of(t))) {
    *why = "ACME validation finished";
    return -1;
  }
  if (rc == 1)
    return 1;
  int what = SSL_get_error(ssl_of(t), rc);
  if (what == SSL_ERROR_WANT_READ || what == SSL_ERROR_WANT_WRITE)
    return 0;
  const char *reason = ERR_reason_error_string(ERR_peek_error());
  *why = reason ? reason : "the connection was closed";
  ERR_clear_error();
  return -1;
}

static ssize_t failed(SSL *ssl, int rc) {
  switch (SSL_get_error(ssl, rc)) {
  case SSL_ERROR_WANT_READ:
  case SSL_ERROR_WANT_WRITE:
    errno = EAGAIN;
    return -1;
  case SSL_ERROR_ZERO_RETURN:
    return 0;
  default:
    ERR_clear_error();
    if (!SSL_is_server(ssl) && BIO_test_flags(SSL_get_rbio(ssl), BIO_FLAGS_IN_EOF)) /* many servers close without close_notify */
      return 0;
    errno = EIO;
    return -1;
  }
}

/* SSL_get_error() needs an empty queue. To look costs a tenth of what it does to clear it. */
static void clear_errors(void) {
  if (ERR_peek_error())
    ERR_clear_error();
}

ssize_t tls_read(struct tls_stream *t, void *data, size_t len) {
  BIO *bio = SSL_get_rbio(ssl_of(t));
  size_t n;
  set_fd(bio, fd_of(bio), false); /* more may have come since an earlier call emptied it */
  clear_errors();
  int rc = SSL_read_ex(ssl_of(t), data, len, &n);
  return rc == 1 ? (ssize_t)n : failed(ssl_of(t), rc);
}

ssize_t tls_write(struct tls_stream *t, const void *data, size_t len) {
  size_t n;
  clear_errors();
  int rc = SSL_write_ex(ssl_of(t), data, len, &n);
  if (rc == 1)
    return (ssize_t)n;
  ssize_t no = failed(ssl_of(t), rc);
  if (no == 0) { /* the peer reads no more */
    errno = EIO;
    no = -1;
  }
  return no;
}

void tls_end(struct tls_stream *t) {
  ERR_clear_error();
  if (SSL_is_init_finished(ssl_of(t)))
    (void)SSL_shutdown(ssl_of(t));
  ERR_clear_error();
}
