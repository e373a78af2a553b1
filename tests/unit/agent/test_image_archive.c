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

/* ---- ids in the two image stores ---- */

#define CONFIG "{\"rootfs\":{}}"
#define OTHER "sha256:" HEX

struct id {
  char text[IMAGE_ID_SIZE];
};

static struct id add_blob(struct buf *tar, const char *before, const char *refers_to, const char *after) {
  char content[600];
  struct id id;
  snprintf(content, sizeof content, "%s%s%s", before, refers_to, after);
  image_id_of(content, strlen(content), id.text);
  add(tar, "blobs/sha256/" HEX, '0', content); /* names prove nothing */
  return id;
}

static bool has(const struct buf *tar, const char *wanted, const char *loaded) {
  struct image_archive archive;
  struct err err;
  image_archive_init(&archive);
  assert_int_equal(image_archive_check(&archive, tar->data, tar->len, &err), 0);
  bool ret = image_archive_has(&archive, wanted, loaded);
  image_archive_fini(&archive);
  return ret;
}

static void an_image_is_recognised_by_the_id_of_the_other_store(void **state) {
  (void)state;
  struct buf tar = BUF_INIT(65536);
  struct id config = add_blob(&tar, CONFIG, "", "");
  struct id manifest = add_blob(&tar, "{\"schemaVersion\":2,\"layers\":[],\"config\":{\"size\":13,\"digest\":\"", config.text, "\"}}");
  struct id index = add_blob(&tar, "{\"manifests\":[{\"digest\":\"" OTHER "\"},{\"digest\":\"", manifest.text, "\"}]}");
  assert_true(has(&tar, config.text, config.text));
  assert_true(has(&tar, manifest.text, config.text));
  assert_true(has(&tar, index.text, config.text));
  assert_true(has(&tar, config.text, manifest.text));
  assert_false(has(&tar, config.text, index.text)); /* Docker may choose its other manifest */
  assert_false(has(&tar, config.text, OTHER));
  assert_false(has(&tar, manifest.text, OTHER));
  assert_false(has(&tar, OTHER, config.text));
  buf_free(&tar);
}

static void a_manifest_with_two_readings_proves_nothing(void **state) {
  static const char *const ends[] = {"\"},\"Config\":{\"digest\":\"" OTHER "\"}}", "\"},\"config\":{\"digest\":\"" OTHER "\"}}",
                                     "\",\"Digest\":\"" OTHER "\"}}", "\"},\"manifests\":[{\"digest\":\"" OTHER "\"}]}"};
  (void)state;
  for (size_t n = 0; n < sizeof ends / sizeof *ends; n++) {
    struct buf tar = BUF_INIT(65536);
    struct id config = add_blob(&tar, CONFIG, "", "");
    struct id manifest = add_blob(&tar, "{\"config\":{\"digest\":\"", config.text, ends[n]);
    assert_false(has(&tar, config.text, manifest.text));
    buf_free(&tar);
  }
}

/* An archive as Docker writes it up to version 24, with a further entry. */
static bool older_archive_has(const char *name, const char *text) {
  struct buf tar = BUF_INIT(65536);
  char id[IMAGE_ID_SIZE], file[100], manifest[200];
  image_id_of(CONFIG, strlen(CONFIG), id);
  snprintf(file, sizeof file, "%s.json", id + strlen("sha256:"));
  snprintf(manifest, sizeof manifest, "[{\"Config\":\"%s\"}]", file);
  add(&tar, file, '0', CONFIG);
  add(&tar, "manifest.json", '0', manifest);
  add(&tar, name ? name : file, '0', text);
  bool ret = has(&tar, id, OTHER);
  buf_free(&tar);
  return ret;
}

static void without_an_index_the_only_configuration_counts(void **state) {
  (void)state;
  assert_true(older_archive_has(HEX "/layer.tar", "layer"));
  assert_false(older_archive_has(NULL, "{}"));
  assert_false(older_archive_has(HEX ".json", "{}"));
  assert_false(older_archive_has("manifest.json", "[{\"Config\":\"blobs/sha256/" HEX "\"}]"));
  assert_false(older_archive_has("index.json", "{\"manifests\":[{\"digest\":\"" OTHER "\"}]}"));
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(one_image_without_names_passes),
      cmocka_unit_test(names_and_further_images_are_refused),
      cmocka_unit_test(what_docker_could_read_otherwise_is_refused),
      cmocka_unit_test(an_archive_needs_its_manifest_and_its_end),
      cmocka_unit_test(an_image_is_recognised_by_the_id_of_the_other_store),
      cmocka_unit_test(a_manifest_with_two_readings_proves_nothing),
      cmocka_unit_test(without_an_index_the_only_configuration_counts),
  };
  return cmocka_run_group_tests_name("image_archive", tests, NULL, NULL);
}
