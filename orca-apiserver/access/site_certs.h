/* Certificates of the services' domains and of the API's own name: which are needed, which is ordered next, and how they are stored.
 *
 * Each domain has a record /certs/NAME. Its private key is encrypted like a secret and encrypted again with a new master key. The record "account"
 * has the key of the ACME account. Threads: the loop's; pure functions of cache and keyring. */
#ifndef ORCA_APISERVER_SITE_CERTS_H
#define ORCA_APISERVER_SITE_CERTS_H

#include <jansson.h>

#include "common/storec/storec.h"
#include "orca-apiserver/access/keyring.h"
#include "orca-apiserver/state/cache.h"
#include "proto/node.pb-c.h"

#define SITE_ACCOUNT "account"
#define SITE_ORDER_RECORD ".order" /* see acme_lock.h */
#define SITE_NAME_MAX 240          /* must fit into a key with its prefix */

const Model__Certificate *site_cert_get(const struct api_cache *cache, const char *name, uint64_t *mod);

/* The certificate that proxies serve the name with, its own or a wildcard's, and whose it is; NULL: none. */
const Model__Certificate *site_cert_serving(const struct api_cache *cache, const char *name, char served_by[SITE_NAME_MAX]);

/* Calls found for each name that needs a certificate, as spec_domain_ascii() writes it: the domains of services, and orca.DOMAIN of the API (service
 * NULL). */
typedef void site_name_fn(void *arg, const char *name, const Model__Service *service);
void site_certs_each(const struct api_cache *cache, site_name_fn *found, void *arg);

enum site_task {
  SITE_NOTHING,
  SITE_ORDER,
  SITE_ASK_RENEWAL,   /* ask the authority when it wants the certificate to be renewed */
  SITE_MARK_UNUSED,   /* no service has the domain any more */
  SITE_MARK_USED,     /* one has it again */
  SITE_REMOVE,        /* nobody has had it for 30 days */
  SITE_FORGET,        /* its orders have failed, and a wildcard's certificate serves it now */
  SITE_NOTE_ISSUER,   /* an older release has stored it without its authority */
  SITE_REPORT_EXPIRY, /* it expires soon, and will not be renewed in time */
};
/* Returns what is to be done next, for which domain, and when. */
enum site_task site_certs_next(const struct api_cache *cache, int64_t now_ms, char name[SITE_NAME_MAX], int64_t *ret_at_ms);
/* [acme] directory, or its default. */
const char *site_certs_directory(const struct api_cache *cache);
/* Whether the certificate is from another authority than that one. */
bool site_cert_is_of_other_authority(const struct api_cache *cache, const Model__Certificate *cert);
/* For SITE_NOTE_ISSUER: the directory that it has come from, as far as one can tell. */
const char *site_cert_likely_directory(const struct api_cache *cache, const Model__Certificate *cert);
/* Whether orca-acme lets lego order it. */
bool site_cert_is_by_lego(const struct api_cache *cache, const char *name);
/* How control of the name is shown: [acme] challenge, or dns-01 for a wildcard. */
Model__AcmeChallenge site_cert_challenge(const struct api_cache *cache, const char *name);
/* The reason why no certificate is ordered for the domain; NULL: one is ordered. */
const char *site_cert_not_ordered(const struct api_cache *cache, const char *name);
/* Sets the authority's renewal information, from orca-acme's JSON; random: picks the time in a new window. */
void site_cert_set_renewal(Model__Certificate *cert, const json_t *renewal, int64_t now_ms, uint32_t random);
/* Unix ms at which a certificate is renewed: at the time that was chosen in the authority's window, else after two thirds of its lifetime, up to a
 * day earlier depending on its name, to spread renewals. */
int64_t site_cert_renew_at(const Model__Certificate *cert, const char *name);
/* Whether a preflight that finds something wrong holds the first order back: for an hour, since it looks from inside the cluster and can be wrong. */
bool site_cert_is_held_back(const Model__Certificate *cert, int64_t now_ms);
#define SITE_PREFLIGHT_AGAIN_MS 30000
/* The delay after this number of consecutive failures. */
int64_t site_cert_backoff_ms(uint32_t failures);

/* Encrypts the private key: sets key_id and sealed_key, which are freed with the message. */
int site_cert_seal(const struct keyring_key *key, const char *name, Model__Certificate *cert, const char *key_pem, size_t len, struct err *err);
/* Sets the chain, its expiry, and the current time as time of issue. */
int site_cert_set_chain(Model__Certificate *cert, const char *chain_pem, int64_t now_ms, struct err *err);
/* Sets the findings of a preflight, from orca-acme's JSON. Those that memory is missing for are left out. */
void site_cert_set_checks(Model__Certificate *cert, const json_t *checks);
/* Puts the record (NULL: deletes it) if it has not changed since mod. */
void site_cert_write(struct storec_txn *txn, const char *name, uint64_t mod, const Model__Certificate *cert);
/* Appends a put of the record. */
void site_cert_put(struct storec_txn *txn, const char *name, const Model__Certificate *cert);
int site_cert_open(const struct keyring *ring, const char *name, const Model__Certificate *cert, struct buf *key_pem, struct err *err);

/* Whether proxies have to be told of a change of a record; old or now may be NULL. */
bool site_cert_concerns_proxies(const Model__Certificate *old, const Model__Certificate *now);
/* The version of what proxies get: a digest of it, so that an acknowledgement means the same to all masters. Not 0. */
uint64_t site_version(const struct api_cache *cache);
/* All certificates with their private keys, and the open challenge, for proxies. The caller frees it with site_message_free(), which wipes the keys.
 * */
Node__Sites *site_message(const struct api_cache *cache, const struct keyring *ring);
void site_message_free(Node__Sites *sites);

#endif
