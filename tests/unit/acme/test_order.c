/* Orders with servers that ask for more than was ordered, or refuse in their own ways. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <stdio.h>
#include <string.h>

#include "orca-apiserver/helpers/acme/order.h"

struct server {
  const char *asks_for;
  unsigned records;
};

/* One answer serves as account, order and authorization. */
static int fetch(void *arg, const char *method, const char *url, const char *body, struct acme_answer *answer, struct err *err) {
  const struct server *s = arg;
  (void)method, (void)url, (void)body, (void)err;
  answer->status = 200;
  snprintf(answer->location, sizeof answer->location, "l");
  snprintf(answer->nonce, sizeof answer->nonce, "n");
  return buf_printf(&answer->body,
                    "{\"authorizations\": [\"a\"], \"identifier\": {\"value\": \"%s\"}, \"challenges\": [{\"type\": \"dns-01\", \"token\": \"t\"}]}",
                    s->asks_for);
}

static int set_record(void *arg, bool present, const char *name, const char *value, struct err *err) {
  (void)name, (void)value, (void)err;
  ((struct server *)arg)->records += present;
  return 0;
}

static unsigned records_for(const char *ordered, const char *asks_for) {
  struct server server = {.asks_for = asks_for};
  const struct acme_io io = {.fetch = fetch, .set_record = set_record, .arg = &server};
  const struct acme_request request = {.email = "", .binding_id = "", .replaces = "", .names = &ordered, .name_count = 1, .challenge = "dns-01"};
  struct acme_certificate certificate = {0};
  struct err err;
  struct jws_key *key = jws_key_open("", &err);
  assert_int_equal(acme_order(&io, key, &request, &certificate, &err), -1); /* it never says "valid" */
  jws_key_free(key);
  return server.records;
}

static void test_the_hook_gets_only_ordered_names(void **state) {
  (void)state;
  assert_int_equal(records_for("shop.test", "shop.test"), 1);
  assert_int_equal(records_for("*.shop.test", "shop.test"), 1);
  assert_int_equal(records_for("shop.test", "bank.test"), 0);
}

struct refusing {
  const char *url, *problem; /* the first request there gets this error */
  unsigned requests, bindings;
  size_t sizes[2];
};

static int fetch_refusing(void *arg, const char *method, const char *url, const char *body, struct acme_answer *answer, struct err *err) {
  struct refusing *s = arg;
  (void)method, (void)err;
  bool counts = strcmp(url, s->url) == 0, refuses = counts && !s->requests;
  if (counts && s->requests < 2)
    s->sizes[s->requests] = strlen(body);
  s->requests += counts;
  answer->status = refuses ? 403 : 200;
  snprintf(answer->location, sizeof answer->location, "l");
  snprintf(answer->nonce, sizeof answer->nonce, "n");
  return buf_printf(&answer->body, "{\"type\": \"urn:ietf:params:acme:error:%s\", \"status\": \"valid\"}", s->problem);
}

static int binding_key(void *arg, struct buf *key, struct err *err) {
  (void)err;
  ((struct refusing *)arg)->bindings++;
  return buf_add_str(key, "c2VjcmV0LW9mLXRoZS1hdXRob3JpdHk");
}

static int order_from(struct refusing *server, const char *binding_id) {
  const char *name = "shop.test";
  json_t *directory = json_pack("{s:s, s:s, s:s}", "newAccount", "account", "newOrder", "order", "renewalInfo", "info");
  const struct acme_io io = {.fetch = fetch_refusing, .binding_key = binding_key, .arg = server};
  const struct acme_request request = {
      .directory = directory, .email = "", .binding_id = binding_id, .replaces = "old.one", .names = &name, .name_count = 1, .challenge = "http-01"};
  struct acme_certificate certificate = {.chain_pem = BUF_INIT(4096), .key_pem = BUF_INIT(4096)};
  struct err err;
  struct jws_key *key = jws_key_open("", &err);
  int rc = acme_order(&io, key, &request, &certificate, &err);
  jws_key_free(key);
  buf_free(&certificate.chain_pem);
  buf_free(&certificate.key_pem);
  json_decref(directory);
  return rc;
}

static void test_a_refused_replacement_is_ordered_as_new(void **state) {
  (void)state;
  struct refusing of_another_account = {.url = "order", .problem = "unauthorized"}, limited = {.url = "order", .problem = "rateLimited"};
  assert_int_equal(order_from(&of_another_account, ""), 0);
  assert_true(of_another_account.requests == 2 && of_another_account.sizes[1] < of_another_account.sizes[0]);
  assert_int_equal(order_from(&limited, ""), -1);
  assert_int_equal(limited.requests, 1);
}

static void test_a_lookup_that_wants_the_binding_gets_it(void **state) {
  (void)state;
  struct refusing server = {.url = "account", .problem = "externalAccountRequired"};
  assert_int_equal(order_from(&server, "kid-1"), 0);
  assert_int_equal(server.bindings, 1);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(test_the_hook_gets_only_ordered_names),
                                     cmocka_unit_test(test_a_refused_replacement_is_ordered_as_new),
                                     cmocka_unit_test(test_a_lookup_that_wants_the_binding_gets_it)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
