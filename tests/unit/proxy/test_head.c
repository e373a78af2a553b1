#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <stdio.h>
#include <string.h>

#include "orca-proxy/http/head.h"
#include "tests/fuzz/proxy/same_head.h"

static struct head h;

static enum head_result request(const char *text) {
  return head_parse_request(&h, (const uint8_t *)text, strlen(text));
}

static enum head_result answer(const char *text) {
  return head_parse_answer(&h, (const uint8_t *)text, strlen(text), false);
}

static void test_every_known_name_is_found(void **state) {
  (void)state;
  static const struct {
    enum field_id id;
    const char *name;
  } names[] = {
#define X(id, name) {id, name},
      HEAD_FIELD_IDS(X)
#undef X
  };
  for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
    char text[64];
    snprintf(text, sizeof text, "%s", names[i].name);
    assert_int_equal(field_id_of((struct span){(const uint8_t *)text, strlen(text)}), names[i].id);
    for (char *c = text; *c; c++)
      *c = *c == '-' ? '_' : (char)(*c - ((*c >= 'a' && *c <= 'z') ? 32 : 0));
    assert_int_equal(field_id_of((struct span){(const uint8_t *)text, strlen(text)}), names[i].id);
    text[0] = '~';
    assert_int_equal(field_id_of((struct span){(const uint8_t *)text, strlen(text)}), FIELD_OTHER);
  }
}

static void test_a_request(void **state) {
  (void)state;
  const char *text =
      "POST /a?b HTTP/1.1\r\nHost: x.test\r\nX-A:  1 \r\nContent-Length: 12\r\nConnection: close, X-A\r\nExpect: 100-Continue\r\n\r\nbody";
  assert_int_equal(request(text), HEAD_OK);
  assert_int_equal(h.size, strlen(text) - 4);
  assert_true(span_is(h.method, "POST") && span_is(h.target, "/a?b") && span_is(h.host, "x.test"));
  assert_int_equal(h.count, 5);
  assert_true(span_is(h.fields[1].value, "1") && h.fields[1].named_by_connection && !h.fields[0].named_by_connection);
  assert_int_equal(h.body, BODY_LENGTH);
  assert_int_equal(h.length, 12);
  assert_true(h.expects_continue && !h.keep_alive && !h.idempotent);
}

static void test_partial_heads_at_every_cut(void **state) {
  (void)state;
  const char *text = "\r\nGET / HTTP/1.1\r\nHost: x\r\nA: b\r\n\r\n";
  for (size_t i = 0; i < strlen(text); i++) {
    assert_int_equal(head_parse_request(&h, (const uint8_t *)text, i), HEAD_PARTIAL);
    assert_false(head_may_be_complete((const uint8_t *)text + 2, i > 2 ? i - 2 : 0, 0));
  }
  assert_int_equal(request(text), HEAD_OK);
  for (size_t from = 0; from < strlen(text); from++)
    assert_true(head_may_be_complete((const uint8_t *)text, strlen(text), from) || from > strlen(text) - 1);
}

static void test_framing(void **state) {
  (void)state;
  assert_int_equal(request("GET / HTTP/1.1\r\nHost: x\r\nContent-Length: 0\r\n\r\n"), HEAD_OK);
  assert_int_equal(h.body, BODY_NONE);
  assert_int_equal(request("GET / HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: CHUNKED\r\n\r\n"), HEAD_OK);
  assert_int_equal(h.body, BODY_CHUNKED);
  static const char *const bad[] = {"Content-Length: 1\r\nContent-Length: 1",
                                    "Content-Length: 1\r\nTransfer-Encoding: chunked",
                                    "Transfer-Encoding: chunked, chunked",
                                    "Transfer-Encoding: gzip",
                                    "Content-Length: 1 1",
                                    "Content-Length: 9999999999999999999",
                                    "Content_Length: 3",
                                    "A: b\r\n c",
                                    "A: \x01",
                                    "A : b",
                                    "Host: x"};
  for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
    char text[256];
    snprintf(text, sizeof text, "POST / HTTP/1.1\r\nHost: x\r\n%s\r\n\r\n", bad[i]);
    assert_int_equal(request(text), HEAD_BAD);
    assert_int_equal(h.bad_status, 400);
  }
}

static void test_keep_alive_of_both_versions(void **state) {
  (void)state;
  request("GET / HTTP/1.1\r\nHost: x\r\n\r\n");
  assert_true(h.keep_alive && h.idempotent);
  request("GET / HTTP/1.0\r\n\r\n");
  assert_true(!h.keep_alive && h.host.at == NULL);
  request("GET / HTTP/1.0\r\nConnection: Keep-Alive\r\n\r\n");
  assert_true(h.keep_alive);
}

static void test_websocket_handshake(void **state) {
  (void)state;
#define WS "GET / HTTP/1.1\r\nHost: x\r\nConnection: keep-alive, Upgrade\r\nUpgrade: WebSocket\r\nSec-WebSocket-Version: 13\r\n"
  assert_int_equal(request(WS "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n"), HEAD_OK);
  assert_true(h.upgrade_websocket && !h.idempotent);
  assert_int_equal(request(WS "\r\n"), HEAD_OK);
  assert_false(h.upgrade_websocket);
#undef WS
}

static void test_answers(void **state) {
  (void)state;
  assert_int_equal(answer("HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\nabc"), HEAD_OK);
  assert_true(h.body == BODY_LENGTH && h.length == 3 && h.keep_alive && span_is(h.reason, "OK"));
  assert_int_equal(answer("HTTP/1.1 200\r\nTransfer-Encoding: chunked\r\n\r\n"), HEAD_OK);
  assert_true(h.body == BODY_CHUNKED && h.reason.len == 0);
  assert_int_equal(answer("HTTP/1.1 200 \r\n\r\n"), HEAD_OK);
  assert_true(h.body == BODY_UNTIL_CLOSE && !h.keep_alive);
  assert_int_equal(answer("HTTP/1.1 304 Not Modified\r\nContent-Length: 3\r\n\r\n"), HEAD_OK);
  assert_int_equal(h.body, BODY_NONE);
  assert_int_equal(head_parse_answer(&h, (const uint8_t *)"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n", 38, true), HEAD_OK);
  assert_true(h.body == BODY_NONE && h.length == 9);
  static const char *const bad[] = {"HTTP/1.1 20 OK\r\n\r\n", "HTTP/2.0 200 OK\r\n\r\n",
                                    "SSH-2.0\r\n\r\n",        "HTTP/1.1 200 OK\r\nContent-Length: 1\r\nContent-Length: 1\r\n\r\n",
                                    "HTTP/1.1 200 OK\n\n",    "HTTP/1.1  200 OK\r\n\r\n"};
  for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
    assert_int_equal(answer(bad[i]), HEAD_BAD);
    assert_int_equal(h.bad_status, 502);
  }
}

static void test_too_much(void **state) {
  (void)state;
  static uint8_t text[HEAD_MAX + 100];
  int n = snprintf((char *)text, sizeof text, "GET / HTTP/1.1\r\nHost: x\r\nA: ");
  memset(text + n, 'a', sizeof text - (size_t)n);
  assert_int_equal(head_parse_request(&h, text, sizeof text), HEAD_BAD);
  assert_int_equal(h.bad_status, 431);
}

static void test_own_heads_are_split_as_they_are_parsed(void **state) {
  (void)state;
  static const char *const requests[] = {"GET / HTTP/1.1\r\nHost: \r\n\r\n", "OPTIONS * HTTP/1.1\r\nHost: x\r\nA:\r\nB: \tc: d \r\n\r\n",
                                         "PUT /a?b HTTP/1.1\r\nHost: x:1\r\nContent-Length: 12\r\nUser_Agent: u\r\n\r\nbody",
                                         "POST /a HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n"};
  static const char *const answers[] = {"HTTP/1.1 100 Continue\r\n\r\n",
                                        "HTTP/1.1 200 \r\nA: b\r\n\r\nuntil the close",
                                        "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n",
                                        "HTTP/1.1 304 Not Modified\r\nContent-Length: 5\r\n\r\n",
                                        "HTTP/1.1 404 Not Found\r\nContent-Length: 5\r\n\r\n12345",
                                        "HTTP/1.1 599 X\r\nTransfer-Encoding: chunked\r\n\r\n"};
  static struct head own;

  for (size_t i = 0; i < sizeof requests / sizeof *requests; i++) {
    const uint8_t *text = (const uint8_t *)requests[i];
    assert_int_equal(request(requests[i]), HEAD_OK);
    assert_true(head_split_own_request(&own, text, strlen(requests[i])));
    assert_true(same_head(&h, &own));
    for (size_t cut = 0; cut < h.size; cut++)
      assert_false(head_split_own_request(&own, text, cut));
  }

  for (size_t i = 0; i < sizeof answers / sizeof *answers; i++)
    for (int to_head = 0; to_head < 2; to_head++) {
      const uint8_t *text = (const uint8_t *)answers[i];
      assert_int_equal(head_parse_answer(&h, text, strlen(answers[i]), to_head), HEAD_OK);
      assert_true(head_split_own_answer(&own, text, strlen(answers[i]), to_head));
      assert_true(same_head(&h, &own));
    }
}

static void test_malformed_own_heads_are_refused(void **state) {
  (void)state;
  static const char *const texts[] = {"\r\n\r\n",
                                      "HTTP/1.1 20\r\n\r\n",
                                      "HTTP/1.1 600 X\r\n\r\n",
                                      "GET HTTP/1.1\r\n\r\n",
                                      "HTTP/1.1 200 OK\r\nA\r\n\r\n",
                                      "HTTP/1.1 200 OK\r\n:status: 500\r\n\r\n",
                                      "HTTP/1.1 200 OK\r\nA: b\nC: d\r\n\r\n",
                                      "HTTP/1.1 200 OK\r\nA: b\rC: d\r\n\r\n",
                                      "HTTP/1.1 200 OK\r\nContent-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n"};
  for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
    assert_false(head_split_own_request(&h, (const uint8_t *)texts[i], strlen(texts[i])));
    assert_false(head_split_own_answer(&h, (const uint8_t *)texts[i], strlen(texts[i]), false));
  }

  char text[2048];
  char *end = stpcpy(text, "HTTP/1.1 200 OK\r\n");
  for (unsigned count = 1; count <= HEAD_FIELDS_MAX + 1; count++) {
    end = stpcpy(end, "A: b\r\n\r\n") - 2;
    assert_int_equal(head_split_own_answer(&h, (const uint8_t *)text, strlen(text), false), count <= HEAD_FIELDS_MAX);
  }
}

/* Lines are checked eight bytes at a time. */
static void test_a_line_break_is_found_at_every_position(void **state) {
  (void)state;
  static const char start[] = "HTTP/1.1 200 OK\r\nA:", bytes[] = {'\n', 0, '\t'};
  for (int len = 1; len < 40; len++)
    for (size_t at = 0; at < (size_t)len; at++)
      for (size_t i = 0; i < sizeof bytes; i++) {
        char text[128];
        size_t size = (size_t)snprintf(text, sizeof text, "%s%0*d\r\n\r\n", start, len, 0);
        text[strlen(start) + at] = bytes[i];

        assert_int_equal(head_split_own_answer(&h, (const uint8_t *)text, size, false), bytes[i] == '\t');
        assert_int_equal(head_parse_answer(&h, (const uint8_t *)text, size, false) == HEAD_OK, bytes[i] == '\t');
      }
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(test_every_known_name_is_found),
      cmocka_unit_test(test_a_request),
      cmocka_unit_test(test_partial_heads_at_every_cut),
      cmocka_unit_test(test_framing),
      cmocka_unit_test(test_keep_alive_of_both_versions),
      cmocka_unit_test(test_websocket_handshake),
      cmocka_unit_test(test_answers),
      cmocka_unit_test(test_too_much),
      cmocka_unit_test(test_own_heads_are_split_as_they_are_parsed),
      cmocka_unit_test(test_malformed_own_heads_are_refused),
      cmocka_unit_test(test_a_line_break_is_found_at_every_position),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
