/* Image names in a Dockerfile: which are replaced, and which are refused. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/cleanup.h"
#include "orca-agent/builds/build_scope.h"

static int apply(const char *text, struct buf *out, struct err *err) {
  AUTO_JSON json_t *args = json_pack("{s:s}", "GIVEN", "base");
  AUTO_JSON json_t *names = json_pack("{s:s}", "base", "TAG");
  const struct context_file file = {.path = PB_BORROW("Dockerfile"), .data = (const uint8_t *)text, .size = strlen(text)};
  return build_scope_apply("orca.internal/shop/web:1", &file, args, names, out, err);
}

static void only_image_references_are_replaced(void **state) {
  (void)state;
  static const char *const cases[][2] = {
      {"FROM base", "FROM TAG"},
      {"\xef\xbb\xbf from --platform=$P base:latest as x\r\n", "\xef\xbb\xbf from --platform=$P TAG as x\r\n"},
      {"FROM base AS Base\nFROM base\nCOPY --from=base a b", "FROM TAG AS Base\nFROM base\nCOPY --from=base a b"},
      {"ARG GIVEN=other\nFROM ${GIVEN}", "ARG GIVEN=other\nFROM TAG"},
      {"ARG A=\"ba\" B\nFROM $A${B:-s}${A:+e}", "ARG A=\"ba\" B\nFROM TAG"},
      {"# escape=`\nFROM `\n base", "# escape=`\nFROM `\n TAG"},
      {"RUN --mount=type=bind,from=base,target=/a cp --from=base", "RUN --mount=type=bind,from=TAG,target=/a cp --from=base"},
      {"RUN python <<'EOF'\nfrom base import a\nEOF\nFROM base", "RUN python <<'EOF'\nfrom base import a\nEOF\nFROM TAG"},
      {"RUN echo $((1 << n)) ' <<A'\nFROM base", "RUN echo $((1 << n)) ' <<A'\nFROM TAG"},
      {"FROM $GIVEN\nFROM base:2\n# FROM base\nRUN select \\\nFROM base\nFROM orca.internal/shop/api:1", NULL},
      {"", NULL},
  };

  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    AUTO_BUF struct buf out = BUF_INIT(4096);
    assert_int_equal(apply(cases[i][0], &out, NULL), 0);
    assert_string_equal(buf_str(&out), cases[i][1] ? cases[i][1] : cases[i][0]);
  }
}

static void line_continuations_do_not_hide_an_image(void **state) {
  (void)state;
  static const char *const lines[] = {"FROM orca.internal/shop-2/a:1", "COPY --from=orca.internal/shop-2/a:1 / /",
                                      "RUN --mount=target=/a,from=orca.internal/shop-2/a:1 ls"};
  static const char *const breaks[] = {"", "", "", "\\\n", "\\ \r\n", "\\\n # comment\n\n"};

  for (unsigned seed = 0; seed < 3000; seed++) {
    unsigned random = seed;
    AUTO_BUF struct buf text = BUF_INIT(4096);
    buf_add_str(&text, "FROM scratch\n\n");
    for (const char *at = lines[seed % 3]; *at; at++)
      buf_printf(&text, "%c%s", *at, breaks[rand_r(&random) % 6]);

    struct err err;
    AUTO_BUF struct buf out = BUF_INIT(4096);
    assert_int_equal(apply(buf_str(&text), &out, &err), -1);
    assert_non_null(strstr(err.msg, "Dockerfile:3: orca.internal/shop-2/a:1 does not belong"));
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(only_image_references_are_replaced), cmocka_unit_test(line_continuations_do_not_hide_an_image)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
