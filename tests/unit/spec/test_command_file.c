/* commands.toml: its errors, its JSON form, and the entries of one project. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/cleanup.h"
#include "common/spec/formats/command_file.h"

static void errors_have_a_line_and_a_cause(void **state) {
  static const struct {
    const char *text, *message;
    unsigned line;
  } cases[] = {
      {"[[command]]\nid = 'a'\n", "exactly one of", 1},
      {"[[command]]\nid = 'a'\nsync = true\nreboot = 'n1'\n", "exactly one of", 1},
      {"[[command]]\nid = 'a'\nsync = false\n", "must be true", 3},
      {"[[command]]\nid = 'a/b'\nsync = true\n", "1 to 63", 2},
      {"[[command]]\nid = 'a'\nrestart = 'web'\n", "with its project", 3},
      {"[[command]]\nid = 'a'\nsync = true\n[[command]]\nid = 'a'\nreboot = 'n1'\n", "earlier entry", 5},
  };
  (void)state;

  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    AUTO(spec_faults_free) struct spec_faults faults = {0};
    Model__CommandFile *file = NULL;
    assert_int_equal(command_file_parse(cases[i].text, strlen(cases[i].text), &file, &faults), -1);
    assert_int_equal(faults.count, 1);
    assert_int_equal(faults.list[0].line, cases[i].line);
    assert_non_null(strstr(faults.list[0].message, cases[i].message));
  }
}

static void random_files_survive_a_request_and_are_split_by_project(void **state) {
  static const char *const actions[] = {"restart = 'shop/web'", "restart = 'shop2/web'", "reboot = 'shop'", "sync = true"};
  (void)state;

  for (unsigned seed = 0; seed < 200; seed++) {
    unsigned random = seed, of_shop = 0;
    AUTO_BUF struct buf text = BUF_INIT(1 << 16);
    for (int i = 1 + rand_r(&random) % 20; i > 0; i--) {
      int action = rand_r(&random) % 4;
      of_shop += action == 0;
      buf_printf(&text, "[[command]]\nid = 'e-%d'\n%s\n", i, actions[action]);
    }

    AUTO(spec_faults_free) struct spec_faults faults = {0};
    AUTO(spec_set_free) struct spec_set set = {0};
    AUTO(spec_set_free) struct spec_set received = {0};
    assert_int_equal(command_file_parse(buf_str(&text), text.len, &set.commands, &faults), 0);
    AUTO_JSON json_t *body = spec_set_to_json(&set);
    assert_int_equal(spec_set_from_json(body, &received, &faults), 0);
    assert_true(pb_equal(&set.commands->base, &received.commands->base));

    command_file_keep_project(set.commands, "shop");
    assert_int_equal(set.commands->n_commands, of_shop);
    command_file_keep_project(received.commands, "");
    assert_int_equal(received.commands->n_commands, 0);
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(errors_have_a_line_and_a_cause),
      cmocka_unit_test(random_files_survive_a_request_and_are_split_by_project),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
