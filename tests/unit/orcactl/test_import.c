/* Each folder of compose/ is a project of Docker Compose; `expected` has the service.toml, notes, secrets and data that come out of it. With
 * ORCA_UPDATE=1 set, the files `expected` are written again: read the difference. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/spec/spec.h"
#include "orcactl/import/engine.h"
#include "orcactl/import/orcastra.h"
#include "orcactl/import/write_project.h"

#define FOLDER "tests/unit/orcactl/compose/"
#define TEXT_MAX ((size_t)1 << 20)

static const char *no_variable(void *arg, const char *name) {
  (void)arg;
  return strcmp(name, "HOME") == 0 ? "/home/user" : NULL;
}

static struct import_source source(void) {
  struct import_source from = import_disk;
  from.variable = no_variable;
  return from;
}

static const char *get(const json_t *object, const char *key) {
  const char *text = json_string_value(json_object_get(object, key));
  return text ? text : "";
}

/* Without the folder that all cases share. */
static const char *short_path(const char *path) {
  return strncmp(path, FOLDER, sizeof FOLDER - 1) == 0 ? strchr(path + sizeof FOLDER - 1, '/') + 1 : path;
}

static void print_project(const struct import_project *project, struct buf *to) {
  struct err err;
  size_t i;
  const char *name;
  json_t *one;
  assert_int_equal(import_to_toml(project, to, &err), 0);
  buf_add_str(to, "\n# notes\n");
  json_array_foreach(project->notes, i, one)
      buf_printf(to, "%s:%d %s.%s: %s; %s\n", short_path(get(one, "file")), (int)json_integer_value(json_object_get(one, "line")),
                 get(one, "service"), get(one, "key"), get(one, "meaning"), get(one, "advice"));
  buf_add_str(to, "\n# secrets\n");
  import_to_env(project, to);
  json_object_foreach(project->secrets, name, one) if (json_is_null(one)) buf_printf(to, "%s is unknown\n", name);
  buf_add_str(to, "\n# data and files\n");
  json_array_foreach(project->volumes, i, one) buf_printf(to, "%s from %s\n", get(one, "volume"), short_path(get(one, "from")));
  json_array_foreach(project->files, i, one) buf_printf(to, "%s from %s%s\n", get(one, "to"), short_path(get(one, "from")), get(one, "content"));
  char *policy = json_dumps(project->policy, 0);
  buf_printf(to, "\n# policy\n%s\n", policy);
  free(policy);
}

/* What `orcactl plan` checks without a cluster. */
static void check_accepted(const struct import_project *project, const char *name) {
  struct spec_set set = {0};
  struct spec_faults faults = {0};
  struct buf text = BUF_INIT(TEXT_MAX), cluster = BUF_INIT(TEXT_MAX), found = BUF_INIT(TEXT_MAX);
  Model__ClusterSpec *rules = NULL;
  struct err err;
  json_t *policy = json_pack("{s:O}", "policy", project->policy);
  assert_int_equal(import_to_toml(project, &text, &err), 0);
  assert_int_equal(spec_json_to_toml(policy, &cluster), 0);
  spec_parse_cluster("cluster.toml", buf_str(&cluster), cluster.len, &rules, &faults);
  if (spec_parse_services("service.toml", buf_str(&text), text.len, project->name, &set, &faults) == 0)
    spec_check_set(&set, NULL, 0, rules, &faults);
  for (size_t i = 0; i < faults.count; i++)
    spec_fault_print(&faults.list[i], &found);
  if (faults.count)
    fail_msg("%s: %s", name, buf_str(&found));
  if (rules)
    model__cluster_spec__free_unpacked(rules, NULL);
  json_decref(policy);
  spec_set_free(&set);
  spec_faults_free(&faults);
  buf_free(&text);
  buf_free(&cluster);
  buf_free(&found);
}

static void read_text(const char *path, struct buf *to) {
  struct err err;
  if (access(path, F_OK) == 0)
    assert_int_equal(import_disk.read(NULL, path, to, &err), 0);
}

static void write_text(const char *path, struct buf *text) {
  FILE *f = fopen(path, "we");
  assert_non_null(f);
  assert_int_equal(fwrite(buf_str(text), 1, text->len, f), text->len);
  assert_int_equal(fclose(f), 0);
}

/* The file `files` names the Compose files where there are several. */
static size_t files_of(const char *folder, char paths[4][256], const char *files[4]) {
  struct buf list = BUF_INIT(TEXT_MAX);
  char path[256];
  size_t count = 0;
  snprintf(path, sizeof path, "%s/files", folder);
  read_text(path, &list);
  if (!list.len)
    buf_add_str(&list, "compose.yaml");
  char *names = strdup(buf_str(&list)), *rest = names;
  for (const char *name; count < 4 && (name = strsep(&rest, " \n"));)
    if (*name) {
      snprintf(paths[count], 256, "%s/%s", folder, name);
      files[count] = paths[count];
      count++;
    }
  free(names);
  buf_free(&list);
  return count;
}

static void test_projects(void **state) {
  (void)state;
  glob_t found;
  unsigned different = 0;
  assert_int_equal(glob(FOLDER "*", GLOB_ONLYDIR, NULL, &found), 0);
  assert_true(found.gl_pathc >= 30);
  for (size_t i = 0; i < found.gl_pathc; i++) {
    char paths[4][256], expected[256];
    const char *files[4], *folder = found.gl_pathv[i];
    struct import_source from = source();
    struct import_options options = {0};
    struct import_project project;
    struct err err;
    struct buf text = BUF_INIT(TEXT_MAX), want = BUF_INIT(TEXT_MAX);
    size_t count = files_of(folder, paths, files);
    if (import_compose(&from, &options, files, count, &project, &err) < 0)
      fail_msg("%s", err.msg);
    print_project(&project, &text);
    check_accepted(&project, folder);
    snprintf(expected, sizeof expected, "%s/expected", folder);
    read_text(expected, &want);
    if (getenv("ORCA_UPDATE")) {
      write_text(expected, &text);
    } else if (strcmp(buf_str(&text), buf_str(&want)) != 0) {
      printf("%s: found\n%s\nwanted\n%s\n", folder, buf_str(&text), buf_str(&want));
      different++;
    }
    import_project_free(&project);
    buf_free(&text);
    buf_free(&want);
  }
  globfree(&found);
  assert_int_equal(different, 0);
}

/* ---- what is refused ---- */

static int read_memory(void *arg, const char *path, struct buf *to, struct err *err) {
  if (strcmp(path, "compose.yaml") != 0)
    return err_set(err, ERR_NOT_FOUND, "%s: no such file", path);
  return buf_add_str(to, arg) < 0 ? err_set(err, ERR_TOO_LARGE, "%s: too large", path) : 0;
}

static enum import_kind absent(void *arg, const char *path) {
  (void)arg;
  (void)path;
  return IMPORT_ABSENT;
}

static void refused(const char *text, const char *why) {
  char *copy = strdup(text);
  const struct import_source from = {.arg = copy, .read = read_memory, .kind = absent, .variable = no_variable};
  const struct import_options options = {0};
  const char *const files[] = {"compose.yaml"};
  struct import_project project;
  struct err err = {0};
  assert_int_equal(import_compose(&from, &options, files, 1, &project, &err), -1);
  if (!strstr(err.msg, why))
    fail_msg("%s: wanted %s", err.msg, why);
  assert_null(project.services);
  free(copy);
}

static void test_refused(void **state) {
  (void)state;
  refused("", "the file is empty");
  refused("services: {", "compose.yaml:2:1: not valid YAML");
  refused("services:\n\tweb:\n", "compose.yaml:2:1: not valid YAML");
  refused("[a]", "want a map with `services`");
  refused("web: {image: a}", "`services` is missing");
  refused("services: {web: a}", "the service web wants a map");
  refused("services: {}", "there is no service to import");
  refused("services: {a: {image: b}, a: {image: c}}", "compose.yaml:1: the key a is there twice");
  refused("services: {a: {image: b}}\n---\nservices: {}\n", "a second document");
  refused("services: {a: *b}", "this alias (*) has no anchor");
  refused("services: {a: &a {image: *a}}", "this alias (*) has no anchor");
  refused("services: {a: {image: \"\\x01\"}}", "control characters");
  refused("services: {a: {image: a, environment: {X: 5$}}}", "compose.yaml:1: a single $ has no meaning here");
  refused("services: {a: {image: \"${X:-y\"}}", "the } of a variable is missing");
  refused("services: {a: {image: \"${X!y}\"}}", "a variable must be written");
  refused("services: {a: {extends: b}, b: {extends: a}}", "`extends` leads in a circle");
  refused("services: {a: {extends: {file: compose.yaml, service: a}}}", "`extends` leads in a circle");
  refused("services: {a: {extends: c}}", "names a service that does not exist: c");
  refused("include: [compose.yaml]\nservices: {a: {image: b}}", "do they include each other?");
  refused("include: [other.yaml]\nservices: {a: {image: b}}", "other.yaml: no such file");
}

/* Each level has ten of the one below: written out, these are ten thousand million values. */
static void test_exploding_aliases(void **state) {
  (void)state;
  struct buf text = BUF_INIT(TEXT_MAX);
  buf_add_str(&text, "x0: &x0 [a]\n");
  for (int i = 1; i <= 10; i++) {
    buf_printf(&text, "x%d: &x%d [", i, i);
    for (int k = 0; k < 10; k++)
      buf_printf(&text, "%s*x%d", k ? ", " : "", i - 1);
    buf_add_str(&text, "]\n");
  }
  buf_add_str(&text, "services: {a: {image: b, command: *x10}}\n");
  refused(buf_str(&text), "the aliases of this file make it too large");
  buf_reset(&text);
  for (int i = 0; i < 100; i++)
    buf_add_str(&text, "[");
  refused(buf_str(&text), "nested too deeply");
  buf_free(&text);
}

/* ---- Kamal ---- */

static void test_kamal(void **state) {
  (void)state;
  static const char *const wanted[] = {
      "name = \"web\"\nimage = \"acme/shop\"\nreplicas = 2\ndomain = \"shop.example.com\"\nport = 3000\nhealth = \"/up\"\n",
      "name = \"job\"\nimage = \"acme/shop\"\ncommand = [\"bin/jobs\"]\n", "KEY = \"${secrets.RAILS_MASTER_KEY}\"\n",
      "extra_ports = [\"127.0.0.1:5432:5432\"]\naliases = [\"shop-db\"]\nvolumes = [\"data:/var/lib/postgresql/data\"]\n"};
  char text[] = "service: shop\nimage: acme/shop\nservers:\n  web: [10.0.0.1, 10.0.0.2]\n  job: {hosts: [10.0.0.1], cmd: bin/jobs}\n"
                "proxy: {host: shop.example.com, app_port: 3000}\nenv: {clear: {DB_HOST: shop-db}, secret: [\"KEY:RAILS_MASTER_KEY\"]}\n"
                "accessories:\n  db: {image: \"postgres:16\", port: \"127.0.0.1:5432:5432\", directories: [\"data:/var/lib/postgresql/data\"]}\n";
  const struct import_source from = {.arg = text, .read = read_memory, .kind = absent, .variable = no_variable};
  const struct import_options options = {0};
  struct import_project project;
  struct err err;
  struct buf out = BUF_INIT(TEXT_MAX);
  assert_int_equal(import_kamal(&from, &options, "compose.yaml", &project, &err), 0);
  assert_int_equal(import_to_toml(&project, &out, &err), 0);
  check_accepted(&project, "kamal");
  for (size_t i = 0; i < sizeof wanted / sizeof *wanted; i++)
    if (!strstr(buf_str(&out), wanted[i]))
      fail_msg("%s\nhas not\n%s", buf_str(&out), wanted[i]);
  assert_true(json_is_null(json_object_get(project.secrets, "RAILS_MASTER_KEY")));
  import_project_free(&project);
  buf_free(&out);
  text[0] = 'x';
  assert_int_equal(import_kamal(&from, &options, "compose.yaml", &project, &err), -1);
  assert_non_null(strstr(err.msg, "is this Kamal's deploy.yml?"));
}

/* ---- Orbit ---- */

static void test_orbit(void **state) {
  (void)state;
  static const char *const wanted[] = {
      "name = \"hello\"\nimage = \"nginx:1\"\nport = 8080\nreplicas = \"auto\"\nnode_port = 4335\n", "aliases = [\"hello-main\", \"hello-front\"]\n",
      "source = \"services/hello/conf/nginx.conf\"\ntarget = \"/etc/nginx/nginx.conf\"\n",
      "[[service.containers]]\nname = \"main\"\nimage = \"acme/app:2\"\nport = 80\n", "memory_percent = 30\nlatency_ms = 100\n"};
  char text[] = "name: hello\ncpu_limit: 0.5\nmemory_limit: 100M\nresource_thresholds: {memory_percentage: 30}\ncodel: {target: 100ms}\n"
                "instance_count: {min: 2, max: 10}\nrolling_update_config: {max_surge: 1, timeout: 5m}\n"
                "spec:\n  containers:\n  - {name: main, image: \"acme/app:2\", ports: [{port: 80}]}\n"
                "  - name: front\n    image: nginx:1\n    ports: [{port: 8080, node_port: 4335}]\n"
                "    volume_mounts: [{name: conf, mount_path: /etc/nginx/nginx.conf, sub_path: nginx.conf}]\n"
                "volumes:\n  conf:\n    files:\n      nginx.conf: |\n        events {}\n";
  const struct import_source from = {.arg = text, .read = read_memory, .kind = absent, .variable = no_variable};
  const struct import_options options = {0};
  struct import_project project;
  struct err err;
  struct buf out = BUF_INIT(TEXT_MAX);
  assert_int_equal(import_orbit(&from, &options, "compose.yaml", &project, &err), 0);
  assert_int_equal(import_to_toml(&project, &out, &err), 0);
  for (size_t i = 0; i < sizeof wanted / sizeof *wanted; i++)
    if (!strstr(buf_str(&out), wanted[i]))
      fail_msg("%s\nhas not\n%s", buf_str(&out), wanted[i]);
  import_project_free(&project);
  buf_free(&out);
}

static void test_a_threshold_of_orbit_without_its_limit(void **state) {
  (void)state;
  char text[] = "name: hello\nresource_thresholds: {memory_percentage: 85}\ninstance_count: {min: 2, max: 5}\n"
                "spec:\n  containers:\n  - {name: main, image: \"acme/app:2\"}\n";
  const struct import_source from = {.arg = text, .read = read_memory, .kind = absent, .variable = no_variable};
  struct import_project project;
  struct err err;
  struct buf out = BUF_INIT(TEXT_MAX);
  assert_int_equal(import_orbit(&from, &(struct import_options){0}, "compose.yaml", &project, &err), 0);
  assert_int_equal(import_to_toml(&project, &out, &err), 0);
  assert_true(strstr(buf_str(&out), "replicas = 2\n") && !strstr(buf_str(&out), "\n[service.scale]"));
  assert_int_equal(json_array_size(project.notes), 1);
  import_project_free(&project);
  buf_free(&out);
}

/* ---- Orcastra ---- */

static int read_settings(void *arg, const char *path, struct buf *to, struct err *err) {
  (void)arg, (void)err;
  return buf_add_str(to, strstr(path, "rebalance") ? "default: {cooldown_minutes: 15, memory_difference_gb: 2}\n"
                                                   : "nodes: {n1: {ip: 10.0.0.1, labels: [zfs]}}\n"
                                                     "dependencies: {shop_db: {restart_dependents: true, services: [shop, Shop_Worker]}}\n");
}

static enum import_kind is_settings(void *arg, const char *path) {
  (void)arg;
  return strstr(path, "swarm.yml") || strstr(path, "rebalance_config.yml") ? IMPORT_FILE : IMPORT_ABSENT;
}

static void test_orcastra(void **state) {
  (void)state;
  const struct import_source from = {.read = read_settings, .kind = is_settings, .variable = no_variable};
  struct orcastra found;
  struct err err;
  struct buf text = BUF_INIT(TEXT_MAX), out = BUF_INIT(TEXT_MAX);
  assert_int_equal(orcastra_read(&from, "config", &found, &err), 0);
  assert_int_equal(spec_json_to_toml(found.cluster, &out), 0);
  assert_string_equal(buf_str(&out), "[[node]]\nname = \"n1\"\n\n[node.labels]\nzfs = \"true\"\n\n[rebalance]\nenabled = true\n"
                                     "cooldown = \"15m\"\nmemory_difference = \"2Gi\"\n");
  const json_t *keys = json_object_get(found.anchors, "shop-worker");
  assert_non_null(keys);
  buf_add_str(&text, "[[service]]\nname = \"db\"\n[[service]]\nname = \"shop-worker\"\nimage = \"x\"\n");
  buf_reset(&out);
  assert_int_equal(orcastra_add_anchor(&text, 3, keys, &out, &err), 0);
  assert_string_equal(buf_str(&out),
                      "[[service]]\nname = \"db\"\n[[service]]\nname = \"shop-worker\"\nanchor = \"shop-db\"\nrestart_with_anchor = true\n"
                      "restart_on_anchor_crash = true\nimage = \"x\"\n");
  buf_reset(&text);
  assert_int_equal(orcastra_add_anchor(&out, 3, keys, &text, &err), -1); /* once is enough */
  orcastra_free(&found);
  buf_free(&text);
  buf_free(&out);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(test_orbit),    cmocka_unit_test(test_a_threshold_of_orbit_without_its_limit),
                                     cmocka_unit_test(test_orcastra), cmocka_unit_test(test_projects),
                                     cmocka_unit_test(test_refused),  cmocka_unit_test(test_exploding_aliases),
                                     cmocka_unit_test(test_kamal)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
