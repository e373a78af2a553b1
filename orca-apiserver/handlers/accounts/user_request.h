/* The steps of a login or a change of credentials: validate the body, run orca-credential if necessary, then update the user's record.
 *
 * The update is conditional on the record's revision and is repeated after a conflict, so only one master can consume a code or invitation.
 * Threads: the loop's. */
#ifndef ORCA_APISERVER_USER_REQUEST_H
#define ORCA_APISERVER_USER_REQUEST_H

#include "common/child.h"
#include "orca-apiserver/access/session.h"
#include "orca-apiserver/accounts/login_limit.h"
#include "orca-apiserver/accounts/users.h"
#include "orca-apiserver/handlers/accounts/body_fields.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/page_session.h"

struct user_request;

/* Results of `apply`, besides -1 for an error that changes nothing. */
enum user_outcome {
  USER_CHANGED,
  USER_LOGGED_IN,       /* also sets a session cookie */
  USER_UNCHANGED,       /* responds without storing the record */
  USER_FAILURE_COUNTED, /* stores the record, then responds with err */
};

struct user_request_ops {
  const struct body_field *fields; /* NULL: no body */
  /* Optional. May set `task`. */
  int (*prepare)(struct user_request *u, struct err *err);
  /* Authenticates the request against the current cache, and returns its user or NULL. */
  const Model__Token *(*find)(struct user_request *u, struct err *err);
  /* Changes a copy of that record, and fills `response`. */
  int (*apply)(struct user_request *u, Model__Token *user, struct storec_txn *txn, struct err *err);
};

struct user_request {
  const struct user_request_ops *ops;
  struct api_request *request;
  const struct api_cache *cache;
  json_t *body, *response;
  char origin[PAGE_ORIGIN_MAX];
  int64_t now_ms;

  json_t *task, *checked; /* input and result of orca-credential */
  char account[64];       /* whose share of the queue the task uses; "": an anonymous client's */
  struct login_attempt attempt;
  int64_t challenge_ms;

  /* Private to user_request.c: */
  struct child child;
  char session[SESSION_TEXT_MAX];
  bool sealing;
  struct err failure;
};

void user_request_start(struct api_request *request, const struct user_request_ops *ops);
/* Stores the key in the same transaction as the user. */
int user_request_store_totp_key(struct user_request *u, const char *name, const struct buf *key, struct storec_txn *txn, struct err *err);

/* The key for login tickets, or NULL. */
const struct keyring_key *user_request_key(const struct api *api, struct err *err);

#endif
