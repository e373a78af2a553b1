/* Compose files as the input of a deploy. tests/integration/compose compares the rest with Compose itself. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <string.h>

#include "common/json.h"
#include "common/memory_source.h"
#include "common/spec/formats/mount_files.h"
#include "common/spec/import/import.h"

#define TEXT_MAX ((size_t)1 << 20)
#define WEB(keys) "services:\n  web:\n    image: web\n" keys

/* Appends the deploy as compact JSON with its notes, or its faults. more: further files as pairs of name and text, up to a NULL. */
static int read_project(const char *compose, const char *const *more, struct buf *to) {
  struct memory_source memory;
  struct spec_set set = {0};
  struct spec_faults faults = {0};
  struct err err;
  json_t *files = json_pack("{s:o}", "compose.yaml", json_stringn_nocheck(compose, strlen(compose)));
  for (; more && *more; more += 2)
    json_object_set_new(files, more[0], json_string(more[1]));
  assert_int_equal(memory_source_open(&memory, files, &err), 0);
  int rc = import_compose_into_set(&(struct compose_input){.source = &memory.source, .name = "shop"}, true, &(struct mount_files){.set = &set}, NULL,
                                   &faults);
  json_t *deploy = rc == 0 ? spec_set_to_json(&set) : NULL;
  char *text = json_dumps(deploy, JSON_COMPACT);
  buf_add_str(to, text ? text : "");
  json_each(note, set.notes) {
    char *line = import_note_text(note);
    buf_printf(to, "\n%s: %s", json_flag(note, "left_out") ? "left out" : "note", line);
    free(line);
  }
  for (size_t i = 0; i < faults.count; i++)
    spec_fault_print(&faults.list[i], to);
  for (size_t i = 0; i < to->len; i++)
    to->data[i] = to->data[i] == '"' ? '\'' : to->data[i];
  free(text);
  json_decref(deploy);
  json_decref(files);
  spec_set_free(&set);
  spec_faults_free(&faults);
  memory_source_close(&memory);
  return rc;
}

/* wanted: parts of the result, with ' for ", up to a NULL; one that begins with ! must not be there. */
static void expect(int rc, const char *compose, const char *const *more, const char *const *wanted) {
  struct buf result = BUF_INIT(TEXT_MAX);
  if (read_project(compose, more, &result) != rc)
    fail_msg("%s", buf_str(&result));
  for (; *wanted; wanted++)
    if (!strstr(buf_str(&result), *wanted + (**wanted == '!')) == (**wanted != '!'))
      fail_msg("%s\nwanted %s", buf_str(&result), *wanted);
  buf_free(&result);
}
#define LIST(...) ((const char *const[]){__VA_ARGS__, NULL})
#define GIVES(compose, files, ...) expect(0, compose, files, LIST(__VA_ARGS__))
#define REFUSED(compose, why) expect(-1, compose, NULL, LIST(why))

static void test_faults_of_yaml(void **state) {
  (void)state;
  REFUSED("", "compose.yaml: the file is empty");
  REFUSED("services: {", "compose.yaml:2:1: not valid YAML");
  REFUSED("services:\n\tweb:\n", "compose.yaml:2: not valid YAML: this line has a tab");
  REFUSED(WEB("\tuser: a\n"), "compose.yaml:4: not valid YAML: this line has a tab");
  REFUSED("services:\n\u00a0\u00a0web:\n    image: web\n", "compose.yaml:2:1: this line has a no-break space");
  REFUSED(WEB("    user:\u00a0a\n    tty: true\n"), "compose.yaml:4: not valid YAML: this line has a no-break space");
  REFUSED(WEB("    ports:\n      -\u00a080:80\n"), "compose.yaml:5:7: this line has a no-break space");
  REFUSED("```yaml\n" WEB(""), "compose.yaml:1: not valid YAML: this line has a Markdown code fence");
  REFUSED(WEB("    user: caf\xe9\n"), "compose.yaml:4: ");
  REFUSED("[a]", "compose.yaml:1: expected a map with `services`");
  REFUSED(WEB("    image: other\n"), "compose.yaml:4: duplicate key image, first defined on line 3");
  REFUSED("services: {a: *b}", "this alias (*) has no preceding anchor");
  REFUSED("services: {a: &a {image: *a}}", "this alias (*) has no preceding anchor");
  GIVES("\xef\xbb\xbfservices:\r\n  web:\r\n    image: web\r\n    environment: {A: \"b:\u00a0c\"}\r\n", NULL, "'A':'b:\u00a0c'");
}

static void test_faults_of_compose(void **state) {
  (void)state;
  REFUSED("version: '3'", "`services` is missing");
  REFUSED("services: {web: a}", "compose.yaml:1: web: expected a map");
  REFUSED(WEB("    volume: [data:/data]\n"), "compose.yaml:4: web.volume: unknown Compose key: did you mean `volumes`?");
  REFUSED(WEB("    domain: a.example.com\n    x-y: 1\n"), "compose.yaml:4: web.domain: unknown Compose key");
  REFUSED(WEB("    environment:\n      - A: b\n"), "compose.yaml:5: web.environment: expected NAME=value");
  REFUSED(WEB("    mem_limit: much\n"), "compose.yaml:4: web.mem_limit: expected a size");
  REFUSED(WEB("    ports:\n      - 80\n      - 99999:80\n"), "compose.yaml:6: expected a port like");
  REFUSED(WEB("    command: echo 'a\n"), "compose.yaml:4: cannot split the command into arguments");
  REFUSED(WEB("    user: ${X:-y\n"), "compose.yaml:4: variable is missing its closing }");
  REFUSED(WEB("    user: ${X!y}\n"), "invalid interpolation");
  REFUSED(WEB("    user: ${WHO:?name one}\n"), "compose.yaml:4: required variable WHO has no value: set it in the environment or in .env (name one)");
  REFUSED(WEB("    depends_on: [bd]\n"), "compose.yaml:4: web.depends_on: service bd does not exist");
  REFUSED(WEB("    networks: [back]\n"), "web.networks: back is not declared");
  REFUSED(WEB("    env_file: a.env\n"), "compose.yaml:4: env_file: a.env does not exist");
  REFUSED("services: {a: {extends: b}, b: {extends: a}}", "circular `extends` reference");
  REFUSED("services: {a: {extends: {file: compose.yaml, service: a}}}", "circular `extends` reference");
  REFUSED("services: {a: {extends: c}}", "refers to a service that does not exist: c");
  REFUSED("include: [compose.yaml]\n" WEB(""), "circular include");
  REFUSED("include: [other.yaml]\n" WEB(""), "compose.yaml:1: other.yaml: No such file");
  REFUSED("services: {a_b: {image: a}, a-b: {image: a}}", "another service also maps to the orca name a-b");
  expect(-1, WEB(""), LIST(".env", "A=1\nB='Of-the-shop\n"), LIST(".env:2: unterminated quoted value", "!Of-the-shop"));
}

static void test_faults_of_orca_name_the_line(void **state) {
  (void)state;
  REFUSED(WEB("    dns:\n      - 192.0.2.1\n      - none\n"), "compose.yaml:6: web.dns[1]: ");
  REFUSED(WEB("    x-orca:\n      port: 80\n      replica: 2\n"), "compose.yaml:6: web.replica: unknown key: did you mean `replicas`?");
  REFUSED(WEB("    x-orca:\n      env: {A: \"${secrets.A}\"}\n"), "compose.yaml:5: Compose interpolates ${…}");
}

static void test_nothing_outside_is_read(void **state) {
  (void)state;
  static const char *const files[] = {WEB("    env_file: ../a.env\n"),
                                      WEB("    env_file: /etc/passwd\n"),
                                      WEB("    label_file: a/../../b\n"),
                                      WEB("    extends: {file: ../a.yaml, service: a}\n"),
                                      WEB("    volumes: [../other:/other]\n"),
                                      WEB("    x-orca: {mounts: ['./../a:/a']}\n"),
                                      "services: {web: {build: ..}}",
                                      "include: [/etc/a.yaml]\n" WEB(""),
                                      "include: [{path: compose.yml, env_file: ../a}]\n" WEB("")};
  for (size_t i = 0; i < sizeof files / sizeof *files; i++)
    REFUSED(files[i], "outside the project directory");
}

static void test_limits(void **state) {
  (void)state;
  struct buf text = BUF_INIT(TEXT_MAX);
  buf_add_str(&text, "x-0: &x0 [a]\n"); /* each level has ten of the one below */
  for (int i = 1; i <= 10; i++)
    buf_printf(&text, "x-%1$d: &x%1$d [*x%2$d, *x%2$d, *x%2$d, *x%2$d, *x%2$d, *x%2$d, *x%2$d, *x%2$d, *x%2$d, *x%2$d]\n", i, i - 1);
  REFUSED(buf_str(&text), "the file is too large after expanding aliases");
  buf_reset(&text);
  buf_add_str(&text, "x-0: &x0 [a]\n");
  for (int i = 1; i <= 100; i++)
    buf_printf(&text, "x-%d: &x%d [*x%d]\n", i, i, i - 1);
  REFUSED(buf_str(&text), "nested too deeply");
  buf_reset(&text);
  for (int i = 0; i < 100; i++)
    buf_add_str(&text, "[");
  REFUSED(buf_str(&text), "nested too deeply");
  buf_reset(&text);
  buf_add_str(&text, "A=aaaaaaaaaa\n");
  for (int i = 0; i < 40; i++)
    buf_add_str(&text, "A=$A$A\n");
  expect(-1, WEB(""), LIST(".env", buf_str(&text)), LIST("too long after variable interpolation"));
  buf_free(&text);
}

static void test_secrets_stay_out_of_specs(void **state) {
  (void)state;
  GIVES(WEB("    environment: {URL: 'db://u:${DB_PASSWORD}@db', API_TOKEN: t0ken, NAME: $NAME}\n    command: run -p$DB_PASSWORD "
            "--admin-token=s3cr3t\n"),
        LIST(".env", "DB_PASSWORD=Of-the-db\nNAME=plain\n"), "'URL':'db://u:${secrets.DB_PASSWORD}@db'", "'API_TOKEN':'${secrets.web.API_TOKEN}'",
        "'NAME':'plain'", "['run','-p${secrets.DB_PASSWORD}','--admin-token=${secrets.web.ADMIN_TOKEN}']",
        "'secrets':{'shop':{'DB_PASSWORD':'Of-the-db','web.API_TOKEN':'t0ken','web.ADMIN_TOKEN':'s3cr3t'}}");
  GIVES(WEB("    environment: {A: '${DB_PASSWORD:-one-1}', B: '${DB_PASSWORD:-two-2}'}\n"), NULL,
        "{'DB_PASSWORD':'one-1','WEB_DB_PASSWORD':'two-2'}");
  GIVES(WEB("    environment: {DB_PASSWORD: garden}\n    command: [garden-worker, /srv/garden, garden]\n"), NULL,
        "['garden-worker','/srv/garden','garden']");
  GIVES(WEB("    environment: {MAIL_PASSWORD: $MAIL_PASSWORD}\n"), NULL, "'initial_secrets':{'shop':{'MAIL_PASSWORD':''},", "!'secrets':");
  GIVES(WEB("    environment: {A: '${DB_PASSWORD:?}'}\n"), NULL, "'A':'${secrets.DB_PASSWORD}'", "!'shop':{");
  GIVES(WEB("    environment: {A: '${DB_PASSWORD:-first}'}\n"), NULL, "'initial_secrets':{'shop':{'DB_PASSWORD':'first'}", "!'secrets':");
  GIVES(WEB("    command: [run, '${DB_PASSWORD:-}']\n"), NULL, "['run','${secrets.DB_PASSWORD}']", "!'secrets':");
  GIVES(WEB("    environment: {A: 'db://u:written@${HOST:-db}'}\n"), NULL, "'secrets':{'shop':{'web.A':'db://u:written@db'}}");
  GIVES(WEB("    environment: {A_KEY: written}\n    x-orca: {env: {B: '$${secrets.A_KEY}'}}\n"), NULL, "{'web.A_KEY':'written','A_KEY':'written'}");
  GIVES(WEB("    environment: {A: $SERVICE_PASSWORD_64_DB}\n"), NULL, "'A':'${secrets.SERVICE_PASSWORD_64_DB}'", "'initial_secrets':{'shop'");
  GIVES(WEB("    environment: {A: '$${secrets.OTHER}'}\n    x-orca: {env: {B: '$${secrets.OTHER}'}}\n"), NULL,
        "'A':'$${secrets.OTHER}','B':'${secrets.OTHER}'");
}

static void test_own_keys(void **state) {
  (void)state;
  GIVES(WEB("    ports: ['80:3000']\n    x-orca: {domain: a.example.com, replicas: '${N:-3}', user: 1000, proxy: {sticky: true}, restart: null}\n"),
        NULL, "'domains':['a.example.com']", "'port':3000", "'replicas':3", "'user':'1000'", "'sticky':true", "!node_ports", "!'restart'");
  GIVES(WEB("    x-orca: {schedule: '@daily'}\n"), NULL, "'services':[],'jobs':[{'name':'web'");
  GIVES(WEB("    volumes: [data:/data]\n    x-orca: {volumes: ['logs:/logs']}\nvolumes: {data: {x-orca: {size: 1Gi}}}\n"), NULL, "'size':'1Gi'",
        "'source':'logs'");
}

static void test_folders_keep_their_volumes(void **state) {
  (void)state;
  GIVES(WEB("    volumes: [./data:/a, data:/b, ./a/b:/c, ./a.b:/d, /e]\n"), NULL, "'source':'folder.data','target':'/a'", "'source':'data'",
        "'source':'folder.a.b','target':'/c'", "'source':'folder.a.b.", "'source':'web.e'");
  GIVES(WEB("    volumes: ['./files:/all:ro', ./files/in:/in, './conf:/conf:ro']\n"), LIST("files/in/a", "a", "conf/b", "b"),
        "'source':'folder.files','target':'/all','read_only':true", "'seed':'services/shop/files'", "'subpath':'in'",
        "'mounts':[{'source':'services/shop/conf'");
}

static void test_a_guard_of_the_old_proxy_keeps_its_domain_closed(void **state) {
  (void)state;
#define ROUTED                                                                                                                                       \
  "    expose: [80]\n    labels:\n      traefik.http.routers.a.rule: Host(`a.example.com`)\n      traefik.http.routers.a.middlewares: guard\n"
  GIVES(WEB(ROUTED "      traefik.http.middlewares.guard.basicauth.users: a:b\n"), NULL, "!'domains'", "left out: compose.yaml:8: web.labels");
  GIVES(WEB(ROUTED), NULL, "!'domains'", "left out: compose.yaml:7: web.labels");
  GIVES(WEB(ROUTED "      traefik.http.middlewares.guard.ipallowlist.sourcerange: 10.0.0.0/8\n"), NULL, "'domains':['a.example.com']",
        "'allow':['10.0.0.0/8']", "!left out");
}

static void test_every_other_key_is_named(void **state) {
  (void)state;
  GIVES(WEB("    cgroup_parent: a\n    deploy: {placement: {max_replicas_per_node: 1}}\n    volumes: [data:/a]\nvolumes: {data: {labels: {a: b}}}\n"),
        NULL, "left out: compose.yaml:4: web.cgroup_parent: ", "left out: compose.yaml:5: web.deploy.placement.max_replicas_per_node: ",
        "left out: compose.yaml:7: volumes.data.labels: ");
}

static void test_remaining_differences_name_their_services(void **state) {
  (void)state;
  GIVES(WEB("    volumes: [/var/run/docker.sock:/var/run/docker.sock]\n"), NULL, "web.volumes: docker.sock shows only one node's containers");
  GIVES(WEB("    ports: ['80:80']\n"), NULL, "web.ports: port 80", "admit everybody");
  GIVES(WEB("    ports: ['81:80']\n  api: {image: api, ports: ['82:80']}\n"), NULL, "admit them (also api)", "!admit everybody", "!run_once");
  GIVES(WEB("    restart: always\n    container_name: only\n"), NULL, "'exclusive':true", "!note:");
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(test_faults_of_yaml),
                                     cmocka_unit_test(test_faults_of_compose),
                                     cmocka_unit_test(test_remaining_differences_name_their_services),
                                     cmocka_unit_test(test_faults_of_orca_name_the_line),
                                     cmocka_unit_test(test_nothing_outside_is_read),
                                     cmocka_unit_test(test_limits),
                                     cmocka_unit_test(test_secrets_stay_out_of_specs),
                                     cmocka_unit_test(test_own_keys),
                                     cmocka_unit_test(test_folders_keep_their_volumes),
                                     cmocka_unit_test(test_a_guard_of_the_old_proxy_keeps_its_domain_closed),
                                     cmocka_unit_test(test_every_other_key_is_named)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
