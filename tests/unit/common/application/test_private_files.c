/* The files that are not uploaded from a working directory. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/cleanup.h"
#include "common/context/private_files.h"
#include "common/subprocess.h"
#include "tests/lib/folder.h"

static void run(const char *const *argv) {
  struct subprocess process;
  struct err err;
  assert_int_equal(subprocess_start(&process, &(struct subprocess_options){.argv = argv, .output_max = 4096}, &err), 0);
  assert_int_equal(subprocess_wait(&process, 10000, NULL), 0);
}

static bool is_private(const char *directory, const char *path) {
  AUTO(private_files_free) struct private_files files = {0};
  struct err err;
  assert_int_equal(private_files_read(&files, directory, &err), 0);
  return private_files_contain(&files, path);
}

static void test_with_and_without_a_repository(void **state) {
  (void)state;
  char directory[FOLDER_MAX];
  folder_make(directory);
  folder_put_text(directory, ".gitignore", "# notes\r\n*.log\r\n!keep.log\n/dist/\n");
  folder_put_text(directory, "src/.gitignore", "key.pem\n");
  static const char *const paths[] = {"src/a.log", "keep.log", "added.log", "dist/a", "src/dist/a", "src/key.pem"};
  for (size_t i = 0; i < sizeof paths / sizeof *paths; i++)
    folder_put_text(directory, paths[i], "");

  for (int has_repository = 0; has_repository < 2; has_repository++) {
    assert_true(is_private(directory, "api/.env"));
    assert_true(is_private(directory, "src/a.log"));
    assert_true(is_private(directory, "dist"));
    assert_false(is_private(directory, "keep.log"));
    assert_false(is_private(directory, "src/dist"));
    run((const char *const[]){"git", "init", "--quiet", directory, NULL});
  }

  run((const char *const[]){"git", "-C", directory, "add", "--force", "added.log", NULL});
  assert_false(is_private(directory, "added.log"));
  assert_true(is_private(directory, "src/key.pem"));
  folder_remove(directory);
}

static void test_the_infra_directory_is_private(void **state) {
  (void)state;
  char directory[FOLDER_MAX];
  folder_make(directory);
  folder_put_text(directory, "infra/database.py", "");
  assert_false(is_private(directory, "infra"));

  folder_put_text(directory, "infra/cluster.toml", "");
  assert_true(is_private(directory, "infra"));
  assert_false(is_private(directory, "src/infra"));
  folder_remove(directory);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(test_with_and_without_a_repository), cmocka_unit_test(test_the_infra_directory_is_private)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
