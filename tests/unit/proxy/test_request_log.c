/* The newest requests of a service, and the files by which forwarded ones reach the agent. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/file.h"
#include "common/logs/request_files.h"
#include "orca-proxy/http/request_log.h"

#define T0 INT64_C(1767323045678000000)

static struct head h;

static struct request_record record_of(const char *request) {
  static const uint8_t client[16] = {[10] = 0xff, [11] = 0xff, 203, 0, 113, 7};
  struct request_record r = {.ns = T0, .status = 200, .us = 12345, .bytes_out = 5120, .instance = 3};
  assert_int_equal(head_parse_request(&h, (const uint8_t *)request, strlen(request)), HEAD_OK);
  request_record_begin(&r, &h, h.host, client);
  return r;
}

static void a_record_is_one_line_of_ascii(void **state) {
  char text[REQUEST_LOG_TEXT_MAX], request[2048] = "GET /";
  (void)state;
  struct request_record r = record_of("GET /cart?q=\xc3\xb6 HTTP/1.1\r\nHost: shop.test\r\n\r\n");
  request_record_text(&r, "shop/web", text);
  assert_string_equal(text, "2026-01-02T03:04:05.678Z 203.0.113.7 200 GET shop.test/cart?q=%C3%B6 12.3ms 5120B web.3");
  memset(request + 5, 0x9b, 1000);
  snprintf(request + 1005, sizeof request - 1005, " HTTP/1.1\r\nHost: x\r\n\r\n");
  r = record_of(request);
  assert_true(request_record_text(&r, "shop/web", text) < sizeof text);
  assert_non_null(strstr(text, "%9B... 12.3ms 5120B web.3"));
}

static void the_newest_are_kept_for_each_service(void **state) {
  static struct request_record got[REQUEST_LOG_KEPT + 1];
  struct request_log *log = request_log_new();
  struct request_record r = record_of("GET / HTTP/1.1\r\nHost: x\r\n\r\n");
  bool lost;
  (void)state;
  request_log_add(log, 2, &r, T0);
  for (unsigned i = 0; i < REQUEST_LOG_KEPT + 10; i++)
    request_log_add(log, 1, &r, T0 - i); /* the clock goes back */
  assert_int_equal(request_log_read(log, 1, 0, got, REQUEST_LOG_KEPT + 1, &lost), REQUEST_LOG_KEPT);
  assert_true(lost && got[0].ns == T0 + 10);
  assert_int_equal(request_log_read(log, 1, T0 + 9, got, 5, &lost), 5);
  assert_false(lost);
  assert_int_equal(request_log_read(log, 1, request_log_before_newest(log, 1, 3), got, 5, &lost), 3);
  assert_int_equal(request_log_read(log, 1, request_log_before_newest(log, 1, 0), got, 5, &lost), 0);
  request_log_forget(log, 1);
  assert_int_equal(request_log_read(log, 1, 0, got, 5, &lost), 0);
  assert_int_equal(request_log_read(log, 2, 0, got, 5, &lost), 1);
  assert_int_equal(request_log_read(log, UINT32_MAX, 0, got, 5, &lost), 0);
  request_log_free(log);
}

/* Appends lines of 1 KiB whose times count on from *ns. */
static void append(const char *dir, int64_t *ns, size_t count) {
  struct buf lines = BUF_INIT(2 * REQUEST_FILE_SIZE);
  struct err err;
  char text[1024];
  memset(text, 'x', sizeof text);
  text[sizeof text - 1] = '\n';
  for (size_t i = 0; i < count; i++)
    request_files_add_line(&lines, ++*ns, "shop/web", text, sizeof text);
  assert_int_equal(request_files_append(dir, &lines, T0, &err), 0);
  buf_free(&lines);
}

/* Reads to the end, and returns how many gaps were reported; there are no others. */
static int read_all(const char *dir, struct log_mark *place, int64_t *ns) {
  int gaps = 0;
  for (size_t at = 1; at;) {
    struct buf lines = BUF_INIT(REQUEST_READ_MAX + 1);
    struct request_line line;
    struct err err;
    int gap = request_files_read(dir, place, &lines, &err);
    assert_in_range(gap, 0, 1);
    gaps += gap;
    for (at = 0; request_files_next_line(&lines, &at, &line); gap = 0) {
      assert_true(gap ? line.ns > *ns + 1 : line.ns == *ns + 1);
      assert_true(line.len == 1023 && strcmp(line.project, "shop") == 0 && strcmp(line.service, "web") == 0);
      *ns = line.ns;
    }
    buf_free(&lines);
  }
  return gaps;
}

static void files_are_read_once_and_a_gap_is_reported(void **state) {
  char dir[] = "/tmp/orca-requests-XXXXXX";
  struct log_mark place = {0};
  int64_t written = 0, seen = 0;
  (void)state;
  assert_non_null(mkdtemp(dir));
  assert_int_equal(read_all(dir, &place, &seen), 0);
  append(dir, &written, 3);
  assert_true(read_all(dir, &place, &seen) == 0 && seen == 3);
  append(dir, &written, REQUEST_FILE_SIZE / 1024);
  append(dir, &written, 2);
  assert_true(read_all(dir, &place, &seen) == 0 && seen == written);
  for (int i = 0; i < REQUEST_FILES_MAX + 1; i++)
    append(dir, &written, REQUEST_FILE_SIZE / 1024);
  assert_true(read_all(dir, &place, &seen) == 1 && seen == written);
  assert_int_equal(file_remove_tree(dir), 0);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_record_is_one_line_of_ascii),
      cmocka_unit_test(the_newest_are_kept_for_each_service),
      cmocka_unit_test(files_are_read_once_and_a_gap_is_reported),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
