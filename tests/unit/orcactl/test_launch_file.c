/* The service.toml of `orcactl launch`. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <string.h>

#include "common/cleanup.h"
#include "common/spec/spec.h"
#include "orcactl/commands/services/launch_file.h"

static struct spec_set services_of(const char *processes, enum launch_builder builder) {
  AUTO(procfile_free) struct procfile procfile = {0};
  AUTO(spec_faults_free) struct spec_faults faults = {0};
  AUTO_BUF struct buf text = BUF_INIT(1 << 16);
  struct spec_set set = {0};
  struct err err;
  assert_int_equal(procfile_parse(processes, strlen(processes), &procfile, &err), 0);

  launch_file_write(&(struct launch_file){.project = "shop", .domain = "shop.test", .port = 3000, .builder = builder, .procfile = &procfile}, &text);
  if (spec_parse_services("service.toml", buf_str(&text), text.len, "another", &set, &faults) < 0)
    fail_msg("%s\n%s", faults.list[0].message, buf_str(&text));
  return set;
}

static void test_processes_become_services(void **state) {
  (void)state;
  AUTO(spec_set_free) struct spec_set set = services_of("release: migrate\nmail_worker: run \"${secrets.KEY}\" \\\\\nweb: serve", LAUNCH_GENERATED);
  assert_int_equal(set.service_count, 2);

  const Model__ServiceSpec *web = set.services[0], *worker = set.services[1];
  assert_string_equal(web->project, "shop");
  assert_int_equal(web->n_command + web->n_env, 0);
  assert_string_equal(web->release->command[2], "exec migrate");
  assert_string_equal(web->build->builder, "generated");

  assert_string_equal(worker->name, "mail-worker");
  assert_string_equal(worker->inherit, "web");
  assert_string_equal(worker->command[2], "exec run \"$${secrets.KEY}\" \\\\");
  assert_false(spec_names_secrets(worker));
}

static void test_a_dockerfile_gets_the_command_and_the_port(void **state) {
  (void)state;
  AUTO(spec_set_free) struct spec_set set = services_of("web: serve", LAUNCH_DOCKERFILE);
  assert_string_equal(set.services[0]->command[2], "exec serve");
  assert_string_equal(set.services[0]->env[0]->key, "PORT");
  assert_string_equal(set.services[0]->env[0]->value, "3000");
}

static void test_workers_alone_have_no_domain(void **state) {
  (void)state;
  AUTO(spec_set_free) struct spec_set set = services_of("bot: chat\nclock: tick", LAUNCH_NIXPACKS);
  assert_non_null(set.services[0]->build);
  assert_int_equal(set.services[0]->n_domains, 0);
  assert_string_equal(set.services[1]->inherit, "bot");
  assert_string_equal(set.services[1]->command[0], "exec tick");
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(test_processes_become_services),
                                     cmocka_unit_test(test_a_dockerfile_gets_the_command_and_the_port),
                                     cmocka_unit_test(test_workers_alone_have_no_domain)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
