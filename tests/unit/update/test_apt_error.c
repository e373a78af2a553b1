/* The line of apt's output that a failed update reports. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "orca-agent/helpers/update/apt_error.h"

static void the_most_specific_line_is_the_cause(void **state) {
  (void)state;
  static const char *const cases[][2] = {
      {"Err:1 http://h stable/main\nE: Failed to fetch http://h/a.deb  404  Not Found\nE: Unable to fetch some archives, maybe run apt-get update?\n",
       "E: Failed to fetch http://h/a.deb  404  Not Found"},
      {"dpkg: error processing archive a.deb (--unpack):\n failed to write (No space left on device)\nE: Sub-process returned an error code (1)\n",
       "failed to write (No space left on device)"},
      {"Reading...\nE: Unable to correct problems.\nN: a note\n", "E: Unable to correct problems"},
      {"first\nlast\n\n", "last"},
      {"", ""},
      {"W: GPG error: not available: NO_PUBKEY 0123\nE: The repository is not signed.\n",
       "a repository is signed with an unknown key (NO_PUBKEY 0123). If orca's signing key was replaced, rerun the installer on every node"},
      {"  Missing key 0123, which is needed to verify signature.\nE: Failed to fetch http://h/InRelease\n",
       "a repository is signed with an unknown key (Missing key 0123). If orca's signing key was replaced, rerun the installer on every node"},
  };
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    char cause[APT_ERROR_MAX];
    apt_error_cause(cases[i][0], cause);
    assert_string_equal(cause, cases[i][1]);
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(the_most_specific_line_is_the_cause)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
