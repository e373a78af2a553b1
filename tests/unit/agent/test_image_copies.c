/* The record of the ids that fetched images have on this node. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/file.h"
#include "orca-agent/docker/image_copies.h"

#define ID(last) "sha256:000000000000000000000000000000000000000000000000000000000000000" last

static void a_copy_is_found_and_named_until_its_image_is_gone(void **state) {
  char dir[] = "/tmp/orca-test-copies-XXXXXX", path[200], out[IMAGE_ID_SIZE];
  struct err err;
  (void)state;
  assert_non_null(mkdtemp(dir));
  assert_string_equal(image_copies_find(dir, ID("1"), out), ID("1"));
  assert_int_equal(image_copies_add(dir, ID("1"), ID("f"), &err), 0);
  assert_int_equal(image_copies_add(dir, ID("1"), ID("a"), &err), 0);
  assert_int_equal(image_copies_add(dir, ID("2"), ID("b"), &err), 0);
  assert_int_equal(image_copies_add(dir, ID("3"), ID("c"), &err), 0);
  assert_string_equal(image_copies_find(dir, "app@" ID("1"), out), ID("a"));
  assert_string_equal(image_copies_find(dir, "../images/" ID("1"), out), "../images/" ID("1"));
  for (int n = 1; n <= 2; n++) {
    snprintf(path, sizeof path, "%s/images/" ID("%d"), dir, n);
    assert_int_equal(utimensat(AT_FDCWD, path, (struct timespec[]){{.tv_sec = 1}, {.tv_sec = 1}}, AT_SYMLINK_NOFOLLOW), 0);
  }
  Node__FindNeeded *stored = pb_new(&node__find_needed__descriptor);
  stored->images = xcalloc(1, sizeof(Node__StoredImage *));
  stored->images[stored->n_images++] = pb_new(&node__stored_image__descriptor);
  stored->images[0]->id = xstrdup(ID("a"));
  image_copies_name(dir, stored);
  assert_int_equal(stored->images[0]->n_names, 1);
  assert_string_equal(stored->images[0]->names[0], ID("1"));
  assert_string_equal(image_copies_find(dir, ID("1"), out), ID("a"));
  assert_string_equal(image_copies_find(dir, ID("2"), out), ID("2"));
  assert_string_equal(image_copies_find(dir, ID("3"), out), ID("c")); /* it has only just come */
  pb_free(stored);
  assert_int_equal(file_remove_tree(dir), 0);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(a_copy_is_found_and_named_until_its_image_is_gone)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
