/* Deliveries as the git hosts send them (shortened), and their signatures. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <string.h>

#include "common/spec/git_address.h"
#include "orca-apiserver/git/push_event.h"

static void a_signature_is_that_of_the_body_and_secret(void **state) {
  (void)state;
  /* The example of GitHub's documentation. */
  static const char secret[] = "It's a Secret to Everybody", body[] = "Hello, World!",
                    mac[] = "sha256=757107ea0eb2509fc211221cce984b8a37570b6d7586c22c46f4379c8b043e17";
  struct push_proof proof = {.signature = mac};
  assert_true(push_is_proven(&proof, secret, strlen(secret), body, strlen(body)));
  proof.signature = mac + strlen("sha256="); /* as Gitea writes it */
  assert_true(push_is_proven(&proof, secret, strlen(secret), body, strlen(body)));
  assert_false(push_is_proven(&proof, secret, strlen(secret), body, strlen(body) - 1));
  assert_false(push_is_proven(&proof, secret, strlen(secret) - 1, body, strlen(body)));
  assert_false(push_is_proven(&proof, "", 0, body, strlen(body)));
  proof.signature = "sha256=757107";
  assert_false(push_is_proven(&proof, secret, strlen(secret), body, strlen(body)));
  assert_false(push_is_proven(&(struct push_proof){0}, secret, strlen(secret), body, strlen(body)));
  proof = (struct push_proof){.token = secret};
  assert_true(push_is_proven(&proof, secret, strlen(secret), body, strlen(body)));
  proof.token = "It's a Secret to Everybodz";
  assert_false(push_is_proven(&proof, secret, strlen(secret), body, strlen(body)));
}

static void a_repository_has_one_name(void **state) {
  (void)state;
  static const char *const texts[][2] = {
      {"acme/shop", "acme/shop"},
      {"https://github.com/acme/shop.git", "acme/shop"},
      {"https://github.com/acme/shop/", "acme/shop"},
      {"git@github.com:acme/shop.git", "acme/shop"},
      {"ssh://git@git.example.com:2222/acme/sub/shop.git", "acme/sub/shop"},
  };
  char name[GIT_NAME_MAX];
  for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
    assert_true(git_address_name(texts[i][0], name));
    assert_string_equal(name, texts[i][1]);
  }
  assert_false(git_address_name("", name));
  assert_false(git_address_name("https://github.com", name));
  assert_false(git_address_name("https://github.com/", name));
}

static void a_repository_has_a_web_address(void **state) {
  (void)state;
  static const char *const texts[][2] = {
      {"git@github.com:acme/shop.git", "https://github.com"},
      {"ssh://git@git.example.com:2222/acme/shop.git", "https://git.example.com"},
      {"https://git.example.com:8443/acme/shop.git", "https://git.example.com:8443"},
      {"http://127.0.0.1:3000/acme/shop", "http://127.0.0.1:3000"},
  };
  char web[GIT_NAME_MAX];
  for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
    assert_true(git_address_web(texts[i][0], web));
    assert_string_equal(web, texts[i][1]);
  }
  assert_false(git_address_web("acme/shop", web));
}

#define SHA "7fd1a60b01f91b314f59955a4e4d4e80d8edf11d"
#define GONE "0000000000000000000000000000000000000000"

static void pushes_are_read_as_each_host_sends_them(void **state) {
  (void)state;
  static const struct {
    const char *body, *repo, *branch, *other;
  } cases[] = {
      {"{\"ref\":\"refs/heads/main\",\"before\":\"" GONE "\",\"after\":\"" SHA "\",\"repository\":{\"full_name\":\"acme/shop\"},\"hook_id\":1}",
       "acme/shop", "main", NULL},
      {"{\"ref\":\"refs/heads/feature/x\",\"after\":\"" SHA "\",\"repository\":{\"full_name\":\"acme/shop\"}}", "acme/shop", "feature/x", NULL},
      {"{\"object_kind\":\"push\",\"ref\":\"refs/heads/main\",\"after\":\"" SHA "\",\"project\":{\"path_with_namespace\":\"acme/web/shop\"}}",
       "acme/web/shop", "main", NULL},
      {"{\"push\":{\"changes\":[{\"new\":{\"type\":\"branch\",\"name\":\"main\",\"target\":{\"hash\":\"" SHA
       "\"}}}]},\"repository\":{\"full_name\":\"acme/shop\"}}",
       "acme/shop", "main", NULL},
      {"{\"repo\":\"acme/shop\",\"ref\":\"refs/heads/main\",\"sha\":\"" SHA "\"}", "acme/shop", "main", NULL},
      {"{\"repo\":\"https://git.example.com/acme/shop.git\",\"ref\":\"main\",\"sha\":\"" SHA "\"}", "acme/shop", "main", NULL},
      {"{\"ref\":\"refs/heads/old\",\"after\":\"" GONE "\",\"repository\":{\"full_name\":\"acme/shop\"}}", "acme/shop", "old", "deleted"},
      {"{\"push\":{\"changes\":[{\"new\":null}]},\"repository\":{\"full_name\":\"acme/shop\"}}", "acme/shop", "", "deleted"},
      {"{\"ref\":\"refs/tags/v1\",\"after\":\"" SHA "\",\"repository\":{\"full_name\":\"acme/shop\"}}", "acme/shop", "", "not a branch push"},
      {"{\"zen\":\"Design for failure.\",\"hook_id\":1,\"repository\":{\"full_name\":\"acme/shop\"}}", "acme/shop", "", "test"},
      {"{\"ref\":[],\"after\":7,\"repository\":\"x\",\"push\":{\"changes\":{}}}", "", "", "not a branch push"},
      {"{}", "", "", "not a branch push"},
  };
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    json_t *body = json_loads(cases[i].body, 0, NULL);
    struct push_event e;
    assert_non_null(body);
    push_event_read(body, &e);
    json_decref(body);
    assert_string_equal(e.repo, cases[i].repo);
    assert_string_equal(e.branch, cases[i].branch);
    assert_int_equal(e.is_push, !cases[i].other);
    if (cases[i].other)
      assert_non_null(strstr(e.other, cases[i].other));
    else
      assert_string_equal(e.sha, SHA);
  }
}

static void a_form_has_a_payload(void **state) {
  (void)state;
  static const char *const forms[][2] = {{"payload=%7B%22a+b%22%3a1%7D", "{\"a b\":1}"},
                                         {"payload=%2B&other=1", "+"},
                                         {"payload=%zz%4", "%zz%4"},
                                         {"payload=", ""},
                                         {"{\"payload=\":1}", NULL},
                                         {"pay", NULL}};
  for (size_t i = 0; i < sizeof forms / sizeof *forms; i++) {
    struct buf payload = BUF_INIT(100);
    assert_int_equal(push_form_payload((const uint8_t *)forms[i][0], strlen(forms[i][0]), &payload), forms[i][1] != NULL);
    assert_string_equal(buf_str(&payload), forms[i][1] ? forms[i][1] : "");
    buf_free(&payload);
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_signature_is_that_of_the_body_and_secret),
      cmocka_unit_test(a_form_has_a_payload),
      cmocka_unit_test(a_repository_has_one_name),
      cmocka_unit_test(a_repository_has_a_web_address),
      cmocka_unit_test(pushes_are_read_as_each_host_sends_them),
  };
  return cmocka_run_group_tests_name("push_event", tests, NULL, NULL);
}
