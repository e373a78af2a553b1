/* Checks WebAuthn authenticator data with libfido2. The API server checks the client data. Binary values are base64. Threads: none. */
#ifndef ORCA_APISERVER_PASSKEY_H
#define ORCA_APISERVER_PASSKEY_H

#include <jansson.h>

/* Takes {"hostname", "algorithm", "authenticator_data"}. Returns {"id", "public_key", "sign_count"}, or NULL if the credential is invalid. */
json_t *passkey_register(const json_t *request);
/* Also takes {"public_key", "client_data", "signature"}. Returns {"sign_count"}, or NULL if the assertion is invalid. */
json_t *passkey_verify(const json_t *request);

#endif
