/* Checks the passwords of basic_auth. bcrypt takes up to a second of processor time, so it runs in a thread of its own, which ends when nothing is
 * left to check. Each worker remembers the passwords that were right, by a digest that also depends on the stored hash: a changed one counts at once.
 * Services take turns, and within a service its clients; equal names and passwords that wait together are checked once.
 * Threads: passwords_check() any; a password_cache is its worker's. */
#ifndef ORCA_PROXY_PASSWORDS_H
#define ORCA_PROXY_PASSWORDS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "orca-proxy/http/head.h"

#define PASSWORD_MAX 256
/* Checks that may wait. A client has as many as one HTTP/2 connection has requests. */
#define PASSWORDS_WAITING_MAX 1024u
#define PASSWORDS_OF_SERVICE_MAX 256u
#define PASSWORDS_OF_CLIENT_MAX 128u
#define PASSWORD_CHALLENGE "WWW-Authenticate: Basic realm=\"orca\", charset=\"UTF-8\"\r\n"

struct exchange;
struct worker;

struct password_check {
  struct password_check *next;
  struct worker *worker;
  struct exchange *exchange; /* NULL: it has ended. Only the worker uses it */
  bool known, right;         /* there is a user with this name; the password is theirs */
  bool behind;               /* it came while another was checked. Only the worker uses it */
  bool skipped;              /* not checked: too many wait */
  char hash[64], password[PASSWORD_MAX];
  uint8_t digest[32];
  uint32_t service;
  uint8_t client[16]; /* its address; of IPv6 only the network */
};
void password_check_free(struct password_check *c); /* accepts NULL */

struct passwords;
struct passwords *passwords_new(void (*done)(struct password_check *c)); /* done: called on the thread that checks */
void passwords_free(struct passwords *p);
/* Until no check runs: before a fork, and before workers are freed. What still waits after two seconds is skipped. */
void passwords_wait(struct passwords *p);
/* Takes c until it is given to `done`. False: too many wait, or there is no thread; c stays the caller's. */
bool passwords_check(struct passwords *p, struct password_check *c);
/* For a check that was taken, when its exchange ends. One that still waits is freed; another reaches `done` without an exchange. */
void passwords_abandon(struct passwords *p, struct password_check *c);

struct password_cache {
  uint8_t digests[64][32];
  unsigned next;
};
void password_cache_add(struct password_cache *cache, const uint8_t digest[32]);
bool password_cache_has(const struct password_cache *cache, const uint8_t digest[32]);

/* Reads an Authorization field and finds the user among lines of USER:BCRYPT. NULL: the field has no name and password, or no memory; else a check,
 * which the caller frees or starts. */
struct password_check *password_check_new(struct span authorization, const char *users);

#endif
