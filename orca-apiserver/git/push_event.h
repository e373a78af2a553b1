/* Webhook deliveries of git hosts: who signed them, and what was pushed. Threads: pure functions. */
#ifndef ORCA_APISERVER_PUSH_EVENT_H
#define ORCA_APISERVER_PUSH_EVENT_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/buf.h"

#define PUSH_TEXT_MAX 256 /* as GIT_NAME_MAX */

/* What a request brought to prove that it knows the webhook's secret. Borrowed texts; NULL: the header is absent. */
struct push_proof {
  const char *signature; /* HMAC-SHA256 of the body in hexadecimal digits, also with "sha256=" in front */
  const char *token;     /* the secret itself, which GitLab sends */
};
/* Compares in constant time. */
bool push_is_proven(const struct push_proof *proof, const void *secret, size_t secret_len, const void *body, size_t len);

/* GitHub by default, and Gitea by choice, send a form whose field `payload` has the JSON. Appends that; false: the body is no such form. The
 * content type does not decide it, since curl sends JSON under that of a form. */
bool push_form_payload(const uint8_t *body, size_t len, struct buf *to);

struct push_event {
  bool is_push;             /* of a branch, or what a CI job reports */
  char repo[PUSH_TEXT_MAX]; /* "acme/shop" */
  char branch[PUSH_TEXT_MAX];
  char sha[PUSH_TEXT_MAX];
  /* Of a pull request instead: `repo` is the one that it is for, `branch` and `sha` are its own. */
  bool is_pull_request, closed;
  bool fork; /* its branch is in another repository; `branch` is then the ref that `repo` has for it */
  uint64_t number;
  const char *other; /* what it is instead of a push: static text */
};
/* Reads a push as GitHub, Gitea, Forgejo, GitLab and Bitbucket send it, or the short body of a CI job: {"repo", "ref", "sha"}. */
void push_event_read(const json_t *body, struct push_event *ret);

#endif
