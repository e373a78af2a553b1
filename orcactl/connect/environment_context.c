#include "orcactl/connect/environment_context.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "orcactl/connect/ca_pin.h"
#include "orcactl/connect/server_address.h"

#define BLANKS " \t\r\n"

bool environment_context_is_set(void) {
  return getenv("ORCA_URL") != NULL;
}

/* Without the blanks and line ends that come with pasted values. "": it is not set. The error does not show the value. */
static int read_variable(const char *name, char *out, size_t size, struct err *err) {
  const char *value = getenv(name);
  value = value ? value + strspn(value, BLANKS) : "";
  size_t len = 0;
  while (value[len] > ' ' && value[len] < 0x7f)
    len++;
  if (len >= size || value[len + strspn(value + len, BLANKS)])
    return err_set(err, ERR_INVALID, "%s is too long, or contains whitespace or other invalid characters", name);
  snprintf(out, size, "%.*s", (int)len, value);
  return 0;
}

static int pin_ca(const struct server_address *address, const char *hash, struct context *c, struct err *err) {
  char *pem = NULL, found[65];
  if (ca_pin_fetch(address->host, address->port, hash, &pem, found, err) < 0)
    return err_context(err, err->code == ERR_UNAVAILABLE ? "ORCA_URL" : "ORCA_CA_HASH");
  int rc = (size_t)snprintf(c->ca, sizeof c->ca, "%s", pem) < sizeof c->ca ? 0 : err_set(err, ERR_TOO_LARGE, "the CA's certificate is too large");
  free(pem);
  return rc;
}

static int require_public(struct server_address *address, struct err *err) {
  struct err why;
  server_address_find_public(address, &why);
  if (address->is_public)
    return 0;
  if (why.code == ERR_UNAVAILABLE)
    return err_set(err, why.code, "ORCA_URL: %s", why.msg);
  return err_set(err, ERR_INVALID, "%.100s has no publicly trusted certificate: set ORCA_CA_HASH to the CA hash from `orcactl keys show`",
                 address->host);
}

int environment_context_load(struct context *ret, struct err *err) {
  char url[sizeof ret->url], hash[128], digits[65];
  struct server_address address;
  *ret = (struct context){.name = "ORCA_URL", .from_environment = true};
  if (read_variable("ORCA_URL", url, sizeof url, err) < 0 || read_variable("ORCA_CA_HASH", hash, sizeof hash, err) < 0 ||
      read_variable("ORCA_TOKEN", ret->token, sizeof ret->token, err) < 0)
    return -1;
  if (!*url)
    return err_set(err, ERR_INVALID, "ORCA_URL is empty: set it to the cluster URL, or unset it to use a saved context");
  if (!*ret->token)
    return err_set(err, ERR_INVALID, "ORCA_URL is set but ORCA_TOKEN is not: create a token with `orcactl token create`");
  if (server_address_parse(url, *hash, &address, err) < 0)
    return err_context(err, "ORCA_URL");
  if (address.tls && (*hash ? pin_ca(&address, server_ca_hash(hash, digits), ret, err) : require_public(&address, err)) < 0)
    return -1;
  server_address_url(&address, ret->url);
  return 0;
}

bool environment_token_is_alone(void) {
  const char *token = getenv("ORCA_TOKEN"), *context = getenv("ORCA_CONTEXT");
  return token && *token && !(context && *context) && !environment_context_is_set();
}

int environment_token_load(struct context *context, struct err *err) {
  if (read_variable("ORCA_TOKEN", context->token, sizeof context->token, err) < 0)
    return -1;
  if (!*context->token)
    return err_set(err, ERR_INVALID, "ORCA_TOKEN is blank: set it to an API token, or unset it to use the token of context %s", context->name);

  context->from_environment = true;
  return 0;
}
