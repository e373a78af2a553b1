/* The requests of a component, against a socket that the test answers itself. */
#include "orca-agent/helpers/wasm/http_client.h"

#include <arpa/inet.h>
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "common/alloc.h"
#include "common/clock.h"
#include "orca-agent/helpers/wasm/fields.h"

#define PATIENCE_NS INT64_C(60000000000)

struct peer {
  struct http_client client;
  struct buf log, request;
  struct http_transfer *t;
  int listener, fd;
  int64_t end_ns;
};

static int setup(void **state) {
  struct peer *p = *state = xmalloc(sizeof *p);
  struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
  struct err err;
  *p = (struct peer){.log = BUF_INIT(4096), .request = BUF_INIT(4096), .fd = -1, .end_ns = clock_ns(CLOCK_MONOTONIC) + PATIENCE_NS};
  p->client.log = &p->log;
  p->listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
  if (setenv("no_proxy", "*", 1) < 0 || curl_load(&err) < 0 || bind(p->listener, (struct sockaddr *)&at, sizeof at) < 0 ||
      listen(p->listener, 1) < 0 || getsockname(p->listener, (struct sockaddr *)&at, &(socklen_t){sizeof at}) < 0)
    return -1;
  p->t = http_transfer_new(&p->client);
  p->t->scheme = xstrdup("HTTP");
  p->t->authority = xasprintf("127.0.0.1:%u", ntohs(at.sin_port));
  return 0;
}

static int teardown(void **state) {
  struct peer *p = *state;
  http_transfer_unref(p->t);
  http_client_fini(&p->client);
  close(p->fd);
  close(p->listener);
  buf_free(&p->log);
  buf_free(&p->request);
  free(p);
  return 0;
}

static void step(struct peer *p) {
  assert_true(clock_ns(CLOCK_MONOTONIC) < p->end_ns);
  http_client_wait(&p->client, clock_ns(CLOCK_MONOTONIC) + 1000000);
  http_client_run(&p->client);
  if (p->fd < 0)
    p->fd = accept4(p->listener, NULL, NULL, SOCK_NONBLOCK);
  if (p->fd >= 0)
    buf_read(&p->request, p->fd, 1024);
}

static void answer_after(struct peer *p, const char *end, const char *answer) {
  while (!strstr(buf_str(&p->request), end))
    step(p);
  assert_int_equal(write(p->fd, answer, strlen(answer)), strlen(answer));
}

static void add_field(struct peer *p, const char *name, const char *value) {
  assert_int_equal(fields_add(&p->t->fields, name, strlen(name), value, strlen(value)), 0);
}

static void a_request_is_sent_when_its_body_is_finished(void **state) {
  struct peer *p = *state;
  const uint8_t *data;
  p->t->method = xstrdup("PUT");
  p->t->path = xstrdup("/a/../b?c");
  p->t->body_state = HTTP_BODY_OPEN;
  add_field(p, "X-Empty", "");
  add_field(p, "Host", "another.test");
  add_field(p, "Transfer-Encoding", "chunked");
  assert_null(http_transfer_send(p->t));
  assert_null(http_transfer_write(p->t, (const uint8_t *)"body", 4));
  http_client_run(&p->client);
  assert_int_equal(p->client.running, 0);
  assert_null(http_transfer_finish_body(p->t));
  answer_after(
      p, "body",
      "HTTP/1.1 103 Early Hints\r\nLink: x\r\n\r\nHTTP/1.1 302 Found\r\nLocation: /next \r\nConnection: close\r\nContent-Length: 2\r\n\r\nok");
  char *expected = xasprintf("PUT /a/../b?c HTTP/1.1\r\nHost: %s\r\nx-empty:\r\nContent-Length: 4\r\n\r\nbody", p->t->authority);
  assert_string_equal(buf_str(&p->request), expected);
  free(expected);
  while (!p->t->done)
    step(p);
  assert_null(p->t->error);
  assert_int_equal(p->t->status, 302);
  assert_string_equal(fields_find(&p->t->response_fields, "location"), "/next");
  assert_null(fields_find(&p->t->response_fields, "link"));
  assert_null(fields_find(&p->t->response_fields, "connection"));
  assert_int_equal(http_transfer_peek(p->t, &data), 2);
  assert_memory_equal(data, "ok", 2);
}

static void a_response_waits_for_its_reader_and_a_cut_one_fails(void **state) {
  static const char block[65536];
  struct peer *p = *state;
  const uint8_t *data;
  size_t sent = 0, got = 0;
  assert_null(http_transfer_send(p->t));
  answer_after(p, "\r\n\r\n", "HTTP/1.1 200 OK\r\nContent-Length: 1000000000\r\n\r\n");
  while (!p->t->paused) {
    ssize_t n = write(p->fd, block, sizeof block);
    sent += n > 0 ? (size_t)n : 0;
    step(p);
  }
  assert_true(http_transfer_peek(p->t, &data) < 1 << 20);
  assert_int_equal(shutdown(p->fd, SHUT_WR), 0);
  for (size_t len; (len = http_transfer_peek(p->t, &data)) || !p->t->done; got += len) {
    http_transfer_consume(p->t, len);
    step(p);
  }
  assert_int_equal(got, sent);
  assert_string_equal(p->t->error, "HTTP-response-incomplete");
}

static void a_body_of_another_length_is_not_sent(void **state) {
  struct peer *p = *state;
  add_field(p, "Content-Length", "5");
  assert_null(http_transfer_write(p->t, (const uint8_t *)"body", 4));
  assert_string_equal(http_transfer_finish_body(p->t), "HTTP-request-body-size");
  assert_string_equal(http_transfer_send(p->t), "HTTP-request-body-size");
}

static void an_abandoned_body_is_not_sent(void **state) {
  struct peer *p = *state;
  p->t->method = xstrdup("POST");
  assert_null(http_transfer_write(p->t, (const uint8_t *)"half", 4));
  p->t->body_state = HTTP_BODY_ABANDONED;
  assert_null(http_transfer_send(p->t));
  http_client_run(&p->client);
  assert_string_equal(p->t->error, "HTTP-protocol-error");
  assert_non_null(strstr(buf_str(&p->log), "without outgoing-body.finish"));
}

static void parts_of_a_url_stay_in_their_place(void **state) {
  (void)state;
  static const char *const authorities[] = {"", "user@host", "host/path", "host?", "host#", "ho st", "host\r\n"}, *const paths[] = {"@host", "/a b",
                                                                                                                                    "/#", "/\n"};
  for (size_t i = 0; i < sizeof authorities / sizeof *authorities; i++)
    assert_false(http_authority_valid(authorities[i], strlen(authorities[i])));
  for (size_t i = 0; i < sizeof paths / sizeof *paths; i++)
    assert_false(http_path_valid(paths[i], strlen(paths[i])));
  assert_true(http_authority_valid("[::1]:80", 8) && http_path_valid("?a=@", 4));
  assert_string_equal(http_error_code(CURLE_COULDNT_CONNECT, EHOSTUNREACH), "destination-IP-unroutable");
}

int main(void) {
#define PEER(test) cmocka_unit_test_setup_teardown(test, setup, teardown)
  const struct CMUnitTest tests[] = {PEER(a_request_is_sent_when_its_body_is_finished), PEER(a_response_waits_for_its_reader_and_a_cut_one_fails),
                                     PEER(a_body_of_another_length_is_not_sent), PEER(an_abandoned_body_is_not_sent),
                                     cmocka_unit_test(parts_of_a_url_stay_in_their_place)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
