#include "common/context/context_plan.h"

#include <errno.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/context/ignore.h"
#include "common/file.h"
#include "common/subprocess.h"

#define TEXT_MAX ((size_t)1 << 20)
#define NIXPACKS_MS 100000
#define MISSING "there is no Dockerfile in the build's context"

static int write_text(const char *plan, const char *name, const char *text, struct err *err) {
  char *path = xasprintf("%s/%s", plan, name);
  int rc = file_write_unsynced(path, text, strlen(text), 0644, err);
  free(path);
  return rc;
}

/* before: rules that the folder's own may revoke; after: those that they may not. */
static int write_files(const char *plan, const char *dockerfile, const char *before, const char *rules, const char *after, struct err *err) {
  char *all = xasprintf("%s\n%s\n%s\nDockerfile\nDockerfile" IGNORE_FILE "\n", before, rules, after);
  int rc = write_text(plan, "Dockerfile", dockerfile, err) < 0 ? -1 : write_text(plan, "Dockerfile" IGNORE_FILE, all, err);
  free(all);
  return rc;
}

/* ---- static files ---- */

static bool has_file(const char *folder, const char *name) {
  char *path = xasprintf("%s/%s", folder, name);
  bool found = access(path, F_OK) == 0;
  free(path);
  return found;
}

/* Sources with an index.html are not a site yet, and must not be published. */
bool context_plan_is_static(const char *folder) {
  static const char *const sources[] = {"package.json",   "deno.json",   "composer.json", "index.php",  "requirements.txt",
                                        "pyproject.toml", "Gemfile",     "go.mod",        "Cargo.toml", "pom.xml",
                                        "build.gradle",   "_config.yml", "nixpacks.toml"};
  for (size_t i = 0; i < sizeof sources / sizeof *sources; i++)
    if (has_file(folder, sources[i]))
      return false;
  return has_file(folder, "index.html");
}

static int plan_static(const char *folder, const char *rules, const char *plan, struct err *err) {
  static const char dockerfile[] =
      "FROM busybox:1.37\n"
      "RUN printf '.%s\\n' mjs:text/javascript json:application/json webmanifest:application/manifest+json wasm:application/wasm xml:application/xml"
      " pdf:application/pdf ico:image/x-icon webp:image/webp avif:image/avif woff2:font/woff2 mp4:video/mp4 webm:video/webm >/httpd.conf\n"
      "COPY --chown=65534:65534 . /site\n"
      "USER 65534:65534\n"
      "EXPOSE 8080\n"
      "STOPSIGNAL SIGKILL\n" /* as process 1, httpd ignores SIGTERM */
      "CMD [\"httpd\", \"-f\", \"-p\", \"8080\", \"-h\", \"/site\", \"-c\", \"/httpd.conf\"]\n";
  if (!context_plan_is_static(folder))
    return 1;
  return write_files(plan, dockerfile, "**/.*\n!.well-known", rules, "cgi-bin", err); /* httpd would run what is in cgi-bin */
}

/* ---- nixpacks ---- */

/* The command is not quoted: a value ends where the next variable begins. Returns where the value of `name` begins, or NULL. */
static const char *find_value(const char *command, const char *name, size_t len, const char **ret_option) {
  char *option = xasprintf(" --build-arg %.*s=", (int)len, name);
  *ret_option = strstr(command, option);
  const char *value = *ret_option ? *ret_option + strlen(option) : NULL;
  free(option);
  return value;
}

int context_plan_add_values(const char *dockerfile, const char *command, struct buf *to, struct err *err) {
  const char *line = strstr(dockerfile, "\nARG "), *name = line ? line + strlen("\nARG ") : "", *end;
  buf_add(to, dockerfile, line ? (size_t)(line - dockerfile) : strlen(dockerfile));
  while (*name && *name != '\n') {
    size_t len = strcspn(name, " \n");
    const char *next = name + len + (name[len] == ' '), *value = find_value(command, name, len, &end);
    if (value && (!*next || *next == '\n'))
      end = value + strlen(value);
    else if (value)
      find_value(value, next, strcspn(next, " \n"), &end);
    if (!value || !end || memchr(value, '\n', (size_t)(end - value)))
      return err_set(err, ERR_UNSUPPORTED, "the variable %.*s of nixpacks needs a value on one line: change it in nixpacks.toml", (int)len, name);
    buf_printf(to, "\nARG %.*s=\"", (int)len, name);
    for (const char *c = value; c < end; c++)
      buf_printf(to, "%s%c", strchr("\\\"$", *c) ? "\\" : "", *c);
    buf_add_byte(to, '"');
    command = end;
    name = next;
  }
  buf_add_str(to, name);
  return buf_failed(to) ? err_set(err, ERR_TOO_LARGE, "the Dockerfile of nixpacks is too long") : 0;
}

static int read_result(const char *plan, const char *name, struct buf *to, struct err *err) {
  char *path = xasprintf("%s/.nixpacks/%s", plan, name);
  int rc = file_read(path, FILE_NO_LINK, to, err);
  free(path);
  return rc;
}

/* nixpacks has written PLAN/.nixpacks, and has copied no sources. Its build.sh names the plan's folder, which differs each time. */
static int adopt_plan(const char *rules, const char *plan, struct err *err) {
  struct buf made = BUF_INIT(TEXT_MAX), command = BUF_INIT(TEXT_MAX), dockerfile = BUF_INIT(2 * TEXT_MAX);
  int rc = read_result(plan, "Dockerfile", &made, err);
  if (rc == 0 && strstr(buf_str(&made), "\nARG "))
    rc = read_result(plan, "build.sh", &command, err);
  if (rc == 0)
    rc = context_plan_add_values(buf_str(&made), buf_str(&command), &dockerfile, err);
  if (rc == 0)
    rc = write_files(plan, buf_str(&dockerfile), "", rules, "!.nixpacks\n.nixpacks/build.sh", err);
  buf_free(&made);
  buf_free(&command);
  buf_free(&dockerfile);
  return rc;
}

static int refused(const char *output, struct err *err) {
  const char *error = strstr(output, "Error: ");
  return err_set(err, ERR_NOT_FOUND, MISSING ", and nixpacks does not know how to build it%s%.*s", error ? ": " : "",
                 error ? (int)strcspn(error + 7, "\n") : 0, error ? error + 7 : "");
}

int context_plan_write(const char *folder, const char *rules, const char *plan, struct err *err) {
  const char *const argv[] = {"nixpacks", "build", folder, "--out", plan, NULL};
  struct subprocess nixpacks;
  if (subprocess_start(&nixpacks, &(struct subprocess_options){.argv = argv, .output_max = TEXT_MAX, .errors_too = true}, err) < 0)
    return err->sys_errno == ENOENT || err->sys_errno == EACCES ? plan_static(folder, rules, plan, err) : -1;
  struct buf output = BUF_INIT(TEXT_MAX);
  int status = subprocess_wait(&nixpacks, NIXPACKS_MS, &output);
  int rc = status < 0    ? err_set(err, ERR_TIMEOUT, "nixpacks did not finish in %d s", NIXPACKS_MS / 1000)
           : status != 0 ? refused(buf_str(&output), err)
                         : adopt_plan(rules, plan, err);
  buf_free(&output);
  return rc;
}
