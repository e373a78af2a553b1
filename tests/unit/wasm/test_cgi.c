/* A request as a module's environment, and a module's output as a response. */
#include "orca-agent/helpers/wasm/cgi.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

static const char *value(const struct cgi_env *env, const char *name) {
  for (size_t i = env->count; i-- > 0;)
    if (strcmp(env->names[i], name) == 0)
      return env->values[i];
  return NULL;
}

static void requests_become_variables(void **state) {
  (void)state;
  char greeting[] = "GREETING=a=b", latin[] = "BAD=\xff", *environment[] = {greeting, latin, NULL};
  const struct cgi_header headers[] = {{"Host", "a.test"},       {"Content-Type", "text/x"}, {"X-Some-Thing", "1"},
                                       {"Proxy", "http://evil"}, {"Orca-Trigger", "x"},      {"X_Some_Thing", "2"}};
  struct cgi_request request = {.method = "POST", .target = "/a%20b%?c=%20", .headers = headers, .header_count = 6, .body_len = 7};
  struct cgi_env own, env;
  struct err err;
  assert_int_equal(cgi_env_own(environment, &own, &err), 0);
  assert_int_equal(cgi_env_make(&request, &own, &env, &err), 0);
  assert_string_equal(value(&env, "GREETING"), "a=b");
  assert_null(value(&env, "BAD"));
  assert_string_equal(value(&env, "REQUEST_METHOD"), "POST");
  assert_string_equal(value(&env, "PATH_INFO"), "/a b%");
  assert_string_equal(value(&env, "QUERY_STRING"), "c=%20");
  assert_string_equal(value(&env, "CONTENT_LENGTH"), "7");
  assert_string_equal(value(&env, "CONTENT_TYPE"), "text/x");
  assert_string_equal(value(&env, "HTTP_X_SOME_THING"), "1");
  assert_null(value(&env, "HTTP_PROXY"));
  assert_null(value(&env, "ORCA_TRIGGER")); /* a client can't say what orca says */
  assert_string_equal(value(&env, "HTTP_ORCA_TRIGGER"), "x");
  cgi_env_free(&env);
  request.trigger = true;
  assert_int_equal(cgi_env_make(&request, &own, &env, &err), 0);
  assert_string_equal(value(&env, "ORCA_TRIGGER"), "x");
  cgi_env_free(&env);
  static const char *const bad[] = {"/%00", "/%ff"};
  for (int i = 0; i < 2; i++) {
    request.target = bad[i];
    assert_int_equal(cgi_env_make(&request, &own, &env, &err), -1);
    assert_int_equal(err.code, ERR_INVALID);
  }
  cgi_env_free(&own);
}

static void outputs_become_responses(void **state) {
  (void)state;
  static const struct {
    const char *output;
    int status; /* 0: refused */
    const char *head, *body;
  } samples[] = {
      {"Content-Type: text/plain\n\nhello\n", 200, "HTTP/1.1 200 OK\r\nContent-Type: text/plain\r\n", "hello\n"},
      {"\n", 200, "HTTP/1.1 200 OK\r\n", ""},
      {"Status: 404 Gone away\r\nX: y\r\n\r\n", 404, "HTTP/1.1 404 Not Found\r\nX: y\r\n", ""},
      {"Location: /x\n\n", 302, "HTTP/1.1 302 Found\r\nLocation: /x\r\n", ""},
      {"Content-Length: 99\nTransfer-Encoding: chunked\nconnection: close\n\nx", 200, "HTTP/1.1 200 OK\r\n", "x"},
      {"", 0, NULL, NULL},
      {"hello\n", 0, NULL, NULL},
      {"A: b\n", 0, NULL, NULL},
      {"A: b\rC: d\n\n", 0, NULL, NULL},
      {"A b: c\n\n", 0, NULL, NULL},
      {"Status: 99\n\n", 0, NULL, NULL},
      {"Status: 100 Continue\n\n", 0, NULL, NULL},
  };
  for (size_t i = 0; i < sizeof samples / sizeof *samples; i++) {
    struct cgi_answer answer;
    struct buf head = BUF_INIT(4096);
    struct err err;
    int rc = cgi_answer_read((const uint8_t *)samples[i].output, strlen(samples[i].output), &answer, &head, &err);
    if (!samples[i].status) {
      assert_int_equal(rc, -1);
      assert_int_equal(head.len, 0);
    } else {
      assert_int_equal(rc, 0);
      assert_int_equal(answer.status, samples[i].status);
      assert_string_equal(buf_str(&head), samples[i].head);
      assert_int_equal(answer.body_len, strlen(samples[i].body));
      assert_memory_equal(answer.body, samples[i].body, answer.body_len);
    }
    buf_free(&head);
  }
}

static void the_connection_becomes_variables(void **state) {
  (void)state;
  static const struct {
    const char *host, *scheme, *real_ip, *address, *port, *https;
  } samples[] = {{"a.test", "https", "203.0.113.9", "203.0.113.9", "443", "on"},
                 {"a.test:8443", "https", "2001:db8::1", "2001:db8::1", "8443", "on"},
                 {"[::1]", "http", "\xff", "10.0.0.5", "80", NULL},
                 {"a.test", "", "", "10.0.0.5", "80", NULL}};
  struct cgi_env own, env;
  struct err err;
  assert_int_equal(cgi_env_own((char *[]){NULL}, &own, &err), 0);
  for (size_t i = 0; i < sizeof samples / sizeof *samples; i++) {
    const struct cgi_header headers[] = {{"Host", samples[i].host}, {"X-Forwarded-Proto", samples[i].scheme}, {"X-Real-IP", samples[i].real_ip}};
    const struct cgi_request request = {.method = "GET", .target = "/", .peer = "10.0.0.5", .headers = headers, .header_count = 3};
    assert_int_equal(cgi_env_make(&request, &own, &env, &err), 0);
    assert_string_equal(value(&env, "REMOTE_ADDR"), samples[i].address);
    assert_string_equal(value(&env, "SERVER_PORT"), samples[i].port);
    if (samples[i].https)
      assert_string_equal(value(&env, "HTTPS"), samples[i].https);
    else
      assert_null(value(&env, "HTTPS"));
    cgi_env_free(&env);
  }
  cgi_env_free(&own);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(requests_become_variables), cmocka_unit_test(the_connection_becomes_variables),
                                     cmocka_unit_test(outputs_become_responses)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
