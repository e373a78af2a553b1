#include "common/tls/tickets.h"

#include <openssl/core_names.h>
#include <openssl/evp.h>
#include <openssl/rand.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "common/crypto/crypto.h"
#include "common/tls/tickets_internal.h"

struct tls_tickets {
  pthread_mutex_t lock;
  struct tls_ticket_keys keys;
  EVP_CIPHER *cipher;
};

struct tls_tickets *tls_tickets_new(const struct tls_ticket_keys *kept, struct err *err) {
  struct tls_tickets *t = calloc(1, sizeof *t);
  if (!t || !(t->cipher = EVP_CIPHER_fetch(NULL, "AES-256-CBC", NULL))) {
    free(t);
    err_set(err, ERR_MEMORY, "out of memory for TLS ticket keys");
    return NULL;
  }
  pthread_mutex_init(&t->lock, NULL);
  if (kept)
    t->keys = *kept;
  return t;
}

void tls_tickets_free(struct tls_tickets *t) {
  if (!t)
    return;
  crypto_wipe(&t->keys, sizeof t->keys);
  EVP_CIPHER_free(t->cipher);
  pthread_mutex_destroy(&t->lock);
  free(t);
}

static bool is_set(const struct tls_ticket_key *key) {
  static const struct tls_ticket_key none;
  return memcmp(key->name, none.name, sizeof none.name) != 0;
}

int tls_tickets_rotate(struct tls_tickets *t, int64_t now_s, struct tls_ticket_keys *ret, struct err *err) {
  /* Only the caller's thread changes them. A clock that was set back makes a new key, too. */
  int64_t age = now_s - t->keys.since_s;
  if (is_set(&t->keys.now) && age >= 0 && age < TLS_TICKETS_PERIOD_S)
    return 0;
  struct tls_ticket_keys next = {.since_s = now_s};
  if (age >= 0 && age < 2 * TLS_TICKETS_PERIOD_S)
    next.before = t->keys.now;
  if (crypto_random(&next.now, sizeof next.now, err) < 0)
    return -1;
  pthread_mutex_lock(&t->lock);
  t->keys = next;
  pthread_mutex_unlock(&t->lock);
  *ret = next;
  crypto_wipe(&next, sizeof next);
  return 1;
}

/* ---- OpenSSL's callback ---- */

static int tickets_index(void) {
  static int index = -1;
  if (index < 0) /* the first call comes before there are threads that serve */
    index = SSL_CTX_get_ex_new_index(0, NULL, NULL, NULL, NULL);
  return index;
}

/* Returns 0 for an unknown key, 2 for the one before. */
static int choose_key(struct tls_tickets *t, const uint8_t *name, struct tls_ticket_key *ret) {
  pthread_mutex_lock(&t->lock);
  bool is_now = !name || memcmp(name, t->keys.now.name, sizeof ret->name) == 0;
  bool is_before = !is_now && is_set(&t->keys.before) && memcmp(name, t->keys.before.name, sizeof ret->name) == 0;
  *ret = is_before ? t->keys.before : t->keys.now;
  pthread_mutex_unlock(&t->lock);
  return is_now ? 1 : is_before ? 2 : 0;
}

static int on_ticket(SSL *ssl, unsigned char name[16], unsigned char *iv, EVP_CIPHER_CTX *cipher, EVP_MAC_CTX *mac, int sealing) {
  struct tls_tickets *t = SSL_CTX_get_ex_data(SSL_get_SSL_CTX(ssl), tickets_index());
  struct tls_ticket_key key;
  char digest[] = "SHA256";
  if (!t)
    return 0;
  int rc = choose_key(t, sealing ? NULL : name, &key);
  if (sealing) {
    memcpy(name, key.name, sizeof key.name);
    rc = RAND_bytes(iv, EVP_CIPHER_get_iv_length(t->cipher)) == 1 && EVP_EncryptInit_ex2(cipher, t->cipher, key.seal, iv, NULL) == 1 ? 1 : -1;
  } else if (rc > 0 && EVP_DecryptInit_ex2(cipher, t->cipher, key.seal, iv, NULL) != 1) {
    rc = -1;
  }
  OSSL_PARAM params[] = {OSSL_PARAM_construct_octet_string(OSSL_MAC_PARAM_KEY, key.sign, sizeof key.sign),
                         OSSL_PARAM_construct_utf8_string(OSSL_MAC_PARAM_DIGEST, digest, 0), OSSL_PARAM_construct_end()};
  if (rc > 0 && EVP_MAC_CTX_set_params(mac, params) != 1)
    rc = -1;
  crypto_wipe(&key, sizeof key);
  return rc;
}

void tls_tickets_attach(SSL_CTX *ctx, struct tls_tickets *t) {
  if (SSL_CTX_get_ex_data(ctx, tickets_index()) == t) /* it is in use already */
    return;
  SSL_CTX_set_ex_data(ctx, tickets_index(), t);
  SSL_CTX_set_tlsext_ticket_key_evp_cb(ctx, on_ticket);
}
