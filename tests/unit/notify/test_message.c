/* Texts of alerts quote what services print. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "orca-apiserver/helpers/notify/message.h"

static void test_slack_mentions_nobody(void **state) {
  (void)state;
  struct buf body = BUF_INIT(1024);
  json_t *alert = json_pack("{s:s, s:s}", "cluster", "c", "text", "<!channel> a & b");
  assert_int_equal(message_body(MESSAGE_SLACK, alert, &body), 0);
  assert_string_equal(buf_str(&body), "{\"text\":\"[c] &lt;!channel&gt; a &amp; b\"}");
  json_decref(alert);
  buf_free(&body);
}

static void test_apprise_mentions_nobody(void **state) {
  (void)state;
  struct buf body = BUF_INIT(1024);
  json_t *alert = json_pack("{s:s, s:s}", "cluster", "c", "text", "x@everyone <@1> api@sha256");
  assert_int_equal(message_body(MESSAGE_APPRISE, alert, &body), 0);
  assert_string_equal(buf_str(&body), "[c] x@\u200beveryone <@\u200b1> api@sha256");
  json_decref(alert);
  buf_free(&body);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(test_slack_mentions_nobody), cmocka_unit_test(test_apprise_mentions_nobody)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
