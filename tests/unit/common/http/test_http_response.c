/* HTTP responses in pieces of any size, and from a blocking socket. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/http/response.h"

#define ROOM ((size_t)1 << 20)
#define CHUNKED "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"

static uint8_t body[ROOM];
static size_t body_len;

static size_t below(unsigned *seed, size_t limit) {
  return (size_t)rand_r(seed) % limit;
}

/* Decodes into `body`, in pieces of 1 to `most` bytes. */
static struct http_response decode(const void *data, size_t len, size_t most, unsigned seed) {
  struct http_response r;
  http_response_init(&r);
  body_len = 0;

  for (size_t at = 0, n; at < len; at += n) {
    n = 1 + below(&seed, most);
    n = n < len - at ? n : len - at;
    memcpy(body + body_len, (const uint8_t *)data + at, n);
    body_len += http_response_decode(&r, body + body_len, n);
  }
  return r;
}

enum framing { BY_LENGTH, BY_CHUNKS, BY_CLOSE, FRAMINGS };

static void write_response(struct buf *out, int status, enum framing framing, const uint8_t *data, size_t len, unsigned *seed) {
  for (size_t interim = below(seed, 3); interim; interim--)
    buf_add_str(out, below(seed, 2) ? "HTTP/1.1 100 Continue\r\n\r\n" : "HTTP/1.1 103 Early Hints\r\nLink: </a>\r\nConnection: close\r\n\r\n");
  buf_printf(out, "HTTP/1.%d %d%s\r\n", framing == BY_CHUNKS || below(seed, 2), status, below(seed, 2) ? " Some Reason" : "");
  for (size_t header = below(seed, 4); header; header--)
    buf_printf(out, "X-Header-%zu: %0*d\r\n", header, (int)below(seed, 300), 1);

  if (framing != BY_CHUNKS) {
    if (framing == BY_LENGTH)
      buf_printf(out, "content-LENGTH: %zu\r\n", len);
    buf_add_str(out, "\r\n");
    buf_add(out, data, len);
    return;
  }

  buf_add_str(out, "transfer-encoding: Chunked\r\n\r\n");
  for (size_t at = 0, n; at < len; at += n) {
    n = 1 + below(seed, len - at);
    buf_printf(out, "%zx%s\r\n", n, below(seed, 4) ? "" : ";name=value");
    buf_add(out, data + at, n);
    buf_add_str(out, "\r\n");
  }
  buf_add_str(out, below(seed, 2) ? "0\r\n\r\n" : "0\r\nTrailer-Field: 1\r\n\r\n");
}

static void generated_responses_decode_to_their_bodies(void **state) {
  (void)state;
  static uint8_t data[200000];

  for (unsigned run = 1; run <= 2000; run++) {
    unsigned seed = run;
    int status = 400 + (int)below(&seed, 200);
    enum framing framing = (enum framing)below(&seed, FRAMINGS);
    size_t len = below(&seed, run % 100 ? 500 : sizeof data);
    for (size_t i = 0; i < len; i++)
      data[i] = (uint8_t) "\r\n0aH\0\xff"[below(&seed, 7)];
    struct buf wire = BUF_INIT(ROOM);
    write_response(&wire, status, framing, data, len, &seed);

    struct http_response r = decode(wire.data, wire.len, 1 + below(&seed, 2 * wire.len), seed);
    if (r.state != (framing == BY_CLOSE ? HTTP_RESPONSE_BODY : HTTP_RESPONSE_DONE))
      fail_msg("seed %u: state %d", run, r.state);
    http_response_end(&r);
    if (r.state != HTTP_RESPONSE_DONE || r.status != status || body_len != len || memcmp(body, data, len) != 0)
      fail_msg("seed %u: state %d, status %d, %zu of %zu bytes", run, r.state, r.status, body_len, len);

    r = decode(wire.data, below(&seed, framing == BY_CLOSE ? wire.len - len : wire.len), 64, seed);
    http_response_end(&r);
    if (r.state != HTTP_RESPONSE_BAD || memcmp(body, data, body_len) != 0)
      fail_msg("seed %u: a truncated response has state %d", run, r.state);
    buf_free(&wire);
  }
}

static void malformed_responses_are_refused(void **state) {
  (void)state;
  static const char *const cases[] = {"SSH-2.0-OpenSSH\r\n",
                                      "HTTP/2.0 200 OK\r\n\r\n",
                                      "HTTP/1.1 20 OK\r\n\r\n",
                                      "HTTP/1.1 2000 OK\r\n\r\n",
                                      "HTTP/1.1 101 UPGRADED\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\n",
                                      "HTTP/1.1 200 OK\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\n",
                                      "HTTP/1.1 200 OK\r\nContent-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n",
                                      "HTTP/1.1 200 OK\r\nContent-Length: 1\r\n\r\nab",
                                      "HTTP/1.1 204 No Content\r\nContent-Length: 1\r\n\r\na",
                                      CHUNKED "x\r\n",
                                      CHUNKED "1\r\nab\r\n",
                                      CHUNKED "fffffffffffffffff\r\n"};
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
    for (size_t most = 1; most < 2000; most *= 10) {
      struct http_response r = decode(cases[i], strlen(cases[i]), most, 1);
      if (r.state != HTTP_RESPONSE_BAD || !r.fault)
        fail_msg("accepted: %s", cases[i]);
    }
}

static void framing_is_limited(void **state) {
  (void)state;
  static const char *const endless[][2] = {{"", "HTTP/1.1 100 Continue\r\n\r\n"},
                                           {"HTTP/1.1 200 OK\r\n", "A: b\r\n"},
                                           {CHUNKED "1\r\na\r\n1;", "x"},
                                           {CHUNKED "1\r\na\r\n0\r\n", "A: b\r\n"}};
  for (size_t i = 0; i < sizeof endless / sizeof *endless; i++) {
    struct buf wire = BUF_INIT(ROOM);
    buf_add_str(&wire, endless[i][0]);
    while (wire.len < HTTP_RESPONSE_FRAMING_MAX + 100)
      buf_add_str(&wire, endless[i][1]);

    assert_int_not_equal(decode(wire.data, HTTP_RESPONSE_FRAMING_MAX, ROOM, 1).state, HTTP_RESPONSE_BAD);
    assert_string_equal(decode(wire.data, wire.len, 7, 1).fault, "the headers are too large");
    assert_string_equal(decode(wire.data, wire.len, ROOM, 1).fault, "the headers are too large");
    buf_free(&wire);
  }
}

/* A probe needs nothing else. */
static void the_status_is_known_before_the_headers(void **state) {
  (void)state;
  static const char *const cases[] = {"HTTP/1.1 200 OK\r\n", "HTTP/1.0 200 OK\n", "HTTP/1.1 200 OK\r\nnot a header\r\n"};
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
    assert_int_equal(decode(cases[i], strlen(cases[i]), 3, 1).status, 200);
}

static int read_from_socket(const char *text, bool closes, struct buf *out, struct err *err) {
  int pair[2];
  assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair), 0);
  assert_int_equal(write(pair[1], text, strlen(text)), strlen(text));
  if (closes)
    shutdown(pair[1], SHUT_WR);

  int status = http_response_read(pair[0], closes ? -1 : 500, out, err);
  close(pair[0]);
  close(pair[1]);
  return status;
}

static void blocking_reads(void **state) {
  (void)state;
  struct buf out = BUF_INIT(4);
  struct err err;

  assert_int_equal(read_from_socket(CHUNKED "2\r\nab\r\n4\r\ncdef\r\n0\r\n\r\n", false, &out, &err), 200);
  assert_string_equal(buf_str(&out), "abcd");
  assert_int_equal(read_from_socket("HTTP/1.0 409 Conflict\r\n\r\n", true, &out, &err), 409);

  assert_int_equal(read_from_socket(CHUNKED "2\r\nab\r\n", true, &out, &err), -1);
  assert_int_equal(err.code, ERR_INVALID);
  assert_int_equal(read_from_socket("HTTP/1.0 200 OK\r\n\r\n", false, &out, &err), -1);
  assert_int_equal(err.code, ERR_TIMEOUT);
  buf_free(&out);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(generated_responses_decode_to_their_bodies), cmocka_unit_test(malformed_responses_are_refused),
                                     cmocka_unit_test(framing_is_limited), cmocka_unit_test(the_status_is_known_before_the_headers),
                                     cmocka_unit_test(blocking_reads)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
