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

#include "common/file.h"
#include "common/memory_source.h"
#include "common/spec/spec.h"
#include "orcactl/import/engine.h"
#include "orcactl/import/orcastra.h"
#include "orcactl/import/write_project.h"

#define FOLDER "tests/unit/orcactl/compose/"
#define TEXT_MAX ((size_t)1 << 20)

/* The input of a lenient import, from a folder or from texts. */
struct input {
  struct compose_input input;
  struct folder_source folder;
  struct memory_source memory;
  json_t *environment;
};

static void input_of(struct input *in, const struct file_source *source, const char *folder_name) {
  in->environment = json_pack("{s:s}", "HOME", "/home/user");
  in->input = (struct compose_input){.source = source, .folder_name = folder_name, .environment = in->environment, .lenient = true};
}

/* Takes `files`. */
static void input_of_texts(struct input *in, json_t *files) {
  struct err err;
  *in = (struct input){.folder.fd = -1};
  assert_int_equal(memory_source_open(&in->memory, files, &err), 0);
  json_decref(files);
  input_of(in, &in->memory.source, "shop");
}

static void input_free(struct input *in) {
  folder_source_close(&in->folder);
  memory_source_close(&in->memory);
  json_decref(in->environment);
}

static const char *get(const json_t *object, const char *key) {
  const char *text = json_string_value(json_object_get(object, key));
  return text ? text : "";
}

static void print_project(const struct import_project *project, struct buf *to) {
  struct err err;
  size_t i;
  const char *name;
  json_t *one;
  assert_int_equal(import_to_toml(project, to, &err), 0);
  buf_add_str(to, "\n# notes\n");
  json_array_foreach(project->notes, i, one)
      buf_printf(to, "%s:%d %s.%s: %s; %s\n", get(one, "file"), (int)json_integer_value(json_object_get(one, "line")), get(one, "service"),
                 get(one, "key"), get(one, "meaning"), get(one, "advice"));
  buf_add_str(to, "\n# secrets\n");
  import_to_env(project, to);
  json_object_foreach(project->secrets, name, one) if (json_is_null(one)) buf_printf(to, "%s is unknown\n", name);
  buf_add_str(to, "\n# data and files\n");
  json_array_foreach(project->volumes, i, one) buf_printf(to, "%s from %s\n", get(one, "volume"), get(one, "from"));
  json_object_foreach(project->files, name, one) buf_printf(to, "%s from %s%s\n", name, get(one, "from"), get(one, "content"));
  char *policy = json_dumps(project->cluster, 0);
  buf_printf(to, "\n# cluster.toml\n%s\n", policy);
  free(policy);
}

/* What `orcactl plan` checks without a cluster. */
static void check_accepted(const struct import_project *project, const char *name) {
  struct spec_set set = {0};
  struct spec_faults faults = {0};
  struct buf text = BUF_INIT(TEXT_MAX), cluster = BUF_INIT(TEXT_MAX), found = BUF_INIT(TEXT_MAX);
  Model__ClusterSpec *rules = NULL;
  struct err err;
  assert_int_equal(import_to_toml(project, &text, &err), 0);
  assert_int_equal(spec_json_to_toml(project->cluster, &cluster), 0);
  spec_parse_cluster("cluster.toml", buf_str(&cluster), cluster.len, &rules, &faults);
  if (spec_parse_services("service.toml", buf_str(&text), text.len, project->name, &set, &faults) == 0)
    spec_check_set(&set, NULL, 0, rules, &faults);
  for (size_t i = 0; i < faults.count; i++)
    spec_fault_print(&faults.list[i], &found);
  if (faults.count)
    fail_msg("%s: %s", name, buf_str(&found));
  if (rules)
    model__cluster_spec__free_unpacked(rules, NULL);
  spec_set_free(&set);
  spec_faults_free(&faults);
  buf_free(&text);
  buf_free(&cluster);
  buf_free(&found);
}

static void read_text(const char *path, struct buf *to) {
  struct err err;
  if (access(path, F_OK) == 0)
    assert_int_equal(file_read(path, 0, to, &err), 0);
}

static void write_text(const char *path, struct buf *text) {
  FILE *f = fopen(path, "we");
  assert_non_null(f);
  assert_int_equal(fwrite(buf_str(text), 1, text->len, f), text->len);
  assert_int_equal(fclose(f), 0);
}

/* The file `files` names the Compose files where there are several. */
static void files_of(const char *folder, struct buf *list, const char *files[5]) {
  char path[256];
  size_t count = 0;
  snprintf(path, sizeof path, "%s/files", folder);
  read_text(path, list);
  for (char *rest = (char *)list->data, *name; count < 4 && (name = strsep(&rest, " \n"));)
    if (*name)
      files[count++] = name;
}

static void test_projects(void **state) {
  (void)state;
  glob_t found;
  unsigned different = 0;
  assert_int_equal(glob(FOLDER "*", GLOB_ONLYDIR, NULL, &found), 0);
  assert_true(found.gl_pathc >= 30);
  for (size_t i = 0; i < found.gl_pathc; i++) {
    char expected[256];
    const char *files[5] = {0}, *folder = found.gl_pathv[i];
    struct input in = {0};
    struct import_project project;
    struct err err;
    struct buf text = BUF_INIT(TEXT_MAX), want = BUF_INIT(TEXT_MAX), list = BUF_INIT(TEXT_MAX);
    files_of(folder, &list, files);
    assert_int_equal(folder_source_open(&in.folder, folder, false, &err), 0);
    input_of(&in, &in.folder.source, strrchr(folder, '/') + 1);
    in.input.files = files;
    if (import_compose(&in.input, &project, &err) < 0)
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
    buf_free(&list);
    input_free(&in);
  }
  globfree(&found);
  assert_int_equal(different, 0);
}

/* ---- Kamal ---- */

static void test_kamal(void **state) {
  (void)state;
  static const char *const wanted[] = {
      "name = \"web\"\nimage = \"acme/shop\"\nreplicas = 2\nport = 3000\ndomain = \"shop.example.com\"\nhealth = \"/up\"\n",
      "name = \"job\"\nimage = \"acme/shop\"\ncommand = [\"bin/jobs\"]\n", "KEY = \"${secrets.RAILS_MASTER_KEY}\"\n",
      "host_ports = [\"127.0.0.1:5432:5432\"]\naliases = [\"shop-db\"]\nvolumes = [\"data:/var/lib/postgresql/data\"]\n"};
  char text[] = "service: shop\nimage: acme/shop\nservers:\n  web: [10.0.0.1, 10.0.0.2]\n  job: {hosts: [10.0.0.1], cmd: bin/jobs}\n"
                "proxy: {host: shop.example.com, app_port: 3000}\nenv: {clear: {DB_HOST: shop-db}, secret: [\"KEY:RAILS_MASTER_KEY\"]}\n"
                "accessories:\n  db: {image: \"postgres:16\", port: \"127.0.0.1:5432:5432\", directories: [\"data:/var/lib/postgresql/data\"]}\n";
  struct input in;
  input_of_texts(&in, json_pack("{s:s, s:s}", "theirs.yml", text, "other.yml", "a: b"));
  struct import_project project;
  struct err err;
  struct buf out = BUF_INIT(TEXT_MAX);
  assert_int_equal(import_kamal(&in.input, "theirs.yml", &project, &err), 0);
  assert_int_equal(import_to_toml(&project, &out, &err), 0);
  check_accepted(&project, "kamal");
  for (size_t i = 0; i < sizeof wanted / sizeof *wanted; i++)
    if (!strstr(buf_str(&out), wanted[i]))
      fail_msg("%s\nhas not\n%s", buf_str(&out), wanted[i]);
  assert_true(json_is_null(json_object_get(project.secrets, "RAILS_MASTER_KEY")));
  import_project_free(&project);
  buf_free(&out);
  assert_int_equal(import_kamal(&in.input, "other.yml", &project, &err), -1);
  assert_non_null(strstr(err.msg, "is this Kamal's deploy.yml?"));
  input_free(&in);
}

/* ---- Orbit ---- */

static void test_orbit(void **state) {
  (void)state;
  static const char *const wanted[] = {"name = \"hello\"\nimage = \"nginx:1\"\nport = 8080\n",
                                       "replicas = \"auto\"\nnode_port = 4335\n",
                                       "aliases = [\"hello-main\", \"hello-front\"]\n",
                                       "mounts = [\"services/hello/conf/nginx.conf:/etc/nginx/nginx.conf\"]\n",
                                       "[[service.containers]]\nname = \"main\"\nimage = \"acme/app:2\"\nport = 80\n",
                                       "memory_percent = 30\nlatency = \"100ms\"\n"};
  char text[] = "name: hello\ncpu_limit: 0.5\nmemory_limit: 100M\nresource_thresholds: {memory_percentage: 30}\ncodel: {target: 100ms}\n"
                "instance_count: {min: 2, max: 10}\nrolling_update_config: {max_surge: 1, timeout: 5m}\n"
                "spec:\n  containers:\n  - {name: main, image: \"acme/app:2\", ports: [{port: 80}]}\n"
                "  - name: front\n    image: nginx:1\n    ports: [{port: 8080, node_port: 4335}]\n"
                "    volume_mounts: [{name: conf, mount_path: /etc/nginx/nginx.conf, sub_path: nginx.conf}]\n"
                "volumes:\n  conf:\n    files:\n      nginx.conf: |\n        events {}\n";
  struct input in;
  input_of_texts(&in, json_pack("{s:s, s:s}", "theirs.yml", text, "other.yml", "a: b"));
  struct import_project project;
  struct err err;
  struct buf out = BUF_INIT(TEXT_MAX);
  assert_int_equal(import_orbit(&in.input, "theirs.yml", &project, &err), 0);
  assert_int_equal(import_to_toml(&project, &out, &err), 0);
  for (size_t i = 0; i < sizeof wanted / sizeof *wanted; i++)
    if (!strstr(buf_str(&out), wanted[i]))
      fail_msg("%s\nhas not\n%s", buf_str(&out), wanted[i]);
  import_project_free(&project);
  buf_free(&out);
  input_free(&in);
}

static void test_a_threshold_of_orbit_without_its_limit(void **state) {
  (void)state;
  char text[] = "name: hello\nresource_thresholds: {memory_percentage: 85}\ninstance_count: {min: 2, max: 5}\n"
                "spec:\n  containers:\n  - {name: main, image: \"acme/app:2\"}\n";
  struct input in;
  input_of_texts(&in, json_pack("{s:s, s:s}", "theirs.yml", text, "other.yml", "a: b"));
  struct import_project project;
  struct err err;
  struct buf out = BUF_INIT(TEXT_MAX);
  assert_int_equal(import_orbit(&in.input, "theirs.yml", &project, &err), 0);
  assert_int_equal(import_to_toml(&project, &out, &err), 0);
  assert_true(strstr(buf_str(&out), "replicas = 2\n") && !strstr(buf_str(&out), "\n[service.scale]"));
  assert_int_equal(json_array_size(project.notes), 1);
  import_project_free(&project);
  buf_free(&out);
  input_free(&in);
}

/* ---- Orcastra ---- */

static void test_orcastra(void **state) {
  (void)state;
  struct input in;
  input_of_texts(&in, json_pack("{s:s, s:s}", "config/rebalance_config.yml", "default: {cooldown_minutes: 15, memory_difference_gb: 2}\n",
                                "config/swarm.yml",
                                "nodes: {n1: {ip: 10.0.0.1, labels: [zfs]}}\n"
                                "dependencies: {shop_db: {restart_dependents: true, services: [shop, Shop_Worker]}}\n"));
  struct orcastra found;
  struct err err;
  struct buf text = BUF_INIT(TEXT_MAX), out = BUF_INIT(TEXT_MAX);
  assert_int_equal(orcastra_read(in.input.source, "config", &found, &err), 0);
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
  input_free(&in);
  buf_free(&text);
  buf_free(&out);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(test_orbit), cmocka_unit_test(test_a_threshold_of_orbit_without_its_limit),
                                     cmocka_unit_test(test_orcastra), cmocka_unit_test(test_projects),

                                     cmocka_unit_test(test_kamal)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
