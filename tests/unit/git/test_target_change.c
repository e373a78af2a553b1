/* A target of backups is added to the text of cluster.toml. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <string.h>

#include "orca-apiserver/helpers/git/target_change.h"

#define TARGET "[[backup.targets]]\ntype = \"local\"\npath = \"/mnt/b\"\n"

/* wanted: the new text, or a part of the error. */
static void check(const char *file, int keep_min, int rc, const char *wanted) {
  struct buf text = BUF_INIT(4096);
  struct err err;
  json_t *section =
      json_pack("{s:o*, s:[{s:s, s:s}]}", "keep_min", keep_min ? json_integer(keep_min) : NULL, "targets", "type", "local", "path", "/mnt/b");
  assert_int_equal(target_change_text(file, section, &text, &err), rc);
  if (rc == 0)
    assert_string_equal(buf_str(&text), wanted);
  else if (!strstr(err.msg, wanted))
    fail_msg("%s", err.msg);
  json_decref(section);
  buf_free(&text);
}

static void test_every_line_stays(void **state) {
  (void)state;
  check("", 0, 0, TARGET);
  check("[backup]\nkeep_min = 9 # why\n[cluster]\nname = \"a\"", 5, 0, "[backup]\nkeep_min = 9 # why\n[cluster]\nname = \"a\"\n\n" TARGET);
}

static void test_a_file_without_the_section_gets_the_clusters(void **state) {
  (void)state;
  check("# ours\n", 5, 0, "# ours\n\n[backup]\nkeep_min = 5\n\n" TARGET);
}

static void test_what_cannot_be_appended_is_refused(void **state) {
  (void)state;
  check(TARGET, 0, -1, "already has this target");
  check("[backup]\ntargets = [{ type = \"local\", path = \"/mnt/a\" }]\n", 0, -1, "add the target in the repository");
  check("[backup\n", 0, -1, "cluster.toml");
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(test_every_line_stays),
      cmocka_unit_test(test_a_file_without_the_section_gets_the_clusters),
      cmocka_unit_test(test_what_cannot_be_appended_is_refused),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
