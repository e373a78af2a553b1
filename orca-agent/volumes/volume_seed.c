#include "orca-agent/volumes/volume_seed.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "common/json.h"
#include "common/log.h"
#include "common/spec/rules/spec_files.h"
#include "common/spec/seed/seed_manifest.h"
#include "common/text_elide.h"
#include "orca-agent/secrets/secret_user.h"
#include "orca-agent/tools/tool_answer.h"
#include "orca-agent/trash.h"
#include "orca-agent/volumes/seed_apply.h"
#include "orca-agent/volumes/volume_list.h"
#include "orca-agent/volumes/volume_tool.h"

#define QUICK (60 * NS_PER_SEC)
#define PACKED_MAX ((size_t)16 << 20)

struct seeding {
  struct volume_context *ctx;
  const Node__Assignment *assigned;
  const Model__Volume *volume;
  char container[AGENT_NAME_MAX], name[AGENT_NAME_MAX];
  char folder[PATH_MAX]; /* with the order and the contents; "": none yet */
  volume_copy_fn *done;
  void *arg;
};

size_t volume_seed_next(const Model__ServiceSpec *spec, size_t from) {
  for (; from < spec->n_volumes; from++) {
    size_t first = 0;
    while (first < from && !(spec->volumes[first]->seed && strcmp(spec->volumes[first]->source, spec->volumes[from]->source) == 0))
      first++;
    if (spec->volumes[from]->seed && first == from)
      break;
  }
  return from;
}

static void finish(struct seeding *s, enum err_code code, const char *why) {
  char text[500];
  text_format_elided(text, sizeof text, "syncing volume %.64s: %s", PB_STR(s->volume->source), why);
  if (*s->folder)
    trash_put(files_dir(s->ctx->agent->files), s->folder);
  s->done(s->arg, code, code == ERR_NONE ? "" : text);
  free(s);
}

/* ---- notes ---- */

#define CONFLICT_NOTES "seed-conflicts"
#define KEPT_NOTES "seed-kept"

static char *read_note(const struct volume_context *ctx, const char *kind, const char *name) {
  AUTO_FREE char *path = xasprintf("%s/%s/%s", files_dir(ctx->agent->files), kind, name);
  char text[300];
  if (file_read_start(path, text, sizeof text) <= 0)
    return NULL;

  pb_make_utf8(text);
  return xstrdup(text);
}

void volume_seed_read_notes(const struct volume_context *ctx, const char *name, Model__FoundCopy *copy) {
  copy->seed_conflict = read_note(ctx, CONFLICT_NOTES, name);
  copy->seed_kept = read_note(ctx, KEPT_NOTES, name);
}

/* A NULL text deletes the note. */
static int set_note(struct volume_context *ctx, const char *kind, const char *name, const char *text, struct err *err) {
  AUTO_FREE char *directory = xasprintf("%s/%s", files_dir(ctx->agent->files), kind);
  AUTO_FREE char *path = xasprintf("%s/%s", directory, name);

  if (!text && unlink(path) < 0)
    return errno == ENOENT ? 0 : err_errno(err, errno, "%s", path);
  if (text && file_mkdir_p(directory, 0700, err) < 0)
    return -1;
  if (text && file_write(path, text, strlen(text), 0600, err) < 0)
    return -1;

  volume_list_refresh(ctx);
  return 0;
}

int volume_seed_note_synced(struct volume_context *ctx, const char *name, bool keeps_files, struct err *err) {
  if (!keeps_files && set_note(ctx, KEPT_NOTES, name, NULL, err) < 0)
    return -1;
  return set_note(ctx, CONFLICT_NOTES, name, NULL, err);
}

static const char *after_prefix(const char *line, const char *prefix) {
  return strncmp(line, prefix, strlen(prefix)) == 0 ? line + strlen(prefix) : NULL;
}

/* A git push has no output that could list the files. Restarts do not repeat the event. */
static void announce_kept(const struct seeding *s, const char *kept) {
  AUTO_FREE char *announced = read_note(s->ctx, KEPT_NOTES, s->name);
  AUTO_FREE char *files = xstrdup(kept);
  pb_make_utf8(files);
  if (announced && strcmp(announced, files) == 0)
    return;

  const Model__Instance *instance = s->assigned->instance;
  struct agent_action event = {.kind = AGENT_ACT_EVENT, .severity = "warn", .name = "volume.files_kept", .number = instance->number};
  snprintf(event.project, sizeof event.project, "%s", PB_STR(instance->project));
  snprintf(event.service, sizeof event.service, "%s", PB_STR(instance->service));
  agent_instance_id(event.instance, PB_STR(instance->project), PB_STR(instance->service), instance->number, "");

  snprintf(event.text, sizeof event.text, "volume %.64s keeps removed files: %.105s. To delete them, run `orcactl deploy --delete-files`",
           PB_STR(s->volume->source), files);
  pb_make_utf8(event.text);
  report_event(&s->ctx->agent->report, &event, s->ctx->agent->core->node, loop_wall(s->ctx->agent->loop) / NS_PER_MS);
}

static int handle_answer(const struct seeding *s, const char *line, struct err *err) {
  const char *conflict = after_prefix(line, VOLUME_TOOL_CONFLICT), *kept = after_prefix(line, VOLUME_TOOL_KEPT);
  const Node__VolumeBinding *binding = agent_assignment_binding(s->assigned, PB_STR(s->volume->source));

  if (strcmp(line, VOLUME_TOOL_SKIPPED) == 0)
    return 0;
  if (!conflict && !kept && strcmp(line, TOOL_OK) != 0)
    return err_set(err, ERR_IO, "%s", tool_answer_error(line) ? tool_answer_error(line) : line);

  /* A job is not rolled back, so its conflict remains until a deploy resolves it. */
  bool is_job = s->assigned->instance->job && !s->assigned->instance->release;
  if (conflict && is_job && set_note(s->ctx, CONFLICT_NOTES, s->name, conflict, err) < 0)
    return -1;
  if (conflict && binding && binding->seed_required)
    return err_set(err, ERR_UNPROCESSABLE, "%.240s. %s", conflict, spec_seed_remedy(conflict));

  if (conflict)
    log_warn("failed to sync a directory", "volume", s->name, "conflict", conflict);
  if (kept)
    announce_kept(s, kept);
  if (set_note(s->ctx, KEPT_NOTES, s->name, kept, err) < 0)
    return -1;
  return set_note(s->ctx, CONFLICT_NOTES, s->name, conflict, err);
}

static void on_answer(void *arg, const char *line) {
  struct err err;
  if (handle_answer(arg, line, &err) < 0)
    finish(arg, err.code, err.msg);
  else
    finish(arg, ERR_NONE, "");
}

/* ---- the order ---- */

/* The container's user must be able to write, and so must one that its program changes to. A user's name means something only inside of the image. */
static void choose_owner(Model__MountFile *file, const char *user) {
  char name[64];
  uid_t uid = 0;
  const char *colon = strchr(user, ':');
  enum secret_user kind = secret_user_parse(user, &uid, name);
  bool known = kind == SECRET_USER_NUMBER || (kind == SECRET_USER_NAME && strcmp(name, "root") == 0);
  PB_SET(file, uid, kind == SECRET_USER_NUMBER ? (uint32_t)uid : 0);
  PB_SET(file, gid, colon ? (uint32_t)strtoul(colon + 1, NULL, 10) : 0);
  file->mode |= file->folder ? 0777 : known ? 0 : 0666;
}

static int add_file(const struct seeding *s, size_t n, const char *user, Model__SeedOrder *order, struct err *err) {
  const Model__Volume *v = s->volume;
  char path[PATH_MAX + 24], sha256[65];
  snprintf(path, sizeof path, "%s/%zu", s->folder, order->n_files);
  Model__MountFile *file = order->files[order->n_files++] = (Model__MountFile *)(void *)pb_clone(&v->seed_files[n]->base);
  if (!file->has_mode)
    PB_SET(file, mode, file->folder ? 0755 : 0644);
  if (!file->has_uid)
    choose_owner(file, user);
  if (seed_path_is_reserved(PB_STR(file->path)))
    return err_set(err, ERR_INVALID, "names that begin with " SPEC_SEED_STATE " are reserved");
  if (!file->sha256)
    return 0;
  if (files_join(s->ctx->agent->files, v->seed_files + n, v->n_seed_files - n, path, 0644, sha256, err) < 0)
    return -1;
  free(file->sha256);
  file->sha256 = xstrdup(sha256);

  AUTO_FREE char *by_hash = xasprintf("%s/%s", s->folder, sha256);
  return rename(path, by_hash) < 0 ? err_errno(err, errno, "%s", by_hash) : 0;
}

static bool container_owns(const Model__Volume *volume) {
  return volume->n_seed_files && !volume->seed_files[0]->has_uid;
}

static int64_t deployed_ms(const struct seeding *s) {
  const Node__VolumeBinding *binding = agent_assignment_binding(s->assigned, PB_STR(s->volume->source));
  if (binding && binding->seed_superseded)
    return SEED_SUPERSEDED;

  const Model__Revision *revision = s->assigned->revision;
  return revision->one_off ? revision->one_off->source_created_ms : revision->created_ms;
}

static int write_order(struct seeding *s, const char *user, struct err *err) {
  const Model__Volume *v = s->volume;
  char path[PATH_MAX + 24];
  if (files_scratch(s->ctx->agent->files, s->container, "seed", path, err) < 0)
    return -1;
  /* Root of a container with remapped users is nobody here. */
  if (mkdir(path, docker_engine(s->ctx->agent->docker)->remaps_users ? 0755 : 0700) < 0)
    return err_errno(err, errno, "mkdir %s", path);
  snprintf(s->folder, sizeof s->folder, "%.4095s", path);

  snprintf(path, sizeof path, "%s/" SEED_CONTAINER_OWNS, s->folder);
  if (container_owns(v) && file_write_unsynced(path, "", 0, 0644, err) < 0)
    return -1;

  Model__SeedOrder *order = pb_new(&model__seed_order__descriptor);
  struct buf packed = BUF_INIT(PACKED_MAX);
  int rc = 0;
  PB_SET(order, folder_absent, spec_seed_is_absent(v));
  PB_SET(order, streamed, spec_seed_is_streamed(v));
  order->user = pb_new(&model__seed_user__descriptor);
  const Model__OneOff *one_off = s->assigned->revision->one_off;
  order->user->name = xstrdup(one_off ? PB_STR(one_off->source) : PB_STR(s->assigned->instance->service));
  order->user->digest = spec_seed_version(v);
  PB_SET(order->user, revision_ms, deployed_ms(s));
  order->files = xcalloc(v->n_seed_files, sizeof(Model__MountFile *));
  for (size_t n = 0; rc == 0 && n < v->n_seed_files; n++)
    rc = v->seed_files[n]->has_part ? 0 : add_file(s, n, user, order, err);
  snprintf(path, sizeof path, "%s/" VOLUME_TOOL_ORDER, s->folder);
  if (rc == 0 && pb_pack(&order->base, &packed) < 0)
    rc = err_set(err, ERR_TOO_LARGE, "too many files");
  if (rc == 0)
    rc = file_write_unsynced(path, packed.data, packed.len, 0644, err);
  pb_free(order);
  buf_free(&packed);
  return rc;
}

static void apply(struct seeding *s, const char *user) {
  char name[AGENT_NAME_MAX];
  struct err err;
  if (write_order(s, user, &err) < 0) {
    finish(s, err.code, err.msg);
    return;
  }
  json_t *mounts = json_pack("[o, o]", tool_container_volume(s->name, VOLUME_TOOL_TOP), tool_container_bind(s->folder, VOLUME_TOOL_SEED, true));
  snprintf(name, sizeof name, "seed-%.*s", (int)sizeof name - 8, s->container); /* no container of a service begins so */
  tool_answer_ask(s->ctx->agent, name, volume_tool_json(s->ctx->agent->core, json_pack("[s]", "seed"), mounts), false, on_answer, s);
}

static void on_image(void *arg, const struct docker_reply *reply) {
  struct seeding *s = arg;
  if (reply->code != ERR_NONE || s->ctx->agent->closing)
    finish(s, ERR_IO, reply->message);
  else
    apply(s, json_text(json_object_get(reply->json, "Config"), "User"));
}

void volume_seed_start(struct volume_context *ctx, const char *instance, const Node__Assignment *assigned, const Model__Volume *volume,
                       volume_copy_fn *done, void *arg) {
  const struct agent_instance *i = agent_core_find(ctx->agent->core, instance);
  const struct agent_image *image = i ? agent_core_image(ctx->agent->core, i) : NULL;
  const Model__OneOff *one_off = assigned->revision->one_off;
  const char *user = one_off ? PB_STR(one_off->source_user) : PB_STR(assigned->revision->spec->user);
  struct seeding *s = xmalloc(sizeof *s);
  *s = (struct seeding){.ctx = ctx, .assigned = assigned, .volume = volume, .done = done, .arg = arg};
  if (!image) {
    finish(s, ERR_CONFLICT, "no longer assigned");
    return;
  }
  agent_container_name(ctx->agent->core, i, s->container);
  agent_volume_name(ctx->agent->core, assigned, PB_STR(volume->source), s->name);
  if (*user || !container_owns(volume))
    apply(s, user);
  else
    docker_ask(ctx->agent->docker, on_image, s, QUICK, NULL, "GET", "/images/%s/json", image->run);
}
