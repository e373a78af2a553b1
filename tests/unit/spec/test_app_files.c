/* The services that an application's own directory gives. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <string.h>

#include "common/application/application.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/memory_source.h"
#include "common/spec/application/app_files.h"
#include "common/spec/pairs.h"

struct result {
  struct spec_set set;
  char fault[600]; /* the first one */
};

static void result_fini(struct result *result) {
  spec_set_free(&result->set);
}

/* text: of settings.file, or NULL for a directory without it. */
static struct result read_app(struct app_files settings, const char *text) {
  AUTO_JSON json_t *files = json_pack("{s:s, s:s*}", "README", "", settings.file, text);
  AUTO(memory_source_close) struct memory_source memory = {0};
  struct err err;
  assert_int_equal(memory_source_open(&memory, files, &err), 0);

  settings.source = &memory.source;
  settings.project = "shop";
  settings.service = PB_STR(settings.service);
  settings.domain = PB_STR(settings.domain);

  struct result result = {0};
  AUTO(spec_faults_free) struct spec_faults faults = {0};
  if (app_files_read(&settings, &result.set, &faults) < 0) {
    AUTO_BUF struct buf first = BUF_INIT(sizeof result.fault - 1);
    spec_fault_print(&faults.list[0], &first);
    snprintf(result.fault, sizeof result.fault, "%s", buf_str(&first));
  }
  return result;
}

static void expect_fault(struct app_files settings, const char *text, const char *expected) {
  AUTO(result_fini) struct result result = read_app(settings, text);
  if (!strstr(result.fault, expected))
    fail_msg("\"%s\" lacks \"%s\"", result.fault, expected);
}

static void procfile_becomes_web_and_followers(void **state) {
  (void)state;
  AUTO_JSON json_t *variables = json_pack("{s:s}", "KEY", "${secrets.KEY}");
  AUTO(result_fini)
  struct result result = read_app((struct app_files){.file = "Procfile", .variables = variables, .domain = "shop.test", .exposed_port = 3000},
                                  "worker: celery\nrelease: migrate\nweb: serve ${PORT}\n");
  assert_string_equal(result.fault, "");
  assert_int_equal(result.set.service_count, 2);

  const Model__ServiceSpec *web = result.set.services[0], *worker = result.set.services[1];
  assert_string_equal(web->name, "web");
  assert_non_null(web->build);
  assert_int_equal(web->port, 3000);
  assert_string_equal(web->domains[0], "shop.test");
  assert_string_equal(spec_env(web, "PORT"), "3000");
  assert_string_equal(spec_env(web, "KEY"), "${secrets.KEY}");
  assert_non_null(strstr(web->command[2], "serve $${PORT}"));
  assert_non_null(strstr(web->release->command[2], "migrate"));
  assert_int_equal(result.set.places[0].line, 3);

  assert_string_equal(worker->inherit, "web");
  assert_null(worker->build);
  assert_false(worker->has_port);
}

static void commands_depend_on_the_builder(void **state) {
  (void)state;
  const char *text = "web: serve --port 8000\nworker: celery\nrelease: migrate\n";

  AUTO(result_fini) struct result generated = read_app((struct app_files){.file = "Procfile", .builder = "generated"}, text);
  assert_string_equal(generated.fault, "");
  const Model__ServiceSpec *web = generated.set.services[0];
  assert_string_equal(web->build->builder, "generated");
  assert_int_equal(web->n_command, 0);
  assert_int_equal(web->port, 8000);
  assert_string_equal(web->release->command[0], "/bin/sh");

  AUTO(result_fini) struct result nixpacks = read_app((struct app_files){.file = "Procfile", .builder = "nixpacks"}, text);
  assert_string_equal(nixpacks.fault, "");
  web = nixpacks.set.services[0];
  assert_string_equal(web->build->builder, "nixpacks");
  assert_string_equal(web->release->entrypoint[0], "/bin/bash");
  assert_string_equal(web->release->command[0], "exec migrate");
  assert_string_equal(nixpacks.set.services[1]->entrypoint[0], "/bin/bash");
}

static void procfile_without_web_has_no_port(void **state) {
  (void)state;
  AUTO(result_fini) struct result result = read_app((struct app_files){.file = "Procfile"}, "bot: run\nclock: tick\n");
  assert_int_equal(result.set.service_count, 2);
  assert_non_null(result.set.services[0]->build);
  assert_false(result.set.services[0]->has_port);
  assert_string_equal(result.set.services[1]->inherit, "bot");
}

static void a_selected_file_must_exist(void **state) {
  (void)state;
  AUTO(result_fini) struct result result = read_app((struct app_files){.file = "none"}, NULL);
  assert_int_equal(result.set.service_count, 1);
  assert_int_equal(result.set.services[0]->n_command, 0);
  assert_int_equal(result.set.services[0]->port, APPLICATION_PORT);

  expect_fault((struct app_files){.file = "Procfile"}, NULL, "Procfile: the file does not exist");
  expect_fault((struct app_files){.file = "service.toml"}, NULL, "service.toml: the file does not exist");
}

static void faults_have_file_and_line(void **state) {
  (void)state;
  const struct app_files toml = {.file = "service.toml"};
  setenv("OF_THE_MASTER", "private", 1);

  expect_fault((struct app_files){.file = "Procfile"}, "web: a\nnonsense\n", "Procfile:2:");
  expect_fault(toml, "", "declares no service");
  expect_fault(toml, "\n[[service]]\nname = \"a\"\nimage = \"x\"\nproject = \"bank\"\n", "service.toml:2: project: this repository deploys only");
  expect_fault(toml, "\n[[service]]\nname = \"a\"\nimage = \"x\"\nenv.X = \"${env.OF_THE_MASTER}\"\n", "service.toml:2:");
  AUTO_JSON json_t *reference = json_pack("{s:s}", "PASSWORD", "${secrets.PASSWORD}");
  expect_fault((struct app_files){.file = "service.toml", .variables = reference},
               "[[service]]\nname = \"a\"\nimage = \"x\"\nenv.X = \"${env.PASSWORD}\"\n", "cannot refer to a secret");
  expect_fault((struct app_files){.file = "compose.yaml"}, "services:\n  a:\n    image: ${OF_THE_MASTER:?}\n", "compose.yaml:3");
  expect_fault((struct app_files){.file = "service.toml", .domain = "a.test"}, "[[service]]\nname = \"web\"\nimage = \"x\"\n", "needs a port");
}

static void compose_variables_may_refer_to_secrets(void **state) {
  (void)state;
  AUTO_JSON json_t *variables = json_pack("{s:s, s:s}", "DB", "postgres://u:${secrets.PW}@db/shop", "TAG", "2");
  AUTO(result_fini)
  struct result result = read_app((struct app_files){.file = "compose.yaml", .variables = variables, .service = "app", .port = 9000},
                                  "services:\n  app:\n    image: app:${TAG}\n    environment:\n      DATABASE_URL: ${DB}\n");
  assert_string_equal(result.fault, "");
  assert_string_equal(result.set.services[0]->image, "app:2");
  assert_string_equal(spec_env(result.set.services[0], "DATABASE_URL"), "postgres://u:${secrets.PW}@db/shop");
  assert_int_equal(result.set.services[0]->port, 9000);
  assert_null(result.set.secrets);
}

static void a_compose_file_comes_last(void **state) {
  (void)state;
  AUTO_JSON json_t *files = json_pack("{s:s, s:s, s:s}", "docker-compose.yml", "", "Procfile", "", "service.toml", "");
  AUTO(memory_source_close) struct memory_source memory = {0};
  struct err err;
  assert_int_equal(memory_source_open(&memory, files, &err), 0);

  AUTO_JSON json_t *found = app_files_find(&memory.source);
  AUTO_JSON json_t *expected = json_pack("[s, s, s]", "service.toml", "Procfile", "docker-compose.yml");
  assert_true(json_equal(found, expected));
}

static void a_procfile_without_processes_is_reported(void **state) {
  (void)state;
  const struct app_files procfile = {.file = "Procfile"};
  expect_fault(procfile, "", "declares no process");
  expect_fault(procfile, "# web: serve\n", "declares no process");

  AUTO(result_fini) struct result result = read_app(procfile, "release: migrate\n");
  assert_int_equal(result.set.service_count, 1);
  assert_non_null(strstr(json_text(json_array_get(result.set.notes, 0), "meaning"), "default command"));
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(commands_depend_on_the_builder),   cmocka_unit_test(procfile_becomes_web_and_followers),
      cmocka_unit_test(procfile_without_web_has_no_port), cmocka_unit_test(a_selected_file_must_exist),
      cmocka_unit_test(faults_have_file_and_line),        cmocka_unit_test(compose_variables_may_refer_to_secrets),
      cmocka_unit_test(a_compose_file_comes_last),        cmocka_unit_test(a_procfile_without_processes_is_reported),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
