#include "orca-apiserver/controllers/builds/build_run.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/application/application.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/context/context_filter.h"
#include "common/crypto/crypto.h"
#include "common/image_ref.h"
#include "common/json.h"
#include "common/log.h"
#include "common/spec/spec.h"
#include "common/spec/spec_table.h"
#include "common/text_elide.h"
#include "orca-apiserver/controllers/builds/build_choice.h"
#include "orca-apiserver/controllers/builds/build_end.h"
#include "orca-apiserver/controllers/builds/build_order.h"
#include "orca-apiserver/controllers/builds/build_secrets.h"
#include "orca-apiserver/git/build_fetch.h"
#include "orca-apiserver/git/builder_choice.h"
#include "orca-apiserver/controllers/builds/preview_build.h"
#include "orca-apiserver/deploy/previews/preview_egress.h"
#include "orca-apiserver/deploy/previews/preview_spec.h"
#include "orca-apiserver/deploy/redeploy.h"
#include "orca-apiserver/rehearsals/image_rehearsal.h"
#include "orca-apiserver/rest/build_files.h"
#include "orca-apiserver/rest/calls.h"
#include "orca-apiserver/state/build_bases.h"
#include "orca-apiserver/state/build_records.h"

#define OUTPUT_MAX ((size_t)64 << 10)
#define PIECE ((size_t)64 << 10) /* EXEC_INPUT_MAX of agents */
#define STORE_EVERY (500 * NS_PER_MS)
#define AGAIN NS_PER_SEC
#define SKIPPED "skipped: no files matching [service.build] watch have changed"
#define SHORT 10 /* characters of a commit in texts */

enum stage { FETCHING, WAITING, BUILDING, OVER };

struct build_run {
  struct build_runs *all;
  const struct controller_context *ctx;
  struct build_run *next;
  enum stage stage;
  Model__Build *record;     /* NULL: it is not known yet whether there is something to build */
  Model__ServiceSpec *spec; /* of the deploy that it is built for; NULL: the deployed one counts */
  json_t *secrets;          /* that deploy's values, which are not stored yet; may be NULL */
  char project[64], name[64], node[64], repo[300];
  struct git_task *fetch;
  int context;                /* the archive; -1: none yet */
  off_t offset;               /* where it begins in that file */
  struct build_upload upload; /* without bytes: it is fetched from a repository */
  struct bus_call *stream, *input;
  uint64_t session;
  struct buf output; /* the newest of it */
  uint64_t written;
  uint64_t revision;       /* of its last write, which may not be in the cache yet */
  struct loop_timer timer; /* stores what has changed */
  bool changed, storing, closing;
  bool new;           /* the record is not stored yet */
  bool skipped;       /* it has the image of the build before, and rolls nothing out */
  bool awaits_record; /* its node may fetch the base images only once the stored record names them */
  bool prerequisites_fetched;
  bool blocked;       /* one of them is not built yet */
  bool sent;          /* all of the context is on the node */
  int64_t wait_until; /* a node was busy: not before that */
};

/* ---- life ---- */

static void unlink_run(struct build_run *run) {
  struct build_run **at = &run->all->list;
  while (*at != run)
    at = &(*at)->next;
  *at = run->next;
}

static void cancel_calls(struct build_run *run) {
  bus_call_cancel(run->input);
  bus_call_cancel(run->stream);
  run->input = run->stream = NULL;
}

static void run_free(struct build_run *run) {
  loop_timer_cancel(run->ctx->loop, &run->timer);
  git_task_cancel(run->fetch);
  build_upload_release(&run->upload);
  cancel_calls(run);
  if (run->context >= 0)
    close(run->context);
  pb_free(run->record);
  pb_free(run->spec);
  json_decref(run->secrets);
  buf_free(&run->output);
  free(run);
}

static void end_run(struct build_run *run) {
  struct build_runs *all = run->all;
  unlink_run(run);
  run_free(run);
  all->changed(all->arg);
}

static void on_timer(void *arg);
static void start_on_node(struct build_run *run);

static struct build_run *run_new(struct build_runs *all, const Model__ServiceSpec *spec, const Model__Build *record) {
  struct build_run *run = xcalloc(1, sizeof *run);
  Model__Build *copy = record ? (Model__Build *)(void *)pb_clone(&record->base) : NULL;
  *run =
      (struct build_run){.all = all, .ctx = all->ctx, .next = all->list, .record = copy, .context = -1, .output = BUF_INIT(2 * OUTPUT_MAX + PIECE)};
  run->timer = (struct loop_timer){.cb = on_timer, .arg = run};
  snprintf(run->project, sizeof run->project, "%s", spec->project);
  snprintf(run->name, sizeof run->name, "%s", spec->name);
  snprintf(run->repo, sizeof run->repo, "%s", PB_STR(spec->build->repo));
  all->list = run;
  return run;
}

static const Model__ServiceSpec *spec_of(const struct build_run *run) {
  return run->spec ? run->spec : build_spec(run->ctx->cache, run->project, run->name);
}

static void report_status(struct build_run *run, const char *state, const char *text) {
  const Model__Preview *preview = preview_get(run->ctx->cache, run->project, NULL); /* of a pull request: the token is for that repository */
  char context[160];
  snprintf(context, sizeof context, "orca/%s/%s", run->project, run->name);
  status_report_send(&run->all->statuses, &(struct status_report){.project = run->project,
                                                                  .repo = preview && *PB_STR(preview->repo) ? preview->repo : run->repo,
                                                                  .commit = PB_STR(run->record->commit),
                                                                  .context = context,
                                                                  .state = state,
                                                                  .text = text});
}

/* ---- the record ---- */

static void store_soon(struct build_run *run, int64_t ns) {
  if (!loop_timer_is_set(&run->timer))
    loop_timer_in(run->ctx->loop, &run->timer, ns);
}

static void change(struct build_run *run) {
  run->changed = true;
  if (!run->storing)
    store_soon(run, run->stage == BUILDING ? STORE_EVERY : 0);
}

static void on_stored(void *arg, bool succeeded, uint64_t revision, const struct err *err) {
  struct build_run *run = arg;
  if (succeeded && !err)
    run->revision = revision;
  run->storing = false;
  if (run->closing) {
    run_free(run);
    return;
  }
  run->new = run->new && (err || !succeeded);
  if (err)
    log_warn("failed to store a build record", "project", run->project, "service", run->name, "error", err->msg);
  if (err || !succeeded) { /* the service has changed meanwhile: once more, with what the cache has then */
    run->changed = true;
    store_soon(run, AGAIN / 5);
  } else if (run->changed) {
    store_soon(run, run->stage == BUILDING ? STORE_EVERY : 0);
  } else if (run->stage == OVER) {
    end_run(run);
  } else if (run->awaits_record) {
    start_on_node(run);
  }
}

/* The image becomes a new revision, unless a newer build was faster. */
static void add_revision(struct build_run *run, struct storec_txn *txn) {
  const struct controller_context *ctx = run->ctx;
  uint64_t mod;
  struct err err;
  const Model__Service *service = api_cache_service(ctx->cache, run->project, run->name, &mod);
  const Model__ServiceSpec *spec = spec_of(run);
  const Model__Build *newest = api_build_last_good(ctx->cache, run->project, run->name);
  if (!spec || run->spec || strcmp(PB_STR(spec->image), run->record->image) == 0 || (newest && newest->number > run->record->number))
    return;

  const struct image_rehearsal rehearsal = {run->project,           run->name, run->record->image, run->record->commit, run->record->subject,
                                            PB_STR(run->record->by)};
  /* A recovery builds the head of the branch, which may have moved. */
  bool replaces_lost_image =
      strcmp(rehearsal.actor, BUILD_BY_RECOVERY) == 0 && newest && strcmp(PB_STR(newest->commit), PB_STR(run->record->commit)) == 0;
  if (!replaces_lost_image && image_rehearsal_start(ctx->writer, ctx->keyring, &rehearsal, txn))
    return;

  const struct commit commit = {PB_STR(run->record->commit), PB_STR(run->record->subject)};
  if (spec->job)
    api_deploy_job_image(ctx->cache, spec, run->record->image, commit, PB_STR(run->record->by), controller_now_ms(ctx), txn);
  else if (api_deploy_image(ctx->writer, service, mod, run->record->image, commit, PB_STR(run->record->by), txn, &err) < 0)
    log_error("failed to deploy a built image", "project", run->project, "service", run->name, "error", err.msg);
}

static void add_end(struct build_run *run, struct storec_txn *txn) {
  const struct controller_context *ctx = run->ctx;
  const Model__Build *b = run->record;
  char from[120] = "";
  if (*PB_STR(b->commit))
    snprintf(from, sizeof from, ", commit %.*s", SHORT, b->commit);
  if (run->skipped) {
    writer_service_event(ctx->writer, txn, NULL, "build.skipped", run->project, run->name, "build %" PRIu64 "%s: " SKIPPED, b->number, from);
  } else if (b->state == MODEL__BUILD_STATE__BUILD_SUCCEEDED) {
    add_revision(run, txn);
    writer_service_event(ctx->writer, txn, NULL, "build.succeeded", run->project, run->name, "build %" PRIu64 "%s, on %s", b->number, from,
                         PB_STR(b->node));
  } else {
    writer_service_event(ctx->writer, txn, NULL, "build.failed", run->project, run->name, "build %" PRIu64 "%s: %s", b->number, from,
                         PB_STR(b->error));
  }
  build_forget_old(ctx->cache, b, txn);
}

static void on_timer(void *arg) {
  struct build_run *run = arg;
  const struct controller_context *ctx = run->ctx;

  /* The first write may have succeeded despite an error, or another build may have taken the number. */
  const Model__Build *existing = run->new ? api_build_get(ctx->cache, run->project, run->name, run->record->number, NULL) : NULL;
  if (existing && (existing->created_ms != run->record->created_ms || api_build_is_over(existing))) {
    end_run(run);
    return;
  }
  run->new &= !existing;

  uint64_t mod = run->revision;
  bool is_cached = !run->new && ctx->cache->revision >= run->revision;
  if (is_cached && build_is_revoked(api_build_get(ctx->cache, run->project, run->name, run->record->number, &mod), run->record)) {
    if (run->record->state != MODEL__BUILD_STATE__BUILD_FAILED)
      report_status(run, "failure", "the build was canceled");
    end_run(run);
    return;
  }

  if (!run->skipped && build_yield_to_rollback(ctx->cache, run->record))
    report_status(run, "failure", run->record->error);

  struct storec_txn *txn = storec_txn_new();
  char key[KEY_MAX];
  Model__Build record = *run->record; /* shares its texts */
  size_t skip = run->output.len > OUTPUT_MAX ? run->output.len - OUTPUT_MAX : 0;
  ProtobufCBinaryData output = {run->output.len - skip, run->output.data ? run->output.data + skip : NULL};
  PB_SET(&record, output, output);
  PB_SET(&record, written, run->written);
  key_numbered(key, KEY_BUILDS, run->project, run->name, record.number);
  api_put_at(txn, key, mod, &record.base);
  if (run->stage == OVER)
    add_end(run, txn);
  run->changed = false;
  run->storing = true;
  ctx->store->commit(ctx->host, txn, on_stored, run);
}

static void finish(struct build_run *run, const char *image, const char *why) {
  Model__Build *b = run->record;
  char text[300];
  if (run->stage == OVER)
    return;
  run->stage = OVER;
  cancel_calls(run);
  if (!b) { /* nothing has begun, and the next look may succeed */
    log_warn("failed to poll a repository", "project", run->project, "service", run->name, "error", why);
    end_run(run);
    return;
  }
  PB_SET(b, state, *why ? MODEL__BUILD_STATE__BUILD_FAILED : MODEL__BUILD_STATE__BUILD_SUCCEEDED);
  PB_SET(b, ended_ms, controller_now_ms(run->ctx));
  api_set_text(&b->error, why);
  api_set_text(&b->image, image);
  if (*why || run->skipped)
    text_format_elided(text, sizeof text, "%s", *why ? why : SKIPPED);
  else
    snprintf(text, sizeof text, "built in %" PRId64 " s", (b->ended_ms - PB_GET(b, started_ms, b->ended_ms)) / 1000);
  log_info("build finished", "project", run->project, "service", run->name, "error", *why ? why : NULL);
  report_status(run, *why ? "failure" : "success", text);
  loop_timer_cancel(run->ctx->loop, &run->timer);
  change(run);
  run->all->changed(run->all->arg);
}

void build_run_fail(struct build_run *run, const char *why) {
  finish(run, "", why);
}

void build_runs_cancel(struct build_runs *all, const Model__Build *record) {
  for (struct build_run *run = all->list; run; run = run->next) {
    if (!run->record || run->record->number != record->number || strcmp(run->project, record->project) != 0 ||
        strcmp(run->name, record->service) != 0)
      continue;

    git_task_cancel(run->fetch);
    run->fetch = NULL;
    finish(run, "", PB_STR(record->error));
    return;
  }
}

/* ---- its files ---- */

static void wait_for_node(struct build_run *run) {
  run->stage = WAITING;
  change(run);
  run->all->changed(run->all->arg);
}

static void skip(struct build_run *run, const Model__ServiceSpec *spec) {
  const Model__Build *before = build_fetch_baseline(run->ctx->cache, spec, run->record);
  if (!before || strcmp(before->watched, PB_STR(run->record->watched)) != 0) {
    finish(run, "", "[service.build] or the previous build changed during this build: run `orcactl build` again");
    return;
  }
  run->skipped = true;
  for (size_t i = 0; i < before->n_bases; i++)
    spec_pairs_add(&run->record->base, "bases", before->bases[i]->key, before->bases[i]->value);
  buf_add_str(&run->output, SKIPPED "\n");
  run->written = run->output.len;
  finish(run, PB_STR(before->image), "");
}

static void on_fetched(void *arg, json_t *answer, const struct err *err) {
  struct build_run *run = arg;
  const Model__ServiceSpec *spec = spec_of(run);
  const char *error = err ? err->msg : json_text(answer, "error");
  bool packed = json_flag(answer, "packed"), skipped = json_flag(answer, "skipped");
  run->fetch = NULL;
  if (!run->record && !packed && !skipped && !*error) {
    end_run(run); /* no new commit */
    return;
  }
  if (!run->record && *json_text(answer, "commit") && spec) { /* a commit that nobody has announced */
    run->record = build_record_new(run->ctx->cache, spec, "git", controller_now_ms(run->ctx));
    api_set_text(&run->record->master, run->ctx->config->name);
    run->new = true;
  }
  if (run->record && !run->spec) { /* else the record already has its commit */
    api_set_text(&run->record->commit, json_text(answer, "commit"));
    api_set_text(&run->record->subject, json_text(answer, "subject"));
    api_set_text(&run->record->known_hosts, json_text(answer, "known_hosts"));
    api_set_text(&run->record->watched, json_text(answer, "watched"));
  }
  if (*error || !(packed || skipped) || !spec || !run->record) {
    finish(run, "", *error ? error : spec ? "failed to read the build context" : "the service was removed");
    return;
  }
  if (skipped) {
    skip(run, spec);
    return;
  }
  report_status(run, "pending", "waiting for a build node");
  wait_for_node(run);
}

int build_run_fetch(struct build_runs *all, const Model__ServiceSpec *spec, const Model__Build *record, struct err *err) {
  struct build_run *run = run_new(all, spec, record);
  if (run->record)
    run->spec = TAKE(run->record->spec);

  AUTO_FREE int *pack = run->spec ? api_smap_take(&all->packs, run->project) : NULL;
  run->context = pack ? *pack : build_file_new(err);
  json_t *request = run->context < 0 ? NULL : build_fetch_request(all->ctx, spec, record, err);
  run->fetch = request ? git_task_start_with_file(all->ctx->loop, request, run->context, on_fetched, run, err) : NULL;
  if (run->fetch)
    return 0;
  unlink_run(run);
  run_free(run);
  return -1;
}

void build_run_take(struct build_runs *all, const Model__ServiceSpec *spec, const Model__Build *record, json_t *secrets, int archive, uint64_t offset,
                    uint64_t size) {
  struct build_run *run = run_new(all, spec, record);
  run->spec = record->sources ? (Model__ServiceSpec *)(void *)pb_clone(&spec->base) : NULL;
  run->secrets = json_incref(secrets);
  run->offset = (off_t)offset;
  run->context = archive;
  build_upload_hold(&run->upload, PB_STR(record->by), size);
  wait_for_node(run);
}

/* ---- the builds that it waits for ---- */

/* failed: gets the cause if the build of one of them has failed. */
static bool prerequisites_are_pending(const struct build_run *run, const Model__ServiceSpec *spec, char failed[300]) {
  const struct api_cache *cache = run->ctx->cache;
  size_t cursor = 0;
  for (const Model__ServiceSpec *other; (other = build_next_prerequisite(cache, spec, &cursor));) {
    const Model__Build *last = api_build_get(cache, other->project, other->name, 0, NULL);
    if (build_runs_has(run->all, other->project, other->name, 0) || (last && !api_build_is_over(last)) || build_is_due(cache, other))
      return true;
    if (last && last->state == MODEL__BUILD_STATE__BUILD_FAILED)
      snprintf(failed, 300, "this build depends on build %" PRIu64 " of %s %.63s, which failed", last->number, other->job ? "job" : "service",
               other->name);
  }
  return false;
}

/* A webhook names only the service, and a prerequisite's last build may be of an older commit. */
static void fetch_prerequisites(struct build_run *run, const Model__ServiceSpec *spec) {
  struct err err = {0};
  size_t cursor = 0;
  for (const Model__ServiceSpec *other; (other = build_next_prerequisite(run->ctx->cache, spec, &cursor));) {
    run->blocked = true;
    if (build_runs_has(run->all, other->project, other->name, 0) || build_run_fetch(run->all, other, NULL, &err) == 0)
      continue;
    if (err.code != ERR_BUSY)
      finish(run, "", err.msg);
    return;
  }
  run->prerequisites_fetched = true;
}

static void follow_prerequisites(struct build_run *run, const Model__ServiceSpec *spec) {
  if (build_waits_for_itself(run->ctx->cache, spec)) {
    finish(run, "", "[service.build] images and depends_on form a cycle: build the shared image in a separate service");
    return;
  }

  char failed[300] = "";
  run->blocked = prerequisites_are_pending(run, spec, failed);
  if (!run->blocked && !run->prerequisites_fetched)
    fetch_prerequisites(run, spec);
  else if (!run->blocked && *failed)
    finish(run, "", failed);
}

void build_runs_follow_prerequisites(struct build_runs *all) {
  for (struct build_run *run = all->list; run; run = run->next) /* new runs come before this one, and none ends in here */
    if (run->stage == WAITING && !run->upload.bytes && !run->spec && spec_of(run))
      follow_prerequisites(run, spec_of(run));
    else
      run->blocked = false;
}

/* ---- the node's work ---- */

static void send_more(struct build_run *run);

static void on_input_done(void *arg, const uint8_t *body, size_t len) {
  struct build_run *run = arg;
  (void)body;
  (void)len;
  run->input = NULL;
  send_more(run);
}

static void on_input_failed(void *arg, const struct err *why) {
  (void)why; /* the stream says how it has ended */
  ((struct build_run *)arg)->input = NULL;
}

static void send_more(struct build_run *run) {
  static const struct bus_call_ops ops = {.done = on_input_done, .failed = on_input_failed};
  static uint8_t piece[PIECE]; /* used only by the loop's thread */
  struct bus_conn *conn = run->stream && !run->sent ? run->ctx->nodes->agent(run->ctx->host, run->node) : NULL;
  if (!conn)
    return;
  ssize_t n = read(run->context, piece, sizeof piece);
  Node__ExecInput input = NODE__EXEC_INPUT__INIT;
  ProtobufCBinaryData data = {n > 0 ? (size_t)n : 0, piece};
  if (n < 0) {
    finish(run, "", "failed to read the build context");
    return;
  }
  PB_SET(&input, session, run->session);
  if (n)
    PB_SET(&input, data, data);
  else
    PB_SET(&input, eof, true);
  run->sent = !n;
  run->input = bus_call(conn, NODE_CALL(EXEC_INPUT, exec_input, &input), 0, &ops, run);
}

static void add_output(struct build_run *run, const ProtobufCBinaryData *data) {
  if (!data->len)
    return;
  buf_add(&run->output, data->data, data->len);
  run->written += data->len;
  if (run->output.len > 2 * OUTPUT_MAX)
    buf_consume(&run->output, run->output.len - OUTPUT_MAX);
  change(run);
}

static void again(struct build_run *run, int64_t wait_ns) {
  cancel_calls(run);
  run->node[0] = 0;
  run->wait_until = loop_now(run->ctx->loop) + wait_ns;
  run->stage = WAITING;
  run->all->changed(run->all->arg);
}

static void on_item(void *arg, const uint8_t *body, size_t len) {
  struct build_run *run = arg;
  struct err err;
  Node__Item *item = (Node__Item *)(void *)pb_unpack(&node__item__descriptor, body, len, &err);
  const Node__ExecOutput *out = item && item->body_case == NODE__ITEM__BODY_EXEC ? item->exec : NULL;
  if (!out) {
    finish(run, "", "invalid response from the agent");
  } else {
    add_output(run, &out->out);
    if (PB_GET(out, started, false))
      send_more(run);
    if (out->has_exit_code) {
      char image[300];
      const char *failure = PB_STR(out->failure);
      bool ok = out->exit_code == 0 && image_ref_is_id(PB_STR(out->image));
      snprintf(image, sizeof image, IMAGE_REF_BUILT "%s/%s:%" PRIu64 "@%s", run->project, run->name, run->record->number, PB_STR(out->image));
      const Model__ServiceSpec *deployed = run->spec && ok ? build_spec(run->ctx->cache, run->project, run->name) : NULL;
      if (deployed && image_ref_is_built(PB_STR(deployed->image)) && strcmp(strchr(deployed->image, '@') + 1, out->image) == 0)
        snprintf(image, sizeof image, "%.299s", deployed->image); /* only files that it does not use have changed: no new revision */
      if (ok)
        api_set_text(&run->record->builder, PB_STR(out->builder));
      finish(run, ok ? image : "", ok ? "" : *failure ? failure : "the build produced no image");
    }
  }
  pb_free(item);
}

static void on_stream_done(void *arg, const uint8_t *body, size_t len) {
  struct build_run *run = arg;
  (void)body;
  (void)len;
  run->stream = NULL;
  finish(run, "", "the node did not report the build result");
}

static void on_stream_failed(void *arg, const struct err *why) {
  struct build_run *run = arg;
  char text[400];
  run->stream = NULL;
  if (why->code == ERR_BUSY) { /* with the build of another master */
    again(run, AGAIN);
    return;
  }
  text_format_elided(text, sizeof text, "node %s: %s", run->node, why->msg);
  finish(run, "", text);
}

struct build_run *build_run_waiting(const struct build_runs *all, const Model__ServiceSpec **ret_spec) {
  struct build_run *found = NULL;
  for (struct build_run *run = all->list; run; run = run->next)
    if (run->stage == WAITING && !run->blocked && run->wait_until <= loop_now(all->ctx->loop))
      found = run;
  *ret_spec = found ? spec_of(found) : NULL;
  return found;
}

/* BuildKit ignores an argument that the Dockerfile does not declare, so it costs no cached layer. */
static void add_commit_argument(Model__ServiceBuild *build, const char *commit) {
  for (size_t i = 0; i < build->n_args; i++)
    if (strcmp(PB_STR(build->args[i]->key), APPLICATION_COMMIT_ARG) == 0)
      return;

  if (*commit)
    spec_pairs_add(&build->base, "args", APPLICATION_COMMIT_ARG, commit);
}

static int call_agent(struct build_run *run, const Model__ServiceSpec *spec, struct err *err) {
  static const struct bus_call_ops ops = {.done = on_stream_done, .failed = on_stream_failed, .item = on_item};
  const Model__BuildPolicy *limits = api_settings(run->ctx->cache)->build;
  struct bus_conn *conn = run->ctx->nodes->agent(run->ctx->host, run->node);
  Node__BuildImage build = NODE__BUILD_IMAGE__INIT;
  Node__StartExec start = NODE__START_EXEC__INIT;
  char name[200];
  if (!conn)
    return err_set(err, ERR_UNAVAILABLE, "the agent on node %s is not connected", run->node);
  if (crypto_random(&run->session, sizeof run->session, err) < 0)
    return -1;
  run->session |= 1;
  snprintf(name, sizeof name, IMAGE_REF_BUILT "%s/%s:%" PRIu64, run->project, run->name, run->record->number);
  build.name = name;
  Model__ServiceSpec *plain = spec_unescaped_copy(spec);
  build.dockerfile = PB_BORROW(context_dockerfile_name(spec->build->dockerfile, spec->build->dockerfile_inline));
  build.target = spec->build->target;
  build.builder = PB_BORROW(builder_choose(run->ctx->cache, spec));
  PB_SET(&build, port, PB_GET(spec, port, 0));
  PB_SET(&build, sets_command, spec->n_command || spec->n_entrypoint);
  add_commit_argument(plain->build, PB_STR(run->record->commit));
  build.args = plain->build->args;
  build.n_args = plain->build->n_args;
  build.bases = run->record->bases;
  build.n_bases = run->record->n_bases;
  PB_SET(&build, buildkit, true);
  if (limits && limits->has_memory)
    PB_SET(&build, memory, limits->memory);
  if (limits && limits->has_cpu_milli)
    PB_SET(&build, cpu_milli, limits->cpu_milli);
  if (limits && limits->has_timeout_ms)
    PB_SET(&build, timeout_ms, limits->timeout_ms);
  start.build = &build;
  PB_SET(&start, session, run->session);
  PB_SET(&start, stdin, true);
  int rc = build_secrets_add(run->ctx, spec, run->secrets, &build, err);
  const Model__Preview *preview = preview_get(run->ctx->cache, run->project, NULL);
  if (rc == 0 && preview)
    rc = preview_check_isolated(run->ctx->cache, run->ctx->keyring, preview, err);
  if (rc == 0 && preview)
    rc = preview_build_check(spec, &build, err);
  if (rc == 0)
    rc = build_secrets_add_logins(run->ctx, run->project, &build, err);
  if (rc == 0)
    run->stream = bus_call(conn, NODE_CALL(START_EXEC, start_exec, &start), 0, &ops, run);
  build_secrets_wipe(&build);
  pb_free(plain);
  return rc;
}

static void start_on_node(struct build_run *run) {
  const Model__ServiceSpec *spec = spec_of(run);
  struct err err;
  run->awaits_record = false;

  if (!spec || call_agent(run, spec, &err) < 0)
    finish(run, "", spec ? err.msg : "the service was deleted");
}

void build_run_begin(struct build_run *run, const char *node) {
  const Model__ServiceSpec *spec = spec_of(run);
  struct err err;
  char text[200];
  snprintf(run->node, sizeof run->node, "%s", node);
  if (!spec || lseek(run->context, run->offset, SEEK_SET) < 0) {
    finish(run, "", spec ? "failed to read the build context" : "the service was removed");
    return;
  }
  run->stage = BUILDING;
  run->sent = false;
  PB_SET(run->record, state, MODEL__BUILD_STATE__BUILD_RUNNING);
  PB_SET(run->record, started_ms, controller_now_ms(run->ctx));
  api_set_text(&run->record->node, node);
  if (!run->record->n_bases && build_bases_resolve(run->ctx->cache, spec, NULL, run->record, &err) < 0) {
    finish(run, "", err.msg);
    return;
  }
  snprintf(text, sizeof text, "building on %s", node);
  report_status(run, "running", text);
  change(run);

  run->awaits_record = run->record->n_bases > 0;
  if (!run->awaits_record)
    start_on_node(run);
}

/* ---- all of them ---- */

bool build_runs_use_node(const struct build_runs *all, const char *node) {
  for (const struct build_run *run = all->list; run; run = run->next)
    if (run->stage == BUILDING && strcmp(run->node, node) == 0)
      return true;
  return false;
}

bool build_runs_has(const struct build_runs *all, const char *project, const char *name, uint64_t number) {
  for (const struct build_run *run = all->list; run; run = run->next)
    if (strcmp(run->project, project) == 0 && strcmp(run->name, name) == 0 &&
        (!number || (run->record && !run->new && run->record->number == number)))
      return true;
  return false;
}

static bool waits_for(const struct build_run *run, const Model__ServiceSpec *spec) {
  const Model__ServiceSpec *own = run->blocked ? spec_of(run) : NULL;
  size_t cursor = 0;
  for (const Model__ServiceSpec *other; own && (other = build_next_prerequisite(run->ctx->cache, own, &cursor));)
    if (other == spec)
      return true;
  return false;
}

size_t build_runs_count(const struct build_runs *all, const Model__ServiceSpec *next) {
  bool awaited = false;
  for (const struct build_run *run = all->list; run; run = run->next)
    awaited |= waits_for(run, next);

  size_t count = 0;
  for (const struct build_run *run = all->list; run; run = run->next)
    count += !run->upload.bytes && !(awaited && run->blocked);
  return count;
}

static void close_pack(void *pack) {
  if (pack)
    close(*(int *)pack);
  free(pack);
}

void build_runs_offer_pack(struct build_runs *all, const char *project, int pack) {
  close_pack(api_smap_take(&all->packs, project));
  if (pack >= 0)
    *(int *)api_smap_record(&all->packs, project, sizeof pack) = pack;
}

void build_runs_close(struct build_runs *all) {
  status_reports_close(&all->statuses);
  api_smap_clear(&all->packs, close_pack);
  while (all->list) {
    struct build_run *run = all->list;
    all->list = run->next;
    run->closing = run->storing; /* on_stored() frees it then */
    if (!run->closing)
      run_free(run);
  }
}
