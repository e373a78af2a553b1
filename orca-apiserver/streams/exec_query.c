#include "orca-apiserver/streams/exec_query.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/ws/exec_wire.h"
#include "orca-apiserver/state/records.h"
#include "orca-apiserver/state/role_holders.h"
#include "orca-apiserver/state/route_claims.h"

#define WORDS_MAX 256u

struct words { /* a repeated field of the message */
  char ***list;
  size_t *count;
};

static int words_add(struct words *w, const char *word, struct err *err) {
  if (*w->count == WORDS_MAX)
    return err_set(err, ERR_TOO_LARGE, "a command is limited to %u arguments and the same number of environment variables", WORDS_MAX);
  if (!pb_utf8_valid(word, strlen(word)))
    return err_set(err, ERR_INVALID, "the command must be UTF-8");
  *w->list = xreallocarray(*w->list, *w->count + 1, sizeof(char *));
  (*w->list)[(*w->count)++] = xstrdup(word);
  return 0;
}

/* Parses one parameter with several words: ["sh","-c","…"]. */
static int words_add_json(struct words *w, const char *key, const char *text, struct err *err) {
  json_t *json = json_loads(text, JSON_REJECT_DUPLICATES, NULL), *one;
  size_t i;
  int rc = json_is_array(json) ? 0 : err_set(err, ERR_INVALID, "%s: not a JSON array of strings", key);
  json_array_foreach(json, i, one) {
    const char *word = json_string_value(one);
    if (rc == 0 && !word)
      rc = err_set(err, ERR_INVALID, "%s: not a JSON array of strings", key);
    if (rc == 0)
      rc = words_add(w, word, err);
  }
  json_decref(json);
  return rc;
}

static int words_of(const struct api_request *r, const char *key, struct words *w, struct err *err) {
  size_t times = 0;
  for (size_t i = 0; i < r->query_count; i++)
    times += strcmp(r->query[i].key, key) == 0;
  for (size_t i = 0; i < r->query_count; i++) {
    if (strcmp(r->query[i].key, key) != 0)
      continue;
    const char *value = r->query[i].value;
    if ((times == 1 && value[0] == '[' ? words_add_json(w, key, value, err) : words_add(w, value, err)) < 0)
      return -1;
  }
  return 0;
}

static int number_of(const struct api_request *r, const char *key, uint32_t *ret, struct err *err) {
  const char *text = api_request_query(r, key);
  uint64_t n = 0;
  if (text && (!api_parse_number(text, &n) || n < 1 || n > EXEC_SIDE_MAX))
    return err_set(err, ERR_INVALID, "%s: expected a number from 1 to %u", key, EXEC_SIDE_MAX);
  *ret = (uint32_t)n;
  return 0;
}

static int text_of(const struct api_request *r, const char *key, char **ret, struct err *err) {
  const char *text = api_request_query(r, key);
  if (!text || !*text)
    return 0;
  if (!pb_utf8_valid(text, strlen(text)))
    return err_set(err, ERR_INVALID, "%s: not UTF-8", key);
  *ret = xstrdup(text);
  return 0;
}

static int fill_command(const struct api_request *r, Node__StartExec *m, struct err *err) {
  if (words_of(r, "cmd", &(struct words){&m->argv, &m->n_argv}, err) < 0 || words_of(r, "env", &(struct words){&m->env, &m->n_env}, err) < 0)
    return -1;
  if (!m->n_argv || !*m->argv[0])
    return err_set(err, ERR_INVALID, "cmd: a command is required: ?cmd=sh&cmd=-c&cmd=…, or a JSON array");
  if (number_of(r, "rows", &m->rows, err) < 0 || number_of(r, "cols", &m->cols, err) < 0 || text_of(r, "user", &m->user, err) < 0 ||
      text_of(r, "workdir", &m->workdir, err) < 0 || text_of(r, "container", &m->container, err) < 0)
    return -1;
  m->has_rows = m->has_cols = m->rows && m->cols;
  PB_SET(m, tty, api_request_flag(r, "tty"));
  PB_SET(m, stdin, api_request_flag(r, "stdin"));
  return 0;
}

static int fill_port(const struct api_request *r, Node__StartExec *m, struct err *err) {
  const char *text = api_request_query(r, "port");
  uint64_t port;
  if (!text || !api_parse_number(text, &port) || !port || port > UINT16_MAX)
    return err_set(err, ERR_INVALID, "port: expected a number from 1 to 65535");
  PB_SET(m, stdin, true);
  PB_SET(m, port, (uint32_t)port);
  return text_of(r, "container", &m->container, err);
}

static int fill_files(const struct api_request *r, Node__StartExec *m, struct err *err) {
  const char *path = api_request_query(r, "path");
  if (!path || *path != '/' || strlen(path) > EXEC_PATH_MAX)
    return err_set(err, ERR_INVALID, "path: expected an absolute container path of at most %u bytes", EXEC_PATH_MAX);
  PB_SET(m, stdin, true);
  PB_SET(m, write, api_request_flag(r, "write"));
  return text_of(r, "container", &m->container, err) < 0 ? -1 : text_of(r, "path", &m->path, err);
}

static Node__StartExec *parse(const struct api_request *r, int (*fill)(const struct api_request *, Node__StartExec *, struct err *),
                              struct err *err) {
  Node__StartExec *m = pb_new(&node__start_exec__descriptor);
  if (fill(r, m, err) == 0)
    return m;
  pb_free(m);
  return NULL;
}

Node__StartExec *exec_query_parse(const struct api_request *r, struct err *err) {
  return parse(r, fill_command, err);
}

Node__StartExec *exec_query_port(const struct api_request *r, struct err *err) {
  return parse(r, fill_port, err);
}

Node__StartExec *exec_query_files(const struct api_request *r, struct err *err) {
  return parse(r, fill_files, err);
}

static int number_wanted(const char *wanted, const char *project, const char *service, uint64_t *ret) {
  char prefix[160];
  int len = snprintf(prefix, sizeof prefix, "%s/%s.", project, service);
  const char *digits = strncmp(wanted, prefix, (size_t)len) == 0 ? wanted + len : wanted;
  return api_parse_number(digits, ret) ? 0 : -1;
}

const Model__Instance *exec_query_instance(const struct api_cache *cache, const char *project, const char *service, const char *wanted,
                                           struct err *err) {
  uint64_t number = 0;
  if (wanted && *wanted && number_wanted(wanted, project, service, &number) < 0) {
    err_set(err, ERR_INVALID, "instance: expected a number or %s/%s.NUMBER", project, service);
    return NULL;
  }
  struct api_records all = api_records_of(cache, API_INSTANCES, project, service);
  const Model__Instance *best = NULL;
  bool best_is_lost = false;
  for (const Model__Instance *one; (one = api_next(&all));) {
    const Model__InstanceStatus *status = api_cache_instance_status(cache, one);
    if (wanted && *wanted && PB_GET(one, number, 0) == number) {
      if (*PB_STR(one->node))
        return one; /* the agent checks whether it is running */
      err_set(err, ERR_CONFLICT, "%s/%s.%" PRIu64 " is not assigned to a node yet", project, service, number);
      return NULL;
    }
    if ((wanted && *wanted) || one->release || !*PB_STR(one->node) || !status || status->phase != MODEL__PHASE__PHASE_RUNNING)
      continue;
    bool is_lost = api_cache_node_status(cache, one->node) && !api_node_is_ready(cache, one->node); /* its report is from before that */
    if (PB_GET(status, ready, false) && !is_lost)
      return one;
    if (!best || (best_is_lost && !is_lost)) {
      best = one;
      best_is_lost = is_lost;
    }
  }
  if (!best && wanted && *wanted)
    err_set(err, ERR_NOT_FOUND, "instance not found: %s/%s.%" PRIu64, project, service, number);
  else if (!best)
    err_set(err, ERR_CONFLICT, "no instance of %s/%s is running: for a new container, use `orcactl run --service %s/%s -it -- sh`", project, service,
            project, service);
  return best;
}

const Model__Instance *exec_query_holder(const struct api_cache *cache, const char *project, const char *service, const char *role, struct err *err) {
  struct role_holders all = role_holders_of(cache, project, service, role);
  const Model__Instance *first = role_holders_next(&all);
  const Model__Service *record = api_cache_service(cache, project, service, NULL);
  if (first)
    return first;
  if (record && (spec_role(routed_spec(cache, record), role) || spec_role(api_service_spec(cache, record), role)))
    err_set(err, ERR_CONFLICT, "no instance of %s/%s has the role %.63s at the moment", project, service, role);
  else
    err_set(err, ERR_NOT_FOUND, "%s/%s has no such role: `orcactl inspect` shows its roles", project, service);
  return NULL;
}
