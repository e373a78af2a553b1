/* orcactl export: writes the cluster's services and jobs to the infra directory. */
#include <errno.h>
#include <fnmatch.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "common/file_source.h"
#include "common/json.h"
#include "common/spec/edits/spec_fields.h"
#include "common/spec/edits/spec_patch.h"
#include "common/spec/formats/spec_infra.h"
#include "common/spec/ids.h"
#include "orcactl/infra/compose_files.h"
#include "orcactl/infra/drift.h"
#include "orcactl/infra/infra.h"
#include "orcactl/terminal/text.h"

#define TEXT_MAX ((size_t)1 << 20)

struct exporter {
  struct ctl *ctl;
  const char *dir;
  json_t *local;   /* {PROJECT/NAME: {"spec", "job", "file"}} */
  json_t *written; /* [{"service", "file", "fields"}] */
  json_t *drafts;  /* {PROJECT: TEXT} that a dry run would have written */
  json_t *warnings, *errors;
};

static json_t *index_services(const struct spec_set *set) {
  json_t *local = allocated(json_object());
  for (size_t i = 0; i < set->service_count; i++) {
    const Model__ServiceSpec *spec = set->services[i];
    AUTO_FREE char *id = xasprintf("%s/%s", spec->project, spec->name);
    json_object_set_new(local, id,
                        json_pack("{s:o, s:b, s:s}", "spec", spec_service_to_json(spec), "job", spec->job != NULL, "file", set->places[i].file));
  }
  return local;
}

static json_t *read_local(const char *dir, json_t *drafts, struct err *err) {
  AUTO(spec_set_free) struct spec_set set = {0};
  AUTO(spec_faults_free) struct spec_faults faults = {0};
  if (spec_read_drafts(dir, drafts, &set, &faults, err) < 0)
    return NULL;
  if (spec_resolve_env(&set, infra_variable, &faults) < 0) {
    spec_faults_err(&faults, err);
    return NULL;
  }

  return index_services(&set);
}

static json_t *local_spec(const json_t *local, const char *id) {
  return json_object_get(json_object_get(local, id), "spec");
}

/* ---- writing ---- */

static int verify(struct exporter *e, const char *id, const json_t *wanted, json_t *drafts, struct err *err) {
  AUTO_JSON json_t *local = read_local(e->dir, drafts, err);
  if (!local)
    return -1;

  const char *other;
  json_t *entry;
  json_object_foreach(e->local, other, entry) {
    if (!json_object_get(local, other))
      return err_set(err, ERR_CONFLICT, "a service.toml would hide %s: add the line `x-orca: {}` to that file", json_text(entry, "file"));
  }

  AUTO_JSON json_t *expected = spec_fields(wanted);
  AUTO_JSON json_t *actual = spec_fields(local_spec(local, id));
  AUTO_JSON json_t *changed = spec_fields_changed(expected, actual);
  json_each(field, changed) {
    if (strcmp(json_as_text(field), SPEC_FIELD_BUILT_IMAGE) != 0)
      return err_set(err, ERR_CONFLICT, "%s would still differ: mounted files are not exported, so update them first", json_as_text(field));
  }

  json_decref(e->local);
  e->local = TAKE(local);
  return 0;
}

static int add_draft(struct exporter *e, const char *id, const json_t *wanted, const char *text, struct err *err) {
  AUTO_JSON json_t *drafts = allocated(json_copy(e->drafts));
  json_object_set_new(drafts, json_text(wanted, "project"), json_string_nocheck(text));
  if (verify(e, id, wanted, drafts, err) < 0)
    return -1;

  json_object_update(e->drafts, drafts);
  return 0;
}

/* The cluster does not record its environment, and every environment reads service.toml. */
static int check_no_environments(const struct exporter *e, const char *file, struct err *err) {
  AUTO(folder_source_close) struct folder_source folder = {.fd = -1};
  if (folder_source_open(&folder, e->dir, false, err) < 0)
    return -1;

  AUTO_FREE char *parent = path_join(file, "..");
  if (file_source_kind(&folder.source, parent) != FILE_KIND_FOLDER)
    return 0;

  char **names;
  size_t count;
  if (folder.source.list(&folder.source, parent, &names, &count, err) < 0)
    return -1;

  int rc = 0;
  for (size_t i = 0; i < count; i++)
    if (fnmatch("service.*.toml", names[i], 0) == 0)
      rc = err_set(err, ERR_CONFLICT, "%s/%s exists, and %s is shared by all environments: edit the files, or add --all-environments", parent,
                   names[i], file);
  free_strings(names, count);
  return rc;
}

/* The infra directory is read back, and the file is restored if the result is not what the cluster has. */
static int write_service(struct exporter *e, const char *id, const char *file, const struct spec_patch *patch, struct err *err) {
  if (!ctl_flag(e->ctl, "all-environments") && check_no_environments(e, file, err) < 0)
    return -1;

  AUTO_FREE char *joined = path_join(e->dir, file);
  AUTO_FREE char *existing = realpath(joined, NULL); /* keeps symbolic links */
  if (!existing && errno != ENOENT)
    return err_errno(err, errno, "%s", joined);

  const char *path = existing ? existing : joined;
  struct stat status = {.st_mode = 0644};
  AUTO_BUF struct buf old = BUF_INIT(TEXT_MAX);
  if (existing && stat(path, &status) < 0)
    return err_errno(err, errno, "%s", path);
  if (existing && file_read(path, 0, &old, err) < 0)
    return -1;

  AUTO_BUF struct buf text = BUF_INIT(TEXT_MAX);
  const char *draft = json_text_or_null(e->drafts, json_text(patch->after, "project"));
  if (draft)
    buf_add_str(&text, draft);
  else
    buf_add(&text, buf_str(&old), old.len);

  if (spec_patch_apply(&text, patch, err) < 0)
    return -1;
  if (ctl_flag(e->ctl, "dry-run"))
    return add_draft(e, id, patch->after, buf_str(&text), err);

  AUTO_FREE char *parent = path_join(path, "..");
  if (!existing && file_mkdir_p(parent, 0755, err) < 0)
    return -1;
  if (file_write(path, buf_str(&text), text.len, status.st_mode & 0777, err) < 0)
    return -1;
  if (verify(e, id, patch->after, NULL, err) == 0)
    return 0;

  if (existing && file_write(path, buf_str(&old), old.len, status.st_mode & 0777, err) < 0)
    return err_context(err, "restoring %s", file);
  if (!existing && unlink(path) < 0)
    return err_errno(err, errno, "removing %s", file);
  return -1;
}

/* ---- deciding ---- */

static int add_service(struct exporter *e, const json_t *deployed, struct err *err) {
  const char *id = json_text(deployed, "service");
  const struct spec_patch patch = {.is_job = json_flag(deployed, "job"), .after = json_object_get(deployed, "spec"), .adds_preferred = true};
  if (!spec_name_valid(json_text(patch.after, "project")))
    return err_set(err, ERR_INVALID, "the server sent an invalid project name");
  if (e->ctl->without_infra)
    return err_set(err, ERR_CONFLICT,
                   "the service exists only in the cluster, and export does not write Compose files: add it to the file, or enable its profile");

  AUTO_FREE char *file = xasprintf("services/%s/service.toml", json_text(patch.after, "project"));
  if (write_service(e, id, file, &patch, err) < 0)
    return -1;

  if (json_object_size(json_object_get(patch.after, "env")))
    json_array_append_new(
        e->warnings,
        json_sprintf("%s: environment variables are exported as literal values, including any from ${env.X}: check %s for credentials", id, file));
  json_array_append_new(e->written, json_pack("{s:s, s:s, s:[]}", "service", id, "file", file, "fields"));
  return 0;
}

static void report_compose_field(struct exporter *e, const json_t *deployed, const json_t *field, const char *file) {
  const char *name = json_text(field, "field");
  AUTO_JSON json_t *fields = spec_fields(json_object_get(deployed, "spec"));
  const json_t *value = json_object_get(fields, name);
  AUTO_FREE char *text = value ? allocated(json_dumps(value, JSON_ENCODE_ANY)) : xstrdup("no value");

  json_array_append_new(e->errors, json_sprintf("%s: %s differs (%s), but export does not write Compose files: edit %s; the cluster has %s",
                                                json_text(deployed, "service"), name, json_text(field, "cause"), file, text));
}

static int update_service(struct exporter *e, const json_t *deployed, struct err *err) {
  const char *id = json_text(deployed, "service");
  AUTO_JSON json_t *local = json_incref(json_object_get(e->local, id));
  const char *file = json_text(local, "file");
  if (json_flag(local, "job") != json_flag(deployed, "job"))
    return err_set(err, ERR_CONFLICT, "%s and the cluster disagree on whether it is a service or a job: deploy or remove the local one", file);

  bool is_compose = strcmp(PB_STR(strrchr(file, '.')), ".toml") != 0;
  json_t *before = json_object_get(local, "spec");
  AUTO_JSON json_t *fields = drift_fields(before, deployed, e->ctl->source);
  AUTO_JSON json_t *taken = allocated(json_object());
  AUTO_JSON json_t *names = allocated(json_array());
  json_each(field, fields) {
    const char *name = json_text(field, "field");
    bool keeps_local = json_flag(field, "local") && !ctl_flag(e->ctl, "overwrite");
    if (is_compose && (!keeps_local || json_flag(field, "edit"))) {
      report_compose_field(e, deployed, field, file);
    } else if (keeps_local) {
      json_array_append_new(e->warnings,
                            json_sprintf("%s: %s keeps its undeployed local value%s", id, name, is_compose ? "" : ": use --overwrite to replace it"));
    } else {
      if (!json_flag(field, "edit") && !ctl_flag(e->ctl, "overwrite"))
        json_array_append_new(
            e->warnings, json_sprintf("%s: %s is replaced, because the file matches an earlier deploy (%s)", id, name, json_text(field, "cause")));
      json_object_set_new(taken, name, json_true());
      json_array_append_new(names, json_string(name));
    }
  }
  if (!json_object_size(taken))
    return 0;

  AUTO_JSON json_t *after = spec_fields_merge(before, json_object_get(deployed, "spec"), taken);
  const struct spec_patch patch = {
      .is_job = json_flag(local, "job"), .before = before, .after = after, .protects_variables = true, .adds_preferred = true};
  if (write_service(e, id, file, &patch, err) < 0)
    return -1;

  json_array_append_new(e->written, json_pack("{s:s, s:s, s:O}", "service", id, "file", file, "fields", names));
  return 0;
}

static int export_service(struct exporter *e, const json_t *deployed, struct err *err) {
  const char *id = json_text(deployed, "service");
  if (json_flag(deployed, "from_repository") && !local_spec(e->local, id)) {
    json_array_append_new(e->warnings, json_sprintf("%s is not exported, because it comes from the project's repository", id));
    return 0;
  }
  if (json_flag(deployed, "rolled_back"))
    return err_set(err, ERR_CONFLICT, "its last rollout failed: deploy a fix, or run `orcactl rollback %s`", id);

  return local_spec(e->local, id) ? update_service(e, deployed, err) : add_service(e, deployed, err);
}

/* ---- the command ---- */

static void print_result(const struct exporter *e) {
  json_each(one, e->written) {
    const json_t *fields = json_object_get(one, "fields");
    printf("%s  %s %s", CLEAN(json_text(one, "file")), json_array_size(fields) ? "update" : "add", CLEAN(json_text(one, "service")));
    for (size_t i = 0; i < json_array_size(fields); i++)
      printf("%s %s", i ? "," : ":", CLEAN(json_as_text(json_array_get(fields, i))));
    putchar('\n');
  }
  if (!json_array_size(e->written) || ctl_flag(e->ctl, "dry-run"))
    puts("No files changed");

  json_each(warning, e->warnings) {
    fprintf(stderr, "warning: %s\n", CLEAN(json_as_text(warning)));
  }
  json_each(error, e->errors) {
    fprintf(stderr, "orcactl: %s\n", CLEAN(json_as_text(error)));
  }
}

/* dir: NULL for a Compose project without an infra directory. */
static int export_all(struct ctl *ctl, const char *dir, const char *project, json_t *local) {
  struct err err;
  AUTO_JSON json_t *cluster = drift_fetch(ctl, project, &err);
  if (!cluster)
    return ctl_fail(ctl, &err);

  AUTO_JSON json_t *drafts = allocated(json_object());
  struct exporter e = {.ctl = ctl, .dir = dir, .local = json_incref(local), .drafts = drafts};
  AUTO_JSON json_t *result = allocated(json_pack("{s:[], s:[], s:[]}", "written", "warnings", "errors"));
  e.written = json_object_get(result, "written");
  e.warnings = json_object_get(result, "warnings");
  e.errors = json_object_get(result, "errors");

  json_each(deployed, cluster) {
    if (export_service(&e, deployed, &err) == 0)
      continue;

    pb_make_utf8(err.msg);
    json_array_append_new(e.errors, json_sprintf("%s was not exported: %s", json_text(deployed, "service"), err.msg));
  }
  json_decref(e.local);

  if (ctl->output == CTL_JSON)
    ctl_print_json(ctl, result);
  else
    print_result(&e);
  return json_array_size(e.errors) ? CTL_FAILED : CTL_OK;
}

static int export_compose(struct ctl *ctl) {
  AUTO(spec_set_free) struct spec_set set = {0};
  AUTO_JSON json_t *body = NULL;
  int code = infra_load(ctl, &set, &body);
  if (code != CTL_OK)
    return code;
  if (!set.service_count)
    return ctl_error(ctl, ERR_INVALID, "the Compose file has no active service: set COMPOSE_PROFILES");

  AUTO_JSON json_t *local = index_services(&set);
  return export_all(ctl, NULL, set.services[0]->project, local);
}

int cmd_export(struct ctl *ctl) {
  if (compose_files_are_meant(ctl))
    return export_compose(ctl);

  struct err err;
  AUTO_FREE char *dir = ctl_infra_dir(ctl, &err);
  if (!dir)
    return ctl_fail(ctl, &err);

  AUTO_JSON json_t *local = read_local(dir, NULL, &err);
  if (!local)
    return ctl_fail(ctl, &err);

  infra_set_source(ctl, dir);
  return export_all(ctl, dir, ctl_value(ctl, "project"), local);
}
