/* Values that templates ask to have generated. Each result is the caller's to free. Threads: any. */
#ifndef ORCA_COMMON_COMPOSE_GENERATED_H
#define ORCA_COMMON_COMPOSE_GENERATED_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>

#define GENERATED_MAX 1024 /* characters or bytes of one value */

enum generated_kind {
  GENERATED_LETTERS,       /* and digits */
  GENERATED_SMALL_LETTERS, /* and digits; it begins with a letter */
  GENERATED_SYMBOLS,       /* letters, digits, and symbols that are safe in URLs and shells; at least one of each kind */
  GENERATED_HEX,
  GENERATED_BASE64, /* its length counts the random bytes */
};
char *generated_value(enum generated_kind kind, size_t length);
/* A JSON Web Token with these claims, signed by HS256. */
char *generated_token(const json_t *claims, const char *secret);

/* Coolify's variables: SERVICE_PASSWORD_DB, SERVICE_BASE64_64_KEY and the like. */
#define COOLIFY_TOKEN_SECRET "SERVICE_PASSWORD_JWT"
bool coolify_generates(const char *name);
bool coolify_signs(const char *name); /* it is a token, which needs the value of COOLIFY_TOKEN_SECRET */
char *coolify_generate(const char *name, const char *token_secret);

/* SERVICE_URL_APP, SERVICE_FQDN_APP_8080: the address under which a service is reached. */
struct coolify_address {
  bool is_url;
  char name[100]; /* "APP" */
  long port;      /* 0: it names none */
};
bool coolify_address_parse(const char *variable, struct coolify_address *ret);

#endif
