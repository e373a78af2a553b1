/* Changing the text of a service.toml, and merging specs field by field. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <stdio.h>
#include <string.h>

#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/edits/spec_fields.h"
#include "common/spec/edits/spec_patch.h"
#include "common/spec/spec.h"

#define BEFORE "# of the shop\n[[service]]\nname = \"api\"\n[service.env]\nA = \"1\"\n\n"
#define WEB "[[service]]\nname = \"web\" # the site\nport = 1\n[[service.volumes]]\nsource = \"x\"\n"
#define AFTER "\n# every night\n[[job]]\nname = \"clean\"\nimage = \"x\""
#define NEW "[[service]]\nname = \"web\"\nport = 2\n"
#define HEAD NEW "image = 'x'\n"
#define TEXT_MAX 8192

static void check_replaced(const char *file, const char *wanted) {
  AUTO_JSON json_t *spec = json_pack("{s:s}", "name", "web");
  AUTO_BUF struct buf text = BUF_INIT(TEXT_MAX);
  struct err err;
  buf_add_str(&text, file);

  assert_int_equal(spec_patch_replace(&text, spec, NEW, &err), wanted ? 0 : -1);
  assert_string_equal(buf_str(&text), wanted ? wanted : file);
}

static void test_a_service_is_replaced(void **state) {
  (void)state;
  check_replaced(BEFORE WEB AFTER, BEFORE NEW AFTER);
  check_replaced(BEFORE WEB, BEFORE NEW);
  check_replaced(WEB AFTER, NEW AFTER);
  check_replaced("service = [{name = \"web\"}]\n", NULL);
}

static json_t *parse(const char *text) {
  AUTO(spec_set_free) struct spec_set set = {0};
  AUTO(spec_faults_free) struct spec_faults faults = {0};
  if (spec_parse_services("service.toml", text, strlen(text), "shop", &set, &faults) == 0)
    return spec_service_to_json(set.services[0]);

  fail_msg("%s in:\n%s", faults.list[0].message, text);
  return NULL;
}

static void patch_to(struct buf *text, const char *other) {
  AUTO_JSON json_t *before = parse(buf_str(text));
  AUTO_JSON json_t *after = parse(other);
  struct err err;
  if (spec_patch_apply(text, &(struct spec_patch){.before = before, .after = after}, &err) < 0)
    fail_msg("%s:\n%s\nto:\n%s", err.msg, buf_str(text), other);

  AUTO_JSON json_t *result = parse(buf_str(text));
  if (!json_equal(result, after))
    fail_msg("%s\ndiffers from:\n%s", buf_str(text), other);
}

static void test_formatting_is_preserved(void **state) {
  (void)state;
  static const char *const cases[][2] = {
      {HEAD "env = { A = '1', B = \"2\" } # c\n", HEAD "env = { A = '3', C = \"4\" } # c\n"},
      {HEAD "environment = { A = \"1\", B = \"2\" }", HEAD "environment = { A = \"1\" }"},
      {HEAD "env.A = \"1\"\nstop_grace = \"60s\"\n", HEAD "env.A = \"1\"\nenv.B = \"2\"\nstop_grace = \"60s\"\n"},
      {HEAD "aliases = [\n  \"a\", # c\n]\n", HEAD "aliases = [\n  \"a\", # c\n  \"b\",\n]\n"},
      {HEAD "aliases = [\n  \"a\",\n  \"b\", # c\n]\n", HEAD "aliases = [\n  \"b\", # c\n]\n"},
      {HEAD "[service.env]\r\nA = \"1\"\r\n", HEAD "[service.env]\r\nB = \"1\"\r\n"},
  };

  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    AUTO_BUF struct buf text = BUF_INIT(TEXT_MAX);
    buf_add_str(&text, cases[i][0]);
    patch_to(&text, cases[i][1]);
    assert_string_equal(buf_str(&text), cases[i][1]);
  }
}

/* Combines one spelling from each row. */
static void generate(unsigned *seed, struct buf *text) {
  static const char *const rows[][5] = {
      {"", "env = {} # c\n", "env.A = \"\"\"\n[[job]]\"\"\" # c\nenv.B = 'é'\n", "environment = {B='2',\"C.d\"='3'}\n",
       "[service.env] # c\n  A = '2'\n"},
      {"", "domain = 'a.test' # c\n", "domains = ['b.test', 'a.test']\n", "hosts = [ # c\n'c.test' # c\n,'a.test', # c\n'b.test']\n",
       "domains = [\n 'b.test', # c\n]\n"},
      {"", "health = '/up' # c\n", "readiness.path = '/up'\n", "[service.liveness]\nexec = ['a', # c\n'b']\n", "liveness = { exec = [ # c\n'a'] }\n"},
      {"", "volume = 'a:/a'\n", "volumes = ['b:/b:ro', { name = 'a', path = '/c' }]\n", "[[service.volumes]] # c\nsource = 'b'\ntarget = '/a'\n",
       "[[service.volumes]]\nsource = 'c'\ntarget = '/c'\n# c\n[[service.volumes]]\nsource = 'a'\ntarget = '/a'\n"},
      {"", "resources = { gpu.count = 2, cpus = 1 }\n", "[service.resources.gpu]\ncount = 1 # c\n", "[service.resources]\n", "resources.gpu = {}\n"},
  };

  AUTO_BUF struct buf sections = BUF_INIT(TEXT_MAX);
  buf_add_str(text, HEAD);
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    const char *lines = rows[i][rand_r(seed) % 5];
    buf_add_str(*lines == '[' ? &sections : text, lines);
  }
  buf_printf(text, "%s" AFTER, buf_str(&sections));
}

static size_t count_comments(const char *text) {
  size_t count = 0;
  for (; (text = strstr(text, "# c\n")); text++)
    count++;
  return count;
}

static void test_any_text_becomes_any_spec_and_keeps_its_comments(void **state) {
  (void)state;
  for (unsigned round = 0; round < 1000; round++) {
    unsigned seed = round;
    AUTO_BUF struct buf text = BUF_INIT(TEXT_MAX);
    generate(&seed, &text);
    size_t comments = count_comments(buf_str(&text));

    for (int step = 0; step < 3; step++) {
      AUTO_BUF struct buf other = BUF_INIT(TEXT_MAX);
      generate(&seed, &other);
      patch_to(&text, buf_str(&other));
      assert_int_equal(count_comments(buf_str(&text)), comments);
      assert_non_null(strstr(buf_str(&text), AFTER));
    }
  }
}

static json_t *generate_spec(unsigned *seed) {
  AUTO_BUF struct buf text = BUF_INIT(TEXT_MAX);
  generate(seed, &text);
  return parse(buf_str(&text));
}

static void test_a_merge_takes_exactly_the_chosen_fields(void **state) {
  (void)state;
  for (unsigned round = 0; round < 1000; round++) {
    unsigned seed = round;
    AUTO_JSON json_t *ours = generate_spec(&seed);
    AUTO_JSON json_t *theirs = generate_spec(&seed);
    AUTO_JSON json_t *our_fields = spec_fields(ours);
    AUTO_JSON json_t *their_fields = spec_fields(theirs);
    AUTO_JSON json_t *changed = spec_fields_changed(our_fields, their_fields);

    AUTO_JSON json_t *taken = json_object();
    json_each(name, changed) {
      if (round % 2 || rand_r(&seed) % 2)
        json_object_set_new(taken, json_as_text(name), json_true());
    }

    AUTO_JSON json_t *merged = spec_fields_merge(ours, theirs, taken);
    AUTO_JSON json_t *fields = spec_fields(merged);
    assert_true(round % 2 == 0 || json_equal(merged, theirs));

    json_each(name, changed) {
      const json_t *expected = json_object_get(json_object_get(taken, json_as_text(name)) ? their_fields : our_fields, json_as_text(name));
      const json_t *actual = json_object_get(fields, json_as_text(name));
      bool is_empty_table = json_is_object(expected) && !json_object_size(expected); /* the other side may fill it */
      assert_true(is_empty_table || actual == expected || json_equal(actual, expected));
    }
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(test_a_service_is_replaced),
      cmocka_unit_test(test_formatting_is_preserved),
      cmocka_unit_test(test_any_text_becomes_any_spec_and_keeps_its_comments),
      cmocka_unit_test(test_a_merge_takes_exactly_the_chosen_fields),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
