#include "orca-apiserver/handlers/access/token_json.h"

#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/spec/spec.h"
#include "orca-apiserver/access/tokens.h"
#include "orca-apiserver/rest/api.h"

void token_json(struct api_request *r, const Model__Token *t, const char *key, struct api_json *json) {
  int64_t used = api_token_last_used(&r->api->uses, PB_STR(t->id));
  api_json_object(json, key);
  api_json_str(json, "name", PB_STR(t->name));
  api_json_str(json, "role", PB_STR(t->role));
  if (t->has_uses)
    api_json_u64(json, "uses", t->uses);
  api_json_strings(json, "projects", t->projects, t->n_projects);
  api_json_time(json, "created", t->created_ms);
  api_json_str(json, "created_by", PB_STR(t->created_by));
  api_json_time(json, "expires", t->expires_ms);
  api_json_bool(json, "expired", t->expires_ms && t->expires_ms <= api_now_ms(r->api));
  api_json_time(json, "last_used", used > t->last_used_ms ? used : t->last_used_ms);
  if (t->owner)
    api_json_str(json, "owner", t->owner);
  api_json_bool(json, "declared", t->declared);
  api_json_bool(json, "yours", strcmp(PB_STR(t->id), r->who.token_id) == 0);
  api_json_object_end(json);
}

void token_read_projects(const json_t *value, Model__Token *token, struct spec_faults *faults) {
  size_t i, count = json_array_size(value);
  json_t *one;
  if (!json_is_array(value) || count > API_TOKEN_PROJECTS_MAX) {
    api_fault(faults, "projects", "must be a list of at most 64 project names");
    return;
  }

  while (token->n_projects)
    free(token->projects[--token->n_projects]);
  free(token->projects);

  token->projects = xcalloc(count + 1, sizeof(char *));
  json_array_foreach(value, i, one) {
    const char *name = json_string_value(one);
    if (!name || !spec_name_valid(name))
      api_fault(faults, "projects", "must contain valid project names");
    else
      token->projects[token->n_projects++] = xstrdup(name);
  }
}
