/* Builds of a service's image: start one, list them, follow the output. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "orca-apiserver/git/encrypted_file.h"
#include "orca-apiserver/state/build_bases.h"
#include "orca-apiserver/git/builder_choice.h"
#include "orca-apiserver/controllers/builds/builds.h"
#include "orca-apiserver/deploy/build_request.h"
#include "orca-apiserver/deploy/previews/preview_spec.h"
#include "orca-apiserver/deploy/scope.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/lookup.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/state/build_records.h"

#define LISTED_MAX 200u            /* of the builds of all services */
#define TEXT_MAX 4096              /* of one event of output */
#define HEAD_MAX ((size_t)1 << 20) /* of the line before an archive */

static void build_json(const Model__Build *b, struct api_json *json) {
  api_json_u64(json, "number", b->number);
  api_json_str(json, "state", api_build_state_text(b->state));
  api_json_str(json, "by", PB_STR(b->by));
  api_json_str(json, "commit", PB_STR(b->commit));
  api_json_str(json, "subject", PB_STR(b->subject));
  api_json_str(json, "node", PB_STR(b->node));
  api_json_time(json, "created", b->created_ms);
  api_json_time(json, "started", PB_GET(b, started_ms, 0));
  api_json_time(json, "ended", PB_GET(b, ended_ms, 0));
  api_json_str(json, "image", PB_STR(b->image));
  api_json_str(json, "error", PB_STR(b->error));
}

/* The service or job {name}, or else one that was built for a deploy which has not followed. false: the request has been answered. */
static bool find_built(struct api_request *r, struct api_subject *ret) {
  const char *project = api_request_query(r, "project");
  struct api_records all = api_records(&r->api->cache, API_BUILDS);
  struct err err;
  if (api_find_subject(r, ret, &err) == 0)
    return true;
  for (const Model__Build *b; err.code == ERR_NOT_FOUND && (b = api_next(&all));)
    if (b->sources && strcmp(b->service, r->param) == 0 && (!project || strcmp(b->project, project) == 0) && api_request_sees(r, b->project)) {
      *ret = (struct api_subject){.project = b->project, .name = b->service};
      return true;
    }
  api_fail(r, &err);
  return false;
}

void api_get_builds(struct api_request *r) {
  struct api_subject subject, *s = &subject;
  size_t count;
  if (!find_built(r, s))
    return;
  const struct api_smap_entry *list = api_cache_of_service(&r->api->cache, API_BUILDS, s->project, s->name, &count);
  struct api_json json = api_reply_json(r, 200);
  api_json_array(&json, "builds");
  for (size_t i = count; i-- > 0;) {
    api_json_object(&json, NULL);
    build_json(API_MSG(&list[i], Model__Build), &json);
    api_json_object_end(&json);
  }
  api_json_array_end(&json);
  api_reply_end(r);
}

static int newest_first(const void *a, const void *b) {
  const Model__Build *x = *(const Model__Build *const *)a, *y = *(const Model__Build *const *)b;
  return x->created_ms == y->created_ms ? 0 : x->created_ms > y->created_ms ? -1 : 1;
}

void api_get_all_builds(struct api_request *r) {
  const char *project = api_request_query(r, "project");
  struct api_records all = api_records(&r->api->cache, API_BUILDS);
  const Model__Build **list = (const Model__Build **)xcalloc(all.count + 1, sizeof *list);
  size_t count = 0;
  for (const Model__Build *b; (b = api_next(&all));)
    if ((!project || strcmp(PB_STR(b->project), project) == 0) && api_request_sees(r, PB_STR(b->project)))
      list[count++] = b;
  qsort((void *)list, count, sizeof *list, newest_first);
  struct api_json json = api_reply_json(r, 200);
  api_json_array(&json, "builds");
  for (size_t i = 0; i < count && i < LISTED_MAX; i++) {
    api_json_object(&json, NULL);
    api_json_str(&json, "project", PB_STR(list[i]->project));
    api_json_str(&json, "service", PB_STR(list[i]->service));
    build_json(list[i], &json);
    api_json_object_end(&json);
  }
  api_json_array_end(&json);
  api_reply_end(r);
  free((void *)list);
}

/* ---- a new one ---- */

struct asked {
  uint64_t number;
  char project[64], name[64];
  int archive;         /* -1: the repository is built */
  uint64_t offset;     /* of the archive in that file */
  struct spec_set set; /* the one spec of a deploy to come; empty: the deployed one is built */
  char sources[65];
  json_t *pending;   /* {SERVICE: IMAGE} that the same deploy has built */
  json_t *secrets;   /* {NAME: VALUE} that the same deploy will set */
  json_t *encrypted; /* the text of its secrets.enc.toml */
};

static void asked_free(void *ctx) {
  struct asked *a = ctx;
  if (a->archive >= 0)
    close(a->archive);
  spec_set_free(&a->set);
  json_decref(a->pending);
  json_decref(a->secrets);
  json_decref(a->encrypted);
  free(a);
}

static int build(struct api_write *w, struct storec_txn *txn, struct err *err) {
  struct asked *a = w->ctx;
  struct api_subject subject, *s = &subject;
  if (api_find_subject(w->request, s, err) < 0)
    return -1;
  api_audit_target(w->request, s->project, "build of %s/%s", s->project, s->name);
  snprintf(a->project, sizeof a->project, "%s", s->project);
  snprintf(a->name, sizeof a->name, "%s", s->name);
  a->number = a->archive >= 0 ? build_request_of_files(&w->api->writer, a->project, a->name, w->request->who.name, w->api->config->name, txn, err)
                              : build_request(&w->api->writer, a->project, a->name, w->request->who.name, txn, err);
  if (!a->number)
    return -1;
  return storec_txn_ops(txn) ? 0 : 1;
}

static void answer(struct api_write *w) {
  struct asked *a = w->ctx;
  struct err err;
  int archive = a->archive;
  a->archive = -1;
  const Model__ServiceSpec *spec = a->set.service_count ? a->set.services[0] : build_spec(&w->api->cache, a->project, a->name);
  if (archive >= 0 && builds_take(&w->api->controllers, spec, a->number, a->secrets, archive, a->offset, &err) < 0) {
    api_fail(w->request, &err);
    return;
  }
  struct api_json json = api_reply_json(w->request, 200);
  api_json_u64(&json, "build", a->number);
  api_reply_end(w->request);
}

static void start(struct api_request *r, int archive) {
  struct asked *a = xcalloc(1, sizeof *a);
  a->archive = archive;
  api_write_start(r, build, answer, a, asked_free);
}

void api_post_build(struct api_request *r) {
  start(r, -1);
}

void api_post_build_files(struct api_request *r) {
  int archive = r->archive;
  struct api_subject subject;
  struct err err;
  if (api_find_subject(r, &subject, &err) < 0) {
    api_fail(r, &err);
    return;
  }
  r->archive = -1;
  if (archive >= 0)
    start(r, archive);
  else
    api_fail_with(r, ERR_INVALID, "body: a tar archive is required");
}

/* ---- for a deploy to come ---- */

/* Reads the first line of the body. Returns 1 when an archive follows it, 0 when not, or -1 with faults or err. */
static int read_head(struct asked *a, struct spec_faults *faults, struct err *err) {
  char *text = xmalloc(HEAD_MAX + 1);
  ssize_t len = a->archive < 0 ? 0 : pread(a->archive, text, HEAD_MAX + 1, 0);
  const char *end = len > 0 ? memchr(text, '\n', (size_t)len - ((size_t)len > HEAD_MAX)) : NULL;
  json_t *head = end ? json_loadb(text, (size_t)(end - text), 0, NULL) : NULL;
  int rc = end && end + 1 < text + len;
  a->offset = end ? (uint64_t)(end + 1 - text) : 0;
  snprintf(a->sources, sizeof a->sources, "%.64s", json_text(head, "sources"));
  a->pending = json_incref(json_object_get(head, "built"));
  a->encrypted = json_incref(json_object_get(head, "encrypted"));
  a->secrets = allocated(json_object());
  json_object_update(a->secrets, json_object_get(head, "secrets"));
  if (strspn(json_text(head, "sources"), "0123456789abcdef") != 64 || spec_set_from_json(json_object_get(head, "deploy"), &a->set, faults) < 0 ||
      a->set.service_count != 1 || !a->set.services[0]->build)
    rc = err_set(err, ERR_INVALID, "body: must start with a JSON line containing `sources` (a SHA-256) and `deploy` (one service or job to build)");
  json_decref(head);

  /* The line has secret values, and the file stays open until the build ends. */
  memset(text, 0, a->offset);
  if (a->offset && pwrite(a->archive, text, a->offset, 0) != (ssize_t)a->offset)
    rc = err_set(err, ERR_INTERNAL, "cannot erase the secrets from the uploaded file: check the master's disk");
  free(text);
  return rc;
}

/* Only what the build uses: the deploy checks the rest. */
static int check_rights(struct api_request *r, const struct spec_set *set, struct spec_faults *faults, struct err *err) {
  const Model__ServiceSpec *spec = set->services[0];
  Model__ServiceSpec used = MODEL__SERVICE_SPEC__INIT; /* shares its parts */
  Model__ServiceBuild build = *spec->build;
  api_audit_target(r, spec->project, "build of %s/%s", spec->project, spec->name);
  if (!api_request_sees(r, spec->project))
    return err_set(err, ERR_DENIED, "%s %s has no access to project %s", api_principal_noun(&r->who), r->who.name, spec->project);
  if (preview_get(&r->api->cache, spec->project, NULL))
    return err_set(err, ERR_UNPROCESSABLE, "%s is a preview and cannot be deployed to directly", spec->project);
  build.repo = NULL;
  used.project = spec->project;
  used.name = spec->name;
  used.build = &build;
  used.anchor = spec->anchor;
  scope_check(&(struct scope){.cache = &r->api->cache, .who = &r->who, .set = set}, &used, "", faults);
  return faults->count ? err_set(err, ERR_UNPROCESSABLE, "%zu errors", faults->count) : 0;
}

/* Returns a record with `sources` and `bases`, or NULL. */
static Model__Build *resolve_inputs(struct api_request *r, const struct asked *a, struct spec_faults *faults, struct err *err) {
  if (check_rights(r, &a->set, faults, err) < 0)
    return NULL;

  AUTO_PB Model__Build *inputs = pb_new(&model__build__descriptor);
  if (build_bases_resolve(&r->api->cache, a->set.services[0], a->pending, inputs, err) < 0)
    return NULL;

  inputs->sources = xstrdup(a->sources);
  build_bases_digest(inputs, inputs->sources);
  return TAKE(inputs);
}

static int build_for_deploy(struct api_write *w, struct storec_txn *txn, struct err *err) {
  struct asked *a = w->ctx;
  AUTO_PB Model__Build *inputs = resolve_inputs(w->request, a, &w->faults, err);
  if (!inputs)
    return -1;

  a->number = build_request_for_deploy(&w->api->writer, a->set.services[0], inputs, w->request->who.name, w->api->config->name, txn);
  return 0;
}

static void on_decrypted(struct api_request *r, void *arg, json_t *values, struct err *err) {
  struct asked *a = arg;
  if (err) {
    err_context(err, "services/%s/" SPEC_ENCRYPTED_SECRETS, a->set.services[0]->project);
    api_fail(r, err);
    asked_free(a);
    return;
  }

  json_object_update_missing(a->secrets, values);
  api_write_start(r, build_for_deploy, answer, a, asked_free);
}

/* Takes ownership of `a`. build_for_deploy() refuses a token without access to the project. */
static void start_for_deploy(struct api_request *r, struct asked *a) {
  const char *project = a->set.services[0]->project;
  if (json_is_string(a->encrypted) && api_request_sees(r, project))
    encrypted_file_decrypt(r, project, json_string_value(a->encrypted), on_decrypted, a);
  else
    api_write_start(r, build_for_deploy, answer, a, asked_free);
}

void api_post_builds(struct api_request *r) {
  struct asked *a = xcalloc(1, sizeof *a);
  struct spec_faults faults = {0};
  struct err err;
  a->archive = r->archive;
  r->archive = -1;
  int rc = read_head(a, &faults, &err);
  if (rc > 0) {
    start_for_deploy(r, a);
    return;
  }
  AUTO_PB Model__Build *inputs = rc == 0 ? resolve_inputs(r, a, &faults, &err) : NULL;
  if (inputs) {
    api_audit_skip(r);
    struct api_json json = api_reply_json(r, 200);
    api_json_str(&json, "image", builds_find_image(&r->api->cache, a->set.services[0], inputs->sources, api_now_ms(r->api)));
    api_json_str(&json, "builder", builder_choose(&r->api->cache, a->set.services[0]));
    if (a->set.services[0]->build->n_secrets)
      api_json_bool(&json, "accepts_secrets", true);
    api_reply_end(r);
  } else if (faults.count) {
    api_fail_faults(r, err.code, &faults);
  } else {
    api_fail(r, &err);
  }
  spec_faults_free(&faults);
  asked_free(a);
}

/* ---- its output ---- */

struct follower {
  struct api *api;
  char project[64], name[64];
  uint64_t number, sent; /* sent: bytes of the whole output, also of those that were dropped meanwhile */
  bool follow;
};

static void write_text(const uint8_t *data, size_t len, struct buf *out) {
  char text[TEXT_MAX + 1], clean[TEXT_MAX + 1];
  snprintf(text, sizeof text, "%.*s", (int)len, (const char *)data);
  api_text_copy(clean, sizeof clean, text);
  struct api_json json = api_event_begin(out, "output");
  api_json_str(&json, "text", clean);
  api_event_end(&json);
}

/* Up to a line's end, where there is one: characters of several bytes stay whole. */
static size_t piece_of(const uint8_t *data, size_t len) {
  size_t n = len < TEXT_MAX ? len : TEXT_MAX;
  const uint8_t *end = memrchr(data, '\n', n);
  return end ? (size_t)(end - data) + 1 : n;
}

static enum api_piece fill(void *arg, struct buf *out) {
  struct follower *f = arg;
  const Model__Build *b = api_build_get(&f->api->cache, f->project, f->name, f->number, NULL);
  size_t before = out->len;
  uint64_t written = b ? PB_GET(b, written, 0) : 0, first = b ? written - b->output.len : 0;
  if (f->sent < first)
    f->sent = first;
  while (b && f->sent < written && out->len - before < (size_t)64 << 10) {
    const uint8_t *data = b->output.data + (f->sent - first);
    size_t n = piece_of(data, (size_t)(written - f->sent));
    write_text(data, n, out);
    f->sent += n;
  }
  if (b && f->sent < written)
    return API_PIECE_SOME;
  if (b && f->follow && !api_build_is_over(b))
    return out->len > before ? API_PIECE_SOME : API_PIECE_NONE;
  struct api_json json = api_event_begin(out, "done");
  if (b)
    build_json(b, &json);
  api_event_end(&json);
  return API_PIECE_LAST;
}

void api_get_build_output(struct api_request *r) {
  static const struct api_stream_ops ops = {.fill = fill, .free = free};
  struct api_subject subject, *s = &subject;
  const char *wanted = api_request_query(r, "build");
  if (!find_built(r, s))
    return;
  const Model__Build *b = api_build_get(&r->api->cache, s->project, s->name, wanted ? strtoull(wanted, NULL, 10) : 0, NULL);
  if (!b) {
    api_fail_with(r, ERR_NOT_FOUND, "%s/%s has no such build: see `orcactl build %s/%s --list`", s->project, s->name, s->project, s->name);
    return;
  }
  struct follower *f = xmalloc(sizeof *f);
  *f = (struct follower){.api = r->api, .number = b->number, .follow = api_request_flag(r, "follow")};
  snprintf(f->project, sizeof f->project, "%s", s->project);
  snprintf(f->name, sizeof f->name, "%s", s->name);
  api_reply_stream(r, &ops, f);
}
