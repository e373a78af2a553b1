/* Times of restores, and what an upgrade of PostgreSQL changes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "common/spec/postgres_version.h"
#include "orcactl/databases/restore_time.h"
#include "common/spec/edits/upgrade_plan.h"

#define NOW 1772375400 /* 2026-03-01 14:30:00 UTC */
#define SERVICE(image, volumes) "[[service]]\nname = \"db\" # ours\nimage = \"" image "\"\nvolumes = " volumes "\n"

static void times_need_a_zone_and_lie_in_the_past(void **state) {
  static const char *const cases[][2] = {
      {"latest", "latest"},
      {"10m", "2026-03-01 14:20:00+00"},
      {"2026-03-01T14:29:59Z", "2026-03-01 14:29:59+00"},
      {"2026-03-01 15:29:59.123456789+01:00", "2026-03-01 14:29:59.123456+00"},
      {"2026-03-01 09:00:00-05", "2026-03-01 14:00:00+00"},
      {"2026-03-01 14:00:00 UTC", "2026-03-01 14:00:00+00"},
      {"2026-03-01 14:00:00", "time zone is missing"},
      {"2026-03-01 14:30:01Z", "in the future"},
      {"2026-02-30 14:00:00Z", "expected a time"},
      {"2026-03-01 14:00:00 CET", "expected a time"},
      {"2026-03-01", "expected a time"},
      {"10", "expected a time"},
      {NULL, "expected a time"},
  };
  (void)state;
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    char out[RESTORE_TIME_TEXT];
    struct err err;
    if (restore_time_parse(cases[i][0], NOW, out, &err) == 0)
      assert_string_equal(out, cases[i][1]);
    else
      assert_non_null(strstr(err.msg, cases[i][1]));
  }
}

static void tags_say_the_major_version(void **state) {
  static const struct {
    const char *image;
    unsigned major;
  } cases[] = {{"postgres:16", 16},
               {"registry.example.com:5000/library/postgres:15.4-alpine@sha256:17", 15},
               {"postgis/postgis:17-3.5", 17},
               {"pgvector/pgvector:pg16", 16},
               {"timescale/timescaledb:2.14.2-pg15", 15},
               {"postgres:9.6", 9},
               {"postgres", 0},
               {"postgres:latest", 0},
               {"postgres:20260301", 0},
               {"postgres-exporter:16", 0},
               {"orca.internal/shop/postgres:12", 0}};
  (void)state;
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
    assert_int_equal(postgres_image_major(cases[i].image, NULL, NULL), cases[i].major);
}

static struct spec_set parse(const char *text) {
  struct spec_set set = {0};
  struct spec_faults faults = {0};
  assert_int_equal(spec_parse_services("f", text, strlen(text), "shop", &set, &faults), 0);
  return set;
}

static void only_the_volume_with_the_data_counts_as_shared(void **state) {
  struct spec_set old = parse(SERVICE("postgres:16", "[\"dump:/dump\", \"data:/var/lib/postgresql/data\"]"));
  struct spec_set same = parse(SERVICE("postgres:18", "[\"data:/var/lib/postgresql\"]"));
  struct spec_set other = parse(SERVICE("postgres:17", "[\"dump:/dump\", \"data-17:/var/lib/postgresql/data\"]"));
  (void)state;
  assert_string_equal(postgres_shared_data(old.services[0], same.services[0]), "data");
  assert_null(postgres_shared_data(old.services[0], other.services[0]));
  spec_set_free(&old);
  spec_set_free(&same);
  spec_set_free(&other);
}

/* expected: NULL if the text can't be edited. */
static void check_edit(const char *text, size_t place, unsigned to, const char *expected) {
  struct spec_set set = parse(text);
  struct upgrade_plan plan;
  struct buf edited = BUF_INIT(4096);
  struct err err;
  assert_int_equal(upgrade_plan_make(&plan, set.services[place], "/var/lib/postgresql/data", 16, to, NULL, &err), 0);
  assert_int_equal(upgrade_plan_edit(&plan, set.services[place], text, &edited), expected != NULL);
  if (expected)
    assert_string_equal(buf_str(&edited), expected);
  buf_free(&edited);
  upgrade_plan_free(&plan);
  spec_set_free(&set);
}

#define OTHER(name) "[[service]]\nname = \"" name "\"\nimage = \"postgres:16.4-alpine\"\n"

static void an_upgrade_edits_only_its_own_service(void **state) {
  (void)state;
  check_edit(OTHER("a") SERVICE("postgres:16.4-alpine", "[\"db:/var/lib/postgresql/data\"]") "backup.exclude = [\"db\"]\n" OTHER("z"), 1, 17,
             OTHER("a") SERVICE("postgres:17-alpine", "[\"db-17:/var/lib/postgresql/data\"]") "backup.exclude = [\"db-17\"]\n" OTHER("z"));
  check_edit(SERVICE("postgres:16", "[{ source = \"data-16\", target = \"/var/lib/postgresql/data\" }]"), 0, 18,
             SERVICE("postgres:18", "[{ source = \"data-18\", target = \"/var/lib/postgresql\" }]"));
  check_edit(SERVICE("postgres:17", "[\"data:/var/lib/postgresql/data\"]"), 0, 17, SERVICE("postgres:17", "[\"data-17:/var/lib/postgresql/data\"]"));
  check_edit(SERVICE("postgres:16", "['data:/var/lib/postgresql/data']"), 0, 17, SERVICE("postgres:17", "['data-17:/var/lib/postgresql/data']"));
  check_edit(SERVICE("${env.REGISTRY}/postgres:16", "['data:/var/lib/postgresql/data']"), 0, 17, NULL);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(times_need_a_zone_and_lie_in_the_past),
      cmocka_unit_test(tags_say_the_major_version),
      cmocka_unit_test(only_the_volume_with_the_data_counts_as_shared),
      cmocka_unit_test(an_upgrade_edits_only_its_own_service),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
