/* What the agent makes of the items of a master that sends it an image. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "orca-agent/images/image_fetch.c"

static void on_fetched(void *arg, enum err_code code, const char *why) {
  err_set(arg, code, "%s", why);
}

static void an_item_of_another_kind_ends_the_fetch_with_its_reason(void **state) {
  struct err ended = {0};
  uint8_t body[64];
  Node__Done held = NODE__DONE__INIT;
  Node__Item item = {.base = PROTOBUF_C_MESSAGE_INIT(&node__item__descriptor), .body_case = NODE__ITEM__BODY_HELD, .held = &held};
  struct image_fetch *f = xmalloc(sizeof *f);
  struct err also_ended = {0};
  struct agent_context agent = {.loop = loop_new(NULL, &ended)};
  struct fetch_context fetches = {.agent = &agent, .image_fetches = f};
  (void)state;
  *f = (struct image_fetch){.ctx = &fetches, .id = "sha256:1", .lines = DOCKER_LINES_INIT, .stall = {.cb = on_stalled, .arg = f}};
  image_fetch(&fetches, NULL, "sha256:1", on_fetched, &ended);
  image_fetch(&fetches, NULL, "sha256:1", on_fetched, &also_ended);
  image_archive_init(&f->archive);
  on_item(f, body, node__item__pack(&item, body));
  assert_int_equal(ended.code, ERR_INVALID);
  assert_string_equal(ended.msg, "the master sent an unexpected message during the image transfer");
  assert_string_equal(also_ended.msg, ended.msg);
  assert_null(fetches.image_fetches);
  loop_free(agent.loop);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(an_item_of_another_kind_ends_the_fetch_with_its_reason)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
