#include "orca-apiserver/git/push_event.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/crypto/crypto.h"
#include "common/json.h"
#include "common/spec/git_address.h"
#include "orca-apiserver/state/json_out.h"

bool push_is_proven(const struct push_proof *proof, const void *secret, size_t secret_len, const void *body, size_t len) {
  if (!secret_len)
    return false;
  if (proof->token)
    return strlen(proof->token) == secret_len && crypto_equal(proof->token, secret, secret_len);
  if (!proof->signature)
    return false;
  uint8_t mac[32];
  char hex[2 * sizeof mac + 1];
  const char *digits = strncmp(proof->signature, "sha256=", 7) == 0 ? proof->signature + 7 : proof->signature;
  crypto_hmac_sha256(secret, secret_len, body, len, mac);
  crypto_hex(mac, sizeof mac, hex);
  return strlen(digits) == sizeof hex - 1 && crypto_equal(digits, hex, sizeof hex - 1);
}

/* ---- the hosts' bodies ---- */

bool push_form_payload(const uint8_t *body, size_t len, struct buf *to) {
  static const char field[] = "payload=";
  if (len < sizeof field - 1 || memcmp(body, field, sizeof field - 1) != 0)
    return false;
  for (size_t i = sizeof field - 1; i < len && body[i] != '&'; i++) {
    if (body[i] == '%' && i + 2 < len && isxdigit(body[i + 1]) && isxdigit(body[i + 2])) {
      buf_add_byte(to, (uint8_t)strtoul((const char[]){(char)body[i + 1], (char)body[i + 2], 0}, NULL, 16));
      i += 2;
    } else {
      buf_add_byte(to, body[i] == '+' ? ' ' : body[i]);
    }
  }
  return !buf_failed(to);
}

static void set_repo(struct push_event *e, const char *repo) {
  char name[PUSH_TEXT_MAX];
  if (git_address_name(repo, name))
    api_text_copy(e->repo, sizeof e->repo, name);
}

/* false: the ref is no branch. */
static bool set_branch(struct push_event *e, const char *ref) {
  static const char heads[] = "refs/heads/";
  if (strncmp(ref, heads, sizeof heads - 1) != 0)
    return false;
  api_text_copy(e->branch, sizeof e->branch, ref + sizeof heads - 1);
  return true;
}

static void read_bitbucket(const json_t *body, const json_t *changes, struct push_event *e) {
  const json_t *now = json_object_get(json_array_get(changes, json_array_size(changes) - 1), "new");
  set_repo(e, json_text(json_object_get(body, "repository"), "full_name"));
  if (!json_is_object(now)) {
    e->other = "the branch was deleted";
  } else if (strcmp(json_text(now, "type"), "branch") != 0) {
    e->other = "not a branch push";
  } else {
    api_text_copy(e->branch, sizeof e->branch, json_text(now, "name"));
    api_text_copy(e->sha, sizeof e->sha, json_text(json_object_get(now, "target"), "hash"));
    e->is_push = true;
  }
}

static void read_ci(const json_t *body, struct push_event *e) {
  const char *ref = json_text(body, "ref");
  set_repo(e, json_text(body, "repo"));
  if (!set_branch(e, ref)) {
    const char *tag = strncmp(ref, "refs/tags/", 10) == 0 ? ref + 10 : ref;
    api_text_copy(e->branch, sizeof e->branch, tag);
  }
  api_text_copy(e->sha, sizeof e->sha, json_text(body, "sha"));
  e->is_push = true;
}

/* What has happened to it: 1: it is closed, 0: there is something new to build, -1: nothing that concerns its code. */
static int action_of(const char *action) {
  static const char *const ends[] = {"closed", "close", "merge", "merged"}, *const news[] = {"opened",      "open",         "reopened", "reopen",
                                                                                             "synchronize", "synchronized", "update"};
  for (size_t i = 0; i < sizeof ends / sizeof *ends; i++)
    if (strcmp(action, ends[i]) == 0)
      return 1;
  for (size_t i = 0; i < sizeof news / sizeof *news; i++)
    if (strcmp(action, news[i]) == 0)
      return 0;
  return -1;
}

/* GitHub, Gitea and Forgejo */
static void read_pull_request(const json_t *body, const json_t *pull, struct push_event *e) {
  const json_t *head = json_object_get(pull, "head"), *from = json_object_get(head, "repo");
  const char *base = json_text(json_object_get(json_object_get(pull, "base"), "repo"), "full_name"), *own = json_text(from, "full_name");
  int action = action_of(json_text(body, "action"));
  set_repo(e, *base ? base : json_text(json_object_get(body, "repository"), "full_name"));
  api_text_copy(e->branch, sizeof e->branch, json_text(head, "ref"));
  api_text_copy(e->sha, sizeof e->sha, json_text(head, "sha"));
  e->number = (uint64_t)json_integer_value(json_object_get(pull, "number"));
  e->is_pull_request = e->number && action >= 0;
  e->closed = action > 0;
  e->fork = strcasecmp(own, e->repo) != 0;
  if (e->fork)
    snprintf(e->branch, sizeof e->branch, "refs/pull/%" PRIu64 "/head", e->number);
  e->other = "a pull request";
}

/* GitLab */
static void read_merge_request(const json_t *merge, struct push_event *e) {
  const json_t *source = json_object_get(merge, "source"), *target = json_object_get(merge, "target");
  int action = action_of(json_text(merge, "action"));
  set_repo(e, json_text(target, "path_with_namespace"));
  api_text_copy(e->branch, sizeof e->branch, json_text(merge, "source_branch"));
  api_text_copy(e->sha, sizeof e->sha, json_text(json_object_get(merge, "last_commit"), "id"));
  e->number = (uint64_t)json_integer_value(json_object_get(merge, "iid"));
  e->is_pull_request = e->number && action >= 0;
  e->closed = action > 0;
  e->fork = strcasecmp(json_text(source, "path_with_namespace"), e->repo) != 0;
  if (e->fork)
    snprintf(e->branch, sizeof e->branch, "refs/merge-requests/%" PRIu64 "/head", e->number);
  e->other = "a merge request";
}

static void read_push(const json_t *body, struct push_event *e) {
  const char *name = json_text(json_object_get(body, "repository"), "full_name"), *after = json_text(body, "after");
  set_repo(e, *name ? name : json_text(json_object_get(body, "project"), "path_with_namespace"));
  if (*json_text(body, "zen") || (json_object_get(body, "hook_id") && !*after))
    e->other = "a connection test";
  else if (!*after || !set_branch(e, json_text(body, "ref")))
    e->other = "not a branch push";
  else if (strspn(after, "0") == strlen(after))
    e->other = "the branch was deleted";
  else
    e->is_push = true;
  if (e->is_push)
    api_text_copy(e->sha, sizeof e->sha, after);
}

void push_event_read(const json_t *body, struct push_event *e) {
  const json_t *changes = json_object_get(json_object_get(body, "push"), "changes"), *pull = json_object_get(body, "pull_request");
  *e = (struct push_event){0};
  if (json_array_size(changes))
    read_bitbucket(body, changes, e);
  else if (json_is_object(pull))
    read_pull_request(body, pull, e);
  else if (strcmp(json_text(body, "object_kind"), "merge_request") == 0)
    read_merge_request(json_object_get(body, "object_attributes"), e);
  else if (json_is_string(json_object_get(body, "repo")))
    read_ci(body, e);
  else
    read_push(body, e);
}
