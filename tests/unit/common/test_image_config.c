/* The configuration of an image, as a stranger may write it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>
#include <string.h>

#include "common/image_config.h"

#define LAYER "\"sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef\""
#define LINUX "\"os\":\"linux\",\"architecture\":\"arm64\","
#define ROOTFS "\"rootfs\":{\"diff_ids\":[" LAYER "]}"

static void layers_and_architecture_are_read(void **state) {
  (void)state;
  const char *text = "{" LINUX "\"comment\":\"\\u0000\",\"rootfs\":{\"type\":\"layers\",\"diff_ids\":[" LAYER "," LAYER "]}}";
  struct image_config config;
  assert_int_equal(image_config_parse(text, strlen(text), &config, NULL), 0);
  assert_string_equal(config.architecture, "arm64");
  assert_int_equal(config.layer_count, 2);
}

static void what_docker_could_read_otherwise_is_refused(void **state) {
  (void)state;
  static const char *const texts[] = {
      "[]",
      "{" LINUX "\"rootfs\":{\"diff_ids\":[]}}",
      "{" LINUX "\"rootfs\":{\"diff_ids\":[\"../other/layer\"]}}",
      "{" LINUX ROOTFS "," ROOTFS "}",
      "{" LINUX ROOTFS ",\"RootFS\":{}}",
      "{" LINUX ROOTFS ",\"rootf\\u017f\":{}}",
      "{" LINUX "\"rootfs\":{\"diff_ids\":[" LAYER "],\"DIFF_IDS\":[]}}",
      "{\"os\":\"windows\",\"architecture\":\"amd64\"," ROOTFS "}",
      "{\"os\":\"linux\"," ROOTFS "}",
  };
  struct image_config config;
  for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
    if (image_config_parse(texts[i], strlen(texts[i]), &config, NULL) == 0)
      fail_msg("%s", texts[i]);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(layers_and_architecture_are_read),
                                     cmocka_unit_test(what_docker_could_read_otherwise_is_refused)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
