/* The credentials of `docker login`, from config.json and from a credential helper. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <sys/stat.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "orcactl/commands/access/docker_logins.h"
#include "tests/lib/folder.h"

static const char helper[] = "#!/bin/sh\nread -r server\ncase $server in\n"
                             "  https://index.docker.io/v1/) echo '{\"Username\": \"ada\", \"Secret\": \"hub\"}' ;;\n"
                             "  token.example) echo '{\"Username\": \"<token>\", \"Secret\": \"private\"}' ;;\n"
                             "  locked.example) echo private; exit 1 ;;\n"
                             "  *) echo 'credentials not found in native keychain'; exit 1 ;;\nesac\n";
static char dir[FOLDER_MAX];

static int setup(void **state) {
  (void)state;
  folder_make(dir);
  folder_put_text(dir, "docker-credential-test", helper);

  AUTO_FREE char *program = xasprintf("%s/docker-credential-test", dir);
  return chmod(program, 0700) || setenv("PATH", dir, 1) || setenv("DOCKER_CONFIG", dir, 1);
}

static int teardown(void **state) {
  (void)state;
  folder_remove(dir);
  return 0;
}

/* expected: part of "USER PASSWORD", or of the error. */
static void expect_login(const char *text, const char *host, const char *expected) {
  struct err err;
  folder_put_text(dir, "config.json", text);
  AUTO_JSON json_t *config = docker_config_read(&err);

  AUTO(docker_login_fini) struct docker_login login = {0};
  bool found = config && docker_login_get(config, host, &login, &err) == 0;
  AUTO_FREE char *result = found ? xasprintf("%s %s", buf_str(&login.user), buf_str(&login.password)) : xstrdup(err.msg);
  if (!strstr(result, expected) || strstr(result, "private"))
    fail_msg("%s: %s", host, result);
}

static void credentials_come_from_the_file(void **state) {
  (void)state;
  expect_login("{\"auths\": {\"https://r.example/v2/\": {\"auth\": \"dTpwOnE=\"}}}", "r.example", "u p:q");
  expect_login("{\"auths\": {\"r.example\": {\"auth\": \"dTpwOnE=\"}}}", "other.example", "run `docker login other.example`");
  expect_login("{\"auths\": {\"r.example\": {\"auth\": \"private\"}}}", "r.example", "not USER:PASSWORD");
  expect_login("{\"auths\": {\"r.example\": {\"identitytoken\": \"private\"}}}", "r.example", "identity token");
  expect_login("{\"auths\": private", "r.example", "config.json:1: not a valid JSON object");
}

static void credentials_come_from_helpers(void **state) {
  static const char store[] = "{\"credsStore\": \"test\", \"credHelpers\": {\"own.example\": \"absent\", \"bad.example\": \"../x\"},"
                              " \"auths\": {\"https://index.docker.io/v1/access-token\": {}, \"https://index.docker.io/v1/\": {}}}";
  (void)state;
  expect_login(store, "docker.io", "ada hub");
  expect_login(store, "other.example", "run `docker login other.example`");
  expect_login(store, "token.example", "identity token");
  expect_login(store, "locked.example", "docker-credential-test failed");
  expect_login(store, "own.example", "docker-credential-absent is not in PATH");
  expect_login(store, "bad.example", "invalid name");

  AUTO_JSON json_t *config = json_loads(store, 0, NULL);
  AUTO_JSON json_t *hosts = docker_config_hosts(config);
  AUTO_FREE char *listed = json_dumps(hosts, JSON_COMPACT);
  assert_string_equal(listed, "[\"docker.io\",\"own.example\",\"bad.example\"]");
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(credentials_come_from_the_file), cmocka_unit_test(credentials_come_from_helpers)};
  return cmocka_run_group_tests(tests, setup, teardown);
}
