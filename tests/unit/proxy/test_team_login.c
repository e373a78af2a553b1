/* The cookies, requests and responses of the team login. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/buf.h"
#include "common/bus/pb.h"
#include "orca-proxy/http/serial.h"
#include "orca-proxy/http/team_login.h"

static struct head head;
static struct target target;
static struct team_request request;

static void read_request(const char *path, const char *fields, bool https) {
  static char text[HEAD_MAX];
  static uint8_t room[HEAD_MAX];
  const char *why;
  int len = snprintf(text, sizeof text, "GET %s HTTP/1.1\r\nHost: Wiki.test:443\r\n%s\r\n", path, fields);

  assert_int_equal(head_parse_request(&head, (const uint8_t *)text, (size_t)len), HEAD_OK);
  assert_true(target_parse(&target, &head, room, &why));
  team_request_read(&request, &head, &target, "shop/wiki", https);
}

static const char *forwarded(void) {
  static uint8_t room[HEAD_MAX], out[SERIAL_MAX + 1];
  team_strip_credentials(&head, room);
  out[serial_request(out, SERIAL_MAX, &head, &target, target.path, &(struct serial_peer){.ip = "", .proto = "https"})] = 0;
  return (const char *)out;
}

static const char *response(const Node__Visitor *visitor) {
  static uint8_t out[TEAM_RESPONSE_MAX + 1];
  out[team_response(&request, visitor, (uint8_t[32]){1}, "n1", out)] = 0;
  return (const char *)out;
}

static void exactly_the_other_cookies_are_forwarded(void **state) {
  static const char *const own[] = {"orca=SECRET", "__Host-orca=SECRET", "orca-team=SECRET", "__Host-orca-team-3f=SECRET", "orca-login=SECRET"};
  static const char *const others[] = {"a=b", "orca.shop.web=12", "mallorca=1", "x=orca=1", "orca-teams"};
  (void)state;

  for (unsigned seed = 0; seed < 2000; seed++) {
    struct buf sent = BUF_INIT(4096), kept = BUF_INIT(4096);
    unsigned random = seed;
    for (unsigned i = 0; i <= seed % 7; i++) {
      bool is_own = rand_r(&random) % 2;
      const char *cookie = (is_own ? own : others)[rand_r(&random) % 5];
      buf_printf(&sent, "%s%s", sent.len ? "; " : "Cookie: ", cookie);
      if (!is_own)
        buf_printf(&kept, "%s%s", kept.len ? "; " : "Cookie: ", cookie);
    }
    buf_add_str(&sent, "\r\ncookie: orca=SECRET;\torca=SECRET\r\nX_ORCA.user: SECRET\r\nX-Orca-User: SECRET\r\n");
    buf_add_str(&kept, kept.len ? "\r\nX-Forwarded-For" : ":443\r\nX-Forwarded-For");

    read_request("/", buf_str(&sent), true);
    const char *text = forwarded();
    if (strstr(text, "SECRET") || !strstr(text, buf_str(&kept)))
      fail_msg("seed %u: %s", seed, text);
    buf_free(&sent);
    buf_free(&kept);
  }
}

static void https_uses_only_host_cookies(void **state) {
  (void)state;
  read_request("/", "Cookie: orca-team=aa; __Host-orca-team=bb\r\n", true);
  assert_string_equal(request.ticket, "bb");
  assert_string_equal(request.origin, "https://wiki.test");

  read_request("/", "Cookie: orca-team=a\xff\r\n", false);
  assert_string_equal(request.ticket, "");
  assert_string_equal(request.origin, "http://wiki.test:443");
}

static void only_an_allowed_cookie_is_admitted(void **state) {
  Node__Visitor unknown = NODE__VISITOR__INIT, allowed = NODE__VISITOR__INIT;
  (void)state;
  PB_SET(&allowed, access, NODE__VISITOR_ACCESS__VISITOR_ALLOWED);
  allowed.name = PB_BORROW("ann\r\nA: b");
  allowed.path = PB_BORROW("//other.test/");

  read_request("/", "Content-Type: application/grpc\r\n", true);
  assert_true(starts_with(response(NULL), "HTTP/1.1 503"));
  assert_true(starts_with(response(&unknown), "HTTP/1.1 401"));
  assert_non_null(strstr(response(&allowed), "\r\nX-Orca-User: ann%0D%0AA%3A%20b\r\n"));

  read_request("/a/../.orca/team-login?code=3f00", "Cookie: __Host-orca-team-3f=cc\r\n", true);
  assert_string_equal(request.verifier, "cc");
  assert_true(starts_with(response(&unknown), "HTTP/1.1 403"));
  assert_true(starts_with(response(&allowed), "HTTP/1.1 303"));
  assert_non_null(strstr(response(&allowed), "Location: https://wiki.test//other.test/\r\n"));
}

static void a_url_of_any_length_starts_a_login(void **state) {
  (void)state;
  for (size_t len = TEAM_PATH_MAX - 8; len < TEAM_PATH_MAX + 8; len++) {
    char path[2 * TEAM_PATH_MAX] = "/a?";
    memset(path + 3, '&', len - 3);
    read_request(path, "Accept: text/html\r\n", true);

    assert_string_equal(request.path, len < TEAM_PATH_MAX ? path : "/a");
    assert_true(starts_with(response(&(Node__Visitor)NODE__VISITOR__INIT), "HTTP/1.1 302"));
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(exactly_the_other_cookies_are_forwarded),
      cmocka_unit_test(https_uses_only_host_cookies),
      cmocka_unit_test(only_an_allowed_cookie_is_admitted),
      cmocka_unit_test(a_url_of_any_length_starts_a_login),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
