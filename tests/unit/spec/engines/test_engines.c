/* Recognition of database engines, and the backup and restore rules that follow from it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "common/spec/engines/backup_rules.h"
#include "common/spec/spec.h"

#define COUNT(array) (sizeof(array) / sizeof *(array))
#define PICK(array, generator) (array)[(size_t)rand_r(&(generator)) % COUNT(array)]
#define METHOD(name) MODEL__BACKUP_METHOD__METHOD_##name
#define GAP(name) MODEL__BACKUP_GAP__GAP_##name
#define AUTO_SET AUTO(spec_set_free) struct spec_set
#define VOLUMES "volumes = ['data:/var/lib/postgresql/data', 'dump:/dump']\n"
#define BACKUP VOLUMES "[service.backup]\n"
#define TEMPLATE_HOOK "pre_hook = 'pg_dump -U postgres -F c -f /dump/db.dump postgres'\n"
#define TEMPLATE BACKUP TEMPLATE_HOOK "exclude = ['data']\n"
#define OWN_HOOKS BACKUP "pre_hook = 'save'\nrestore_hook = 'load'\nexclude = ['data']\n"
#define DUMP BACKUP "dump_volume = 'dump'\n"

/* expected_fault: NULL if the service must be valid. */
static struct spec_set parse(const char *image, const char *keys, const char *expected_fault) {
  AUTO_FREE char *text = xasprintf("[[service]]\nname = 'db'\nimage = '%s'\n%s\n", image, keys);
  AUTO(spec_faults_free) struct spec_faults faults = {0};
  AUTO_BUF struct buf printed = BUF_INIT(4096);
  struct spec_set set = {0};

  if (spec_parse_services("service.toml", text, strlen(text), "shop", &set, &faults) < 0)
    spec_fault_print(&faults.list[0], &printed);
  if (expected_fault ? !strstr(buf_str(&printed), expected_fault) : faults.count > 0)
    fail_msg("%s%s", text, buf_str(&printed));
  return set;
}

static void servers_are_recognized_and_clients_are_not(void **state) {
  static const char *const cases[][3] = {
      {"postgres", "", "postgres"},
      {"registry.example.com:5000/library/postgres:17-alpine", "command = ['-c', 'fsync=on']", "postgres"},
      {"postgis/postgis:17-3.5", "command = ['postgres', '-N', '50']", "postgres"},
      {"postgres:17", "entrypoint = ['bash', '-ec', 'chown postgres /key && A=/b exec gosu postgres /usr/bin/postgres']", "postgres"},
      {"mysql:8.4", "", "mysql"},
      {"mariadb:11", "command = ['mysqld']", "mariadb"},
      {"mongo:7", "entrypoint = ['docker-entrypoint.sh']\ncommand = ['mongod']", "mongodb"},
      {"valkey/valkey:8", "command = ['/etc/valkey.conf']", "redis"},
      {"shop/db:1", "backup = { engine = 'valkey' }", "redis"},
      {"shop/db:1", TEMPLATE, "postgres"},
      {"postgres:17", "backup = { engine = 'none' }", ""},
      {"postgres:17", "command = ['psql', '-U', 'postgres']", ""},
      {"postgres:17", "command = ['gosu', 'postgres', 'cron']", ""},
      {"postgres:17", "command = ['sh', '-c', 'while sleep 60; do pg_dump -h postgres postgres; done']", ""},
      {"postgres:17", "command = ['sh', '-c', '''pg_dump \\\n  -U postgres''']", ""},
      {"postgres:17", "command = ['sh', '-c', '''chmod 600 /key && \\\n  exec \\\n  postgres''']", "postgres"},
      {"postgres:17", "command = ['sh', '-c', 'PGPASSWORD=\"postgres\" psql']", ""},
      {"postgres:17", "command = ['sh', '-c', 'OPTIONS=\"a b\" postgres']", "postgres"},
      {"redis:7", "command = ['redis-server', '/s.conf', '--sentinel']", ""},
      {"prometheuscommunity/postgres-exporter", "", ""},
      {"mongo-express:1", "", ""},
      {"redis/redisinsight", "", ""},
      {"mysql:5000/app", "", ""},
  };
  (void)state;

  for (size_t i = 0; i < COUNT(cases); i++) {
    AUTO_SET set = parse(cases[i][0], cases[i][1], NULL);
    const struct engine *engine = engine_of_service(set.services[0]);
    if (strcmp(engine ? engine_name(engine) : "", cases[i][2]) != 0)
      fail_msg("%s %s", cases[i][0], cases[i][1]);
  }
}

static void a_random_script_is_a_server_only_if_it_starts_one(void **state) {
  static const char *const pieces[] = {" ", "\n", ";", "&&", "'", "\"", "/", "=", "exec ", "gosu ", "-c", "psql", "\xc3\xa4", "; psql -U postgres "};
  AUTO_SET set = parse("postgres", "command = ['sh', '-c', 'script']", NULL);
  char **script = &set.services[0]->command[2];
  (void)state;

  for (unsigned seed = 0; seed < 2000; seed++) {
    AUTO_BUF struct buf text = BUF_INIT(4096);
    unsigned generator = seed;
    for (unsigned i = 0; i < seed % 30; i++)
      buf_add_str(&text, pieces[(size_t)rand_r(&generator) % COUNT(pieces)]);

    free(*script);
    *script = xstrdup(buf_str(&text));
    assert_null(engine_of_service(set.services[0]));
    free(*script);
    *script = xasprintf("%s\nexec postgres", buf_str(&text));
    assert_non_null(engine_of_service(set.services[0]));
  }
}

static void only_the_last_path_component_of_a_random_image_decides(void **state) {
  static const char *const registries[] = {"", "docker.io/", "mysql:5000/", "redis.example.com/", "[::1]:5000/"};
  static const char *const namespaces[] = {"", "library/", "postgres/", "mongo/mariadb/"};
  static const char *const prefixes[] = {"", "", "", "my", "redis-", "_"};
  static const char *const suffixes[] = {"", "", "", "-exporter", "2", ".backup"};
  static const char *const tags[] = {"", ":17", ":redis", ":8-mysql"};
  static const char *const digests[] = {"", "@sha256:0123456789abcdef"};
  static const char *const names[][2] = {{"postgres", "postgres"},
                                         {"timescaledb-ha", "postgres"},
                                         {"percona-server", "mysql"},
                                         {"mariadb", "mariadb"},
                                         {"percona-server-mongodb", "mongodb"},
                                         {"valkey", "redis"},
                                         {"postgre", ""},
                                         {"wordpress", ""},
                                         {"", ""}};
  (void)state;

  for (unsigned seed = 0; seed < 20000; seed++) {
    unsigned generator = seed;
    const char *const *name = PICK(names, generator);
    const char *prefix = PICK(prefixes, generator), *suffix = PICK(suffixes, generator);
    const char *registry = PICK(registries, generator), *path = PICK(namespaces, generator), *tag = PICK(tags, generator);
    AUTO_FREE char *image = xasprintf("%s%s%s%s%s%s%s", registry, path, prefix, name[0], suffix, tag, PICK(digests, generator));

    Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT;
    spec.image = image;
    const struct engine *engine = engine_of_service(&spec);
    if (strcmp(engine ? engine_name(engine) : "", *prefix || *suffix ? "" : name[1]) != 0)
      fail_msg("seed %u: %s", seed, image);
  }
}

static void the_data_volume_is_left_out_only_for_a_complete_dump_or_own_hooks(void **state) {
  static const struct {
    const char *keys;
    Model__BackupMethod method;
    bool excludes_data;
  } cases[] = {
      {VOLUMES, METHOD(SNAPSHOT), false},
      {DUMP, METHOD(DUMP), true},
      {OWN_HOOKS, METHOD(HOOKS), true},
      {TEMPLATE, METHOD(DUMP), true},
      {TEMPLATE "post_hook = 'rm /dump/db.dump'", METHOD(DUMP), true},
      {TEMPLATE "post_hook = 'upload /dump/db.dump'", METHOD(SNAPSHOT), false},
      {TEMPLATE "restore_hook = 'load'", METHOD(HOOKS), true},
      {TEMPLATE "engine = 'none'", METHOD(HOOKS), true},
      {"env = { POSTGRES_INITDB_WALDIR = '/wal' }\n" TEMPLATE, METHOD(SNAPSHOT), false},
      {BACKUP TEMPLATE_HOOK, METHOD(SNAPSHOT), false},
  };
  (void)state;

  for (size_t i = 0; i < COUNT(cases); i++) {
    AUTO_SET set = parse("postgres:16", cases[i].keys, NULL);
    struct backup_rules rules = backup_rules_of(set.services[0]);
    if (rules.method != cases[i].method || backup_rules_exclude(&rules, "data") != cases[i].excludes_data)
      fail_msg("%s", cases[i].keys);

    AUTO_PB Model__ServiceBackup *stopped = backup_rules_hooks(&rules, false);
    assert_int_equal(stopped->n_pre_hook + stopped->n_post_hook, 0);
  }
}

static void the_hooks_of_all_templates_are_recognized(void **state) {
  AUTO_BUF struct buf text = BUF_INIT((size_t)1 << 20);
  AUTO_SET set = {0};
  struct spec_faults faults = {0};
  struct err err;
  (void)state;
  assert_int_equal(file_read("tests/lib/databases/template_hooks.toml", 0, &text, &err), 0);
  assert_int_equal(spec_parse_services("service.toml", buf_str(&text), text.len, "shop", &set, &faults), 0);
  assert_int_equal(set.service_count, 9);

  for (size_t i = 0; i < set.service_count; i++) {
    struct backup_rules rules = backup_rules_of(set.services[i]);
    bool can_dump = !strstr("mongodb redis ghost-db nextcloud-db wordpress-db", set.services[i]->name);
    assert_non_null(rules.inherited);
    assert_int_equal(rules.method, can_dump ? METHOD(DUMP) : METHOD(SNAPSHOT));
    assert_int_equal(backup_rules_exclude(&rules, rules.data->source), can_dump);
  }
}

static void a_dump_volume_that_cannot_work_is_refused(void **state) {
  static const char *const cases[][3] = {
      {"postgres", BACKUP "engine = 'oracle'", "must be postgres, mysql"},
      {"shop/db", DUMP, "set `engine`"},
      {"redis", DUMP, "remove `dump_volume`"},
      {"mariadb", "env = { MYSQL_RANDOM_ROOT_PASSWORD = '1' }\n" DUMP, "not possible with MYSQL_RANDOM_ROOT_PASSWORD"},
      {"postgres", "env = { PGDATA = '/elsewhere' }\n" DUMP, "its own named volume"},
      {"postgres", BACKUP "dump_volume = 'data'", "other than its data volume"},
      {"postgres", BACKUP "dump_volume = 'absent'", "volume of this service"},
      {"postgres", DUMP "exclude = ['dump']", "would not be backed up"},
      {"postgres", DUMP "pre_hook = 'save'", "remove the hooks"},
  };
  (void)state;

  for (size_t i = 0; i < COUNT(cases); i++) {
    struct spec_set set = parse(cases[i][0], cases[i][1], cases[i][2]);
    spec_set_free(&set);
  }
}

static void a_restore_follows_the_backup(void **state) {
  static const struct {
    const char *keys;
    Model__BackupMethod method;
    Model__BackupGap gap;
    enum restore_load load;
  } cases[] = {
      {VOLUMES, METHOD(DUMP), GAP(NONE), RESTORE_DUMP},
      {OWN_HOOKS, METHOD(DUMP), GAP(NONE), RESTORE_DUMP},
      {TEMPLATE, METHOD(DUMP), GAP(HOOK), RESTORE_PARTIAL_DUMP},
      {DUMP, METHOD(SNAPSHOT), GAP(NONE), RESTORE_FILES},
      {OWN_HOOKS, METHOD(LIVE), GAP(INCONSISTENT), RESTORE_FILES},
      {TEMPLATE, METHOD(LIVE), GAP(INCONSISTENT), RESTORE_PARTIAL_DUMP},
      {TEMPLATE, METHOD(LIVE), GAP(HOOK), RESTORE_FILES},
      {TEMPLATE, METHOD(LIVE), GAP(NONE), RESTORE_FILES},
      {BACKUP "restore_hook = 'reindex'", METHOD(SNAPSHOT), GAP(NONE), RESTORE_HOOK},
      {OWN_HOOKS, METHOD(UNKNOWN), GAP(NONE), RESTORE_HOOK},
      {TEMPLATE, METHOD(UNKNOWN), GAP(NONE), RESTORE_PARTIAL_DUMP},
      {VOLUMES, METHOD(UNKNOWN), GAP(PARTIAL), RESTORE_PARTIAL_DUMP},
      {DUMP, METHOD(HOOKS), GAP(NONE), RESTORE_PARTIAL_DUMP},
  };
  char *volumes[] = {PB_BORROW("dump")};
  Model__Backup backup = MODEL__BACKUP__INIT;
  backup.volumes = volumes;
  backup.n_volumes = 1;
  struct err err;
  (void)state;

  for (size_t i = 0; i < COUNT(cases); i++) {
    AUTO_SET set = parse("postgres:16", cases[i].keys, NULL);
    backup.method = cases[i].method;
    backup.gap = cases[i].gap;
    struct restore_rules rules = restore_rules_of(set.services[0], &backup);
    AUTO_PB Model__ServiceBackup *hooks = restore_rules_hooks(&rules);

    assert_int_equal(rules.load, cases[i].load);
    assert_int_equal(restore_rules_check(&rules, &err), 0);
    assert_int_equal(hooks->n_restore_hook > 0, rules.load != RESTORE_FILES);
    assert_false(rules.load == RESTORE_PARTIAL_DUMP && restore_rules_rebuild(&rules, "data"));
  }

  AUTO_SET other = parse("mysql", VOLUMES, NULL);
  backup.method = METHOD(DUMP);
  backup.engine = PB_BORROW("postgres");
  struct restore_rules rules = restore_rules_of(other.services[0], &backup);
  assert_int_equal(restore_rules_check(&rules, &err), -1);
  rules = restore_rules_of(NULL, &backup);
  assert_int_equal(restore_rules_check(&rules, &err), -1);
}

static void a_skipped_template_hook_still_declares_its_dump(void **state) {
  (void)state;
  AUTO_SET set = parse("postgres:16", TEMPLATE "post_hook = 'notify'", NULL);
  struct backup_rules rules = backup_rules_of(set.services[0]);
  AUTO_PB Model__ServiceBackup *hooks = backup_rules_hooks(&rules, false);

  assert_int_equal(hooks->n_pre_hook, 0);
  assert_string_equal(PB_STR(hooks->dump_volume), "dump");
}

static void dumps_are_checked_if_the_node_clock_is_behind(void **state) {
  static const struct {
    int64_t node_started_ms;
    const char *argument;
  } cases[] = {{0, "--since=995"}, {1020000, "--since=995"}, {400000, "--since=395"}};
  AUTO_SET set = parse("app:1", VOLUMES "backup = { pre_hook = 'dump' }\n", NULL);
  char *volumes[] = {PB_BORROW("data")};
  Model__Backup backup = MODEL__BACKUP__INIT;
  backup.volumes = volumes;
  backup.n_volumes = 1;
  backup.method = MODEL__BACKUP_METHOD__METHOD_HOOKS;
  backup.requested_ms = 1000000;
  (void)state;

  for (size_t i = 0; i < COUNT(cases); i++) {
    backup.node_started_ms = cases[i].node_started_ms;
    struct restore_rules rules = restore_rules_of(set.services[0], &backup);
    AUTO_PB Model__ServiceBackup *hooks = restore_rules_hooks(&rules);

    assert_true(hooks->n_verify_hook >= 2);
    assert_string_equal(hooks->verify_hook[hooks->n_verify_hook - 2], cases[i].argument);
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(dumps_are_checked_if_the_node_clock_is_behind),
      cmocka_unit_test(a_skipped_template_hook_still_declares_its_dump),
      cmocka_unit_test(servers_are_recognized_and_clients_are_not),
      cmocka_unit_test(a_random_script_is_a_server_only_if_it_starts_one),
      cmocka_unit_test(only_the_last_path_component_of_a_random_image_decides),
      cmocka_unit_test(the_data_volume_is_left_out_only_for_a_complete_dump_or_own_hooks),
      cmocka_unit_test(the_hooks_of_all_templates_are_recognized),
      cmocka_unit_test(a_dump_volume_that_cannot_work_is_refused),
      cmocka_unit_test(a_restore_follows_the_backup),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
