/* POST /env-file/parse: the variables of a .env file, for the forms of the web UI. */
#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/compose/compose.h"
#include "common/memory_source.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/routes.h"

static void reply_variables(struct api_request *request, const struct tree_node *variables) {
  struct api_json json = api_reply_json(request, 200);
  api_json_array(&json, "variables");
  tree_each(entry, variables) {
    api_json_object(&json, NULL);
    api_json_str(&json, "name", entry->key);
    api_json_str(&json, "value", entry->value->text);

    api_json_array(&json, "uses");
    for (const struct variable_use *use = entry->value->uses; use; use = use->next)
      api_json_str(&json, NULL, use->name);
    api_json_array_end(&json);
    api_json_object_end(&json);
  }
  api_json_array_end(&json);
  api_reply_end(request);
}

void api_post_env_file(struct api_request *request) {
  api_audit_skip(request);
  json_t *text = json_object_get(request->json, "text");
  if (!json_is_string(text)) {
    api_fail_with(request, ERR_INVALID, "text: must be a string with the content of a .env file");
    return;
  }

  struct err err;
  AUTO_JSON json_t *files = allocated(json_pack("{s:O}", ".env", text));
  AUTO(memory_source_close) struct memory_source memory = {0};
  if (memory_source_open(&memory, files, &err) < 0) {
    api_fail(request, &err);
    return;
  }

  AUTO(tree_free) struct tree tree = {0};
  const struct tree_node *variables = dotenv_read_standalone(&memory.source, &tree, &err);
  if (variables)
    reply_variables(request, variables);
  else
    api_fail(request, &err);
}
