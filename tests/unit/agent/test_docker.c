/* Docker's answers, good and hostile; its streams; names of images. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <stdio.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

#include "common/bus/pb.h"
#include "common/image_ref.h"
#include "common/loop.h"
#include "orca-agent/containers/agent_docker.h"
#include "orca-agent/docker/docker.h"
#include "orca-agent/docker/docker_cause.h"
#include "orca-agent/docker/docker_frames.h"
#include "orca-agent/docker/docker_lines.h"
#include "orca-agent/docker/docker_parse.h"
#include "tests/unit/agent/bare_agent.h"
#include "tests/unit/agent/fake_docker.h"

#define ID "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
#define LABELS                                                                                                                                       \
  "\"orca.cluster\":\"c1\",\"orca.node\":\"n1\",\"orca.project\":\"shop\",\"orca.service\":\"api\",\"orca.instance\":\"3\",\"orca.revision\":\"2\"," \
  "\"orca.epoch\":\"4\""

static const struct docker_self self = {"c1", "n1"};

static json_t *json_of(const char *text) {
  json_t *json = json_loads(text, JSON_DECODE_ANY, NULL);
  assert_non_null(json);
  return json;
}

static void test_time(void **state) {
  (void)state;
  assert_int_equal(docker_parse_time("2026-11-21T12:00:00Z"), INT64_C(1795262400) * NS_PER_SEC);
  assert_int_equal(docker_parse_time("2026-11-21T12:00:00.5Z"), INT64_C(1795262400) * NS_PER_SEC + 500000000);
  assert_int_equal(docker_parse_time("2026-11-21T13:00:00.000000001+01:00"), INT64_C(1795262400) * NS_PER_SEC + 1);
  static const char *const bad[] = {"0001-01-01T00:00:00Z",     "",
                                    "2026-11-21 12:00:00Z",     "2026-13-21T12:00:00Z",
                                    "2026-11-21T12:00:00",      "2026-11-21T12:00:00.5",
                                    "2026-11-21T12:00:00+1:00", "-----------------------",
                                    "9999-11-21T12:00:00Z"};
  for (size_t n = 0; n < sizeof bad / sizeof *bad; n++)
    assert_int_equal(docker_parse_time(bad[n]), 0);
}

static void test_inspect(void **state) {
  (void)state;
  struct agent_container c;
  struct err err;
  json_t *json = json_of(
      "{\"Id\":\"" ID "\",\"Name\":\"/orca-c1-n1-shop-api-3\",\"State\":{\"Status\":\"running\",\"Running\":true,\"Pid\":77,\"ExitCode\":0,"
      "\"StartedAt\":\"2026-11-21T12:00:00Z\",\"FinishedAt\":\"0001-01-01T00:00:00Z\"},\"Config\":{\"StopTimeout\":60,\"Labels\":{" LABELS "}},"
      "\"HostConfig\":{\"NetworkMode\":\"orca-c1-shop\"},\"NetworkSettings\":{\"Networks\":{\"other\":{\"IPAddress\":\"1.2.3.4\"},"
      "\"orca-c1-shop\":{\"IPAddress\":\"172.18.0.2\"}}}}");
  assert_int_equal(docker_parse_inspect(json, &self, &c, &err), 0);
  assert_true(c.ours);
  assert_int_equal(c.state, AGENT_C_RUNNING);
  assert_string_equal(c.address, "172.18.0.2");
  assert_string_equal(c.name, "orca-c1-n1-shop-api-3");
  assert_int_equal(c.number, 3);
  assert_int_equal(c.epoch, 4);
  assert_int_equal(c.pid, 77);
  assert_true(c.has_stop_grace);
  assert_int_equal(c.stop_grace_ms, 60000);
  const struct docker_self other = {"c1", "n2"};
  assert_int_equal(docker_parse_inspect(json, &other, &c, &err), 0);
  assert_false(c.ours);
  json_decref(json);
}

static void test_hostile_inspect(void **state) {
  (void)state;
  static const char *const bad[] = {
      "[]",
      "{}",
      "null",
      "{\"Id\":7,\"State\":{}}",
      "{\"Id\":\"" ID "\"}",
      "{\"Id\":\"../../x\",\"State\":{}}",
      "{\"Id\":\"" ID ID "\",\"State\":{}}",
      "{\"Id\":\"" ID "\",\"State\":\"running\"}",
  };
  struct agent_container c;
  struct err err;
  for (size_t n = 0; n < sizeof bad / sizeof *bad; n++) {
    json_t *json = json_of(bad[n]);
    assert_int_equal(docker_parse_inspect(json, &self, &c, &err), -1);
    json_decref(json);
  }
  json_t *json = json_of(
      "{\"Id\":\"" ID
      "\",\"State\":{\"Status\":[],\"Pid\":\"x\",\"ExitCode\":99999999999999},\"Config\":{\"Labels\":[1]},\"NetworkSettings\":{\"Networks\":7}}");
  assert_int_equal(docker_parse_inspect(json, &self, &c, &err), 0);
  assert_false(c.ours);
  assert_int_equal(c.state, AGENT_C_UNKNOWN);
  assert_int_equal(c.exit_code, -1);
  assert_false(c.has_stop_grace);
  json_decref(json);
  json = json_of("{\"Id\":\"" ID "\",\"State\":{\"Status\":\"running\"},\"Config\":{\"Labels\":{" LABELS "}},\"HostConfig\":{\"NetworkMode\":\"x\"},"
                 "\"NetworkSettings\":{\"Networks\":{\"x\":{\"IPAddress\":\"$(reboot)\"}}}}");
  assert_int_equal(docker_parse_inspect(json, &self, &c, &err), 0);
  assert_string_equal(c.address, "");
  json_decref(json);
}

static void test_list(void **state) {
  (void)state;
  struct agent_container *list;
  size_t count;
  struct err err;
  json_t *json = json_of(
      "[{\"Id\":\"" ID "\",\"Names\":[\"/a\"],\"State\":\"exited\",\"Labels\":{" LABELS "}},{\"Id\":\"zz\"},7,{\"Id\":\"" ID "\",\"Names\":[]},"
      "{\"Id\":\"" ID
      "\",\"Names\":[\"/b\"],\"State\":\"running\",\"Labels\":{\"orca.cluster\":\"c1\",\"orca.node\":\"n1\",\"orca.project\":\"../x\","
      "\"orca.service\":\"api\",\"orca.instance\":\"1\"}}]");
  assert_int_equal(docker_parse_list(json, &self, &list, &count, &err), 0);
  assert_int_equal(count, 2);
  assert_true(list[0].ours);
  assert_int_equal(list[0].state, AGENT_C_EXITED);
  assert_false(list[1].ours);
  free(list);
  json_decref(json);
  json = json_of("{\"message\":\"no\"}");
  assert_int_equal(docker_parse_list(json, &self, &list, &count, &err), -1);
  json_decref(json);
}

static void test_events(void **state) {
  (void)state;
  struct agent_event ev;
  json_t *json = json_of("{\"Type\":\"container\",\"Action\":\"die\",\"Actor\":{\"ID\":\"" ID
                         "\",\"Attributes\":{\"exitCode\":\"137\",\"orca.cluster\":\"c1\",\"orca.node\":\"n1\"}},"
                         "\"timeNano\":1795262400000000001}");
  assert_true(docker_parse_event(json, &self, &ev));
  assert_int_equal(ev.what, AGENT_CE_DIE);
  assert_int_equal(ev.exit_code, 137);
  assert_int_equal(ev.time_ns, INT64_C(1795262400000000001));
  json_object_set_new(json, "Action", json_string("exec_die"));
  assert_false(docker_parse_event(json, &self, &ev));
  json_object_set_new(json, "Action", json_string("die"));
  json_object_set_new(json_object_get(json_object_get(json, "Actor"), "Attributes"), "orca.node", json_string("n2"));
  assert_false(docker_parse_event(json, &self, &ev));
  json_decref(json);
}

static void test_image(void **state) {
  (void)state;
  char id[AGENT_IMAGE_MAX], digest[AGENT_IMAGE_MAX];
  struct err err;
  json_t *json = json_of("{\"Id\":\"sha256:" ID "\",\"RepoDigests\":[\"other@sha256:" ID "\",\"busybox@sha256:" ID "\"]}");
  assert_int_equal(docker_parse_image(json, "docker.io/library/busybox:1", id, digest, &err), 0);
  assert_string_equal(id, "sha256:" ID);
  assert_string_equal(digest, "busybox@sha256:" ID);
  assert_int_equal(docker_parse_image(json, "elsewhere.example/busybox:1", id, digest, &err), 0);
  assert_string_equal(digest, "");
  json_decref(json);
  json = json_of("{\"Id\":\"busybox\"}");
  assert_int_equal(docker_parse_image(json, "busybox", id, digest, &err), -1);
  json_decref(json);
}

static void test_image_names(void **state) {
  (void)state;
  struct image_ref ref;
  assert_int_equal(image_ref_parse("busybox", &ref), 0);
  assert_string_equal(ref.registry, "docker.io");
  assert_string_equal(ref.path, "library/busybox");
  assert_string_equal(ref.tag, "latest");
  assert_int_equal(image_ref_parse("registry.example.com:5000/shop/api:1.4@sha256:" ID, &ref), 0);
  assert_string_equal(ref.registry, "registry.example.com:5000");
  assert_string_equal(ref.path, "shop/api");
  assert_string_equal(ref.tag, "1.4");
  assert_string_equal(ref.digest, "sha256:" ID);
  assert_int_equal(image_ref_parse("prom/exporter", &ref), 0);
  assert_string_equal(ref.path, "prom/exporter");
  assert_true(image_ref_floats("a/b"));
  assert_true(image_ref_floats("localhost/b:latest"));
  assert_false(image_ref_floats("a/b:1"));
  assert_false(image_ref_floats("a/b@sha256:" ID));
  assert_true(image_ref_is_id("sha256:" ID));
  static const char *const bad[] = {"", ":1", "a:", "a@sha256:12", "a b", "a/../b?x=1", "a//b", "x.y/", "/a", "a#b", "a\nb"};
  for (size_t n = 0; n < sizeof bad / sizeof *bad; n++)
    assert_int_equal(image_ref_parse(bad[n], &ref), -1);
}

static void test_pull_progress(void **state) {
  (void)state;
  struct docker_pull pull = {.count = 0};
  char text[64];
  static const char *const lines[] = {"{\"status\":\"Pulling from library/x\",\"id\":\"latest\"}",
                                      "{\"status\":\"Already exists\",\"id\":\"aaa\"}",
                                      "{\"status\":\"Downloading\",\"id\":\"bbb\",\"progressDetail\":{\"current\":41,\"total\":100}}",
                                      "{\"status\":\"Downloading\",\"id\":\"bbb\",\"progressDetail\":{\"current\":-5,\"total\":99999999999999999}}",
                                      "[]",
                                      "7"};
  for (size_t n = 0; n < sizeof lines / sizeof *lines; n++) {
    json_t *json = json_of(lines[n]);
    docker_pull_line(&pull, json);
    json_decref(json);
  }
  docker_pull_text(&pull, text);
  assert_string_equal(text, "1 of 2 layers, 41 %");
  json_t *json = json_of("{\"error\":\"manifest unknown\"}");
  docker_pull_line(&pull, json);
  json_decref(json);
  assert_string_equal(pull.error, "manifest unknown");
}

static bool keep_line(void *arg, const char *text, size_t len) {
  struct buf *b = arg;
  buf_add(b, text, len);
  return buf_add_byte(b, '|') == 0;
}

static void keep_frame(void *arg, int stream, const uint8_t *data, size_t len) {
  struct buf *b = arg;
  (void)stream;
  buf_add(b, data, len);
}

static void test_streams(void **state) {
  (void)state;
  struct docker_lines lines = DOCKER_LINES_INIT;
  struct buf out = BUF_INIT(1000);
  const char text[] = "{\"a\":1}\r\n\n{\"b\"";
  for (size_t n = 0; n < sizeof text - 1; n++)
    assert_true(docker_lines_feed(&lines, (const uint8_t *)text + n, 1, keep_line, &out));
  assert_true(docker_lines_feed(&lines, (const uint8_t *)":2}\n", 4, keep_line, &out));
  assert_string_equal(buf_str(&out), "{\"a\":1}|{\"b\":2}|");
  uint8_t *giant = malloc(DOCKER_LINE_MAX + 1);
  memset(giant, 'x', DOCKER_LINE_MAX + 1);
  assert_false(docker_lines_feed(&lines, giant, DOCKER_LINE_MAX + 1, keep_line, &out));
  free(giant);
  docker_lines_fini(&lines);
  buf_reset(&out);
  struct docker_frames frames = {.have = 0};
  const uint8_t framed[] = {1, 0, 0, 0, 0, 0, 0, 2, 'h', 'i', 2, 0, 0, 0, 0, 0, 0, 1, '!', 1, 0, 0, 0, 0, 0, 0, 0};
  for (size_t n = 0; n < sizeof framed; n++)
    assert_true(docker_frames_feed(&frames, framed + n, 1, keep_frame, &out));
  assert_string_equal(buf_str(&out), "hi!");
  const uint8_t nonsense[] = {7, 1, 2, 3, 4, 5, 6, 7};
  assert_false(docker_frames_feed(&frames, nonsense, sizeof nonsense, keep_frame, &out));
  buf_free(&out);
}

struct ended {
  unsigned count;
  enum err_code code;
};

static void on_ended(void *arg, const struct docker_reply *reply) {
  struct ended *e = arg;
  e->count++;
  e->code = reply->code;
}

static void nothing_up(void *arg, const char *text) {
  (void)arg;
  fail_msg("%s", text);
}

static void no_event(void *arg, const json_t *event) {
  (void)arg;
  (void)event;
  fail_msg("an event");
}

/* What is under way when the agent ends is told, so that whoever asked can let go of it; the link says nothing any more. */
static void test_closing_the_client_ends_its_calls(void **state) {
  (void)state;
  static const struct docker_link_ops ops = {nothing_up, nothing_up, no_event};
  struct agent *a = bare_agent_new(NULL);
  bare_agent_connect(a, "/nonexistent/docker.sock");
  docker_link_start(a->context.docker, "{}", &ops, NULL);
  struct ended ended = {0};
  for (int i = 0; i < 3; i++)
    assert_non_null(docker_call(a->context.docker, &(struct docker_options){.method = "GET", .path = "/info", .done = on_ended, .arg = &ended}));
  docker_free(a->context.docker);
  a->context.docker = NULL;
  assert_int_equal(ended.count, 3);
  assert_int_equal(ended.code, ERR_CANCELLED);
  bare_agent_free(a);
}

/* A Docker that says its version, and of two containers that they have died: one an hour from now, one now. */
static void say_deaths(int fd, const char *asked) {
  static const char version[] = "HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nContent-Length: 19\r\nConnection: close\r\n\r\n"
                                "{\"Version\":\"20.10\"}";
  char line[256], answer[1024];
  if (strstr(asked, "/version") || strstr(asked, "/info")) {
    send(fd, version, sizeof version - 1, 0);
    close(fd);
    return;
  }
  struct timespec now;
  clock_gettime(CLOCK_REALTIME, &now);
  int len = snprintf(line, sizeof line, "{\"timeNano\":%lld}\n{\"timeNano\":%lld}\n", (now.tv_sec + 3600) * 1000000000LL, now.tv_sec * 1000000000LL);
  snprintf(answer, sizeof answer, "HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nTransfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n",
           (unsigned)len, line);
  send(fd, answer, strlen(answer), 0);
}

struct heard {
  struct loop *loop;
  unsigned events;
};

static void link_up(void *arg, const char *version) {
  (void)arg;
  assert_string_equal(version, "20.10");
}

static void one_event(void *arg, const json_t *event) {
  struct heard *h = arg;
  (void)event;
  if (++h->events == 2)
    loop_stop(h->loop);
}

static void test_events_after_the_clock_was_set_back(void **state) {
  (void)state;
  static const struct docker_link_ops ops = {link_up, nothing_up, one_event};
  struct fake_docker d;
  fake_docker_open(&d, say_deaths);
  struct agent *a = bare_agent_new(NULL);
  struct heard heard = {.loop = a->context.loop};
  bare_agent_connect(a, d.path);
  docker_link_start(a->context.docker, "{}", &ops, &heard);
  bare_agent_run(a, 2 * NS_PER_SEC);
  assert_int_equal(heard.events, 2);
  bare_agent_free(a);
  fake_docker_close(&d);
}

/* A master's answer, or a log's end, was waited for; meanwhile the core has begun anew. */
static void test_outdated_actions_are_dropped(void **state) {
  (void)state;
  struct fake_docker d;
  fake_docker_open(&d, NULL);
  struct agent *a = bare_agent_new(NULL);
  bare_agent_connect(a, d.path);
  char project[] = "shop", service[] = "api", node[] = "n1";
  Model__Instance inst = MODEL__INSTANCE__INIT;
  Node__Assignment assigned = NODE__ASSIGNMENT__INIT, *list[] = {&assigned};
  Node__DesiredState desired = NODE__DESIRED_STATE__INIT;
  struct agent_actions out = {0};
  inst.project = project;
  inst.service = service;
  inst.node = node;
  PB_SET(&inst, number, 1);
  assigned.instance = &inst;
  desired.assigned = list;
  desired.n_assigned = 1;
  agent_core_step(&a->core, &(struct agent_event){.kind = AGENT_EV_DESIRED, .desired = &desired}, (struct agent_now){0}, &out);
  struct agent_instance *i = agent_core_find(&a->core, "shop/api.1");
  assert_non_null(i);
  static const enum agent_op ops[] = {AGENT_OP_REMOVE, AGENT_OP_START};
  for (size_t n = 0; n < 2; n++) {
    struct agent_action act = {.kind = AGENT_ACT_INSTANCE, .op_kind = ops[n], .op = 7, .instance = "shop/api.1", .container = ID};
    i->op = AGENT_OP_NONE;
    i->op_id = 0;
    agent_docker_do(&a->subsystems.containers, &act);
    if (ops[n] == AGENT_OP_START)
      agent_docker_start_container(&a->subsystems.containers, &act);
    bare_agent_run(a, 20 * NS_PER_MS);
    assert_false(fake_docker_was_asked(&d));
    i->op = ops[n];
    i->op_id = 7;
    agent_docker_do(&a->subsystems.containers, &act);
    bare_agent_run(a, 20 * NS_PER_MS);
    assert_true(fake_docker_was_asked(&d));
  }
  agent_actions_fini(&out);
  bare_agent_free(a);
  fake_docker_close(&d);
}

static void test_cause_of_an_error_comes_first(void **state) {
  (void)state;
  static const struct {
    const char *said, *expected;
  } cases[] = {
      {"driver failed programming external connectivity on endpoint x: Error starting userland proxy: listen tcp4 0.0.0.0:80: bind: address already "
       "in use",
       "address already in use (listen tcp4 0.0.0.0:80: bind): driver failed programming external connectivity on endpoint x: Error starting "
       "userland "
       "proxy: listen tcp4 0.0.0.0:80: bind: address already in use"},
      {"OCI runtime create failed: runc create failed: exec: \"serve\": executable file not found in $PATH: unknown",
       "the image has no program \"serve\": change `entrypoint` or `command`"},
      {"failed to create shim task: unable to start container process: exec: \"/bin/app -v\": stat /bin/app -v: no such file or directory: unknown",
       "the image has no program \"/bin/app -v\": change `entrypoint` or `command`, and pass each argument as a separate string"},
      {"unable to start container process: exec: \"/run.sh\": permission denied: unknown",
       "\"/run.sh\" in the image is not executable: change its mode, or `entrypoint` or `command`"},
      {"the engine says, in one long clause without an end, permission denied",
       "permission denied (the engine says, in one long clause without an end,): the engine says, in one long clause without an end, permission "
       "denied"},
      {"driver failed programming external connectivity on endpoint x (1f): Bind for 192.0.2.1:5432 failed: port is already allocated",
       "port is already allocated (192.0.2.1:5432): stop the container that uses it; if `docker ps` on the node shows none, run `systemctl restart "
       "docker`, which stops all its containers"},
      {"pull access denied for app", "pull access denied for app"},
      {"something that nobody has seen before, of more than forty bytes", "something that nobody has seen before, of more than forty bytes"},
  };
  char out[400], small[30];
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    docker_cause_first(cases[i].said, out, sizeof out);
    assert_string_equal(out, cases[i].expected);
  }
  docker_cause_first(cases[0].said, small, sizeof small);
  assert_string_equal(small, "address already in use (liste");

  docker_cause_first("create orca-shop.data: invalid option: \"orca-must-exist\"", small, sizeof small);
  assert_string_equal(small, "a volume no longer exists on ");

  docker_pull_cause("manifest for r.example/app:l2 not found: manifest unknown: manifest unknown", "r.example", out, sizeof out);
  assert_string_equal(out, "manifest unknown (the tag or digest was not found in the registry)");

  docker_pull_cause("Get \"https://r.example/v2/\": dial tcp 192.0.2.1:443: connect: connection refused", "r.example", out, sizeof out);
  assert_string_equal(out, "connection refused (dial tcp 192.0.2.1:443: connect)");

  char shortened[256];
  docker_pull_cause("failed to copy: httpReadSeeker: failed open: unexpected status code https://registry-1.docker.io/v2/library/app/manifests/"
                    "sha256:0000000000000000000000000000000000000000000000000000000000000000: 429 Too Many Requests - Server message: "
                    "toomanyrequests: You have reached your pull rate limit. You may increase the limit by authenticating and upgrading: "
                    "https://www.docker.com/increase-rate-limit",
                    "docker.io", shortened, sizeof shortened);
  assert_true(image_error_is_rate_limit(shortened));

  static const char *const refusals[] = {"Head \"https://r.example/v2/app/manifests/1\": no basic auth credentials",
                                         "Head \"https://r.example/v2/app/manifests/1\": unauthorized: authentication required"};
  for (size_t i = 0; i < sizeof refusals / sizeof *refusals; i++) {
    docker_pull_cause(refusals[i], "r.example", out, sizeof out);
    assert_non_null(strstr(out, "`orcactl registry login r.example`"));
    assert_non_null(strstr(out, "`orcactl registry import`"));
  }
}

/* fields: further members of the response. */
static struct agent_container inspected(const char *fields) {
  char text[2048];
  struct agent_container c;
  struct err err;
  snprintf(text, sizeof text, "{\"Id\":\"" ID "\",\"State\":{\"Status\":\"running\"},%s}", fields);
  json_t *json = json_of(text);
  assert_int_equal(docker_parse_inspect(json, &self, &c, &err), 0);
  json_decref(json);
  return c;
}

static void test_network_modes(void **state) {
  (void)state;
  struct agent_container c = inspected("\"HostConfig\":{\"NetworkMode\":\"host\"},\"NetworkSettings\":{\"Networks\":{\"host\":{}}}");
  assert_true(c.host_network);
  assert_string_equal(c.network, "");

  c = inspected("\"HostConfig\":{\"NetworkMode\":\"container:" ID "\"}");
  assert_false(c.host_network);
  assert_string_equal(c.joined, ID);
  assert_string_equal(c.network, "");

  c = inspected("\"HostConfig\":{\"NetworkMode\":\"container:" ID "0\"}");
  assert_string_equal(c.joined, ""); /* a truncated id would name another container */

  c = inspected("\"HostConfig\":{\"NetworkMode\":\"x\"},"
                "\"NetworkSettings\":{\"Networks\":{\"x\":{\"IPAMConfig\":{\"IPv4Address\":\"10.1.2.3\"}}}}");
  assert_string_equal(c.network, "x");
  assert_int_equal(c.fixed_address, 0x0a010203);
}

static void test_only_orcas_and_anonymous_volumes_count(void **state) {
  (void)state;
  struct agent_container expected = {0};
  agent_container_add_volume(&expected, "orca-c1-shop.data");
  agent_container_add_volume(&expected, ID);

  struct agent_container c = inspected("\"Mounts\":[{\"Type\":\"volume\",\"Name\":\"orca-c1-shop.data\"},{\"Type\":\"volume\",\"Name\":\"foreign\"},"
                                       "{\"Type\":\"bind\",\"Name\":\"orca-c1-shop.bound\"},7,{\"Type\":\"volume\",\"Name\":\"" ID "\"}]");
  assert_int_equal(c.volume_count, 2);
  assert_memory_equal(c.volumes, expected.volumes, sizeof c.volumes);
}

static void test_writable_bind_mounts(void **state) {
  (void)state;
  struct agent_binds expected = {0};
  agent_binds_add(&expected, "/data/", "/srv/pg");

  struct agent_container c = inspected("\"Mounts\":[{\"Type\":\"bind\",\"Source\":\"/srv/conf\",\"Destination\":\"/conf\",\"RW\":false},"
                                       "{\"Type\":\"bind\",\"Source\":\"/srv/pg\",\"Destination\":\"/data\",\"RW\":true}]");
  assert_memory_equal(&c.binds, &expected, sizeof expected);
}

static void test_exposed_ports(void **state) {
  (void)state;
  static const uint16_t expected[AGENT_EXPOSED_MAX] = {80, 8080, 65535};
  struct agent_container c = inspected("\"Config\":{\"ExposedPorts\":{\"80/tcp\":{},\"53/udp\":{},\"8080\":{},\"0/tcp\":{},\"65537/tcp\":{},"
                                       "\"http\":{},\"65535/tcp\":{}}}");
  assert_memory_equal(c.exposed, expected, sizeof expected);
}

static void test_network_list(void **state) {
  (void)state;
  struct agent_found_network *list;
  size_t count;
  struct err err;
  json_t *json = json_of("[{\"Name\":\"bridge\",\"Id\":\"" ID "\"},"
                         "{\"Name\":\"mine\",\"Id\":\"" ID "\",\"Created\":\"2026-11-21T12:00:00Z\",\"EnableIPv6\":true,\"Labels\":{" LABELS "}},"
                         "{\"Name\":\"bad-id\",\"Id\":\"zz\",\"Labels\":{" LABELS "}},"
                         "{\"Name\":\"other-cluster\",\"Id\":\"" ID "\",\"Labels\":{\"orca.cluster\":\"c2\",\"orca.node\":\"n1\"}},"
                         "{\"Name\":\"other-node\",\"Id\":\"" ID "\",\"Labels\":{\"orca.cluster\":\"c1\",\"orca.node\":\"n2\"}}]");
  assert_int_equal(docker_parse_networks(json, &self, &list, &count, &err), 0);
  assert_int_equal(count, 2);
  assert_string_equal(list[0].name, "mine");
  assert_string_equal(list[0].project, "shop");
  assert_string_equal(list[0].id, ID);
  assert_int_equal(list[0].created_ns, INT64_C(1795262400) * NS_PER_SEC);
  assert_true(list[0].ours && list[0].v6);
  assert_string_equal(list[1].name, "other-node");
  assert_false(list[1].ours || list[1].v6);
  free(list);
  json_decref(json);

  json = json_of("{\"message\":\"no\"}");
  assert_int_equal(docker_parse_networks(json, &self, &list, &count, &err), -1);
  json_decref(json);
}

static void test_error_codes(void **state) {
  (void)state;
  assert_int_equal(docker_error_code(400, ERR_NONE), ERR_INVALID);
  assert_int_equal(docker_error_code(401, ERR_NONE), ERR_UNAUTHENTICATED);
  assert_int_equal(docker_error_code(403, ERR_NONE), ERR_DENIED);
  assert_int_equal(docker_error_code(404, ERR_NONE), ERR_NOT_FOUND);
  assert_int_equal(docker_error_code(409, ERR_NONE), ERR_CONFLICT);
  assert_int_equal(docker_error_code(503, ERR_NONE), ERR_UNAVAILABLE);
  assert_int_equal(docker_error_code(500, ERR_CONFLICT), ERR_CONFLICT);
  assert_int_equal(docker_error_code(500, ERR_INVALID), ERR_INVALID);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(test_time),
      cmocka_unit_test(test_inspect),
      cmocka_unit_test(test_hostile_inspect),
      cmocka_unit_test(test_list),
      cmocka_unit_test(test_events),
      cmocka_unit_test(test_image),
      cmocka_unit_test(test_image_names),
      cmocka_unit_test(test_pull_progress),
      cmocka_unit_test(test_cause_of_an_error_comes_first),
      cmocka_unit_test(test_streams),
      cmocka_unit_test(test_closing_the_client_ends_its_calls),
      cmocka_unit_test(test_events_after_the_clock_was_set_back),
      cmocka_unit_test(test_outdated_actions_are_dropped),
      cmocka_unit_test(test_network_modes),
      cmocka_unit_test(test_only_orcas_and_anonymous_volumes_count),
      cmocka_unit_test(test_writable_bind_mounts),
      cmocka_unit_test(test_exposed_ports),
      cmocka_unit_test(test_network_list),
      cmocka_unit_test(test_error_codes),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
