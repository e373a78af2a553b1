/* Lets the program lego, version 4 or 5, answer the challenge by DNS with one of its providers, and blocks.
 *
 * lego works in a temporary folder, with the cluster's account and a certificate request of ours: it gets neither the certificate's key nor that of
 * an external account binding. The provider's credentials are in its environment, never in its arguments. */
#ifndef ORCA_ACME_LEGO_H
#define ORCA_ACME_LEGO_H

#include "orca-apiserver/helpers/acme/order.h"

struct lego_order {
  const json_t *settings; /* "lego" of the task: see main.c */
  const char *server, *ca_file;
  const struct acme_request *request;
  const struct jws_key *account;
  const char *account_url; /* of acme_account() */
};

/* Changes this process's environment. */
int lego_order(const struct lego_order *order, struct acme_certificate *ret, struct err *err);

#endif
