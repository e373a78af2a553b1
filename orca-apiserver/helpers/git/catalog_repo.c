#include "orca-apiserver/helpers/git/catalog_repo.h"

#include <errno.h>
#include <stdlib.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/formats/mount_files.h"
#include "common/spec/import/to_toml.h"
#include "common/spec/templates/catalogues/template_project.h"
#include "orca-apiserver/helpers/git/branch.h"
#include "orca-apiserver/helpers/git/git.h"

#define SECONDS_MAX 100 /* the API server waits for 120 */
#define TEXT_MAX ((size_t)4 << 20)

static int add_deploy(const struct template_project *made, json_t *answer, struct err *err) {
  AUTO(spec_set_free) struct spec_set set = {0};
  AUTO(spec_faults_free) struct spec_faults faults = {0};
  const struct compose_input input = {.source = &made->folder.source};
  if (import_add_to_set(&made->project, &input, true, &(struct mount_files){.set = &set}, &faults) < 0)
    return spec_faults_err(&faults, err);

  for (size_t i = 0; i < set.service_count; i++)
    if (set.services[i]->build && !set.services[i]->build->repo)
      return err_set(err, ERR_UNSUPPORTED, "%s is built from the template's files: use `orcactl template add`", set.services[i]->name);

  json_t *secrets = allocated(json_object());
  json_object_update(secrets, json_object_get(set.initial_secrets, made->project.name));
  json_object_update(secrets, json_object_get(set.secrets, made->project.name));
  json_object_set_new(answer, "secrets", secrets);

  AUTO_JSON json_t *policy = spec_policy_needed(&set), *cluster = json_pack("{s:O}", "policy", policy);
  AUTO_BUF struct buf text = BUF_INIT(TEXT_MAX);
  if (json_object_size(policy) && spec_json_to_toml(cluster, &text) < 0)
    return err_set(err, ERR_MEMORY, "not enough memory for the policy");
  json_object_set_new(answer, "policy", json_string(buf_str(&text)));

  json_t *deploy = spec_set_to_json(&set);
  json_object_del(deploy, "secrets");
  json_object_del(deploy, "initial_secrets");
  json_object_del(deploy, "inactive");
  return json_object_set_new(answer, "deploy", deploy) < 0 ? err_set(err, ERR_MEMORY, "not enough memory for a deploy") : 0;
}

static int render(const json_t *request, json_t *answer, struct err *err) {
  /* Generated passwords are written to a temporary directory, which must be private. */
  if (setenv("TMPDIR", json_text(request, "home"), 1) < 0)
    return err_errno(err, errno, "TMPDIR");

  const char *name = json_text(request, "template");
  AUTO(template_use_free) struct template_use use = {.domain = json_text(request, "domain")};
  AUTO(template_project_free) struct template_project made = {.folder.fd = -1};
  AUTO_BUF struct buf text = BUF_INIT(TEXT_MAX);
  if (catalogue_read_directory("files", name, &use, err) < 0 || template_project_make(&made, &use, name, json_text(request, "project"), err) < 0)
    return -1;
  if (import_to_toml(&made.project, &text, err) < 0)
    return -1;

  json_t *notes = allocated(json_array());
  json_each(note, made.project.notes) {
    AUTO_FREE char *line = import_note_text(note);
    json_array_append_new(notes, json_string(line));
  }
  json_object_set_new(answer, "notes", notes);
  json_object_set_new(answer, "text", json_string(buf_str(&text)));
  return add_deploy(&made, answer, err);
}

static int read_catalog(json_t *request, json_t *answer, struct err *err) {
  char commit[GIT_COMMIT_MAX], branch[256];
  if (git_open(json_text(request, "home"), SECONDS_MAX, err) < 0 || branch_find_default(request, branch, err) < 0)
    return -1;

  pb_make_utf8(branch);
  json_object_set_new(request, "branch", json_string(branch));
  if (branch_fetch(request, 1, answer, commit, err) < 0 || commit_write_files(commit, err) < 0)
    return -1;

  if (*json_text(request, "template"))
    return render(request, answer, err);
  return json_object_set_new(answer, "templates", catalogue_list_directory("files", err));
}

json_t *catalog_repo_read(const json_t *request) {
  struct err err = {0};
  AUTO_JSON json_t *own = allocated(json_deep_copy(request));
  json_t *answer = allocated(json_object());

  if (read_catalog(own, answer, &err) < 0) {
    pb_make_utf8(err.msg);
    json_object_set_new(answer, "error", json_string(err.msg));
  }
  home_remove("files");
  return answer;
}
