#include "orca-apiserver/rest/openapi.h"

#include <ctype.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/embed.h"
#include "common/cleanup.h"
#include "common/log.h"
#include "common/packages/version.h"
#include "common/spec/spec.h"
#include "common/yaml/yaml_read.h"
#include "orca-apiserver/rest/preconditions.h"
#include "orca-apiserver/rest/routes.h"

EMBED_TEXT(api_schemas_yaml, "orca-apiserver/rest/schemas.yaml");

const char *api_schemas_text(void) {
  return api_schemas_yaml;
}

static const char *permission_text(enum api_permission permission) {
  switch (permission) {
  case API_PERM_OPEN:
  case API_PERM_LOGIN:
    return "open";
  case API_PERM_SIGNED:
    return "signed with a webhook's secret";
  case API_PERM_METRICS:
    return "open on loopback, else view";
  case API_PERM_JOIN:
    return "join";
  case API_PERM_VIEW:
  case API_PERM_ACCOUNT:
    return "view";
  case API_PERM_OPERATE:
    return "operate";
  case API_PERM_DEPLOY:
    return "deploy";
  case API_PERM_ADMIN:
    return "admin";
  case API_PERM_END:
    break;
  }
  return "";
}

static json_t *reference(const char *name) {
  char text[96];
  snprintf(text, sizeof text, "#/components/schemas/%s", name);
  return json_pack("{s:s}", "$ref", text);
}

static json_t *json_response(const char *description, const char *schema) {
  return json_pack("{s:s,s:{s:{s:o}}}", "description", description, "content", "application/json", "schema", reference(schema));
}

/* declared: the `responses` of schemas.yaml. */
static json_t *responses(const struct api_route *route, const json_t *declared) {
  json_t *own = json_object_get(declared, route->gives);
  json_t *all = own ? json_copy(own) : json_pack("{s:o}", "200", json_response("OK", route->gives));

  json_object_set_new(all, "default", json_response("An error", "Error"));
  return all;
}

static json_t *parameters(const struct api_route *route) {
  json_t *list = json_array();
  if (strchr(route->path, '{'))
    json_array_append_new(list, json_pack("{s:s,s:s,s:b,s:{s:s}}", "name", "name", "in", "path", "required", 1, "schema", "type", "string"));
  if (route->handler == api_post_deploy)
    json_array_append_new(list, json_pack("{s:s,s:s,s:{s:s}}", "name", "Orca-Source", "in", "header", "schema", "type", "string"));
  if (preconditions_supported(route))
    json_array_append_new(list, json_pack("{s:s,s:s,s:{s:s}}", "name", "If-Match", "in", "header", "schema", "type", "string"));
  for (const char *p = route->query; *p;) {
    char name[32], type[16];
    int used = 0;
    if (sscanf(p, "%31[^:]:%15s%n", name, type, &used) != 2)
      break;
    json_array_append_new(list, json_pack("{s:s,s:s,s:{s:s}}", "name", name, "in", "query", "schema", "type", type));
    p += used;
    p += strspn(p, " ");
  }
  return list;
}

static json_t *operation(const struct api_route *route, const json_t *declared) {
  char id[96];
  size_t n = 0;
  for (const char *p = route->method; *p && n < sizeof id - 1; p++)
    id[n++] = (char)tolower((unsigned char)*p);
  for (const char *p = route->path; *p && n < sizeof id - 1; p++)
    id[n++] = isalnum((unsigned char)*p) ? *p : '_';
  id[n] = 0;
  json_t *op = json_pack("{s:s,s:s,s:s,s:o,s:o}", "operationId", id, "summary", route->summary, "x-permission", permission_text(route->permission),
                         "parameters", parameters(route), "responses", responses(route, declared));
  if (op && route->takes)
    json_object_set_new(op, "requestBody",
                        json_pack("{s:b,s:{s:{s:o}}}", "required", 1, "content",
                                  strcmp(route->takes, API_ARCHIVE) == 0 ? "application/x-tar" : "application/json", "schema",
                                  reference(route->takes)));
  if (op && (route->permission == API_PERM_OPEN || route->permission == API_PERM_SIGNED || route->permission == API_PERM_LOGIN))
    json_object_set_new(op, "security", json_array());
  return op;
}

static json_t *paths(const json_t *declared) {
  json_t *all = json_object();
  for (size_t i = 0; i < api_route_count; i++) {
    char method[8];
    const char *m = api_routes[i].method;
    size_t n = 0;
    for (; m[n] && n < sizeof method - 1; n++)
      method[n] = (char)tolower((unsigned char)m[n]);
    method[n] = 0;
    json_t *path = json_object_get(all, api_routes[i].path);
    if (!path) {
      path = json_object();
      json_object_set_new(all, api_routes[i].path, path);
    }
    json_object_set_new(path, method, operation(&api_routes[i], declared));
  }
  return all;
}

static json_t *scalar_to_json(const struct tree_node *node) {
  json_t *literal = node->plain ? json_loads(node->text, JSON_DECODE_ANY, NULL) : NULL; /* a number or a boolean */
  return literal ? literal : json_string(node->text);
}

static json_t *to_json(const struct tree_node *node) {
  if (node->type == TREE_NULL)
    return json_null();
  if (node->type == TREE_TEXT)
    return scalar_to_json(node);

  json_t *json = node->type == TREE_MAP ? json_object() : json_array();
  tree_each(entry, node) {
    if (entry->key)
      json_object_set_new(json, entry->key, to_json(entry->value));
    else
      json_array_append_new(json, to_json(entry->value));
  }
  return json;
}

static json_t *read_file(struct err *err) {
  static const struct tree_file file = {"orca-apiserver/rest/schemas.yaml", "."};
  struct tree tree = {0};
  const struct tree_node *documents = yaml_read_all(&tree, &file, api_schemas_yaml, strlen(api_schemas_yaml), err);
  json_t *json = documents ? to_json(documents->entries[0].value) : NULL;
  tree_free(&tree);
  return json;
}

json_t *api_openapi(void) {
  struct err err;
  AUTO_JSON json_t *file = read_file(&err);
  if (!file) {
    log_error("cannot read the API schemas", "error", err.msg);
    return NULL;
  }

  json_t *components = json_incref(json_object_get(file, "schemas"));
  json_object_set_new(components, "ServiceSpec", spec_json_schema_service());
  json_object_set_new(components, "JobSpec", spec_json_schema_job());
  json_object_set_new(components, "ClusterSpec", spec_json_schema_cluster());
  return json_pack("{s:s,s:{s:s,s:s},s:[{s:[]}],s:o,s:{s:{s:{s:s,s:s}},s:o}}", "openapi", "3.1.0", "info", "title", "orca", "version", orca_version,
                   "security", "token", "paths", paths(json_object_get(file, "responses")), "components", "securitySchemes", "token", "type", "http",
                   "scheme", "bearer", "schemas", components);
}

void api_get_openapi(struct api_request *r) {
  json_t *document = api_openapi();
  char *text = document ? json_dumps(document, JSON_COMPACT) : NULL;
  json_decref(document);
  if (!text) {
    api_fail_with(r, ERR_MEMORY, "not enough memory for the document");
    return;
  }
  buf_add_str(&r->out, text);
  free(text);
  malloc_trim(0); /* glibc would keep the freed tree's 3 MB of small blocks */
  api_reply_text(r, 200, "application/json");
}
