#include "common/application/application.h"

#include <ctype.h>
#include <string.h>

#include "common/alloc.h"
#include "common/application/detection.h"
#include "common/application/dockerfile_template.h"
#include "common/cleanup.h"
#include "common/context/dockerfile.h"
#include "common/json.h"

#define PYTHON_MANIFESTS "requirements.txt", "pyproject.toml", "manage.py"

/* ---- the language ---- */

static bool has_python(const struct detection *d, bool forced) {
  bool needs_pipenv = detection_has(d, "Pipfile") && !detection_find(d, LIST("requirements.txt", "uv.lock", "poetry.lock"));
  return detection_find(d, LIST(PYTHON_MANIFESTS)) && (forced || !needs_pipenv);
}

bool application_is_supported(const struct file_source *source, bool forced) {
  const struct detection d = {.source = source};
  bool needs_bun = detection_find(&d, LIST("bun.lock", "bun.lockb")) && !detection_find(&d, LIST("package-lock.json", "pnpm-lock.yaml", "yarn.lock"));
  if (detection_has(&d, "go.mod") || has_python(&d, forced))
    return true;
  if (!detection_has(&d, "package.json"))
    return false;

  return forced || !(needs_bun || detection_find(&d, LIST("Gemfile", "composer.json", "mix.exs", "pom.xml", "build.gradle", "build.gradle.kts",
                                                          "Cargo.toml", "deno.json", "deno.jsonc", "Pipfile")));
}

/* A second manifest is often only for tooling, so the start command decides. */
static const struct language *choose_language(const struct detection *d) {
  const char *web = d->application->command;
  bool node = detection_has(d, "package.json"), python = detection_find(d, LIST(PYTHON_MANIFESTS)) != NULL;
  if (node && web && text_mentions(web, LIST("node", "npm", "npx", "pnpm", "yarn")))
    return &language_node;

  bool starts_python = web ? text_mentions(web, LIST("python", "python3", "gunicorn", "uvicorn", "hypercorn", "daphne", "uv", "poetry"))
                           : detection_find(d, LIST("manage.py", "main.py", "app.py", "wsgi.py", "asgi.py", "app/main.py")) != NULL;
  if (python && starts_python)
    return &language_python;
  if (detection_has(d, "go.mod"))
    return &language_go;
  return node ? &language_node : &language_python;
}

/* ---- the Procfile ---- */

int application_read_procfile(const struct file_source *source, struct procfile *ret, struct err *err) {
  AUTO_BUF struct buf text = BUF_INIT(MANIFEST_MAX);
  *ret = (struct procfile){0};
  if (file_source_kind(source, "Procfile") == FILE_KIND_ABSENT)
    return 0;

  if (source->read(source, "Procfile", &text, err) < 0)
    return -1;
  return procfile_parse(buf_str(&text), text.len, ret, err);
}

unsigned application_command_port(const char *command) {
  for (const char *const *prefix = LIST("--port ", "--port=", "0.0.0.0:", "[::]:", "--bind :", "-b :"); *prefix; prefix++) {
    const char *found = strstr(command, *prefix), *digits = found ? found + strlen(*prefix) : "";
    unsigned long port = isdigit((unsigned char)*digits) ? strtoul(digits, NULL, 10) : 0;
    if (port && port <= 65535)
      return (unsigned)port;
  }
  return 0;
}

/* ---- the values that all templates use ---- */

static bool is_variable_name(const char *name) {
  return *name && !isdigit((unsigned char)*name) && !name[strspn(name, ALPHANUMERIC "_")];
}

/* The templates declare the commit themselves, after the dependencies, so that a new commit does not install them again. */
static int set_arguments(struct detection *d, struct err *err) {
  AUTO_BUF struct buf line = BUF_INIT(DOCKERFILE_MAX);
  json_each(one, d->settings->args) {
    const char *name = json_as_text(one);
    if (!is_variable_name(name))
      return err_set(err, ERR_UNPROCESSABLE, "build argument %.100s is not a valid variable name: use only letters, digits and _", name);
    if (strcmp(name, APPLICATION_COMMIT_ARG) != 0)
      buf_printf(&line, "%s %s", line.len ? "" : "ARG", name);
  }

  detection_set(d, "arguments", buf_str(&line));
  return 0;
}

/* Docker 20.10 cannot mount a secret as a variable. */
static int set_secrets(struct detection *d, struct err *err) {
  AUTO_BUF struct buf mounts = BUF_INIT(DOCKERFILE_MAX);
  AUTO_BUF struct buf exports = BUF_INIT(DOCKERFILE_MAX);
  json_each(one, d->settings->secrets) {
    const char *name = json_as_text(one);
    if (!is_variable_name(name))
      return err_set(err, ERR_UNPROCESSABLE, "build secret %.100s is not a valid variable name: use only letters, digits and _", name);

    buf_printf(&mounts, "--mount=type=secret,id=%s,mode=0444 \\\n    ", name);
    buf_printf(&exports, "export %s=\"$(cat /run/secrets/%s)\" && ", name, name);
  }

  AUTO_FREE char *prefix = xasprintf("%s%s", buf_str(&mounts), buf_str(&exports));
  detection_set(d, "secrets", prefix);
  return 0;
}

static void set_port(struct detection *d) {
  struct application *application = d->application;
  unsigned port = d->settings->port;
  application->port = application->command ? application_command_port(application->command) : 0;
  if (application->port && port && application->port != port && !d->settings->has_command)
    detection_warn(d, "the start command listens on port %u, but the service's port is %u: use $PORT in the command, or set `port = %u`",
                   application->port, port, application->port);

  /* This is only the default: the agent sets each container's PORT to the current port of its service. */
  AUTO_FREE char *text = xasprintf("%u", port ? port : APPLICATION_PORT);
  detection_set(d, "port", text);
}

static int set_command(struct detection *d, const struct language *language, struct err *err) {
  const char *command = d->application->command;
  if (!command && (d->settings->has_command || *json_text(d->values, "site")))
    return 0;
  if (!command)
    return err_set(err, ERR_UNPROCESSABLE, "no start command was found (%s): %s, or add a Procfile with a `web:` line", d->application->summary,
                   language->start_advice);

  AUTO_FREE char *program = procfile_script(command);
  AUTO_FREE char *script = xasprintf("%s%s", json_text(d->values, "before_command"), program);
  AUTO_JSON json_t *argv = allocated(json_pack("[s, s, s]", "/bin/sh", "-c", script));
  AUTO_FREE char *json = allocated(json_dumps(argv, 0));
  AUTO_FREE char *instruction = xasprintf("CMD %s", json);
  detection_set(d, "command", instruction);
  return 0;
}

/* ---- generation ---- */

static void detection_fini(struct detection *d) {
  procfile_free(&d->procfile);
  json_decref(d->values);
  json_decref(d->texts);
}

int application_generate(const struct file_source *source, const struct application_settings *settings, struct application *ret, struct err *err) {
  *ret = (struct application){.warnings = allocated(json_array())};
  AUTO(detection_fini)
  struct detection d = {
      .source = source, .settings = settings, .application = ret, .values = allocated(json_object()), .texts = allocated(json_object())};
  if (application_read_procfile(source, &d.procfile, err) < 0)
    return -1;

  const struct procfile_process *web = procfile_find(&d.procfile, "web");
  ret->command = web ? xstrdup(web->command) : NULL;

  const struct language *language = choose_language(&d);
  int rc = language->detect(&d, err);
  if (d.read_error.code != ERR_NONE) /* the detector saw an empty file, so this is the cause of its own error too */
    return err_set(err, d.read_error.code, "%s", d.read_error.msg);
  if (rc < 0)
    return -1;

  if (set_arguments(&d, err) < 0 || set_secrets(&d, err) < 0 || set_command(&d, language, err) < 0)
    return -1;
  set_port(&d);

  if (language != &language_node && detection_has(&d, "package.json"))
    detection_warn(&d, "package.json is not built, because the image has one language: add a Dockerfile if the application needs it");
  if (detection_has(&d, APPLICATION_NIXPACKS_FILE))
    detection_warn(&d, APPLICATION_NIXPACKS_FILE " is ignored: to use it, install orca-nixpacks and set `builder = \"nixpacks\"` in [service.build]");

  AUTO_BUF struct buf text = BUF_INIT(DOCKERFILE_MAX);
  dockerfile_template_render(language->template, d.values, &text);
  if (buf_failed(&text))
    return err_set(err, ERR_TOO_LARGE, "the generated Dockerfile is larger than 1 MiB: shorten the start command");

  ret->dockerfile = xstrdup(buf_str(&text));
  return 0;
}

void application_free(struct application *application) {
  free(application->summary);
  free(application->dockerfile);
  free(application->command);
  json_decref(application->warnings);
  *application = (struct application){0};
}
