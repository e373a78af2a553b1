#include "orca-apiserver/access/rule_secrets.h"

#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/log.h"
#include "common/spec/spec.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/state/records.h"

bool rule_secret_name(const Model__ServiceSpec *spec, char name[65]) {
  static const char mark[] = "${secrets.";
  const char *text = spec && spec->proxy ? PB_STR(spec->proxy->basic_auth) : "";
  size_t len = strncmp(text, mark, sizeof mark - 1) == 0 ? strcspn(text + sizeof mark - 1, "}") : 0;
  if (!len || len > 64)
    return false;
  memcpy(name, text + sizeof mark - 1, len);
  name[len] = 0;
  return true;
}

bool rule_concerns_sites(const Model__ServiceSpec *spec) {
  char name[65];
  return (spec && spec->proxy && spec->proxy->client_ca) || rule_secret_name(spec, name);
}

void rule_client_cas(const struct api_cache *cache, struct api_smap *ret) {
  struct api_records all = api_records(cache, API_SERVICES);
  for (const Model__Service *s; (s = api_next(&all));) {
    const Model__ServiceSpec *spec = api_service_spec(cache, s);
    for (size_t n = 0; spec && spec->proxy && spec->proxy->client_ca && n < spec->n_domains; n++) {
      char ascii[SPEC_DOMAIN_MAX];
      if (spec_domain_ascii(spec->domains[n], ascii))
        *api_smap_slot(ret, ascii) = spec->proxy->client_ca;
    }
  }
}

typedef void secret_fn(void *arg, const char *project, const char *name, const Model__Secret *secret);

/* Calls found once for each secret that a revision names and that exists. */
static void each(const struct api_cache *cache, secret_fn *found, void *arg) {
  struct api_smap seen = {0};
  struct api_records all = api_records(cache, API_REVISIONS);
  for (const Model__Revision *r; (r = api_next(&all));) {
    char name[65], id[160];
    if (!rule_secret_name(r->spec, name))
      continue;
    snprintf(id, sizeof id, "%.64s/%s", PB_STR(r->project), name);
    if (api_smap_has(&seen, id))
      continue;
    api_smap_slot(&seen, id);
    const Model__Secret *secret = secrets_find(cache, PB_STR(r->project), name);
    if (secret)
      found(arg, PB_STR(r->project), name, secret);
  }
  api_smap_clear(&seen, NULL);
}

static void hash_one(void *arg, const char *project, const char *name, const Model__Secret *secret) {
  char text[256];
  int len = snprintf(text, sizeof text, "%.64s/%s %s %llu", project, name, PB_STR(secret->project), (unsigned long long)PB_GET(secret, version, 0));
  crypto_sha256_add(arg, text, (size_t)len + 1);
}

void rule_secrets_hash(const struct api_cache *cache, struct crypto_sha256 *hash) {
  struct api_smap cas = {0};
  each(cache, hash_one, hash);
  rule_client_cas(cache, &cas);
  for (size_t i = 0; i < cas.count; i++) {
    crypto_sha256_add(hash, cas.list[i].key, strlen(cas.list[i].key) + 1);
    crypto_sha256_add(hash, cas.list[i].value, strlen(cas.list[i].value) + 1);
  }
  api_smap_clear(&cas, NULL);
}

struct adding {
  const struct keyring *ring;
  Node__Sites *sites;
};

static void add_one(void *arg, const char *project, const char *name, const Model__Secret *secret) {
  struct adding *a = arg;
  struct err err;
  struct buf plain = BUF_INIT(SECRETS_VALUE_MAX);
  if (secrets_open(a->ring, secret, &plain, &err) < 0) {
    log_error("failed to send a routing rule's secret to the proxies", "project", project, "secret", name, "error", err.msg);
    buf_free(&plain);
    return;
  }
  Node__RuleSecret *one = pb_new(&node__rule_secret__descriptor);
  one->project = xstrdup(project);
  one->name = xstrdup(name);
  one->has_value = 1;
  one->value.data = buf_take(&plain, &one->value.len);
  a->sites->secrets = xreallocarray(a->sites->secrets, a->sites->n_secrets + 1, sizeof one);
  a->sites->secrets[a->sites->n_secrets++] = one;
}

void rule_secrets_add(const struct api_cache *cache, const struct keyring *ring, Node__Sites *sites) {
  struct adding a = {ring, sites};
  each(cache, add_one, &a);
}
