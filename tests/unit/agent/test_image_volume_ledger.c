/* Which mounts of a container are image volumes, and how long they are kept. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/rules/spec_image_volumes.h"
#include "orca-agent/image_volumes/ledger.h"

#define NAME(digit) digit "123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
#define NOW INT64_C(1700000000000)

static json_t *mount(const char *name, const char *path) {
  return json_pack("{s:s, s:s, s:s}", "Type", "volume", "Name", name, "Destination", path);
}

static void test_a_container_of_an_earlier_process_is_listed(void **state) {
  (void)state;
  AUTO_PB Model__ImageVolumes *ledger = pb_new(&model__image_volumes__descriptor);
  json_t *requested = json_pack("[{s:s}, {s:s, s:s}]", "Target", "/data/subpath/", "Target", "/adopted", "Source", NAME("3"));
  json_t *mounts = json_pack("[o, o, o]", mount(NAME("1"), "/data"), mount(NAME("2"), "/data/subpath"), mount(NAME("3"), "/adopted"));
  AUTO_JSON json_t *container = json_pack("{s:s, s:{s:s}, s:o, s:{s:o}}", "Created", "2023-11-14T22:13:20Z", "State", "StartedAt",
                                          "2023-11-14T22:13:21Z", "Mounts", mounts, "HostConfig", "Mounts", requested);

  assert_true(ledger_add_container(ledger, container, 0, false));
  assert_false(ledger_add_container(ledger, container, 0, false));
  assert_int_equal(ledger->n_list, 1);
  assert_string_equal(ledger->list[0]->name, NAME("1"));
  assert_int_equal(ledger->list[0]->populated_ms, NOW + 1000);
  assert_string_equal(ledger->list[0]->mount_points[0], "/subpath");
}

static void test_only_retired_volumes_without_a_record_expire(void **state) {
  (void)state;
  AUTO_PB Model__ImageVolumes *ledger = pb_new(&model__image_volumes__descriptor);
  Model__ImageVolume *volume = ledger_add(ledger, NAME("1"));
  assert_false(ledger_is_expired(ledger, volume, NOW));

  volume->retired_ms = NOW;
  assert_false(ledger_is_expired(ledger, volume, NOW + IMAGE_VOLUME_KEPT_MS));
  assert_true(ledger_is_expired(ledger, volume, NOW + IMAGE_VOLUME_KEPT_MS + 1));

  volume->adopted_as = xstrdup("shop/data");
  assert_false(ledger_is_expired(ledger, volume, NOW + 2 * IMAGE_VOLUME_KEPT_MS));
}

static void test_only_jobs_have_a_limited_number(void **state) {
  (void)state;
  AUTO_PB Model__ImageVolumes *ledger = pb_new(&model__image_volumes__descriptor);
  for (unsigned n = 0; n <= LEDGER_JOB_RUNS_KEPT; n++) {
    Model__ImageVolume *volume = ledger_add(ledger, NAME("1"));
    volume->written = true;
    volume->retired_ms = NOW + n;
  }
  assert_false(ledger_is_expired(ledger, ledger->list[0], NOW));

  ledger->list[0]->job = ledger->list[1]->job = true;
  assert_true(ledger_is_expired(ledger, ledger->list[0], NOW));
  assert_false(ledger_is_expired(ledger, ledger->list[1], NOW));
}

static void test_the_instances_creation_time_only_increases(void **state) {
  (void)state;
  AUTO_PB Model__ImageVolumes *ledger = pb_new(&model__image_volumes__descriptor);
  Model__ImageVolume *volume = ledger_add(ledger, NAME("1"));
  volume->container = xstrdup("c1");

  assert_false(ledger_note_instance(ledger, "c1", 0));
  assert_false(ledger_note_instance(ledger, "c2", NOW));
  assert_false(volume->has_instance_created_ms);

  assert_true(ledger_note_instance(ledger, "c1", NOW));
  assert_false(ledger_note_instance(ledger, "c1", NOW));
  assert_false(ledger_note_instance(ledger, "c1", NOW - 1));
  assert_int_equal(volume->instance_created_ms, NOW);
}

static void test_an_empty_container_id_matches_no_volume(void **state) {
  (void)state;
  AUTO_PB Model__ImageVolumes *ledger = pb_new(&model__image_volumes__descriptor);
  const Model__ImageVolume *volume = ledger_add(ledger, NAME("1"));

  assert_false(ledger_note_instance(ledger, "", NOW));
  assert_false(volume->has_instance_created_ms);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(test_a_container_of_an_earlier_process_is_listed),
      cmocka_unit_test(test_only_retired_volumes_without_a_record_expire),
      cmocka_unit_test(test_only_jobs_have_a_limited_number),
      cmocka_unit_test(test_the_instances_creation_time_only_increases),
      cmocka_unit_test(test_an_empty_container_id_matches_no_volume),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
