/* An order with a server that asks for more than was ordered. */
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

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(test_the_hook_gets_only_ordered_names)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
