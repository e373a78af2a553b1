#include "orcactl/commands/services/cmd_deploy.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/file_source.h"
#include "common/http/http.h"
#include "common/json.h"
#include "common/spec/formats/read_file.h"
#include "common/tls/cert.h"
#include "orcactl/commands/services/cmd_commands.h"
#include "orcactl/commands/services/deploy_build.h"
#include "orcactl/commands/services/deploy_rehearsal.h"
#include "orcactl/commands/services/omitted_jobs.h"
#include "orcactl/core/api.h"
#include "orcactl/infra/encrypted_files.h"
#include "orcactl/infra/infra.h"
#include "orcactl/streams/logs.h"
#include "orcactl/terminal/text.h"
#include "orcactl/views/plan_view.h"
#include "orcactl/views/progress.h"
#include "orcactl/views/view.h"
#include "orcactl/infra/module_upload.h"
#include "orcactl/infra/seeds.h"

#define LOST_TRIES 120  /* every half second, while the apiserver restarts */
#define POLL_TRIES 1320 /* likewise: eleven minutes, as the apiserver waits for a deploy */
#define LONG_UPLOAD_S 300

struct deploy {
  struct ctl *ctl;
  struct progress progress;
  json_t *plan, *done, *rehearsal;
  bool synced;
};

static void print_list(const json_t *names, const char *what) {
  json_each(one, names) {
    printf("%s  %s\n", CLEAN(json_as_text(one)), what);
  }
}

/* Prints jobs: they have no progress line. */
static void print_jobs(const json_t *changes) {
  json_each(one, changes) {
    if (!json_flag(one, "job") || strcmp(json_text(one, "action"), "remove") == 0)
      continue;
    printf("%s  job deployed (revision %lld)%s\n", CLEAN(json_text(one, "service")), json_int(one, "revision"),
           json_flag(one, "runs") ? ": queued to run" : "");
  }
}

static bool is_leaving(const json_t *plan, const json_t *name) {
  json_each(one, json_object_get(plan, "leaving")) {
    if (json_equal(one, name))
      return true;
  }
  return false;
}

static void print_removals(const json_t *plan) {
  json_each(one, json_object_get(plan, "removed")) {
    printf("%s  %s\n", CLEAN(json_as_text(one)), is_leaving(plan, one) ? "will be removed after the rollout" : "removed");
  }
}

/* Prints what has no progress line. */
static void print_plan(const struct deploy *d) {
  if (d->ctl->output == CTL_JSON)
    return;
  plan_warn(d->plan);
  print_removals(d->plan);
  size_t unchanged = json_array_size(json_object_get(d->plan, "unchanged")), deployed = json_array_size(json_object_get(d->plan, "deployed"));
  bool cluster = json_flag(d->plan, "cluster_changed");
  if (cluster)
    puts("cluster.toml  changed");
  plan_print_replaced_settings(d->plan);
  plan_print_kept(d->plan);
  json_each(one, json_object_get(d->plan, "changes")) {
    if (strcmp(json_text(one, "action"), "start") == 0)
      printf("%s  starting (was stopped)\n", CLEAN(json_text(one, "service")));
  }
  print_jobs(json_object_get(d->plan, "changes"));
  if (plan_print_commands(d->plan))
    return;
  if (!deployed && !unchanged && !cluster && !json_array_size(json_object_get(d->plan, "removed")))
    puts("Nothing to deploy: the infra directory has no services or jobs");
  else if (!deployed && !cluster && !json_array_size(json_object_get(d->plan, "removed")))
    printf("Nothing to change: %zu up to date\n", unchanged);
}

/* Prints the output of a release command until it ends, over a connection of its own. Progress of other services follows after it. */
static void print_release(struct deploy *d, const json_t *data) {
  long long run = progress_new_release(&d->progress, data);
  if (!run)
    return;
  struct ctl own = {.command = d->ctl->command, .context_name = d->ctl->context_name, .tty = d->ctl->tty, .output = d->ctl->output};
  printf("%s  running the release command\n", CLEAN(json_text(data, "service")));
  fflush(stdout);
  logs_follow_run(&own, json_text(data, "service"), run); /* it reports gaps itself, and they do not affect the deploy */
  api_end(&own);
}

/* Takes json. Returns whether further events follow. */
static bool handle_event(struct deploy *d, const char *event, json_t *json) {
  if (!json)
    return true;
  bool last = strcmp(event, "done") == 0;
  if ((strcmp(event, "plan") == 0 || strcmp(event, "message") == 0) && !d->plan) {
    d->plan = json_incref(json);
    print_plan(d);
    ctl_set_interrupt_note("the deploy continues: run `orcactl status --watch` to follow it");
  }
  if (last) {
    json_decref(d->done);
    d->done = json_incref(json);
  }
  if (d->ctl->output != CTL_JSON) {
    if (strcmp(event, "progress") == 0)
      print_release(d, json);
    struct buf out = BUF_INIT((size_t)16 << 20);
    progress_event(&d->progress, event, json, &out);
    fputs(buf_str(&out), stdout);
    buf_free(&out);
  }
  fflush(stdout);
  json_decref(json);
  return !last;
}

static bool on_event(void *arg, const char *event, const char *data) {
  return handle_event(arg, event, json_loads(data, 0, NULL));
}

static void pause_briefly(void) {
  nanosleep(&(struct timespec){.tv_nsec = 500000000}, NULL);
}

static int record_path(const json_t *plan, char path[512], struct err *err) {
  static const struct api_collection deploys = {"/api/v1/deploys", "a valid deploy ID"};
  return api_item_path(&deploys, json_text(plan, "deploy"), "?wait=true", path, err);
}

/* After a lost connection it follows the deploy's record. Without one it sends the deploy again: that changes nothing and resumes the progress. path
 * NULL: begins with the record. */
static int follow(struct deploy *d, const char *path, const json_t *body, struct err *err) {
  char no_id[64] = "", record[512];
  for (unsigned tries = 0;; tries++) {
    bool has_record = *json_text(d->plan, "deploy");
    if (has_record && record_path(d->plan, record, err) < 0)
      return -1;
    int rc = api_stream(d->ctl, has_record ? "GET" : "POST", has_record ? record : path, has_record ? NULL : body, no_id, on_event, d, err);
    if (d->done)
      return 0;
    bool lost = rc == 0 || d->ctl->unreachable || err->code == ERR_UNAVAILABLE || err->code == ERR_NO_LEADER;
    lost |= has_record && rc < 0 && err->code == ERR_NOT_FOUND; /* another master has answered, which is behind */
    if (!lost || !d->plan || tries == LOST_TRIES)
      return rc < 0 ? -1 : err_set(err, ERR_UNAVAILABLE, "the API server stopped reporting progress: run `orcactl status` to check the result");
    pause_briefly();
  }
}

/* An apiserver of an earlier release has no records: the service's status is read until it has settled. */
static int poll_service(struct deploy *d, const char *name, struct err *err) {
  static const char *const unsettled[] = {"deploying", "rolling_back", "stopping", "pending", "degraded"};
  char path[512];
  json_t *reply;
  if (api_service_path(name, "", "", path, err) < 0)
    return -1;
  for (unsigned tries = 0; !d->done; tries++) {
    if (api_call(d->ctl, "GET", path, NULL, &reply, err) < 0)
      return -1;
    const json_t *service = json_object_get(reply, "service");
    const char *state = json_text(service, "status");
    bool waits = false;
    for (size_t i = 0; i < sizeof unsettled / sizeof *unsettled; i++)
      waits |= strcmp(state, unsettled[i]) == 0;
    if (waits && tries == POLL_TRIES)
      state = "timeout";
    if (waits && tries < POLL_TRIES)
      pause_briefly();
    else
      handle_event(d, "done",
                   json_pack("{s:b, s:[{s:s, s:s, s:s}]}", "ok", !view_status_is_bad(state), "services", "service", name, "state", state, "reason",
                             json_text(service, "last_error")));
    json_decref(reply);
  }
  return 0;
}

static bool has_string(const json_t *list, const char *text) {
  json_each(one, list) if (json_is_string(one) && strcmp(json_string_value(one), text) == 0) return true;
  return false;
}

/* Prints the addresses of the deployed services, or of all if nothing has changed. */
static void print_addresses(const struct deploy *d) {
  const json_t *deployed = json_object_get(d->plan, "deployed"), *addresses;
  json_each(s, json_object_get(d->done, "services")) {
    if (json_array_size(deployed) && !has_string(deployed, json_text(s, "service")))
      continue;
    addresses = json_object_get(s, "addresses");
    json_each(one, addresses) {
      printf("%s  %s\n", CLEAN(json_text(s, "service")), CLEAN(json_as_text(one)));
    }
  }
}

#define SHOWN_LINES 10

static bool on_log(void *arg, const char *event, const char *data) {
  json_t *lines = arg, *json = strcmp(event, "log") == 0 ? json_loads(data, 0, NULL) : NULL;
  if (json)
    json_array_append(lines, json_object_get(json, "text"));
  json_decref(json);
  return true;
}

/* Prints the log of failed instances that are still running: the API has no last lines of those. */
static void print_logs_of_failed(struct deploy *d) {
  json_each(s, json_object_get(d->done, "services")) {
    char path[512], no_id[64] = "", tail[64];
    struct err err;
    if (strcmp(json_text(s, "state"), "failed") != 0 || json_flag(s, "returned") || json_array_size(json_object_get(s, "output")))
      continue;
    snprintf(tail, sizeof tail, "tail=%d&events=true", SHOWN_LINES);
    json_t *lines = json_array();
    /* The failure is reported even without logs. */
    if (api_service_path(json_text(s, "service"), "/logs", tail, path, &err) == 0 &&
        api_stream(d->ctl, "GET", path, NULL, no_id, on_log, lines, &err) == 0) {
      struct buf out = BUF_INIT((size_t)1 << 20);
      view_add_output(&out, lines);
      fputs(buf_str(&out), stdout);
      buf_free(&out);
    }
    json_decref(lines);
  }
}

static int finish_deploy(struct deploy *d) {
  bool ok = d->done ? json_flag(d->done, "ok") : true;
  if (d->ctl->output == CTL_JSON) {
    json_t *out = d->plan ? json_copy(d->plan) : json_object();
    if (d->done)
      json_object_update(out, d->done);
    if (d->rehearsal)
      json_object_set(out, "operation", d->rehearsal);
    ctl_print_json_line(d->ctl, out);
    json_decref(out);
  } else {
    print_addresses(d);
    if (!ok)
      print_logs_of_failed(d);
  }
  return ok ? CTL_OK : CTL_FAILED;
}

static struct deploy deploy_of(struct ctl *ctl) {
  struct deploy d = {.ctl = ctl, .progress = {.live = ctl->live, .color = ctl->color, .width = ctl->width, .height = 24}};
  struct winsize size;
  if (ctl->tty && ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_row)
    d.progress.height = size.ws_row;
  return d;
}

int deploy_wait(struct ctl *ctl, json_t *reply) {
  struct deploy d = deploy_of(ctl);
  struct err err;
  d.plan = reply;
  ctl_set_interrupt_note("the deploy continues: run `orcactl status --watch` to follow it");
  int rc = *json_text(reply, "deploy") ? follow(&d, NULL, NULL, &err) : poll_service(&d, json_text(reply, "service"), &err);
  rc = rc < 0 ? ctl_fail(ctl, &err) : ctl->output != CTL_JSON ? finish_deploy(&d) : json_flag(d.done, "ok") ? CTL_OK : CTL_FAILED;
  if (d.done)
    json_object_update(reply, d.done);
  progress_free(&d.progress);
  json_decref(d.done);
  return rc;
}

/* Lists what --prune would remove and asks for confirmation before anything is changed. */
static int confirm_prune(struct ctl *ctl, const json_t *body, const struct spec_set *set) {
  struct err err;
  json_t *plan, *one;
  size_t i;
  if (ctl->yes)
    return CTL_OK;
  char path[INFRA_PATH_MAX];
  infra_deploy_path(ctl, "dry_run=true", path);
  if (api_call(ctl, "POST", path, body, &plan, &err) < 0)
    return infra_refused(ctl, set, &err);
  const json_t *removed = json_object_get(plan, "removed");
  struct buf question = BUF_INIT((size_t)1 << 20);
  buf_add_str(&question, "Remove ");
  json_array_foreach(removed, i, one) buf_printf(&question, "%s%s", i ? ", " : "", json_is_string(one) ? json_string_value(one) : "?");
  buf_add_str(&question, "?");
  int rc = json_array_size(removed) ? ctl_confirm(ctl, buf_str(&question)) : CTL_OK;
  buf_free(&question);
  json_decref(plan);
  return rc;
}

/* The record of a deploy ends when nothing has happened for ten minutes. After a long upload, the same deploy follows the services anew. */
static int send_seeds(struct deploy *d, json_t *seeds, struct err *err) {
  time_t began = time(NULL);
  ctl_set_interrupt_note("the upload is incomplete: deploy again to start the services with new volumes");
  if (seeds_send(d->ctl, seeds, json_text(d->plan, "deploy"), err) < 0)
    return -1;
  ctl_set_interrupt_note("the deploy continues: run `orcactl status --watch` to follow it");
  if (time(NULL) - began > LONG_UPLOAD_S)
    json_object_del(d->plan, "deploy");
  return 0;
}

static void deploy_path(const struct deploy *d, const char *query, char path[INFRA_PATH_MAX]) {
  AUTO_FREE char *synced = xasprintf("%s%ssynced=true", query, *query ? "&" : "");
  if (d->synced)
    query = synced;

  AUTO_FREE char *rehearsed = xasprintf("rehearsal=%.63s%s%s", json_text(d->rehearsal, "id"), *query ? "&" : "", query);
  infra_deploy_path(d->ctl, d->rehearsal ? rehearsed : query, path);
}

static int send_deploy(struct deploy *d, const struct spec_set *set, const json_t *body, json_t *seeds) {
  struct ctl *ctl = d->ctl;
  struct err err;
  char path[INFRA_PATH_MAX];
  bool atomic = ctl_flag(ctl, "atomic"), waits = !ctl_flag(ctl, "no-wait") && !ctl_flag(ctl, "detach");
  if (!waits || json_array_size(seeds)) {
    deploy_path(d, atomic ? "atomic=true" : "", path);
    if (api_call(ctl, "POST", path, body, &d->plan, &err) < 0)
      return infra_refused(ctl, set, &err);
    print_plan(d);
  }
  if (json_array_size(seeds) && send_seeds(d, seeds, &err) < 0)
    return ctl_fail(ctl, &err);
  deploy_path(d, atomic ? "wait=true&atomic=true" : "wait=true", path);
  if (waits && follow(d, path, body, &err) < 0)
    return infra_refused(ctl, set, &err);
  if (waits && !seeds_verify(ctl, set, json_object_get(d->plan, "warnings")))
    json_object_set_new(d->done, "ok", json_false());
  if (waits && !commands_follow(ctl, d->plan))
    json_object_set_new(d->done, "ok", json_false());
  if (!waits && ctl->output != CTL_JSON)
    print_list(json_object_get(d->plan, "deployed"), "accepted; follow the progress with `orcactl status --watch`");
  return finish_deploy(d);
}

/* compose_file: of a project without an infra directory, whose folder stands for services/PROJECT; else NULL. */
static int read_pem(int dir, const char *path, const char *project, const char *compose_file, struct buf *to, struct err *err) {
  if (!compose_file)
    return spec_read_file(dir, path, to, err);
  char *own = path_join("services", project), *folder = path_join(compose_file, "..");
  char *found = path_join(folder, path_below(own, path) ? path_below(own, path) : path);
  int rc = spec_read_file(AT_FDCWD, found, to, err);
  free(found);
  free(folder);
  free(own);
  return rc;
}

/* Sends the certificates that the user provides before the services, so that none is ordered for their domains. */
static int send_certificate(struct ctl *ctl, int dir, const Model__ServiceSpec *spec, const char *compose_file, struct err *err) {
  struct buf chain = BUF_INIT(TLS_PEM_MAX), key = BUF_INIT(TLS_PEM_MAX);
  int rc = read_pem(dir, spec->tls_cert, spec->project, compose_file, &chain, err);
  if (rc == 0)
    rc = read_pem(dir, spec->tls_key, spec->project, compose_file, &key, err);
  for (size_t i = 0; rc == 0 && i < spec->n_domains; i++) {
    char path[512] = "/api/v1/certificates/";
    json_t *body = json_pack("{s:s, s:s}", "chain", buf_str(&chain), "key", buf_str(&key));
    if (!body || http_escape(spec->domains[i], path + strlen(path), sizeof path - strlen(path)) < 0)
      rc = err_set(err, ERR_INVALID, "failed to upload the certificate: check that it is in PEM format");
    else
      rc = api_call(ctl, "PUT", path, body, NULL, err);
    json_decref(body);
  }
  buf_wipe(&key);
  buf_free(&chain);
  return rc < 0 ? err_context(err, "%s/%s: tls_cert", PB_STR(spec->project), PB_STR(spec->name)) : 0;
}

static int send_certificates(struct ctl *ctl, const struct spec_set *set) {
  struct err err;
  char *path = ctl_infra_dir(ctl, &err);
  int dir = path ? open(path, O_PATH | O_DIRECTORY | O_CLOEXEC) : -1, rc = 0;
  for (size_t i = 0; rc == 0 && i < set->service_count; i++)
    if (set->services[i]->tls_cert)
      rc = dir < 0 && !ctl->without_infra ? err_set(&err, ERR_NOT_FOUND, "failed to open the infra directory")
                                          : send_certificate(ctl, dir, set->services[i], ctl->without_infra ? set->places[i].file : NULL, &err);
  if (dir >= 0)
    close(dir);
  free(path);
  return rc < 0 ? ctl_fail(ctl, &err) : CTL_OK;
}

/* Certificates and secrets replace what running services use, so they are sent only for a deploy that will be accepted. */
static int send_credentials(struct ctl *ctl, const struct spec_set *set, const json_t *body, json_t *replies) {
  struct err err;
  char path[INFRA_PATH_MAX];
  json_t *encrypted = encrypted_files_read(ctl, set, &err);
  if (!encrypted)
    return ctl_fail(ctl, &err);
  bool any = json_object_size(encrypted) != 0;
  for (size_t i = 0; i < set->service_count; i++)
    any |= set->services[i]->tls_cert != NULL;
  infra_deploy_path(ctl, "dry_run=true", path);
  AUTO_JSON json_t *plan = NULL;
  int rc = any && api_call(ctl, "POST", path, body, &plan, &err) < 0 ? infra_refused(ctl, set, &err) : CTL_OK;
  ctl->applies_secrets |= ctl->argc && json_object_get(plan, "outdated"); /* saves infra_choose_secrets() its dry run */
  if (rc == CTL_OK)
    rc = send_certificates(ctl, set);
  if (rc == CTL_OK)
    rc = encrypted_files_send(ctl, encrypted, replies);
  json_decref(encrypted);
  return rc;
}

static int rehearse(struct deploy *d, const struct spec_set *set, json_t *body) {
  infra_choose_secrets(d->ctl, set, body);
  int rc = deploy_rehearse(d->ctl, set, body, &d->rehearsal);

  if (rc != CTL_OK && d->rehearsal && d->ctl->output == CTL_JSON) {
    AUTO_JSON json_t *result = allocated(json_pack("{s:b, s:O}", "ok", false, "operation", d->rehearsal));
    ctl_print_json_line(d->ctl, result);
  }
  return rc;
}

int deploy_set(struct ctl *ctl, struct spec_set *set, json_t *body) {
  struct deploy d = deploy_of(ctl);
  struct err err;
  json_t *seeds = NULL;
  AUTO_JSON json_t *replies = allocated(json_object());
  int rc = CTL_OK;
  if (seeds_check(ctl, set, false, body, &seeds, &d.synced, &err) < 0)
    rc = ctl_fail(ctl, &err);
  else if (ctl_flag(ctl, "prune"))
    rc = confirm_prune(ctl, body, set);
  if (rc == CTL_OK)
    rc = deploy_build(ctl, set, body, NULL);
  if (rc == CTL_OK)
    rc = module_upload(ctl, set, body);
  if (rc == CTL_OK && ctl_flag(ctl, "rehearse"))
    rc = rehearse(&d, set, body);
  if (rc == CTL_OK) /* last, so that a failed or interrupted build or upload changes no secret */
    rc = send_credentials(ctl, set, body, replies);
  if (rc == CTL_OK)
    infra_choose_secrets(ctl, set, body);

  bool sends = rc == CTL_OK;
  if (sends)
    rc = send_deploy(&d, set, body, seeds);

  bool may_be_accepted = sends && (rc == CTL_OK || rc == CTL_UNREACHABLE || d.plan);
  if (!may_be_accepted)
    encrypted_files_revert(ctl, replies);
  json_decref(seeds);
  progress_free(&d.progress);
  json_decref(d.rehearsal);
  json_decref(d.plan);
  json_decref(d.done);
  return rc;
}

int cmd_deploy(struct ctl *ctl) {
  if (ctl_flag(ctl, "confirm") && ctl_flag(ctl, "rehearse"))
    return ctl_usage(ctl, "--confirm cannot be combined with --rehearse: set `rehearse = true` in [service.deploy] to rehearse pushes");
  if (ctl_flag(ctl, "confirm"))
    return ctl->argc ? ctl_usage(ctl, "--confirm applies to the infra repository and can't be combined with names") : cmd_deploy_confirm(ctl);
  if (ctl_flag(ctl, "dry-run"))
    return cmd_plan(ctl);
  if (ctl_flag(ctl, "prune") && ctl->argc)
    return ctl_usage(ctl, "--prune applies to the whole infra directory and can't be combined with names");

  AUTO(spec_set_free) struct spec_set set = {0};
  AUTO(spec_set_free) struct spec_set omitted = {0};
  AUTO_JSON json_t *body = NULL;
  int rc = infra_load_selection(ctl, &set, &body, &omitted);
  if (rc == CTL_OK)
    rc = omitted_jobs_warn(ctl, &set, body, &omitted);
  return rc == CTL_OK ? deploy_set(ctl, &set, body) : rc;
}
