#include "orcactl/commands/services/deploy_build.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/context/builder.h"
#include "common/context/context.h"
#include "common/crypto/crypto.h"
#include "common/file.h"
#include "common/json.h"
#include "orcactl/commands/services/build_follow.h"
#include "orcactl/core/api.h"
#include "orcactl/infra/encrypted_files.h"
#include "orcactl/infra/infra.h"
#include "orcactl/terminal/text.h"
#include "orcactl/views/plan_view.h"

#define BUILDS_PATH "/api/v1/builds"

struct built {
  Model__ServiceSpec *spec;
  char id[130]; /* PROJECT/NAME */
  char *folder;
  struct context_source source;
  char builder[16]; /* that the cluster has chosen, if the sources have no Dockerfile */
  bool generated;   /* the cluster generates their Dockerfile */
  char files[65];   /* their digest */
  json_t *head;     /* the line that the request begins with */
  bool started, done, outdated;
};

struct builder {
  struct ctl *ctl;
  struct spec_set *set;
  json_t *body;
  json_t *outdated; /* for a plan: receives the services to build, and nothing is built; else NULL */
  json_t *plan;     /* of the deploy, before any build */
  struct built *list;
  size_t count, size;
  bool prepared; /* the cluster has the deploy's settings */
};

/* ---- what is built from where ---- */

/* may_be_top: a context that is not there is `top` itself. */
static void add_built(struct builder *b, Model__ServiceSpec *spec, const char *top, const char *context, bool may_be_top) {
  struct built *one = &ARRAY_PUSH(b->list, b->count, b->size);
  struct stat st;
  *one = (struct built){.spec = spec, .folder = xasprintf("%s/%s", top, context)};
  if (may_be_top && (stat(one->folder, &st) < 0 || !S_ISDIR(st.st_mode)))
    one->folder[strlen(top)] = 0;
  one->source =
      (struct context_source){.folder = one->folder, .dockerfile = spec->build->dockerfile, .text = spec->build->dockerfile_inline, .top = top};
  snprintf(one->id, sizeof one->id, "%.64s/%.64s", spec->project, spec->name);
}

/* What has a repository is built from the folder only if it is named, or is the only one. */
static void select_built(struct builder *b, const char *folder) {
  const struct spec_set *set = b->set;
  size_t all = 0;
  for (size_t i = 0; i < set->service_count; i++)
    all += set->services[i]->build && !set->services[i]->build->in_infra;
  for (size_t i = 0; i < set->service_count; i++) {
    Model__ServiceSpec *spec = set->services[i];
    const char *own = set->place_count == set->service_count ? set->places[i].build_folder : NULL;
    if (spec->build && spec->build->in_infra && own)
      add_built(b, spec, own, PB_STR(spec->build->context), false);
    else if (spec->build && !spec->build->repo && (folder || own))
      add_built(b, spec, folder ? folder : own, PB_STR(spec->build->context), folder != NULL);
    else if (spec->build && folder && (b->ctl->argc || all == 1))
      add_built(b, spec, folder, "", false);
  }
}

/* `merged` is the spec with its web UI edits. The cluster must not choose which local files are uploaded, or which secrets this token requests. */
static int apply_edits(struct built *one, json_t *merged, struct err *err) {
  static const char *const local_keys[] = {"context", "dockerfile", "dockerfile_inline", "secrets"};
  AUTO_JSON json_t *file = allocated(spec_service_to_json(one->spec));
  for (size_t i = 0; i < sizeof local_keys / sizeof *local_keys; i++) {
    const json_t *ours = json_object_get(json_object_get(file, "build"), local_keys[i]);
    const json_t *theirs = json_object_get(json_object_get(merged, "build"), local_keys[i]);
    if (ours != theirs && !json_equal(ours, theirs))
      return err_set(err, ERR_CONFLICT,
                     "%s: build.%s was edited in the web UI, but local builds read it from the file: update the file, or deploy with --overwrite",
                     one->id, local_keys[i]);
  }

  AUTO_JSON json_t *body = allocated(json_pack("{s:[O]}", one->spec->job ? "jobs" : "services", merged));
  AUTO(spec_set_free) struct spec_set set = {0};
  AUTO(spec_faults_free) struct spec_faults faults = {0};
  if (spec_set_from_json(body, &set, &faults) < 0)
    return spec_faults_err(&faults, err);

  Model__ServiceSpec *edited = set.services[0];
  if (!edited->build)
    return err_set(err, ERR_INVALID, "%s: the response contains no build settings", one->id);

  void *replaced = one->spec->build;
  one->spec->build = edited->build;
  edited->build = replaced;
  one->source.dockerfile = one->spec->build->dockerfile;
  one->source.text = one->spec->build->dockerfile_inline;
  return 0;
}

/* The deploy keeps web UI edits, so the images must have them too. The request's body stays as the files have it. */
static int fetch_edits(struct builder *b) {
  char path[INFRA_PATH_MAX];
  struct err err;
  infra_deploy_path(b->ctl, "dry_run=true", path);
  if (api_call(b->ctl, "POST", path, b->body, &b->plan, &err) < 0)
    return infra_refused(b->ctl, b->set, &err);

  for (size_t i = 0; i < b->count; i++) {
    json_t *merged = json_object_get(json_object_get(b->plan, "kept_builds"), b->list[i].id);
    if (merged && apply_edits(&b->list[i], merged, &err) < 0)
      return ctl_fail(b->ctl, &err);
  }
  return CTL_OK;
}

static int digest_files(const struct builder *b, struct built *one, struct err *err) {
  for (const struct built *other = b->list; other < one; other++)
    if (strcmp(other->folder, one->folder) == 0 && strcmp(PB_STR(other->source.dockerfile), PB_STR(one->source.dockerfile)) == 0 &&
        strcmp(PB_STR(other->source.text), PB_STR(one->source.text)) == 0 && other->source.omits_private == one->source.omits_private) {
      memcpy(one->files, other->files, sizeof one->files);
      return 0;
    }
  return context_digest(&one->source, one->files, err);
}

/* The digest of its sources has the files, and all that makes another image of the same files. */
static int make_head(const struct builder *b, struct built *one, struct err *err) {
  if (digest_files(b, one, err) < 0)
    return -1;
  json_t *spec = spec_service_to_json(one->spec), *build = json_object_get(spec, "build");
  json_t *how = json_pack("[s, O?, O?, O?, O?]", one->files, json_object_get(build, "target"), json_object_get(build, "args"),
                          json_object_get(build, "secrets"), json_object_get(build, "node"));
  if (one->generated)
    json_array_append_new(how, json_pack("[s, b]", BUILDER_GENERATED, one->spec->n_command || one->spec->n_entrypoint));
  else if (one->spec->build->builder)
    json_array_append_new(how, json_string(one->spec->build->builder));
  char *text = allocated(json_dumps(how, JSON_COMPACT | JSON_SORT_KEYS)), sources[65];
  uint8_t digest[32];
  crypto_sha256(text, strlen(text), digest);
  crypto_hex(digest, sizeof digest, sources);
  one->head = json_pack("{s:s, s:{s:[o]}}", "sources", sources, "deploy", one->spec->job ? "jobs" : "services", spec);
  json_decref(how);
  free(text);
  return 0;
}

/* A plan also works in a checkout without the sources. */
static int read_sources(const struct builder *b, struct built *one) {
  struct err err;
  if (make_head(b, one, &err) == 0)
    return CTL_OK;

  err_context(&err, "%s", one->id);
  if (!b->outdated)
    return ctl_fail(b->ctl, &err);

  fprintf(stderr, "warning: the build context was not compared: %s\n", CLEAN(err.msg));
  one->done = true;
  return CTL_OK;
}

/* ---- requests ---- */

/* head: NULL for none. source: NULL for no archive. */
static int upload(struct ctl *ctl, const char *path, const char *head, const struct context_source *source, json_t **reply, struct err *err) {
  struct build_files files;
  int fd = memfd_create("build", MFD_CLOEXEC), rc = 0;
  if (fd < 0 || (head && (file_write_all(fd, head, strlen(head)) < 0 || file_write_all(fd, "\n", 1) < 0)))
    rc = err_errno(err, errno, "failed to prepare the build context");
  if (rc == 0 && source)
    rc = context_pack(source, fd, &files, err) < 0 ? -1 : context_packed(&files, err);
  if (rc == 0)
    rc = lseek(fd, 0, SEEK_SET) < 0 ? err_errno(err, errno, "failed to prepare the build context") : api_upload(ctl, path, fd, reply, err);
  if (fd >= 0)
    close(fd);
  return rc;
}

/* The builder decides which files are uploaded, and only the cluster knows whether the service was built by nixpacks. */
static int choose_builder(const struct builder *b, struct built *one) {
  struct context_source candidate = one->source;
  candidate.builder = one->spec->build->builder ? one->spec->build->builder : BUILDER_AUTO;
  one->source.builder = one->spec->build->builder;
  one->source.omits_private = b->ctl->omits_private_files;
  if (!context_is_generated(&candidate))
    return CTL_OK;

  /* A lookup fails for a base image that is still to be built. */
  json_t *spec = allocated(spec_service_to_json(one->spec));
  json_object_del(json_object_get(spec, "build"), "images");
  AUTO_FREE char *no_sources = xasprintf("%064d", 0);
  AUTO_JSON json_t *head = allocated(json_pack("{s:s, s:{s:[o]}}", "sources", no_sources, "deploy", one->spec->job ? "jobs" : "services", spec));
  AUTO_FREE char *lookup = allocated(json_dumps(head, JSON_COMPACT));

  AUTO_JSON json_t *reply = NULL;
  struct err err;
  if (upload(b->ctl, BUILDS_PATH, lookup, NULL, &reply, &err) < 0 && err.code != ERR_NOT_FOUND && (!b->outdated || b->ctl->unreachable))
    return ctl_fail(b->ctl, &err);

  snprintf(one->builder, sizeof one->builder, "%s", json_text(reply, "builder"));
  one->source.builder = one->builder;
  one->generated = builder_may_generate(one->builder);
  one->source.omits_private |= one->generated;
  return CTL_OK;
}

/* A changed cluster.toml comes first: it has the limits of builds and the labels of nodes. */
static int prepare(struct builder *b) {
  if (b->prepared || ctl_flag(b->ctl, "rehearse")) /* nothing may change before a rehearsal has passed */
    return CTL_OK;
  b->prepared = true;

  struct err err;
  json_t *settings =
      json_flag(b->plan, "cluster_changed") ? json_pack("{s:[], s:O}", "services", "cluster", json_object_get(b->body, "cluster")) : NULL;
  /* Settings that are refused for the sake of what runs now come with the services. */
  int rc = settings && api_call(b->ctl, "POST", "/api/v1/deploy", settings, NULL, &err) < 0 && err.code != ERR_UNPROCESSABLE ? ctl_fail(b->ctl, &err)
                                                                                                                             : CTL_OK;
  if (settings && b->ctl->output != CTL_JSON)
    plan_print_replaced_settings(b->plan);
  json_decref(settings);
  return rc;
}

static void set_image(struct builder *b, const struct built *one, const char *image) {
  free(one->spec->image);
  one->spec->image = xstrdup(image);
  json_each(sent, json_object_get(b->body, one->spec->job ? "jobs" : "services")) {
    if (strcmp(json_text(sent, "name"), one->spec->name) == 0 && strcmp(json_text(sent, "project"), one->spec->project) == 0)
      json_object_set_new(PB_BORROW(sent), "image", json_string(image));
  }
}

static int build_files(struct builder *b, const struct built *one, const char *path, const char *head) {
  struct err err;
  json_t *reply = NULL;
  char *image = NULL;
  if (upload(b->ctl, path, head, &one->source, &reply, &err) < 0) {
    err_context(&err, "%s", one->id);
    return ctl_fail(b->ctl, &err);
  }
  int rc = build_await(b->ctl, one->id, (uint64_t)json_int(reply, "build"), &image);
  if (rc == CTL_OK)
    set_image(b, one, image);
  free(image);
  json_decref(reply);
  return rc;
}

/* A master of an earlier release builds only what is deployed, and rolls the image out. */
static int build_deployed(struct builder *b, const struct built *one) {
  char path[512];
  struct err err;
  infra_deploy_path(b->ctl, "", path);
  if (!b->prepared && api_call(b->ctl, "POST", path, b->body, NULL, &err) < 0)
    return infra_refused(b->ctl, b->set, &err);
  b->prepared = true;
  return api_service_path(one->id, "/build-files", "", path, &err) < 0 ? ctl_fail(b->ctl, &err) : build_files(b, one, path, NULL);
}

/* Adds the deploy's secret values to the build request. A master of an earlier release builds only with stored secrets. */
static int provide_secrets(struct builder *b, const struct built *one, bool accepts_secrets) {
  const Model__ServiceBuild *build = one->spec->build;
  if (!build->n_secrets)
    return CTL_OK;

  struct err err;
  AUTO_JSON json_t *files = encrypted_files_read(b->ctl, b->set, &err);
  if (!files)
    return ctl_fail(b->ctl, &err);

  if (!accepts_secrets) {
    AUTO_JSON json_t *replies = allocated(json_object());
    AUTO_JSON json_t *own = allocated(json_pack("{s:O*}", one->spec->project, json_object_get(files, one->spec->project)));
    if (json_object_size(own))
      fprintf(stderr, "warning: the master runs an earlier release, so the secrets of %s change even if the build fails\n", one->spec->project);
    return encrypted_files_send(b->ctl, own, replies);
  }

  json_t *values = allocated(json_object());
  for (size_t i = 0; i < build->n_secrets; i++) {
    json_t *value = json_object_get(json_object_get(b->set->secrets, one->spec->project), build->secrets[i]);
    if (value)
      json_object_set(values, build->secrets[i], value);
  }

  json_object_update_new(one->head, allocated(json_pack("{s:o, s:O*}", "secrets", values, "encrypted", json_object_get(files, one->spec->project))));
  return CTL_OK;
}

static int build_one(struct builder *b, const struct built *one) {
  struct err err;
  AUTO_JSON json_t *known = NULL;
  AUTO_FREE char *lookup = allocated(json_dumps(one->head, JSON_COMPACT));
  bool has_route = upload(b->ctl, BUILDS_PATH, lookup, NULL, &known, &err) == 0;
  if (!has_route && err.code != ERR_NOT_FOUND)
    return ctl_fail(b->ctl, &err);

  if (*json_text(known, "image")) {
    set_image(b, one, json_text(known, "image"));
    return CTL_OK;
  }

  int rc = provide_secrets(b, one, json_flag(known, "accepts_secrets"));
  if (rc != CTL_OK)
    return rc;
  if (!has_route)
    return build_deployed(b, one);

  rc = prepare(b);
  if (rc != CTL_OK)
    return rc;

  AUTO_FREE char *head = allocated(json_dumps(one->head, JSON_COMPACT));
  return build_files(b, one, BUILDS_PATH, head);
}

/* A lookup fails if a base has no image yet, or on a master of an earlier release. The image then counts as outdated. */
static int plan_one(struct builder *b, struct built *one) {
  struct err err;
  AUTO_JSON json_t *known = NULL;
  AUTO_FREE char *head = allocated(json_dumps(one->head, JSON_COMPACT));
  if (!one->outdated && upload(b->ctl, BUILDS_PATH, head, NULL, &known, &err) < 0 && b->ctl->unreachable)
    return ctl_fail(b->ctl, &err);

  one->outdated = !*json_text(known, "image");
  if (one->outdated)
    json_array_append_new(b->outdated, json_string(one->id));
  else
    set_image(b, one, json_text(known, "image"));
  return CTL_OK;
}

static struct built *find_built(const struct builder *b, const char *project, const char *name) {
  for (size_t i = 0; i < b->count; i++)
    if (strcmp(b->list[i].spec->project, project) == 0 && strcmp(b->list[i].spec->name, name) == 0)
      return &b->list[i];
  return NULL;
}

static int build_after_bases(struct builder *b, struct built *one) {
  if (one->done)
    return CTL_OK;
  if (one->started) {
    struct err err;
    err_set(&err, ERR_UNPROCESSABLE, "%s: its base images form a cycle: build the shared image in a separate service", one->id);
    return ctl_fail(b->ctl, &err);
  }
  one->started = true;

  AUTO_JSON json_t *images = json_object();
  for (size_t i = 0; i < one->spec->build->n_images; i++) {
    struct built *base = find_built(b, one->spec->project, one->spec->build->images[i]->value);
    if (!base)
      continue;

    int rc = build_after_bases(b, base);
    if (rc != CTL_OK)
      return rc;
    one->outdated |= base->outdated;
    json_object_set_new(images, base->spec->name, json_string(base->spec->image));
  }

  json_object_set(one->head, "built", images);
  one->done = true;
  return b->outdated ? plan_one(b, one) : build_one(b, one);
}

int deploy_build(struct ctl *ctl, struct spec_set *set, json_t *body, json_t *outdated) {
  struct builder b = {.ctl = ctl, .set = set, .body = body, .outdated = outdated};
  int rc = CTL_OK;
  select_built(&b, ctl_value(ctl, "build"));
  if (ctl_value(ctl, "build") && !b.count && !outdated)
    return ctl_usage(ctl, "--build: no service or job has [service.build] without `repo`; to build a service that has a repository from this "
                          "directory, specify its name");
  if (b.count)
    rc = fetch_edits(&b);
  for (size_t i = 0; rc == CTL_OK && i < b.count; i++)
    rc = choose_builder(&b, &b.list[i]);
  for (size_t i = 0; rc == CTL_OK && i < b.count; i++)
    rc = read_sources(&b, &b.list[i]);
  for (size_t i = 0; rc == CTL_OK && i < b.count; i++)
    rc = build_after_bases(&b, &b.list[i]);
  for (size_t i = 0; i < b.count; i++) {
    free(b.list[i].folder);
    json_decref(b.list[i].head);
  }
  free(b.list);
  json_decref(b.plan);
  return rc;
}
