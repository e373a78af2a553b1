#include "orca-apiserver/helpers/git/infra_repo.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/bus/pb.h"
#include "common/download.h"
#include "common/image_ref.h"
#include "common/json.h"
#include "common/spec/formats/misplaced_files.h"
#include "common/spec/import/import.h"
#include "common/spec/rules/spec_files.h"
#include "common/spec/rules/spec_wasm.h"
#include "common/spec/spec.h"
#include "orca-apiserver/helpers/git/branch.h"
#include "orca-apiserver/helpers/git/compose_builds.h"
#include "orca-apiserver/helpers/git/git.h"
#include "orca-apiserver/helpers/git/registry_module.h"

#define DEPTH 50 /* commits: enough to see whether a push was forced */
#define SECONDS_MAX 60
#define FAULTS_LISTED 20
#define NEW_MODULES_MAX ((size_t)128 << 20) /* bytes that one commit may add */
#define TEXT_MAX ((size_t)64 << 10)

static const json_t *environment; /* spec_resolve_env() passes no argument to its lookup */

/* Whether the commit that was deployed last is no longer in the branch. Unknown (false) where the branch has grown by more than was fetched. */
static bool is_forced(const char *last, const char *commit) {
  char count[32], none[8];
  const char *const ancestor[] = {"merge-base", "--is-ancestor", last, commit, NULL}, *const list[] = {"rev-list", "--count", commit, NULL};
  return *last && git_line(ancestor, none, sizeof none) < 0 && git_line(list, count, sizeof count) == 0 && atoi(count) < DEPTH;
}

static int check_signature(const json_t *request, const char *commit, struct err *err) {
  struct buf signers = BUF_INIT(TEXT_MAX), output = BUF_INIT(TEXT_MAX);
  size_t i;
  json_t *one;
  json_array_foreach(json_object_get(request, "signers"), i, one) buf_printf(&signers, "* %s\n", json_is_string(one) ? json_string_value(one) : "");
  const char *const args[] = {"-c", "gpg.ssh.allowedSignersFile=signers", "verify-commit", commit, NULL};
  int rc = home_write("signers", buf_str(&signers), err);
  if (rc == 0 && (rc = git_run(args, true, &output, err)) > 0)
    rc = err_set(err, ERR_DENIED, "[git] require_signed: the commit is not signed by any key in `signers`");
  buf_free(&signers);
  buf_free(&output);
  return rc;
}

/* ---- the infra directory ---- */

static const char *from_environment(const char *name) {
  return json_string_value(json_object_get(environment, name));
}

void answer_add_faults(const struct spec_faults *faults, json_t *answer) {
  json_t *list = json_array();
  for (size_t i = 0; i < faults->count && i < FAULTS_LISTED; i++) {
    struct buf text = BUF_INIT(TEXT_MAX);
    spec_fault_print(&faults->list[i], &text);
    json_array_append_new(list, json_string(buf_str(&text)));
    buf_free(&text);
  }
  json_object_set_new(answer, "faults", list);
}

/* The first of what is left out of Compose files, else the first note. */
static void sum_up_notes(const json_t *notes, json_t *answer) {
  const json_t *first = json_array_get(notes, 0);
  json_each(note, notes) if (json_flag(note, "left_out") && !json_flag(first, "left_out")) first = note;
  if (!first)
    return;
  char *text = import_note_text(first);
  size_t more = json_array_size(notes) - 1;
  json_object_set_new(answer, "differs", more ? json_sprintf("%s (and %zu more: `orcactl plan` lists them)", text, more) : json_string(text));
  free(text);
}

/* The login of a registry for a project: the project's own, else that of all projects. */
static const json_t *login_for(const json_t *registries, const char *project, const char *host) {
  const json_t *found = NULL;
  size_t i;
  json_t *one;
  json_array_foreach(registries, i, one) {
    const char *of = json_text(one, "project");
    if (strcmp(json_text(one, "host"), host) == 0 && (strcmp(of, project) == 0 || (!*of && !found)))
      found = one;
  }
  return found;
}

static int get_module(void *arg, const char *project, const char *module, struct buf *to, struct err *err) {
  const json_t *registries = arg;
  const char *image = spec_wasm_image(module);
  struct image_ref ref;
  if (!image)
    return download(module, to, err);
  return registry_module_get(image, image_ref_parse(image, &ref) == 0 ? login_for(registries, project, ref.registry) : NULL, to, err);
}

static bool is_listed(const json_t *hashes, const char *sha256) {
  json_each(one, hashes) if (strcmp(json_as_text(one), sha256) == 0) return true;
  return false;
}

/* The deploy need not carry the parts of modules and large files that the cluster has. */
static int drop_stored_parts(struct spec_set *set, const json_t *stored, struct err *err) {
  size_t kept = 0, bytes = 0;
  json_t *parts = spec_set_parts(set);
  for (size_t i = 0; i < set->file_count; i++) {
    bool part = json_object_get(parts, set->files[i].sha256) != NULL;
    if (part && is_listed(stored, set->files[i].sha256)) {
      free(set->files[i].content);
      continue;
    }
    bytes += part ? set->files[i].len : 0;
    set->files[kept++] = set->files[i];
  }
  set->file_count = kept;
  json_decref(parts);
  return bytes <= NEW_MODULES_MAX
             ? 0
             : err_set(err, ERR_TOO_LARGE,
                       "the commit adds %zu MiB of modules and large files, which exceeds the limit of %zu MiB: push them separately", bytes >> 20,
                       NEW_MODULES_MAX >> 20);
}

static int read_deploy(const json_t *request, json_t *answer, struct err *err) {
  const char *of = json_text(request, "environment");
  json_t *registries = json_object_get(request, "registries");
  struct spec_set set = {0};
  struct spec_faults faults = {0};
  struct buf unread = BUF_INIT(TEXT_MAX);
  json_t *deploy = NULL;
  json_t *none = json_object();
  int rc = spec_read_environment("files", of, json_is_object(environment) ? environment : none, &set, &faults, err);
  json_decref(none);
  if (rc == 0)
    rc = compose_builds_name_repo(&set, request, err);
  if (rc == 0 && misplaced_files_find("files", &set, &unread)) /* its services would seem to have left the repository */
    rc = err_set(err, ERR_INVALID, "%.*s", (int)strcspn(buf_str(&unread), "\n"), buf_str(&unread));
  if (rc == 0 && spec_resolve_env(&set, from_environment, &faults) < 0) {
    rc = spec_faults_err(&faults, err);
    err_context(err, "${env.X} values come from [git] env");
  }
  if (rc == 0)
    rc = spec_get_modules(&set, get_module, registries, err);
  if (rc == 0)
    rc = drop_stored_parts(&set, json_object_get(request, "stored_parts"), err);
  if (rc == 0 && !(deploy = spec_set_to_json(&set)))
    rc = err_set(err, ERR_MEMORY, "not enough memory for a deploy");
  json_t *encrypted = rc == 0 ? spec_read_encrypted("files", &set, err) : NULL;
  if (rc == 0 && !encrypted)
    rc = -1;
  if (deploy)
    json_object_set_new(answer, "deploy", deploy);
  if (encrypted)
    json_object_set_new(answer, "encrypted", encrypted);
  answer_add_faults(&faults, answer);
  sum_up_notes(set.notes, answer);
  buf_free(&unread);
  spec_faults_free(&faults);
  spec_set_free(&set);
  return rc;
}

static int read_repo(const json_t *request, json_t *answer, struct err *err) {
  char commit[GIT_COMMIT_MAX];
  const char *last = json_text(request, "last");
  environment = json_object_get(request, "env");
  bool again = json_is_true(json_object_get(request, "again"));
  if (git_open(json_text(request, "home"), SECONDS_MAX, err) < 0)
    return -1;
  int unchanged = again ? 0 : branch_is_at(request, last, answer, err);
  if (unchanged)
    return unchanged < 0 ? -1 : 0;
  if (branch_fetch(request, DEPTH, answer, commit, err) < 0)
    return -1;
  if (strcmp(commit, last) == 0 && !again)
    return 0;
  commit_add_subject(commit, answer);
  json_object_set_new(answer, "forced", json_boolean(is_forced(last, commit)));
  if ((json_is_true(json_object_get(request, "require_signed")) && check_signature(request, commit, err) < 0) || commit_write_files(commit, err) < 0)
    return -1;
  int rc = read_deploy(request, answer, err);
  home_remove("files");
  return rc;
}

json_t *infra_repo_read(const json_t *request) {
  struct err err = {0};
  json_t *answer = json_object();
  if (answer && read_repo(request, answer, &err) < 0) {
    pb_make_utf8(err.msg);
    json_object_set_new(answer, "error", json_string(err.msg));
  }
  return answer;
}
