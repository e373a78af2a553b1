/* The pure parts of [service.proxy]. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>
#include <string.h>

#include "orca-proxy/http/compress.h"
#include "orca-proxy/http/passwords.h"
#include "orca-proxy/l4/proxy_header.h"
#include "orca-proxy/routing/breaker.h"
#include "orca-proxy/routing/path_rule.h"
#include "orca-proxy/routing/rate.h"
#include "orca-proxy/routing/rules.h"

static struct span text(const char *s) {
  return (struct span){(const uint8_t *)s, strlen(s)};
}

static void test_each_client_has_its_rate(void **state) {
  (void)state;
  struct rate_table *t = rate_table_new();
  struct rate_limit limit = rate_parse("10/s", 5), slow = rate_parse("1/m", 1);
  uint8_t v4[2][16] = {{[10] = 0xff, [11] = 0xff, [15] = 1}, {[10] = 0xff, [11] = 0xff, [15] = 2}}, v6[2][16] = {{1, [15] = 1}, {1, [15] = 2}};
  int64_t now = 1000000;
  assert_int_equal(rate_parse("x/s", 0).gap_us, 0);
  assert_int_equal(rate_parse("1000/h", 0).gap_us, 3600000);
  for (int i = 0; i < 5; i++)
    assert_int_equal(rate_take(t, &limit, 1, v4[0], now), 0);
  assert_int_equal(rate_take(t, &limit, 1, v4[0], now), 1);
  assert_int_equal(rate_take(t, &limit, 1, v4[1], now), 0);
  assert_int_equal(rate_take(t, &limit, 2, v4[0], now), 0);
  unsigned taken = 0;
  for (int i = 0; i < 1000; i++) /* ten seconds, ten times as fast as allowed */
    taken += !rate_take(t, &limit, 1, v4[0], now += 10000);
  assert_in_range(taken, 99, 105);
  assert_int_equal(rate_take(t, &slow, 1, v6[0], now), 0);
  assert_int_equal(rate_take(t, &slow, 1, v6[1], now), 60); /* the same customer */
  rate_table_free(t);
}

static void test_a_breaker_opens_and_tries_again(void **state) {
  (void)state;
  const struct breaker_rule rule = {50, 10000};
  struct breaker b = {0};
  for (int i = 0; i < 19; i++)
    breaker_answered(&b, &rule, true, 1000);
  assert_int_equal(breaker_refuses(&b, &rule, 1000), 0);
  breaker_answered(&b, &rule, true, 1000);
  assert_int_equal(breaker_refuses(&b, &rule, 1000), 10);
  assert_int_equal(breaker_refuses(&b, &rule, 11000), 0); /* this one tries */
  assert_int_equal(breaker_refuses(&b, &rule, 11000), 10);
  breaker_answered(&b, &rule, true, 11500);
  assert_int_equal(breaker_refuses(&b, &rule, 12000), 10);
  assert_int_equal(breaker_refuses(&b, &rule, 21500), 0);
  breaker_answered(&b, &rule, false, 21600);
  for (int i = 0; i < 100; i++) {
    breaker_answered(&b, &rule, i % 3 == 0, 22000 + i * 100);
    assert_int_equal(breaker_refuses(&b, &rule, 22000 + i * 100), 0);
  }
}

static void test_paths(void **state) {
  (void)state;
  static const struct {
    const char *from, *to, *path, *query, *result; /* NULL: the rule is for others */
  } cases[] = {{"/old/*", "/new/*", "/old/a/b", "?q", "/new/a/b?q"},
               {"/old/*", "/new/*", "/old", "", "/new/"},
               {"/old/*", "/new/*", "/older", "", NULL},
               {"/old*", "/new*", "/older", "", "/newer"},
               {"/one", "/two?x", "/one", "?y", "/two?x"},
               {"/one", "/two", "/one/", "", NULL},
               {"https://a.test/*", "https://b.test/*", "/x", "", "https://b.test/x"},
               {"http://a.test/*", "/", "/x", "", NULL},
               {"https://c.test/*", "/", "/x", "", NULL},
               {"/*", "/*", "//evil.test", "", "/evil.test"}};
  char out[256];
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    struct path_rule r = path_rule_make(cases[i].from, cases[i].to, 302);
    size_t n = path_rule_apply(&r, true, "a.test", text(cases[i].path), text(cases[i].query), out, sizeof out);
    assert_int_equal(n != 0, cases[i].result != NULL);
    if (n)
      assert_string_equal(out, cases[i].result);
    assert_int_equal(path_rule_apply(&r, true, "a.test", text(cases[i].path), text(cases[i].query), out, 2) > 1, 0);
  }
}

static void test_proxy_headers(void **state) {
  (void)state;
  static const struct {
    const char *text;
    size_t len;
    enum proxy_header result;
    uint8_t last; /* of the address */
  } cases[] = {{"PROXY TCP4 192.0.2.7 127.0.0.1 1000 80\r\nGET", 43, PROXY_HEADER_OK, 7},
               {"PROXY TCP6 ::9 ::1 1 2\r\n", 24, PROXY_HEADER_OK, 9},
               {"PROXY UNKNOWN\r\n", 15, PROXY_HEADER_LOCAL, 0},
               {"PROXY TCP4 192.0.2.7", 20, PROXY_HEADER_PARTIAL, 0},
               {"PROXY TCP4 x y 1 2\r\n", 20, PROXY_HEADER_BAD, 0},
               {"PROXY TCP4 192.0.2.7 127.0.0.1 1 2 3\r\n", 38, PROXY_HEADER_BAD, 0},
               {"POST / HTTP", 11, PROXY_HEADER_NONE, 0},
               {"P", 1, PROXY_HEADER_PARTIAL, 0},
               {"\r\n\r\n\0\r\nQUIT\n\x21\x11\0\x0c\xc0\0\2\5\x7f\0\0\1\0\1\0\2", 28, PROXY_HEADER_OK, 5},
               {"\r\n\r\n\0\r\nQUIT\n\x20\0\0\0", 16, PROXY_HEADER_LOCAL, 0},
               {"\r\n\r\n\0\r\nQUIT\n\x21\x11\0\x04....", 20, PROXY_HEADER_BAD, 0},
               {"\r\n\r\n\0\r\nQUIT\n\x31\x11\0\0", 16, PROXY_HEADER_BAD, 0}};
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    uint8_t addr[16] = {0};
    size_t len;
    assert_int_equal(proxy_header_parse((const uint8_t *)cases[i].text, cases[i].len, &len, addr), cases[i].result);
    assert_int_equal(addr[15], cases[i].last);
  }
}

static struct head parse(const char *request) {
  static char copy[1024];
  struct head h;
  strncpy(copy, request, sizeof copy - 1);
  assert_int_equal(head_parse_request(&h, (const uint8_t *)copy, strlen(copy)), HEAD_OK);
  return h;
}

static void test_what_a_client_accepts(void **state) {
  (void)state;
  static const struct {
    const char *field;
    enum coding coding;
  } cases[] = {
      {"gzip, deflate, br", CODING_BROTLI}, {"zstd;q=0, gzip;q=0.1", CODING_GZIP}, {"identity", CODING_NONE}, {"br ; q=0.000, GZIP", CODING_GZIP}};
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    char request[256];
    snprintf(request, sizeof request, "GET / HTTP/1.1\r\nHost: x\r\nAccept-Encoding: %s\r\n\r\n", cases[i].field);
    struct head h = parse(request);
    assert_int_equal(compress_accepted(&h), cases[i].coding);
  }
}

static void test_addresses_and_cookies(void **state) {
  (void)state;
  struct cidr trusted;
  uint8_t near[16] = {[10] = 0xff, [11] = 0xff, [12] = 10}, far[16] = {[10] = 0xff, [11] = 0xff, [12] = 11}, got[16];
  assert_true(cidr_parse("10.0.0.0/8", &trusted));
  struct head h = parse("GET / HTTP/1.1\r\nHost: x\r\nCookie: aid=1; id=7\r\nX-Forwarded-For: 1.1.1.1, 2.2.2.2\r\nX-Forwarded-For: 10.0.0.9\r\n\r\n");
  rules_client_address(&h, &trusted, 1, near, got);
  assert_int_equal(got[12], 2);
  rules_client_address(&h, &trusted, 1, far, got);
  assert_int_equal(got[12], 11);
  assert_true(span_is(head_cookie(&h, "id"), "7"));
  assert_int_equal(head_cookie(&h, "d").len, 0);
}

static struct password_check *finished;

static void on_checked(struct password_check *c) {
  finished = c;
}

static void test_passwords(void **state) {
  (void)state;
  /* Both of "open sesame"; "Basic" is followed by ann:open sesame, eve:open sesame and ann:x. */
  static const char users[] =
      "bob:$2y$05$tgVMnjUHCAeXm8mCMN8LHequwRgRDpTEPlWyVQHhJaskY0itSYFsy\nann:$2y$05$tgVMnjUHCAeXm8mCMN8LHequwRgRDpTEPlWyVQHhJaskY0itSYFsy\n";
  static const struct {
    const char *field;
    bool right;
  } cases[] = {{"Basic YW5uOm9wZW4gc2VzYW1l", true}, {"Basic ZXZlOm9wZW4gc2VzYW1l", false}, {"Basic YW5uOng=", false}};
  struct passwords *p = passwords_new(on_checked);
  struct password_cache cache = {0};
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    struct password_check *c = password_check_new(text(cases[i].field), users);
    assert_non_null(c);
    assert_false(password_cache_has(&cache, c->digest));
    assert_true(passwords_check(p, c));
    passwords_wait(p);
    assert_ptr_equal(finished, c);
    assert_int_equal(c->right, cases[i].right);
    password_cache_add(&cache, c->digest);
    assert_true(password_cache_has(&cache, c->digest));
    password_check_free(c);
  }
  assert_null(password_check_new(text("Bearer x"), users));
  assert_null(password_check_new(text("Basic %%"), users));
  passwords_free(p);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(test_each_client_has_its_rate),
      cmocka_unit_test(test_a_breaker_opens_and_tries_again),
      cmocka_unit_test(test_paths),
      cmocka_unit_test(test_proxy_headers),
      cmocka_unit_test(test_what_a_client_accepts),
      cmocka_unit_test(test_addresses_and_cookies),
      cmocka_unit_test(test_passwords),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
