/* What the importers of Docker, Swarm, Kamal and Orbit hand on of a container's options, and what they name as left out. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "common/json.h"
#include "common/memory_source.h"
#include "orcactl/import/engine.h"
#include "orcactl/import/write_project.h"

struct input {
  struct compose_input input;
  struct memory_source memory;
};

/* Takes `files`. */
static void input_of_texts(struct input *in, json_t *files) {
  struct err err;
  assert_int_equal(memory_source_open(&in->memory, files, &err), 0);
  json_decref(files);
  in->input = (struct compose_input){.source = &in->memory.source, .folder_name = "shop", .lenient = true};
}

/* lines: parts of the service.toml, each ended by a line feed. keys: of all notes, each followed by a space. Frees the project. */
static void expect(struct import_project *project, const char *lines, const char *keys) {
  struct buf toml = BUF_INIT(1 << 20), noted = BUF_INIT(1 << 20);
  struct err err;
  assert_int_equal(import_to_toml(project, &toml, &err), 0);
  for (const char *line = lines; *line; line += strcspn(line, "\n") + 1)
    if (!memmem(toml.data, toml.len, line, strcspn(line, "\n") + 1))
      fail_msg("%s\nhas not\n%.*s", buf_str(&toml), (int)strcspn(line, "\n"), line);
  json_each(note, project->notes) buf_printf(&noted, "%s ", json_text(note, "key"));
  assert_string_equal(buf_str(&noted), keys);
  buf_free(&toml);
  buf_free(&noted);
  import_project_free(project);
}

static void expect_of_file(import_file_fn *import, const char *text, const char *lines, const char *keys) {
  struct input in;
  struct import_project project;
  struct err err;
  input_of_texts(&in, json_pack("{s:s}", "theirs.yml", text));
  if (import(&in.input, "theirs.yml", &project, &err) < 0)
    fail_msg("%s", err.msg);
  expect(&project, lines, keys);
  memory_source_close(&in.memory);
}

static void test_orbit(void **state) {
  (void)state;
  expect_of_file(
      import_orbit,
      "name: a\nmemory_limit: 512Mi\ncpu_limit: 2\ninstance_count: {min: 1, max: 3}\nimage_check_interval: 1m\n"
      "resource_thresholds: {cpu_percentage: 80, cpu_percentage_relative: 90, metrics_strategy: average}\n"
      "spec:\n  containers:\n"
      "  - {name: main, image: \"i:1\", ports: [{port: 80, node_port: 30080}, {port: 53, node_port: 30053, protocol: UDP}],\n"
      "     health_check: {startup_timeout: 9s, tcp_check: {port: 80, period: 5s}}}\n"
      "  - {name: side, image: \"i:1\", memory_limit: 2, privileged: true, ports: [{port: 81, target_port: 8081}], network_limit: "
      "{egress_rate: 5Mbps}}\n",
      "memory = \"512Mi\"\nmemory = \"2Gi\"\ncpu_percent = 40\nmetrics_strategy = \"average\"\nnode_port = 30080\nnode_ports = [\"30053:53/udp\"]\n"
      "host_ports = [\"0.0.0.0:8081:81\"]\ninterval = \"5s\"\nprivileged = true\n",
      "image_check_interval health_check.startup_timeout containers.network_limit ");
  expect_of_file(import_orbit,
                 "name: a\ninstance_count: {min: 2, max: 3}\nresource_thresholds: {cpu_percentage: 80, metrics_strategy: max}\n"
                 "spec: {containers: [{name: main, image: \"i:1\"}]}\n",
                 "replicas = 2\n", "cpu_percentage ");
}

static void test_kamal(void **state) {
  (void)state;
  expect_of_file(
      import_kamal,
      "service: shop\nimage: \"i:1\"\nlabels: {team: a}\nssh: {user: app}\nbuilder: {arch: amd64}\n"
      "servers:\n  job:\n    hosts: [10.0.0.1]\n    options: {memory: 2g, read-only: true, init: , cap-drop: [NET_RAW, MKNOD], ulimit: "
      "\"nofile=10:20\",\n"
      "      add-host: \"printer:192.0.2.7\", sysctl: net.core.somaxconn=99, blkio-weight: 10}\n"
      "accessories:\n  db: {image: \"i:1\", host: 10.0.0.2, options: {shm-size: 1g}, directories: [{local: data, remote: /data, mode: \"0750\"}]}\n",
      "team = \"a\"\nmemory = \"2Gi\"\nread_only = true\ninit = true\ncap_drop = [\"NET_RAW\", \"MKNOD\"]\nsoft = 10\n"
      "\"net.core.somaxconn\" = \"99\"\nshm_size = \"1Gi\"\nvolumes = [\"data:/data\"]\n",
      "options.blkio-weight directories.mode host builder ");
}

static void test_swarm(void **state) {
  (void)state;
  json_t *services =
      json_loads("[{\"Spec\": {\"Name\": \"s_a\", \"RollbackConfig\": {\"Parallelism\": 2}, \"TaskTemplate\": {"
                 "\"RestartPolicy\": {\"Condition\": \"any\", \"MaxAttempts\": 3}, \"ContainerSpec\": {\"Image\": \"i:1\", \"TTY\": true,"
                 "\"Hosts\": [\"192.0.2.7 printer p\"], \"Ulimits\": [{\"Name\": \"core\", \"Soft\": 0, \"Hard\": 0}], \"Groups\": [\"44\"],"
                 "\"Mounts\": [{\"Type\": \"tmpfs\", \"Target\": \"/t\", \"TmpfsOptions\": {\"SizeBytes\": 4096, \"Mode\": 511}}],"
                 "\"DNSConfig\": {\"Search\": [\"corp.test\"]}, \"Privileges\": {\"NoNewPrivileges\": true}, \"Isolation\": \"default\"}}}}]",
                 0, NULL);
  struct input in;
  struct import_project project;
  struct err err;
  input_of_texts(&in, json_object());
  assert_int_equal(import_swarm(&in.input, "s", services, NULL, &project, &err), 0);
  expect(&project,
         "tty = true\nextra_hosts = [\"printer=192.0.2.7\", \"p=192.0.2.7\"]\ncore = 0\ngroup_add = [\"44\"]\ndns_search = [\"corp.test\"]\n"
         "security_opt = [\"no-new-privileges\"]\ntmpfs = [\"/t:size=4096,mode=777\"]\n",
         "RollbackConfig TaskTemplate.RestartPolicy.MaxAttempts ");
  memory_source_close(&in.memory);
  json_decref(services);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(test_orbit), cmocka_unit_test(test_kamal), cmocka_unit_test(test_swarm)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
