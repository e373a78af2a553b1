/* An archive from another node brings one image and no names. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <cmocka.h>

#include "orca-agent/images/image_archive.h"

#define HEX "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
#define IMAGE(more) "{\"Config\":\"" HEX ".json\",\"Layers\":[\"" HEX "/layer.tar\"]" more "}"
#define ONE "[" IMAGE(",\"RepoTags\":null") "]"
#define PAX HEX "/PaxHeaders.0/layer.tar"

static const char zeros[1024];

static void add(struct buf *tar, const char *name, char type, const char *text) {
  char header[512] = "", end[512] = "";
  snprintf(header, 100, "%s", name);
  snprintf(header + 124, 12, "%011o", (unsigned)strlen(text) & 0xffffffu);
  header[156] = type;
  memcpy(header + 257, "ustar\00000", 9);
  buf_add(tar, header, sizeof header);
  buf_add_str(tar, text);
  if (strlen(text) % 512)
    buf_add(tar, end, 512 - strlen(text) % 512);
}

/* In pieces of every size, since the entries come as the network cuts them. */
static bool passes(struct buf *tar) {
  bool ret = false;
  for (size_t piece = 1; piece < 1400; piece += 171) {
    struct image_archive archive;
    struct err err;
    int rc = 0;
    image_archive_init(&archive);
    for (size_t at = 0; rc == 0 && at < tar->len; at += piece)
      rc = image_archive_check(&archive, tar->data + at, tar->len - at < piece ? tar->len - at : piece, &err);
    rc = rc < 0 ? rc : image_archive_check_end(&archive, &err);
    image_archive_fini(&archive);
    assert_true(piece == 1 || ret == (rc == 0));
    ret = rc == 0;
  }
  buf_free(tar);
  return ret;
}

static struct buf archive_with(const char *name, char type, const char *text) {
  struct buf tar = BUF_INIT(65536);
  add(&tar, name, type, text);
  add(&tar, HEX "/layer.tar", '0', "layer");
  add(&tar, "manifest.json", '0', ONE);
  buf_add(&tar, zeros, sizeof zeros);
  return tar;
}

static bool passes_with(const char *name, char type, const char *text) {
  struct buf tar = archive_with(name, type, text);
  return passes(&tar);
}

/* With other bytes in its first header. */
static bool passes_changed(char type, size_t at, const char *bytes) {
  struct buf tar = archive_with(HEX "/layer.tar", type, "");
  memcpy(tar.data + at, bytes, strlen(bytes));
  return passes(&tar);
}

static void one_image_without_names_passes(void **state) {
  (void)state;
  assert_true(passes_with(HEX "/", '5', ""));
  assert_true(passes_with("blobs/sha256/" HEX, '0', "layer"));
  assert_true(passes_with("index.json", '0', "{\"schemaVersion\":2,\"manifests\":[{\"digest\":\"sha256:a\"}]}"));
  assert_true(passes_with("repositories", '0', "{}"));
  assert_true(passes_with(PAX, 'x', "30 mtime=1350244992.023960108\n9 size=5\n"));
  assert_true(passes_changed('2', 157, "../" HEX "/layer.tar"));
}

static void names_and_further_images_are_refused(void **state) {
  (void)state;
  assert_false(passes_with("manifest.json", '0', "[" IMAGE(",\"RepoTags\":[\"postgres:17\"]") "]"));
  assert_false(passes_with("manifest.json", '0', "[" IMAGE("") "," IMAGE("") "]"));
  assert_false(passes_with("manifest.json", '0', "not JSON"));
  assert_false(passes_with("manifest.json", '0', ""));
  assert_false(passes_with("repositories", '0', "{\"postgres\":{\"17\":\"a\"}}"));
  assert_false(
      passes_with("index.json", '0', "{\"manifests\":[{\"annotations\":{\"io.containerd.image.name\":\"docker.io/library/postgres:17\"}}]}"));
  assert_false(passes_with(PAX, 'x', "22 path=manifest.json\n"));
  assert_false(passes_with("././@LongLink", 'L', "manifest.json"));
}

static void what_docker_could_read_otherwise_is_refused(void **state) {
  (void)state;
  assert_false(passes_with("unknown", '0', ""));
  assert_false(passes_with("a/../manifest.json", '0', ONE));
  assert_false(passes_with("manifest.json", '0', "[" IMAGE(",\"repotags\":[\"postgres:17\"]") "]"));
  assert_false(passes_with("manifest.json", '2', ""));
  assert_false(passes_with("index.json", '0', "{\"manifests\":[{\"Annotations\":{}}]}"));
  assert_false(passes_with(HEX "/", '5', "a folder has no content"));
  assert_false(passes_with(PAX, 'x', "12 size=600\n"));
  assert_false(passes_changed('2', 157, "../manifest.json"));
  assert_false(passes_changed('0', 124, " "));
  assert_false(passes_changed('0', 257, "other"));
  assert_false(passes_changed('0', 345, "prefix"));
}

static void an_archive_needs_its_manifest_and_its_end(void **state) {
  (void)state;
  struct buf tar = BUF_INIT(65536);
  add(&tar, HEX "/layer.tar", '0', "layer");
  buf_add(&tar, zeros, sizeof zeros);
  assert_false(passes(&tar));
  tar = archive_with(HEX "/", '5', "");
  tar.len -= sizeof zeros;
  assert_false(passes(&tar));
  tar = archive_with(HEX "/", '5', "");
  add(&tar, HEX "/", '5', "");
  assert_false(passes(&tar));
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(one_image_without_names_passes),
      cmocka_unit_test(names_and_further_images_are_refused),
      cmocka_unit_test(what_docker_could_read_otherwise_is_refused),
      cmocka_unit_test(an_archive_needs_its_manifest_and_its_end),
  };
  return cmocka_run_group_tests_name("image_archive", tests, NULL, NULL);
}
