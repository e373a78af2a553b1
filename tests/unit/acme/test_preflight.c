/* What the checks before a name's first order find, and what holds the order back. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <string.h>

#include "orca-apiserver/helpers/acme/preflight.h"

static struct preflight_finding findings[PREFLIGHT_FINDINGS_MAX];

static void expect(const struct preflight_facts *facts, enum preflight_level level, const char *part) {
  size_t count = preflight_judge(facts, findings);
  assert_int_equal(count, 1);
  assert_int_equal(findings[0].level, level);
  if (!strstr(findings[0].text, part))
    fail_msg("%s: not in: %s", part, findings[0].text);
}

static void each_answer_of_an_address(void **state) {
  (void)state;
  static const struct {
    bool of_node, of_proxy;
    enum preflight_answer answer;
    unsigned proxy_port;
    enum preflight_level level;
    const char *part;
  } cases[] = {
      {true, false, PREFLIGHT_TOKEN, 80, PREFLIGHT_WELL, "reaches this cluster"},
      {false, false, PREFLIGHT_TOKEN, 80, PREFLIGHT_WELL, "reaches this cluster"}, /* a router's address */
      {false, false, PREFLIGHT_OTHER, 80, PREFLIGHT_WRONG, "which is not this cluster: point its DNS record"},
      {true, false, PREFLIGHT_OTHER, 80, PREFLIGHT_WRONG, "another process is listening on port 80"},
      {false, true, PREFLIGHT_OTHER, 80, PREFLIGHT_WARNING, "a proxy in front of the cluster"},
      {false, false, PREFLIGHT_REDIRECT, 80, PREFLIGHT_WARNING, "redirects"},
      {false, false, PREFLIGHT_CLOSED, 80, PREFLIGHT_WARNING, "is unreachable from the cluster"}, /* perhaps by NAT */
      {true, false, PREFLIGHT_CLOSED, 80, PREFLIGHT_WRONG, "check its proxy"},
      {true, false, PREFLIGHT_CLOSED, 8080, PREFLIGHT_WRONG, "listen on port 8080"},
      {false, false, PREFLIGHT_UNREACHABLE, 80, PREFLIGHT_WRONG, "unreachable from other hosts"},
  };
  const struct preflight_address proxy = {.text = "192.0.2.1", .of_proxy = true, .answer = PREFLIGHT_OTHER};
  expect(&(struct preflight_facts){.name = "a.test", .port = 443, .addresses = &proxy, .address_count = 1}, PREFLIGHT_WARNING, "terminates TLS");
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    const struct preflight_address address = {
        .text = "192.0.2.1", .of_node = cases[i].of_node, .of_proxy = cases[i].of_proxy, .answer = cases[i].answer};
    const struct preflight_facts facts = {.name = "a.test", .port = 80, .proxy_port = cases[i].proxy_port, .addresses = &address, .address_count = 1};
    expect(&facts, cases[i].level, cases[i].part);
  }
}

static void dns_and_caa(void **state) {
  (void)state;
  expect(&(struct preflight_facts){.name = "a.test"}, PREFLIGHT_WRONG, "create an A or AAAA record");
  expect(&(struct preflight_facts){.name = "a.test", .dns_failed = true}, PREFLIGHT_WARNING, "failed to resolve");
  struct preflight_facts facts = {.name = "*.test", .by_dns = true, .caa_name = "test", .authority = "ca.example"};
  assert_int_equal(preflight_judge(&facts, findings), 0);
  facts.caa = PREFLIGHT_CAA_REFUSES;
  expect(&facts, PREFLIGHT_WRONG, "0 issue \"ca.example\"");
  facts.caa = PREFLIGHT_CAA_UNKNOWN;
  expect(&facts, PREFLIGHT_WARNING, "failed to look up the CAA record");
}

static void caa_records(void **state) {
  (void)state;
  static const char *const us[] = {"ca.example", "other.example"};
  static const struct {
    struct dns_caa records[3];
    size_t count;
    bool plain, wildcard;
  } cases[] = {
      {{{0}}, 0, true, true},
      {{{0, "iodef", "mailto:a@b"}}, 1, true, true},
      {{{0, "issue", "CA.example; validationmethods=dns-01"}}, 1, true, true},
      {{{0, "issue", "ca.example.org"}}, 1, false, false},
      {{{0, "issue", ";"}}, 1, false, false},
      {{{0, "issue", "x.example"}, {0, "issue", "other.example"}}, 2, true, true},
      {{{0, "issue", "ca.example"}, {0, "issuewild", ";"}}, 2, true, false},
      {{{0, "issue", ";"}, {0, "issuewild", "ca.example"}}, 2, false, true},
      {{{0, "issuewild", ";"}}, 1, true, false},
  };
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    assert_int_equal(preflight_caa_allows(cases[i].records, cases[i].count, false, us, 2), cases[i].plain);
    assert_int_equal(preflight_caa_allows(cases[i].records, cases[i].count, true, us, 2), cases[i].wildcard);
  }
}

struct record {
  uint16_t type;
  const char *data;
  size_t len;
};

/* An answer with one question and these records, each with the name as a pointer. */
static size_t answer(uint8_t out[512], const struct record *records, size_t count) {
  static const uint8_t head[] = "\0\1\x81\x80\0\1\0\0\0\0\0\0\1a\4test\0\0\1\0\1";
  size_t len = sizeof head - 1;
  memcpy(out, head, len);
  out[7] = (uint8_t)count;
  for (size_t i = 0; i < count; i++) {
    const uint8_t record[] = {0xc0, 12, (uint8_t)(records[i].type >> 8), (uint8_t)records[i].type, 0, 1, 0, 0, 0, 9, 0, (uint8_t)records[i].len};
    memcpy(out + len, record, sizeof record);
    memcpy(out + len + sizeof record, records[i].data, records[i].len);
    len += sizeof record + records[i].len;
  }
  return len;
}

static void answers_of_dns(void **state) {
  (void)state;
  uint8_t message[512], list[3][16];
  struct dns_caa caa[2];
  const struct record records[] = {{5, "\1b\4test", 8},
                                   {DNS_TYPE_A, "\xc0\0\2\1", 4},
                                   {DNS_TYPE_AAAA, "\x20\1\xd\xb8\0\0\0\0\0\0\0\0\0\0\0\7", 16},
                                   {DNS_TYPE_A, "too long", 8},
                                   {DNS_TYPE_CAA, "\x80\5ISSUEca.example", 17}};
  size_t len = answer(message, records, 5);
  assert_int_equal(dns_answer_addresses(message, len, list, 1, 3), 3);
  assert_memory_equal(list[1], "\0\0\0\0\0\0\0\0\0\0\xff\xff\xc0\0\2\1", 16);
  assert_int_equal(list[2][15], 7);
  assert_int_equal(dns_answer_caa(message, len, caa, 2), 1);
  assert_int_equal(caa[0].flags, 0x80);
  assert_string_equal(caa[0].tag, "issue");
  assert_string_equal(caa[0].value, "ca.example");
  for (size_t cut = 0; cut < len; cut++) {
    assert_int_equal(dns_answer_addresses(message, cut, list, 0, 3), -1);
    assert_int_equal(dns_answer_caa(message, cut, caa, 2), -1);
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(each_answer_of_an_address), cmocka_unit_test(dns_and_caa), cmocka_unit_test(caa_records),
                                     cmocka_unit_test(answers_of_dns)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
