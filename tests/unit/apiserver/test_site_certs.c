/* The choice and time of the next certificate order. */
#include "tests/unit/apiserver/world.h"

#include "orca-apiserver/access/site_certs.h"
#include "orca-apiserver/state/json_out.h"

#define DAY (INT64_C(24) * 3600 * 1000)
#define NOW (T0 + 1000 * DAY)

static void put_acme(struct world *w, const char *directory, const char *dns_hook) {
  Model__ClusterSpec cluster = MODEL__CLUSTER_SPEC__INIT;
  Model__Acme acme = MODEL__ACME__INIT;
  acme.email = TEXT("ops@example.com");
  acme.directory = (char *)(uintptr_t)directory;
  acme.dns_hook = (char *)(uintptr_t)dns_hook;
  cluster.acme = &acme;
  put(w, KEY_CLUSTER, &cluster.base);
}

static void put_certificate(struct world *w, const char *name, int64_t issued, int64_t until, int64_t next_try, bool own) {
  char key[KEY_MAX];
  uint8_t chain[] = "PEM";
  Model__Certificate cert = MODEL__CERTIFICATE__INIT;
  snprintf(key, sizeof key, "%s%s", KEY_CERTIFICATES, name);
  cert.has_chain_pem = issued != 0;
  cert.chain_pem = (ProtobufCBinaryData){.len = issued ? 3 : 0, .data = chain};
  PB_SET(&cert, issued_ms, issued);
  PB_SET(&cert, not_after_ms, until);
  PB_SET(&cert, next_try_ms, next_try);
  PB_SET(&cert, own, own);
  PB_SET(&cert, renewal_ask_ms, NOW + 1000 * DAY);
  PB_SET(&cert, expiry_reported, 1);
  cert.directory = own || !issued ? NULL : TEXT(site_certs_directory(&w->api.cache));
  put(w, key, &cert.base);
}

static void put_domain(struct world *w, const char *service, const char *domain) {
  put_service(w, "shop", service, 1, 1);
  put_revision(w, "shop", service, 1, "x:1", domain);
}

/* "": none. */
static const char *next(struct world *w, int64_t *at) {
  static char name[SITE_NAME_MAX];
  name[0] = 0;
  *at = 0;
  return site_certs_next(&w->api.cache, NOW, name, at) ? name : "";
}

static void no_orders_without_an_acme_email(void **state) {
  (void)state;
  struct world *w = world_new();
  int64_t at;
  put_domain(w, "a", "a.example.com");
  assert_string_equal(next(w, &at), "");
  put_acme(w, NULL, NULL);
  assert_string_equal(next(w, &at), "a.example.com");
  assert_true(at == NOW);
  world_free(w);
}

static void unverifiable_names_are_not_ordered(void **state) {
  (void)state;
  static const char *const names[] = {"a.localhost", "intranet", "10.0.0.1", "*.example.com"};
  int64_t at;
  for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
    struct world *w = world_new();
    put_domain(w, "a", names[i]);
    put_acme(w, NULL, NULL);
    assert_string_equal(next(w, &at), "");
    assert_non_null(site_cert_not_ordered(&w->api.cache, names[i]));
    put_acme(w, "https://ca.internal/dir", "/etc/orca/dns-hook"); /* a private server may, and a wildcard goes by DNS */
    assert_string_equal(next(w, &at), i == 2 ? "" : names[i]);
    world_free(w);
  }
}

static void the_earliest_order_is_next(void **state) {
  (void)state;
  struct world *w = world_new();
  int64_t at;
  put_acme(w, NULL, NULL);
  put_domain(w, "fresh", "fresh.example.com");
  put_domain(w, "failed", "failed.example.com");
  put_domain(w, "own", "own.example.com");
  put_certificate(w, "fresh.example.com", NOW - DAY, NOW + 89 * DAY, 0, false);
  put_certificate(w, "failed.example.com", 0, 0, NOW + 5000, false);
  put_certificate(w, "own.example.com", NOW - 100 * DAY, NOW - DAY, 0, true); /* over, and not ours to renew */
  assert_string_equal(next(w, &at), "failed.example.com");
  assert_true(at == NOW + 5000);
  put_certificate(w, "failed.example.com", NOW, NOW + 90 * DAY, 0, false);
  assert_string_equal(next(w, &at), "fresh.example.com");
  assert_in_range(at, NOW + 58 * DAY, NOW + 59 * DAY); /* two thirds of its life, up to a day earlier */
  /* A renewal that fails waits, and what is there serves on. */
  put_certificate(w, "fresh.example.com", NOW - 70 * DAY, NOW + 20 * DAY, NOW + 7000, false);
  assert_string_equal(next(w, &at), "fresh.example.com");
  assert_true(at == NOW + 7000);
  world_free(w);
}

/* Returns the next task, and moves its time into *at. */
static enum site_task task(struct world *w, int64_t now, int64_t *at) {
  char name[SITE_NAME_MAX];
  return site_certs_next(&w->api.cache, now, name, at);
}

static void put_state(struct world *w, const char *key, int64_t unused, bool own) {
  uint8_t chain[] = "PEM";
  Model__Certificate cert = MODEL__CERTIFICATE__INIT;
  cert.has_chain_pem = 1;
  cert.chain_pem = (ProtobufCBinaryData){.len = 3, .data = chain};
  PB_SET(&cert, issued_ms, NOW);
  PB_SET(&cert, not_after_ms, NOW + 90 * DAY);
  PB_SET(&cert, renewal_ask_ms, NOW + 1000 * DAY);
  PB_SET(&cert, unused_ms, unused);
  PB_SET(&cert, own, own);
  put(w, key, &cert.base);
}

static void changed_settings_end_the_delay(void **state) {
  (void)state;
  struct world *w = world_new();
  int64_t at;
  put_acme(w, NULL, NULL);
  put_domain(w, "a", "a.example.com");
  put_certificate(w, "a.example.com", 0, 0, NOW + 5000, false);
  assert_true(*next(w, &at) && at == NOW + 5000);
  put_acme(w, "https://ca.internal/dir", NULL);
  assert_true(*next(w, &at) && at == NOW);
  world_free(w);
}

static void unused_certificates_are_removed(void **state) {
  (void)state;
  struct world *w = world_new();
  int64_t at;
  put_state(w, "/certs/account", 0, false);
  put_state(w, "/certs/.order", 0, false);
  assert_int_equal(task(w, NOW, &at), SITE_NOTHING);
  put_state(w, "/certs/old.example.com", 0, false);
  assert_int_equal(task(w, NOW, &at), SITE_MARK_UNUSED);
  put_state(w, "/certs/old.example.com", NOW, false);
  assert_int_equal(task(w, NOW, &at), SITE_REMOVE);
  assert_true(at == NOW + 30 * DAY);
  put_domain(w, "a", "old.example.com");
  assert_int_equal(task(w, NOW, &at), SITE_MARK_USED);
  /* A wildcard is in use as long as it serves a name below it. */
  put_state(w, "/certs/old.example.com", 0, false);
  put_state(w, "/certs/*.example.com", 0, false);
  assert_int_equal(task(w, NOW, &at), SITE_NOTHING);
  assert_int_equal(task(w, NOW + 91 * DAY, &at), SITE_MARK_UNUSED);
  world_free(w);
}

static void a_certificate_that_nobody_renews_is_reported(void **state) {
  (void)state;
  struct world *w = world_new();
  int64_t at;
  put_domain(w, "a", "a.example.com");
  put_state(w, "/certs/a.example.com", 0, true);
  assert_int_equal(task(w, NOW, &at), SITE_REPORT_EXPIRY);
  assert_true(at == NOW + 72 * DAY);
  world_free(w);
}

static Model__Certificate *stored(struct world *w, const char *name) {
  return PB_BORROW(site_cert_get(&w->api.cache, name, NULL));
}

static void another_authority_replaces_certificates(void **state) {
  (void)state;
  static const char staging[] = "https://acme-staging-v02.api.letsencrypt.org/directory";
  struct world *w = world_new();
  int64_t at;
  put_acme(w, staging, NULL);
  put_domain(w, "a", "a.example.com");
  put_certificate(w, "a.example.com", NOW - DAY, NOW + 89 * DAY, 0, false);
  assert_true(task(w, NOW, &at) == SITE_ORDER && at > NOW + 50 * DAY);
  put_acme(w, NULL, NULL);
  assert_true(task(w, NOW, &at) == SITE_ORDER && at == NOW);
  /* Trying the staging server leaves a trusted certificate alone. */
  put_certificate(w, "a.example.com", NOW - DAY, NOW + 89 * DAY, 0, false);
  put_acme(w, staging, NULL);
  assert_true(task(w, NOW, &at) == SITE_ORDER && at > NOW + 50 * DAY);
  PB_SET(stored(w, "a.example.com"), renewal_requested, 1);
  assert_true(task(w, NOW, &at) == SITE_ORDER && at == NOW);
  put_state(w, "/certs/a.example.com", 0, false); /* as an older release has stored it */
  assert_int_equal(task(w, NOW, &at), SITE_NOTE_ISSUER);
  world_free(w);
}

static void a_wildcard_spares_other_names_their_orders(void **state) {
  (void)state;
  struct world *w = world_new();
  int64_t at;
  put_acme(w, NULL, "/etc/orca/dns-hook");
  put_domain(w, "a", "pr-1.example.com");
  put_domain(w, "z", "*.example.com");
  assert_string_equal(next(w, &at), "*.example.com");
  put_certificate(w, "*.example.com", 0, 0, NOW + 5000, false); /* while it fails, they get their own */
  assert_string_equal(next(w, &at), "pr-1.example.com");
  put_certificate(w, "*.example.com", NOW - DAY, NOW + 89 * DAY, 0, false);
  assert_string_equal(next(w, &at), "*.example.com");
  assert_true(at > NOW + 50 * DAY);
  put_certificate(w, "*.example.com", NOW - 84 * DAY, NOW + 6 * DAY, NOW + DAY, false); /* likewise before it ends */
  assert_string_equal(next(w, &at), "pr-1.example.com");
  put_certificate(w, "*.example.com", NOW - DAY, NOW + 89 * DAY, 0, false);
  put_certificate(w, "pr-1.example.com", 0, 0, NOW + 5000, false);
  assert_int_equal(task(w, NOW, &at), SITE_FORGET);
  put_domain(w, "a", "deeper.pr-1.example.com");
  assert_string_equal(next(w, &at), "deeper.pr-1.example.com");
  world_free(w);
}

static void some_names_need_their_own_beside_a_wildcard(void **state) {
  (void)state;
  struct world *w = world_new();
  int64_t at;
  put_acme(w, NULL, NULL);
  put_domain(w, "a", "a.example.com");
  put_certificate(w, "*.example.com", NOW - DAY, NOW + 89 * DAY, 0, true); /* provided, and of no service */
  assert_true(task(w, NOW, &at) == SITE_ORDER && at == NOW);
  put_domain(w, "z", "*.example.com");
  assert_true(task(w, NOW, &at) == SITE_ORDER && at == NOW + 82 * DAY);
  Model__ServiceSpec *spec = PB_BORROW(api_spec(&w->api.cache, "shop", "a", 1));
  spec->proxy = pb_new(&model__proxy_rules__descriptor);
  api_set_text(&spec->proxy->client_ca, "PEM");
  assert_true(task(w, NOW, &at) == SITE_ORDER && at == NOW);
  world_free(w);
}

static void what_proxies_are_told(void **state) {
  (void)state;
  uint8_t chains[] = "AB";
  Model__AcmeOrder order = MODEL__ACME_ORDER__INIT;
  Model__Certificate old = MODEL__CERTIFICATE__INIT, now = MODEL__CERTIFICATE__INIT;
  old.chain_pem = now.chain_pem = (ProtobufCBinaryData){.len = 1, .data = chains};
  PB_SET(&now, next_try_ms, 5);
  assert_false(site_cert_concerns_proxies(&old, &now));
  assert_true(site_cert_concerns_proxies(&old, NULL));
  now.chain_pem.data = chains + 1;
  assert_true(site_cert_concerns_proxies(&old, &now));
  old = now;
  now.order = &order;
  assert_false(site_cert_concerns_proxies(&old, &now));
  order.token = TEXT("token");
  assert_true(site_cert_concerns_proxies(&old, &now));
}

static void set_renewal(Model__Certificate *cert, const char *json, uint32_t random) {
  json_t *renewal = json_loads(json, 0, NULL);
  site_cert_set_renewal(cert, renewal, NOW, random);
  json_decref(renewal);
}

static void the_authority_suggests_the_time(void **state) {
  (void)state;
  int64_t start, middle;
  Model__Certificate cert = MODEL__CERTIFICATE__INIT;
  PB_SET(&cert, issued_ms, NOW - 10 * DAY);
  PB_SET(&cert, not_after_ms, NOW + 80 * DAY);
  int64_t without = site_cert_renew_at(&cert, "a.test");
  api_time_parse("2026-08-20T00:00:00Z", &start);
  api_time_parse("2026-08-21T00:00:00Z", &middle);
  set_renewal(&cert, "{\"start\":\"2026-08-20T00:00:00Z\",\"end\":\"2026-08-22T00:00:00Z\",\"retry_after\":10}", 0);
  assert_true(cert.renew_ms == start && cert.renewal_ask_ms == NOW + 60000); /* asked at most once a minute */
  set_renewal(&cert, "{\"start\":\"2026-08-20T00:00:00Z\",\"end\":\"2026-08-22T00:00:00Z\",\"retry_after\":7200}", UINT32_MAX);
  assert_true(cert.renew_ms == start && cert.renewal_ask_ms == NOW + 2 * 3600 * 1000); /* the same window keeps its time */
  set_renewal(&cert, "{\"start\":\"2026-08-20T00:00:00Z\",\"end\":\"2026-08-22T00:00:01Z\"}", UINT32_MAX / 2);
  assert_in_range(cert.renew_ms, middle - 1000, middle + 1000);
  PB_SET(&cert, renew_ms, NOW + 79 * DAY);
  assert_true(site_cert_renew_at(&cert, "a.test") == NOW + 71 * DAY); /* a tenth of the life is left for more tries */
  PB_SET(&cert, renew_ms, 1);
  assert_true(site_cert_renew_at(&cert, "a.test") > cert.issued_ms);
  set_renewal(&cert, "{}", 7);
  assert_true(site_cert_renew_at(&cert, "a.test") == without && cert.renewal_ask_ms == NOW + DAY);
  set_renewal(&cert, "{\"start\":\"2026-08-22T00:00:00Z\",\"end\":\"2026-08-20T00:00:00Z\"}", 7);
  assert_true(site_cert_renew_at(&cert, "a.test") == without);
}

static void the_api_has_a_name_too(void **state) {
  (void)state;
  struct world *w = world_new();
  int64_t at;
  Model__ClusterSpec cluster = MODEL__CLUSTER_SPEC__INIT;
  Model__Acme acme = MODEL__ACME__INIT;
  cluster.domain = TEXT("example.com");
  put(w, KEY_CLUSTER, &cluster.base);
  assert_string_equal(next(w, &at), "");
  acme.email = TEXT("ops@example.com");
  cluster.acme = &acme;
  put(w, KEY_CLUSTER, &cluster.base);
  assert_string_equal(next(w, &at), "orca.example.com");
  world_free(w);
}

static void failures_increase_the_delay(void **state) {
  (void)state;
  int64_t before = 0;
  for (uint32_t n = 1; n < 7; n++) {
    assert_true(site_cert_backoff_ms(n) > before);
    before = site_cert_backoff_ms(n);
  }
  assert_int_equal(site_cert_backoff_ms(UINT32_MAX), before);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(no_orders_without_an_acme_email),
                                     cmocka_unit_test(another_authority_replaces_certificates),
                                     cmocka_unit_test(a_wildcard_spares_other_names_their_orders),
                                     cmocka_unit_test(some_names_need_their_own_beside_a_wildcard),
                                     cmocka_unit_test(unverifiable_names_are_not_ordered),
                                     cmocka_unit_test(the_earliest_order_is_next),
                                     cmocka_unit_test(failures_increase_the_delay),
                                     cmocka_unit_test(the_api_has_a_name_too),
                                     cmocka_unit_test(the_authority_suggests_the_time),
                                     cmocka_unit_test(unused_certificates_are_removed),
                                     cmocka_unit_test(changed_settings_end_the_delay),
                                     cmocka_unit_test(a_certificate_that_nobody_renews_is_reported),
                                     cmocka_unit_test(what_proxies_are_told)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
