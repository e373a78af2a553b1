/* Compiled modules on disk: found by what they were made of, few, and never where a module can write. */
#include "orca-agent/helpers/wasm/code_cache.h"

#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "common/file.h"

static uint8_t binary[CODE_CACHE_MODULE_MIN];

/* Each module is its first byte, and so is its code. They are last used in that order. */
static void put(uint8_t module, const struct wasm_options *options) {
  binary[0] = module;
  struct code_cache cache = code_cache_open(binary, sizeof binary, options);
  int code = memfd_create("code", 0);
  assert_int_equal(write(code, &module, 1), 1);
  code_cache_put(&cache, code);
  assert_int_equal(utimensat(cache.folder, cache.name, (struct timespec[]){{.tv_sec = module}, {.tv_sec = module}}, 0), 0);
  close(code);
  code_cache_close(&cache);
}

static bool has(uint8_t module, const struct wasm_options *options) {
  uint8_t code = 0;
  binary[0] = module;
  struct code_cache cache = code_cache_open(binary, sizeof binary, options);
  int fd = code_cache_get(&cache);
  code_cache_close(&cache);
  if (fd < 0)
    return false;
  assert_int_equal(read(fd, &code, 1), 1);
  assert_int_equal(code, module);
  close(fd);
  return true;
}

static void the_last_used_modules_are_kept(void **state) {
  (void)state;
  char folder[] = "/tmp/orca-code-cache-XXXXXX";
  const struct wasm_options options = {.cache = mkdtemp(folder), .memory = 1};
  for (uint8_t module = 1; module <= CODE_CACHE_FILES; module++)
    put(module, &options);
  assert_true(has(1, &options));
  put(9, &options);
  assert_false(has(2, &options));
  assert_true(has(1, &options) && has(3, &options) && has(9, &options));
  assert_false(has(1, &(struct wasm_options){.cache = folder, .memory = 2}));
  assert_false(has(1, &(struct wasm_options){.cache = folder, .memory = 1, .fuel = 5}));
  assert_false(has(1, &(struct wasm_options){.cache = folder, .memory = 1, .folders = (const char *[]){"/tmp", NULL}}));
  assert_int_equal(file_remove_tree(folder), 0);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(the_last_used_modules_are_kept)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
