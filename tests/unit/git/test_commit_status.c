/* The addresses of the hosts' APIs for commit statuses. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "orca-apiserver/helpers/git/commit_status.h"

static void each_host_has_its_address(void **state) {
  (void)state;
  static const char *const cases[][3] = {
      {"github", "git@github.com:acme/infra.git", "https://api.github.com/repos/acme/infra/statuses/abc"},
      {"github", "https://git.example.com/acme/infra.git", "https://git.example.com/api/v3/repos/acme/infra/statuses/abc"},
      {"gitlab", "git@gitlab.com:acme/web/infra.git", "https://gitlab.com/api/v4/projects/acme%2Fweb%2Finfra/statuses/abc"},
      {"gitea", "ssh://git@git.example.com:2222/acme/infra.git", "https://git.example.com/api/v1/repos/acme/infra/statuses/abc"},
      {"gitea", "http://127.0.0.1:3000/acme/infra", "http://127.0.0.1:3000/api/v1/repos/acme/infra/statuses/abc"},
  };
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    char url[COMMIT_STATUS_URL_MAX];
    struct err err;
    assert_int_equal(commit_status_url(cases[i][0], cases[i][1], "abc", url, &err), 0);
    assert_string_equal(url, cases[i][2]);
  }
}

static void a_repository_without_a_host_has_none(void **state) {
  (void)state;
  char url[COMMIT_STATUS_URL_MAX];
  struct err err;
  assert_int_equal(commit_status_url("github", "acme/infra", "abc", url, &err), -1);
  assert_int_equal(err.code, ERR_INVALID);
}

static void only_gitlab_knows_running(void **state) {
  (void)state;
  assert_string_equal(commit_status_state("gitlab", "running"), "running");
  assert_string_equal(commit_status_state("gitlab", "failure"), "failed");
  assert_string_equal(commit_status_state("github", "running"), "pending");
  assert_string_equal(commit_status_state("gitea", "failure"), "failure");
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(each_host_has_its_address),
      cmocka_unit_test(a_repository_without_a_host_has_none),
      cmocka_unit_test(only_gitlab_knows_running),
  };
  return cmocka_run_group_tests_name("commit_status", tests, NULL, NULL);
}
