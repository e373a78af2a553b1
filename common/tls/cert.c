#include "common/tls/cert.h"

#include <arpa/inet.h>
#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "common/crypto/crypto.h"

#define NAME_MAX_LEN 253
#define BACKDATED 3600 /* clocks of two machines differ */

/* Not a person's terminal: an encrypted key is refused instead of asking. */
static int no_password(char *out, int size, int writing, void *arg) {
  (void)out;
  (void)size;
  (void)writing;
  (void)arg;
  return 0;
}

static BIO *reader(const char *pem, size_t len) {
  return len && len <= TLS_PEM_MAX ? BIO_new_mem_buf(pem, (int)len) : NULL;
}

static X509 *read_certificate(const char *pem, size_t len) {
  BIO *bio = reader(pem, len);
  X509 *cert = bio ? PEM_read_bio_X509(bio, NULL, no_password, NULL) : NULL;
  BIO_free(bio);
  ERR_clear_error();
  return cert;
}

static EVP_PKEY *read_key(const char *pem, size_t len) {
  BIO *bio = reader(pem, len);
  EVP_PKEY *key = bio ? PEM_read_bio_PrivateKey(bio, NULL, no_password, NULL) : NULL;
  BIO_free(bio);
  ERR_clear_error();
  return key;
}

static int take_text(BIO *bio, struct buf *out) {
  char *text;
  long len = BIO_get_mem_data(bio, &text);
  return len > 0 && buf_add(out, text, (size_t)len) == 0 ? 0 : -1;
}

static bool add_name(GENERAL_NAMES *list, const char *text) {
  uint8_t address[16];
  int bytes = inet_pton(AF_INET, text, address) == 1 ? 4 : inet_pton(AF_INET6, text, address) == 1 ? 16 : 0;
  if (!*text || strlen(text) > NAME_MAX_LEN)
    return false;
  GENERAL_NAME *name = GENERAL_NAME_new();
  ASN1_STRING *value = bytes ? ASN1_OCTET_STRING_new() : ASN1_IA5STRING_new();
  if (!name || !value || ASN1_STRING_set(value, bytes ? (const void *)address : text, bytes ? bytes : (int)strlen(text)) != 1) {
    GENERAL_NAME_free(name);
    ASN1_STRING_free(value);
    return false;
  }
  GENERAL_NAME_set0_value(name, bytes ? GEN_IPADD : GEN_DNS, value);
  for (int i = 0; i < sk_GENERAL_NAME_num(list); i++)
    if (GENERAL_NAME_cmp(sk_GENERAL_NAME_value(list, i), name) == 0) {
      GENERAL_NAME_free(name);
      return true;
    }
  if (sk_GENERAL_NAME_push(list, name) > 0)
    return true;
  GENERAL_NAME_free(name);
  return false;
}

/* ---- a request ---- */

static bool request_names(X509_REQ *request, const char *const *names, size_t count) {
  GENERAL_NAMES *list = sk_GENERAL_NAME_new_null();
  STACK_OF(X509_EXTENSION) *extensions = NULL;
  bool ok = list != NULL;
  for (size_t i = 0; ok && i < count; i++)
    ok = add_name(list, names[i]);
  ok = ok && X509V3_add1_i2d(&extensions, NID_subject_alt_name, list, 0, X509V3_ADD_APPEND) == 1 && X509_REQ_add_extensions(request, extensions) == 1;
  sk_X509_EXTENSION_pop_free(extensions, X509_EXTENSION_free);
  sk_GENERAL_NAME_pop_free(list, GENERAL_NAME_free);
  return ok;
}

static bool make_request(EVP_PKEY *key, const char *const *names, size_t count, struct buf *der) {
  X509_REQ *request = X509_REQ_new();
  unsigned char *data = NULL;
  bool ok = request && X509_REQ_set_version(request, X509_REQ_VERSION_1) == 1 && X509_REQ_set_pubkey(request, key) == 1 &&
            (!count || request_names(request, names, count)) && X509_REQ_sign(request, key, EVP_sha256()) > 0;
  int len = ok ? i2d_X509_REQ(request, &data) : -1;
  ok = len > 0 && buf_add(der, data, (size_t)len) == 0;
  OPENSSL_free(data);
  X509_REQ_free(request);
  return ok;
}

int tls_key_and_request(const char *const *names, size_t name_count, struct buf *key_pem, struct buf *request_der, struct err *err) {
  EVP_PKEY *key = EVP_EC_gen("P-256");
  BIO *bio = BIO_new(BIO_s_secmem());
  bool ok = key && bio && PEM_write_bio_PKCS8PrivateKey(bio, key, NULL, NULL, 0, NULL, NULL) == 1 && take_text(bio, key_pem) == 0 &&
            make_request(key, names, name_count, request_der);
  BIO_free(bio);
  EVP_PKEY_free(key);
  ERR_clear_error();
  return ok ? 0 : err_set(err, ERR_INTERNAL, "failed to generate a certificate key");
}

/* ---- signing ---- */

static bool key_is_modern(const EVP_PKEY *key) {
  char group[32];
  size_t len;
  if (EVP_PKEY_is_a(key, "ED25519"))
    return true;
  return EVP_PKEY_is_a(key, "EC") && EVP_PKEY_get_group_name(key, group, sizeof group, &len) == 1 && strcmp(group, SN_X9_62_prime256v1) == 0;
}

/* The public key that a request asks a certificate for; NULL. */
static EVP_PKEY *key_of_request(const uint8_t *der, size_t len, struct err *err) {
  const unsigned char *at = der;
  X509_REQ *request = len && len <= TLS_REQUEST_MAX ? d2i_X509_REQ(NULL, &at, (long)len) : NULL;
  EVP_PKEY *key = request && at == der + len ? X509_REQ_get_pubkey(request) : NULL;
  bool modern = key && key_is_modern(key), own = modern && X509_REQ_verify(request, key) == 1;
  X509_REQ_free(request);
  ERR_clear_error();
  if (own)
    return key;
  EVP_PKEY_free(key);
  err_set(err, ERR_INVALID, "%s",
          !key      ? "not a certificate request"
          : !modern ? "the key must be P-256 or Ed25519"
                    : "the certificate request has an invalid signature");
  return NULL;
}

static bool add_names(X509 *cert, const struct tls_signing *how) {
  GENERAL_NAMES *list = sk_GENERAL_NAME_new_null();
  bool ok = list != NULL;
  for (size_t i = 0; ok && i < how->name_count; i++)
    ok = add_name(list, how->names[i]);
  ok = ok && X509_add1_ext_i2d(cert, NID_subject_alt_name, list, 0, X509V3_ADD_APPEND) == 1;
  sk_GENERAL_NAME_pop_free(list, GENERAL_NAME_free);
  return ok;
}

static bool add_extension(X509 *cert, X509 *ca, int nid, const char *value) {
  X509V3_CTX ctx;
  X509V3_set_ctx(&ctx, ca, cert, NULL, NULL, 0);
  X509_EXTENSION *ext = X509V3_EXT_conf_nid(NULL, &ctx, nid, value);
  bool ok = ext && X509_add_ext(cert, ext, -1) == 1;
  X509_EXTENSION_free(ext);
  return ok;
}

static int64_t seconds(const ASN1_TIME *t) {
  struct tm tm;
  return ASN1_TIME_to_tm(t, &tm) == 1 ? (int64_t)timegm(&tm) : -1;
}

static X509 *sign(EVP_PKEY *key, X509 *ca, EVP_PKEY *ca_key, const struct tls_signing *how, int64_t until) {
  X509 *cert = X509_new();
  uint64_t serial;
  bool ok = cert && crypto_random(&serial, sizeof serial, NULL) == 0 && X509_set_version(cert, X509_VERSION_3) == 1 &&
            ASN1_INTEGER_set_uint64(X509_get_serialNumber(cert), serial >> 1) == 1 &&
            ASN1_TIME_set(X509_getm_notBefore(cert), (time_t)(how->now_s - BACKDATED)) && ASN1_TIME_set(X509_getm_notAfter(cert), (time_t)until) &&
            X509_NAME_add_entry_by_txt(X509_get_subject_name(cert), "CN", MBSTRING_UTF8, (const unsigned char *)how->common_name, -1, -1, 0) == 1 &&
            X509_set_issuer_name(cert, X509_get_subject_name(ca)) == 1 && X509_set_pubkey(cert, key) == 1 &&
            add_extension(cert, ca, NID_basic_constraints, "critical,CA:FALSE") &&
            add_extension(cert, ca, NID_key_usage, "critical,digitalSignature") && add_extension(cert, ca, NID_ext_key_usage, "serverAuth") &&
            add_extension(cert, ca, NID_subject_key_identifier, "hash") && add_extension(cert, ca, NID_authority_key_identifier, "keyid") &&
            add_names(cert, how) && X509_sign(cert, ca_key, EVP_PKEY_is_a(ca_key, "ED25519") ? NULL : EVP_sha256()) > 0;
  if (ok)
    return cert;
  X509_free(cert);
  return NULL;
}

int tls_sign(const uint8_t *request_der, size_t len, const struct tls_signing *how, struct buf *chain_pem, int64_t *ret_not_after_s,
             struct err *err) {
  EVP_PKEY *key = key_of_request(request_der, len, err);
  if (!key)
    return -1;
  X509 *ca = read_certificate(how->ca_pem, strlen(how->ca_pem)), *cert = NULL;
  EVP_PKEY *ca_key = read_key(how->ca_key_pem, strlen(how->ca_key_pem));
  BIO *bio = BIO_new(BIO_s_mem());
  int64_t ca_until = ca ? seconds(X509_get0_notAfter(ca)) : 0, until = how->now_s + how->life_s;
  int rc = -1;
  if (until > ca_until)
    until = ca_until;
  if (!ca || !ca_key || X509_check_private_key(ca, ca_key) != 1)
    err_set(err, ERR_CORRUPT, "the cluster CA certificate does not match its private key");
  else if (until <= how->now_s)
    err_set(err, ERR_INVALID, "the cluster's CA has expired");
  else if (!bio || !(cert = sign(key, ca, ca_key, how, until)) || PEM_write_bio_X509(bio, cert) != 1 || PEM_write_bio_X509(bio, ca) != 1 ||
           take_text(bio, chain_pem) < 0)
    err_set(err, ERR_INTERNAL, "failed to create a certificate");
  else
    rc = 0;
  if (rc == 0)
    *ret_not_after_s = until;
  BIO_free(bio);
  X509_free(cert);
  X509_free(ca);
  EVP_PKEY_free(ca_key);
  EVP_PKEY_free(key);
  ERR_clear_error();
  return rc;
}

/* ---- a new CA ---- */

#define CA_DAYS 3650

static X509 *sign_ca(EVP_PKEY *key, const char *cluster_id) {
  X509 *cert = X509_new();
  uint64_t serial;
  char common_name[64];
  snprintf(common_name, sizeof common_name, "orca cluster %s", cluster_id);
  X509_NAME *name = cert ? X509_get_subject_name(cert) : NULL;
  bool ok = cert && crypto_random(&serial, sizeof serial, NULL) == 0 && X509_set_version(cert, X509_VERSION_3) == 1 &&
            ASN1_INTEGER_set_uint64(X509_get_serialNumber(cert), serial >> 1) == 1 && X509_gmtime_adj(X509_getm_notBefore(cert), -3600) &&
            X509_time_adj_ex(X509_getm_notAfter(cert), CA_DAYS, 0, NULL) &&
            X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_UTF8, (const unsigned char *)common_name, -1, -1, 0) == 1 &&
            X509_set_issuer_name(cert, name) == 1 && X509_set_pubkey(cert, key) == 1 &&
            add_extension(cert, cert, NID_basic_constraints, "critical,CA:TRUE,pathlen:0") &&
            add_extension(cert, cert, NID_key_usage, "critical,keyCertSign,cRLSign") &&
            add_extension(cert, cert, NID_subject_key_identifier, "hash") && X509_sign(cert, key, EVP_sha256()) > 0;
  if (!ok) {
    X509_free(cert);
    return NULL;
  }
  return cert;
}

int tls_new_ca(const char *cluster_id, struct buf *key_pem, struct buf *cert_pem, struct err *err) {
  EVP_PKEY *key = EVP_EC_gen("P-256");
  X509 *cert = key ? sign_ca(key, cluster_id) : NULL;
  BIO *key_text = BIO_new(BIO_s_secmem()), *cert_text = BIO_new(BIO_s_mem());
  bool ok = cert && key_text && cert_text && PEM_write_bio_PKCS8PrivateKey(key_text, key, NULL, NULL, 0, NULL, NULL) == 1 &&
            PEM_write_bio_X509(cert_text, cert) == 1 && take_text(key_text, key_pem) == 0 && take_text(cert_text, cert_pem) == 0;
  BIO_free(key_text);
  BIO_free(cert_text);
  X509_free(cert);
  EVP_PKEY_free(key);
  ERR_clear_error();
  return ok ? 0 : err_set(err, ERR_INTERNAL, "failed to create the cluster CA");
}

/* ---- reading ---- */

/* A longer name is cut. */
static void name_text(const X509_NAME *name, char *out, size_t size) {
  BIO *bio = BIO_new(BIO_s_mem());
  char *text;
  long len = bio && X509_NAME_print_ex(bio, name, 0, XN_FLAG_RFC2253) >= 0 ? BIO_get_mem_data(bio, &text) : 0;
  size_t used = len <= 0 ? 0 : (size_t)len < size ? (size_t)len : size - 1;
  if (used)
    memcpy(out, text, used);
  out[used] = 0;
  BIO_free(bio);
}

int tls_certificate_read(const char *pem, size_t len, struct tls_certificate *ret, struct err *err) {
  X509 *cert = read_certificate(pem, len);
  unsigned char digest[EVP_MAX_MD_SIZE];
  unsigned n = 0;
  if (!cert || X509_digest(cert, EVP_sha256(), digest, &n) != 1) {
    X509_free(cert);
    return err_set(err, ERR_INVALID, "not a certificate");
  }
  ret->not_before_s = seconds(X509_get0_notBefore(cert));
  ret->not_after_s = seconds(X509_get0_notAfter(cert));
  crypto_hex(digest, n, ret->sha256);
  name_text(X509_get_issuer_name(cert), ret->issuer, sizeof ret->issuer);
  X509_free(cert);
  return 0;
}

bool tls_certificate_covers(const char *pem, size_t len, const char *name) {
  X509 *cert = read_certificate(pem, len);
  struct in6_addr any;
  bool ip = inet_pton(AF_INET, name, &any) == 1 || inet_pton(AF_INET6, name, &any) == 1;
  bool covers = cert && (ip ? X509_check_ip_asc(cert, name, 0) : X509_check_host(cert, name, 0, 0, NULL)) == 1;
  X509_free(cert);
  return covers;
}

/* The text's certificates in their order; the caller frees. */
static STACK_OF(X509) * read_chain(const char *pem, size_t len) {
  STACK_OF(X509) *chain = sk_X509_new_null();
  BIO *bio = chain ? reader(pem, len) : NULL;
  for (X509 *cert; bio && (cert = PEM_read_bio_X509(bio, NULL, no_password, NULL));)
    if (sk_X509_push(chain, cert) <= 0)
      X509_free(cert);
  BIO_free(bio);
  ERR_clear_error();
  return chain;
}

int tls_pair_check(const char *chain_pem, size_t chain_len, const char *key_pem, size_t key_len, const char *name, int64_t now_s, struct err *err) {
  STACK_OF(X509) *chain = read_chain(chain_pem, chain_len);
  EVP_PKEY *key = read_key(key_pem, key_len);
  X509 *cert = chain && sk_X509_num(chain) ? sk_X509_value(chain, 0) : NULL;
  struct tls_certificate dates = {0};
  int broken = 0;
  for (int i = 0; cert && i + 1 < sk_X509_num(chain) && !broken; i++)
    if (X509_check_issued(sk_X509_value(chain, i + 1), sk_X509_value(chain, i)) != X509_V_OK)
      broken = i + 1;
  int rc = 0;
  if (!cert)
    rc = err_set(err, ERR_INVALID, "the certificate must be in PEM format, starting with -----BEGIN CERTIFICATE-----");
  else if (!key)
    rc = err_set(err, ERR_INVALID, "the key must be in unencrypted PEM format, starting with -----BEGIN PRIVATE KEY-----");
  else if (X509_check_private_key(cert, key) != 1)
    rc = err_set(err, ERR_INVALID, "the private key does not match the certificate");
  else if (broken)
    rc = err_set(err, ERR_INVALID, "the chain is broken: certificate %d is not signed by certificate %d (the leaf certificate must come first)",
                 broken, broken + 1);
  else if (!tls_certificate_covers(chain_pem, chain_len, name))
    rc = err_set(err, ERR_INVALID, "the certificate is not valid for %.200s", name);
  else if (tls_certificate_read(chain_pem, chain_len, &dates, err) < 0)
    rc = -1;
  else if (dates.not_after_s <= now_s)
    rc = err_set(err, ERR_INVALID, "the certificate has expired");
  else if (dates.not_before_s > now_s)
    rc = err_set(err, ERR_INVALID, "the certificate is not valid yet");
  EVP_PKEY_free(key);
  sk_X509_pop_free(chain, X509_free);
  ERR_clear_error();
  return rc;
}

void tls_wipe(struct buf *b) {
  if (b->data)
    crypto_wipe(b->data, b->size);
  buf_free(b);
}
