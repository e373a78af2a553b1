#include "orca-proxy/routing/path_rule.h"

#include <string.h>
#include <strings.h>

static struct span text(const char *s) {
  return (struct span){(const uint8_t *)s, strlen(s)};
}

static bool take_star(struct span *s) {
  bool star = s->len && s->at[s->len - 1] == '*';
  s->len -= star;
  return star;
}

struct path_rule path_rule_make(const char *from, const char *to, unsigned status) {
  struct path_rule r = {.path = text(from), .to = text(to), .status = status};
  const char *colon = from[0] == '/' ? NULL : strstr(from, "://");
  if (colon) {
    size_t host = strcspn(colon + 3, "/");
    r.scheme = (struct span){(const uint8_t *)from, (size_t)(colon - from)};
    r.host = (struct span){(const uint8_t *)colon + 3, host};
    r.path = text(colon + 3 + host);
  }
  r.any_rest = take_star(&r.path);
  r.keeps_rest = take_star(&r.to);
  return r;
}

static bool is_same(struct span a, const char *b) {
  return strlen(b) == a.len && strncasecmp((const char *)a.at, b, a.len) == 0;
}

static bool has_prefix(const struct path_rule *r, struct span path) {
  return path.len >= r->path.len && memcmp(path.at, r->path.at, r->path.len) == 0 && (r->any_rest || path.len == r->path.len);
}

size_t path_rule_apply(const struct path_rule *r, bool https, const char *host, struct span path, struct span query, char *out, size_t size) {
  if ((r->scheme.len && !is_same(r->scheme, https ? "https" : "http")) || (r->host.len && !is_same(r->host, host)))
    return 0;
  struct span rest = {path.at + path.len, 0};
  if (has_prefix(r, path))
    rest = (struct span){path.at + r->path.len, path.len - r->path.len};
  else if (!(r->any_rest && r->path.len > 1 && r->path.at[r->path.len - 1] == '/' && path.len == r->path.len - 1 &&
             memcmp(path.at, r->path.at, path.len) == 0)) /* "/old" belongs to "/old/" and a star, as in routes */
    return 0;
  if (!r->keeps_rest)
    rest.len = 0;
  /* Two slashes at the beginning would name a host. */
  while (r->to.len && r->to.at[r->to.len - 1] == '/' && rest.len && rest.at[0] == '/') {
    rest.at++;
    rest.len--;
  }
  if (memchr(r->to.at, '?', r->to.len))
    query.len = 0;
  size_t len = r->to.len + rest.len + query.len;
  if (!len || len >= size)
    return 0;
  memcpy(out, r->to.at, r->to.len);
  memcpy(out + r->to.len, rest.at, rest.len);
  if (query.len)
    memcpy(out + r->to.len + rest.len, query.at, query.len);
  out[len] = 0;
  return len;
}
