/* What commands tell the user: errors with their exit codes, questions, and results as JSON. */
#include "common/text_elide.h"
#include "orcactl/core/ctl.h"

#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/json.h"
#include "orcactl/core/ctl_help.h"
#include "orcactl/core/resource_names.h"
#include "orcactl/terminal/text.h"

/* ---- errors ---- */

static void print_error(const struct ctl *ctl, const char *text) {
  fprintf(stderr, "%sorcactl: %s%s\n", ctl->complain_color ? "\033[31m" : "", CLEAN(text), ctl->complain_color ? "\033[0m" : "");
}

int ctl_usage(struct ctl *ctl, const char *fmt, ...) {
  char text[2048];
  va_list ap;
  va_start(ap, fmt);
  text_vformat_elided(text, sizeof text, fmt, ap);
  va_end(ap);
  print_error(ctl, text);
  if (ctl->command) {
    fprintf(stderr, "Usage: ");
    ctl_print_usage(ctl->command, stderr);
    fprintf(stderr, "\nRun `orcactl %s --help` for options and examples.\n", ctl->command->name);
  } else {
    fprintf(stderr, "Run `orcactl help --all` to list all commands.\n");
  }
  return CTL_USAGE;
}

static void print_details(const json_t *details) {
  json_each(one, details) {
    const char *path = CLEAN(json_text(one, "path"));
    fprintf(stderr, "  %s%s%s\n", path, *path ? ": " : "", CLEAN(json_text(one, "message")));
  }
}

static bool is_installing(const struct ctl *ctl) {
  return ctl->command && (strcmp(ctl->command->name, "setup") == 0 || strcmp(ctl->command->name, "join") == 0);
}

int ctl_fail(struct ctl *ctl, const struct err *err) {
  print_error(ctl, err->msg);
  if (json_array_size(ctl->details) > 1)
    print_details(ctl->details);
  switch (err->code) {
  case ERR_UNAUTHENTICATED:
    if (ctl->command && strcmp(ctl->command->name, "login") == 0) {
      fputs("The token you entered was rejected. Ask an admin for a new one.\n", stderr);
      return CTL_DENIED;
    }
    if (ctl->context.from_environment) {
      fprintf(stderr, "The request to %s used ORCA_TOKEN.\n", ctl->context.url);
      return CTL_DENIED;
    }
    fprintf(stderr,
            "The request used the token of context %s (%s). Run `orcactl login` to log in again, or `orcactl context list` to see other clusters.\n",
            ctl->context.name, ctl->context.url);
    return CTL_DENIED;
  case ERR_DENIED:
    return CTL_DENIED;
  case ERR_NOT_FOUND:
    resource_names_suggest(ctl, err);
    return CTL_FAILED;
  case ERR_UNAVAILABLE:
  case ERR_NO_LEADER:
    if (ctl->command && strcmp(ctl->command->name, "login") == 0)
      return CTL_UNREACHABLE; /* login prints its own advice */
    if (ctl->unreachable)
      fprintf(stderr,
              "Is the cluster running? Check `systemctl status orca-apiserver` on a master, or select another cluster with --context NAME.\n");
    else if (!is_installing(ctl))
      fprintf(stderr, "Running containers are not affected. Try again in a moment.\n");
    return CTL_UNREACHABLE;
  default:
    return CTL_FAILED;
  }
}

int ctl_error(struct ctl *ctl, enum err_code code, const char *fmt, ...) {
  struct err err;
  char text[2 * sizeof err.msg]; /* err_set() shortens it */
  va_list ap;
  va_start(ap, fmt);
  text_vformat_elided(text, sizeof text, fmt, ap);
  va_end(ap);
  err_set(&err, code, "%s", text);
  return ctl_fail(ctl, &err);
}

void ctl_say(const struct ctl *ctl, const char *fmt, ...) {
  va_list ap;
  va_start(ap, fmt);
  if (ctl->output != CTL_JSON)
    vprintf(fmt, ap);
  va_end(ap);
}

int ctl_confirm_arguments(struct ctl *ctl, const char *before, const char *after) {
  struct buf question = BUF_INIT((size_t)1 << 16);
  buf_add_str(&question, before);
  for (int i = 0; i < ctl->argc; i++)
    buf_printf(&question, "%s %s", i ? "," : "", ctl->argv[i]);
  buf_add_str(&question, after);
  int rc = ctl_confirm(ctl, buf_str(&question));
  buf_free(&question);
  return rc;
}

int ctl_confirm(struct ctl *ctl, const char *question) {
  if (ctl->yes)
    return CTL_OK;
  if (!isatty(STDIN_FILENO) || !isatty(STDERR_FILENO))
    return ctl_usage(ctl, "%s Without a terminal, confirm with --yes.", question);
  struct buf b = BUF_INIT((size_t)1 << 20);
  text_clean(question, &b);
  fprintf(stderr, "%s [y/N] ", buf_str(&b));
  buf_free(&b);
  char answer[16] = "";
  if (fgets(answer, sizeof answer, stdin) && (answer[0] == 'y' || answer[0] == 'Y'))
    return CTL_OK;
  fprintf(stderr, "Canceled: nothing was changed.\n");
  return CTL_FAILED;
}

/* ---- results ---- */

/* On a terminal, escapes all characters beyond ASCII, including C1 controls and direction marks; and DEL, which JSON doesn't escape. */
static int print_json(const struct ctl *ctl, const json_t *json, size_t form) {
  char *text = json_dumps(json, form | (ctl->tty ? JSON_ENSURE_ASCII : 0));
  if (!text)
    return CTL_FAILED;
  const char *rest = text;
  for (char *del; ctl->tty && (del = strchr(rest, 0x7f)); rest = del + 1)
    printf("%.*s\\u007F", (int)(del - rest), rest);
  puts(rest);
  free(text);
  return CTL_OK;
}

int ctl_print_json_line(const struct ctl *ctl, const json_t *json) {
  return print_json(ctl, json, JSON_COMPACT);
}

int ctl_print_json(struct ctl *ctl, const json_t *json) {
  return print_json(ctl, json, JSON_INDENT(2));
}

void ctl_print_done(struct ctl *ctl, const char *key, json_t *what) {
  json_t *out = json_pack("{s:o}", key, what);
  if (ctl->output == CTL_JSON)
    ctl_print_json(ctl, out);
  json_decref(out);
}

static bool stdout_reader_has_left(void) {
  struct pollfd out = {.fd = STDOUT_FILENO}; /* poll() always reports errors and hang-ups */
  return poll(&out, 1, 0) > 0;
}

bool ctl_stdout_closed(void) {
  return ferror(stdout) || stdout_reader_has_left();
}

bool ctl_stdout_failed(void) {
  return ferror(stdout) && !stdout_reader_has_left();
}
