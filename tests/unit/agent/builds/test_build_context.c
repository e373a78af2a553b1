/* From the archive of a build's context to the packets that BuildKit gets, and from its errors to their causes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "common/bus/pb.h"
#include "orca-agent/builds/build_output.h"
#include "orca-agent/builds/context_index.h"
#include "orca-agent/builds/file_sync.h"
#include "proto/buildkit.pb-c.h"

struct item {
  char type;
  const char *name, *text; /* text: the contents, or the target of a link */
};
#define ITEMS(...) ((const struct item[]){__VA_ARGS__, {0}})

static struct buf archive;

static void pack(const struct item *items) {
  static const char zeros[1024];
  buf_free(&archive);
  archive = BUF_INIT((size_t)1 << 20);
  for (const struct item *i = items; i->type; i++) {
    char header[512] = "";
    bool link = i->type == '1' || i->type == '2';
    size_t size = link ? 0 : strlen(i->text);
    unsigned sum = 0;
    snprintf(header, 100, "%s", i->name);
    snprintf(header + 100, 8, "0000750");
    snprintf(header + 124, 12, "%011o", (unsigned)size);
    memset(header + 148, ' ', 8);
    header[156] = i->type;
    snprintf(header + 157, 100, "%.99s", link ? i->text : "");
    for (size_t k = 0; k < sizeof header; k++)
      sum += (uint8_t)header[k];
    snprintf(header + 148, 8, "%06o", sum & 0777777);
    buf_add(&archive, header, sizeof header);
    buf_add(&archive, i->text, size);
    buf_add(&archive, zeros, (512 - size % 512) % 512);
  }
  buf_add(&archive, zeros, sizeof zeros);
}

/* listed: "PATH=CONTENTS" of files and "PATH" of the others. Every Dockerfile here says "FROM". */
static void expect(const char *dockerfile, const struct item *items, const char *listed) {
  struct context_index index;
  struct buf text = BUF_INIT(4096);
  struct err err;
  pack(items);
  assert_int_equal(context_index_read(&index, archive.data, archive.len, dockerfile, &err), 0);
  for (const struct context_file *f = index.files; f < index.files + index.count; f++) {
    buf_printf(&text, "%s%s%.*s ", f->path, f->size ? "=" : "", (int)f->size, f->size ? (const char *)f->data : "");
    assert_ptr_equal(context_index_find(&index, f->path), f);
  }
  assert_string_equal(buf_str(&text), listed);
  assert_int_equal(index.dockerfile.size, 4);
  assert_memory_equal(index.dockerfile.data, "FROM", 4);
  context_index_free(&index);
  buf_free(&text);
}

static void refused(const char *cause) {
  struct context_index index;
  struct err err;
  assert_int_equal(context_index_read(&index, archive.data, archive.len, "Dockerfile", &err), -1);
  assert_non_null(strstr(err.msg, cause));
}

static void files_are_listed_in_the_order_of_a_walk(void **state) {
  (void)state;
  expect("Dockerfile", ITEMS({'0', "a.txt", "1"}, {'0', "./a/z/b", "old"}, {'5', "./", ""}, {'0', "/Dockerfile", "FROM"}, {'0', "../a/z/b", "new"}),
         "Dockerfile=FROM a a/z a/z/b=new a.txt=1 ");
  expect("Dockerfile",
         ITEMS({'L', "@LongLink", "long/name"}, {'0', "long", "1"}, {'x', "pax", "10 path=p\n11 mtime=1\n"}, {'1', "q", "./long/name"},
               {'6', "fifo", ""}, {'0', "dockerfile", "FROM"}),
         "dockerfile=FROM long long/name=1 p=1 ");
}

static void the_dockerfile_is_read_even_when_it_is_ignored(void **state) {
  (void)state;
  expect("Dockerfile", ITEMS({'0', ".dockerignore", "*\n!a/b"}, {'0', "Dockerfile", "FROM"}, {'0', "a/b", "1"}, {'0', "a/c", "2"}), "a a/b=1 ");
  expect("d/Web", ITEMS({'0', ".dockerignore", "a"}, {'0', "d/Web.dockerignore", "d\n.*"}, {'0', "d/Web", "FROM"}, {'0', "a", "1"}), "a=1 ");
  expect("d/Web", ITEMS({'2', "d", "e/f"}, {'2', "e/f/Web", "../real"}, {'0', "e/real", "FROM"}), "d e e/f e/f/Web e/real=FROM ");
}

static void bad_archives_are_refused(void **state) {
  (void)state;
  pack(ITEMS({'2', "Dockerfile", "Dockerfile"}));
  refused("Dockerfile not found");
  pack(ITEMS({'2', "Dockerfile", "/etc/passwd"}));
  refused("Dockerfile not found");
  pack(ITEMS({'0', "Dockerfile", "FROM"}, {'1', "a", "missing"}));
  refused("tar or tar.gz archive");
  pack(ITEMS({'x', "pax", "99 path=p\n"}, {'0', "Dockerfile", "FROM"}));
  refused("tar or tar.gz archive");
  pack(ITEMS({'0', "Dockerfile", "FROM"}));
  archive.data[0] = 'd';
  refused("tar or tar.gz archive");
  pack(ITEMS({'0', "Dockerfile", "FROM"}));
  for (archive.len = 1535; archive.len; archive.len--)
    refused("tar or tar.gz archive");
}

/* ---- the transfer ---- */

static Buildkit__Packet *next(struct file_sync *sync, Buildkit__PacketType type) {
  struct buf packed = BUF_INIT((size_t)1 << 20);
  struct err err;
  assert_true(file_sync_next(sync, &packed));
  Buildkit__Packet *p = (Buildkit__Packet *)(void *)pb_unpack(&buildkit__packet__descriptor, (const uint8_t *)buf_str(&packed), packed.len, &err);
  buf_free(&packed);
  assert_non_null(p);
  assert_int_equal(p->type, type);
  return p;
}

static void requested_files_are_sent_in_pieces(void **state) {
  (void)state;
  static char large[40001];
  static const uint8_t folder[] = {8, 1, 24, 1}, file[] = {8, 1, 24, 2}, unknown[] = {8, 1, 24, 3}, fin[] = {8, 3};
  static const uint32_t modes[] = {0750, 1u << 31 | 0755, 0750};
  struct context_index index;
  struct err err;
  memset(large, 'x', sizeof large - 1);
  pack(ITEMS({'0', "Dockerfile", "FROM"}, {'0', "a/large", large}));
  assert_int_equal(context_index_read(&index, archive.data, archive.len, "Dockerfile", &err), 0);
  struct file_sync sync = {.files = index.files, .count = index.count};
  for (size_t i = 0; i <= 3; i++) {
    Buildkit__Packet *p = next(&sync, BUILDKIT__PACKET_TYPE__PACKET_STAT);
    assert_true(i < 3 ? p->file->mode == modes[i] : !p->file);
    pb_free(p);
  }
  assert_false(file_sync_next(&sync, &archive));
  assert_false(file_sync_receive(&sync, folder, sizeof folder));
  assert_false(file_sync_receive(&sync, unknown, sizeof unknown));
  assert_true(file_sync_receive(&sync, file, sizeof file));
  size_t sum = 0;
  for (size_t len = 1; len; sum += len) {
    Buildkit__Packet *p = next(&sync, BUILDKIT__PACKET_TYPE__PACKET_DATA);
    assert_int_equal(p->id, 2);
    len = p->data.len;
    pb_free(p);
  }
  assert_int_equal(sum, 40000);
  assert_true(file_sync_receive(&sync, fin, sizeof fin));
  pb_free(next(&sync, BUILDKIT__PACKET_TYPE__PACKET_FIN));
  assert_true(sync.done);
  file_sync_fini(&sync);
  context_index_free(&index);
}

/* ---- errors ---- */

static bool explains(unsigned api, const char *dockerfile, const char *error, const char *with) {
  struct build_output *o = calloc(1, sizeof *o);
  struct buf text = BUF_INIT(100);
  json_t *line = json_pack("{s:s}", "error", error);
  assert_non_null(o);
  build_output_read(o, line, &text);
  build_output_explain(
      o, &(struct build_setting){.version = "20.10", .api = api, .memory = 64 << 20, .dockerfile = dockerfile, .dockerfile_len = strlen(dockerfile)});
  bool found = strstr(o->error, with) != NULL;
  json_decref(line);
  buf_free(&text);
  free(o);
  return found;
}

static void errors_get_their_causes(void **state) {
  (void)state;
  const char *heredoc = "FROM a\n  run cat >f <<-'EOF'\nx\nEOF", *unknown = "dockerfile parse error line 3: unknown instruction: X";
  char long_step[2000];
  snprintf(long_step, sizeof long_step, "process \"%01500d\" did not complete successfully: exit code: 137", 0);
  assert_true(explains(41, heredoc, unknown, "line 2 of the Dockerfile uses a heredoc"));
  assert_false(explains(44, heredoc, unknown, "heredoc"));
  assert_false(explains(41, "FROM a\nRUN echo $((1<<2))\nx\n", unknown, "heredoc"));
  assert_true(explains(41, "", "dockerfile parse error line 2: Unknown flag: link", "# syntax="));
  assert_true(explains(44, "", long_step, "64 MiB"));
  assert_true(explains(44, "", "ResourceExhausted: process \"x\" did not complete successfully: cannot allocate memory", "64 MiB"));
  assert_false(explains(44, "", "process \"x\" did not complete successfully: exit code: 1", "64 MiB"));
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(files_are_listed_in_the_order_of_a_walk),
      cmocka_unit_test(the_dockerfile_is_read_even_when_it_is_ignored),
      cmocka_unit_test(bad_archives_are_refused),
      cmocka_unit_test(requested_files_are_sent_in_pieces),
      cmocka_unit_test(errors_get_their_causes),
  };
  int failed = cmocka_run_group_tests(tests, NULL, NULL);
  buf_free(&archive);
  return failed;
}
