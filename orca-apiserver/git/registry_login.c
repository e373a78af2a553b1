#include "orca-apiserver/git/registry_login.h"

#include "common/bus/pb.h"
#include "common/log.h"
#include "orca-apiserver/access/registries.h"
#include "orca-apiserver/access/secrets.h"

static json_t *login_json(const struct api_cache *cache, const struct keyring *ring, const Model__Registry *login, struct err *err) {
  struct buf password = BUF_INIT(SECRETS_VALUE_MAX);
  json_t *json = NULL;
  if (!login || registry_password(cache, ring, login, &password, err) == 0) {
    json = json_pack("{s:s, s:s}", "username", login ? PB_STR(login->username) : "", "password", buf_str(&password));
    if (!json)
      err_set(err, ERR_MEMORY, "not enough memory for registry credentials");
  }
  buf_wipe(&password);
  return json;
}

json_t *registry_login_for(const struct api_cache *cache, const struct keyring *ring, const char *project, const char *host, struct err *err) {
  return login_json(cache, ring, registry_for(cache, project, host), err);
}

json_t *registry_login_all(const struct api_cache *cache, const struct keyring *ring) {
  struct api_records all = api_records(cache, API_REGISTRIES);
  json_t *list = json_array();
  for (const Model__Registry *one; (one = api_next(&all));) {
    struct err err;
    json_t *login = login_json(cache, ring, one, &err);
    if (!login) {
      log_error("failed to load registry credentials", "registry", PB_STR(one->host), "error", err.msg);
      continue;
    }
    json_object_set_new(login, "host", json_string(PB_STR(one->host)));
    json_object_set_new(login, "project", json_string(PB_STR(one->project)));
    json_array_append_new(list, login);
  }
  return list;
}
