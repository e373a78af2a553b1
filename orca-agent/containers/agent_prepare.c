/* Prepares what a container needs before it is created: volumes, files, secrets, and the check of host paths. The steps run one after another; the
 * first error ends them. */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/json.h"
#include "common/spec/spec.h"
#include "orca-agent/agent.h"
#include "orca-agent/assets/assets.h"
#include "orca-agent/containers/agent_secrets.h"
#include "orca-agent/containers/container_json.h"
#include "orca-agent/containers/volume_copy.h"
#include "orca-agent/gateway/queries.h"
#include "orca-agent/network/egress.h"

#define VOLUME_TIMEOUT (60 * NS_PER_SEC)

struct prepare {
  struct agent *a;
  struct agent_action act;
  Model__ServiceSpec *spec; /* a copy: the assignment may change meanwhile */
  char container[AGENT_NAME_MAX];
  size_t volume, mount, file;
  char *fetching; /* SHA-256 */
};

static void run_next_step(struct prepare *p);

static void finish(void *arg, enum err_code code, const char *why) {
  struct prepare *p = arg;
  struct err err;
  err_set(&err, code, "%s", why); /* makes it one printable line */
  agent_done(p->a, &p->act, code, err.msg);
  pb_free(p->spec);
  free(p);
}

static const char *device_of(const Model__Volume *v) {
  for (size_t n = 0; n < v->n_options; n++)
    if (strcmp(PB_STR(v->options[n]->key), "device") == 0)
      return PB_STR(v->options[n]->value);
  return "";
}

/* The local volume driver binds the path in `device` when a container starts. Check that path like a mount's host path, including symbolic links. */
static int resolve_device(struct prepare *p, Model__Volume *v, struct err *err) {
  char real[PATH_MAX];
  for (size_t n = 0; n < v->n_options; n++) {
    Model__Pair *option = v->options[n];
    const char *value = PB_STR(option->value);
    if (strcmp(PB_STR(option->key), "device") != 0 || value[0] != '/' || value[1] == '/') /* //HOST/SHARE is a network share, not a path */
      continue;
    if (files_host_path(value, p->a->core.cluster, real, err) < 0)
      return err_context(err, "volume %s", PB_STR(v->source));
    free(option->value);
    option->value = xstrdup(real);
    if (!pb_utf8_valid(real, strlen(real)))
      return err_set(err, ERR_UNPROCESSABLE, "a volume's device leads to a path that is not UTF-8: rename it");
  }
  return 0;
}

static void on_volume(void *arg, const struct docker_reply *reply) {
  struct prepare *p = arg;
  if (reply->code != ERR_NONE) {
    finish(p, reply->code, reply->message);
    return;
  }
  /* Docker returns an existing volume of that name, whoever created it. */
  const char *cluster = json_text_or_null(json_object_get(reply->json, "Labels"), AGENT_LABEL_CLUSTER);
  if (!cluster || strcmp(cluster, p->a->self.cluster_id) != 0) {
    finish(p, ERR_CONFLICT, "a volume's name is taken by one that is not this cluster's");
    return;
  }
  const Model__Volume *wanted = p->spec->volumes[p->volume];
  const char *device = json_text_or_null(json_object_get(reply->json, "Options"), "device");
  if (strcmp(device ? device : "", device_of(wanted)) != 0) {
    char why[512];
    snprintf(why, sizeof why, "volume %s is there already, and is another device: remove it, or name another", PB_STR(wanted->source));
    finish(p, ERR_CONFLICT, why);
    return;
  }
  agent_node_status_add_volume(p->a, PB_STR(p->spec->project), PB_STR(p->spec->volumes[p->volume]->source));
  p->volume++;
  run_next_step(p);
}

static void create_volume(struct prepare *p) {
  json_t *body = agent_volume_json(&p->a->core, PB_STR(p->spec->project), p->spec->volumes[p->volume]);
  docker_ask(p->a->docker, on_volume, p, VOLUME_TIMEOUT, body, "POST", "/volumes/create");
}

static void on_copied(void *arg, enum err_code code, const char *why) {
  if (code != ERR_NONE)
    finish(arg, code, why);
  else
    create_volume(arg); /* it is there: this checks whose it is */
}

static void make_volume(struct prepare *p) {
  struct err err;
  const char *from = PB_STR(p->spec->volumes[p->volume]->copy_from);
  if (resolve_device(p, p->spec->volumes[p->volume], &err) < 0) {
    finish(p, err.code, err.msg);
    return;
  }
  if (*from)
    volume_copy_start(p->a, from, agent_volume_json(&p->a->core, PB_STR(p->spec->project), p->spec->volumes[p->volume]), on_copied, p);
  else
    create_volume(p);
}

static void on_file(void *arg, const uint8_t *content, size_t len, const struct err *why) {
  struct prepare *p = arg;
  struct err err;
  if (!content) {
    finish(p, why->code, why->msg);
  } else if (files_put(p->a->files, p->fetching, content, len, &err) < 0) {
    finish(p, err.code, err.msg);
  } else {
    p->file++;
    run_next_step(p);
  }
}

/* Returns 1 while a file is being fetched, 0 when none is missing, -1 on failure. */
static int fetch_missing(struct prepare *p, struct err *err) {
  for (; p->mount < p->spec->n_mounts; p->mount++, p->file = 0) {
    const Model__Mount *mount = p->spec->mounts[p->mount];
    for (; p->file < mount->n_files; p->file++) {
      char *sha = PB_STR(mount->files[p->file]->sha256)[0] ? mount->files[p->file]->sha256 : NULL;
      if (!sha)
        return err_set(err, ERR_INVALID, "mount %s: a file without a hash", PB_STR(mount->target));
      if (files_have(p->a->files, sha))
        continue;
      p->fetching = sha;
      gateway_get_file(p->a->gateway, sha, on_file, p);
      return 1;
    }
  }
  return 0;
}

static int create_files(struct prepare *p, struct err *err) {
  char path[PATH_MAX];
  for (size_t n = 0; n < p->spec->n_mounts; n++) {
    const Model__Mount *mount = p->spec->mounts[n];
    if (mount->n_files && files_lay(p->a->files, p->container, n, mount, err) < 0)
      return -1;
    if (files_source(p->a->files, p->container, n, mount, p->a->core.cluster, path, err) < 0)
      return -1;
  }
  return 0;
}

static void on_assets(void *arg, enum err_code code, const char *why) {
  struct prepare *p = arg;
  if (code != ERR_NONE)
    finish(p, code, why);
  else if (spec_names_secrets(p->spec))
    agent_secrets_fetch(p->a, p->act.instance, finish, p);
  else
    finish(p, ERR_NONE, "");
}

static void run_next_step(struct prepare *p) {
  struct err err;
  if (p->volume < p->spec->n_volumes) {
    make_volume(p);
    return;
  }
  int rc = fetch_missing(p, &err);
  if (rc == 1)
    return;
  if (rc < 0 || create_files(p, &err) < 0)
    finish(p, err.code, err.msg);
  else
    assets_fetch(p->a->assets, p->spec, on_assets, p);
}

void agent_prepare(struct agent *a, const struct agent_action *act) {
  const struct agent_instance *i = agent_core_find(&a->core, act->instance);
  const Model__ServiceSpec *spec = i ? agent_instance_spec(i) : NULL;
  if (!spec) {
    agent_done(a, act, ERR_CONFLICT, "no longer assigned");
    return;
  }
  struct prepare *p = xmalloc(sizeof *p);
  *p = (struct prepare){.a = a, .act = *act, .spec = (Model__ServiceSpec *)pb_clone(&spec->base)};
  agent_container_name(&a->core, i, p->container);
  struct err err;
  if (egress_prepare(a->egress, p->spec, &err) < 0)
    finish(p, err.code, err.msg);
  else
    run_next_step(p);
}
