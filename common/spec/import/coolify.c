/* What Coolify adds to Compose: variables that it generates, and variables that give a service its domain. */
#include <string.h>

#include "common/compose/generated.h"
#include "common/json.h"
#include "common/spec/import/importer.h"

/* The domain of SERVICE_URL_NAME and SERVICE_FQDN_NAME is the value of either. NULL: neither is set. */
static const char *domain_of(struct importer *im, const char *name) {
  const char *domain = compose_value(&im->compose, tree_printf(&im->tree, "SERVICE_FQDN_%s", name));
  domain = domain && *domain ? domain : compose_value(&im->compose, tree_printf(&im->tree, "SERVICE_URL_%s", name));
  if (!domain || !*domain)
    return NULL;
  domain = strstr(domain, "://") ? strstr(domain, "://") + 3 : domain;
  return tree_copy(&im->tree, domain, strcspn(domain, ":/"));
}

static const char *generated(struct importer *im, const char *name) {
  const char *value = compose_value(&im->compose, name);
  if (value)
    return value;
  if (!tree_get(im->generated, name))
    tree_set_text(&im->tree, im->generated, tree_printf(&im->tree, "%s", name),
                  tree_take(&im->tree, coolify_generate(name, coolify_signs(name) ? generated(im, COOLIFY_TOKEN_SECRET) : NULL)));
  return tree_get_text(im->generated, name);
}

const char *coolify_variable(struct importer *im, const char *name, enum variable_state *state) {
  struct coolify_address address;
  if (coolify_generates(name) && !compose_value(&im->compose, name)) {
    *state = VARIABLE_RANDOM;
    return generated(im, name);
  }
  const char *domain = coolify_address_parse(name, &address) ? domain_of(im, address.name) : NULL;
  if (domain)
    *state = VARIABLE_SET;
  return domain && address.is_url ? tree_printf(&im->tree, "https://%s", domain) : domain;
}

/* `SERVICE_URL_APP_8080` alone, or with a path as its value. Others that have this name only read the address. */
static bool declares_address(const struct tree_node *value) {
  return value->type == TREE_NULL || (value->uses && value->uses->inherited) || *value->text == '/';
}

static void add_variables(struct mapping *m, const char *declared, const struct coolify_address *address, const char *domain, const char *path) {
  const char *url = say(m, "https://%s%s", domain, path);
  const char *const names[] = {say(m, "SERVICE_URL_%s", address->name), say(m, "SERVICE_FQDN_%s", address->name)};
  put_in(m, "env", declared, literal_text(m, address->is_url ? url : domain));
  for (size_t i = 0; i < 2; i++)
    if (!json_object_get(json_object_get(m->out, "env"), names[i]))
      put_in(m, "env", names[i], literal_text(m, i ? domain : url));
}

void map_coolify_addresses(struct mapping *m) {
  struct coolify_address address;
  tree_each(e, tree_get(m->service, "environment")) {
    if (!coolify_address_parse(e->key, &address) || !declares_address(e->value))
      continue;
    const char *domain = domain_of(m->im, address.name), *path = tree_text(e->value) && *e->value->text == '/' ? e->value->text : "";
    json_int_t port = json_int(m->out, "port");
    m->at = e->value;
    path = strcmp(path, "/") == 0 ? "" : path;
    if (domain)
      add_variables(m, e->key, &address, domain, path);
    if (!is_first_time(m->im, say(m, "address %s %s", address.name, path)) && !json_object_get(m->out, "domains"))
      continue; /* an earlier service has it */
    if (port && address.port && port != address.port) {
      note_left_out(m, e->value, "environment", say(m, "%s: all of a service's domains route to the same port (%lld)", e->key, (long long)port),
                    "publish the other port in `ports`");
      continue;
    }
    if (address.port)
      put(m, "port", json_integer(address.port));
    if (!domain && is_first_time(m->im, say(m, "domain %s", address.name)))
      note_changed(m, e->value, "environment", say(m, "%s requests a domain from Coolify, but the service has none yet", e->key),
                   m->im->compose.input->lenient ? "use domain = \"NAME.example.com\""
                                                 : say(m, "add SERVICE_FQDN_%s=NAME.example.com to .env", address.name));
    if (domain)
      put_item_once(m, "domains", json_string(domain));
    if (domain && *path) {
      put_item_once(m, "routes", json_sprintf("%.*s/*", (int)(strlen(path) - (path[strlen(path) - 1] == '/')), path));
      put(m, "strip_prefix", json_true());
    }
  }
}
