#include "orca-apiserver/controllers/builds/preview_build.h"

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/ids.h"
#include "common/spec/server_addresses.h"
#include "common/spec/spec.h"

struct search {
  const Model__Egress *egress;
  bool denied;
};

static void on_server(void *arg, const char *server) {
  struct search *search = arg;
  search->denied |= names_contain(search->egress->deny, search->egress->n_deny, server);
}

static bool points_to_denied_server(const Model__Egress *egress, const char *name, const char *value) {
  struct search search = {.egress = egress};
  server_addresses_find(name, value, true, on_server, &search);
  return search.denied;
}

/* A web address is usually only compiled into a frontend. Any other address may get its password from another value. */
static bool is_public_url(const char *value) {
  return (strncmp(value, "http://", strlen("http://")) == 0 || strncmp(value, "https://", strlen("https://")) == 0) && !strchr(value, '@');
}

int preview_build_check(const Model__ServiceSpec *spec, const Node__BuildImage *build, struct err *err) {
  if (!spec->egress)
    return 0;

  for (size_t i = 0; i < build->n_secrets; i++) {
    const Node__SecretValue *secret = build->secrets[i];
    AUTO(buf_wipe) struct buf text = BUF_INIT(secret->value.len + 1);
    if (buf_add(&text, secret->value.data, secret->value.len) < 0)
      return err_set(err, ERR_MEMORY, "not enough memory for a build secret");

    if (points_to_denied_server(spec->egress, secret->name, buf_str(&text)))
      return err_set(err, ERR_DENIED,
                     "build secret %s points to a production server: set the secret %s.preview or [service.preview] allow, then recreate the preview",
                     secret->name, secret->name);
  }

  for (size_t i = 0; i < build->n_args; i++) {
    const Model__Pair *argument = build->args[i];
    if (!is_public_url(argument->value) && points_to_denied_server(spec->egress, argument->key, argument->value))
      return err_set(err, ERR_DENIED,
                     "build argument %s points to a production server: use a build secret or [service.preview] allow, then recreate the preview",
                     argument->key);
  }
  return 0;
}
