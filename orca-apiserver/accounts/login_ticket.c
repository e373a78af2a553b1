#include "orca-apiserver/accounts/login_ticket.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/alloc.h"
#include "common/cleanup.h"

static void authenticate(const struct keyring_key *key, const char *message, uint8_t out[32]) {
  crypto_hmac_sha256(key->key, sizeof key->key, message, strlen(message), out);
}

void login_ticket_sign(const struct keyring_key *key, enum login_ticket_purpose purpose, const struct login_ticket *ticket,
                       char out[LOGIN_TICKET_MAX]) {
  uint8_t mac[32];
  AUTO_FREE char *message = xasprintf("orca login ticket %d %" PRId64 " %s", (int)purpose, ticket->issued_ms, ticket->payload);
  authenticate(key, message, mac);

  char hex[33];
  crypto_hex(mac, 16, hex);
  snprintf(out, LOGIN_TICKET_MAX, "%" PRId64 ".%s.%s", ticket->issued_ms, ticket->payload, hex);
}

bool login_ticket_verify(const struct keyring_key *key, enum login_ticket_purpose purpose, const char *text, int64_t now_ms,
                         struct login_ticket *ret) {
  const char *first = strchr(text, '.'), *last = strrchr(text, '.');
  if (!first || first == last || last - first > LOGIN_TICKET_PAYLOAD_MAX)
    return false;

  /* The issuer's clock may be ahead. */
  struct login_ticket ticket = {.issued_ms = strtoll(text, NULL, 10)};
  if (ticket.issued_ms <= now_ms - LOGIN_TICKET_MS || ticket.issued_ms >= now_ms + LOGIN_TICKET_MS)
    return false;

  char expected[LOGIN_TICKET_MAX];
  memcpy(ticket.payload, first + 1, (size_t)(last - first - 1));
  login_ticket_sign(key, purpose, &ticket, expected);
  if (strlen(text) != strlen(expected) || !crypto_equal(text, expected, strlen(expected)))
    return false;

  *ret = ticket;
  return true;
}

void login_ticket_code(const struct keyring_key *key, const char *text, char out[10]) {
  uint8_t mac[32];
  AUTO_FREE char *message = xasprintf("orca login code %s", text);
  authenticate(key, message, mac);
  snprintf(out, 10, "%02X%02X-%02X%02X", mac[0], mac[1], mac[2], mac[3]);
}
