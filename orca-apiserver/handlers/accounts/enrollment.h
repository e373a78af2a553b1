/* Adds credentials to a user, for invitations and account changes. Each prepare function requests the task whose result its enroll function needs.
 * Threads: the loop's. */
#ifndef ORCA_APISERVER_ENROLLMENT_H
#define ORCA_APISERVER_ENROLLMENT_H

#include "orca-apiserver/handlers/accounts/user_request.h"

/* These use `password` in the body. */
int enroll_prepare_password(struct user_request *u, struct err *err);
void enroll_password(const struct user_request *u, Model__Token *user);

/* These use `passkey` in the body. */
int enroll_prepare_passkey(struct user_request *u, struct err *err);
int enroll_passkey(const struct user_request *u, Model__Token *user, struct err *err);

/* Uses `totp_key` and `code` in the body. */
int enroll_totp(struct user_request *u, Model__Token *user, struct storec_txn *txn, struct err *err);
/* Adds the codes to the response. */
int enroll_recovery_codes(struct user_request *u, Model__Token *user, struct err *err);

#endif
