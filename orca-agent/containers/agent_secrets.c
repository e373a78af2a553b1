#include "orca-agent/containers/agent_secrets.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/json.h"
#include "common/log.h"
#include "common/spec/formats/read_file.h"
#include "common/spec/spec.h"
#include "common/text_elide.h"
#include "orca-agent/containers/agent_docker.h"
#include "orca-agent/gateway/queries.h"
#include "orca-agent/secrets/secret_user.h"
#include "orca-agent/secrets/secret_values.h"

#define QUICK (30 * NS_PER_SEC)
#define PASSWD_MAX ((size_t)1 << 20)

struct agent_held {
  char instance[INSTANCE_ID_MAX];
  Node__Secrets *values;
  struct agent_held *next;
};

/* ---- values in memory ---- */

static void held_free(struct agent_held *held) {
  secret_values_free(held->values);
  free(held);
}

const Node__Secrets *agent_secrets_held(const struct container_context *ctx, const char *instance) {
  for (const struct agent_held *h = ctx->held_secrets; h; h = h->next)
    if (strcmp(h->instance, instance) == 0)
      return h->values;
  return NULL;
}

void agent_secrets_drop(struct container_context *ctx, const char *instance) {
  for (struct agent_held **at = &ctx->held_secrets; *at; at = &(*at)->next)
    if (strcmp((*at)->instance, instance) == 0) {
      struct agent_held *held = *at;
      *at = held->next;
      held_free(held);
      return;
    }
}

void agent_secrets_fini(struct container_context *ctx) {
  while (ctx->held_secrets)
    agent_secrets_drop(ctx, ctx->held_secrets->instance);
  secret_files_close(&ctx->secret_files);
}

/* Drops the values of instances that will not be created any more. */
static void drop_stale(struct container_context *ctx) {
  for (struct agent_held **at = &ctx->held_secrets; *at;) {
    struct agent_held *held = *at;
    const struct agent_instance *i = agent_core_find(ctx->agent->core, held->instance);
    if (i && i->want == AGENT_WANT_RUN && i->c.state != AGENT_C_RUNNING) {
      at = &held->next;
      continue;
    }
    *at = held->next;
    held_free(held);
  }
}

/* Takes ownership of values. */
static void keep_values(struct container_context *ctx, const char *instance, Node__Secrets *values) {
  agent_secrets_drop(ctx, instance);
  drop_stale(ctx);
  struct agent_held *held = xcalloc(1, sizeof *held);
  snprintf(held->instance, sizeof held->instance, "%s", instance);
  held->values = values;
  held->next = ctx->held_secrets;
  ctx->held_secrets = held;
}

/* ---- fetching ---- */

struct fetching {
  struct container_context *ctx;
  char instance[INSTANCE_ID_MAX];
  uint64_t revision;
  agent_secrets_fn *done;
  void *arg;
};

static void fetched(struct fetching *f, enum err_code code, const char *why) {
  f->done(f->arg, code, why);
  free(f);
}

/* The template is the file that the mount would have without secrets. */
static int fill_template(const struct container_context *ctx, const char *container, const Model__ServiceSpec *spec, size_t n, Node__Secrets *values,
                         struct secret_template *ret, struct err *err) {
  char path[PATH_MAX];
  struct buf text = BUF_INIT(FILES_MAX);
  snprintf(ret->name, sizeof ret->name, SECRET_TEMPLATE, n);
  ret->text = BUF_INIT(2 * FILES_MAX);
  ret->mode = spec->mounts[n]->n_files ? PB_GET(spec->mounts[n]->files[0], mode, 0644) : 0400;
  int rc = files_source(ctx->agent->files, container, n, spec->mounts[n], ctx->agent->core->cluster, path, err);
  if (rc == 0)
    rc = spec_read_file(AT_FDCWD, path, &text, err);
  if (rc == 0)
    rc = spec_fill_template(buf_str(&text), secret_lookup, values, &ret->text, err);
  buf_free(&text);
  return rc < 0 ? err_context(err, "%s", PB_STR(spec->mounts[n]->target)) : 0;
}

static int lay_files(struct container_context *ctx, const char *container, const Model__ServiceSpec *spec, Node__Secrets *values, struct err *err) {
  struct secret_template *templates = xcalloc(spec->n_mounts + 1, sizeof *templates);
  size_t count = 0;
  int rc = 0;
  for (size_t n = 0; rc == 0 && n < spec->n_mounts; n++)
    if (spec->mounts[n]->n_template_secrets)
      rc = fill_template(ctx, container, spec, n, values, &templates[count++], err);
  if (rc == 0)
    rc = secret_files_lay(&ctx->secret_files, container, spec, values, templates, count, err);
  for (size_t n = 0; n < count; n++)
    buf_wipe(&templates[n].text);
  free(templates);
  return rc;
}

static void on_secrets(void *arg, Node__Secrets *values, const struct err *why) {
  struct fetching *f = arg;
  struct container_context *ctx = f->ctx;
  struct err err;
  if (!values) {
    fetched(f, why->code, why->msg);
    return;
  }
  const struct agent_instance *i = agent_core_find(ctx->agent->core, f->instance);
  const Model__ServiceSpec *spec = i ? agent_instance_spec(i) : NULL;
  char container[AGENT_NAME_MAX];
  if (!spec || i->assigned->instance->revision != f->revision) {
    secret_values_free(values);
    fetched(f, ERR_CONFLICT, "the revision has changed");
    return;
  }
  agent_container_name(ctx->agent->core, i, container);
  if (secret_files_wanted(spec) && lay_files(ctx, container, spec, values, &err) < 0) {
    secret_values_free(values);
    fetched(f, err.code == ERR_NOT_FOUND ? ERR_IO : err.code, err.msg);
    return;
  }
  keep_values(ctx, f->instance, values);
  fetched(f, ERR_NONE, "");
}

void agent_secrets_fetch(struct container_context *ctx, const char *instance, agent_secrets_fn *done, void *arg) {
  const struct agent_instance *i = agent_core_find(ctx->agent->core, instance);
  struct fetching *f = i && i->assigned ? xcalloc(1, sizeof *f) : NULL;
  if (!f) {
    done(arg, ERR_CONFLICT, "no longer assigned");
    return;
  }
  *f = (struct fetching){.ctx = ctx, .revision = i->assigned->instance->revision, .done = done, .arg = arg};
  snprintf(f->instance, sizeof f->instance, "%s", instance);
  char of[INSTANCE_ID_MAX]; /* the masters know instances, not their sidecars */
  instance_id(of, i->project, i->service, i->number);
  gateway_get_secrets(ctx->gateway, of, f->revision, on_secrets, f);
}

/* ---- before a start ---- */

struct starting {
  struct container_context *ctx;
  struct agent_action act;
  char container[AGENT_NAME_MAX], user[64];
  struct buf passwd;
};

static void start_end(struct starting *s, enum err_code code, const char *why) {
  if (code == ERR_NONE)
    agent_docker_start_container(s->ctx, &s->act);
  else
    agent_done(s->ctx->agent, &s->act, code, why);
  buf_free(&s->passwd);
  free(s);
}

static void warn_root(const struct starting *s, const char *why) {
  const struct agent_instance *i = agent_core_find(s->ctx->agent->core, s->act.instance);
  struct agent_action event = {.kind = AGENT_ACT_EVENT, .severity = "warn"};
  if (!i)
    return;
  snprintf(event.name, sizeof event.name, "instance.secret_files");
  snprintf(event.instance, sizeof event.instance, "%s", i->id);
  snprintf(event.project, sizeof event.project, "%s", i->project);
  snprintf(event.service, sizeof event.service, "%s", i->service);
  event.number = i->number;
  text_format_elided(event.text, sizeof event.text,
                     "secret files are owned by root, so the container's user may be unable to read them: %.120s; set `user` to a numeric ID", why);
  log_warn(event.name, "instance", event.instance, "detail", event.text);
  report_event(&s->ctx->agent->report, &event, s->ctx->agent->core->node, loop_wall(s->ctx->agent->loop) / NS_PER_MS);
}

static void set_owner(struct starting *s, uid_t uid) {
  struct err err;
  const struct docker_engine *engine = docker_engine(s->ctx->agent->docker);
  if (engine->remaps_users)
    uid += engine->root_uid;
  if (secret_files_own(&s->ctx->secret_files, s->container, uid, &err) < 0)
    start_end(s, ERR_IO, err.msg);
  else
    start_end(s, ERR_NONE, "");
}

static bool on_passwd_data(void *arg, const uint8_t *data, size_t len) {
  struct starting *s = arg;
  return buf_add(&s->passwd, data, len) == 0;
}

static void on_passwd(void *arg, const struct docker_reply *reply) {
  struct starting *s = arg;
  uid_t uid = 0;
  if (s->ctx->agent->closing) {
    start_end(s, ERR_CANCELLED, reply->message);
    return;
  }
  if (reply->code != ERR_NONE || secret_user_in_archive(s->passwd.data, s->passwd.len, s->user, &uid) < 0) {
    char why[160];
    snprintf(why, sizeof why, "user %.40s not found in the image's /etc/passwd%s%.60s", s->user, reply->code == ERR_NONE ? "" : ": ",
             reply->code == ERR_NONE ? "" : reply->message);
    warn_root(s, why);
    uid = 0;
  }
  set_owner(s, uid);
}

static void find_user(struct starting *s) {
  char path[AGENT_NAME_MAX + 64];
  snprintf(path, sizeof path, "/containers/%s/archive?path=/etc/passwd", s->act.container);
  docker_call(s->ctx->agent->docker,
              &(struct docker_options){.method = "GET", .path = path, .timeout_ns = QUICK, .data = on_passwd_data, .done = on_passwd, .arg = s});
}

static void on_inspected(void *arg, const struct docker_reply *reply) {
  struct starting *s = arg;
  const struct agent_instance *i = agent_core_find(s->ctx->agent->core, s->act.instance);
  const Model__ServiceSpec *spec = i ? agent_instance_spec(i) : NULL;
  const char *user = spec && spec->secret_files_user ? spec->secret_files_user : json_text_or_null(json_object_get(reply->json, "Config"), "User");
  uid_t uid;
  if (reply->code != ERR_NONE) {
    start_end(s, reply->code, reply->message);
    return;
  }
  switch (secret_user_parse(user ? user : "", &uid, s->user)) {
  case SECRET_USER_NUMBER:
    set_owner(s, uid);
    return;
  case SECRET_USER_NAME:
    find_user(s);
    return;
  case SECRET_USER_BAD:
    warn_root(s, "the container's user name is invalid");
    set_owner(s, 0);
    return;
  }
}

static void inspect_owner(struct starting *s) {
  if (secret_files_owned(&s->ctx->secret_files, s->container))
    start_end(s, ERR_NONE, "");
  else
    docker_ask(s->ctx->agent->docker, on_inspected, s, QUICK, NULL, "GET", "/containers/%s/json", s->act.container);
}

static void on_files_restored(void *arg, enum err_code code, const char *why) {
  struct starting *s = arg;
  agent_secrets_drop(s->ctx, s->act.instance); /* the environment of an existing container is fixed */
  if (code != ERR_NONE)
    start_end(s, code, why);
  else
    inspect_owner(s);
}

bool agent_secrets_before_start(struct container_context *ctx, const struct agent_action *act) {
  const struct agent_instance *i = agent_core_find(ctx->agent->core, act->instance);
  const Model__ServiceSpec *spec = i ? agent_instance_spec(i) : NULL;
  if (!i || !(spec ? secret_files_wanted(spec) : secret_label_has_files(i->c.secrets)))
    return false;
  struct starting *s = xcalloc(1, sizeof *s);
  *s = (struct starting){.ctx = ctx, .act = *act, .passwd = BUF_INIT(PASSWD_MAX)};
  agent_container_name(ctx->agent->core, i, s->container);
  if (secret_files_there(&ctx->secret_files, s->container))
    inspect_owner(s);
  else if (spec)
    agent_secrets_fetch(ctx, act->instance, on_files_restored, s);
  else
    start_end(s, ERR_UNAVAILABLE, "secret files are missing, and no master has been reached yet");
  return true;
}

/* ---- cleaning up ---- */

void agent_secrets_sweep(struct container_context *ctx) {
  drop_stale(ctx);
  if (ctx->agent->core->have_desired && ctx->agent->core->ever_listed)
    secret_files_sweep(&ctx->secret_files, agent_knows, ctx->agent);
}
