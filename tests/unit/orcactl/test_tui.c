/* `orcactl tui` without a terminal: keys and responses in, requests and the text of the screen out. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "orcactl/terminal/text.h"
#include "orcactl/tui/tui.h"

#define STATUS                                                                                                                                       \
  "{'well': false, 'summary': 'Not healthy: shop/api has failed', 'jobs': [], 'services': ["                                                         \
  "{'project': 'shop', 'name': 'web', 'status': 'running', 'replicas': 2, 'ready_replicas': 2, 'image': 'web:1', 'revision': 3, 'memory': 1024},"    \
  "{'project': 'shop', 'name': 'api', 'status': 'failed', 'replicas': 1, 'ready_replicas': 0, 'image': 'api:1', 'revision': 1, 'memory': 0,"         \
  " 'last_error': 'no such image \\u001b[31m'}]}"

struct screen {
  struct tui tui;
  struct tui_actions actions; /* of the last step */
  struct grid grid;
  char text[200 * 100 * 4];
  int64_t now;
};

/* JSON with ' in place of ". */
static json_t *json_of(const char *text) {
  char *copy = strdup(text);
  assert_non_null(copy);
  for (char *c = copy; *c; c++)
    *c = *c == '\'' ? '"' : *c;
  json_t *json = json_loads(copy, 0, NULL);
  free(copy);
  assert_non_null(json);
  return json;
}

static void end(struct screen *s) {
  tui_actions_free(&s->actions);
  tui_free(&s->tui);
  grid_free(&s->grid);
}

static void step(struct screen *s, const struct tui_event *event) {
  tui_actions_free(&s->actions);
  tui_step(&s->tui, event, s->now, &s->actions);
}

static void press(struct screen *s, int key) {
  step(s, &(struct tui_event){.type = TUI_KEY, .key = key});
}

static void type(struct screen *s, const char *text) {
  for (; *text; text++)
    press(s, *text);
}

/* The request of this type in the last step; NULL: none. */
static const struct tui_action *action(const struct screen *s, enum tui_action_type type) {
  for (size_t i = 0; i < s->actions.count; i++)
    if (s->actions.list[i].type == type)
      return &s->actions.list[i];
  return NULL;
}

static void reply(struct screen *s, unsigned request, const char *text) {
  json_t *json = json_of(text);
  step(s, &(struct tui_event){.type = TUI_REPLY, .request = request, .json = json});
  json_decref(json);
}

/* Shows the first view. The stream of events and the usage are requested. */
static void start(struct screen *s, unsigned rows, unsigned columns) {
  json_t *status = json_of(STATUS);
  *s = (struct screen){.now = 1000};
  tui_init(&s->tui, "test", status, rows, columns, s->now);
  json_decref(status);
  step(s, &(struct tui_event){.type = TUI_TIME});
  assert_string_equal(action(s, TUI_FOLLOW)->path, "/api/v1/events?follow=true");
  assert_string_equal(action(s, TUI_CALL)->path, "/api/v1/top");
  reply(s, action(s, TUI_CALL)->request, "{'services': [], 'nodes': []}");
}

static const char *drawn(struct screen *s) {
  size_t used = 0;
  tui_draw(&s->tui, &s->grid);
  for (unsigned row = 0; row < s->grid.rows; row++) {
    for (unsigned c = 0; c < s->grid.columns; c++) {
      const char *cell = s->grid.cells[(size_t)row * s->grid.columns + c].text;
      assert_null(strpbrk(cell, "\033\n\r\t"));
      used += (size_t)snprintf(s->text + used, sizeof s->text - used, "%s", cell);
    }
    used += (size_t)snprintf(s->text + used, sizeof s->text - used, "\n");
  }
  return s->text;
}

static void sees(struct screen *s, const char *text) {
  if (!strstr(drawn(s), text))
    fail_msg("\"%s\" is not on the screen:\n%s", text, s->text);
}

static void sees_not(struct screen *s, const char *text) {
  if (strstr(drawn(s), text))
    fail_msg("\"%s\" is on the screen:\n%s", text, s->text);
}

static void test_problems_come_first(void **state) {
  (void)state;
  struct screen s;
  start(&s, 24, 80);
  sees(&s, "Not healthy: shop/api has failed");
  const char *api = strstr(s.text, "shop/api  failed"), *web = strstr(s.text, "shop/web  running");
  assert_true(api && web && api < web);
  sees(&s, "no such image    "); /* without its escape sequence */
  end(&s);
}

static void test_rows_open_and_close(void **state) {
  (void)state;
  struct screen s;
  start(&s, 24, 80);
  press(&s, 'j');
  press(&s, TUI_KEY_ENTER);
  const struct tui_action *call = action(&s, TUI_CALL);
  assert_non_null(call);
  assert_string_equal(call->path, "/api/v1/services/web?project=shop");
  sees(&s, "service shop/web");
  reply(&s, call->request, "{'instances': [{'id': 'shop/web.1', 'state': 'running', 'ready': true, 'restarts': 7, 'node': 'n1'}]}");
  sees(&s, "shop/web.1  running  yes           7  n1");
  press(&s, TUI_KEY_ENTER);
  assert_string_equal(action(&s, TUI_FOLLOW)->path, "/api/v1/services/web/logs?project=shop&events=true&follow=true&tail=500&instance=1");
  unsigned log = action(&s, TUI_FOLLOW)->request;
  press(&s, TUI_KEY_ESCAPE);
  assert_int_equal(action(&s, TUI_UNFOLLOW)->request, log);
  press(&s, TUI_KEY_ESCAPE);
  sees(&s, "shop/api  failed");
  assert_int_equal(s.tui.places[0].row, 1); /* web is still selected */
  end(&s);
}

static void test_log_lines_are_clean_and_searched(void **state) {
  (void)state;
  struct screen s;
  start(&s, 10, 60);
  press(&s, 'l');
  const unsigned log = action(&s, TUI_FOLLOW)->request;
  for (int i = 0; i < 10500; i++) {
    json_t *line = json_pack("{s:s, s:o}", "instance", "shop/api.1", "text", json_sprintf("line %d\033[2J\a", i));
    step(&s, &(struct tui_event){.type = TUI_DATA, .request = log, .name = "log", .json = line});
    json_decref(line);
  }
  sees(&s, "api.1 | line 10499 ");
  sees_not(&s, "line 10490 ");
  assert_in_range(s.tui.text.count, 9000, 10000);
  type(&s, "/line 1042");
  sees(&s, "api.1 | line 10429 ");
  sees_not(&s, "line 10499 ");
  press(&s, TUI_KEY_ESCAPE);
  sees(&s, "line 10499 ");
  end(&s);
}

static void test_changes_ask_first(void **state) {
  (void)state;
  struct screen s;
  start(&s, 24, 80);
  press(&s, 'r');
  sees(&s, "Replace all instances of shop/api with a rolling update? [y/N]");
  assert_null(action(&s, TUI_CALL));
  press(&s, 'n');
  assert_null(action(&s, TUI_CALL));
  press(&s, 'r');
  press(&s, 'y');
  assert_string_equal(action(&s, TUI_CALL)->method, "POST");
  assert_string_equal(action(&s, TUI_CALL)->path, "/api/v1/services/api/restart?project=shop");
  struct err denied = {.code = ERR_DENIED, .msg = "the token is a viewer's"};
  step(&s, &(struct tui_event){.type = TUI_REPLY, .request = action(&s, TUI_CALL)->request, .err = &denied});
  sees(&s, "shop/api: the token is a viewer's");
  type(&s, "c12x");
  press(&s, TUI_KEY_ENTER);
  sees(&s, "12x: expected a replica count");
  assert_null(action(&s, TUI_CALL));
  type(&s, "c12");
  press(&s, TUI_KEY_ENTER);
  assert_int_equal(json_integer_value(json_object_get(action(&s, TUI_CALL)->body, "replicas")), 12);
  end(&s);
}

static void test_a_long_error_keeps_its_remedy(void **state) {
  (void)state;
  struct screen s;
  struct err failure;
  err_set(&failure, ERR_CONFLICT, "CAUSE %0480d REMEDY", 0);
  start(&s, 24, 80);

  type(&s, "ry");
  step(&s, &(struct tui_event){.type = TUI_REPLY, .request = action(&s, TUI_CALL)->request, .err = &failure});
  sees(&s, "CAUSE");
  sees(&s, "REMEDY");
  end(&s);
}

static void test_a_refused_list_ends_nothing(void **state) {
  (void)state;
  struct screen s;
  struct err denied = {.code = ERR_DENIED, .msg = "the token may not see nodes"};
  start(&s, 24, 80);
  type(&s, ":nod");
  press(&s, TUI_KEY_ENTER);
  step(&s, &(struct tui_event){.type = TUI_REPLY, .request = action(&s, TUI_CALL)->request, .err = &denied});
  sees(&s, "the token may not see nodes");
  press(&s, TUI_KEY_ESCAPE);
  sees(&s, "shop/web  running");
  end(&s);
}

static void test_events_refresh_at_most_once_a_second(void **state) {
  (void)state;
  struct screen s;
  int calls = 0;
  start(&s, 24, 80);
  unsigned events = s.tui.events;
  json_t *event = json_of("{'kind': 'instance.ready'}");
  for (int i = 0; i < 100; i++, s.now += 30) {
    step(&s, &(struct tui_event){.type = TUI_DATA, .request = events, .name = "event", .json = event});
    const struct tui_action *call = action(&s, TUI_CALL);
    if (call) {
      calls++;
      reply(&s, call->request, STATUS);
    }
  }
  json_decref(event);
  assert_in_range(calls, 2, 3); /* in 3 s */
  assert_true(tui_wakes_at(&s.tui) > s.now);
  end(&s);
}

static void test_a_silent_cluster_is_reported(void **state) {
  (void)state;
  struct screen s;
  start(&s, 24, 80);
  s.now += 5000;
  step(&s, &(struct tui_event){.type = TUI_TIME});
  sees_not(&s, "no response");
  for (int i = 0; i < 7; i++) {
    assert_in_range(tui_wakes_at(&s.tui), s.now + 1, s.now + 1000);
    s.now += 1000;
    step(&s, &(struct tui_event){.type = TUI_TIME});
    assert_int_equal(s.actions.count, 0);
  }
  sees(&s, "no response for 7 s");
  reply(&s, s.tui.status.request, STATUS);
  sees_not(&s, "no response");
  end(&s);
}

static void test_every_size_is_drawn(void **state) {
  (void)state;
  struct screen s;
  start(&s, 24, 80);
  static const char *const views[] = {"services",     "instances", "nodes",        "jobs",     "events",  "alerts",
                                      "certificates", "backups",   "node-backups", "webhooks", "secrets", "masters"};
  for (size_t v = 0; v < sizeof views / sizeof *views; v++) {
    type(&s, ":");
    type(&s, views[v]);
    press(&s, TUI_KEY_ENTER);
    for (unsigned rows = 1; rows < 30; rows += 3)
      for (unsigned columns = 1; columns < 130; columns += 13) {
        step(&s, &(struct tui_event){.type = TUI_RESIZE, .rows = rows, .columns = columns});
        press(&s, '?');
        drawn(&s);
        press(&s, ' ');
        drawn(&s);
      }
  }
  step(&s, &(struct tui_event){.type = TUI_RESIZE, .rows = 24, .columns = 80});
  sees(&s, "masters");
  end(&s);
}

static void test_thousands_of_rows_scroll(void **state) {
  (void)state;
  struct screen s;
  start(&s, 24, 80);
  json_t *list = json_array(), *top = json_pack("{s:[{s:o}]}", "services", "instances", list);
  for (int i = 1; i <= 3000; i++)
    json_array_append_new(list, json_pack("{s:o, s:s, s:s}", "id", json_sprintf("shop/web.%d", i), "state", "running", "node", "n1"));
  type(&s, ":inst");
  s.now += 5000;
  press(&s, TUI_KEY_ENTER);
  assert_string_equal(s.actions.list[s.actions.count - 1].path, "/api/v1/top");
  step(&s, &(struct tui_event){.type = TUI_REPLY, .request = s.actions.list[s.actions.count - 1].request, .json = top});
  json_decref(top);
  sees(&s, "shop/web.1 ");
  press(&s, TUI_KEY_END);
  sees(&s, "shop/web.3000 ");
  press(&s, TUI_KEY_PAGE_UP);
  sees_not(&s, "shop/web.3000 ");
  type(&s, "/web.299");
  sees(&s, "shop/web.2999 ");
  sees(&s, "shop/web.299 ");
  end(&s);
}

static void test_graphs(void **state) {
  (void)state;
  struct screen s;
  start(&s, 24, 100);
  for (int i = 1; i < 10; i++) {
    json_t *top = json_pack("{s:[{s:s, s:f, s:f, s:f, s:f, s:f}]}", "services", "service", "shop/web", "cpu", 0.5, "cpu_limit", 1.0, "memory", 8.0,
                            "requests_rate", (double)i, "errors_rate", 0.0);
    s.now += 5000;
    step(&s, &(struct tui_event){.type = TUI_TIME});
    step(&s, &(struct tui_event){.type = TUI_REPLY, .request = s.actions.list[s.actions.count - 1].request, .json = top});
    json_decref(top);
  }
  sees(&s, "CPU      REQ/S    ERR/S    MEMORY");
  sees(&s, " ▅▅▅▅▅▅▅▅ ▃▃▄▅▆▆▇█ ▁▁▁▁▁▁▁▁ ████████\n");
  end(&s);
}

static void test_verbs_run_in_this_context(void **state) {
  (void)state;
  struct screen s;
  start(&s, 24, 80);
  press(&s, 's');
  char *words = json_dumps(action(&s, TUI_PROGRAM)->body, JSON_COMPACT);
  assert_string_equal(words, "[\"--context\",\"test\",\"exec\",\"-it\",\"shop/api\",\"--\",\"sh\"]");
  free(words);
  type(&s, "!cert  list");
  press(&s, TUI_KEY_ENTER);
  words = json_dumps(action(&s, TUI_PROGRAM)->body, JSON_COMPACT);
  assert_string_equal(words, "[\"--context\",\"test\",\"cert\",\"list\"]");
  assert_true(action(&s, TUI_PROGRAM)->pauses);
  free(words);

  s.tui.uses_environment = true;
  type(&s, "!nodes");
  press(&s, TUI_KEY_ENTER);
  words = json_dumps(action(&s, TUI_PROGRAM)->body, JSON_COMPACT);
  assert_string_equal(words, "[\"nodes\"]");
  free(words);
  end(&s);
}

static void test_cells(void **state) {
  (void)state;
  struct grid g = {0};
  grid_resize(&g, 1, 6);
  assert_int_equal(grid_put(&g, 0, 0, (struct grid_style){0}, "a\xcc\x81\033[31m\xe6\x97\xa5\033[0mbcd"), 6);
  assert_string_equal(g.cells[0].text, "a\xcc\x81"); /* with its accent */
  assert_string_equal(g.cells[1].text, "\xe6\x97\xa5");
  assert_string_equal(g.cells[2].text, "");
  assert_int_equal(g.cells[1].style.color, TABLE_RED);
  assert_int_equal(g.cells[3].style.color, TABLE_PLAIN);
  assert_string_equal(g.cells[5].text, "d");
  g.ascii = true;
  assert_int_equal(grid_put(&g, 0, 0, (struct grid_style){0}, "\xe6\x97\xa5x"), 3);
  assert_string_equal(g.cells[0].text, "?");
  assert_string_equal(g.cells[2].text, "x");
  assert_int_equal(grid_put(&g, 0, 5, (struct grid_style){0}, "\xe6\x97\xa5"), 5); /* half of it would not fit */
  assert_int_equal(grid_put(&g, 1, 0, (struct grid_style){0}, "below"), 0);
  grid_free(&g);
}

static void open_view(struct screen *s, const char *name, const char *list) {
  type(s, ":");
  type(s, name);
  press(s, TUI_KEY_ENTER);
  reply(s, s->tui.list.request, list);
}

/* Returns the request's number. */
static unsigned has_sent(const struct screen *s, const char *method, const char *path, const char *body) {
  const struct tui_action *call = action(s, TUI_CALL);
  json_t *wanted = json_of(body);
  assert_non_null(call);
  assert_string_equal(call->method, method);
  assert_string_equal(call->path, path);
  if (!json_equal(call->body, wanted))
    fail_msg("the body is %s", json_dumps(call->body, 0));
  json_decref(wanted);
  return call->request;
}

static void refuse(struct screen *s, unsigned request, const char *why) {
  struct err err;
  err_set(&err, ERR_CONFLICT, "%s", why);
  step(s, &(struct tui_event){.type = TUI_REPLY, .request = request, .err = &err});
}

static void test_a_webhook_is_added(void **state) {
  (void)state;
  struct screen s;
  start(&s, 24, 80);
  open_view(&s, "webhooks", "{'webhooks': []}");
  type(&s, "e");
  sees_not(&s, "Edit webhook");
  type(&s, "ashop/apu");
  press(&s, TUI_KEY_ENTER);
  assert_null(action(&s, TUI_CALL));
  sees(&s, "Repository is required");
  type(&s, "acme/q\tmain");
  press(&s, TUI_KEY_ENTER);
  unsigned request = has_sent(&s, "POST", "/api/v1/webhooks", "{'repo': 'acme/q', 'service_name': 'shop/apu', 'branch': 'main', 'new_secret': true}");
  press(&s, TUI_KEY_ENTER);
  assert_null(action(&s, TUI_CALL));
  refuse(&s, request, "service not found: shop/apu");
  sees(&s, "service not found: shop/apu");
  press(&s, TUI_KEY_UP);
  press(&s, TUI_KEY_UP);
  press(&s, TUI_KEY_BACKSPACE);
  type(&s, "i");
  press(&s, TUI_KEY_ENTER);
  request = has_sent(&s, "POST", "/api/v1/webhooks", "{'repo': 'acme/q', 'service_name': 'shop/api', 'branch': 'main', 'new_secret': true}");
  reply(&s, request, "{'webhook': {'id': 'k3', 'repo': 'acme/q'}, 'url': 'https://orca.example.com/api/v1/webhooks/', 'secret': 'made-up'}");
  sees(&s, "https://orca.example.com/api/v1/webhooks/github");
  sees(&s, "Secret:  made-up");
  press(&s, TUI_KEY_ESCAPE);
  sees_not(&s, "made-up");
  end(&s);
}

static void test_a_webhook_is_edited_and_deleted(void **state) {
  (void)state;
  struct screen s;
  start(&s, 24, 80);
  open_view(&s, "webhooks", "{'webhooks': [{'id': 'k3', 'repo': 'acme/shop', 'service': 'previews of shop', 'previews': 'shop', 'branch': 'main'}]}");
  type(&s, "e\t\t\025");
  press(&s, TUI_KEY_ENTER);
  reply(&s, has_sent(&s, "PUT", "/api/v1/webhooks/k3", "{'repo': 'acme/shop', 'previews': 'shop', 'branch': ''}"), "{'webhook': {'id': 'k3'}}");
  sees(&s, "webhook k3 saved");

  type(&s, "e");
  press(&s, TUI_KEY_UP);
  type(&s, " \t\t\t");
  press(&s, TUI_KEY_LEFT);
  type(&s, "\tnot-to-be-seen");
  sees(&s, "**************");
  sees_not(&s, "not-to");
  for (unsigned size = 1; size < 40; size += 3) {
    step(&s, &(struct tui_event){.type = TUI_RESIZE, .rows = size, .columns = 2 * size});
    drawn(&s);
  }
  press(&s, TUI_KEY_ENTER);
  refuse(&s, has_sent(&s, "PUT", "/api/v1/webhooks/k3", "{'repo': 'acme/shop', 'infra': true, 'branch': 'main', 'secret': 'not-to-be-seen'}"), "no");
  press(&s, TUI_KEY_ESCAPE);
  type(&s, "D");
  sees(&s, "Delete webhook k3 (acme/shop, previews of shop)");
  type(&s, "y");
  assert_string_equal(action(&s, TUI_CALL)->method, "DELETE");
  end(&s);
}

#define VOLUMES                                                                                                                                      \
  "{'volumes': [{'project': 'shop', 'name': 'files', 'node': 'n1', 'services': ['web'], 'last_backup': {'time': '2020-01-02T03:04:05Z'}},"           \
  "{'project': 'shop', 'name': 'data', 'node': 'n2', 'services': ['db'], 'jobs': ['report'], 'last_backup': null},"                                  \
  "{'project': 'shop', 'name': 'dump', 'node': 'n2', 'services': ['db'], 'last_backup': {'time': '2020-01-02T03:04:05Z'}},"                          \
  "{'project': 'blog', 'name': 'out', 'node': 'n2', 'services': [], 'jobs': ['export'], 'last_backup': null},"                                       \
  "{'project': 'shop', 'name': 'files', 'node': 'n2', 'services': ['web'], 'old': true}]}"

static void test_a_node_is_backed_up(void **state) {
  (void)state;
  struct screen s;
  start(&s, 24, 100);
  open_view(&s, "node-backups", VOLUMES);
  sees(&s, "shop/db,blog/export");
  assert_true(strstr(s.text, "\nn2 ") < strstr(s.text, "\nn1 ")); /* it lacks backups */
  type(&s, "B");
  sees(&s, "volumes on n2 now?");
  type(&s, "y");
  refuse(&s, has_sent(&s, "POST", "/api/v1/backups?project=shop", "{'service': 'db'}"), "one is under way");
  reply(&s, has_sent(&s, "POST", "/api/v1/backups?project=blog", "{'service': 'export'}"), "{}");
  assert_null(action(&s, TUI_CALL));
  sees(&s, "1 of 2 backups were refused: shop/db: one is under way");

  press(&s, TUI_KEY_ENTER);
  reply(&s, s.tui.list.request, VOLUMES);
  sees(&s, "some volumes have none");
  sees_not(&s, "shop/files");
  type(&s, "B");
  reply(&s, has_sent(&s, "POST", "/api/v1/backups?project=shop", "{'service': 'db'}"), "{}");
  sees(&s, "shop/db: 1 backup requested");
  end(&s);
}

static void test_a_restore_names_what_it_replaces(void **state) {
  (void)state;
  struct screen s;
  start(&s, 24, 60);
  open_view(&s, "node-backups", VOLUMES);
  type(&s, "h");
  reply(&s, s.tui.list.request,
        "{'backups': [{'id': 'shop.db.1', 'project': 'shop', 'service': 'db', 'node': 'n2', 'volumes': ['data', 'dump'],"
        " 'requested': '2020-01-01T00:00:00Z', 'ended': '2020-01-01T00:00:09Z'},"
        "{'id': 'shop.pg.1', 'project': 'shop', 'service': 'pg', 'node': 'n2', 'by_command': true, 'requested': '2020-01-02T00:00:00Z'},"
        "{'id': 'shop.web.1', 'project': 'shop', 'service': 'web', 'node': 'n1'}]}");
  sees_not(&s, "shop.web.1");
  type(&s, "R");
  sees(&s, "shop/pg manages its own backups");
  type(&s, "jR");
  sees(&s, "shop/db (shop/data, shop/dump)");
  sees(&s, "[y/N]");
  type(&s, "n");
  assert_null(action(&s, TUI_PROGRAM));
  type(&s, "Ry");
  json_t *words = json_of("['--context', 'test', 'backup', 'restore', 'shop.db.1', '--yes']");
  assert_true(json_equal(action(&s, TUI_PROGRAM)->body, words));
  json_decref(words);
  end(&s);
}

int main(void) {
  setenv("LC_ALL", "C.UTF-8", 1);
  text_init();
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(test_problems_come_first),
      cmocka_unit_test(test_rows_open_and_close),
      cmocka_unit_test(test_log_lines_are_clean_and_searched),
      cmocka_unit_test(test_changes_ask_first),
      cmocka_unit_test(test_a_refused_list_ends_nothing),
      cmocka_unit_test(test_a_long_error_keeps_its_remedy),
      cmocka_unit_test(test_events_refresh_at_most_once_a_second),
      cmocka_unit_test(test_a_silent_cluster_is_reported),
      cmocka_unit_test(test_every_size_is_drawn),
      cmocka_unit_test(test_thousands_of_rows_scroll),
      cmocka_unit_test(test_graphs),
      cmocka_unit_test(test_verbs_run_in_this_context),
      cmocka_unit_test(test_cells),
      cmocka_unit_test(test_a_webhook_is_added),
      cmocka_unit_test(test_a_webhook_is_edited_and_deleted),
      cmocka_unit_test(test_a_node_is_backed_up),
      cmocka_unit_test(test_a_restore_names_what_it_replaces),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
