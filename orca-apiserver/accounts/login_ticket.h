/* Short-lived texts that one master issues and any master can verify, so that starting a login stores nothing. A ticket is ISSUED_MS.PAYLOAD.MAC,
 * signed with the master key for one purpose. The caller prevents reuse. Threads: pure functions. */
#ifndef ORCA_APISERVER_LOGIN_TICKET_H
#define ORCA_APISERVER_LOGIN_TICKET_H

#include "orca-apiserver/access/keyring.h"

#define LOGIN_TICKET_MS (INT64_C(10) * 60 * 1000)
#define LOGIN_TICKET_PAYLOAD_MAX 160
#define LOGIN_TICKET_MAX (LOGIN_TICKET_PAYLOAD_MAX + 96)

enum login_ticket_purpose { LOGIN_TICKET_CHALLENGE, LOGIN_TICKET_CLI };

struct login_ticket {
  int64_t issued_ms;
  char payload[LOGIN_TICKET_PAYLOAD_MAX];
};

void login_ticket_sign(const struct keyring_key *key, enum login_ticket_purpose purpose, const struct login_ticket *ticket,
                       char out[LOGIN_TICKET_MAX]);
/* False: the text is not a ticket for this purpose, or it has expired. */
bool login_ticket_verify(const struct keyring_key *key, enum login_ticket_purpose purpose, const char *text, int64_t now_ms,
                         struct login_ticket *ret);
/* A code such as 3F9A-07C2 for a person to type. It cannot be derived from the ticket without the key. */
void login_ticket_code(const struct keyring_key *key, const char *text, char out[10]);

#endif
