/* Which layer of an artifact has the module, and the module in it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <stdio.h>
#include <string.h>
#include <zlib.h>

#include "orca-apiserver/helpers/git/module_layer.h"

#define MODULE "\0asm\1\0\0\0rest"
#define MODULE_LEN (sizeof MODULE - 1)
#define LAYER(type, digest) "{\"mediaType\":\"" type "\",\"digest\":\"" digest "\"}"

static void the_layer_is_chosen_by_its_type(void **state) {
  (void)state;
  static const struct {
    const char *manifest, *digest, *error; /* digest: or error */
    bool is_index;
  } cases[] = {
      {"{\"layers\":[" LAYER("text/plain", "a") "," LAYER("application/wasm", "b") "]}", "b", NULL, false},
      {"{\"layers\":[" LAYER("application/vnd.wasm.content.layer.v1+wasm", "b") "," LAYER("text/plain", "a") "]}", "b", NULL, false},
      {"{\"layers\":[" LAYER("application/octet-stream", "c") "]}", "c", NULL, false},
      {"{\"layers\":[" LAYER("x", "a") "," LAYER("x", "b") "]}", NULL, "has 2 layers, but none of type application/wasm", false},
      {"{\"layers\":[" LAYER("application/wasm", "a") "," LAYER("application/wasm", "b") "]}", NULL, "contains 2 WebAssembly modules", false},
      {"{\"layers\":[{}]}", "", NULL, false},
      {"{\"layers\":7}", NULL, "has 0 layers", false},
      {"[]", NULL, "has 0 layers", false},
      {"{\"manifests\":[{\"digest\":\"a\",\"platform\":{\"architecture\":\"amd64\"}},{\"digest\":\"b\",\"platform\":{\"architecture\":\"wasm\"}}]}",
       "b", NULL, true},
      {"{\"manifests\":[{\"digest\":\"a\"},{\"digest\":\"b\",\"platform\":{\"architecture\":\"unknown\"}}]}", "a", NULL, true},
      {"{\"manifests\":[{\"digest\":\"a\"},{\"digest\":\"b\"}]}", NULL, "for 2 platforms, none of which is wasm", true},
  };
  for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
    struct err err;
    bool is_index;
    json_t *manifest = json_loads(cases[i].manifest, 0, NULL);
    assert_non_null(manifest);
    const char *digest = module_layer_find(manifest, &is_index, &err);
    assert_int_equal(is_index, cases[i].is_index);
    if (cases[i].digest) {
      assert_non_null(digest);
      assert_string_equal(digest, cases[i].digest);
    } else {
      assert_null(digest);
      assert_non_null(strstr(err.msg, cases[i].error));
    }
    json_decref(manifest);
  }
}

static void add_file(struct buf *tar, const char *name, const void *content, size_t len) {
  char header[512] = "";
  static const char padding[512];
  snprintf(header, 100, "%s", name);
  snprintf(header + 124, 12, "%011zo", len);
  header[156] = '0';
  memcpy(header + 257, "ustar", sizeof "ustar");
  assert_int_equal(buf_add(tar, header, sizeof header), 0);
  assert_int_equal(buf_add(tar, content, len), 0);
  assert_int_equal(buf_add(tar, padding, (512 - len % 512) % 512), 0);
}

static void compress_into(const struct buf *from, struct buf *to) {
  uint8_t out[4096];
  z_stream z = {.next_in = from->data, .avail_in = (uInt)from->len, .next_out = out, .avail_out = sizeof out};
  assert_int_equal(deflateInit2(&z, 6, Z_DEFLATED, 16 + MAX_WBITS, 8, Z_DEFAULT_STRATEGY), Z_OK);
  assert_int_equal(deflate(&z, Z_FINISH), Z_STREAM_END);
  assert_int_equal(buf_add(to, out, z.total_out), 0);
  deflateEnd(&z);
}

static void expect_module(const struct buf *layer) {
  struct err err = {0};
  struct buf module = BUF_INIT(100);
  assert_int_equal(module_layer_unpack(layer, &module, &err), 0);
  assert_int_equal(module.len, MODULE_LEN);
  assert_memory_equal(module.data, MODULE, MODULE_LEN);
  buf_free(&module);
}

static void expect_refused(const struct buf *layer, const char *why) {
  struct err err;
  struct buf module = BUF_INIT(100);
  assert_int_equal(module_layer_unpack(layer, &module, &err), -1);
  assert_non_null(strstr(err.msg, why));
  buf_free(&module);
}

static void a_layer_is_a_module_or_has_one(void **state) {
  (void)state;
  struct buf layer = BUF_INIT(1 << 20), packed = BUF_INIT(1 << 20), large = BUF_INIT(1 << 20);
  expect_refused(&layer, "neither a WebAssembly module");
  buf_add(&layer, MODULE, MODULE_LEN);
  expect_module(&layer);
  compress_into(&layer, &packed);
  expect_module(&packed);
  buf_reset(&layer);
  add_file(&layer, "a.txt", "text", 4);
  expect_refused(&layer, "has 0 WebAssembly modules in its layer");
  add_file(&layer, "a.wasm", MODULE, MODULE_LEN);
  expect_module(&layer);
  buf_reset(&packed);
  compress_into(&layer, &packed);
  expect_module(&packed);
  packed.len -= 9;
  expect_refused(&packed, "decompression failed");
  add_file(&layer, "b.wasm", MODULE, MODULE_LEN);
  expect_refused(&layer, "has 2 WebAssembly modules in its layer");
  layer.len -= 510;
  expect_refused(&layer, "incomplete tar archive");
  for (int i = 0; i < 20; i++)
    buf_add(&large, MODULE, MODULE_LEN);
  expect_refused(&large, "is a module of more than");
  buf_free(&layer);
  buf_free(&packed);
  buf_free(&large);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(the_layer_is_chosen_by_its_type), cmocka_unit_test(a_layer_is_a_module_or_has_one)};
  return cmocka_run_group_tests_name("module_layer", tests, NULL, NULL);
}
