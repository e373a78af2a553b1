#include "orca-apiserver/handlers/repositories/link_secrets.h"

#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/deploy/deploy_plan.h"
#include "orca-apiserver/deploy/deploy_secrets.h"
#include "orca-apiserver/deploy/only_new.h"
#include "orca-apiserver/deploy/secret_changes.h"
#include "orca-apiserver/state/repositories/repository_link.h"

void link_secrets_check(json_t *secrets, struct spec_faults *faults) {
  if (!json_is_object(secrets))
    api_fault(faults, "secrets", "must be an object of strings");

  const char *name;
  json_t *value;
  json_object_foreach(secrets, name, value) {
    AUTO_FREE char *path = xasprintf("secrets.%s", name);
    if (!spec_secret_name_valid(name, strlen(name)))
      api_fault(faults, path, "must be a name of letters, digits, underscores, dots and hyphens");
    else if (!json_is_string(value) || json_string_length(value) > SECRETS_VALUE_MAX)
      api_fault(faults, path, "must be a string of at most 64 KiB");
  }
}

/* Returns the form of deploy_secrets_changes(). */
static json_t *find_changes(const struct api *api, const char *project, json_t *secrets) {
  AUTO_JSON json_t *changed = allocated(json_object());
  const char *name;
  json_t *value;
  json_object_foreach(secrets, name, value) {
    const Model__Secret *old = secrets_get(&api->cache, project, name, NULL);
    if (!old || !deploy_secrets_has_value(&api->keyring, old, value))
      json_object_set(changed, name, value);
  }

  return allocated(json_object_size(changed) ? json_pack("{s:O}", project, changed) : json_object());
}

int link_secrets_check_only_new(const struct api *api, const char *project, json_t *secrets, struct err *err) {
  if (repository_link_get(&api->cache, project, NULL))
    return err_set(err, ERR_CONFLICT, "project %s is already connected to a repository: choose another project, or disconnect it first", project);

  AUTO_JSON json_t *changes = find_changes(api, project, secrets);
  return only_new_check(&api->cache, &(struct spec_set){0}, changes, err);
}

int link_secrets_put(struct api_write *w, const char *project, json_t *secrets, struct storec_txn *txn, struct err *err) {
  AUTO_JSON json_t *changes = find_changes(w->api, project, secrets);
  if (!json_object_size(changes))
    return 0;

  const struct secret_edit edit = {&w->api->writer, &w->api->keyring, w->request->who.name, txn};
  return secret_changes_put(&edit, changes, true, &(struct api_plan){0}, err);
}
