#include "orca-apiserver/deploy/previews/preview_egress.h"

#include <strings.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cidr.h"
#include "common/cleanup.h"
#include "common/spec/server_addresses.h"
#include "common/spec/spec.h"
#include "orca-apiserver/deploy/previews/preview_files.h"
#include "orca-apiserver/deploy/previews/preview_spec.h"
#include "orca-apiserver/state/dependencies/settings_scan.h"

struct address {
  char host[SPEC_EGRESS_HOST];
  uint32_t port;
  struct cidr range;
};

struct search {
  const Model__ServiceSpec **specs;
  struct api_smap *servers;
};

static bool parse(const char *text, struct address *ret) {
  return spec_egress_parse(text, ret->host, &ret->port, &ret->range);
}

static bool covers(const char *rule, const char *server) {
  struct address wide, narrow;
  if (!parse(rule, &wide) || !parse(server, &narrow))
    return false;
  if (wide.port && wide.port != narrow.port)
    return false;

  if (strcmp(wide.host, "0.0.0.0/0") == 0)
    return true;
  if (wide.range.bits && narrow.range.bits)
    return cidr_has(&wide.range, 1, narrow.range.addr);
  return strcasecmp(wide.host, narrow.host) == 0;
}

bool preview_is_name_of(const Model__ServiceSpec *spec, const char *server) {
  AUTO_FREE char *qualified = xasprintf("%s.%s", spec->name, spec->project);
  bool found = covers(spec->name, server) || covers(qualified, server);

  for (size_t i = 0; i < spec->n_aliases; i++)
    found |= covers(spec->aliases[i], server);
  for (size_t i = 0; i < spec->n_roles; i++)
    found |= covers(PB_STR(spec->roles[i]->name), server);
  return found;
}

static void add_server(void *arg, const char *server) {
  struct search *search = arg;
  if (covers("localhost", server) || covers("127.0.0.0/8", server) || covers("0.0.0.0", server))
    return;

  for (size_t i = 0; search->specs[i]; i++)
    if (preview_is_name_of(search->specs[i], server))
      return;
  api_smap_slot(search->servers, server);
}

static void find_servers(void *search, const struct scanned_setting *setting) {
  if (setting->literal)
    server_addresses_find(setting->name, setting->literal, false, add_server, search);
  if (setting->resolved)
    server_addresses_find(setting->name, setting->resolved, true, add_server, search);
}

int preview_find_servers(const struct api_cache *cache, const struct keyring *keyring, const char *project, struct api_smap *servers,
                         struct err *err) {
  AUTO_FREE const Model__ServiceSpec **specs = preview_source_specs(cache, project);
  const struct project_secrets secrets = {.cache = cache, .ring = keyring, .project = project};
  struct search search = {.specs = specs, .servers = servers};

  bool failed = false;
  for (size_t i = 0; specs[i]; i++)
    failed |= settings_scan(&secrets, specs[i], find_servers, &search, err) < 0;

  return failed ? err_context(err, "cannot determine the external servers of %s", project) : 0;
}

static bool is_allowed(const Model__PreviewRules *rules, const char *server) {
  for (size_t i = 0; rules && i < rules->n_allow; i++)
    if (covers(rules->allow[i], server))
      return true;
  return false;
}

static void append(char ***list, size_t *count, const char *text) {
  *list = xreallocarray(*list, *count + 1, sizeof **list);
  (*list)[(*count)++] = xstrdup(text);
}

/* The node's firewall cannot resolve a hostname that only the container's /etc/hosts has. */
static void remove_extra_host(Model__ContainerOptions *options, const char *server) {
  if (!options)
    return;

  size_t kept = 0;
  for (size_t i = 0; i < options->n_extra_hosts; i++) {
    char *entry = options->extra_hosts[i];
    AUTO_FREE char *host = xstrndup(entry, strcspn(entry, ":="));
    if (covers(host, server))
      free(entry);
    else
      options->extra_hosts[kept++] = entry;
  }
  options->n_extra_hosts = kept;
}

void preview_deny_servers(Model__ServiceSpec *copy, const Model__PreviewRules *rules, const Model__PreviewRules *inherited,
                          const struct api_smap *servers) {
  for (size_t i = 0; i < servers->count; i++) {
    const char *server = servers->list[i].key;
    if (is_allowed(rules, server) || is_allowed(inherited, server))
      continue;

    remove_extra_host(copy->options, server);
    if (!copy->egress) {
      copy->egress = pb_new(&model__egress__descriptor);
      append(&copy->egress->allow, &copy->egress->n_allow, "0.0.0.0/0");
    }
    if (!names_contain(copy->egress->deny, copy->egress->n_deny, server))
      append(&copy->egress->deny, &copy->egress->n_deny, server);
  }
}

int preview_check_isolated(const struct api_cache *cache, const struct keyring *keyring, const Model__Preview *preview, struct err *err) {
  /* Every release that isolates previews sets this field, to either value. A fork never had production's secrets. */
  if (preview->has_no_production_secrets || preview->fork)
    return 0;

  struct api_smap servers = {0};
  int rc = preview_find_servers(cache, keyring, preview->from, &servers, err);
  if (rc == 0 && servers.count)
    rc = err_set(err, ERR_DENIED,
                 "an earlier release created this preview without isolation from production's servers: run `orcactl preview rm %s` and recreate it",
                 preview->name);

  api_smap_clear(&servers, NULL);
  return rc;
}

int preview_check_env_files(const struct api_cache *cache, const Model__Preview *preview, struct err *err) {
  if (preview->fork || preview->no_production_secrets)
    return 0;

  AUTO_FREE const Model__ServiceSpec **specs = preview_source_specs(cache, preview->from);
  for (size_t i = 0; specs[i]; i++) {
    const char *path = preview_find_env_file(specs[i]);
    if (path && !is_allowed(specs[i]->preview, "0.0.0.0/0"))
      return err_set(err, ERR_DENIED,
                     "%s mounts %.60s, which may point to production's servers: in [service.preview], set copy_secrets = false to omit the file, "
                     "or allow = [\"0.0.0.0/0\"] to copy it",
                     specs[i]->name, path);
  }
  return 0;
}
