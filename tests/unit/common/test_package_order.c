/* Orders for orca-update: only what this program knows, and no text that apt-get could take for an option. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "common/packages/apt_source.h"
#include "common/packages/package_order.h"
#include "common/packages/version_order.h"

static void orders_come_back_as_they_were(void **state) {
  (void)state;
  const struct package_order all[] = {
      {1700000000000, PACKAGE_FIND, "", "stable"}, {7, PACKAGE_ORCA, "0.2.0~rc1-1+deb12", "beta-2"}, {8, PACKAGE_SYSTEM, "", ""}};
  for (size_t i = 0; i < 3; i++) {
    char text[PACKAGE_TEXT_MAX];
    struct package_order read;
    package_order_print(&all[i], text);
    assert_int_equal(package_order_parse(text, &read, NULL), 0);
    assert_int_equal(read.number, all[i].number);
    assert_int_equal(read.task, all[i].task);
    assert_string_equal(read.version, all[i].version);
    assert_string_equal(read.channel, all[i].channel);
  }
}

static void other_texts_are_refused(void **state) {
  (void)state;
  static const char *const texts[] = {"",
                                      "1 orca 0.2.0-1 stable", /* cut off */
                                      "1 orca 0.2.0-1 stable\nmore\n",
                                      "1 orca - stable\n",
                                      "1 orca 0.2.0-1 -\n",
                                      "1 orca --option stable\n",
                                      "1 orca 0.2.0/../x stable\n",
                                      "1 orca 0.2.0-1 -o\n",
                                      "1 orca 0.2.0-1 Stable\n",
                                      "1 remove 0.2.0-1 stable\n",
                                      "x orca 0.2.0-1 stable\n",
                                      "99999999999999999999999 system - -\n",
                                      "1 orca 0.2.0-1  stable\n"};
  for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
    assert_int_equal(package_order_parse(texts[i], &(struct package_order){0}, NULL), -1);
}

static void results_keep_their_text(void **state) {
  (void)state;
  char text[PACKAGE_TEXT_MAX];
  struct package_status status = {12, PACKAGE_FAILED, "apt-get install: E: no space left"}, read;
  package_status_print(&status, text);
  assert_int_equal(package_status_parse(text, &read, NULL), 0);
  assert_int_equal(read.number, 12);
  assert_int_equal(read.state, PACKAGE_FAILED);
  assert_string_equal(read.error, status.error);
  struct package_found found = {13, "0.2.0-1", "0.1.0-1", true, ""}, same;
  package_found_print(&found, text);
  assert_int_equal(package_found_parse(text, &same, NULL), 0);
  assert_string_equal(same.newest, "0.2.0-1");
  assert_string_equal(same.installed, "0.1.0-1");
  assert_true(same.newer);
  assert_string_equal(same.remark, "");
}

static void versions_are_ordered_as_by_dpkg(void **state) {
  (void)state;
  static const char *const ascending[] = {"0.2~rc1-1",
                                          "0.2",
                                          "0.2-1",
                                          "0.2-2",
                                          "0.2-2.1",
                                          "0.2-10",
                                          "0.2a-1",
                                          "0.2+b-1",
                                          "0.2.9-1",
                                          "0.2.20261229064152.0.g67d55396-1",
                                          "0.2.20261229064152.1.g07d55396-1",
                                          "0.10-1"};
  for (size_t i = 0; i < sizeof ascending / sizeof *ascending; i++) {
    assert_int_equal(version_compare(ascending[i], ascending[i]), 0);
    for (size_t k = 0; k < i; k++)
      assert_true(version_compare(ascending[k], ascending[i]) < 0 && version_compare(ascending[i], ascending[k]) > 0);
  }
  assert_int_equal(version_compare("0.02-01", "0.2-1"), 0);
}

static void a_downgrade_needs_permission(void **state) {
  (void)state;
  assert_true(version_needs_update("0.9-1", "0.10-1", false));
  assert_false(version_needs_update("0.10-1", "0.9-1", false));
  assert_true(version_needs_update("0.10-1", "0.9-1", true));
  assert_false(version_needs_update("0.9-1", "0.9-1", true));
}

static void the_source_has_a_channel_and_an_installer(void **state) {
  (void)state;
  static const char beta[] = "Types: deb\n# Suites: old\nURIs: https://example.test/orca\nSuites: beta\nComponents: main\n";
  char text[APT_SOURCE_MAX], stable[APT_SOURCE_MAX];
  apt_source_channel(beta, text);
  assert_string_equal(text, "beta");
  assert_true(apt_source_installer(beta, text, sizeof text));
  assert_string_equal(text, "https://example.test/orca/install-beta.sh");

  assert_true(apt_source_with_channel(beta, "stable", stable));
  assert_string_equal(stable, "Types: deb\n# Suites: old\nURIs: https://example.test/orca\nSuites: stable\nComponents: main\n");
  assert_true(apt_source_installer(stable, text, sizeof text));
  assert_string_equal(text, "https://example.test/orca/install.sh");

  apt_source_channel("Suites: ./\n", text);
  assert_string_equal(text, "stable");
  assert_false(apt_source_installer("", text, sizeof text));
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(orders_come_back_as_they_were), cmocka_unit_test(other_texts_are_refused),
                                     cmocka_unit_test(results_keep_their_text),       cmocka_unit_test(versions_are_ordered_as_by_dpkg),
                                     cmocka_unit_test(a_downgrade_needs_permission),  cmocka_unit_test(the_source_has_a_channel_and_an_installer)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
