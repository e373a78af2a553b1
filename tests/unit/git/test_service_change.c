/* A changed service in the text of a service.toml: what stands around it stays as it was. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "orca-apiserver/helpers/git/service_change.h"

#define BEFORE "# of the shop\n[[service]]\nname = \"api\"\n[service.env]\nA = \"1\"\n\n"
#define WEB "[[service]]\nname = \"web\" # the site\nport = 1\n[[service.volumes]]\nsource = \"x\"\n"
#define AFTER "\n# every night\n[[job]]\nname = \"clean\"\n"
#define NEW "[[service]]\nname = \"web\"\nport = 2\n"

static void check(const char *text, unsigned line, const char *wanted) {
  struct buf file = BUF_INIT(4096), out = BUF_INIT(4096);
  struct err err;
  buf_add_str(&file, text);
  assert_int_equal(service_change_text(&file, line, NEW, &out, &err), wanted ? 0 : -1);
  if (wanted)
    assert_string_equal(buf_str(&out), wanted);
  buf_free(&file);
  buf_free(&out);
}

static void test_a_service_is_replaced(void **state) {
  (void)state;
  check(BEFORE WEB AFTER, 7, BEFORE NEW AFTER);
  check(BEFORE WEB AFTER, 8, BEFORE NEW AFTER); /* the line of its name */
  check(BEFORE WEB, 7, BEFORE NEW);
  check(WEB AFTER, 1, NEW AFTER);
  check("service = [{name = \"web\"}]\n", 1, NULL);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_service_is_replaced)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
