/* Trees that are deleted in the background. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "orca-agent/trash.h"
#include "tests/lib/folder.h"

static void a_path_is_free_at_once_and_its_files_go_later(void **state) {
  char dir[FOLDER_MAX];
  (void)state;
  folder_make(dir);
  AUTO_FREE char *tree = xasprintf("%s/tree", dir), *link = xasprintf("%s/tree/link", dir);
  AUTO_FREE char *trash = xasprintf("%s/trash", dir), *kept = xasprintf("%s/kept/file", dir);
  folder_put_text(dir, "kept/file", "kept");

  for (int i = 0; i < 2; i++) {
    folder_put_text(dir, "tree/a/b", "text");
    assert_int_equal(symlink("../../kept", link), 0);
    trash_put(dir, tree);
    assert_int_equal(access(tree, F_OK), -1);
  }
  trash_put(dir, tree);
  assert_int_equal(rmdir(trash), -1);

  assert_int_equal(trash_main(trash), 0);
  assert_int_equal(rmdir(trash), 0);
  assert_int_equal(access(kept, F_OK), 0);
  folder_remove(dir);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(a_path_is_free_at_once_and_its_files_go_later)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
