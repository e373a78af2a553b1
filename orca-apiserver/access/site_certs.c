#include "orca-apiserver/access/site_certs.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "common/spec/spec.h"
#include "common/tls/cert.h"
#include "orca-apiserver/access/rule_secrets.h"
#include "orca-apiserver/state/json_out.h"
#include "orca-apiserver/state/records.h"

#define DAY_MS (INT64_C(24) * 3600 * 1000)
#define UNUSED_DAYS 30
#define MINUTE_MS (INT64_C(60) * 1000)
#define LETS_ENCRYPT "https://acme-v02.api.letsencrypt.org/directory"
#define LETS_ENCRYPT_STAGING "https://acme-staging-v02.api.letsencrypt.org/directory"

static void key_of(char key[KEY_MAX], const char *name) {
  snprintf(key, KEY_MAX, "%s%.*s", KEY_CERTIFICATES, SITE_NAME_MAX - 1, name);
}

const Model__Certificate *site_cert_get(const struct api_cache *cache, const char *name, uint64_t *mod) {
  char key[KEY_MAX];
  key_of(key, name);
  return api_record_at(cache, API_CERTIFICATES, key, mod);
}

const Model__Certificate *site_cert_serving(const struct api_cache *cache, const char *name, char served_by[SITE_NAME_MAX]) {
  const Model__Certificate *cert = site_cert_get(cache, name, NULL);
  const char *dot = strchr(name, '.');
  snprintf(served_by, SITE_NAME_MAX, "%.*s", SITE_NAME_MAX - 1, name);
  if ((cert && cert->chain_pem.len) || !dot || strlen(dot) >= SITE_NAME_MAX - 1)
    return cert && cert->chain_pem.len ? cert : NULL;
  snprintf(served_by, SITE_NAME_MAX, "*%.*s", SITE_NAME_MAX - 2, dot);
  cert = site_cert_get(cache, served_by, NULL);
  return cert && cert->chain_pem.len ? cert : NULL;
}

void site_cert_put(struct storec_txn *txn, const char *name, const Model__Certificate *cert) {
  char key[KEY_MAX];
  key_of(key, name);
  storec_put_message(txn, key, &cert->base, 0);
}

void site_cert_write(struct storec_txn *txn, const char *name, uint64_t mod, const Model__Certificate *cert) {
  char key[KEY_MAX];
  key_of(key, name);
  api_put_at(txn, key, mod, cert ? &cert->base : NULL);
}

int site_cert_set_chain(Model__Certificate *cert, const char *chain_pem, int64_t now_ms, struct err *err) {
  struct tls_certificate read;
  size_t len = strlen(chain_pem);
  if (tls_certificate_read(chain_pem, len, &read, err) < 0)
    return -1;
  char *copy = xstrdup(chain_pem);
  free(cert->chain_pem.data);
  cert->has_chain_pem = 1;
  cert->chain_pem = (ProtobufCBinaryData){.len = len, .data = (uint8_t *)copy};
  PB_SET(cert, not_after_ms, read.not_after_s * 1000);
  PB_SET(cert, issued_ms, now_ms);
  PB_SET(cert, expiry_reported, 0);
  PB_SET(cert, renewal_requested, 0);
  PB_SET(cert, renewal_start_ms, 0); /* the window was the old one's */
  PB_SET(cert, renewal_end_ms, 0);
  PB_SET(cert, renew_ms, 0);
  return 0;
}

void site_cert_set_checks(Model__Certificate *cert, const json_t *checks) {
  for (size_t i = 0; i < cert->n_checks; i++)
    pb_free(cert->checks[i]);
  free(cert->checks);
  cert->n_checks = 0;
  cert->checks = xcalloc(json_array_size(checks) + 1, sizeof *cert->checks);
  size_t i;
  json_t *one;
  json_array_foreach(checks, i, one) {
    const char *check = json_string_value(json_object_get(one, "check")), *text = json_string_value(json_object_get(one, "text"));
    if (!check || !text)
      continue;
    Model__CertificateCheck *to = pb_new(&model__certificate_check__descriptor);
    to->check = xstrdup(check);
    to->text = xstrdup(text);
    PB_SET(to, level, (uint32_t)json_integer_value(json_object_get(one, "level")));
    cert->checks[cert->n_checks++] = to;
  }
}

/* ---- from whom ---- */

const char *site_certs_directory(const struct api_cache *cache) {
  const Model__Acme *acme = api_settings(cache)->acme;
  return acme && *PB_STR(acme->directory) ? acme->directory : LETS_ENCRYPT;
}

bool site_cert_is_of_other_authority(const struct api_cache *cache, const Model__Certificate *cert) {
  return *PB_STR(cert->directory) && strcmp(cert->directory, site_certs_directory(cache)) != 0;
}

const char *site_cert_likely_directory(const struct api_cache *cache, const Model__Certificate *cert) {
  struct tls_certificate read;
  struct err err;
  bool is_staging =
      tls_certificate_read((const char *)cert->chain_pem.data, cert->chain_pem.len, &read, &err) == 0 && strstr(read.issuer, "(STAGING)");
  return is_staging ? LETS_ENCRYPT_STAGING : site_certs_directory(cache);
}

/* No browser trusts the staging server's certificates: a try of it must not replace those that work. */
static bool is_to_be_replaced(const struct api_cache *cache, const Model__Certificate *cert) {
  return cert->renewal_requested || (site_cert_is_of_other_authority(cache, cert) && strcmp(site_certs_directory(cache), LETS_ENCRYPT_STAGING) != 0);
}

/* ---- when ---- */

static int64_t time_of(const json_t *object, const char *key) {
  const char *text = json_string_value(json_object_get(object, key));
  int64_t ms;
  return text && api_time_parse(text, &ms) == 0 && ms > 0 ? ms : 0;
}

/* RFC 9773 section 4.2 and 4.3: a uniformly random time in the window, and bounds for the pace. */
void site_cert_set_renewal(Model__Certificate *cert, const json_t *renewal, int64_t now_ms, uint32_t random) {
  int64_t start = time_of(renewal, "start"), end = time_of(renewal, "end");
  int64_t pace = json_integer_value(json_object_get(renewal, "retry_after")) * 1000;
  const char *reason = json_string_value(json_object_get(renewal, "explanation"));
  if (!start || end < start)
    start = end = 0;
  if (start != cert->renewal_start_ms || end != cert->renewal_end_ms) {
    PB_SET(cert, renewal_start_ms, start);
    PB_SET(cert, renewal_end_ms, end);
    PB_SET(cert, renew_ms, start + (int64_t)((double)(end - start) * random / UINT32_MAX));
  }
  if (!pace)
    pace = start ? 6 * 60 * MINUTE_MS : DAY_MS; /* an authority without this service may get it */
  PB_SET(cert, renewal_ask_ms, now_ms + (pace < MINUTE_MS ? MINUTE_MS : pace > DAY_MS ? DAY_MS : pace));
  free(cert->renewal_reason);
  cert->renewal_reason = start && reason && *reason ? xstrdup(reason) : NULL;
}

int64_t site_cert_renew_at(const Model__Certificate *cert, const char *name) {
  int64_t life = cert->not_after_ms - cert->issued_ms, spread = life / 30 < DAY_MS ? life / 30 : DAY_MS;
  /* Later would leave no time for a second try; earlier, an authority with a wrong clock would cause one order after the other. */
  int64_t first = cert->issued_ms + life / 100, last = cert->not_after_ms - life / 10;
  if (cert->renew_ms)
    return cert->renew_ms < first ? first : cert->renew_ms < last ? cert->renew_ms : last;
  uint8_t hash[32];
  crypto_sha256(name, strlen(name), hash);
  return cert->issued_ms + life / 3 * 2 - (spread > 0 ? (hash[0] << 8 | hash[1]) * spread / 65536 : 0);
}

bool site_cert_is_held_back(const Model__Certificate *cert, int64_t now_ms) {
  return !cert || !cert->held_back_ms || now_ms - cert->held_back_ms < 60 * MINUTE_MS;
}

/* Public CAs refuse more than five failed validations of a name per hour. */
int64_t site_cert_backoff_ms(uint32_t failures) {
  static const int64_t minutes[] = {1, 5, 15, 60, 180, 720};
  size_t last = sizeof minutes / sizeof *minutes - 1, n = failures ? failures - 1 : 0;
  return minutes[n < last ? n : last] * MINUTE_MS;
}

Model__AcmeChallenge site_cert_challenge(const struct api_cache *cache, const char *name) {
  const Model__ClusterSpec *cluster = api_cache_cluster(cache, NULL);
  if (*name == '*')
    return MODEL__ACME_CHALLENGE__ACME_DNS_01;
  return cluster && cluster->acme ? PB_GET(cluster->acme, challenge, MODEL__ACME_CHALLENGE__ACME_HTTP_01) : MODEL__ACME_CHALLENGE__ACME_HTTP_01;
}

bool site_cert_is_by_lego(const struct api_cache *cache, const char *name) {
  const Model__Acme *acme = api_settings(cache)->acme;
  return acme && *PB_STR(acme->dns_provider) && site_cert_challenge(cache, name) == MODEL__ACME_CHALLENGE__ACME_DNS_01;
}

const char *site_cert_not_ordered(const struct api_cache *cache, const char *name) {
  const Model__Certificate *cert = site_cert_get(cache, name, NULL);
  if (cert && cert->own)
    return "it uses a custom certificate, which must be renewed manually";
  const Model__Acme *acme = api_settings(cache)->acme;
  size_t len = strlen(name);
  uint8_t address[16];
  if (!acme || !*PB_STR(acme->email))
    return "[acme] email is not set in cluster.toml";
  if (site_cert_challenge(cache, name) == MODEL__ACME_CHALLENGE__ACME_DNS_01 && !*PB_STR(acme->dns_hook) && !*PB_STR(acme->dns_provider))
    return *name == '*' ? "a wildcard domain requires [acme] dns_provider, dns_hook, or a custom certificate"
                        : "neither [acme] dns_provider nor dns_hook is set in cluster.toml";
  if (len >= SITE_NAME_MAX)
    return "the name is too long";
  if (inet_pton(AF_INET, name, address) == 1 || strchr(name, ':'))
    return "it is an IP address, not a hostname";
  /* A private CA may validate any name. */
  if (!*PB_STR(acme->directory) && (!strchr(name, '.') || (len > 10 && strcmp(name + len - 10, ".localhost") == 0)))
    return "a public CA cannot validate a local hostname";
  return NULL;
}

/* Changed settings may be the remedy for the last error: then its delay does not count. */
static int64_t due_at(const struct api_cache *cache, const char *name) {
  uint64_t changed, settings_changed;
  const Model__Certificate *cert = site_cert_get(cache, name, &changed);
  if (!cert)
    return 0;
  (void)api_cache_cluster(cache, &settings_changed);
  int64_t renew = cert->chain_pem.len && !is_to_be_replaced(cache, cert) ? site_cert_renew_at(cert, name) : 0;
  return renew > cert->next_try_ms || settings_changed > changed ? renew : cert->next_try_ms;
}

void site_certs_each(const struct api_cache *cache, site_name_fn *found, void *arg) {
  char ascii[SPEC_DOMAIN_MAX], of_api[SPEC_DOMAIN_MAX];
  if (spec_api_domain(api_cache_cluster(cache, NULL), of_api) && spec_domain_ascii(of_api, ascii))
    found(arg, ascii, NULL);
  struct api_records all = api_records(cache, API_SERVICES);
  for (const Model__Service *service; (service = api_next(&all));) {
    const Model__ServiceSpec *spec = api_service_spec(cache, service);
    for (size_t n = 0; spec && spec->port && n < spec->n_domains; n++)
      if (spec_domain_ascii(spec->domains[n], ascii))
        found(arg, ascii, service);
  }
}

struct next_task {
  const struct api_cache *cache;
  int64_t now_ms, at_ms;
  enum site_task task;
  char *name;
  struct api_smap used, client_cas;
};

static void consider(struct next_task *next, enum site_task task, const char *name, int64_t at_ms) {
  if (at_ms < next->now_ms)
    at_ms = next->now_ms;
  if (next->task != SITE_NOTHING && at_ms >= next->at_ms)
    return;
  next->task = task;
  next->at_ms = at_ms;
  snprintf(next->name, SITE_NAME_MAX, "%.*s", SITE_NAME_MAX - 1, name);
}

static char exactly[1], by_wildcard[1]; /* two addresses, as values of next_task.used */

/* Remembers the name, and the wildcard that would serve it. */
static void add_used(struct next_task *next, const char *name) {
  char wildcard[SPEC_DOMAIN_MAX + 1];
  const char *dot = strchr(name, '.');
  snprintf(wildcard, sizeof wildcard, "*%s", dot ? dot : "");
  *api_smap_slot(&next->used, name) = exactly;
  void **above = api_smap_slot(&next->used, wildcard);
  if (!*above)
    *above = by_wildcard;
}

/* Wildcards come first, since they may spare the other names their orders. */
static void consider_wildcard(void *arg, const char *name, const Model__Service *service) {
  struct next_task *next = arg;
  (void)service;
  add_used(next, name);
  if (*name == '*' && !site_cert_not_ordered(next->cache, name))
    consider(next, SITE_ORDER, name, due_at(next->cache, name));
}

/* Until when a name without a certificate needs none, because a wildcard's serves it; 0: it needs one. Authorities limit new names for each week.
 *
 * A client CA belongs to one certificate. And any deployer can provide a certificate that nobody trusts: that counts only for services, and where a
 * service has the wildcard itself. */
static int64_t spared_until(const struct next_task *next, const char *name, const Model__Service *service) {
  char served_by[SITE_NAME_MAX];
  const Model__Certificate *cert = site_cert_serving(next->cache, name, served_by);
  if (!cert || strcmp(served_by, name) == 0 || api_smap_get(&next->client_cas, name) || api_smap_get(&next->client_cas, served_by))
    return 0;
  bool is_wanted = api_smap_get(&next->used, served_by) == exactly;
  if (cert->own ? !service || !is_wanted : site_cert_is_of_other_authority(next->cache, cert))
    return 0;
  int64_t margin = (cert->not_after_ms - cert->issued_ms) / 12; /* less than is left when a renewal begins */
  return cert->not_after_ms - (margin < 7 * DAY_MS ? margin : 7 * DAY_MS);
}

static void consider_name(void *arg, const char *name, const Model__Service *service) {
  struct next_task *next = arg;
  const Model__Certificate *cert = site_cert_get(next->cache, name, NULL);
  if (site_cert_not_ordered(next->cache, name))
    return;
  int64_t spared = spared_until(next, name, service), due = due_at(next->cache, name);
  consider(next, SITE_ORDER, name, spared > due ? spared : due);
  if (cert && spared > next->now_ms)
    consider(next, SITE_FORGET, name, 0);
  else if (cert && cert->chain_pem.len && !*PB_STR(cert->directory))
    consider(next, SITE_NOTE_ISSUER, name, 0);
  else if (cert && cert->chain_pem.len && !site_cert_is_of_other_authority(next->cache, cert))
    consider(next, SITE_ASK_RENEWAL, name, cert->renewal_ask_ms);
}

static void consider_record(struct next_task *next, const char *name, const Model__Certificate *cert) {
  const char *by = api_smap_get(&next->used, name);
  bool used = by == exactly || (by == by_wildcard && cert->not_after_ms > next->now_ms);
  if (strcmp(name, SITE_ACCOUNT) == 0 || strcmp(name, SITE_ORDER_RECORD) == 0)
    return;
  if (used != !cert->unused_ms)
    consider(next, used ? SITE_MARK_USED : SITE_MARK_UNUSED, name, 0);
  else if (!used)
    consider(next, SITE_REMOVE, name, cert->unused_ms + UNUSED_DAYS * DAY_MS);
  else if (cert->chain_pem.len && !cert->expiry_reported && (cert->own || *PB_STR(cert->last_error)))
    consider(next, SITE_REPORT_EXPIRY, name, cert->not_after_ms - (cert->not_after_ms - cert->issued_ms) / 5);
}

enum site_task site_certs_next(const struct api_cache *cache, int64_t now_ms, char name[SITE_NAME_MAX], int64_t *ret_at_ms) {
  struct next_task next = {.cache = cache, .now_ms = now_ms, .name = name};
  struct api_records all = api_records(cache, API_CERTIFICATES);
  rule_client_cas(cache, &next.client_cas);
  site_certs_each(cache, consider_wildcard, &next);
  site_certs_each(cache, consider_name, &next);
  for (const Model__Certificate *certificate; (certificate = api_next(&all));)
    consider_record(&next, all.key + strlen(KEY_CERTIFICATES), certificate);
  api_smap_clear(&next.used, NULL);
  api_smap_clear(&next.client_cas, NULL);
  *ret_at_ms = next.at_ms;
  return next.task;
}

/* ---- private keys ---- */

static int aad_of(const char *key_id, const char *name, char out[SITE_NAME_MAX + 64]) {
  return snprintf(out, SITE_NAME_MAX + 64, "%s/certificate/%s", key_id, name);
}

int site_cert_seal(const struct keyring_key *key, const char *name, Model__Certificate *cert, const char *key_pem, size_t len, struct err *err) {
  char aad[SITE_NAME_MAX + 64];
  struct buf sealed = BUF_INIT(TLS_PEM_MAX + 64);
  if (crypto_seal(key->key, aad, (size_t)aad_of(key->id, name, aad), key_pem, len, &sealed, err) < 0) {
    buf_free(&sealed);
    return -1;
  }
  free(cert->key_id);
  free(cert->sealed_key.data);
  cert->key_id = xstrdup(key->id);
  cert->has_sealed_key = 1;
  cert->sealed_key.data = buf_take(&sealed, &cert->sealed_key.len);
  return 0;
}

int site_cert_open(const struct keyring *ring, const char *name, const Model__Certificate *cert, struct buf *key_pem, struct err *err) {
  char aad[SITE_NAME_MAX + 64];
  const struct keyring_key *key = keyring_find(ring, PB_STR(cert->key_id));
  if (!key)
    return err_set(err, ERR_NOT_FOUND, "certificate for %s: its key is encrypted with a master.key that is missing on this master", name);
  return crypto_open(key->key, aad, (size_t)aad_of(key->id, name, aad), cert->sealed_key.data, cert->sealed_key.len, key_pem, err);
}

/* ---- for proxies ---- */

static bool same_bytes(const ProtobufCBinaryData *a, const ProtobufCBinaryData *b) {
  return a->len == b->len && (!a->len || memcmp(a->data, b->data, a->len) == 0);
}

/* A record that was only encrypted again has the same chain. */
bool site_cert_concerns_proxies(const Model__Certificate *old, const Model__Certificate *now) {
  static const Model__Certificate none = MODEL__CERTIFICATE__INIT;
  static const Model__AcmeOrder no_order = MODEL__ACME_ORDER__INIT;
  const Model__Certificate *a = old ? old : &none, *b = now ? now : &none;
  const Model__AcmeOrder *x = a->order ? a->order : &no_order, *y = b->order ? b->order : &no_order;
  return !same_bytes(&a->chain_pem, &b->chain_pem) || strcmp(PB_STR(x->token), PB_STR(y->token)) != 0;
}

uint64_t site_version(const struct api_cache *cache) {
  struct crypto_sha256 hash;
  uint8_t digest[32];
  uint64_t version;
  struct api_records all = api_records(cache, API_CERTIFICATES);
  crypto_sha256_start(&hash);
  for (const Model__Certificate *cert; (cert = api_next(&all));) {
    const char *token = cert->order ? PB_STR(cert->order->token) : "";
    if (!cert->chain_pem.len && !*token)
      continue;
    crypto_sha256_add(&hash, all.key, strlen(all.key) + 1);
    crypto_sha256_add(&hash, token, strlen(token) + 1);
    crypto_sha256_add(&hash, cert->chain_pem.data, cert->chain_pem.len);
  }
  rule_secrets_hash(cache, &hash);
  crypto_sha256_end(&hash, digest);
  memcpy(&version, digest, sizeof version);
  return version | 1;
}

static void add_challenge(Node__Sites *sites, const Model__AcmeOrder *order) {
  if (!order || !*PB_STR(order->token))
    return;
  Node__Challenge *challenge = pb_new(&node__challenge__descriptor);
  challenge->token = xstrdup(order->token);
  challenge->key_authorization = xstrdup(PB_STR(order->key_authorization));
  challenge->alpn_name = xstrdup(PB_STR(order->alpn_name));
  sites->challenges = xmemdup(&challenge, sizeof challenge);
  sites->n_challenges = 1;
}

void site_message_free(Node__Sites *sites) {
  for (size_t i = 0; sites && i < sites->n_sites; i++)
    if (sites->sites[i]->key_pem.data)
      crypto_wipe(sites->sites[i]->key_pem.data, sites->sites[i]->key_pem.len);
  for (size_t i = 0; sites && i < sites->n_secrets; i++)
    if (sites->secrets[i]->value.data)
      crypto_wipe(sites->secrets[i]->value.data, sites->secrets[i]->value.len);
  pb_free(sites);
}

static Node__Site *site_of(const struct keyring *ring, const char *name, const Model__Certificate *cert, const char *client_ca) {
  struct err err;
  struct buf key_pem = BUF_INIT(TLS_PEM_MAX);
  if (site_cert_open(ring, name, cert, &key_pem, &err) < 0) {
    buf_wipe(&key_pem);
    return NULL;
  }
  Node__Site *site = pb_new(&node__site__descriptor);
  site->names = xmalloc(sizeof *site->names);
  site->names[site->n_names++] = xstrdup(name);
  site->has_key_pem = site->has_chain_pem = 1;
  site->key_pem.data = buf_take(&key_pem, &site->key_pem.len);
  site->chain_pem = (ProtobufCBinaryData){cert->chain_pem.len, xmemdup(cert->chain_pem.data, cert->chain_pem.len)};
  site->client_ca_pem = xstrdup(client_ca);
  return site;
}

Node__Sites *site_message(const struct api_cache *cache, const struct keyring *ring) {
  struct api_records all = api_records(cache, API_CERTIFICATES);
  Node__Sites *sites = pb_new(&node__sites__descriptor);
  const Model__Certificate *record = site_cert_get(cache, SITE_ORDER_RECORD, NULL);
  add_challenge(sites, record ? record->order : NULL);
  struct api_smap cas = {0};
  rule_client_cas(cache, &cas);
  sites->sites = xcalloc(all.count + 1, sizeof *sites->sites);
  for (const Model__Certificate *cert; (cert = api_next(&all));) {
    const char *name = all.key + strlen(KEY_CERTIFICATES);
    Node__Site *site = cert->chain_pem.len ? site_of(ring, name, cert, api_smap_get(&cas, name)) : NULL;
    if (site)
      sites->sites[sites->n_sites++] = site;
  }
  api_smap_clear(&cas, NULL);
  rule_secrets_add(cache, ring, sites);
  return sites;
}
