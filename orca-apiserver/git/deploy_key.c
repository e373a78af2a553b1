#include "orca-apiserver/git/deploy_key.h"

#include <openssl/evp.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/git_address.h"
#include "orca-apiserver/access/auth.h"
#include "orca-apiserver/access/projects.h"
#include "orca-apiserver/access/secrets.h"

#define TYPE "ssh-ed25519"
#define KEY_LEN 32
#define LINE_LEN 70

/* ---- OpenSSH's formats: RFC 4253, section 6.6, and PROTOCOL.key of OpenSSH ---- */

static void add_u32(struct buf *to, uint32_t n) {
  const uint8_t bytes[4] = {(uint8_t)(n >> 24), (uint8_t)(n >> 16), (uint8_t)(n >> 8), (uint8_t)n};
  buf_add(to, bytes, sizeof bytes);
}

static void add_string(struct buf *to, const void *data, size_t len) {
  add_u32(to, (uint32_t)len);
  buf_add(to, data, len);
}

static void add_public(struct buf *to, const uint8_t key[KEY_LEN]) {
  add_string(to, TYPE, strlen(TYPE));
  add_string(to, key, KEY_LEN);
}

static void add_base64(struct buf *to, const struct buf *data, size_t line) {
  char text[CRYPTO_BASE64_LEN(DEPLOY_KEY_TEXT_MAX) + 1];
  crypto_base64(data->data, data->len, text);
  for (size_t at = 0, len = strlen(text); at < len; at += line)
    buf_printf(to, "%.*s%s", (int)line, text + at, line < len ? "\n" : "");
  crypto_wipe(text, sizeof text);
}

static int write_pair(const uint8_t public[KEY_LEN], const uint8_t private[KEY_LEN], const char *comment, struct buf *to, struct err *err) {
  static const char magic[] = "openssh-key-v1"; /* with its NUL */
  struct buf blob = BUF_INIT(DEPLOY_KEY_TEXT_MAX), file = BUF_INIT(DEPLOY_KEY_TEXT_MAX), inner = BUF_INIT(DEPLOY_KEY_TEXT_MAX);
  uint8_t both[2 * KEY_LEN];
  uint32_t check;
  int rc = crypto_random(&check, sizeof check, err);
  memcpy(both, private, KEY_LEN);
  memcpy(both + KEY_LEN, public, KEY_LEN);
  add_public(&blob, public);
  add_u32(&inner, check);
  add_u32(&inner, check);
  add_public(&inner, public);
  add_string(&inner, both, sizeof both);
  add_string(&inner, comment, strlen(comment));
  for (uint8_t pad = 1; inner.len % 8; pad++)
    buf_add_byte(&inner, pad);
  buf_add(&file, magic, sizeof magic);
  add_string(&file, "none", 4); /* no cipher: it is sealed with the cluster's key */
  add_string(&file, "none", 4);
  add_string(&file, "", 0);
  add_u32(&file, 1);
  add_string(&file, blob.data, blob.len);
  add_string(&file, inner.data, inner.len);
  if (rc == 0 && (buf_failed(&blob) || buf_failed(&inner) || buf_failed(&file)))
    rc = err_set(err, ERR_MEMORY, "not enough memory for a key");
  if (rc == 0) {
    buf_add_str(to, TYPE " ");
    add_base64(to, &blob, DEPLOY_KEY_TEXT_MAX * 2);
    buf_printf(to, " %s\n-----BEGIN OPENSSH PRIVATE KEY-----\n", comment);
    add_base64(to, &file, LINE_LEN);
    buf_add_str(to, "-----END OPENSSH PRIVATE KEY-----\n");
    rc = buf_failed(to) ? err_set(err, ERR_MEMORY, "not enough memory for a key") : 0;
  }
  crypto_wipe(both, sizeof both);
  buf_wipe(&inner);
  buf_wipe(&file);
  buf_free(&blob);
  return rc;
}

int deploy_key_make(const char *comment, struct buf *to, struct err *err) {
  uint8_t public[KEY_LEN], private[KEY_LEN];
  size_t public_len = sizeof public, private_len = sizeof private;
  EVP_PKEY *key = EVP_PKEY_Q_keygen(NULL, NULL, "ED25519");
  bool ok = key && EVP_PKEY_get_raw_public_key(key, public, &public_len) == 1 && EVP_PKEY_get_raw_private_key(key, private, &private_len) == 1;
  int rc = ok ? write_pair(public, private, comment, to, err) : err_set(err, ERR_INTERNAL, "OpenSSL failed to generate a key");
  EVP_PKEY_free(key);
  crypto_wipe(private, sizeof private);
  return rc;
}

/* ---- the stored pair ---- */

int deploy_key_put(const struct api_cache *cache, const struct keyring *ring, const char *project, const struct buf *pair, int64_t now_ms,
                   struct storec_txn *txn, struct err *err) {
  char name[KEY_MAX];
  secrets_git_key_name(project, name);
  return secrets_put_internal(cache, ring, SECRETS_OF_GIT, name, pair, now_ms, txn, err);
}

static int read_part(const struct api_cache *cache, const struct keyring *ring, const char *project, bool private, struct buf *to, struct err *err) {
  struct buf pair = BUF_INIT(SECRETS_VALUE_MAX);
  char name[KEY_MAX];
  if (!secrets_has_git_key(cache, project))
    return 0;
  secrets_git_key_name(project, name);
  int rc = secrets_open_internal(cache, ring, SECRETS_OF_GIT, name, &pair, err);
  const char *text = buf_str(&pair);
  size_t line = strcspn(text, "\n");
  if (rc == 0)
    rc = private ? buf_add_str(to, text + line + (text[line] != 0)) : buf_add(to, text, line);
  buf_wipe(&pair);
  return rc;
}

int deploy_key_public(const struct api_cache *cache, const struct keyring *ring, const char *project, struct buf *to, struct err *err) {
  return read_part(cache, ring, project, false, to, err);
}

int deploy_key_private(const struct api_cache *cache, const struct keyring *ring, const char *project, struct buf *to, struct err *err) {
  return read_part(cache, ring, project, true, to, err);
}

int deploy_key_for_build(const struct api_cache *cache, const struct keyring *ring, const Model__ServiceSpec *spec, struct buf *to, struct err *err) {
  const Model__GitRepo *infra = api_settings(cache)->git;
  const char *project = api_project_origin(cache, spec->project), *repo = PB_STR(spec->build->repo);
  bool given = project_gets_repository(cache, project, repo);
  /* Hosts take a deploy key for one repository only, and the infra repository has the cluster's. */
  if (given && (!secrets_has_git_key(cache, project) || (infra && git_address_same(PB_STR(infra->repo), repo))))
    project = "";
  return deploy_key_private(cache, ring, project, to, err);
}
