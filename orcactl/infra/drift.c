#include "orcactl/infra/drift.h"

#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/edits/spec_fields.h"
#include "orcactl/core/api.h"
#include "orcactl/infra/encrypted_files.h"
#include "orcactl/infra/infra.h"
#include "orcactl/infra/seeds.h"
#include "orcactl/terminal/text.h"

static bool has_name(const json_t *deployed, const char *name) {
  return strcmp(json_text(deployed, "service"), name) == 0 || strcmp(json_text(json_object_get(deployed, "spec"), "name"), name) == 0;
}

static bool is_selected(const struct ctl *ctl, const char *project, const json_t *deployed) {
  if (project && strcmp(json_text(json_object_get(deployed, "spec"), "project"), project) != 0)
    return false;

  for (int i = 0; i < ctl->argc; i++)
    if (has_name(deployed, ctl->argv[i]))
      return true;
  return !ctl->argc;
}

json_t *drift_fetch(struct ctl *ctl, const char *project, struct err *err) {
  AUTO_JSON json_t *reply = NULL;
  if (api_call(ctl, "GET", "/api/v1/export", NULL, &reply, err) < 0)
    return NULL;

  AUTO_JSON json_t *selected = allocated(json_array());
  json_each(deployed, json_object_get(reply, "services")) {
    if (is_selected(ctl, project, deployed))
      json_array_append(selected, deployed);
  }

  for (int i = 0; i < ctl->argc; i++) {
    bool found = false;
    json_each(deployed, selected) {
      found |= has_name(deployed, ctl->argv[i]);
    }
    if (!found) {
      err_set(err, ERR_NOT_FOUND, "the cluster has no service or job %s: see `orcactl status`", ctl->argv[i]);
      return NULL;
    }
  }
  return TAKE(selected);
}

static bool mentions(const json_t *origin, const char *hash) {
  json_each(replaced, json_object_get(origin, "replaced")) {
    if (strcmp(json_as_text(replaced), hash) == 0)
      return true;
  }
  return strcmp(json_text(origin, "value"), hash) == 0;
}

static json_t *describe_origin(const json_t *origin) {
  if (json_flag(origin, "edit") && strcmp(json_text(origin, "source"), "a database attachment") == 0)
    return json_sprintf("edited for a database attachment by %s", json_text(origin, "by"));
  if (json_flag(origin, "edit"))
    return json_sprintf("edited in the web UI by %s", json_text(origin, "by"));
  return json_sprintf("deployed by %s from %s", json_text(origin, "by"), json_text(origin, "source"));
}

static json_t *compare_field(const char *field, const json_t *file, const json_t *cluster, const json_t *origins, const char *source) {
  char file_hash[SPEC_FIELD_HASH_MAX], cluster_hash[SPEC_FIELD_HASH_MAX];
  spec_field_hash(file, field, file_hash);
  spec_field_hash(cluster, field, cluster_hash);

  const json_t *current = NULL, *newest = NULL;
  bool was_deployed = false;
  json_each(origin, origins) {
    if (strcmp(json_text(origin, "field"), field) != 0)
      continue;

    newest = origin;
    was_deployed |= mentions(origin, file_hash);
    if (strcmp(json_text(origin, "value"), cluster_hash) == 0)
      current = origin;
  }

  bool deployed_from_here = current && current == newest && strcmp(json_text(current, "source"), source) == 0;
  bool local = !was_deployed || deployed_from_here;

  json_t *cause;
  if (current && !deployed_from_here)
    cause = describe_origin(current);
  else
    cause = json_string(local ? "the file's value is not deployed" : "the cluster was rolled back or updated");
  return allocated(json_pack("{s:s, s:b, s:b, s:o}", "field", field, "edit", json_flag(current, "edit"), "local", local, "cause", cause));
}

json_t *drift_fields(const json_t *file, const json_t *deployed, const char *source) {
  AUTO_JSON json_t *file_fields = spec_fields(file);
  AUTO_JSON json_t *cluster_fields = spec_fields(json_object_get(deployed, "spec"));
  AUTO_JSON json_t *changed = spec_fields_changed(file_fields, cluster_fields);

  json_t *fields = allocated(json_array());
  json_each(name, changed) {
    if (strcmp(json_as_text(name), SPEC_FIELD_BUILT_IMAGE) != 0)
      json_array_append_new(fields, compare_field(json_as_text(name), file_fields, cluster_fields, json_object_get(deployed, "origins"), source));
  }
  return fields;
}

/* ---- the command ---- */

static void add_difference(json_t *differences, const char *service, const char *field, const char *cause) {
  json_array_append_new(differences, json_pack("{s:s, s:s, s:s}", "service", service, "field", field, "cause", cause));
}

static void compare_service(const struct ctl *ctl, const json_t *file, const json_t *deployed, json_t *differences) {
  const char *id = json_text(deployed, "service");
  if (!file) {
    if (!json_flag(deployed, "from_repository"))
      add_difference(differences, id, "", "only in the cluster");
    return;
  }

  AUTO_JSON json_t *fields = drift_fields(file, deployed, ctl->source);
  json_each(field, fields) {
    add_difference(differences, id, json_text(field, "field"), json_text(field, "cause"));
  }

  if (json_flag(deployed, "rolled_back"))
    add_difference(differences, id, "", "its last rollout failed, so an earlier revision is running");
  if (json_flag(deployed, "stopped"))
    add_difference(differences, id, "", "stopped");
  if (json_flag(deployed, "scaled"))
    add_difference(differences, id, "replicas", "scaled manually");
}

static void print_differences(const struct ctl *ctl, const json_t *differences) {
  json_each(one, differences) {
    const char *field = json_text(one, "field");
    printf("%s  %s%s%s\n", CLEAN(json_text(one, "service")), CLEAN(field), *field ? ": " : "", CLEAN(json_text(one, "cause")));
  }

  if (json_array_size(differences) && ctl->without_infra)
    puts("\n`orcactl plan --overwrite` shows the values. Copy those that you want to keep to the Compose file.");
  else if (json_array_size(differences))
    puts("\n`orcactl export` updates the files. `orcactl plan --overwrite` shows the values.");
  else
    puts("The cluster's services and jobs match the files. `orcactl plan` also compares build contexts.");
}

int drift_show(struct ctl *ctl) {
  AUTO(spec_set_free) struct spec_set set = {0};
  AUTO_JSON json_t *body = NULL;
  int code = infra_load(ctl, &set, &body);
  if (code != CTL_OK)
    return code;

  /* A Compose file, or one file of the infra directory, covers only its own project. */
  const char *project = ctl_value(ctl, "project");
  if (set.service_count && !set.cluster && (ctl->without_infra || ctl_flag(ctl, "file")))
    project = set.services[0]->project;

  struct err err;
  AUTO_JSON json_t *cluster = drift_fetch(ctl, project, &err);
  if (!cluster)
    return ctl_fail(ctl, &err);

  AUTO_JSON json_t *files = spec_services_by_id(&set);
  AUTO_JSON json_t *differences = allocated(json_array());
  json_each(deployed, cluster) {
    compare_service(ctl, json_object_get(files, json_text(deployed, "service")), deployed, differences);
    json_object_del(files, json_text(deployed, "service"));
  }

  const char *id;
  json_t *spec;
  json_object_foreach(files, id, spec) {
    add_difference(differences, id, "", "only in the files");
  }

  if (seeds_drift(ctl, &set, differences, &err) < 0)
    return ctl_fail(ctl, &err);

  AUTO_JSON json_t *secrets = encrypted_files_compare(ctl, &set);
  json_each(secret, secrets) {
    AUTO_FREE char *field = xasprintf("secret %s", json_text(secret, "name"));
    add_difference(differences, json_text(secret, "project"), field, SPEC_ENCRYPTED_SECRETS " has another value");
  }

  if (ctl->output == CTL_JSON)
    ctl_print_done(ctl, "differences", TAKE(differences));
  else
    print_differences(ctl, differences);
  return CTL_OK;
}
