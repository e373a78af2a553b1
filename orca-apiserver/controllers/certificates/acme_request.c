#include "orca-apiserver/controllers/certificates/acme_request.h"

#include <fcntl.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "common/log.h"
#include "common/tls/cert.h"
#include "orca-apiserver/access/secrets.h"

#define LETS_ENCRYPT "https://acme-v02.api.letsencrypt.org/directory"

/* Before the first order of a name; else NULL. */
static json_t *preflight_settings(const struct controller_context *ctx, const char *name) {
  const struct api_cache *cache = ctx->cache;
  const Model__ClusterSpec *cluster = api_cache_cluster(cache, NULL);
  const Model__Certificate *cert = site_cert_get(cache, name, NULL);
  struct api_records all = api_records(cache, API_NODES);
  if (cert && cert->chain_pem.len)
    return NULL;
  json_t *nodes = json_array(), *proxies = json_array();
  for (const Model__Node *node; (node = api_next(&all));)
    json_array_append_new(nodes, json_string(PB_STR(node->address)));
  for (size_t i = 0; i < cluster->n_trusted_proxies; i++)
    json_array_append_new(proxies, json_string(cluster->trusted_proxies[i]));
  bool by_alpn = site_cert_challenge(cache, name) == MODEL__ACME_CHALLENGE__ACME_TLS_ALPN_01;
  uint32_t set = by_alpn ? cluster->https_port : cluster->http_port, port = by_alpn ? ctx->config->port_https : ctx->config->port_http;
  return json_pack("{s:s, s:o, s:o, s:i, s:b}", "resolver", PB_STR(cluster->acme->resolver), "nodes", nodes, "proxies", proxies, "port",
                   (int)(set ? set : port), "insist", site_cert_is_held_back(cert, controller_now_ms(ctx)));
}

static json_t *content(const struct controller_context *ctx, enum site_task task, const char *name, const char *account_key) {
  static const char *const challenges[] = {[MODEL__ACME_CHALLENGE__ACME_HTTP_01] = "http-01",
                                           [MODEL__ACME_CHALLENGE__ACME_DNS_01] = "dns-01",
                                           [MODEL__ACME_CHALLENGE__ACME_TLS_ALPN_01] = "tls-alpn-01"};
  const Model__Acme *acme = api_cache_cluster(ctx->cache, NULL)->acme;
  const Model__Certificate *cert = site_cert_get(ctx->cache, name, NULL);
  size_t challenge = site_cert_challenge(ctx->cache, name);
  const char *directory = PB_STR(acme->directory);
  json_t *request =
      json_pack("{s:s, s:s, s:s, s:s, s:s, s:s, s:s}", "directory", *directory ? directory : LETS_ENCRYPT, "ca_file", PB_STR(acme->ca_file),
                "challenge", challenge < sizeof challenges / sizeof *challenges ? challenges[challenge] : "", "dns_hook", PB_STR(acme->dns_hook),
                "email", PB_STR(acme->email), "account_key", account_key, "binding_id", PB_STR(acme->eab_key_id));
  if (cert && cert->chain_pem.len)
    json_object_set_new(request, "renews", json_stringn((const char *)cert->chain_pem.data, cert->chain_pem.len));
  json_t *preflight = task == SITE_ORDER ? preflight_settings(ctx, name) : NULL;
  if (task == SITE_ORDER)
    json_object_set_new(request, "names", json_pack("[s]", name));
  if (preflight)
    json_object_set_new(request, "preflight", preflight);
  return request;
}

int acme_request(const struct controller_context *ctx, enum site_task task, const char *name, struct buf *line, struct err *err) {
  const Model__Certificate *account = site_cert_get(ctx->cache, SITE_ACCOUNT, NULL);
  struct buf key = BUF_INIT(TLS_PEM_MAX);
  if (task == SITE_ORDER && account && site_cert_open(ctx->keyring, SITE_ACCOUNT, account, &key, err) < 0)
    log_warn("the ACME account's key can't be decrypted: creating a new account", "error", err->msg);
  json_t *request = content(ctx, task, name, key.len ? buf_str(&key) : "");
  char *text = request ? json_dumps(request, JSON_COMPACT) : NULL;
  json_decref(request);
  buf_wipe(&key);
  size_t len = text ? strlen(text) : 0;
  int rc = text && buf_add(line, text, len) == 0 && buf_add_byte(line, '\n') == 0 ? 0 : err_set(err, ERR_MEMORY, "no memory for an order");
  if (text)
    crypto_wipe(text, len);
  free(text);
  return rc;
}

int acme_request_open_hook(const struct controller_context *ctx) {
  const Model__ClusterSpec *cluster = api_cache_cluster(ctx->cache, NULL);
  const char *path = cluster && cluster->acme ? PB_STR(cluster->acme->dns_hook) : "";
  struct stat st;
  bool is_program = stat(path, &st) == 0 && S_ISREG(st.st_mode) && access(path, X_OK) == 0; /* so never a key */
  return is_program ? open(path, O_RDONLY | O_CLOEXEC) : -1;
}

int acme_request_binding_key(const struct controller_context *ctx, struct buf *line, struct err *err) {
  const Model__ClusterSpec *cluster = api_cache_cluster(ctx->cache, NULL);
  const char *value = cluster && cluster->acme ? PB_STR(cluster->acme->eab_hmac_key) : "";
  int rc = secrets_resolve(ctx->cache, ctx->keyring, value, line, err);
  if (rc == 0 && (memchr(line->data ? line->data : (const uint8_t *)"", '\n', line->len) || buf_add_byte(line, '\n') < 0))
    rc = err_set(err, ERR_INVALID, "must be one line");
  return rc == 0 ? 0 : err_context(err, "[acme] eab_hmac_key");
}
