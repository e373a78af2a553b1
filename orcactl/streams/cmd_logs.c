/* orcactl logs.
 *
 * Keeps the position in each instance's log, so that a lost connection causes neither gaps nor duplicates. Lines are unchanged in a pipe; on a
 * terminal, control characters are removed. */
#include <errno.h>
#include <inttypes.h>
#include <regex.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/buf.h"
#include "common/cleanup.h"
#include "common/crypto/crypto.h"
#include "common/http/http.h"
#include "common/json.h"
#include "common/logs/colors.h"
#include "common/logs/line_joiner.h"
#include "common/logs/mark.h"
#include "common/spec/rules/log_settings.h"
#include "orcactl/core/api.h"
#include "orcactl/infra/current_project.h"
#include "orcactl/streams/logs.h"
#include "orcactl/terminal/text.h"

#define INSTANCES_MAX 1000u
#define FOLLOWED_MAX 50         /* maximum number of services */
#define RUN_RECONNECTS_MAX 200u /* in a row, 300 ms apart */

struct seen { /* one instance */
  uint64_t number;
  char label[128]; /* "web.3", "web.3/sidecar" */
  const char *color;
  struct log_mark mark;
  bool in_pieces[2];            /* of each stream: the line that was printed last continues */
  struct line_joiner joined[2]; /* the beginning of a long line, which --grep judges when it is whole, */
  json_t *pieces[2];            /* and its events; NULL: none */
};

struct reader {
  struct ctl *ctl;
  struct seen *list;
  size_t count;
  bool timestamps, plain, said_lost, got_some; /* plain: lines without the instance's name */
  bool lines_missing;
  bool expects_history, searching, failed; /* searching: a history search has started, and not ended */
  long long began_ns;
  const struct seen *torn; /* the instance whose line is incomplete on the terminal */
  unsigned label_width;
  const regex_t *only; /* --grep; NULL: all lines */
  json_t *sidecars;    /* receives the names of the service's sidecars; may be NULL */
  const char *sidecar; /* labels the lines; may be NULL */
};

/* A search is never resumed, and can return any number of instances. Only those with an unfinished line must be remembered. */
static void forget_instances(struct reader *r) {
  size_t kept = 0;
  for (size_t i = 0; i < r->count; i++) {
    const struct seen *s = &r->list[i];
    if (!s->pieces[0] && !s->pieces[1] && !s->in_pieces[0] && !s->in_pieces[1])
      continue;

    if (r->torn == s)
      r->torn = &r->list[kept];
    r->list[kept++] = *s;
  }
  r->count = kept;
}

static struct seen *position_of(struct reader *r, const json_t *line) {
  const char *instance = json_text(line, "instance");
  const char *dot = strrchr(instance, '.'), *slash = strchr(instance, '/');
  json_int_t source = json_int(line, "source"); /* of requests: a node's proxy */
  uint64_t number = source > 0 ? (uint64_t)source : dot ? strtoull(dot + 1, NULL, 10) : 0;
  for (size_t i = 0; i < r->count; i++)
    if (r->list[i].number == number)
      return &r->list[i];
  if (r->searching && r->count == INSTANCES_MAX)
    forget_instances(r);
  if (!number || r->count == INSTANCES_MAX)
    return NULL;
  static const char *const colors[] = {"\033[36m", "\033[33m", "\033[32m", "\033[35m", "\033[34m",
                                       "\033[96m", "\033[93m", "\033[92m", "\033[95m", "\033[94m"};
  struct seen *s = &r->list[r->count];
  *s = (struct seen){.number = number, .color = colors[r->count % (sizeof colors / sizeof *colors)]};
  snprintf(s->label, sizeof s->label, "%.60s", CLEAN(slash ? slash + 1 : instance));
  if (r->sidecar)
    snprintf(s->label + strlen(s->label), sizeof s->label - strlen(s->label), "/%.63s", CLEAN(r->sidecar));
  unsigned width = text_width(s->label);
  r->label_width = width > r->label_width ? width : r->label_width;
  r->count++;
  return s;
}

/* "2026-11-21T12:00:00.123456789Z" → ns; 0: not one. */
static int64_t time_ns(const char *text) {
  int64_t seconds = text_time(text), ns = 0;
  const char *dot = strchr(text, '.');
  if (seconds < 0 || !dot || strspn(dot + 1, "0123456789") != 9)
    return 0;
  for (int i = 1; i <= 9; i++)
    ns = ns * 10 + dot[i] - '0';
  return seconds * INT64_C(1000000000) + ns;
}

static void print_base64(const char *s) {
  size_t len = strlen(s);
  char *bytes = xmalloc(len);
  if (crypto_from_base64(s, len, bytes, len, &len) == 0)
    fwrite(bytes, 1, len, stdout);
  free(bytes);
}

/* ---- one line ---- */

static void print_raw(const json_t *line, const char *time, const struct seen *s, bool err, bool timestamps) {
  const json_t *text = json_object_get(line, "text");
  const char *base64 = json_text(line, "base64");
  if (timestamps && !s->in_pieces[err])
    printf("%s ", time);
  if (*base64)
    print_base64(base64);
  else
    fwrite(json_string_value(text), 1, json_string_length(text), stdout);
  if (!json_flag(line, "partial"))
    putchar('\n');
}

static void print_for_people(struct reader *r, const json_t *line, const char *time, const struct seen *s, bool err) {
  const json_t *text = json_object_get(line, "text");
  size_t len = json_string_length(text);
  char *copy = xmemdup(json_string_value(text), len);
  for (size_t i = 0; i < len; i++)
    if (!copy[i])
      copy[i] = ' ';
  char *clean = text_cleaned(copy); /* a line may be longer than a field */
  bool goes_on = r->torn == s && s->in_pieces[err];
  if (r->torn && !goes_on)
    putchar('\n');
  if (!goes_on && !r->plain) {
    const char *color = r->ctl->color ? s->color : "", *reset = r->ctl->color ? "\033[0m" : "";
    printf("%s%-*s |%s ", color, (int)r->label_width, s->label, reset);
    if (r->timestamps)
      printf("%s ", CLEAN(time));
  }
  fputs(clean, stdout);
  r->torn = json_flag(line, "partial") ? s : NULL;
  if (!r->torn)
    putchar('\n');
  free(clean);
  free(copy);
}

/* data: the event's text; NULL: it is no longer at hand. */
static void print_line(struct reader *r, struct seen *s, bool err, const json_t *line, const char *data) {
  const char *time = json_text(line, "time");
  if (r->ctl->output == CTL_JSON) {
    if (r->ctl->tty || !data)
      ctl_print_json_line(r->ctl, line);
    else
      puts(data);
  } else if (r->ctl->tty) {
    print_for_people(r, line, time, s, err);
  } else {
    print_raw(line, time, s, err, r->timestamps);
  }
  s->in_pieces[err] = json_flag(line, "partial");
}

/* The text may contain NUL. */
static bool line_matches(const regex_t *pattern, const char *text, size_t len) {
  if (regexec(pattern, text, 1, &(regmatch_t){.rm_eo = (regoff_t)len}, REG_STARTEND) == 0)
    return true;

  AUTO_FREE char *plain = log_without_colors(text, len, &len);
  return plain && regexec(pattern, plain, 1, &(regmatch_t){.rm_eo = (regoff_t)len}, REG_STARTEND) == 0;
}

/* Prints the held pieces, as one line, if it matches. */
static void judge_pieces(struct reader *r, struct seen *s, bool err) {
  if (!s->pieces[err])
    return;
  if (line_matches(r->only, buf_str(&s->joined[err].text), s->joined[err].text.len)) {
    json_object_del(json_array_get(s->pieces[err], json_array_size(s->pieces[err]) - 1), "partial");
    json_each(piece, s->pieces[err]) print_line(r, s, err, piece, NULL);
  }
  line_joiner_clear(&s->joined[err]);
  json_decref(s->pieces[err]);
  s->pieces[err] = NULL;
}

static void on_line(struct reader *r, json_t *line, const char *data) {
  int64_t ns = time_ns(json_text(line, "time"));
  bool err = strcmp(json_text(line, "stream"), "stderr") == 0, partial = json_flag(line, "partial");
  struct seen *s = position_of(r, line);
  const char *text = json_text_or_null(line, "text");
  if (!s || !ns || !text)
    return;
  if (r->sidecar) {
    json_object_set_new(line, "container", json_string(r->sidecar));
    data = NULL;
  }

  log_mark_seen(&s->mark, err, ns);
  if (r->only && line_joiner_must_end(&s->joined[err], ns, strlen(text)))
    judge_pieces(r, s, err);
  if (r->only && (partial || s->pieces[err])) {
    s->pieces[err] = s->pieces[err] ? s->pieces[err] : json_array();
    json_array_append(s->pieces[err], line);
    line_joiner_add(&s->joined[err], ns, text, strnlen(text, LOG_LINE_MAX));
    if (!partial)
      judge_pieces(r, s, err);
  } else if (!r->only || line_matches(r->only, text, json_string_length(json_object_get(line, "text")))) {
    print_line(r, s, err, line, data);
  }
}

/* A piped search needs only the text, and decoding whole events would take most of its time. The keys cannot occur inside a string, where quotes are
 * escaped. Returns false if the event needs on_line(). */
static bool print_text_only(const struct reader *r, const char *data) {
  static const char key[] = ",\"text\":";
  if (!r->searching || r->only || r->timestamps || r->ctl->tty || r->ctl->output == CTL_JSON)
    return false;

  const char *field = strstr(data, key);
  if (!field || strstr(data, ",\"base64\":"))
    return false;
  AUTO_JSON json_t *text = json_loads(field + strlen(key), JSON_DECODE_ANY | JSON_DISABLE_EOF_CHECK | JSON_ALLOW_NUL, NULL);
  if (!json_is_string(text))
    return false;

  fwrite(json_string_value(text), 1, json_string_length(text), stdout);
  if (!strstr(data, ",\"partial\":true"))
    putchar('\n');
  return true;
}

static void on_note(struct reader *r, const json_t *note) {
  r->lines_missing |= json_flag(note, "lines_missing");
  r->failed |= strcmp(json_text(note, "kind"), "failed") == 0;
  fflush(stdout);
  fprintf(stderr, "orcactl: %s: %s\n", CLEAN(json_text(note, "instance")), CLEAN(json_text(note, "text")));
}

/* Returns whether to read on. An API server without log history ignores the parameters that it does not know. */
static bool on_start(struct reader *r, const json_t *start) {
  r->began_ns = strtoll(json_text(start, "time_ns"), NULL, 10);
  r->searching = json_flag(start, "history");
  if (r->sidecars)
    json_array_extend(r->sidecars, json_object_get(start, "sidecars"));
  if (!r->expects_history || r->searching)
    return true;

  r->failed = ctl_value(r->ctl, "until") != NULL;
  fprintf(stderr, "orcactl: the API server runs a release without log history, so %s: run `orcactl update`\n",
          r->failed ? "--until is not supported" : "lines may be missing");
  return !r->failed;
}

static bool on_event(void *arg, const char *event, const char *data) {
  struct reader *r = arg;
  if (strcmp(event, "log") == 0 && print_text_only(r, data))
    return !ferror(stdout);

  json_t *json = json_loads(data, JSON_ALLOW_NUL, NULL);
  bool read_on = true;
  r->got_some = true;
  if (json && strcmp(event, "log") == 0)
    on_line(r, json, data);
  else if (json && strcmp(event, "note") == 0)
    on_note(r, json);
  else if (json && strcmp(event, "start") == 0 && !r->began_ns)
    read_on = on_start(r, json);
  else if (strcmp(event, "end") == 0)
    r->searching = false;
  json_decref(json);
  return read_on && !ferror(stdout); /* the pipe was closed */
}

/* ---- the stream ---- */

static const char *resume_text(const struct reader *r, struct buf *to) {
  buf_reset(to);
  if (!r->began_ns)
    return "";
  buf_printf(to, "&resume=@%lld", r->began_ns);
  for (size_t i = 0; i < r->count; i++) {
    char mark[LOG_MARK_TEXT];
    if (!r->list[i].mark.ns)
      continue;
    log_mark_text(&r->list[i].mark, mark);
    buf_printf(to, ",%" PRIu64 ":%s", r->list[i].number, mark);
  }
  return buf_str(to);
}

/* Reads the stream until it ends; an endless one is reconnected. */
static int read_all(struct reader *r, const char *path, bool follow, bool endless) {
  struct ctl *ctl = r->ctl;
  struct buf url = BUF_INIT((size_t)64 << 10), resume = BUF_INIT((size_t)64 << 10);
  struct err err;
  int code = CTL_OK;
  unsigned reconnects = 0;
  for (;;) {
    char last_id[64] = "";
    buf_reset(&url);
    buf_printf(&url, "%s%s", path, resume_text(r, &resume));
    r->got_some = false;
    int rc = api_follow(ctl, buf_str(&url), last_id, on_event, r, &err);
    fflush(stdout);
    if (ctl_stdout_closed() || (rc == 0 && !endless))
      break;
    reconnects = r->got_some ? 0 : reconnects + 1;
    bool may_reconnect = endless ? r->began_ns != 0 : follow && reconnects <= RUN_RECONNECTS_MAX;
    if (rc < 0 && (!may_reconnect || (!ctl->unreachable && err.code != ERR_UNAVAILABLE && err.code != ERR_BUSY))) {
      code = ctl_fail(ctl, &err);
      break;
    }
    if (r->got_some)
      r->said_lost = false;
    if (rc < 0 && !r->said_lost) {
      fprintf(stderr, "orcactl: the connection was lost; reconnecting to the API server\n");
      r->said_lost = true;
    }
    nanosleep(&(struct timespec){.tv_nsec = 300000000}, NULL);
  }
  for (size_t i = 0; i < r->count; i++) {
    judge_pieces(r, &r->list[i], false);
    judge_pieces(r, &r->list[i], true);
  }
  buf_free(&url);
  buf_free(&resume);
  return code;
}

static void on_signal(int signo) {
  (void)signo;
  _exit(CTL_OK);
}

static void exit_cleanly_on_signals(void) {
  struct sigaction act = {.sa_handler = on_signal};
  sigaction(SIGINT, &act, NULL);
  sigaction(SIGTERM, &act, NULL);
}

enum run_output logs_follow_run(struct ctl *ctl, const char *job, long long run) {
  char path[512], query[80];
  struct err err;
  snprintf(query, sizeof query, "events=true&follow=true&run=%lld", run);
  if (api_service_path(job, "/logs", query, path, &err) < 0) {
    ctl_fail(ctl, &err);
    return RUN_OUTPUT_UNAVAILABLE;
  }

  struct reader r = {.ctl = ctl, .plain = true, .list = xcalloc(INSTANCES_MAX, sizeof *r.list)};
  int code = read_all(&r, path, true, false);
  free(r.list);

  if (ctl_stdout_failed()) {
    fprintf(stderr, "orcactl: failed to write the output: check the free space of its destination\n");
    return RUN_OUTPUT_INCOMPLETE;
  }
  if (code != CTL_OK || r.lines_missing)
    return r.count ? RUN_OUTPUT_INCOMPLETE : RUN_OUTPUT_UNAVAILABLE;
  return r.count ? RUN_OUTPUT_PRINTED : RUN_OUTPUT_EMPTY;
}

static bool is_search(const struct ctl *ctl) {
  return !ctl_flag(ctl, "follow") && !ctl_flag(ctl, "requests") && (ctl_value(ctl, "grep") || ctl_value(ctl, "since") || ctl_value(ctl, "until"));
}

/* The API server searches only the log history. The client also applies --grep, for followed logs, access logs and earlier releases. */
static void add_pattern(const struct ctl *ctl, struct buf *url) {
  const char *pattern = ctl_value(ctl, "grep");
  char escaped[3 * LOG_PATTERN_MAX + 8];
  if (!is_search(ctl))
    return;

  buf_add_str(url, "&history=true");
  if (pattern && strlen(pattern) <= LOG_PATTERN_MAX && http_escape(pattern, escaped, sizeof escaped) >= 0)
    buf_printf(url, "&grep=%s&unfiltered=true%s", escaped, ctl_flag(ctl, "ignore-case") ? "&ignore_case=true" : "");
}

static int build_url(struct ctl *ctl, const char *name, struct buf *url) {
  static const char *const flags[] = {"follow", "release", "previous", "requests"};
  static const char *const options[] = {"tail", "since", "until", "instance", "member", "container"};
  char path[512];
  struct err err;
  if (api_service_path(name, "/logs", "events=true", path, &err) < 0)
    return ctl_fail(ctl, &err);
  buf_add_str(url, path);

  for (size_t i = 0; i < sizeof flags / sizeof *flags; i++)
    if (ctl_flag(ctl, flags[i]))
      buf_printf(url, "&%s=true", flags[i]);
  for (size_t i = 0; i < sizeof options / sizeof *options; i++)
    if (api_add_query(url, options[i], ctl_value(ctl, options[i])) < 0)
      return ctl_usage(ctl, "--%s is too long", options[i]);

  add_pattern(ctl, url);
  return CTL_OK;
}

static int compile_pattern(struct ctl *ctl, const char *pattern, regex_t *ret) {
  int fault = regcomp(ret, pattern, REG_EXTENDED | REG_NOSUB | (ctl_flag(ctl, "ignore-case") ? REG_ICASE : 0));
  if (!fault)
    return CTL_OK;

  char why[200];
  regerror(fault, ret, why, sizeof why);
  return ctl_usage(ctl, "--grep %s: %s", pattern, why);
}

static bool has_back_reference(const char *at) {
  for (; (at = strchr(at, '\\')) && at[1]; at += 2)
    if (at[1] >= '1' && at[1] <= '9')
      return true;
  return false;
}

/* Replaces repeated --grep options with one that matches any of them. */
static int join_patterns(struct ctl *ctl) {
  static char *joined; /* the option points to it until the program exits */
  size_t groups = 0;
  const char *pattern;
  for (size_t i = 0; (pattern = ctl_value_at(ctl, "grep", i)); i++) {
    if (groups && has_back_reference(pattern))
      return ctl_usage(ctl, "--grep %s: a back-reference cannot follow a pattern with groups: combine the patterns with |", pattern);

    regex_t regex;
    if (compile_pattern(ctl, pattern, &regex) != CTL_OK)
      return CTL_USAGE;
    groups += regex.re_nsub;
    regfree(&regex);

    AUTO_FREE char *earlier = joined;
    joined = i ? xasprintf("%s|%s", earlier, pattern) : xstrdup(pattern);
    ctl_set_option(ctl, "grep", joined);
  }
  return CTL_OK;
}

/* sidecar, sidecars: see struct reader. */
static int show_container(struct ctl *ctl, const char *name, const char *sidecar, json_t *sidecars) {
  static regex_t only; /* kept until the next call */
  const char *pattern = ctl_value(ctl, "grep");
  regfree(&only);
  if (pattern && compile_pattern(ctl, pattern, &only) != CTL_OK)
    return CTL_USAGE;

  const char *tail = ctl_value(ctl, "tail");
  if (tail && strcmp(tail, "all") != 0 && (!*tail || strspn(tail, "0123456789") != strlen(tail) || strlen(tail) > 18))
    return ctl_usage(ctl, "--tail %s: expected a number", tail);

  AUTO_BUF struct buf url = BUF_INIT(8192);
  int code = build_url(ctl, name, &url);
  if (code != CTL_OK)
    return code;
  if (api_add_query(&url, "container", sidecar) < 0)
    return ctl_error(ctl, ERR_INVALID, "%s: the name of a sidecar is too long", name);

  bool follow = ctl_flag(ctl, "follow");
  struct reader r = {
      .ctl = ctl, .timestamps = ctl_flag(ctl, "timestamps"), .only = pattern ? &only : NULL, .list = xcalloc(INSTANCES_MAX, sizeof *r.list)};
  r.expects_history = is_search(ctl);
  r.sidecar = sidecar;
  r.sidecars = sidecars;
  exit_cleanly_on_signals();
  code = read_all(&r, buf_str(&url), follow, follow);
  free(r.list);

  if (code == CTL_OK && ctl->tty && !r.count && !follow && !r.expects_history && !tail && !ctl_flag(ctl, "requests"))
    fprintf(stderr, "orcactl: %s: no lines found: use `--since` to search the log history\n", CLEAN(name));
  if (code == CTL_OK && r.searching && !ctl_stdout_closed()) {
    fprintf(stderr, "orcactl: the search was interrupted, so its output is incomplete\n");
    r.failed = true;
  }
  return code == CTL_OK && r.failed ? CTL_FAILED : code;
}

/* A search of a whole project includes sidecars. Returns the first failure. */
static int show(struct ctl *ctl, const char *name) {
  AUTO_JSON json_t *sidecars = json_array();
  int result = show_container(ctl, name, NULL, sidecars);
  if (ctl->argc || ctl_value(ctl, "container") || ctl_flag(ctl, "release"))
    return result;

  json_each(sidecar, sidecars) {
    int code = show_container(ctl, name, json_as_text(sidecar), NULL);
    if (result == CTL_OK)
      result = code;
  }
  return result;
}

/* The names of all services of a project, and for a search also of its jobs. */
static json_t *services_of(struct ctl *ctl, const char *project, struct err *err) {
  char path[512], escaped[200];
  json_t *reply, *names = json_array();
  if (http_escape(project, escaped, sizeof escaped) < 0) {
    err_set(err, ERR_INVALID, "--project is too long");
  } else {
    snprintf(path, sizeof path, "/api/v1/status?project=%s", escaped);
    if (api_call(ctl, "GET", path, NULL, &reply, err) == 0) {
      if (is_search(ctl) && !ctl_value(ctl, "container") && !ctl_value(ctl, "member"))
        json_array_extend(json_object_get(reply, "services"), json_object_get(reply, "jobs"));
      json_each(one, json_object_get(reply, "services"))
          json_array_append_new(names, json_sprintf("%s/%s", json_text(one, "project"), json_text(one, "name")));
      json_decref(reply);
      if (json_array_size(names))
        return names;
      err_set(err, ERR_NOT_FOUND, "project %s has no services", project);
    }
  }
  json_decref(names);
  return NULL;
}

/* Follows each service in a child process, which ends with this one. */
static int follow_all(struct ctl *ctl, const json_t *names) {
  int worst = CTL_OK, status;
  api_end(ctl); /* processes can't share a connection */
  ctl->has_context = false;
  fflush(stdout);
  json_each(name, names) {
    pid_t child = fork();
    if (child == 0) {
      prctl(PR_SET_PDEATHSIG, SIGTERM);
      int code = show(ctl, json_string_value(name));
      fflush(stdout);
      _exit(code);
    }
    if (child < 0)
      fprintf(stderr, "orcactl: %s: %s\n", json_string_value(name), strerror(errno));
  }
  exit_cleanly_on_signals();
  while (wait(&status) > 0)
    worst = WIFEXITED(status) && WEXITSTATUS(status) > worst ? WEXITSTATUS(status) : worst;
  return worst;
}

/* Continues after a service has failed, and returns the first failure. */
static int show_all(struct ctl *ctl, const json_t *names) {
  int result = CTL_OK;
  json_each(name, names) {
    int code = show(ctl, json_string_value(name));
    if (result == CTL_OK)
      result = code;
    if (code == CTL_USAGE || (code != CTL_OK && ctl->unreachable))
      break;
  }
  return result;
}

int cmd_logs(struct ctl *ctl) {
  current_project_apply(ctl);
  if (!ctl->argc && !ctl_value(ctl, "project"))
    ctl_set_option(ctl, "project", current_project_if_deployed(ctl));

  const char *project = ctl_value(ctl, "project");
  struct err err;
  if (!ctl->argc && !project)
    return ctl_usage(ctl, "`logs` requires NAME..., or -p PROJECT for all services in a project");
  if (ctl_value(ctl, "until") && (ctl_flag(ctl, "follow") || ctl_flag(ctl, "requests") || ctl_flag(ctl, "summarize")))
    return ctl_usage(ctl, "--until cannot be used with --follow, --requests or --summarize");
  if (ctl_flag(ctl, "summarize") && ctl_flag(ctl, "requests"))
    return ctl_usage(ctl, "--summarize cannot be used with --requests");
  if (ctl_flag(ctl, "summarize"))
    return ctl->argc == 1 ? cmd_logs_summarize(ctl) : ctl_usage(ctl, "--summarize takes one NAME");
  if (join_patterns(ctl) != CTL_OK)
    return CTL_USAGE;
  if (ctl->argc == 1)
    return show(ctl, ctl->argv[0]);
  json_t *names = ctl->argc ? json_array() : services_of(ctl, project, &err);
  if (!names)
    return ctl_fail(ctl, &err);
  for (int i = 0; i < ctl->argc; i++)
    json_array_append_new(names, json_string(ctl->argv[i]));
  int rc = CTL_OK;
  if (!is_search(ctl) && json_array_size(names) > FOLLOWED_MAX)
    rc = ctl_usage(ctl, "too many services (%zu): specify at most %d", json_array_size(names), FOLLOWED_MAX);
  else if (ctl_flag(ctl, "follow"))
    rc = follow_all(ctl, names);
  else
    rc = show_all(ctl, names);
  json_decref(names);
  return rc;
}
