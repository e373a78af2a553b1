#include "orca-apiserver/gateway/cluster_ca.h"

#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/tls/cert.h"
#include "orca-apiserver/gateway/certificate.h"

const char *cluster_ca_replacement(const struct api_cache *cache) {
  size_t count;
  const struct api_smap_entry *found = api_smap_prefix(&cache->tables[API_SECRETS], KEY_CLUSTER_CA, &count);
  return count ? found->key + strlen(KEY_CLUSTER_CA) : NULL;
}

/* The secret has the key first, then the certificate. */
static int read_pem(const struct api *api, const char *file, bool is_private, struct buf *pem, struct err *err) {
  const char *name = cluster_ca_replacement(&api->cache);
  if (!name)
    return api_read_key_file(api, file, is_private, pem, err);
  return secrets_open_internal(&api->cache, &api->keyring, SECRETS_OF_CA, name, pem, err) < 0 ? err_context(err, "the cluster's CA") : 0;
}

int cluster_ca_certificate(const struct api *api, char out[API_CA_MAX], struct err *err) {
  struct buf pem = BUF_INIT(TLS_PEM_MAX);
  int rc = read_pem(api, "ca.pem", false, &pem, err);
  const char *certificate = rc == 0 ? strstr(buf_str(&pem), "-----BEGIN CERTIFICATE-----") : NULL;
  if (certificate && strlen(certificate) < API_CA_MAX)
    memcpy(out, certificate, strlen(certificate) + 1);
  else if (rc == 0)
    rc = err_set(err, ERR_INTERNAL, "%.300s/ca.pem is not a CA certificate", api->config->key_dir);
  else if (err->code == ERR_NOT_FOUND) /* not the client's mistake */
    err->code = ERR_INTERNAL;
  tls_wipe(&pem);
  return rc;
}

int64_t cluster_ca_expires_ms(struct api *api, struct err *err) {
  const char *name = PB_STR(cluster_ca_replacement(&api->cache));
  if (api->ca_expiry.ms && strcmp(api->ca_expiry.name, name) == 0)
    return api->ca_expiry.ms;

  char pem[API_CA_MAX];
  struct tls_certificate ca;
  if (cluster_ca_certificate(api, pem, err) < 0)
    return 0;
  if (tls_certificate_read(pem, strlen(pem), &ca, err) < 0)
    return 0;

  snprintf(api->ca_expiry.name, sizeof api->ca_expiry.name, "%s", name);
  api->ca_expiry.ms = ca.not_after_s * 1000;
  return api->ca_expiry.ms;
}

int cluster_ca_key(const struct api *api, struct buf *pem, struct err *err) {
  return read_pem(api, "apiserver/ca.key", true, pem, err);
}

int cluster_ca_replace(struct api *api, struct storec_txn *txn, char ret_sha256[65], struct err *err) {
  const char *old = cluster_ca_replacement(&api->cache);
  struct buf both = BUF_INIT(TLS_PEM_MAX);
  struct tls_certificate ca;
  int rc = tls_new_ca(api->config->cluster_id, &both, &both, err) < 0 || tls_certificate_read(buf_str(&both), both.len, &ca, err) < 0
               ? -1
               : secrets_put_internal(&api->cache, &api->keyring, SECRETS_OF_CA, ca.sha256, &both, api_now_ms(api), txn, err);
  tls_wipe(&both);
  if (rc < 0)
    return -1;
  if (old)
    secrets_delete_internal(SECRETS_OF_CA, old, txn);
  api_serialize_spec_change(api, txn); /* of two replacements at once, the second must delete the first one's */
  memcpy(ret_sha256, ca.sha256, sizeof ca.sha256);
  return 0;
}
