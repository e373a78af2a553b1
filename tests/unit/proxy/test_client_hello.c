/* The server name of a ClientHello that OpenSSL has written, however it is cut. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>
#include <openssl/ssl.h>

#include "orca-proxy/tls/client_hello.h"

#define ROOM 16384

static size_t write_hello(char *name, uint8_t out[ROOM]) {
  SSL_CTX *context = SSL_CTX_new(TLS_client_method());
  SSL *ssl = SSL_new(context);
  SSL_set_bio(ssl, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
  if (name)
    assert_int_equal(SSL_set_tlsext_host_name(ssl, (char *)(uintptr_t)name), 1);
  assert_int_equal(SSL_connect(ssl), -1);
  int len = BIO_read(SSL_get_wbio(ssl), out, ROOM);
  assert_true(len > 5);
  SSL_free(ssl);
  SSL_CTX_free(context);
  return (size_t)len;
}

/* In memory of exactly that size, so that a sanitizer sees each read beyond it. */
static enum client_hello read_copy(const uint8_t *data, size_t len, const char *expected) {
  uint8_t *copy = memcpy(malloc(len + !len), data, len);
  struct span name;
  enum client_hello result = client_hello_read(copy, len, &name);
  if (result == CLIENT_HELLO_NAMED && expected) {
    assert_int_equal(name.len, strlen(expected));
    assert_memory_equal(name.at, expected, name.len);
  }
  free(copy);
  return result;
}

static void test_names(void **state) {
  (void)state;
  uint8_t hello[ROOM], split[ROOM];
  char name[] = "shop.example.com";
  size_t len = write_hello(name, hello), split_len = 0;
  for (size_t part = 0; part < len; part++)
    assert_int_equal(read_copy(hello, part, NULL), CLIENT_HELLO_PARTIAL);
  assert_int_equal(read_copy(hello, len, name), CLIENT_HELLO_NAMED);
  for (size_t at = 5; at < len; at++, split_len += 6) /* a record for each byte */
    memcpy(split + split_len, (uint8_t[]){0x16, 3, 1, 0, 1, hello[at]}, 6);
  assert_int_equal(read_copy(split, split_len - 1, NULL), CLIENT_HELLO_PARTIAL);
  assert_int_equal(read_copy(split, split_len, name), CLIENT_HELLO_NAMED);
  assert_int_equal(read_copy(hello, write_hello(NULL, hello), NULL), CLIENT_HELLO_UNNAMED);
  assert_int_equal(read_copy((const uint8_t *)"G", 1, NULL), CLIENT_HELLO_UNNAMED);
}

static void test_lengths_that_lie(void **state) {
  (void)state;
  uint8_t hello[ROOM];
  char name[] = "shop.example.com";
  size_t len = write_hello(name, hello), unnamed = 0;
  for (size_t at = 0; at < len; at++) {
    hello[at] ^= 0xff;
    unnamed += read_copy(hello, len, NULL) == CLIENT_HELLO_UNNAMED;
    hello[at] ^= 0xff;
  }
  assert_true(unnamed >= 10);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(test_names), cmocka_unit_test(test_lengths_that_lie)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
