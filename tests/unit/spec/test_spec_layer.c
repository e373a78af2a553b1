/* service.staging.toml changes keys of service.toml. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <stdio.h>
#include <string.h>

#include "common/spec/spec.h"
#include "tests/lib/folder.h"

static char root[FOLDER_MAX];

static const char base[] = "[[service]]\nname = \"api\"\nimage = \"shop/api:1\"\nport = 8080\nreplicas = 3\ndomain = \"shop.test\"\n"
                           "[service.env]\nMODE = \"live\"\nKEPT = \"1\"\n[[service]]\nname = \"db\"\nimage = \"postgres:16\"\n";

static int read_set(const char *environment, const char *layer, struct spec_set *set, struct spec_faults *faults, struct err *err) {
  folder_put_text(root, "services/shop/service.toml", base);
  folder_put_text(root, "services/shop/service.staging.toml", layer);
  return spec_read_environment(root, environment, NULL, set, faults, err);
}

static void named_keys_change_and_others_stay(void **state) {
  (void)state;
  struct spec_set set = {0};
  struct spec_faults faults = {0};
  struct err err;
  static const char layer[] = "[[service]]\nname = \"api\"\nreplicas = 1\ndomain = \"staging.shop.test\"\n[service.env]\nMODE = \"staging\"\n"
                              "[[service]]\nname = \"mail\"\nimage = \"mailpit:1\"\n";
  assert_int_equal(read_set("staging", layer, &set, &faults, &err), 0);
  assert_int_equal(set.service_count, 3);
  const Model__ServiceSpec *api = set.services[0];
  assert_int_equal(api->replicas, 1);
  assert_int_equal(api->port, 8080);
  assert_string_equal(api->domains[0], "staging.shop.test");
  assert_int_equal(api->n_env, 2);
  assert_string_equal(api->env[0]->value, "staging");
  assert_string_equal(api->env[1]->value, "1");
  assert_string_equal(set.services[2]->name, "mail");
  assert_string_equal(set.places[2].file, "services/shop/service.staging.toml");
  assert_int_equal(set.places[2].line, 7);
  spec_set_free(&set);
  assert_int_equal(read_set("", layer, &set, &faults, &err), 0);
  assert_int_equal(set.service_count, 2);
  assert_int_equal(set.services[0]->replicas, 3);
  spec_set_free(&set);
}

static void faults_name_the_file_that_has_them(void **state) {
  (void)state;
  struct spec_set set = {0};
  struct spec_faults faults = {0};
  struct err err;
  assert_int_equal(read_set("staging", "[[service]]\nname = \"api\"\nreplicsa = 1\n[[service]]\nname = \"apo\"\nport = 99999\n", &set, &faults, &err),
                   -1);
  struct buf text = BUF_INIT(1 << 16);
  for (size_t i = 0; i < faults.count; i++) {
    spec_fault_print(&faults.list[i], &text);
    buf_add_byte(&text, '\n');
  }
  assert_non_null(strstr(buf_str(&text), "services/shop/service.staging.toml:3:1: service[0].replicsa: unknown key: did you mean `replicas`?"));
  assert_non_null(strstr(buf_str(&text), "services/shop/service.staging.toml:6:"));
  assert_non_null(strstr(buf_str(&text), "image")); /* `apo` is a new service, and has none */
  buf_free(&text);
  spec_faults_free(&faults);
}

static void an_environment_without_files_is_refused(void **state) {
  (void)state;
  struct spec_set set = {0};
  struct spec_faults faults = {0};
  struct err err;
  assert_int_equal(read_set("stagign", "", &set, &faults, &err), -1);
  assert_string_equal(err.msg, "no project has a file services/PROJECT/service.stagign.toml or compose.stagign.yaml");
  assert_int_equal(read_set("../x", "", &set, &faults, &err), -1);
  assert_int_equal(err.code, ERR_INVALID);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(named_keys_change_and_others_stay),
      cmocka_unit_test(faults_name_the_file_that_has_them),
      cmocka_unit_test(an_environment_without_files_is_refused),
  };
  folder_make(root);
  int rc = cmocka_run_group_tests_name("spec_layer", tests, NULL, NULL);
  folder_remove(root);
  return rc;
}
