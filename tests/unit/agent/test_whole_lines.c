/* Pieces of long lines are joined before they are forwarded, and the saved place never passes one that waits. */
#include "orca-agent/forward/whole_lines.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#include "common/bus/pb.h"

struct piece {
  int64_t ns;
  size_t len;
  bool err, partial;
};

/* "TIME:LENGTH ", with "e" before it for stderr. */
static void describe(void *arg, const Node__LogChunk *chunk) {
  for (size_t i = 0; i < chunk->n_lines; i++) {
    assert_false(chunk->lines[i]->partial);
    buf_printf(arg, "%s%d:%zu ", chunk->lines[i]->err ? "e" : "", (int)chunk->lines[i]->ns, chunk->lines[i]->text.len);
  }
}

static void add(struct whole_lines *w, const struct piece *pieces, size_t count, const char *expected) {
  static uint8_t text[LOG_PIECE];
  Node__LogLine lines[8], *list[8];
  Node__LogChunk chunk = NODE__LOG_CHUNK__INIT;
  struct buf got = BUF_INIT(1000);
  for (size_t i = 0; i < count; i++) {
    node__log_line__init(list[i] = &lines[i]);
    PB_SET(&lines[i], ns, pieces[i].ns);
    PB_SET(&lines[i], err, pieces[i].err);
    PB_SET(&lines[i], partial, pieces[i].partial);
    PB_SET(&lines[i], text, ((ProtobufCBinaryData){pieces[i].len, text}));
  }
  chunk.lines = list;
  chunk.n_lines = count;
  if (count)
    whole_lines_add(w, &chunk, describe, &got);
  else
    whole_lines_flush(w, describe, &got);
  assert_string_equal(buf_str(&got), expected);
  buf_free(&got);
}

static void pieces_are_joined_across_chunks_and_streams(void **state) {
  (void)state;
  struct whole_lines w = {0};
  add(&w, (struct piece[]){{1, 5, false, false}, {2, 100, false, true}, {3, 7, true, false}}, 3, "1:5 e3:7 ");
  assert_int_equal(w.passed.ns, 1);
  add(&w, (struct piece[]){{2, 100, false, true}, {2, 1, false, false}, {4, 0, false, false}}, 3, "2:201 4:0 ");
  assert_int_equal(w.passed.ns, 4);
  assert_false(whole_lines_waiting(&w));
}

static void a_line_without_an_end_is_not_joined_to_the_next(void **state) {
  (void)state;
  struct whole_lines w = {0};
  add(&w, (struct piece[]){{1, 100, false, true}, {2, 5, false, false}, {3, 9, true, true}}, 3, "1:100 2:5 ");
  add(&w, NULL, 0, "e3:9 ");
  assert_int_equal(w.passed.ns, 3);
}

static void a_line_beyond_the_limit_becomes_several(void **state) {
  (void)state;
  struct whole_lines w = {0};
  for (size_t i = 0; i < LOG_LINE_MAX / LOG_PIECE; i++)
    add(&w, &(struct piece){1, LOG_PIECE, false, true}, 1, "");
  add(&w, &(struct piece){1, 3, false, false}, 1, "1:131072 1:3 ");
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(pieces_are_joined_across_chunks_and_streams),
                                     cmocka_unit_test(a_line_without_an_end_is_not_joined_to_the_next),
                                     cmocka_unit_test(a_line_beyond_the_limit_becomes_several)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
