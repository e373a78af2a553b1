/* What a model's server has answered, as the next request repeats it. */
#include "orca-apiserver/helpers/chat/answer.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "common/alloc.h"

static void ignore_text(void *arg, const char *text) {
  (void)arg, (void)text;
}

/* The samples have ' for ". */
static char *quoted(char *text) {
  for (char *c = text; *c; c++)
    *c = *c == '\'' ? '"' : *c;
  return text;
}

static void expect(json_t *got, const char *expected) {
  char *text = quoted(xstrdup(expected));
  json_t *wanted = json_loads(text, 0, NULL);
  if (!json_equal(got, wanted))
    fail_msg("%s", json_dumps(got, 0));
  json_decref(wanted);
  json_decref(got);
  free(text);
}

static json_t *streamed(const char *const *deltas) {
  struct answer a;
  answer_init(&a, ignore_text, NULL);
  for (; *deltas; deltas++) {
    char *event = quoted(xasprintf("data: {'choices':[{'delta':%s}]}\n\n", *deltas));
    assert_true(answer_feed(&a, true, event, strlen(event)));
    free(event);
  }
  json_t *end = answer_end(&a, 200);
  answer_free(&a);
  return end;
}

static void unknown_fields_of_a_call_stay(void **state) {
  (void)state;
  static const char *const deltas[] = {
      "{'reasoning_content':'Let me '}", "{'reasoning_content':'look.'}",
      ("{'tool_calls':[{'index':0,'id':'a','extra_content':{'google':{'thought_signature':'S'}},"
       "'function':{'name':'logs','hint':1,'arguments':'{'}}]}"),
      "{'tool_calls':[{'index':0,'id':'','type':null,'extra_content':{'google':{'more':2}},'function':{'name':null,'arguments':'}'}}]}", NULL};
  expect(streamed(deltas),
         "{'tokens':0,'message':{'role':'assistant','content':'','reasoning_content':'Let me look.','tool_calls':[{'id':'a','type':'function',"
         "'extra_content':{'google':{'thought_signature':'S','more':2}},'function':{'name':'logs','hint':1,'arguments':'{}'}}]}}");
}

static void whole_calls_stay_apart(void **state) {
  (void)state;
  static const char *const deltas[] = {"{'tool_calls':[{'index':0,'id':'a','function':{'name':'status','arguments':'{}'}}]}",
                                       "{'tool_calls':[{'index':0,'id':'b','function':{'name':'events','arguments':'{}'}}]}",
                                       "{'tool_calls':[{'id':'c','function':{'name':'nodes'}}]}", NULL};
  expect(streamed(deltas), "{'tokens':0,'message':{'role':'assistant','content':'','tool_calls':["
                           "{'id':'a','type':'function','function':{'name':'status','arguments':'{}'}},"
                           "{'id':'b','type':'function','function':{'name':'events','arguments':'{}'}},"
                           "{'id':'c','type':'function','function':{'name':'nodes','arguments':'{}'}}]}}");
}

static void an_error_in_an_array_is_named(void **state) {
  (void)state;
  static const char body[] = "[{\"error\":{\"code\":400,\"message\":\"no such model\"}}]";
  struct answer a;
  answer_init(&a, ignore_text, NULL);
  assert_true(answer_feed(&a, false, body, sizeof body - 1));
  expect(answer_end(&a, 400), "{'error':'HTTP status 400: no such model'}");
  answer_free(&a);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(unknown_fields_of_a_call_stay), cmocka_unit_test(whole_calls_stay_apart),
                                     cmocka_unit_test(an_error_in_an_array_is_named)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
