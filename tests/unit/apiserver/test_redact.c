/* What is removed from text before it leaves the cluster, and what stays. */
#include "tests/unit/apiserver/world.h"

#include "orca-apiserver/access/redact.h"

static void check(const char *text, const char *expected) {
  struct api_cache cache = {0};
  struct keyring ring = {0};
  struct err err;
  static const char *const secrets[] = {
      "hunter2hunter2",      "postgres://app:s3cr3t-pw@db/app", "first line of it\nsecond line of it\n", "a\"b\\c", "abcdef", "defghi", "no",
      "with space/and slash"};
  const struct api_principal who = api_principal_of_cluster("admin");
  struct redactor *r = redactor_new(&cache, &ring, &who, &err);
  struct buf out = BUF_INIT(4096);
  assert_non_null(r);
  for (size_t i = 0; i < sizeof secrets / sizeof *secrets; i++)
    redactor_add(r, secrets[i], strlen(secrets[i]));
  redact(r, text, strlen(text), &out);
  assert_string_equal(buf_str(&out), expected);
  buf_free(&out);
  redactor_free(r);
}

static void known_values_are_removed(void **state) {
  (void)state;
  check("", "");
  check("login with hunter2hunter2.", "login with [redacted].");
  check("hunter2hunter2hunter2hunter2", "[redacted]");
  check("the password s3cr3t-pw of app", "the password [redacted] of app");
  check("{\"x\":\"a\\\"b\\\\c\"} a\"b\\c", "{\"x\":\"[redacted]\"} [redacted]");
  check("xabcdefghix", "x[redacted]x");
  check("second line of it, and then no", "[redacted], and then no");
  check("?q=with%20space%2Fand%20slash", "?q=[redacted]");
  check("aHVudGVyMmh1bnRlcjI=", "[redacted]");
}

static void what_looks_secret_is_removed(void **state) {
  (void)state;
  check("orca_abcdefghijklmnopqrstuvwxyz234567abcdefghijklmnopqrst used", "[redacted] used");
  check("orca_agent is up", "orca_agent is up");
  check("Authorization: Bearer eyJhbGciOi.eyJzdWIi.abc, next", "Authorization: Bearer [redacted], next");
  check("redis://:longpassword@cache:6379 and http://host:80/a@b", "redis://:[redacted]@cache:6379 and http://host:80/a@b");
  check("DB_PASSWORD=swordfish user=bob", "DB_PASSWORD=[redacted] user=bob");
  check("{\"api_key\": \"12345678\", \"port\": 80}", "{\"api_key\": \"[redacted]\", \"port\": 80}");
  check("password = \"${secrets.X}\", secrets_newer: false, token: null", "password = \"${secrets.X}\", secrets_newer: false, token: null");
  check("-----BEGIN RSA PRIVATE KEY-----\nabc\n-----END RSA PRIVATE KEY-----", "[redacted]-----END RSA PRIVATE KEY-----");
  check("a line about a token, and a password", "a line about a token, and a password");
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(known_values_are_removed), cmocka_unit_test(what_looks_secret_is_removed)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
