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
#include "common/spec/spec.h"
#include "common/tls/cert.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/rest/program.h"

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
  json_t *request =
      json_pack("{s:s, s:s, s:s, s:s, s:s, s:s, s:s}", "directory", site_certs_directory(ctx->cache), "ca_file", PB_STR(acme->ca_file), "challenge",
                challenge < sizeof challenges / sizeof *challenges ? challenges[challenge] : "", "dns_hook", PB_STR(acme->dns_hook), "email",
                PB_STR(acme->email), "account_key", account_key, "binding_id", PB_STR(acme->eab_key_id));
  if (cert && cert->chain_pem.len && !site_cert_is_of_other_authority(ctx->cache, cert))
    json_object_set_new(request, "renews", json_stringn((const char *)cert->chain_pem.data, cert->chain_pem.len));
  json_t *preflight = task == SITE_ORDER ? preflight_settings(ctx, name) : NULL;
  if (task == SITE_ORDER)
    json_object_set_new(request, "names", json_pack("[s]", name));
  if (preflight)
    json_object_set_new(request, "preflight", preflight);
  return request;
}

/* ---- for lego ---- */

struct credentials {
  const struct controller_context *ctx;
  struct buf value;
  json_t *secrets; /* every value, so that orca-acme can keep them out of errors */
  struct err err;
};

/* Unlike other keys of cluster.toml, never a secret for all projects: each of them could read it, and get certificates for every domain. */
static bool open_credential(void *arg, const char *name, const uint8_t **value, size_t *len) {
  struct credentials *c = arg;
  const Model__Secret *secret = secrets_get(c->ctx->cache, SECRETS_OF_CLUSTER, name, NULL);
  buf_reset(&c->value);
  if (!secret)
    err_set(&c->err, ERR_UNPROCESSABLE, "cluster secret %s is not set: run `orcactl secrets set %s --cluster`", name, name);
  if (!secret || secrets_open(c->ctx->keyring, secret, &c->value, &c->err) < 0)
    return false;
  json_array_append_new(c->secrets, json_string(buf_str(&c->value)));
  *value = c->value.data;
  *len = c->value.len;
  return true;
}

static int add_variable(struct credentials *c, const Model__Pair *variable, json_t *env, struct err *err) {
  struct buf text = BUF_INIT(SECRETS_VALUE_MAX);
  int rc = spec_resolve_secrets(PB_STR(variable->value), open_credential, c, &text, err);
  if (rc < 0 && c->err.code != ERR_NONE)
    *err = c->err;
  if (rc == 0 && json_object_set_new(env, PB_STR(variable->key), json_string(buf_str(&text))) < 0)
    rc = err_set(err, ERR_INVALID, "its secret is not UTF-8 text");
  buf_wipe(&text);
  return rc == 0 ? 0 : err_context(err, "[acme] dns_env, %s for lego", PB_STR(variable->key));
}

static int add_lego(const struct controller_context *ctx, json_t *request, struct err *err) {
  const Model__Acme *acme = api_settings(ctx->cache)->acme;
  char program[PATH_MAX];
  struct credentials c = {.ctx = ctx, .value = BUF_INIT(SECRETS_VALUE_MAX), .secrets = json_array()};
  json_t *env = json_object();
  int rc = program_find("lego", ctx->config->name, program, err);
  for (size_t i = 0; rc == 0 && i < acme->n_dns_env; i++)
    rc = add_variable(&c, acme->dns_env[i], env, err);
  if (rc == 0 &&
      json_object_set_new(request, "lego",
                          json_pack("{s:s, s:s, s:O, s:O, s:s, s:b}", "program", program, "provider", acme->dns_provider, "env", env, "secrets",
                                    c.secrets, "resolver", PB_STR(acme->resolver), "check_propagation", PB_GET(acme, dns_propagation_check, 1))) < 0)
    rc = err_set(err, ERR_MEMORY, "not enough memory for an order");
  json_decref(env);
  json_decref(c.secrets);
  buf_wipe(&c.value);
  return rc;
}

/* ---- lines ---- */

int acme_request(const struct controller_context *ctx, enum site_task task, const char *name, struct buf *line, struct err *err) {
  const Model__Certificate *account = site_cert_get(ctx->cache, SITE_ACCOUNT, NULL);
  struct buf key = BUF_INIT(TLS_PEM_MAX);
  if (task == SITE_ORDER && account && site_cert_open(ctx->keyring, SITE_ACCOUNT, account, &key, err) < 0)
    log_warn("the ACME account's key can't be decrypted: creating a new account", "error", err->msg);
  json_t *request = content(ctx, task, name, key.len ? buf_str(&key) : "");
  buf_wipe(&key);
  if (task == SITE_ORDER && site_cert_is_by_lego(ctx->cache, name) && add_lego(ctx, request, err) < 0) {
    json_decref(request);
    return -1;
  }
  char *text = request ? json_dumps(request, JSON_COMPACT) : NULL;
  json_decref(request);
  size_t len = text ? strlen(text) : 0;
  int rc = text && buf_add(line, text, len) == 0 && buf_add_byte(line, '\n') == 0 ? 0 : err_set(err, ERR_MEMORY, "not enough memory for an order");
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
