/* The declared and resolved forms of a spec with `inherit`. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/spec/pairs.h"
#include "common/spec/rules/spec_inherit.h"
#include "common/spec/spec.h"

#define DIGEST "x@sha256:0000000000000000000000000000000000000000000000000000000000000000"
#define WORKER "name = 'worker'\ninherit = 'web'\nenv = { B = 'own' }\nsecret_files = ['KEY']"

static Model__ServiceSpec *parse(const char *keys) {
  AUTO_FREE char *text = xasprintf("[[service]]\n%s\n", keys);
  struct spec_faults faults = {0};
  struct spec_set set = {0};
  Model__ServiceSpec *spec = NULL;
  if (spec_parse_services("f", text, strlen(text), "shop", &set, &faults) == 0)
    spec = (void *)pb_clone(&set.services[0]->base);

  spec_faults_free(&faults);
  spec_set_free(&set);
  return spec;
}

static Model__Revision *web(uint64_t number, const char *keys) {
  AUTO_FREE char *text = xasprintf("name = 'web'\n%s", keys);
  Model__Revision *revision = pb_new(&model__revision__descriptor);
  revision->name = xstrdup("web");
  revision->spec = parse(text);
  PB_SET(revision, number, number);
  assert_non_null(revision->spec);
  return revision;
}

static void a_resolved_spec_prints_as_it_was_declared(void **state) {
  (void)state;
  AUTO_PB Model__Revision *parent = web(1, "image = 'x:1'\npull = 'never'\nenv = { A = 'a', B = 'b' }\n"
                                           "secret_files = ['CERT', 'KEY']\nsecret_files_mode = '0444'");
  AUTO_PB Model__ServiceSpec *declared = parse(WORKER);
  AUTO_PB Model__ServiceSpec *resolved = spec_resolve_inherit(declared, parent);
  assert_string_equal(resolved->image, "x:1");
  assert_string_equal(spec_env(resolved, "A"), "a");
  assert_string_equal(spec_env(resolved, "B"), "own");
  assert_int_equal(resolved->n_secret_files, 2);
  assert_string_equal(resolved->secret_files_mode, "0444");

  struct err err;
  const Model__ServiceSpec again = spec_declared(resolved);
  assert_true(pb_equal(&again.base, &declared->base));
  assert_int_equal(spec_check_stored(resolved, &err), 0);

  AUTO_PB Model__ServiceSpec *twice = spec_resolve_inherit(resolved, parent);
  assert_true(pb_equal(&twice->base, &resolved->base));
}

static bool follows(const char *first, const char *second) {
  AUTO_PB Model__Revision *before = web(1, first);
  AUTO_PB Model__Revision *after = web(2, second);
  AUTO_PB Model__ServiceSpec *declared = parse(WORKER);
  AUTO_PB Model__ServiceSpec *resolved = spec_resolve_inherit(declared, before);
  assert_true(spec_follows(resolved, before));
  return spec_follows(resolved, after);
}

static void only_inherited_values_concern_a_child(void **state) {
  (void)state;
  assert_true(follows("image = '" DIGEST "'\nenv = { A = 'a', C = 'c' }", "image = '" DIGEST "'\nenv = { C = 'c', A = 'a' }\nport = 80"));
  assert_false(follows("image = '" DIGEST "'\nenv = { A = 'a' }", "image = '" DIGEST "'\nenv = { A = 'b' }"));
  assert_false(follows("image = 'x:1'", "image = 'x:1'\nport = 80")); /* the tag is resolved again */
}

static void a_child_waits_for_the_first_build(void **state) {
  (void)state;
  struct err err;
  AUTO_PB Model__Revision *parent = web(1, "build = { repo = 'https://git.example.com/shop.git' }");
  AUTO_PB Model__ServiceSpec *declared = parse(WORKER);
  AUTO_PB Model__ServiceSpec *resolved = spec_resolve_inherit(declared, parent);
  assert_true(spec_awaits_build(resolved));
  assert_int_equal(spec_check_stored(resolved, &err), 0);
}

static void a_child_cannot_choose_its_image(void **state) {
  (void)state;
  assert_null(parse(WORKER "\nimage = 'x'"));
  assert_null(parse(WORKER "\nbuild = {}"));
  assert_null(parse(WORKER "\npull = 'always'"));
  assert_null(parse("name = 'web'\ninherit = 'web'"));
  assert_null(parse("name = 'worker'\ninherit = 'other/web'"));
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_resolved_spec_prints_as_it_was_declared),
      cmocka_unit_test(only_inherited_values_concern_a_child),
      cmocka_unit_test(a_child_waits_for_the_first_build),
      cmocka_unit_test(a_child_cannot_choose_its_image),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
