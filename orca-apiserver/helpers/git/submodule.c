#include "orca-apiserver/helpers/git/submodule.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/json.h"
#include "common/spec/git_address.h"
#include "common/spec/spec_table.h"

/* ---- .gitmodules ---- */

/* Records are "submodule.NAME.KEY\nVALUE\0". Returns the value if the record has this key, and sets the length of what comes before the key. */
static const char *value_of(const char *record, const char *key, size_t *ret_section) {
  size_t len = strcspn(record, "\n"), n = strlen(key);
  if (!record[len] || len <= n || strncmp(record, "submodule.", 10) != 0 || record[len - n - 1] != '.' || strncmp(record + len - n, key, n) != 0)
    return NULL;
  *ret_section = len - n;
  return record + len + 1;
}

const char *submodule_setting(const char *config, size_t len, const char *path, const char *name) {
  const char *section = NULL, *found = NULL, *value;
  size_t section_len = 0, n;
  for (const char *record = config; record < config + len; record += strlen(record) + 1)
    if ((value = value_of(record, "path", &n)) && strcmp(value, path) == 0) {
      section = record;
      section_len = n;
    }
  for (const char *record = config; section && record < config + len; record += strlen(record) + 1)
    if ((value = value_of(record, name, &n)) && n == section_len && strncmp(record, section, n) == 0)
      found = value;
  return found;
}

/* ---- addresses ---- */

struct server {
  char host[256];
  unsigned long port; /* of SSH; 0: the address is one of HTTP */
};

static bool is_http(const char *address) {
  return strncmp(address, "http://", 7) == 0 || strncmp(address, "https://", 8) == 0;
}

static const char *after_scheme(const char *address) {
  return is_http(address) || strncmp(address, "ssh://", 6) == 0 ? strstr(address, "://") + 3 : address;
}

/* false: git or ssh might read another host from it, as with brackets, escapes or a second @. */
static bool server_of(const char *address, struct server *ret) {
  const char *host = after_scheme(address), *at = strchr(host, '@');
  bool url = host != address;
  if (strpbrk(address, "[%") || at != strrchr(host, '@') || (at && at > host + strcspn(host, ":/")))
    return false;
  host = at ? at + 1 : host;
  size_t len = strcspn(host, ":/");
  char *end = NULL;
  unsigned long port = url && host[len] == ':' ? strtoul(host + len + 1, &end, 10) : 22;
  if (!len || len >= sizeof ret->host || (end && (*end != '/' || !port)))
    return false;
  snprintf(ret->host, sizeof ret->host, "%.*s", (int)len, host);
  ret->port = is_http(address) ? 0 : port;
  return true;
}

static bool same_server(const char *a, const char *b) {
  struct server x, y;
  return server_of(a, &x) && server_of(b, &y) && strcasecmp(x.host, y.host) == 0 && (!x.port || !y.port || x.port == y.port);
}

/* "../theme.git" is a sibling of the parent. It can't climb above the host. */
static bool resolve(const char *parent, const char *url, char out[SUBMODULE_ADDRESS_MAX]) {
  const char *host = after_scheme(parent);
  size_t top = (size_t)(host - parent) + strcspn(host, host == parent ? ":" : "/") + 1, len = strlen(parent);
  if (strncmp(url, "./", 2) != 0 && strncmp(url, "../", 3) != 0)
    return snprintf(out, SUBMODULE_ADDRESS_MAX, "%s", url) < SUBMODULE_ADDRESS_MAX;
  while (len > top && parent[len - 1] == '/')
    len--;
  for (bool up; (up = strncmp(url, "../", 3) == 0) || strncmp(url, "./", 2) == 0; url += up ? 3 : 2) {
    if (!up)
      continue;
    if (len <= top)
      return false;
    while (len > top && parent[--len] != '/')
      ;
  }
  bool slash = len > top || (len == top && parent[top] == '/');
  return snprintf(out, SUBMODULE_ADDRESS_MAX, "%.*s%s%s", (int)len, parent, slash ? "/" : "", url) < SUBMODULE_ADDRESS_MAX;
}

static bool gets_key(const json_t *request, const char *address) {
  const json_t *given = json_object_get(request, "submodules"), *only = json_object_get(given, "only");
  if (!*json_text(given, "key") || json_flag(request, "fork") || !same_server(json_text(request, "repo"), address))
    return false;
  json_each(one, only) {
    if (same_server(json_as_text(one), address) && git_address_same(json_as_text(one), address))
      return true;
  }
  return !only;
}

int submodule_source(const json_t *request, const char *parent, const char *url, struct submodule_source *ret, struct err *err) {
  char web[GIT_NAME_MAX], name[GIT_NAME_MAX], own[GIT_NAME_MAX];
  const char *fault = resolve(parent, url, ret->address) ? spec_check_git_url(ret->address) : "does not point to a repository";
  if (fault) /* it is not repeated, since it may have a password */
    return err_set(err, ERR_UNPROCESSABLE, "its url in .gitmodules %s", fault);
  if (!git_address_web(ret->address, web) || !git_address_name(ret->address, name))
    return err_set(err, ERR_UNPROCESSABLE, "its url in .gitmodules must include a host and a repository name");
  ret->with_key = !is_http(ret->address) && gets_key(request, ret->address);
  if (!is_http(ret->address) && !ret->with_key)
    snprintf(ret->address, sizeof ret->address, "%s/%s.git", web, name);
  /* A stranger may not send the master to services of its network, which speak plain HTTP. */
  if (json_flag(request, "fork") && strncmp(web, "http://", 7) == 0 && !(git_address_web(json_text(request, "repo"), own) && strcmp(own, web) == 0))
    return err_set(err, ERR_DENIED, "in a fork, its url in .gitmodules must begin with https://");
  return 0;
}
