/* Errors of lego have its reason, and no credentials. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <string.h>

#include "orca-apiserver/helpers/acme/lego_error.h"

static const char *error_of(const char *output, const char *secret) {
  static struct err err;
  json_t *secrets = json_pack("[s]", secret);
  assert_int_equal(lego_error(output, "cloudflare", secrets, &err), -1);
  json_decref(secrets);
  return err.msg;
}

static void the_last_message_is_the_reason(void **state) {
  (void)state;
  assert_string_equal(error_of("2026/01/02 03:04:05 [INFO] [*.a.test] acme: use dns-01 solver\n2026/01/02 03:04:06 Could not obtain certificates:\n"
                               "\terror: one or more domains had a problem:\n[*.a.test] server replied: NOTAUTH\n",
                               ""),
                      "lego: [*.a.test] server replied: NOTAUTH");
  assert_string_equal(error_of("time=1 level=INFO msg=Solving\ntime=2 level=ERROR msg=Error error=\"obtain certificate: a\\nb\"\n", ""), "lego: a b");
  assert_string_equal(error_of("", ""), "lego: failed without an error message");
  assert_non_null(strstr(error_of("2026/01/02 03:04:05 unrecognized DNS provider: cloudflare\n", ""), "/usr/local/bin"));
}

static void credentials_are_left_out(void **state) {
  (void)state;
  assert_string_equal(error_of("bad key s3c/r=t!", "s3c/r=t"), "lego: bad key [redacted]!");
  assert_string_equal(error_of("/v1/Zm9vYmFyYmF6%2BcXV4cXV1eHg: 401", "Zm9vYmFyYmF6+cXV4cXV1eHg"), "lego: /v1/[redacted]%2B[redacted]: 401");
  assert_string_equal(error_of("token 0123456789 is unknown", "a.test:0123456789,b.test:abcdefghij"), "lego: token [redacted] is unknown");
  assert_string_equal(error_of("Get \"https://dns.test/set?key=of-a-file\": EOF", ""), "lego: Get https://dns.test/set?[redacted]: EOF");
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(the_last_message_is_the_reason), cmocka_unit_test(credentials_are_left_out)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
