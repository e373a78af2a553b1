/* The log history on a real file system: format, recovery, budget and search. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <fcntl.h>
#include <locale.h>
#include <stdio.h>
#include <time.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "common/loop.h"
#include "orca-agent/history/log_budget.h"
#include "orca-agent/history/log_import.h"
#include "orca-agent/history/log_orphans.h"
#include "orca-agent/history/log_pattern.h"
#include "orca-agent/history/log_search.h"
#include "tests/lib/folder.h"

#define MIB (UINT64_C(1) << 20)
#define GAP(kind) (1u << NODE__LOG_GAP_KIND__LOG_GAP_##kind)

struct rig {
  char root[FOLDER_MAX];
  struct log_store store;
  struct log_append append;
  Node__LogSearchTask task;
  Node__ReadLogs read;
  Node__LogSearch search;
  struct buf found;
  unsigned gaps, seed;
};

static void reset_query(struct rig *r) {
  node__log_search_task__init(&r->task);
  node__read_logs__init(&r->read);
  node__log_search__init(&r->search);
  r->task.read = &r->read;
  r->read.search = &r->search;
}

static int setup(void **state) {
  struct rig *r = *state = xcalloc(1, sizeof *r);
  folder_make(r->root);
  r->store = (struct log_store){.root = r->root, .settings = log_settings_of(NULL), .now_ns = time(NULL) * NS_PER_SEC};
  r->found = BUF_INIT(16 * MIB);
  r->seed = 1;
  reset_query(r);
  return 0;
}

static int teardown(void **state) {
  struct rig *r = *state;
  folder_remove(r->root);
  buf_free(&r->found);
  free(r);
  return 0;
}

static unsigned below(struct rig *r, unsigned bound) {
  return (unsigned)rand_r(&r->seed) % bound;
}

static struct log_series open_series(struct rig *r, const char *service, unsigned number) {
  struct log_series series = {.last.name = {.number = number, .created_ms = number}};
  struct err err;
  snprintf(series.service, sizeof series.service, "shop.%s", service);
  snprintf(series.last.name.container, sizeof series.last.name.container, "%012x", number);
  assert_int_equal(log_store_open_series(&r->store, &series, &err), 0);
  r->append.mark = log_block_mark(&series.last.summary);
  return series;
}

static void add(struct rig *r, int64_t ns, bool err, bool partial, const char *text) {
  log_batch_add(&r->append.lines, &(struct log_line){ns, err, partial, (const uint8_t *)text, strlen(text)});
  log_mark_seen(&r->append.mark, err, ns);
}

static void commit(struct rig *r, struct log_series *series, bool end) {
  struct err err;
  r->append.end = end;
  assert_int_equal(log_store_append(&r->store, series, &r->append, &err), 0);
  log_batch_free(&r->append.lines);
}

static int on_chunk(void *arg, Node__LogChunk *chunk, struct err *err) {
  (void)err;
  struct rig *r = arg;
  for (size_t i = 0; i < chunk->n_lines; i++) {
    const Node__LogLine *line = chunk->lines[i];
    buf_printf(&r->found, "%.*s%c", (int)line->text.len, line->text.data, line->partial ? '+' : ' ');
    assert_true(!r->read.has_previous_since_ms || line->number == chunk->number);
  }
  for (size_t i = 0; i < chunk->n_gaps; i++)
    r->gaps |= 1u << chunk->gaps[i]->kind;
  return 0;
}

static const char *search(struct rig *r, const char *service, const char *pattern) {
  AUTO_FREE char *directory = xasprintf("%s/shop.%s", r->root, service);
  struct err err;
  r->task.directory = directory;
  r->search.pattern = (ProtobufCBinaryData){strlen(pattern), PB_BORROW(pattern)};
  r->gaps = 0;
  buf_reset(&r->found);
  assert_int_equal(log_search(&r->task, on_chunk, r, &err), 0);
  return buf_str(&r->found);
}

static void blocks_round_trip(void **state) {
  struct rig *r = *state;
  ZSTD_DCtx *zstd = ZSTD_createDCtx();
  for (unsigned round = 0; round < 300; round++) {
    AUTO(log_batch_free) struct log_batch in = {0};
    AUTO(log_batch_free) struct log_batch out = {0};
    AUTO_BUF struct buf block = BUF_INIT(3 * LOG_BLOCK_MAX);
    struct log_line lines[50], line;
    uint8_t bytes[255];
    for (size_t i = 0; i < sizeof bytes; i++)
      bytes[i] = (uint8_t)('\n' + 1 + below(r, 255));

    size_t count = below(r, 50);
    for (size_t i = 0; i < count; i++) {
      lines[i] = (struct log_line){INT64_MAX >> below(r, 63), below(r, 2), below(r, 2), bytes, below(r, sizeof bytes)};
      log_batch_add(&in, &lines[i]);
    }
    log_block_encode(&in, &(struct log_mark){0}, &block);

    struct log_block header;
    struct log_batch_position at = {0};
    memcpy(&header, block.data, sizeof header);
    assert_true(log_block_is_valid(&header) && log_block_decode(zstd, &header, block.data + sizeof header, &out));
    for (size_t i = 0; i < count; i++) {
      assert_int_equal(log_batch_next(&out, &at, &line), 1);
      assert_true(line.ns == lines[i].ns && line.err == lines[i].err && line.partial == lines[i].partial && line.len == lines[i].len);
      assert_memory_equal(line.text, bytes, line.len);
    }
    assert_int_equal(log_batch_next(&out, &at, &line), 0);

    block.data[below(r, (unsigned)block.len)] ^= (uint8_t)(1u << below(r, 8));
    memcpy(&header, block.data, sizeof header);
    assert_false(log_block_is_valid(&header) && log_block_decode(zstd, &header, block.data + sizeof header, &out));
  }
  ZSTD_freeDCtx(zstd);
}

/* Continues like a collector in a log with equal timestamps, whose stderr lags behind. */
static struct log_series collect(struct rig *r) {
  static const int64_t times[] = {10, 5, 10, 6, 10, 6, 20, 7, 21};
  struct log_series series = open_series(r, "web", 1);
  struct log_seek seek;
  log_seek_init(&seek, &r->append.mark);
  for (size_t i = 0; i < sizeof times / sizeof *times; i++) {
    if (log_seek_line(&seek, i % 2, times[i]) != LOG_SEEK_NEW)
      continue;
    add(r, times[i], i % 2, false, (char[]){(char)('a' + i), 0});
    commit(r, &series, false);
  }
  return series;
}

static void a_tail_torn_at_any_byte_loses_and_repeats_nothing(void **state) {
  struct rig *r = *state;
  AUTO_FREE char *directory = xasprintf("%s/shop.web", r->root);
  struct log_series series = collect(r);
  const off_t size = (off_t)series.last.size;

  for (off_t cut = 0; cut < 2 * size; cut++) {
    char path[PATH_MAX];
    log_segment_path(directory, &series.last.name, path);
    assert_int_equal(truncate(path, cut / 2), 0);
    if (cut % 2) /* the size reached the disk, but not the data */
      assert_int_equal(truncate(path, size), 0);

    series = collect(r);
    assert_string_equal(search(r, "web", ""), "a b c d e f g h i ");
    assert_int_equal(r->gaps, 0);
  }
}

static void damage_and_a_missing_end_are_reported(void **state) {
  struct rig *r = *state;
  struct log_series series = collect(r);
  AUTO_FREE char *directory = xasprintf("%s/shop.web", r->root);
  char path[PATH_MAX];
  log_segment_path(directory, &series.last.name, path);

  r->task.listed_ns = INT64_MAX;
  search(r, "web", "");
  assert_int_equal(r->gaps, GAP(UNREAD));

  commit(r, &series, true);
  AUTO_CLOSE int fd = open(path, O_WRONLY);
  assert_int_equal(pwrite(fd, "!", 1, 2 * sizeof(struct log_block)), 1);
  assert_string_equal(search(r, "web", ""), "b c d e f g h i ");
  assert_int_equal(r->gaps, GAP(DAMAGED));
}

static void long_lines_match_across_blocks_and_segments(void **state) {
  struct rig *r = *state;
  struct log_series series = open_series(r, "web", 1);
  add(r, 1, false, true, "nee");
  add(r, 2, true, false, "other");
  commit(r, &series, true);
  add(r, 1, false, false, "dle");
  commit(r, &series, false);
  add(r, 3, false, true, "cut");
  add(r, 4, false, false, "next");
  add(r, 5, true, true, "last");
  commit(r, &series, false);

  assert_string_equal(search(r, "web", ""), "nee+other dle cut+next last+");
  assert_string_equal(search(r, "web", "needle"), "needle ");
  assert_string_equal(search(r, "web", "t$"), "cut next last ");
  r->search.limit = 5;
  assert_string_equal(search(r, "web", "needle"), "needle ");
}

enum { LINES = 600, CONTAINERS = 4 };

/* Line N has the time N, the text N, and the instance owners[N]. */
static void expected_lines(const struct rig *r, const unsigned *owners, const char *pattern, struct buf *out) {
  unsigned seen[CONTAINERS + 1] = {0}, matches[LINES], count = 0;
  for (unsigned n = LINES; n; n--) {
    char text[16];
    snprintf(text, sizeof text, "%u", n);
    if (n < r->read.since_ns || n >= r->search.until_ns || owners[n] < r->search.created_ms || (r->task.number && owners[n] != r->task.number))
      continue;
    if (r->read.has_tail && seen[owners[n]]++ >= r->read.tail)
      continue;
    if (strstr(text, pattern) && (!r->search.limit || count < r->search.limit))
      matches[count++] = n;
  }

  while (count)
    buf_printf(out, "%u ", matches[--count]);
}

static void searches_agree_with_a_model(void **state) {
  struct rig *r = *state;
  unsigned owners[LINES + 1];
  for (unsigned n = 1; n <= LINES; n++)
    owners[n] = 1 + n / 250 + below(r, 2);
  for (unsigned number = 1; number <= CONTAINERS; number++) {
    struct log_series series = open_series(r, "web", number);
    for (unsigned n = 1; n <= LINES; n++) {
      AUTO_FREE char *text = xasprintf("%u", n);
      if (owners[n] == number)
        add(r, n, below(r, 2), false, text);
      if (n == LINES || !below(r, 20))
        commit(r, &series, !below(r, 4));
    }
  }

  for (unsigned round = 0; round < 600; round++) {
    const char *pattern = (const char *[]){"", "7", "33"}[below(r, 3)];
    reset_query(r);
    r->read.since_ns = below(r, LINES);
    r->read.has_previous_since_ms = (int)below(r, 2);
    r->search.created_ms = below(r, 3);
    r->task.number = below(r, 3) ? 0 : below(r, CONTAINERS);
    PB_SET(&r->search, until_ns, r->read.since_ns + below(r, LINES));
    if (round % 3 == 1)
      PB_SET(&r->read, tail, below(r, 80));
    if (round % 3 == 2)
      r->search.limit = 1 + below(r, 40);

    AUTO_BUF struct buf expected = BUF_INIT(MIB);
    expected_lines(r, owners, pattern, &expected);
    assert_string_equal(search(r, "web", pattern), buf_str(&expected));
    assert_int_equal(r->gaps, 0);
  }
}

static void patterns_agree_with_regexec(void **state) {
  static const char *const tokens[] = {"a", "b", "A", "ab", "|", "|", "\\.",  "\\|",   "\\\\", ".", "*",
                                       "+", "?", "^", "$",  "(", ")", "[a|]", "{0,2}", "\\b",  "é"};
  static const char *const letters[] = {"a", "b", "A", "B", ".", "|", "\\", "é", "\n", "\n"};
  struct rig *r = *state;
  assert_non_null(setlocale(LC_CTYPE, "C.UTF-8"));

  for (unsigned round = 0; round < 10000; round++) {
    AUTO_BUF struct buf source = BUF_INIT(200);
    AUTO_BUF struct buf text = BUF_INIT(200);
    for (unsigned n = 1 + below(r, 5); n; n--)
      buf_add_str(&source, tokens[below(r, sizeof tokens / sizeof *tokens)]);
    for (unsigned n = 0; n < 60; n++)
      buf_add_str(&text, letters[below(r, sizeof letters / sizeof *letters)]);

    regex_t regex;
    AUTO(log_pattern_fini) struct log_pattern pattern = {0};
    bool valid = regcomp(&regex, buf_str(&source), REG_EXTENDED | REG_NOSUB | (round % 2 ? REG_ICASE : 0)) == 0;
    assert_int_equal(log_pattern_init(&pattern, source.data, source.len, round % 2, NULL) == 0, valid);
    if (!valid)
      continue;

    AUTO(log_scan_fini) struct log_scan scan = {0};
    bool possible = log_scan_start(&scan, &pattern, text.data, text.len);
    for (const char *at = buf_str(&text), *end; (end = strchr(at, '\n')); at = end + 1) {
      AUTO_FREE char *line = xmemdup(at, (size_t)(end - at));
      if ((possible && log_scan_matches(&scan, (const uint8_t *)at, strlen(line))) != (regexec(&regex, line, 0, NULL, 0) == 0))
        fail_msg("round %u: /%s/ on \"%s\"", round, buf_str(&source), line);
    }
    regfree(&regex);
  }
}

static void a_noisy_service_evicts_itself_and_old_lines_expire(void **state) {
  struct rig *r = *state;
  struct err err;
  r->store.settings.history_size = MIB;
  r->store.now_ns = 1000;
  struct log_series quiet = open_series(r, "db", 1), noisy = open_series(r, "web", 2);
  add(r, 1, false, false, "quiet");
  commit(r, &quiet, false);

  for (int64_t ns = 2; ns < 200; ns++) {
    char text[16000] = "";
    for (size_t i = 0; i + 1 < sizeof text; i++)
      text[i] = (char)('!' + below(r, 90));
    add(r, ns, false, false, ns == 2 || ns == 199 ? "first-or-last" : text);
    commit(r, &noisy, false);
    assert_true(r->store.used <= MIB);
  }
  uint64_t counted = r->store.used;
  assert_int_equal(log_store_sweep(&r->store, &err), 0);
  assert_int_equal(r->store.used, counted);

  assert_string_equal(search(r, "db", ""), "quiet ");
  assert_int_equal(r->gaps, 0);
  assert_string_equal(search(r, "web", "first-or-last"), "first-or-last ");
  assert_int_equal(r->gaps, GAP(EVICTED));
  r->read.since_ns = 190;
  assert_string_equal(search(r, "web", "first-or-last"), "first-or-last ");
  assert_int_equal(r->gaps, 0);

  reset_query(r);
  r->store.now_ns += r->store.settings.retention_ns + 3600 * NS_PER_SEC;
  assert_int_equal(log_store_sweep(&r->store, &err), 0);
  assert_int_equal(r->store.used, 0);
  add(r, 300, false, false, "later");
  commit(r, &quiet, false);
  assert_string_equal(search(r, "db", ""), "later ");
}

static void the_budget_yields_to_the_disk(void **state) {
  (void)state;
  struct statvfs disk = {.f_frsize = MIB, .f_blocks = 20000, .f_bavail = 9000};
  assert_int_equal(log_budget_allowed(1024 * MIB, 500 * MIB, &disk), 1024 * MIB);
  disk.f_bavail = 1800;
  assert_int_equal(log_budget_allowed(1024 * MIB, 500 * MIB, &disk), 300 * MIB);
  disk.f_bavail = 700;
  assert_int_equal(log_budget_allowed(1024 * MIB, 500 * MIB, &disk), 64 * MIB);
  assert_false(log_budget_disk_is_low(&disk));
  disk.f_bavail = 600;
  assert_true(log_budget_disk_is_low(&disk));
  assert_true(log_budget_disk_is_low(&(struct statvfs){.f_files = 1000, .f_favail = 10}));
  assert_int_equal(log_budget_quota((const uint64_t[]){10, 500, 60}, 3, 100), 45);
}

static void logs_of_an_earlier_release_are_imported_once(void **state) {
  static const char chunk[] = "\x0a\x07\x08\x05\x1a\x03old";
  struct rig *r = *state;
  struct err err;
  for (int attempt = 0; attempt < 2; attempt++) {
    char old[FOLDER_MAX];
    folder_make(old);
    folder_put_text(old, "shop.web.1.5.0123456789ab+", chunk);
    folder_put_text(old, "shop.web.1.5.1123456789ab+tools", chunk);
    folder_put_text(old, "shop.web.2.5.2123456789ab+", "\x0a\x07\x08");
    folder_put_text(old, "shop.web.3.5.3123456789ab+.new", chunk);
    assert_int_equal(log_import(&r->store, old, &err), 0);
    assert_int_equal(access(old, F_OK), -1);
    assert_string_equal(search(r, "web", ""), "old ");
  }

  r->read.container = PB_BORROW("tools");
  assert_string_equal(search(r, "web", ""), "old ");
}

static void an_orphan_has_a_gap_until_it_is_noticed(void **state) {
  struct rig *r = *state;
  struct err err;
  collect(r);
  r->task.listed_ns = 1000 * NS_PER_SEC;
  r->read.since_ns = 400;
  search(r, "web", "");
  assert_int_equal(r->gaps, GAP(UNREAD));

  for (r->store.now_ns = 300; r->store.now_ns <= 700; r->store.now_ns += 200)
    assert_int_equal(log_orphans_close(&r->store, r->store.now_ns == 300 ? "000000000001 " : "", &err), 0);
  search(r, "web", "");
  assert_int_equal(r->gaps, GAP(UNREAD));

  r->read.since_ns = 501;
  search(r, "web", "");
  assert_int_equal(r->gaps, 0);
}

static void an_unreadable_directory_affects_no_other(void **state) {
  struct rig *r = *state;
  struct err err;
  AUTO_FREE char *loop = xasprintf("%s/shop.web.bak", r->root);
  assert_int_equal(symlink(loop, loop), 0);
  assert_int_equal(log_store_sweep(&r->store, &err), -1);
  assert_non_null(strstr(err.msg, loop));

  collect(r);
  assert_string_equal(search(r, "web", "a"), "a ");
}

static void files_expire_by_the_age_of_their_lines(void **state) {
  struct rig *r = *state;
  struct err err;
  const int64_t day = 86400 * NS_PER_SEC;
  struct log_series series = open_series(r, "web", 1);
  add(r, r->store.now_ns - 13 * day, false, false, "old");
  add(r, r->store.now_ns, false, false, "new");
  commit(r, &series, true);
  assert_string_equal(search(r, "web", ""), "old new ");

  r->store.now_ns += 2 * day;
  assert_int_equal(log_store_sweep(&r->store, &err), 0);
  assert_string_equal(search(r, "web", ""), "new ");
}

static void color_codes_do_not_hide_a_match(void **state) {
  static const char *const codes[] = {"", "", "\033[m", "\033[1;31m", "\033[K"};
  struct rig *r = *state;
  struct log_series series = open_series(r, "web", 1);
  for (r->read.since_ns = 1; r->read.since_ns < 100; r->read.since_ns++) {
    AUTO_BUF struct buf line = BUF_INIT(200);
    for (const char *c = "ERROR db"; *c; c++)
      buf_printf(&line, "%s%c", codes[below(r, 5)], *c);
    buf_add(&line, "\033[1", below(r, 4));
    add(r, r->read.since_ns, false, false, buf_str(&line));
    commit(r, &series, false);

    assert_non_null(strstr(search(r, "web", "ERROR db"), buf_str(&line)));
    assert_non_null(strstr(search(r, "web", "^ER+OR"), buf_str(&line)));
    assert_string_equal(search(r, "web", "ERROR web"), "");
  }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void) {
  const struct CMUnitTest tests[] = {TEST(blocks_round_trip),
                                     TEST(a_tail_torn_at_any_byte_loses_and_repeats_nothing),
                                     TEST(damage_and_a_missing_end_are_reported),
                                     TEST(long_lines_match_across_blocks_and_segments),
                                     TEST(searches_agree_with_a_model),
                                     TEST(an_orphan_has_a_gap_until_it_is_noticed),
                                     TEST(an_unreadable_directory_affects_no_other),
                                     TEST(files_expire_by_the_age_of_their_lines),
                                     TEST(color_codes_do_not_hide_a_match),
                                     TEST(patterns_agree_with_regexec),
                                     TEST(a_noisy_service_evicts_itself_and_old_lines_expire),
                                     TEST(the_budget_yields_to_the_disk),
                                     TEST(logs_of_an_earlier_release_are_imported_once)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
