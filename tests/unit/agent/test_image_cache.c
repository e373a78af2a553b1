/* The image cache returns exactly the archives that it was given, and evicts only what no image needs. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <cmocka.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "orca-agent/docker/image_ids.h"
#include "orca-agent/images/image_cache.h"
#include "tests/lib/folder.h"

#define ARCHIVE_MAX ((size_t)4 << 20)

static const char zeros[1024];

static void add_entry(struct buf *tar, const char *name, const void *data, size_t len) {
  char header[512] = "";
  snprintf(header, 100, "%s", name);
  snprintf(header + 124, 12, "%011o", (unsigned)len & 0xffffffu);
  header[156] = '0';
  memcpy(header + 257, "ustar\00000", 9);

  buf_add(tar, header, sizeof header);
  buf_add(tar, data, len);
  buf_add(tar, zeros, -len % 512);
}

/* Archives of one seed share their layers. */
static struct buf make_archive(unsigned seed, const char *config, char id[IMAGE_ID_SIZE]) {
  static const size_t sizes[] = {0, 1, 512, 65024, 65025, 65536, 200001};
  struct buf tar = BUF_INIT(ARCHIVE_MAX);
  image_id_of(config, strlen(config), id);

  for (int i = rand_r(&seed) % 6; i > 0; i--) {
    size_t size = sizes[(size_t)rand_r(&seed) % (sizeof sizes / sizeof *sizes)];
    AUTO_FREE char *layer = memset(xmalloc(size), rand_r(&seed) % 3, size);
    AUTO_FREE char *name = xasprintf("%064d/layer.tar", i);
    add_entry(&tar, name, layer, size);
  }

  AUTO_FREE char *name = xasprintf("%s.json", id + 7);
  AUTO_FREE char *manifest = xasprintf("[{\"Config\":\"%s\"}]", name);
  add_entry(&tar, name, config, strlen(config));
  add_entry(&tar, "manifest.json", manifest, strlen(manifest));
  buf_add(&tar, zeros, sizeof zeros);
  return tar;
}

static bool store(const char *directory, const char *id, const struct buf *tar, unsigned seed) {
  struct image_cache_writer *writer = image_cache_writer_new(directory, id);
  struct err err;
  for (size_t at = 0, len; at < tar->len; at += len) {
    len = 1 + (size_t)rand_r(&seed) % (tar->len - at);
    assert_int_equal(image_cache_write(writer, tar->data + at, len, &err), 0);
  }

  bool whole = image_cache_write_end(writer, &err) == 0;
  assert_false(image_cache_has(directory, id));
  if (whole)
    assert_int_equal(image_cache_commit(writer, &err), 0);
  image_cache_writer_free(writer);
  return whole;
}

static void expect_archive(const char *directory, const char *id, const struct buf *expected) {
  struct err err;
  struct image_cache_reader *reader = image_cache_reader_new(directory, id, &err);
  assert_non_null(reader);

  AUTO_BUF struct buf tar = BUF_INIT(ARCHIVE_MAX);
  uint8_t chunk[5000];
  for (size_t len = 1; len; buf_add(&tar, chunk, len))
    assert_int_equal(image_cache_read(reader, chunk, sizeof chunk, &len, &err), 0);
  image_cache_reader_free(reader);

  assert_int_equal(tar.len, expected->len);
  assert_memory_equal(tar.data, expected->data, tar.len);
}

static void evict_all_but(const char *directory, char *id) {
  char **paths;
  size_t count;
  struct err err;
  assert_int_equal(image_cache_unused(directory, &id, 1, 100, &paths, &count, &err), 0);

  for (size_t i = 0; i < count; i++)
    assert_int_equal(unlink(paths[i]), 0);
  free_strings(paths, count);
}

static void test_archives_round_trip_and_survive_the_eviction_of_others(void **state) {
  (void)state;
  for (unsigned seed = 1; seed <= 100; seed++) {
    char directory[FOLDER_MAX], old_id[IMAGE_ID_SIZE], new_id[IMAGE_ID_SIZE];
    AUTO_BUF struct buf old = make_archive(seed, "old", old_id);
    AUTO_BUF struct buf new = make_archive(seed, "new", new_id);
    folder_make(directory);

    assert_true(store(directory, old_id, &old, seed));
    assert_true(store(directory, new_id, &new, seed + 1));
    expect_archive(directory, old_id, &old);

    evict_all_but(directory, new_id);
    assert_false(image_cache_has(directory, old_id));
    expect_archive(directory, new_id, &new);

    evict_all_but(directory, old_id);
    assert_int_equal(rmdir(directory), 0);
  }
}

static void test_wrong_truncated_and_damaged_images_are_not_cached(void **state) {
  (void)state;
  char directory[FOLDER_MAX], id[IMAGE_ID_SIZE], other[IMAGE_ID_SIZE];
  AUTO_BUF struct buf tar = make_archive(1, "config", id);
  image_id_of("other", 5, other);
  folder_make(directory);

  assert_false(store(directory, other, &tar, 1));
  tar.len -= sizeof zeros;
  assert_false(store(directory, id, &tar, 1));

  AUTO_FREE char *list = xasprintf("%s.parts", id + 7);
  AUTO_FREE char *missing_part = xasprintf("%064d\n", 0);
  const char *const damaged[] = {"", ".\n", missing_part};
  for (size_t i = 0; i < sizeof damaged / sizeof *damaged; i++) {
    folder_put_text(directory, list, damaged[i]);
    assert_false(image_cache_has(directory, id));
    evict_all_but(directory, id);
  }
  assert_int_equal(rmdir(directory), 0);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(test_archives_round_trip_and_survive_the_eviction_of_others),
      cmocka_unit_test(test_wrong_truncated_and_damaged_images_are_not_cached),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
