/* Decrypts a secrets.enc.toml by age. Threads: none. */
#ifndef ORCA_GIT_ENCRYPTED_SECRETS_H
#define ORCA_GIT_ENCRYPTED_SECRETS_H

#include <jansson.h>

/* main.c lists the keys of the request and of the answer. */
json_t *encrypted_secrets_read(const json_t *request);

#endif
