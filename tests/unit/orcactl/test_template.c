/* Each template passes the checks of `orcactl plan`, has a summary and names its secrets. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <glob.h>
#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/file.h"
#include "common/spec/spec.h"
#include "orcactl/import/template.h"
#include "orcactl/import/write_project.h"

static bool is_database_password(const char *variable) {
  static const char *const names[] = {"POSTGRES_PASSWORD", "MYSQL_PASSWORD", "MARIADB_PASSWORD", "CLICKHOUSE_PASSWORD"};
  for (size_t i = 0; i < sizeof names / sizeof *names; i++)
    if (strcmp(variable, names[i]) == 0)
      return true;
  return false;
}

static bool has_in_env(const Model__ServiceSpec *s, const char *text) {
  for (size_t i = 0; i < s->n_env; i++)
    if (strstr(PB_STR(s->env[i]->value), text))
      return true;
  return false;
}

/* The first service of a template is the application, and the others are its databases. */
static void check_login(const char *path, const Model__ServiceSpec *application, const Model__ServiceSpec *database) {
  const char *password = "";
  for (size_t i = 0; i < database->n_env; i++)
    if (is_database_password(database->env[i]->key))
      password = PB_STR(database->env[i]->value);
  if (strncmp(password, "${secrets.", 10) != 0 || !has_in_env(application, password) || !has_in_env(application, database->name))
    fail_msg("%s: %s does not log in to %s with a secret password", path, application->name, database->name);
}

static void check(const char *path) {
  struct spec_set set = {0};
  struct spec_faults faults = {0};
  struct buf text = BUF_INIT((size_t)1 << 20), found = BUF_INIT((size_t)1 << 20);
  struct err err;
  bool secrets = false;
  assert_int_equal(file_read(path, 0, &text, &err), 0);
  assert_memory_equal(buf_str(&text), "# ", 2);
  if (spec_parse_services(path, buf_str(&text), text.len, "shop", &set, &faults) == 0)
    spec_check_set(&set, NULL, 0, NULL, &faults);
  for (size_t i = 0; i < faults.count; i++)
    spec_fault_print(&faults.list[i], &found);
  if (faults.count)
    fail_msg("%s", buf_str(&found));
  for (size_t i = 0; i < set.service_count; i++) {
    const Model__ServiceSpec *s = set.services[i];
    secrets |= spec_names_secrets(s);
    if (i)
      check_login(path, set.services[0], s);
    if (!strrchr(s->image, ':') || !strpbrk(strrchr(s->image, ':'), "0123456789"))
      fail_msg("%s: the image of %s names no version", path, s->name);
    if (!s->readiness)
      fail_msg("%s: %s has no probe", path, s->name);
    if (s->n_volumes > 1 && !s->backup)
      fail_msg("%s: %s has a volume for dumps, and no [service.backup]", path, s->name);
    if (s->backup && (!s->backup->engine || s->backup->n_pre_hook || s->backup->n_exclude))
      fail_msg("%s: %s must leave its backups to the engine", path, s->name);
  }
  assert_true(secrets || strstr(path, "uptime-kuma"));
  spec_set_free(&set);
  spec_faults_free(&faults);
  buf_free(&text);
  buf_free(&found);
}

static void test_templates(void **state) {
  (void)state;
  static const char *const patterns[] = {"orcactl/templates/*.toml", "orcactl/templates/db/*.toml"};
  for (size_t k = 0; k < 2; k++) {
    glob_t found;
    assert_int_equal(glob(patterns[k], 0, NULL, &found), 0);
    assert_true(found.gl_pathc >= 5);
    for (size_t i = 0; i < found.gl_pathc; i++)
      check(found.gl_pathv[i]);
    globfree(&found);
  }
}

static void test_replace(void **state) {
  (void)state;
  struct buf text = BUF_INIT(1000);
  buf_add_str(&text, "ab, a, bab");
  template_replace(&text, "ab", "x.ab");
  assert_string_equal(buf_str(&text), "x.ab, a, bx.ab");
  buf_free(&text);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(test_templates), cmocka_unit_test(test_replace)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
