#include "orcactl/core/api.h"

#include <curl/curl.h>
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/crypto/crypto.h"
#include "common/packages/version.h"
#include "common/file.h"
#include "common/http/http.h"
#include "common/json.h"
#include "orcactl/terminal/text.h"
#include "common/spec/spec.h"
#include "orcactl/connect/ca_pin.h"
#include "orcactl/connect/loopback.h"
#include "common/http/sse.h"
#include "orcactl/core/api_curl.h"

#define ANSWER_MAX ((size_t)128 << 20) /* the largest is a module from a registry, in base64 */
#define SLOW_RESPONSE_US 5000000

struct transfer {
  struct ctl *ctl;
  struct buf body;
  bool stream, while_read, is_events, stopped;
  int upload; /* a descriptor whose content is the body, instead of JSON; 0: none */
  struct sse sse;
  bool (*on_event)(void *arg, const char *event, const char *data);
  void *arg;
};

static size_t on_data(char *data, size_t one, size_t len, void *arg) {
  (void)one;
  struct transfer *t = arg;
  if (t->stream && !t->is_events && t->body.len == 0) {
    const char *type = NULL;
    long status = 0;
    curl_easy_getinfo(t->ctl->curl, CURLINFO_RESPONSE_CODE, &status);
    curl_easy_getinfo(t->ctl->curl, CURLINFO_CONTENT_TYPE, &type);
    t->is_events = status / 100 == 2 && type && strncasecmp(type, "text/event-stream", 17) == 0;
  }
  if (!t->is_events)
    return buf_add(&t->body, data, len) == 0 ? len : 0;
  bool go_on = sse_feed(&t->sse, data, len, t->on_event, t->arg);
  fflush(stdout); /* pass output on to pipes at once */
  if (go_on)
    return len;
  t->stopped = true;
  return 0;
}

static size_t on_upload(char *to, size_t one, size_t len, void *arg) {
  const struct transfer *t = arg;
  (void)one;
  ssize_t n;
  while ((n = read(t->upload, to, len)) < 0 && errno == EINTR)
    ;
  return n < 0 ? CURL_READFUNC_ABORT : (size_t)n;
}

static int load_context(struct ctl *ctl, struct err *err) {
  if (ctl->has_context)
    return 0;
  if (context_load_effective(ctl->context_name, &ctl->context, err) < 0) {
    ctl->unreachable = err->code == ERR_UNAVAILABLE;
    return -1;
  }
  if (strncmp(ctl->context.url, "http://", 7) != 0 && strncmp(ctl->context.url, "https://", 8) != 0)
    return err_set(err, ERR_INVALID, "context %s: url must begin with http:// or https://", ctl->context.name);
  ctl->has_context = true;
  return 0;
}

int api_refused(struct ctl *ctl, long status, struct buf *body, struct err *err) {
  json_t *json = json_loadb(buf_str(body), body->len, 0, NULL);
  bool from_proxy = strcmp(json_text(json, "by"), "orca-proxy") == 0;
  const char *text = json_text(json, from_proxy ? "message" : "error");
  enum err_code code = *json_text(json, "code") ? err_code_from_text(json_text(json, "code")) : ERR_INTERNAL;
  if (status == 401)
    code = ERR_UNAUTHENTICATED;
  else if (status == 403)
    code = ERR_DENIED;
  else if ((status == 503 && !json) || (from_proxy && status >= 502))
    code = ERR_UNAVAILABLE;
  if (*text)
    err_set(err, code, "%s", text);
  else
    err_set(err, code, "%s returned HTTP status %ld", ctl->context.url, status);
  json_decref(ctl->details);
  ctl->details = json_incref(json_object_get(json, "details"));
  json_decref(json);
  return -1;
}

static struct curl_slist *add(struct curl_slist *list, const char *line) {
  return allocated(curl_slist_append(list, line));
}

static bool is_plain(const struct ctl *ctl) {
  return strncmp(ctl->context.url, "http://", 7) == 0;
}

/* libcurl's callback before it sends a request. A connection that an earlier request has used was checked then. */
static int on_connected(void *arg, char *server, char *own, int server_port, int own_port) {
  struct ctl *ctl = arg;
  long connects = 1;
  curl_easy_getinfo(ctl->curl, CURLINFO_NUM_CONNECTS, &connects);
  if (!connects && ctl->connection_checked)
    return CURL_PREREQFUNC_OK;
  ctl->connection_checked = loopback_check(server, server_port, own, own_port, &ctl->server_error) == 0;
  return ctl->connection_checked ? CURL_PREREQFUNC_OK : CURL_PREREQFUNC_ABORT;
}

/* A cluster's own CA, if the context has it, is the only one that is trusted: others could sign for any name. Else the server has a public
 * certificate. */
static void set_trust(CURL *curl, char *ca_pem) {
  struct curl_blob ca = {.data = ca_pem, .len = strlen(ca_pem), .flags = CURL_BLOB_COPY};
  const char *file = getenv("SSL_CERT_FILE");
  if (!ca.len && !file)
    return;
  curl_easy_setopt(curl, CURLOPT_CAPATH, NULL);
  curl_easy_setopt(curl, CURLOPT_CAINFO, ca.len ? NULL : file);
  if (ca.len)
    curl_easy_setopt(curl, CURLOPT_CAINFO_BLOB, &ca);
}

static bool is_cancelled(const struct ctl *ctl) {
  struct pollfd cancelled = {.fd = ctl->cancel_fd, .events = POLLIN};
  return ctl->cancel_fd && poll(&cancelled, 1, 0) > 0;
}

/* libcurl calls it about once a second. Not 0: end the request. */
static int on_progress(void *arg, curl_off_t download, curl_off_t downloaded, curl_off_t upload, curl_off_t uploaded) {
  (void)download, (void)downloaded, (void)upload, (void)uploaded;
  return is_cancelled(arg);
}

/* Like on_progress(), for requests that are normally answered at once. Prints one notice per process. */
static int on_waiting(void *arg, curl_off_t download, curl_off_t downloaded, curl_off_t upload, curl_off_t uploaded) {
  (void)download, (void)downloaded, (void)upload, (void)uploaded;
  static bool notified;
  const struct ctl *ctl = arg;
  curl_off_t elapsed_us = 0;
  long status = 0;
  curl_easy_getinfo(ctl->curl, CURLINFO_TOTAL_TIME_T, &elapsed_us);
  curl_easy_getinfo(ctl->curl, CURLINFO_RESPONSE_CODE, &status);
  if (notified || status || elapsed_us < SLOW_RESPONSE_US)
    return 0;

  notified = true;
  fprintf(stderr, "Still waiting for a response from %s\n", CLEAN(ctl->context.url));
  return 0;
}

int api_prepare(struct ctl *ctl, char why[CURL_ERROR_SIZE], struct err *err) {
  if (load_context(ctl, err) < 0)
    return -1;
  if (!ctl->curl && (curl_global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK || !(ctl->curl = curl_easy_init())))
    return err_set(err, ERR_MEMORY, "out of memory");
  CURL *curl = ctl->curl;
  curl_easy_reset(curl);
  curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, why);
  curl_easy_setopt(curl, CURLOPT_PROXY, "");
  curl_easy_setopt(curl, CURLOPT_PROTOCOLS_STR, "http,https");
  set_trust(curl, ctl->context.ca);
  curl_easy_setopt(curl, CURLOPT_SSLVERSION, (long)CURL_SSLVERSION_TLSv1_3);
  curl_easy_setopt(curl, CURLOPT_SSL_VERIFYPEER, 1L);
  curl_easy_setopt(curl, CURLOPT_SSL_VERIFYHOST, 2L);
  if (*ctl->context.ca)
    ca_pin_accept_masters(curl, ctl->context.url);
  curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
  curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT_MS, *ctl->context.masters ? 1500L : 5000L);
  curl_easy_setopt(curl, CURLOPT_TCP_KEEPALIVE, 1L);
  ctl->server_error = (struct err){0};
  if (ctl->cancel_fd) {
    curl_easy_setopt(curl, CURLOPT_NOPROGRESS, 0L);
    curl_easy_setopt(curl, CURLOPT_XFERINFOFUNCTION, on_progress);
    curl_easy_setopt(curl, CURLOPT_XFERINFODATA, ctl);
  }
  if (is_plain(ctl)) {
    curl_easy_setopt(curl, CURLOPT_PREREQFUNCTION, on_connected);
    curl_easy_setopt(curl, CURLOPT_PREREQDATA, ctl);
  }
  return 0;
}

/* Like curl_easy_perform(), for streams that may be idle for hours: also handles interrupts and a closed stdout. */
static CURLcode perform_stream(struct transfer *t) {
  CURLM *multi = curl_multi_init();
  CURLcode rc = CURLE_OUT_OF_MEMORY;
  int running = 1, left;
  if (multi && curl_multi_add_handle(multi, t->ctl->curl) == CURLM_OK) {
    while (!t->stopped && curl_multi_perform(multi, &running) == CURLM_OK && running) {
      struct curl_waitfd other = {.fd = STDOUT_FILENO}; /* poll() always reports errors and hang-ups */
      if (t->ctl->cancel_fd)
        other = (struct curl_waitfd){.fd = t->ctl->cancel_fd, .events = CURL_WAIT_POLLIN};
      if (curl_multi_poll(multi, &other, t->while_read || t->ctl->cancel_fd, 60000, NULL) != CURLM_OK)
        break;
      t->stopped = is_cancelled(t->ctl) || (t->while_read && ctl_stdout_closed());
      ctl_check_interrupt(t->ctl);
    }
    const CURLMsg *end = curl_multi_info_read(multi, &left);
    if (end)
      rc = end->data.result;
    curl_multi_remove_handle(multi, t->ctl->curl);
  }
  curl_multi_cleanup(multi);
  return rc;
}

/* Keeps what a master says about all of them. Public certificates are not valid for addresses, so that only the context's own URL is of use there. */
static void learn_masters(struct ctl *ctl) {
  struct curl_header *header;
  struct context *c = &ctl->context;
  struct err err;
  if (!*c->ca && !is_plain(ctl))
    return;
  const char *only = *ctl->tried_masters ? c->url : ""; /* the last master names none, and may not be the one of the saved context */
  const char *now = curl_easy_header(ctl->curl, "Orca-Masters", 0, CURLH_HEADER, -1, &header) == CURLHE_OK ? header->value : only;
  if (strcmp(now, c->masters) == 0 || strlen(now) >= sizeof c->masters)
    return;
  snprintf(c->masters, sizeof c->masters, "%s", now);
  if (context_save_masters(c, &err) < 0)
    fprintf(stderr, "Warning: failed to save the other masters' addresses: %s\n", err.msg);
}

/* The context of `orcactl init` leads to this machine without TLS. The other masters have certificates of the CA that is beside node.toml. */
static bool can_trust(struct context *c, const char *url) {
  char path[PATH_MAX];
  struct buf pem = BUF_INIT(sizeof c->ca - 1);
  struct err err;
  const char *slash = strrchr(c->node, '/');
  if (strncmp(url, "https://", 8) != 0 || *c->ca)
    return true;
  if (slash && snprintf(path, sizeof path, "%.*s/keys/ca.pem", (int)(slash - c->node), c->node) < (int)sizeof path &&
      file_read(path, 0, &pem, &err) == 0)
    memcpy(c->ca, buf_str(&pem), pem.len + 1);
  buf_free(&pem);
  return *c->ca;
}

/* Goes on to the next master: true if there is one that was not tried. */
static bool next_master(struct ctl *ctl) {
  char list[sizeof ctl->context.masters], *rest = list;
  snprintf(list, sizeof list, "%s", ctl->context.masters);
  for (const char *url; (url = strsep(&rest, " "));) {
    if (strlen(url) >= sizeof ctl->context.url || strstr(ctl->tried_masters, url) || strcmp(url, ctl->context.url) == 0 ||
        !can_trust(&ctl->context, url))
      continue;
    size_t used = strlen(ctl->tried_masters);
    snprintf(ctl->tried_masters + used, sizeof ctl->tried_masters - used, "%s ", ctl->context.url);
    snprintf(ctl->context.url, sizeof ctl->context.url, "%s", url);
    return true;
  }
  return false;
}

/* Whether the request can't have reached a server. */
static bool is_unconnected(CURL *curl, CURLcode rc) {
  curl_off_t connected = 0;
  curl_easy_getinfo(curl, CURLINFO_CONNECT_TIME_T, &connected);
  return rc == CURLE_COULDNT_CONNECT || (rc == CURLE_OPERATION_TIMEDOUT && !connected);
}

/* Whether the master has changed nothing, and another master may be able to handle the request. */
static bool suggests_another_master(CURL *curl, long status) {
  struct curl_header *header;
  return (status == 409 || status == 503) && curl_easy_header(curl, "Orca-Try-Another-Master", 0, CURLH_HEADER, -1, &header) == CURLHE_OK;
}

static int transfer(struct transfer *t, const char *method, const char *path, const json_t *body, const char *last_id, struct err *err) {
  struct ctl *ctl = t->ctl;
  char why[CURL_ERROR_SIZE] = "";
  if (api_prepare(ctl, why, err) < 0)
    return -1;
  CURL *curl = ctl->curl;
  char url[65536], header[512];
  if (snprintf(url, sizeof url, "%s%s", ctl->context.url, path) >= (int)sizeof url)
    return err_set(err, ERR_INVALID, "name too long");
  char *text = body ? allocated(json_dumps(body, JSON_COMPACT)) : xstrdup("");
  struct curl_slist *headers = NULL;
  snprintf(header, sizeof header, "Authorization: Bearer %s", ctl->context.token);
  headers = add(headers, header);
  crypto_wipe(header, sizeof header);
  headers = add(headers, t->stream ? "Accept: text/event-stream, application/json" : "Accept: application/json");
  headers = add(headers, t->upload ? "Content-Type: application/x-tar" : "Content-Type: application/json");
  if (t->upload)
    headers = add(headers, "Transfer-Encoding: chunked");
  headers = add(headers, "Expect:");
  if (*ctl->source) {
    snprintf(header, sizeof header, "Orca-Source: %s", ctl->source);
    headers = add(headers, header);
  }
  if (last_id && *last_id) {
    snprintf(header, sizeof header, "Last-Event-ID: %s", last_id);
    headers = add(headers, header);
  }
  curl_easy_setopt(curl, CURLOPT_URL, url);
  curl_easy_setopt(curl, CURLOPT_CUSTOMREQUEST, method);
  if (t->upload) {
    curl_easy_setopt(curl, CURLOPT_POST, 1L);
    curl_easy_setopt(curl, CURLOPT_READFUNCTION, on_upload);
    curl_easy_setopt(curl, CURLOPT_READDATA, t);
  } else if (strcmp(method, "GET") != 0) {
    curl_easy_setopt(curl, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)strlen(text));
    curl_easy_setopt(curl, CURLOPT_POSTFIELDS, text);
  }
  curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers);
  curl_easy_setopt(curl, CURLOPT_USERAGENT, orcactl_user_agent);
  curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, on_data);
  curl_easy_setopt(curl, CURLOPT_WRITEDATA, t);
  curl_easy_setopt(curl, CURLOPT_TIMEOUT_MS, t->stream || t->upload ? 0L : 60000L);
  if (!t->stream && !t->upload && !ctl->cancel_fd && isatty(STDERR_FILENO)) { /* only the TUI has a cancel_fd */
    curl_easy_setopt(curl, CURLOPT_NOPROGRESS, 0L);
    curl_easy_setopt(curl, CURLOPT_XFERINFOFUNCTION, on_waiting);
    curl_easy_setopt(curl, CURLOPT_XFERINFODATA, ctl);
  }
  CURLcode rc = t->stream ? perform_stream(t) : curl_easy_perform(curl);
  long status = 0;
  curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
  curl_slist_free_all(headers);
  free(text);
  if (t->stopped)
    return buf_failed(&t->sse.line) || buf_failed(&t->sse.data) ? err_set(err, ERR_TOO_LARGE, "an event is too large") : 0;
  if (ctl->server_error.code != ERR_NONE) {
    *err = ctl->server_error;
    return -1;
  }
  if (rc == CURLE_OUT_OF_MEMORY)
    return err_set(err, ERR_MEMORY, "out of memory");
  if (buf_failed(&t->body))
    return err_set(err, ERR_TOO_LARGE, "the response is too large");
  if ((is_unconnected(curl, rc) || (!t->upload && suggests_another_master(curl, status))) && next_master(ctl)) {
    buf_reset(&t->body);
    return transfer(t, method, path, body, last_id, err);
  }
  if (rc != CURLE_OK) {
    ctl->unreachable = true;
    const char *advice =
        *ctl->context.ca ? ". If the cluster CA was rotated, get its hash from `orcactl keys show` on a master, then run `orcactl context trust HASH`"
                         : ". To trust the cluster's own CA, run `orcactl login` again";
    return err_set(err, ERR_UNAVAILABLE, "%s: %s%s", ctl->context.url, *why ? why : curl_easy_strerror(rc),
                   rc == CURLE_PEER_FAILED_VERIFICATION ? advice : "");
  }
  ctl->unreachable = false;
  if (status / 100 == 2)
    learn_masters(ctl);
  return status / 100 == 2 ? 0 : api_refused(ctl, status, &t->body, err);
}

static int call(struct transfer *t, const char *method, const char *path, const json_t *body, json_t **ret, struct err *err) {
  int rc = transfer(t, method, path, body, NULL, err);
  if (rc == 0 && ret) {
    *ret = json_loadb(buf_str(&t->body), t->body.len, 0, NULL);
    if (!json_is_object(*ret)) {
      json_decref(*ret);
      *ret = NULL;
      rc = err_set(err, ERR_INTERNAL, "%s did not return JSON: check that the URL points to an orca API server", t->ctl->context.url);
    }
  }
  buf_free(&t->body);
  return rc;
}

int api_call(struct ctl *ctl, const char *method, const char *path, const json_t *body, json_t **ret, struct err *err) {
  struct transfer t = {.ctl = ctl, .body = BUF_INIT(ANSWER_MAX)};
  return call(&t, method, path, body, ret, err);
}

int api_show(struct ctl *ctl, const char *method, const char *path, const json_t *body, void (*print)(struct ctl *ctl, const json_t *reply)) {
  struct err err;
  json_t *reply = NULL;
  if (api_call(ctl, method, path, body, &reply, &err) < 0)
    return ctl_fail(ctl, &err);
  if (ctl->output == CTL_JSON)
    ctl_print_json(ctl, reply);
  else
    print(ctl, reply);
  json_decref(reply);
  return CTL_OK;
}

int api_item_path(const struct api_collection *of, const char *name, const char *tail, char out[512], struct err *err) {
  char escaped[256];
  if (!*name || http_escape(name, escaped, sizeof escaped) < 0)
    return err_set(err, ERR_INVALID, "not %s: %.80s", of->noun, name);
  snprintf(out, 512, "%s/%s%s", of->path, escaped, tail);
  return 0;
}

void api_say_lost_volumes(const json_t *reply) {
  json_each(lost, json_object_get(reply, "volumes")) {
    const json_t *backup = json_object_get(lost, "last_backup");
    if (json_flag(lost, "recovering"))
      fprintf(stderr, "volume %s will be restored by the recovery\n", CLEAN(json_text(lost, "volume")));
    else if (json_is_object(backup))
      fprintf(stderr, "volume %s is lost; its last backup is %s, taken %s\n", CLEAN(json_text(lost, "volume")), CLEAN(json_text(backup, "id")),
              CLEAN(json_text(backup, "time")));
    else
      fprintf(stderr, "volume %s is lost; it has no backup\n", CLEAN(json_text(lost, "volume")));
  }
}

int api_for_each(struct ctl *ctl, const char *method, const struct api_collection *of, const char *tail, const char *key, const char *said) {
  json_t *names = json_array();
  int code = CTL_OK;
  for (int i = 0; i < ctl->argc && code != CTL_UNREACHABLE; i++) {
    struct err err;
    char path[512];
    json_t *reply = NULL;
    if (api_item_path(of, ctl->argv[i], tail, path, &err) < 0 || api_call(ctl, method, path, NULL, &reply, &err) < 0) {
      code = ctl_fail(ctl, &err);
      continue;
    }
    json_array_append_new(names, json_string(ctl->argv[i]));
    ctl_say(ctl, "%s: %s\n", ctl->argv[i], said);
    api_say_lost_volumes(reply);
    json_decref(reply);
  }
  ctl_print_done(ctl, key, names);
  return code;
}

int api_upload(struct ctl *ctl, const char *path, int fd, json_t **ret, struct err *err) {
  struct transfer t = {.ctl = ctl, .body = BUF_INIT(ANSWER_MAX), .upload = fd};
  return call(&t, "POST", path, NULL, ret, err);
}

static int stream(struct transfer *t, const char *method, const char *path, const json_t *body, char last_id[64], struct err *err) {
  sse_init(&t->sse);
  int rc = transfer(t, method, path, body, last_id, err);
  if (rc == 0 && !t->is_events && t->body.len)
    t->on_event(t->arg, "message", buf_str(&t->body));
  if (t->sse.id[0])
    memcpy(last_id, t->sse.id, sizeof t->sse.id);
  sse_free(&t->sse);
  buf_free(&t->body);
  return rc;
}

int api_stream(struct ctl *ctl, const char *method, const char *path, const json_t *body, char last_id[64],
               bool (*on_event)(void *arg, const char *event, const char *data), void *arg, struct err *err) {
  struct transfer t = {.ctl = ctl, .body = BUF_INIT(ANSWER_MAX), .stream = true, .on_event = on_event, .arg = arg};
  return stream(&t, method, path, body, last_id, err);
}

int api_follow(struct ctl *ctl, const char *path, char last_id[64], bool (*on_event)(void *arg, const char *event, const char *data), void *arg,
               struct err *err) {
  struct transfer t = {.ctl = ctl, .body = BUF_INIT(ANSWER_MAX), .stream = true, .while_read = true, .on_event = on_event, .arg = arg};
  return stream(&t, "GET", path, NULL, last_id, err);
}

void api_disconnect(struct ctl *ctl) {
  if (ctl->curl)
    curl_easy_cleanup(ctl->curl);
  ctl->curl = NULL;
}

void api_end(struct ctl *ctl) {
  api_disconnect(ctl);
  json_decref(ctl->details);
  ctl->details = NULL;
  context_free(&ctl->context);
}

/* kind: "service", whose path is "services". */
static int named_path(const char *kind, const char *name, const char *tail, const char *query, char out[512], struct err *err) {
  const char *slash = strchr(name, '/'), *own = slash ? slash + 1 : name;
  char project[64] = "";
  if (slash && (size_t)(slash - name) < sizeof project)
    memcpy(project, name, (size_t)(slash - name));
  if (!spec_name_valid(own) || (slash && !spec_name_valid(project)))
    return err_set(err, ERR_INVALID, "%s is not a valid %s name: use NAME or PROJECT/NAME with lowercase letters, digits and hyphens", name, kind);
  snprintf(out, 512, "/api/v1/%ss/%s%s%s%s%s%s%s", kind, own, tail, slash || *query ? "?" : "", slash ? "project=" : "", project,
           slash && *query ? "&" : "", query);
  return 0;
}

int api_service_path(const char *name, const char *tail, const char *query, char out[512], struct err *err) {
  return named_path("service", name, tail, query, out, err);
}

int api_job_path(const char *name, const char *tail, const char *query, char out[512], struct err *err) {
  return named_path("job", name, tail, query, out, err);
}

int api_add_query(struct buf *path, const char *key, const char *value) {
  char escaped[400];
  if (!value)
    return 0;
  if (http_escape(value, escaped, sizeof escaped) < 0)
    return -1;
  return buf_printf(path, "&%s=%s", key, escaped);
}

double api_num(const json_t *object, const char *key) {
  return json_number_value(json_object_get(object, key));
}
