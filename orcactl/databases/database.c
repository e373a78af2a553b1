#include "orcactl/databases/database.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/http/http.h"
#include "common/json.h"
#include "orcactl/core/api.h"
#include "orcactl/streams/exec_client.h"

#define EXEC_PATH_MAX ((size_t)30 << 10)

static int get(struct ctl *ctl, const char *name, json_t **ret, struct err *err) {
  char path[512];
  return api_service_path(name, "", "", path, err) < 0 ? -1 : api_call(ctl, "GET", path, NULL, ret, err);
}

int database_open(struct database *db, struct ctl *ctl, const char *name, struct err *err) {
  *db = (struct database){.ctl = ctl};
  if (get(ctl, name, &db->service, err) < 0)
    return -1;
  snprintf(db->project, sizeof db->project, "%s", json_text(json_object_get(db->service, "spec"), "project"));
  snprintf(db->name, sizeof db->name, "%s", json_text(json_object_get(db->service, "spec"), "name"));
  snprintf(db->id, sizeof db->id, "%s/%s", db->project, db->name);
  db->has_members = json_object_get(json_object_get(json_object_get(db->service, "spec"), "env"), "POSTGRES_MEMBERS") != NULL;
  return 0;
}

void database_close(struct database *db) {
  json_decref(db->service);
  db->service = NULL;
}

int database_need_members(const struct database *db, struct err *err) {
  return db->has_members ? 0
                         : err_set(err, ERR_UNPROCESSABLE,
                                   "%s is not a managed PostgreSQL cluster: create one with `orcactl db create postgres NAME --replicas 3`", db->id);
}

json_int_t database_instance_number(const json_t *instance) {
  const char *dot = strrchr(json_text(instance, "id"), '.');
  return dot ? strtoll(dot + 1, NULL, 10) : 0;
}

static bool has_role(const json_t *instance, const char *role) {
  json_each(one, json_object_get(instance, "roles")) if (strcmp(json_as_text(one), role) == 0) return true;
  return false;
}

json_int_t database_primary(const struct database *db, bool any_will_do, struct err *err) {
  bool by_role = db->has_members && json_array_size(json_object_get(json_object_get(db->service, "spec"), "roles"));
  const json_t *other = NULL;
  json_each(one, json_object_get(db->service, "instances")) {
    if (strcmp(json_text(one, "state"), "running") != 0)
      continue;
    if (by_role ? has_role(one, db->name) : json_flag(one, "ready"))
      return database_instance_number(one);
    if (!other || json_flag(one, "ready"))
      other = one;
  }
  if (any_will_do && other)
    return database_instance_number(other);
  err_set(err, ERR_CONFLICT, "%s has no %s: see `orcactl explain %s`", db->id, other ? "primary" : "running instance", db->id);
  return 0;
}

int database_exec_path(const struct database *db, json_int_t instance, const char *const *argv, const char *more, struct buf *path, struct err *err) {
  char base[512], query[48];
  snprintf(query, sizeof query, "instance=%" JSON_INTEGER_FORMAT, instance);
  if (api_service_path(db->id, "/exec", query, base, err) < 0)
    return -1;
  json_t *words = json_array();
  int rc = 0;
  for (; rc == 0 && *argv; argv++)
    rc = json_array_append_new(words, json_string(*argv));
  char *text = allocated(json_dumps(words, JSON_COMPACT)), *escaped = xmalloc(3 * strlen(text) + 1);
  if (rc == 0 && (rc = http_escape(text, escaped, 3 * strlen(text) + 1)) == 0)
    buf_printf(path, "%s&cmd=%s%s", base, escaped, more);
  if (rc < 0 || buf_failed(path))
    rc = err_set(err, ERR_INVALID, "the command is too long or is not valid UTF-8: pass it on stdin");
  free(escaped);
  free(text);
  json_decref(words);
  return rc;
}

/* Runs a command in a child process, which closes `unused`. Its stderr is ours. Returns -1 on error. */
static pid_t database_start(const struct database *db, json_int_t instance, const char *const *argv, int out, int unused, struct err *err) {
  struct buf path = BUF_INIT(EXEC_PATH_MAX);
  pid_t pid = -1, parent = getpid();
  api_disconnect(db->ctl); /* processes can't share a connection */
  fflush(NULL);
  if (database_exec_path(db, instance, argv, "", &path, err) == 0 && (pid = fork()) < 0)
    err_errno(err, errno, "fork");
  if (pid == 0) {
    const struct exec_options options = {.redirected = true, .in = -1, .out = out};
    close(unused);
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    _exit(getppid() == parent ? exec_client_run(db->ctl, buf_str(&path), &options) : CTL_FAILED);
  }
  buf_free(&path);
  return pid;
}

static bool database_succeeds(pid_t pid) {
  int status = 0;
  while (waitpid(pid, &status, 0) < 0)
    if (errno != EINTR)
      return false;
  return WIFEXITED(status) && WEXITSTATUS(status) == 0;
}

int database_run(const struct database *db, json_int_t instance, const char *const *argv, const char *what, struct buf *to, struct err *err) {
  int ends[2];
  char piece[4096];
  if (pipe2(ends, O_CLOEXEC) < 0)
    return err_errno(err, errno, "pipe");
  pid_t pid = database_start(db, instance, argv, ends[1], ends[0], err);
  close(ends[1]);
  for (ssize_t n; (n = read(ends[0], piece, sizeof piece)) > 0 || (n < 0 && errno == EINTR);)
    if (to && n > 0)
      buf_add(to, piece, (size_t)n);
  close(ends[0]);
  if (to && to->len && to->data[to->len - 1] == '\n')
    to->data[--to->len] = 0;
  if (pid < 0)
    return -1;
  return database_succeeds(pid) && !(to && buf_failed(to)) ? 0 : err_set(err, ERR_UNPROCESSABLE, "%s: %s failed", db->id, what);
}

int database_need_no_volume(struct ctl *ctl, const char *project, const char *volume, struct err *err) {
  json_t *reply = NULL;
  int rc = api_call(ctl, "GET", "/api/v1/volumes", NULL, &reply, err);
  json_each(one, json_object_get(reply, "volumes")) {
    const char *slot = json_text(one, "slot");
    if (rc == 0 && strcmp(json_text(one, "project"), project) == 0 && strcmp(json_text(one, "name"), volume) == 0)
      rc = err_set(err, ERR_CONFLICT,
                   "the new database's volume already exists: if you no longer need its data, delete it with `orcactl volume rm %s/%s%s%s`", project,
                   volume, *slot ? "@" : "", slot);
  }
  json_decref(reply);
  return rc;
}
