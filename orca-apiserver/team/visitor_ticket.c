#include "orca-apiserver/team/visitor_ticket.h"

#include <assert.h>
#include <sodium.h>
#include <stdio.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/spec/team_auth.h"
#include "orca-apiserver/access/secrets.h"

#define SEALED_MAX (TEAM_TICKET_MAX / 2 - 1)

struct ticket_key {
  uint8_t bytes[CRYPTO_KEY_LEN];
};

static void ticket_key_wipe(struct ticket_key *key) {
  crypto_wipe(key, sizeof *key);
}

/* challenge: that of a code, or "" for a cookie. The origin is bound as associated data. */
static int derive_key(const struct ticket_issuer *issuer, const char *challenge, struct ticket_key *ret, struct err *err) {
  const struct keyring_key *master = keyring_current(issuer->keyring, secrets_current_key(issuer->cache, NULL), err);
  if (!master)
    return -1;

  AUTO_FREE char *purpose = xasprintf("orca ticket of the team login %s", challenge);
  crypto_hmac_sha256(master->key, sizeof master->key, purpose, strlen(purpose), ret->bytes);
  return 0;
}

static char *seal(const struct ticket_issuer *issuer, const Node__VisitorTicket *ticket, const char *origin, const char *challenge, struct err *err) {
  AUTO(ticket_key_wipe) struct ticket_key key = {0};
  if (derive_key(issuer, challenge, &key, err) < 0)
    return NULL;

  AUTO_BUF struct buf plain = BUF_INIT(SEALED_MAX);
  if (pb_pack(&ticket->base, &plain) < 0) {
    err_set(err, ERR_TOO_LARGE, "the URL is too long");
    return NULL;
  }

  AUTO_BUF struct buf sealed = BUF_INIT(SEALED_MAX);
  if (crypto_seal(key.bytes, origin, strlen(origin), plain.data, plain.len, &sealed, err) < 0)
    return NULL;

  char *text = xmalloc(2 * sealed.len + 1);
  crypto_hex(sealed.data, sealed.len, text);
  return text;
}

/* Returns NULL unless the text was sealed with this key for this origin. */
static Node__VisitorTicket *unseal(const struct ticket_key *key, const char *origin, const char *text) {
  uint8_t sealed[SEALED_MAX];
  size_t len;
  if (sodium_hex2bin(sealed, sizeof sealed, text, strlen(text), NULL, &len, NULL) != 0)
    return NULL;

  struct err invalid;
  AUTO_BUF struct buf plain = BUF_INIT(SEALED_MAX);
  if (crypto_open(key->bytes, origin, strlen(origin), sealed, len, &plain, &invalid) < 0)
    return NULL;
  return (void *)pb_unpack(&node__visitor_ticket__descriptor, plain.data, plain.len, &invalid);
}

char *visitor_code_new(const struct ticket_issuer *issuer, const struct api_principal *who, const char *origin, const char *path,
                       const char *challenge, struct err *err) {
  assert(who->session && *who->token_id && strlen(challenge) == TEAM_CHALLENGE_LEN);

  Node__VisitorTicket ticket = NODE__VISITOR_TICKET__INIT;
  ticket.token_id = PB_BORROW(who->token_id);
  ticket.path = PB_BORROW(path);
  PB_SET(&ticket, hash, ((ProtobufCBinaryData){sizeof who->hash, PB_BORROW(who->hash)}));
  PB_SET(&ticket, scope, who->scope);
  PB_SET(&ticket, session, who->session);
  PB_SET(&ticket, expires_ms, issuer->now_ms + VISITOR_CODE_MS);
  return seal(issuer, &ticket, origin, challenge, err);
}

/* Returns false if the ticket or its session has ended, or the token's permissions have changed. */
static bool find_principal(const struct ticket_issuer *issuer, const Node__VisitorTicket *ticket, struct api_principal *ret) {
  if (!*PB_STR(ticket->token_id) || ticket->hash.len != sizeof ret->hash)
    return false;
  if (ticket->expires_ms <= issuer->now_ms || ticket->session <= issuer->now_ms)
    return false;

  *ret = (struct api_principal){.scope = ticket->scope, .session = ticket->session};
  snprintf(ret->token_id, sizeof ret->token_id, "%s", ticket->token_id);
  memcpy(ret->hash, ticket->hash.data, sizeof ret->hash);
  return api_auth_is_known(issuer->cache, ret, issuer->now_ms) && api_auth_renew(issuer->cache, issuer->now_ms, ret) &&
         api_auth_allows(ret, API_PERM_VIEW);
}

/* Turns the ticket of a code into that of a cookie. */
static int redeem(const struct ticket_issuer *issuer, Node__VisitorTicket *ticket, const char *origin, Node__Visitor *visitor, struct err *err) {
  visitor->path = TAKE(ticket->path);
  ticket->expires_ms = ticket->session;
  visitor->cookie = seal(issuer, ticket, origin, "", err);
  if (!visitor->cookie)
    return -1;

  PB_SET(visitor, cookie_seconds, (ticket->session - issuer->now_ms) / 1000);
  PB_SET(visitor, access, NODE__VISITOR_ACCESS__VISITOR_ALLOWED);
  return 0;
}

Node__Visitor *visitor_check(const struct ticket_issuer *issuer, const Node__CheckVisitor *check, struct err *err) {
  char challenge[TEAM_CHALLENGE_LEN + 1] = "";
  if (check->code) {
    uint8_t hash[32];
    crypto_sha256(PB_STR(check->verifier), strlen(PB_STR(check->verifier)), hash);
    crypto_hex(hash, sizeof hash, challenge);
  }

  AUTO(ticket_key_wipe) struct ticket_key key = {0};
  if (derive_key(issuer, challenge, &key, err) < 0)
    return NULL;

  struct api_principal who;
  const char *origin = PB_STR(check->origin), *cookie = PB_STR(check->cookie);
  AUTO_PB Node__Visitor *visitor = pb_new(&node__visitor__descriptor);
  AUTO_PB Node__VisitorTicket *ticket = unseal(&key, origin, check->code ? check->code : cookie);
  if (!ticket || !find_principal(issuer, ticket, &who))
    return TAKE(visitor);
  if (check->code)
    return redeem(issuer, ticket, origin, visitor, err) < 0 ? NULL : TAKE(visitor);

  if (api_auth_sees(issuer->cache, &who, PB_STR(check->project))) {
    PB_SET(visitor, access, NODE__VISITOR_ACCESS__VISITOR_ALLOWED);
    visitor->name = xstrdup(who.name);
  }
  return TAKE(visitor);
}
