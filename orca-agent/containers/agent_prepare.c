/* Prepares what a container needs before it is created: volumes, files, seeds, secrets, and the check of host paths. The steps run one after another;
 * the first error ends them. */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/spec/rules/spec_files.h"
#include "common/spec/spec.h"
#include "orca-agent/containers/agent_docker.h"
#include "orca-agent/assets/assets.h"
#include "orca-agent/containers/agent_secrets.h"
#include "orca-agent/containers/host_folders.h"
#include "orca-agent/containers/volume_owner.h"
#include "orca-agent/tools/link_check.h"
#include "orca-agent/gateway/queries.h"
#include "orca-agent/network/egress.h"
#include "orca-agent/volumes/volume_docker.h"
#include "orca-agent/volumes/volume_prepare.h"
#include "orca-agent/volumes/volume_seed.h"

struct prepare {
  struct container_context *ctx;
  struct agent_action act;
  Node__Assignment *assigned; /* a copy: it may change meanwhile */
  Model__ServiceSpec *spec;   /* its spec */
  char container[AGENT_NAME_MAX];
  size_t volume, list, file, seed;
  struct agent_binds binds;
  char *fetching;   /* SHA-256 */
  bool needs_owner; /* see volume_owner.h */
};

static void run_next_step(struct prepare *p);

static void finish(void *arg, enum err_code code, const char *why) {
  struct prepare *p = arg;
  struct err err;
  err_set(&err, code, "%s", why); /* makes it one printable line */
  const struct agent_event done = {
      .kind = AGENT_EV_DONE, .op = p->act.op, .instance = p->act.instance, .code = code, .text = err.msg, .binds = &p->binds};
  agent_event(p->ctx->agent, &done);
  pb_free(p->assigned);
  free(p);
}

static void on_step(void *arg, enum err_code code, const char *why) {
  if (code != ERR_NONE)
    finish(arg, code, why);
  else
    run_next_step(arg);
}

static void on_file(void *arg, const uint8_t *content, size_t len, const struct err *why) {
  struct prepare *p = arg;
  struct err err;
  if (!content) {
    finish(p, why->code, why->msg);
  } else if (files_put(p->ctx->agent->files, p->fetching, content, len, &err) < 0) {
    finish(p, err.code, err.msg);
  } else {
    p->file++;
    run_next_step(p);
  }
}

/* Returns 1 while a file is being fetched, 0 when none is missing, -1 on failure. */
static int fetch_missing(struct prepare *p, struct err *err) {
  struct spec_file_list list;
  for (; spec_file_list(p->spec, p->list, &list); p->list++, p->file = 0) {
    for (; p->file < list.count; p->file++) {
      const Model__MountFile *file = list.files[p->file];
      if (file->folder || file->link)
        continue;
      if (!*PB_STR(file->sha256))
        return err_set(err, ERR_INVALID, "a file has no hash");
      if (files_have(p->ctx->agent->files, file->sha256))
        continue;
      p->fetching = file->sha256;
      gateway_get_file(p->ctx->gateway, file->sha256, on_file, p);
      return 1;
    }
  }
  return 0;
}

static int create_files(struct prepare *p, struct err *err) {
  char path[PATH_MAX];
  for (size_t n = 0; n < p->spec->n_mounts; n++) {
    const Model__Mount *mount = p->spec->mounts[n];
    if (mount->n_files && files_lay(p->ctx->agent->files, p->container, p->spec, n, err) < 0)
      return -1;
    if (files_source(p->ctx->agent->files, p->container, n, mount, p->ctx->agent->core->cluster, path, err) < 0)
      return -1;
  }
  return 0;
}

static void on_assets(void *arg, enum err_code code, const char *why) {
  struct prepare *p = arg;
  if (code != ERR_NONE)
    finish(p, code, why);
  else if (spec_names_secrets(p->spec))
    agent_secrets_fetch(p->ctx, p->act.instance, finish, p);
  else
    finish(p, ERR_NONE, "");
}

static void run_next_step(struct prepare *p) {
  struct err err;
  if (p->volume < p->spec->n_volumes) {
    volume_prepare(p->ctx->volumes, p->assigned, p->spec->volumes[p->volume++], on_step, p);
    return;
  }
  if (p->needs_owner) {
    p->needs_owner = false;
    volume_owner_set(p->ctx->agent, p->container, p->assigned, on_step, p);
    return;
  }

  int rc = fetch_missing(p, &err);
  if (rc == 1)
    return;
  if (rc == 0 && (p->seed = volume_seed_next(p->spec, p->seed)) < p->spec->n_volumes)
    volume_seed_start(p->ctx->volumes, p->act.instance, p->assigned, p->spec->volumes[p->seed++], on_step, p);
  else if (rc < 0 || create_files(p, &err) < 0)
    finish(p, err.code, err.msg);
  else
    assets_fetch(p->ctx->assets, p->spec, on_assets, p);
}

static int explain_missing(struct err *err) {
  const struct err cause = *err;
  return err_set(err, cause.code,
                 "%.200s; a path that may have held data is not recreated: mount it again, restore its backup, or create the directory on the node",
                 cause.msg);
}

/* Docker mounts volumes when it creates the container, and binds when it reads the container's files: both come before the start's own check. */
static int list_host_paths(struct prepare *p, json_t *paths, struct err *err) {
  char path[PATH_MAX];
  for (size_t n = 0; n < p->spec->n_mounts; n++) {
    if (p->spec->mounts[n]->n_files)
      continue;
    if (files_source(p->ctx->agent->files, p->container, n, p->spec->mounts[n], p->ctx->agent->core->cluster, path, err) < 0)
      return err->sys_errno == ENOENT ? explain_missing(err) : -1;
    if (json_array_append_new(paths, json_string(path)) < 0)
      return err_set(err, ERR_UNPROCESSABLE, "mount %s: the resolved path is not valid UTF-8", PB_STR(p->spec->mounts[n]->target));
    if (!p->spec->mounts[n]->read_only)
      agent_binds_add(&p->binds, PB_STR(p->spec->mounts[n]->target), path);
  }
  for (size_t n = 0; n < p->spec->n_volumes; n++) {
    json_t *options = volume_docker_options(p->ctx->agent->core, p->spec->volumes[n], err);
    if (!options)
      return err_context(err, "volume %s", PB_STR(p->spec->volumes[n]->source));
    if (volume_docker_host_path(options))
      json_array_append(paths, json_object_get(options, "device"));
    json_decref(options);
  }
  return 0;
}

static void check_paths(void *arg, enum err_code code, const char *why) {
  struct prepare *p = arg;
  struct err err;
  json_t *paths = json_array();
  if (code != ERR_NONE)
    finish(p, code, why);
  else if (list_host_paths(p, paths, &err) < 0)
    finish(p, err.code, err.msg);
  else
    link_check(p->ctx->agent, p->container, json_incref(paths), on_step, p);
  json_decref(paths);
}

static void prepare_egress(void *arg, enum err_code code, const char *why) {
  struct prepare *p = arg;
  if (code != ERR_NONE)
    finish(p, code, why);
  else
    egress_prepare(p->ctx->egress, p->spec, check_paths, p);
}

void agent_prepare(struct container_context *ctx, const struct agent_action *act) {
  const struct agent_instance *i = agent_core_find(ctx->agent->core, act->instance);
  const Model__ServiceSpec *spec = i ? agent_instance_spec(i) : NULL;
  if (!spec) {
    agent_done(ctx->agent, act, ERR_CONFLICT, "no longer assigned");
    return;
  }
  struct prepare *p = xmalloc(sizeof *p);
  *p = (struct prepare){.ctx = ctx, .act = *act, .assigned = (Node__Assignment *)pb_clone(&i->assigned->base)};
  const struct agent_image *image = agent_core_image(ctx->agent->core, i);
  p->needs_owner = image && image->generated;
  p->spec = p->assigned->revision->spec;
  agent_container_name(ctx->agent->core, i, p->container);
  host_folders_make(ctx->agent, p->container, p->assigned, prepare_egress, p);
}
