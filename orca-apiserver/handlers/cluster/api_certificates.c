/* /api/v1/certificates: the domains of the visible services with their certificates, or the reason why one is missing; and certificates that users
 * provide. */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/spec/spec.h"
#include "common/tls/cert.h"
#include "orca-apiserver/access/auth.h"
#include "orca-apiserver/access/domains.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/access/site_certs.h"
#include "orca-apiserver/handlers/cluster/api_certificates.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/views/certificate_view.h"

static void domain_json(struct api_request *r, const char *service, const char *domain, struct api_json *json) {
  api_json_object(json, NULL);
  api_json_str(json, "name", domain);
  api_json_str(json, "service", service);
  certificate_view_summary(&r->api->cache, api_now_ms(r->api), domain, json);
  api_json_object_end(json);
}

void api_get_certificates(struct api_request *r) {
  const struct api_cache *cache = &r->api->cache;
  struct api_records all = api_records(cache, API_SERVICES);
  char of_api[SPEC_DOMAIN_MAX];
  struct api_json json = api_reply_json(r, 200);
  api_json_array(&json, "certificates");
  if (spec_api_domain(api_cache_cluster(cache, NULL), of_api))
    domain_json(r, "", of_api, &json);
  for (const Model__Service *service; (service = api_next(&all));) {
    const Model__Revision *revision = api_cache_revision(cache, PB_STR(service->project), PB_STR(service->name), service->revision);
    char id[INSTANCE_ID_MAX];
    if (!revision || !revision->spec || !api_auth_sees(cache, &r->who, PB_STR(service->project)))
      continue;
    snprintf(id, sizeof id, "%s/%s", PB_STR(service->project), PB_STR(service->name));
    for (size_t n = 0; n < revision->spec->n_domains; n++)
      domain_json(r, id, revision->spec->domains[n], &json);
  }
  api_json_array_end(&json);
  api_reply_end(r);
}

struct wanting {
  struct api_request *request;
  const char *name;
  struct api_json *json; /* NULL: only looks whether there is one */
  bool found;
};

static void wanting_service(void *arg, const char *name, const Model__Service *service) {
  struct wanting *w = arg;
  char id[INSTANCE_ID_MAX] = "";
  if (strcmp(name, w->name) != 0 || (service && !api_auth_sees(&w->request->api->cache, &w->request->who, PB_STR(service->project))))
    return;
  w->found = true;
  if (service)
    snprintf(id, sizeof id, "%s/%s", PB_STR(service->project), PB_STR(service->name));
  if (w->json && service)
    api_json_str(w->json, NULL, id);
}

bool api_find_domain(struct api_request *r, char name[SPEC_DOMAIN_MAX]) {
  const struct api_cache *cache = &r->api->cache;
  if (!spec_domain_ascii(r->param, name)) {
    api_fail_with(r, ERR_INVALID, "invalid domain: %.100s", r->param);
    return false;
  }
  for (char *c = name; *c; c++) /* stored names are in lower case */
    *c = (char)tolower(*c);
  struct wanting who = {.request = r, .name = name};
  site_certs_each(cache, wanting_service, &who);
  if (!who.found && (api_auth_is_limited(cache, &r->who) || !site_cert_get(cache, name, NULL))) {
    api_fail_with(r, ERR_NOT_FOUND, "no service has the domain %s", name);
    return false;
  }
  return true;
}

void api_get_certificate(struct api_request *r) {
  const struct api_cache *cache = &r->api->cache;
  char name[SPEC_DOMAIN_MAX];
  if (!api_find_domain(r, name))
    return;
  struct api_json json = api_reply_json(r, 200);
  struct wanting who = {.request = r, .name = name, .json = &json};
  api_json_str(&json, "name", name);
  api_json_array(&json, "services");
  site_certs_each(cache, wanting_service, &who);
  api_json_array_end(&json);
  certificate_view_summary(cache, api_now_ms(r->api), name, &json);
  certificate_view_detail(cache, api_now_ms(r->api), name, &json);
  api_reply_end(r);
}

/* ---- certificates provided by users ---- */

struct change {
  char name[SITE_NAME_MAX];
  Model__Certificate *cert; /* NULL: delete */
};

static void change_free(void *ctx) {
  struct change *c = ctx;
  pb_free(c->cert);
  free(c);
}

static int build_change(struct api_write *w, struct storec_txn *txn, struct err *err) {
  const struct change *c = w->ctx;
  uint64_t mod;
  const Model__Certificate *before = site_cert_get(&w->api->cache, c->name, &mod);
  if (!c->cert && !(before && before->own))
    return err_set(err, ERR_NOT_FOUND, "%s has no custom certificate", c->name);
  const char *current = secrets_current_key(&w->api->cache, NULL);
  if (c->cert && *current && strcmp(current, PB_STR(c->cert->key_id)) != 0)
    return err_set(err, ERR_BUSY, "the master key was rotated during the request: try again");
  secrets_if_key_stays(&w->api->cache, txn);
  site_cert_write(txn, c->name, mod, c->cert);
  api_service_event(w->api, txn, w->request, c->cert ? "certificate.set" : "certificate.removed", "", "", "%s: custom certificate", c->name);
  return 0;
}

static void answer_change(struct api_write *w) {
  const struct change *c = w->ctx;
  api_reply_one(w->request, "name", c->name);
}

/* NULL: the request was answered, because the name is invalid or belongs to a service that the token can't see. */
static struct change *change_new(struct api_request *r) {
  char ascii[SPEC_DOMAIN_MAX], *domains[] = {ascii}, nobody[] = "";
  Model__ServiceSpec claim = MODEL__SERVICE_SPEC__INIT;
  api_audit_target(r, "", "certificate of %s", r->param);
  if (!spec_domain_ascii(r->param, ascii) || strlen(ascii) >= SITE_NAME_MAX) {
    api_fail_with(r, ERR_INVALID, "invalid domain: %.100s", r->param);
    return NULL;
  }
  claim.project = claim.name = nobody;
  claim.domains = domains;
  claim.n_domains = 1;
  if (api_domain_of_others(&r->api->cache, &claim, api_request_sees, r) ||
      api_domain_is_reserved(api_cache_cluster(&r->api->cache, NULL), ascii, api_request_sees, r)) {
    api_fail_with(r, ERR_DENIED, "%s belongs to another project", ascii);
    return NULL;
  }
  if (api_domain_of_api(api_cache_cluster(&r->api->cache, NULL), &claim) && !api_auth_is_cluster_admin(&r->api->cache, &r->who)) {
    api_fail_with(r, ERR_DENIED, "%s is the API domain: this requires an admin token for all projects", ascii);
    return NULL;
  }
  struct change *c = xcalloc(1, sizeof *c);
  snprintf(c->name, sizeof c->name, "%.*s", SITE_NAME_MAX - 1, ascii);
  return c;
}

static int fill(struct api_request *r, struct change *c, const char *chain, const char *key_pem, struct err *err) {
  int64_t now = api_now_ms(r->api);
  const struct keyring_key *key = keyring_current(&r->api->keyring, secrets_current_key(&r->api->cache, NULL), err);
  if (!key || tls_pair_check(chain, strlen(chain), key_pem, strlen(key_pem), c->name, now / 1000, err) < 0)
    return -1;
  c->cert = pb_new(&model__certificate__descriptor);
  PB_SET(c->cert, own, 1);
  if (site_cert_set_chain(c->cert, chain, now, err) < 0)
    return -1;
  return site_cert_seal(key, c->name, c->cert, key_pem, strlen(key_pem), err);
}

void api_put_certificate(struct api_request *r) {
  const char *chain = json_string_value(json_object_get(r->json, "chain")), *key = json_string_value(json_object_get(r->json, "key"));
  struct err err;
  struct change *c = change_new(r);
  if (!c)
    return;
  if (!chain || !key || json_object_size(r->json) != 2)
    err_set(&err, ERR_INVALID, "expected only `chain` and `key`, in PEM format");
  else if (fill(r, c, chain, key, &err) == 0) {
    api_write_start(r, build_change, answer_change, c, change_free);
    return;
  }
  api_fail(r, &err);
  change_free(c);
}

/* ---- another try ---- */

static int build_retry(struct api_write *w, struct storec_txn *txn, struct err *err) {
  const struct change *c = w->ctx;
  uint64_t mod;
  const Model__Certificate *before = site_cert_get(&w->api->cache, c->name, &mod);
  if (!before)
    return err_set(err, ERR_NOT_FOUND, "no certificate was ordered for %s", c->name);
  if (!*PB_STR(before->last_error))
    return err_set(err, ERR_CONFLICT, "%s has no failed order to retry; to replace a valid certificate, run `orcactl cert renew`", c->name);
  Model__Certificate cert = *before; /* shares its texts */
  PB_SET(&cert, next_try_ms, 0);
  site_cert_write(txn, c->name, mod, &cert);
  return 0;
}

void api_post_certificate_retry(struct api_request *r) {
  struct change *c = change_new(r);
  if (c)
    api_write_start(r, build_retry, answer_change, c, change_free);
}

static int build_renew(struct api_write *w, struct storec_txn *txn, struct err *err) {
  const struct change *c = w->ctx;
  const struct api_cache *cache = &w->api->cache;
  uint64_t mod;
  char served_by[SITE_NAME_MAX];
  struct wanting who = {.request = w->request, .name = c->name};
  const Model__Certificate *before = site_cert_get(cache, c->name, &mod);
  const char *why_not = site_cert_not_ordered(cache, c->name);
  site_certs_each(cache, wanting_service, &who);
  if (!who.found)
    return err_set(err, ERR_NOT_FOUND, "no service has the domain %s", c->name);
  if (why_not)
    return err_set(err, ERR_CONFLICT, "cannot order a certificate for %s: %s", c->name, why_not);
  if (!before && site_cert_serving(cache, c->name, served_by))
    return err_set(err, ERR_CONFLICT, "%s uses the certificate for %s: renew that certificate instead", c->name, served_by);
  if (!before)
    return err_set(err, ERR_CONFLICT, "the first certificate for %s is being ordered", c->name);
  Model__Certificate cert = *before; /* shares its texts */
  PB_SET(&cert, renewal_requested, 1);
  PB_SET(&cert, next_try_ms, 0);
  site_cert_write(txn, c->name, mod, &cert);
  return 0;
}

void api_post_certificate_renew(struct api_request *r) {
  struct change *c = change_new(r);
  if (c)
    api_write_start(r, build_renew, answer_change, c, change_free);
}

void api_delete_certificate(struct api_request *r) {
  struct change *c = change_new(r);
  if (c)
    api_write_start(r, build_change, answer_change, c, change_free);
}
