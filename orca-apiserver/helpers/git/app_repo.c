#include "orca-apiserver/helpers/git/app_repo.h"

#include <fcntl.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/context/builder.h"
#include "common/helper/helper.h"
#include "common/json.h"
#include "common/spec/application/app_files.h"
#include "common/spec/git_address.h"
#include "common/spec/import/import.h"
#include "common/spec/rules/spec_wasm.h"
#include "orca-apiserver/helpers/git/branch.h"
#include "orca-apiserver/helpers/git/commit_pack.h"
#include "orca-apiserver/helpers/git/git.h"
#include "orca-apiserver/helpers/git/infra_repo.h"
#include "orca-apiserver/helpers/git/repo_outline.h"
#include "orca-apiserver/helpers/git/watched_files.h"

#define SECONDS_MAX 100 /* the API server waits for 120 */
#define TREE_MAX ((size_t)8 << 20)
#define NOTES_MAX 20

/* ---- builds ---- */

static bool names_same_branch(const Model__ServiceBuild *build, const json_t *request) {
  return build->repo && git_address_same(build->repo, json_text(request, "repo")) &&
         (!build->branch || strcmp(build->branch, json_text(request, "branch")) == 0);
}

/* Gives the builds of this commit one form: no repository, and a context relative to the root. */
static void normalize_build(Model__ServiceBuild *build, const char *directory, const json_t *request) {
  if (build->repo && !names_same_branch(build, request))
    return;

  char *context = path_join(build->repo ? "." : directory, build->context ? build->context : ".");
  free(build->context);
  build->context = context;
  free(TAKE(build->repo));
  free(TAKE(build->branch));
  build->in_infra = build->has_in_infra = false;
}

/* Returns whether a pattern with the context's name matches everything that the build can read. */
static bool is_confined_to_context(const Model__ServiceBuild *build, const struct file_source *root) {
  AUTO_FREE char *dockerfile = path_join(build->context, build->dockerfile ? build->dockerfile : "Dockerfile");
  enum file_kind kind = file_source_kind(root, dockerfile);
  if (strcmp(build->context, ".") == 0 || strpbrk(dockerfile, "*?[]\\!# \t") || strpbrk(build->context, "*?[]\\!# \t"))
    return false;

  return file_source_kind(root, build->context) == FILE_KIND_FOLDER &&
         (kind == FILE_KIND_REGULAR || (kind == FILE_KIND_ABSENT && !build->dockerfile));
}

/* Returns the patterns of the files that decide whether the image is built again, or NULL if every commit is built. */
static json_t *watched_patterns(const Model__ServiceBuild *build, const struct file_source *root) {
  if (build->n_watch)
    return json_strings(build->watch, build->n_watch);
  return is_confined_to_context(build, root) ? json_pack("[s]", build->context) : NULL;
}

static int list_tree(const char *commit, struct buf *tree, struct err *err) {
  int rc = git_run((const char *const[]){"ls-tree", "-r", "-z", "--full-tree", commit, NULL}, false, tree, err);
  if (rc > 0 || buf_failed(tree))
    return err_set(err, ERR_TOO_LARGE, "failed to list the repository's files: there may be too many");
  return rc;
}

static int add_watched(const struct spec_set *set, const struct file_source *root, json_t *answer, struct err *err) {
  AUTO_BUF struct buf tree = BUF_INIT(TREE_MAX);
  json_t *digests = allocated(json_object());
  json_object_set_new(answer, "watched", digests);

  for (size_t i = 0; i < set->service_count; i++) {
    const Model__ServiceBuild *build = set->services[i]->build;
    AUTO_JSON json_t *patterns = build && !build->repo ? watched_patterns(build, root) : NULL;
    if (!patterns)
      continue;
    if (!tree.len && list_tree(json_text(answer, "commit"), &tree, err) < 0)
      return -1;

    char digest[WATCHED_DIGEST_MAX];
    AUTO_JSON json_t *request = allocated(json_pack("{s:O, s:s, s:s}", "watch", patterns, "context", build->context, "dockerfile",
                                                    build->dockerfile ? build->dockerfile : "Dockerfile"));
    watched_files_digest(request, buf_str(&tree), tree.len, digest);
    json_object_set_new(digests, set->services[i]->name, json_string(digest));
  }
  return 0;
}

static void add_generated(const struct spec_set *set, const struct file_source *root, json_t *answer) {
  json_t *names = allocated(json_object());
  for (size_t i = 0; i < set->service_count; i++) {
    const Model__ServiceBuild *build = set->services[i]->build;
    if (!build || build->repo || build->dockerfile || build->dockerfile_inline)
      continue;

    AUTO_FREE char *dockerfile = path_join(build->context, "Dockerfile");
    if (file_source_kind(root, dockerfile) == FILE_KIND_ABSENT)
      json_object_set_new(names, set->services[i]->name, json_true());
  }
  json_object_set_new(answer, "generated", names);
}

/* ---- the answer ---- */

static void add_places(const struct spec_set *set, json_t *answer) {
  json_t *places = allocated(json_object());
  for (size_t i = 0; i < set->place_count; i++) {
    const struct spec_place *place = &set->places[i];
    json_object_set_new(places, set->services[i]->name,
                        json_pack("{s:s, s:I, s:O*}", "file", place->file, "line", (json_int_t)place->line, "keys", place->keys));
  }
  json_object_set_new(answer, "places", places);
}

static void add_notes(const struct spec_set *set, const json_t *request, json_t *answer) {
  json_t *notes = allocated(json_array());
  const char *file = json_text(answer, "file");

  /* Only inspections and the deploy that selects the file mention the alternatives. */
  bool is_settled = json_flag(request, "pack") && *json_text(request, "file");
  json_each(other, json_object_get(answer, "files")) {
    if (!is_settled && strcmp(json_as_text(other), file) != 0)
      json_array_append_new(notes, json_sprintf("%s is not deployed: to use it instead of %s, run `orcactl repo connect --file %s`",
                                                json_as_text(other), file, json_as_text(other)));
  }

  /* These concern the directory's default build. */
  if (app_files_format(file) == APP_FILES_FORMAT_PROCFILE && !set->services[0]->n_command) {
    json_array_extend(notes, json_object_get(answer, "warnings"));
    json_array_append(notes, json_object_get(answer, "problem"));
  }

  for (size_t i = 0; i < json_array_size(set->notes) && i < NOTES_MAX; i++) {
    AUTO_FREE char *text = import_note_text(json_array_get(set->notes, i));
    json_array_append_new(notes, json_string(text));
  }
  json_object_set_new(answer, "notes", notes);
}

/* The master must not fetch a URL that the repository chooses. */
static int refuse_remote_module(void *arg, const char *project, const char *module, struct buf *to, struct err *err) {
  (void)arg;
  (void)project;
  (void)module;
  (void)to;
  return err_set(err, ERR_DENIED, "an application repository cannot deploy a remote module: commit the file, or use `orcactl deploy`");
}

/* ---- the files ---- */

static const char *choose_file(const json_t *request, const struct file_source *source, json_t *answer) {
  json_t *files = app_files_find(source);
  json_object_set_new(answer, "files", files);

  const char *file = json_text(request, "file");
  if (!*file)
    file = json_array_size(files) ? json_as_text(json_array_get(files, 0)) : APP_FILES_NO_FILE;
  if (strcmp(file, APP_FILES_OPTIONAL_PROCFILE) == 0)
    file = file_source_kind(source, APP_FILES_PROCFILE) == FILE_KIND_ABSENT ? APP_FILES_NO_FILE : APP_FILES_PROCFILE;

  json_object_set_new(answer, "file", json_string(file));
  json_object_set_new(answer, "format", json_string(app_files_format_text(app_files_format(file))));
  return file;
}

static void choose_builder(const json_t *request, json_t *answer) {
  if (!json_flag(request, "nixpacks") || !builder_is(json_text(answer, "builder"), BUILDER_GENERATED))
    return;

  json_object_set_new(answer, "builder", json_string(BUILDER_NIXPACKS));
  json_object_del(answer, "warnings");
  json_object_del(answer, "problem");
}

static int read_services(const json_t *request, const char *directory, struct spec_set *set, json_t *answer, struct err *err) {
  AUTO_FREE char *path = path_join("files", directory);
  AUTO(folder_source_close) struct folder_source folder = {.fd = -1};
  if (repo_outline_describe(directory, answer, err) < 0 || folder_source_open(&folder, path, true, err) < 0)
    return -1;

  choose_builder(request, answer);
  const struct app_files app = {.source = &folder.source,
                                .file = choose_file(request, &folder.source, answer),
                                .project = json_text(request, "project"),
                                .variables = json_object_get(request, "variables"),
                                .service = json_text(request, "service"),
                                .domain = json_text(request, "domain"),
                                .port = (uint32_t)json_int(request, "port"),
                                .exposed_port = (uint32_t)json_int(answer, "port"),
                                .builder = json_text(answer, "builder")};
  AUTO(spec_faults_free) struct spec_faults faults = {0};
  if (app_files_read(&app, set, &faults) < 0) {
    answer_add_faults(&faults, answer);
    return spec_faults_err(&faults, err);
  }
  return spec_get_modules(set, refuse_remote_module, NULL, err);
}

static int read_files(const json_t *request, json_t *answer, struct err *err) {
  AUTO_FREE char *directory = path_join(".", json_text(request, "directory"));
  AUTO(folder_source_close) struct folder_source root = {.fd = -1};
  if (folder_source_open(&root, "files", true, err) < 0)
    return -1;
  if (file_source_kind(&root.source, directory) != FILE_KIND_FOLDER)
    return err_set(err, ERR_NOT_FOUND, "the repository has no directory %.200s: select one with `orcactl repo connect --path`", directory);

  AUTO(spec_set_free) struct spec_set set = {0};
  if (read_services(request, directory, &set, answer, err) < 0)
    return -1;

  for (size_t i = 0; i < set.service_count; i++)
    if (set.services[i]->build)
      normalize_build(set.services[i]->build, directory, request);
  if (add_watched(&set, &root.source, answer, err) < 0)
    return -1;

  add_generated(&set, &root.source, answer);
  add_places(&set, answer);
  add_notes(&set, request, answer);
  if (json_object_set_new(answer, "deploy", spec_set_to_json(&set)) < 0)
    return err_set(err, ERR_MEMORY, "not enough memory for a deploy");
  return 0;
}

/* ---- the fetch ---- */

static int choose_branch(json_t *request, json_t *answer, struct err *err) {
  if (!*json_text(request, "branch")) {
    char branch[256];
    if (branch_find_default(request, branch, err) < 0)
      return -1;

    pb_make_utf8(branch);
    json_object_set_new(request, "branch", json_string(branch));
  }

  json_object_set(answer, "branch", json_object_get(request, "branch"));
  return 0;
}

/* Returns 1 if the branch has a commit other than "last", 0 if not, or -1. */
static int fetch_new_commit(json_t *request, json_t *answer, char commit[GIT_COMMIT_MAX], struct err *err) {
  if (git_open(json_text(request, "home"), SECONDS_MAX, err) < 0 || choose_branch(request, answer, err) < 0)
    return -1;

  const char *last = json_text(request, "last");
  int unchanged = json_flag(request, "poll") ? branch_is_at(request, last, answer, err) : 0;
  if (unchanged)
    return unchanged < 0 ? -1 : 0;

  if (branch_fetch(request, 1, answer, commit, err) < 0)
    return -1;
  return strcmp(commit, last) != 0;
}

static int read_repo(json_t *request, json_t *answer, struct err *err) {
  bool saves_pack = json_flag(request, "pack");
  if (saves_pack && fcntl(HELPER_FIRST_FILE, F_SETFD, FD_CLOEXEC) < 0)
    return err_set(err, ERR_INTERNAL, "orca-git received no file for the commit: restart orca-apiserver");

  char commit[GIT_COMMIT_MAX];
  int changed = fetch_new_commit(request, answer, commit, err);
  if (changed <= 0)
    return changed;
  if (saves_pack && commit_pack_save(HELPER_FIRST_FILE, err) < 0)
    return -1;

  json_object_set_new(answer, "changed", json_true());
  commit_add_subject(commit, answer);
  if (json_flag(request, "skip_files"))
    return 0;

  int rc = commit_write_files(commit, err);
  if (rc == 0)
    rc = read_files(request, answer, err);
  home_remove("files");
  return rc;
}

json_t *app_repo_read(const json_t *request) {
  struct err err = {0};
  AUTO_JSON json_t *own = allocated(json_deep_copy(request));
  json_t *answer = allocated(json_object());

  if (read_repo(own, answer, &err) < 0) {
    pb_make_utf8(err.msg);
    json_object_set_new(answer, "error", json_string(err.msg));
  }
  return answer;
}
