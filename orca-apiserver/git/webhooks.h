/* What a delivery does: the services of matching webhooks pull their image and roll, and each webhook's record keeps the result.
 *
 * The same body deploys once: git hosts and networks repeat deliveries. Threads: the loop's. */
#ifndef ORCA_APISERVER_WEBHOOKS_H
#define ORCA_APISERVER_WEBHOOKS_H

#include "orca-apiserver/git/push_event.h"
#include "orca-apiserver/rest/api.h"

#define WEBHOOKS_MAX 1000u
#define WEBHOOK_ID_MAX 16     /* with its NUL */
#define WEBHOOK_SECRET_MIN 16 /* bytes */
#define WEBHOOK_SECRET_MAX 256

struct webhook_delivery {
  const char *host; /* "github": static text */
  struct push_event event;
  uint8_t digest[32];        /* SHA-256 of the body */
  bool is_test;              /* asked for by a user: has no body, and may be repeated */
  bool fetches;              /* result: the infra repository is to be fetched */
  struct api_smap requested; /* see push_requests.h; clear it for each transaction */
};

#define WEBHOOK_INFRA "__infra__" /* in place of a service: the infra repository */
#define WEBHOOK_TARGET_MAX 132
/* "shop/api", "project shop", "previews of shop", or WEBHOOK_INFRA */
void webhook_target(const Model__Webhook *hook, char out[WEBHOOK_TARGET_MAX]);

const Model__Webhook *webhook_get(const struct api_cache *cache, const char *id, uint64_t *mod);

/* Adds to txn what the delivery changes, and its result in the webhook's record. *ret_failed: the webhook matches, but its service can't be deployed.
 * Writes the result to json as an object. */
void webhook_deliver(struct api_write *w, const char *id, struct webhook_delivery *d, struct storec_txn *txn, struct api_json *json,
                     bool *ret_failed);

/* The fields of a delivery's result, also in lists. */
void webhook_delivery_json(const Model__WebhookDelivery *delivery, struct api_json *json);

#endif
