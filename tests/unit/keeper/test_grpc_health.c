/* The gRPC health protocol, against a server of this process that answers as the test says. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <arpa/inet.h>
#include <netinet/in.h>
#include <nghttp2/nghttp2.h>
#include <pthread.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "orca-keeper/grpc_health.h"

struct server {
  int listener;
  const char *status, *message; /* grpc-status */
  uint8_t answer[16];
  size_t len;
  uint8_t asked[64];
  size_t asked_len;
  bool done;
};

static ssize_t give(nghttp2_session *session, int32_t id, uint8_t *buf, size_t length, uint32_t *flags, nghttp2_data_source *source, void *arg) {
  struct server *s = arg;
  (void)source;
  (void)length;
  nghttp2_nv trailers[] = {{(uint8_t *)"grpc-status", (uint8_t *)(uintptr_t)s->status, 11, strlen(s->status), 0},
                           {(uint8_t *)"grpc-message", (uint8_t *)(uintptr_t)s->message, 12, strlen(s->message), 0}};
  memcpy(buf, s->answer, s->len);
  *flags |= NGHTTP2_DATA_FLAG_EOF | NGHTTP2_DATA_FLAG_NO_END_STREAM;
  nghttp2_submit_trailer(session, id, trailers, 2);
  return (ssize_t)s->len;
}

static int on_data(nghttp2_session *session, uint8_t flags, int32_t id, const uint8_t *data, size_t len, void *arg) {
  struct server *s = arg;
  (void)session;
  (void)flags;
  (void)id;
  memcpy(s->asked + s->asked_len, data, len);
  s->asked_len += len;
  return 0;
}

static int on_frame(nghttp2_session *session, const nghttp2_frame *frame, void *arg) {
  nghttp2_nv head[] = {{(uint8_t *)":status", (uint8_t *)"200", 7, 3, 0}};
  nghttp2_data_provider provider = {.read_callback = give};
  (void)arg;
  if (frame->hd.type == NGHTTP2_DATA && frame->hd.flags & NGHTTP2_FLAG_END_STREAM)
    nghttp2_submit_response(session, frame->hd.stream_id, head, 1, &provider);
  return 0;
}

static void *serve(void *arg) {
  struct server *s = arg;
  int fd = accept(s->listener, NULL, NULL);
  uint8_t in[4096];
  const uint8_t *out;
  ssize_t n;
  nghttp2_session *session;
  nghttp2_session_callbacks *callbacks;
  nghttp2_session_callbacks_new(&callbacks);
  nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
  nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
  nghttp2_session_server_new(&session, callbacks, s);
  nghttp2_session_callbacks_del(callbacks);
  nghttp2_submit_settings(session, NGHTTP2_FLAG_NONE, NULL, 0);
  while ((n = read(fd, in, sizeof in)) > 0) {
    if (nghttp2_session_mem_recv(session, in, (size_t)n) < 0)
      break;
    while ((n = nghttp2_session_mem_send(session, &out)) > 0)
      if (write(fd, out, (size_t)n) != n)
        break;
  }
  nghttp2_session_del(session);
  close(fd);
  return NULL;
}

struct result {
  struct loop *loop;
  bool serving;
  char reason[200];
};

static void done(void *arg, bool serving, const char *reason) {
  struct result *r = arg;
  r->serving = serving;
  strncpy(r->reason, reason, sizeof r->reason - 1);
  loop_stop(r->loop);
}

static struct result ask(struct server *s, const char *service) {
  struct err err;
  struct result r = {.loop = loop_new(NULL, &err)};
  struct sockaddr_in in = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
  socklen_t len = sizeof in;
  pthread_t thread;
  s->listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  assert_int_equal(bind(s->listener, (const struct sockaddr *)&in, len), 0);
  assert_int_equal(getsockname(s->listener, (struct sockaddr *)&in, &len), 0);
  if (s->status)
    assert_int_equal(listen(s->listener, 1), 0);
  if (s->status)
    assert_int_equal(pthread_create(&thread, NULL, serve, s), 0);
  struct grpc_health *h = grpc_health_start(r.loop, (const struct sockaddr *)&in, len, "127.0.0.1:1", service, done, &r, &err);
  assert_non_null(h);
  assert_int_equal(loop_run(r.loop, &err), 0);
  grpc_health_free(h);
  if (s->status)
    pthread_join(thread, NULL);
  close(s->listener);
  loop_free(r.loop);
  return r;
}

static void test_answers(void **state) {
  (void)state;
  static const struct {
    uint8_t answer[7];
    size_t len;
    const char *status, *message, *reason;
  } cases[] = {{{0, 0, 0, 0, 2, 8, 1}, 7, "0", "", ""},
               {{0, 0, 0, 0, 2, 8, 2}, 7, "0", "", "not serving"},
               {{0, 0, 0, 0, 0}, 5, "0", "", "serving status unknown"},
               {{0, 0, 0, 0, 9, 8, 1}, 7, "0", "", "invalid response"},
               {{0}, 0, "5", "no such service", "status 5: no such service"}};
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    struct server s = {.status = cases[i].status, .message = cases[i].message, .len = cases[i].len};
    memcpy(s.answer, cases[i].answer, cases[i].len);
    struct result r = ask(&s, "a.B");
    assert_string_equal(r.reason, cases[i].reason);
    assert_int_equal(r.serving, !*cases[i].reason);
    assert_int_equal(s.asked_len, 10);
    assert_memory_equal(s.asked, "\0\0\0\0\5\n\3a.B", 10);
  }
}

static void test_nobody_listens(void **state) {
  (void)state;
  struct server s = {0};
  struct result r = ask(&s, "");
  assert_false(r.serving);
  assert_non_null(strstr(r.reason, "refused"));
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(test_answers), cmocka_unit_test(test_nobody_listens)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
