/* .env files. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>
#include <string.h>

#include "common/buf.h"
#include "common/envfile/envfile.h"

static int note(void *arg, const char *name, const char *value, size_t len, unsigned line, struct err *err) {
  (void)err;
  assert_int_equal(strlen(value), len);
  buf_printf(arg, "%u %s=[%s]\n", line, name, value);
  return 0;
}

static void gives(const char *text, const char *pairs) {
  struct buf b = BUF_INIT(4096);
  struct err err;
  if (envfile_parse(text, strlen(text), note, &b, &err) < 0)
    fail_msg("%s: %s", text, err.msg);
  assert_string_equal(buf_str(&b), pairs);
  buf_free(&b);
}

static void refused(const char *text, size_t len, const char *why) {
  struct buf b = BUF_INIT(4096);
  struct err err;
  assert_int_equal(envfile_parse(text, len, note, &b, &err), -1);
  assert_string_equal(err.msg, why);
  buf_free(&b);
}

static void test_pairs(void **state) {
  (void)state;
  gives("", "");
  gives("\n# x\n  \t\n", "");
  gives("\xef\xbb\xbf"
        "A=1",
        "1 A=[1]\n");
  gives("A=1\r\nB= two words \r\n", "1 A=[1]\n2 B=[two words]\n");
  gives("export A=1 # c\nexport\tB=x#y\nexportC=2\n", "1 A=[1]\n2 B=[x#y]\n3 exportC=[2]\n");
  gives("A=\nB=#c\nC = $X ${Y} `z`\n", "1 A=[]\n2 B=[]\n3 C=[$X ${Y} `z`]\n");
  gives("A='a\n\\n\"'  # c\nB=2\n", "1 A=[a\n\\n\"]\n3 B=[2]\n");
  gives("A=\"a\\n\\t\\r\\\"\\\\\\$\nb\"\n", "1 A=[a\n\t\r\"\\$\nb]\n");
  gives("a.b-c_1=x", "1 a.b-c_1=[x]\n");
  gives("A=1\rB='2'\r# c\rC=3", "1 A=[1]\n2 B=[2]\n4 C=[3]\n");
  gives("A='\u201cx\u201d'", "1 A=[\u201cx\u201d]\n");
}

static void test_utf16(void **state) {
  (void)state;
  struct buf b = BUF_INIT(4096);
  struct err err;
  static const char little[] = "\xff\xfe"
                               "A\0=\0\xfc\0\r\0\n\0"
                               "B\0=\0"
                               "2\0",
                    big[] = "\xfe\xff\0A\0=\0"
                            "1";
  assert_int_equal(envfile_parse(little, sizeof little - 1, note, &b, &err), 0);
  assert_int_equal(envfile_parse(big, sizeof big - 1, note, &b, &err), 0);
  assert_string_equal(buf_str(&b), "1 A=[\u00fc]\n2 B=[2]\n1 A=[1]\n");
  buf_free(&b);
  refused(little, sizeof little - 2, "byte 17 is not valid UTF-16: save the file as UTF-8");
}

static void test_faults(void **state) {
  (void)state;
#define REFUSED(text, why) refused((text), sizeof(text) - 1, (why))
  REFUSED("\n1A=1", "line 2: expected NAME=VALUE, where NAME starts with a letter or _ and contains only letters, digits, _ . and -");
  REFUSED("A", "line 1: expected NAME=VALUE, where NAME starts with a letter or _ and contains only letters, digits, _ . and -");
  REFUSED("export ", "line 1: expected NAME=VALUE, where NAME starts with a letter or _ and contains only letters, digits, _ . and -");
  REFUSED("\nA=\u201cx\u201d\n",
          "line 2: the value starts or ends with a curly quote: use the ASCII character, or single-quote the value to keep it");
  REFUSED("A=x\u00a0\n",
          "line 1: the value starts or ends with a no-break or invisible space: use the ASCII character, or single-quote the value to keep it");
  REFUSED("A='1' 2", "line 1: unexpected text after the closing quote");
  REFUSED("A=1\nB=\"x\n\n", "line 2: unterminated quoted value");
  REFUSED("A=\"\\x\"", "line 1: invalid escape: \\ must be followed by one of n r t \" \\ $");
  REFUSED("A=\"\\", "line 1: invalid escape: \\ must be followed by one of n r t \" \\ $");
  REFUSED("A=1\nB=2\nA=3", "line 3: A is already defined");
  REFUSED("A=x\0y", "line 1: the value contains a NUL byte");
  char name[200] = "";
  memset(name, 'A', 129);
  snprintf(name + 129, sizeof name - 129, "=1");
  refused(name, strlen(name), "line 1: the name exceeds 128 characters");
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(test_pairs), cmocka_unit_test(test_utf16), cmocka_unit_test(test_faults)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
