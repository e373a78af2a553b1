/* The container that a WebAssembly service becomes on its node. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/spec.h"
#include "orca-agent/wasm/wasm_spec.h"

#define IMAGE "orca-wasm:0123456789abcdef"

/* The assignment of the service that the text describes. */
static Node__Assignment *assigned(const char *text) {
  struct spec_set set = {0};
  struct spec_faults faults = {0};
  assert_int_equal(spec_parse_services("f", text, strlen(text), "shop", &set, &faults), 0);
  Model__Revision revision = MODEL__REVISION__INIT;
  Node__Assignment assignment = NODE__ASSIGNMENT__INIT;
  revision.spec = set.services[0];
  assignment.revision = &revision;
  Node__Assignment *copy = (Node__Assignment *)pb_clone(&assignment.base);
  spec_set_free(&set);
  spec_faults_free(&faults);
  assert_non_null(copy);
  return copy;
}

static void a_module_becomes_a_container(void **state) {
  static const char *const words[] = {"serve", "--port",   "8080",  "--trigger-port", "8081",         "--memory", "1048576",  "--timeout-ms",
                                      "2000",  "--folder", "/data", "--folder",       "/run/secrets", "/module",  "--verbose"};
  struct err err;
  (void)state;
  Node__Assignment *a =
      assigned("[[service]]\nname = \"f\"\nruntime = \"wasm\"\nmodule = \"f.wasm\"\ncommand = [\"--verbose\"]\nvolumes = [\"d:/data\"]\n"
               "secret_files = [\"KEY\"]\n[service.wasm]\nmemory = \"1Mi\"\ntimeout = \"2s\"\n");
  wasm_spec_expand(a, IMAGE);
  const Model__ServiceSpec *spec = a->revision->spec;
  assert_string_equal(a->image, IMAGE);
  assert_string_equal(spec->entrypoint[0], "/orca-wasm");
  assert_int_equal(spec->n_command, sizeof words / sizeof *words);
  for (size_t i = 0; i < spec->n_command; i++)
    assert_string_equal(spec->command[i], words[i]);
  assert_true(spec->readiness->tcp);
  assert_int_equal(spec_check_all(spec, NULL, &err), 0); /* as the agent checks every container */
  node__assignment__free_unpacked(a, NULL);
}

static void others_stay_as_they_are(void **state) {
  (void)state;
  Node__Assignment *a = assigned("[[service]]\nname = \"f\"\nimage = \"x:1\"\n");
  wasm_spec_expand(a, IMAGE);
  assert_string_equal(a->revision->spec->image, "x:1");
  assert_null(a->image);
  node__assignment__free_unpacked(a, NULL);
  a = assigned("[[service]]\nname = \"f\"\nruntime = \"wasm\"\nmodule = \"f.wasm\"\n");
  PB_SET(a->revision->spec, privileged, 1); /* past the API: the check says what is wrong */
  wasm_spec_expand(a, IMAGE);
  assert_null(a->image);
  assert_int_equal(a->revision->spec->runtime, MODEL__RUNTIME__RUNTIME_WASM);
  node__assignment__free_unpacked(a, NULL);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(a_module_becomes_a_container), cmocka_unit_test(others_stay_as_they_are)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
