/* Which image a node may name for a revision. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/alloc.h"
#include "orca-apiserver/gateway/node_claims.h"
#include "tests/unit/apiserver/world.h"

#define ID(c) "sha256:" c c c c c c c c
#define ONE ID("11111111")
#define TWO ID("22222222")

static void a_node_cannot_replace_what_the_spec_pins(void **state) {
  static const struct {
    const char *wanted, *reported;
    bool always, may;
  } cases[] = {
      {"x:1", ONE, false, true},
      {"x:1", ONE, true, false},
      {"x:1", "x@" ONE, true, true},
      {"x@" ONE, "docker.io/library/x@" ONE, false, true},
      {"x@" ONE, "x@" TWO, false, false},
      {"x@" ONE, TWO, false, false},
      {ONE, ONE, true, true},
      {ONE, TWO, false, false},
      {"orca.internal/shop/api:1@" ONE, ONE, false, true},
      {"orca.internal/shop/api:1@" ONE, TWO, false, false},
  };
  struct world *w = *state;
  put_instance(w, "shop", "api", 1, 1, "n1", MODEL__DESIRED__DESIRED_RUN);
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT;
    Model__Revision revision = MODEL__REVISION__INIT;
    spec.image = TEXT(cases[i].wanted);
    spec.has_pull = cases[i].always;
    spec.pull = MODEL__PULL_POLICY__PULL_ALWAYS;
    revision.project = TEXT("shop");
    revision.name = TEXT("api");
    revision.spec = &spec;
    PB_SET(&revision, number, 1);
    if (node_may_resolve(&w->api.cache, "n1", &revision, "", cases[i].reported) != cases[i].may)
      fail_msg("%s for %s", cases[i].reported, cases[i].wanted);
  }
}

static void an_invalid_sync_note_is_dropped(void **state) {
  (void)state;
  static const struct {
    const char *source;
    int64_t ms;
    bool valid;
  } cases[] = {{"n2", 1000, true}, {"", 1000, false}, {"n2\n", 1000, false}, {"n2", 0, false}, {"n2", INT64_MAX, false}};

  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    Model__NodeVolumes storage = MODEL__NODE_VOLUMES__INIT;
    Model__FoundCopy *copy = pb_new(&model__found_copy__descriptor);
    copy->name = xstrdup("shop.data");
    copy->note = pb_new(&model__copy_note__descriptor);
    copy->note->source = xstrdup(cases[i].source);
    PB_SET(copy->note, ms, cases[i].ms);
    storage.copies = &copy;
    storage.n_copies = 1;

    node_check_volumes(&storage);
    assert_int_equal(storage.n_copies, 1);
    assert_int_equal(copy->note != NULL, cases[i].valid);
    pb_free(copy);
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test_setup_teardown(a_node_cannot_replace_what_the_spec_pins, world_setup, world_teardown),
      cmocka_unit_test(an_invalid_sync_note_is_dropped),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
