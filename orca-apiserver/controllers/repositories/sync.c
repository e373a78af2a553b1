#include "orca-apiserver/controllers/repositories/sync.h"

#include <inttypes.h>
#include <stdarg.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/application/app_files.h"
#include "common/text_elide.h"
#include "orca-apiserver/controllers/builds/builds.h"
#include "orca-apiserver/git/push_rehearsal.h"
#include "orca-apiserver/controllers/repositories/commit_plan.h"
#include "orca-apiserver/controllers/repositories/link_status.h"
#include "orca-apiserver/deploy/build_request.h"
#include "orca-apiserver/deploy/edits/repository_deploy.h"
#include "orca-apiserver/deploy/previews/preview_secrets.h"
#include "orca-apiserver/deploy/previews/preview_spec.h"
#include "orca-apiserver/git/app_repo_task.h"
#include "orca-apiserver/git/git_task.h"
#include "orca-apiserver/rest/build_files.h"
#include "orca-apiserver/rest/own_request.h"
#include "orca-apiserver/state/build_records.h"
#include "orca-apiserver/controllers/repositories/sync_due.h"

#define NOTES_MAX 30u
#define RETRIES_MAX 6u /* after 1, 2, 4, 8, 16 and 32 seconds */

enum phase { READING, CHECKING, PROVIDING, CHOOSING, BUILDING, REHEARSING, CHECKING_HEAD, STARTING, POSTING, RETRYING, ENDING, DONE };

struct sync {
  struct controller *controller;
  const struct controller_context *ctx;
  Model__RepositoryLink *link; /* as it was at the start */
  enum phase phase, after_commit;
  int64_t requested_ms; /* a later rollback takes precedence over the deploy */
  bool superseded;      /* the branch has moved during the rehearsal */
  bool overwrite;
  bool applies_secrets; /* settings may have come with secrets, and have not been deployed yet */

  struct git_task *task;
  struct own_request *request;
  struct push_rehearsal *rehearsal;
  char *rehearsed; /* its parameter for the deploy; NULL: it has not passed */
  int pack;        /* the fetched commit, until it is offered to a build; -1: none */
  json_t *answer;  /* of orca-git, without "deploy" */
  struct commit_plan plan;

  unsigned retries;
  int64_t retry_at; /* by the loop's clock */
  char *claim;      /* the parameter for repository_deploy_guard(); NULL until the services are claimed */

  char build_service[64]; /* "": no build is running or has failed */
  uint64_t build_number;

  /* The result. REPOSITORY_NEW means that no new commit was read, and `message` then has the error of the fetch, if any. */
  Model__RepositoryState state;
  char message[REPOSITORY_MESSAGE_MAX];
  char deploy[DEPLOY_ID_MAX];
  json_t *notes, *missing_secrets;
};

static void enter(struct sync *s, enum phase phase) {
  s->phase = phase;
  controller_run_within(s->controller, 0);
}

static void end_with(struct sync *s, Model__RepositoryState state, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
static void end_with(struct sync *s, Model__RepositoryState state, const char *fmt, ...) {
  va_list args;
  va_start(args, fmt);
  text_vformat_elided(s->message, sizeof s->message, fmt, args);
  va_end(args);

  s->state = state;
  enter(s, ENDING);
}

static void fail(struct sync *s, const char *why) {
  end_with(s, MODEL__REPOSITORY_STATE__REPOSITORY_FAILED, "%s", why);
}

static void add_notes(struct sync *s, const json_t *notes) {
  json_each(note, notes) {
    char text[REPOSITORY_MESSAGE_MAX];
    api_message_copy(text, sizeof text, json_as_text(note));
    if (json_array_size(s->notes) < NOTES_MAX)
      json_array_append_new(s->notes, json_string(text));
  }
}

/* ---- the deploy ---- */

static void on_rehearsed(void *arg, const char *parameter, int status, const char *error);
static void check_head(struct sync *s);

/* Whoever may push to the branch is a deployer of this project, and nothing more. mode: one more parameter. Without `done`, the
 * deploy is only rehearsed. */
static void post_deploy(struct sync *s, const char *mode, own_request_fn *done) {
  const Model__RepositoryLink *link = s->link;
  const struct api_principal who = api_principal_of_project(REPOSITORY_ACTOR, API_ROLE_DEPLOYER, link->preview_of ? link->preview_of : link->project);
  const char *const query[] = {"prune",
                               s->overwrite ? "overwrite" : "overwrite=false",
                               s->applies_secrets ? "apply_secrets" : "apply_secrets=false",
                               mode,
                               s->claim,
                               s->rehearsed,
                               NULL};
  const struct controller_request request = {.who = &who,
                                             .method = "POST",
                                             .path = "/api/v1/deploy",
                                             .body = spec_set_to_json(&s->plan.set),
                                             .query = query,
                                             .by_preview = link->preview_of != NULL,
                                             .by_repository = link->project,
                                             .done = done,
                                             .arg = s};
  struct err err;
  if (done)
    s->request = s->ctx->requests->start(s->ctx->host, &request, &err);
  else
    s->rehearsal = push_rehearsal_start(s->ctx, request, on_rehearsed, &err);
  if (!s->request && !s->rehearsal)
    fail(s, err.msg);
}

static void retry_later(struct sync *s) {
  s->retry_at = loop_now(s->ctx->loop) + (NS_PER_SEC << s->retries++);
  enter(s, RETRYING);
}

static void on_rehearsed(void *arg, const char *parameter, int status, const char *error) {
  struct sync *s = arg;
  push_rehearsal_free(TAKE(s->rehearsal));
  api_set_text(&s->rehearsed, parameter);

  if (!error && push_was_rehearsed(parameter))
    check_head(s);
  else if (!error)
    enter(s, CHOOSING);
  else if (own_request_is_transient(status) && s->retries < RETRIES_MAX)
    retry_later(s);
  else
    fail(s, error);
}

static void on_refused(struct sync *s, int status, const json_t *refusal) {
  if (own_request_is_transient(status) && s->retries < RETRIES_MAX) {
    retry_later(s);
    return;
  }

  char why[REPOSITORY_MESSAGE_MAX];
  commit_plan_explain(&s->plan, refusal, why);
  if (own_request_is_transient(status))
    end_with(s, MODEL__REPOSITORY_STATE__REPOSITORY_FAILED, "%s; run `orcactl repo sync -p %s` to retry", why, s->link->project);
  else
    fail(s, why);
}

/* A commit that changes nothing shares the result of the deploy that is still rolling out its specs, and may yet revert them. */
static const char *deploy_to_follow(const struct sync *s, const json_t *answer) {
  const Model__Deploy *earlier = repository_open_deploy(s->ctx->cache, s->link->project);
  if (*json_text(answer, "deploy") || !earlier || earlier->returning)
    return json_text(answer, "deploy");
  return PB_STR(earlier->id);
}

static void note_stopped_services(struct sync *s) {
  AUTO_JSON json_t *notes = allocated(json_array());
  for (size_t i = 0; s->plan.merged[i]; i++) {
    const char *project = s->link->project, *name = s->plan.merged[i]->name;
    const Model__Service *service = api_cache_service(s->ctx->cache, project, name, NULL);
    const Model__Job *job = api_cache_job(s->ctx->cache, project, name, NULL);
    if ((service && service->stopped && !service->paused) || (job && job->suspended))
      json_array_append_new(notes, json_sprintf("%s stays stopped: start it with `orcactl %sstart %s/%s`", name, job ? "job " : "", project, name));
  }
  add_notes(s, notes);
}

static void on_posted(void *arg, int status, const json_t *answer) {
  struct sync *s = arg;
  if (status >= 400) {
    on_refused(s, status, answer);
  } else {
    api_text_copy(s->deploy, sizeof s->deploy, deploy_to_follow(s, answer));
    note_stopped_services(s);
    add_notes(s, json_object_get(answer, "warnings"));
    end_with(s, MODEL__REPOSITORY_STATE__REPOSITORY_DEPLOYING, "rolling out");
  }
  own_request_free(TAKE(s->request));
}

/* ---- the checks ---- */

static bool hold_for_confirmation(struct sync *s) {
  const Model__RepositoryLink *link = repository_link_get(s->ctx->cache, s->link->project, NULL);
  char why[REPOSITORY_MESSAGE_MAX];
  if (!commit_plan_needs_confirmation(&s->plan, s->ctx->cache, link ? link : s->link, why))
    return false;

  /* The message may be shortened. */
  AUTO_JSON json_t *changes = replaced_services_changes(s->ctx->cache, link ? link : s->link, s->plan.merged);
  add_notes(s, changes);
  end_with(s, MODEL__REPOSITORY_STATE__REPOSITORY_HELD, "%s", why);
  return true;
}

static bool hold_for_secrets(struct sync *s) {
  json_decref(s->missing_secrets);
  s->missing_secrets = commit_plan_missing_secrets(&s->plan, s->ctx->cache);
  size_t count = json_array_size(s->missing_secrets);
  if (!count)
    return false;

  const char *first = json_as_text(json_array_get(s->missing_secrets, 0));
  AUTO_FREE char *others = count > 1 ? xasprintf(" (and %zu more)", count - 1) : xstrdup("");
  end_with(s, MODEL__REPOSITORY_STATE__REPOSITORY_HELD, "secret %s is missing%s: the deploy continues after `orcactl secrets set %s -p %s`", first,
           others, first, s->link->project);
  return true;
}

/* Returns a transaction with the secrets that a preview lacks and can get from its project, or NULL. */
static struct storec_txn *provide_secrets(struct sync *s, uint64_t link_mod) {
  const Model__Preview *preview = s->link->preview_of ? preview_get(s->ctx->cache, s->link->project, NULL) : NULL;
  AUTO_JSON json_t *missing = commit_plan_missing_secrets(&s->plan, s->ctx->cache);
  struct storec_txn *txn = storec_txn_new();
  struct err err;

  if (preview && preview_add_missing_secrets(s->ctx->writer, s->ctx->keyring, preview, missing, txn, &err) < 0) {
    fail(s, err.msg);
  } else if (storec_txn_request(txn)->n_success) {
    char key[KEY_MAX];
    key_named(key, KEY_REPOSITORIES, s->link->project);
    storec_if_mod_revision(txn, key, link_mod); /* the removal of the preview deletes it */
    s->after_commit = PROVIDING;
    return txn;
  } else if (!hold_for_secrets(s)) {
    s->phase = CHOOSING;
  }

  storec_txn_free(txn);
  return NULL;
}

/* The dry run comes before any build, which could otherwise use a secret or a node that the project may not use. */
static void on_checked(void *arg, int status, const json_t *answer) {
  struct sync *s = arg;
  if (status >= 400)
    on_refused(s, status, answer);
  else if (!hold_for_confirmation(s))
    enter(s, PROVIDING);
  own_request_free(TAKE(s->request));
}

static void start_check(struct sync *s) {
  s->phase = CHECKING;
  api_set_text(&s->rehearsed, NULL);
  post_deploy(s, "dry_run", on_checked);
}

/* ---- the fetch ---- */

static void on_read(void *arg, json_t *answer, const struct err *err) {
  struct sync *s = arg;
  const char *error = err ? err->msg : json_text(answer, "error");
  const json_t *faults = json_object_get(answer, "faults");
  s->task = NULL;
  s->answer = json_copy(answer);
  json_object_del(s->answer, "deploy");

  if (!json_flag(answer, "changed")) {
    end_with(s, MODEL__REPOSITORY_STATE__REPOSITORY_NEW, "%s", error);
    return;
  }
  if (*error) {
    add_notes(s, json_array_size(faults) > 1 ? faults : NULL);
    fail(s, json_array_size(faults) ? json_as_text(json_array_get(faults, 0)) : error);
    return;
  }

  struct err why;
  add_notes(s, json_object_get(answer, "notes"));
  if (commit_plan_init(&s->plan, s->ctx->cache, s->ctx->keyring, s->link, answer, s->overwrite, &why) < 0) {
    fail(s, why.msg);
    return;
  }

  kept_domain_add_note(&s->plan.kept_domain, s->link->project, s->notes);
  start_check(s);
  controller_run_within(s->controller, 0); /* another link may wait for its turn to read */
}

/* A preview reads its own branch with the settings of its project. */
static json_t *request_of(const struct sync *s, struct err *err) {
  const Model__RepositoryLink *link = s->link;
  const Model__RepositoryLink *origin = link->preview_of ? repository_link_get(s->ctx->cache, link->preview_of, NULL) : link;
  if (!origin || strcmp(PB_STR(origin->repo), link->repo) != 0) {
    err_set(err, ERR_UNPROCESSABLE, "%s is no longer connected to this repository: run `orcactl preview rm %s`", link->preview_of, link->project);
    return NULL;
  }

  Model__RepositoryLink settings = *origin; /* shares its parts */
  settings.branch = link->branch;
  return app_repo_request(s->ctx->cache, s->ctx->keyring, s->ctx->config, &settings, false, err);
}

static void on_head(void *arg, json_t *answer, const struct err *err) {
  struct sync *s = arg;
  const char *error = err ? err->msg : json_text(answer, "error");
  s->task = NULL;
  s->superseded = json_flag(answer, "changed");

  if (s->superseded)
    enter(s, DONE); /* the record stays unfinished, so sync_due() starts again with the same requests */
  else if (*error)
    end_with(s, MODEL__REPOSITORY_STATE__REPOSITORY_FAILED, PUSH_HEAD_UNKNOWN ": %s; run `orcactl repo sync -p %s` to retry", error,
             s->link->project);
  else
    enter(s, CHOOSING);
}

/* The commit may have been reverted during its rehearsal. */
static void check_head(struct sync *s) {
  struct err err;
  json_t *request = request_of(s, &err);
  s->phase = CHECKING_HEAD;

  if (request) {
    json_object_update_new(json_object_get(request, "application"),
                           allocated(json_pack("{s:s, s:b, s:b}", "last", json_text(s->answer, "commit"), "poll", true, "skip_files", true)));
    s->task = git_task_start(s->ctx->loop, request, on_head, s, &err);
  }
  if (!s->task)
    on_head(s, NULL, &err);
}

static int start_reading(struct sync *s, bool force, struct err *err) {
  s->pack = build_file_new(err);
  json_t *request = s->pack < 0 ? NULL : request_of(s, err);
  if (!request)
    return -1;

  const Model__Preview *preview = preview_get(s->ctx->cache, s->link->project, NULL);
  json_object_update_new(json_object_get(request, "application"),
                         json_pack("{s:s, s:b, s:b, s:b}", "last", force ? "" : PB_STR(repository_status(s->link)->commit), "poll",
                                   !repository_is_requested(s->link), "pack", true, "skip_files", preview && preview->fork));

  s->task = git_task_start_with_file(s->ctx->loop, request, s->pack, on_read, s, err);
  return s->task ? 0 : -1;
}

struct sync *sync_start(struct controller *controller, const Model__RepositoryLink *link, bool force, int64_t requested_ms) {
  struct sync *s = xcalloc(1, sizeof *s);
  s->controller = controller;
  s->ctx = controller->ctx;
  s->link = link_edit(link);
  s->requested_ms = requested_ms;
  s->overwrite = link->overwrite > repository_status(link)->handled;
  s->applies_secrets = repository_has_new_settings(s->ctx->cache, link);
  s->notes = allocated(json_array());

  struct err err;
  if (start_reading(s, force, &err) < 0)
    end_with(s, MODEL__REPOSITORY_STATE__REPOSITORY_NEW, "%s", err.msg);
  return s;
}

void sync_free(struct sync *s) {
  if (!s)
    return;

  git_task_cancel(s->task);
  own_request_free(s->request);
  if (s->pack >= 0)
    close(s->pack);
  builds_offer_pack(s->controller->set, s->link->project, -1);

  commit_plan_fini(&s->plan);
  json_decref(s->answer);
  json_decref(s->notes);
  json_decref(s->missing_secrets);
  push_rehearsal_free(s->rehearsal);
  free(s->rehearsed);
  free(s->claim);
  pb_free(s->link);
  free(s);
}

/* ---- the record ---- */

static void record_fetch(const struct sync *s, Model__RepositoryLink *link) {
  api_set_text(&link->status->fetch_error, NULL);
  if (*json_text(s->answer, "known_hosts"))
    api_set_text(&link->status->known_hosts, json_text(s->answer, "known_hosts"));
  if (!*PB_STR(link->branch))
    api_set_text(&link->branch, json_text(s->answer, "branch"));
}

static void record_commit(const struct sync *s, Model__RepositoryLink *link, Model__RepositoryState state, const char *message) {
  Model__RepositoryStatus *status = link->status;
  record_fetch(s, link);

  PB_SET(status, state, state);
  PB_SET(status, updated_ms, controller_now_ms(s->ctx));
  api_set_text(&status->commit, json_text(s->answer, "commit"));
  api_set_text(&status->subject, json_text(s->answer, "subject"));
  api_set_text(&status->message, message);
  link_set_strings(&status->notes, &status->n_notes, s->notes);
  link_set_strings(&status->missing_secrets, &status->n_missing_secrets, s->missing_secrets);

  api_set_text(&status->build_service, *s->build_service ? s->build_service : NULL);
  PB_SET(status, build_number, s->build_number);
  api_set_text(&status->deploy, *s->deploy ? s->deploy : NULL);
  PB_SET(status, applied, false);
}

static void request_build(struct sync *s, const Model__ServiceSpec *spec, Model__Build *inputs, Model__RepositoryLink *link, struct storec_txn *txn) {
  inputs->spec = api_copy_or_new(spec, &model__service_spec__descriptor);
  api_set_text(&inputs->spec->build->repo, link->repo);
  api_set_text(&inputs->spec->build->branch, json_text(s->answer, "branch"));
  api_set_text(&inputs->commit, s->plan.commit);
  api_set_text(&inputs->subject, json_text(s->answer, "subject"));
  api_set_text(&inputs->known_hosts, json_text(s->answer, "known_hosts"));

  if (s->pack >= 0)
    builds_offer_pack(s->controller->set, link->project, s->pack);
  s->pack = -1;

  api_text_copy(s->build_service, sizeof s->build_service, spec->name);
  s->build_number = build_request_for_deploy(s->ctx->writer, spec, inputs, REPOSITORY_ACTOR, NULL, txn);

  AUTO_FREE char *message = xasprintf("building %s", spec->name);
  record_commit(s, link, MODEL__REPOSITORY_STATE__REPOSITORY_BUILDING, message);
  s->after_commit = BUILDING;
}

/* The names are stored first, so that an interrupted deploy leaves no service without its owner. */
static void claim_services(struct sync *s, Model__RepositoryLink *link) {
  Model__RepositoryStatus *status = link->status;
  AUTO_JSON json_t *names = allocated(json_strings(status->services, status->n_services));
  AUTO_JSON json_t *images = allocated(json_object());
  for (size_t i = 0; s->plan.merged[i]; i++) {
    const char *name = s->plan.merged[i]->name;
    if (!json_object_get(s->plan.own, name))
      continue;

    json_object_set_new(images, name, json_string(json_text(s->plan.images, name)));
    if (!repository_owns(link, name))
      json_array_append_new(names, json_string(name));
  }
  link_set_strings(&status->services, &status->n_services, names);
  link_set_images(status, images);
  kept_domain_store(&s->plan.kept_domain, link);

  /* A file that is added later, such as a compose.yaml for development, must not replace production's services. */
  const char *file = json_text(s->answer, "file");
  if (!link->preview_of && (!*PB_STR(link->file) || strcmp(link->file, APP_FILES_OPTIONAL_PROCFILE) == 0))
    api_set_text(&link->file, strcmp(file, APP_FILES_NO_FILE) == 0 ? APP_FILES_OPTIONAL_PROCFILE : file);

  record_commit(s, link, MODEL__REPOSITORY_STATE__REPOSITORY_DEPLOYING, "rolling out");
  s->after_commit = STARTING;

  AUTO_FREE char *claim = repository_claim(link);
  free(s->claim);
  s->claim = xasprintf("claim=%s", claim);
}

static void choose_images(struct sync *s, Model__RepositoryLink *link, struct storec_txn *txn) {
  s->build_service[0] = 0;
  s->build_number = 0;

  struct err err;
  int64_t since_ms = sync_commit_time(s->ctx->cache, s->link, json_text(s->answer, "commit"), s->requested_ms);
  if (repository_deploy_check_rollbacks(s->ctx->cache, link, since_ms, &err) < 0) {
    fail(s, err.msg);
    return;
  }

  for (;;) {
    const Model__ServiceSpec *spec;
    AUTO_PB Model__Build *inputs = pb_new(&model__build__descriptor);
    if (commit_plan_next_build(&s->plan, s->ctx->cache, &spec, inputs, &err) < 0) {
      fail(s, err.msg);
      return;
    }
    if (!spec)
      break;

    const char *image = builds_find_image(s->ctx->cache, spec, inputs->sources, controller_now_ms(s->ctx));
    if (!*image) {
      request_build(s, spec, inputs, link, txn);
      return;
    }
    commit_plan_set_image(&s->plan, spec->name, image);
  }

  if (hold_for_confirmation(s)) /* a service may have been created during the builds */
    return;

  AUTO_JSON json_t *body = s->rehearsed || link->preview_of ? NULL : allocated(spec_set_to_json(&s->plan.set));
  if (!body || !push_may_need_rehearsal(s->ctx->cache, body, link->project)) {
    claim_services(s, link);
    return;
  }

  record_commit(s, link, MODEL__REPOSITORY_STATE__REPOSITORY_BUILDING, "rehearsing");
  s->after_commit = REHEARSING;
}

static void follow_build(struct sync *s) {
  const char *project = s->link->project;
  const Model__Build *build = api_build_get(s->ctx->cache, project, s->build_service, s->build_number, NULL);

  if (!build) {
    end_with(s, MODEL__REPOSITORY_STATE__REPOSITORY_FAILED, "%s was removed during its build: run `orcactl repo sync -p %s`", s->build_service,
             project);
  } else if (build->state == MODEL__BUILD_STATE__BUILD_FAILED && s->retries < RETRIES_MAX && sync_build_lost_node(build, s->retries > 0)) {
    retry_later(s);
  } else if (build->state == MODEL__BUILD_STATE__BUILD_FAILED) {
    end_with(s, MODEL__REPOSITORY_STATE__REPOSITORY_FAILED, "build %" PRIu64 " of %s failed: %s; push a fix, or run `orcactl repo sync -p %s`",
             build->number, s->build_service, PB_STR(build->error), project);
  } else if (build->state == MODEL__BUILD_STATE__BUILD_SUCCEEDED) {
    commit_plan_set_image(&s->plan, s->build_service, PB_STR(build->image));
    s->phase = CHOOSING;
  }
}

static void record_end(struct sync *s, Model__RepositoryLink *link, struct storec_txn *txn) {
  Model__RepositoryStatus *status = link->status;
  PB_SET(status, handled, s->link->requested);
  s->after_commit = DONE;

  if (s->state == MODEL__REPOSITORY_STATE__REPOSITORY_NEW && *s->message) {
    if (!*PB_STR(status->fetch_error))
      writer_service_event(s->ctx->writer, txn, NULL, "repository.fetch_failed", link->project, "", "%s", s->message);
    api_set_text(&status->fetch_error, s->message);
    return;
  }

  PB_SET(status, fetched, s->link->requested);
  if (s->state == MODEL__REPOSITORY_STATE__REPOSITORY_NEW) {
    record_fetch(s, link);
    return;
  }

  record_commit(s, link, s->state, s->message);
  if (s->state == MODEL__REPOSITORY_STATE__REPOSITORY_DEPLOYING)
    PB_SET(status, applied, true);
  else
    link_finish(s->ctx->writer, link, s->state, s->message, txn);
}

struct storec_txn *sync_step(struct sync *s, const Model__RepositoryLink *stored, uint64_t mod) {
  struct storec_txn *secrets = s->phase == PROVIDING ? provide_secrets(s, mod) : NULL;
  if (secrets)
    return secrets;

  if (s->phase == RETRYING && loop_now(s->ctx->loop) >= s->retry_at)
    start_check(s);
  if (s->phase == BUILDING)
    follow_build(s);
  if (s->phase == REHEARSING && !s->rehearsal)
    post_deploy(s, NULL, NULL);
  if (s->phase == STARTING) {
    s->phase = POSTING;
    post_deploy(s, commit_plan_is_atomic(&s->plan, s->ctx->cache) ? "atomic" : "atomic=false", on_posted);
  }
  if (s->phase != CHOOSING && s->phase != ENDING)
    return NULL;

  AUTO_PB Model__RepositoryLink *link = link_edit(stored);
  struct storec_txn *txn = storec_txn_new();
  if (s->phase == CHOOSING)
    choose_images(s, link, txn);
  if (s->phase == ENDING)
    record_end(s, link, txn);

  /* A poll without news writes nothing. */
  if (!storec_txn_ops(txn) && pb_equal(&link->base, &stored->base)) {
    storec_txn_free(txn);
    sync_stored(s);
    return NULL;
  }

  api_put(txn, API_REPOSITORIES, link->project, mod, &link->base);
  return txn;
}

void sync_stored(struct sync *s) {
  enter(s, s->after_commit);
}

bool sync_is_reading(const struct sync *s) {
  return s->phase == READING;
}

bool sync_stores_secrets(const struct sync *s) {
  return s->phase == PROVIDING;
}

bool sync_is_done(const struct sync *s) {
  return s->phase == DONE;
}

bool sync_found_unannounced_commit(const struct sync *s, const Model__RepositoryLink *link) {
  return s->superseded && link->requested == s->link->requested;
}

bool sync_is_for(const struct sync *s, const Model__RepositoryLink *link) {
  return link && link->configured == s->link->configured && link->connected_ms == s->link->connected_ms;
}

bool sync_awaits(const struct sync *s, const Model__Build *build) {
  return s->phase == BUILDING && s->build_number == build->number && strcmp(s->build_service, PB_STR(build->service)) == 0;
}
