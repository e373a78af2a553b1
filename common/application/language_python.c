/* Python: pip, uv and Poetry; Django, and WSGI and ASGI applications in their usual files. */
#include <string.h>

#include "common/alloc.h"
#include "common/application/detection.h"
#include "common/application/version_range.h"
#include "common/cleanup.h"
#include "common/embed.h"
#include "common/json.h"
#include "common/string_match.h"
#include "common/toml/toml_edit.h"

#define INCLUDES_MAX 20 /* requirements files */

EMBED_TEXT(python_template, "common/application/templates/python.Dockerfile");

/* The default first. It is not the latest release, for which older pinned packages have no wheels. */
static const char *const python_versions[] = {"3.12", "3.13", "3.14", "3.11", "3.10", "3.9", "3.8", NULL};

struct python {
  struct detection *d;
  const struct toml_value *project; /* pyproject.toml, which may be empty */
  struct buf dependencies;          /* the texts that declare them */
  unsigned includes;
  const char *manager;
};

static void python_fini(struct python *p) {
  buf_free(&p->dependencies);
}

static const struct toml_value *lookup(const struct toml_value *table, const char *const *keys) {
  for (; table && *keys; keys++)
    table = table->type == TOML_TABLE ? toml_get(table, *keys) : NULL;
  return table;
}

static bool depends_on(struct python *p, const char *const *names) {
  return text_mentions(buf_str(&p->dependencies), names);
}

/* ---- the version ---- */

static int detect_version(struct python *p, struct err *err) {
  const char *file = detection_find(p->d, LIST(".python-version", "runtime.txt"));
  if (file) {
    AUTO_FREE char *word = detection_read_word(p->d, file);
    const char *number = starts_with(word, "python-") ? word + strlen("python-") : word;
    if (!version_is_plain(number) || !starts_with(number, "3."))
      return err_set(err, ERR_UNPROCESSABLE, "%s: unsupported Python version: write a version such as %s", file, python_versions[0]);

    detection_set(p->d, "version", number);
    return 0;
  }

  const struct toml_value *range = lookup(p->project, LIST("project", "requires-python"));
  if (!range)
    range = lookup(p->project, LIST("tool", "poetry", "dependencies", "python"));

  char version[VERSION_TEXT_MAX];
  if (!version_range_select(range && range->type == TOML_STRING ? range->string.data : "", python_versions, version))
    return err_set(err, ERR_UNPROCESSABLE, "pyproject.toml: the Python requirement matches no version: correct it, or add .python-version");

  detection_set(p->d, "version", version);
  return 0;
}

/* ---- the package manager ---- */

/* Collects the file and those that it includes. Returns whether pip needs other files than this one. */
static bool read_requirements(struct python *p, const char *path) {
  const char *cursor = detection_read(p->d, path);
  bool needs_sources = strstr(cursor, "file:") != NULL;
  buf_printf(&p->dependencies, "%s\n", cursor);

  for (const char *line; (line = text_next_line(&cursor));) {
    for (const char *const *local = LIST(".", "-r", "-c", "-e", "-f", "--requirement", "--constraint", "--editable", "--find-links"); *local; local++)
      needs_sources |= starts_with(line, *local);
    needs_sources |= line[strspn(line, ALPHANUMERIC "._-")] == '/';

    if (starts_with(line, "-r ") && p->includes++ < INCLUDES_MAX) {
      AUTO_FREE char *name = xstrndup(line + 3, strcspn(line + 3, " \t\r\n"));
      AUTO_FREE char *directory = path_join(path, "..");
      AUTO_FREE char *included = path_join(directory, name);
      if (text_is_plain_path(included))
        read_requirements(p, included);
    }
  }
  return needs_sources;
}

static bool use_pip(struct python *p) {
  p->manager = "pip";
  bool needs_sources = read_requirements(p, "requirements.txt");

  /* Before version 21, Gunicorn imports pkg_resources, which current setuptools lacks. The application's own pin still wins. */
  if (text_contains_any(buf_str(&p->dependencies), LIST("gunicorn==19.", "gunicorn==20.", "gunicorn~=19.", "gunicorn~=20.")))
    detection_set(p->d, "install", "pip install 'setuptools<81' && pip install -r requirements.txt");
  else
    detection_set(p->d, "install", "pip install -r requirements.txt");

  detection_set_manifests(p->d, "", LIST("requirements.txt"));
  return needs_sources;
}

static bool has_path_dependencies(struct python *p) {
  return lookup(p->project, LIST("tool", "uv", "workspace")) || text_contains_any(buf_str(&p->dependencies), LIST("{ path", "{path", "file:"));
}

static bool use_uv(struct python *p) {
  bool locked = detection_has(p->d, "uv.lock"), is_package = lookup(p->project, LIST("build-system")) != NULL;
  bool needs_sources = has_path_dependencies(p) || !locked;
  p->manager = "uv";
  detection_set(p->d, "tool", "uv<1");
  detection_set_flag(p->d, "uv", true);
  detection_set_manifests(p->d, "", LIST("pyproject.toml", "uv.lock", "uv.toml"));

  /* Checking a package's lock file may need its sources, so that waits for the second step. */
  if (is_package && !needs_sources) {
    detection_set(p->d, "install", "uv sync --frozen --no-dev --no-install-project");
    detection_set(p->d, "install_project", "uv sync --locked --no-dev --inexact");
  } else {
    detection_set(p->d, "install", locked ? "uv sync --locked --no-dev" : "uv sync --no-dev");
  }
  return needs_sources;
}

static bool use_poetry(struct python *p) {
  p->manager = "Poetry";
  detection_set(p->d, "tool", "poetry<3");
  detection_set(p->d, "install", "poetry install --no-interaction --only main --no-root --compile");
  detection_set_manifests(p->d, "", LIST("pyproject.toml", "poetry.lock"));

  /* Many Poetry projects cannot be installed as a package, so only scripts are a reason to do that. */
  if (lookup(p->project, LIST("project", "scripts")) || lookup(p->project, LIST("tool", "poetry", "scripts")))
    detection_set(p->d, "install_project", "poetry install --no-interaction --only-root");
  else
    detection_set_flag(p->d, "src_layout", detection_has(p->d, "src") && !detection_find(p->d, LIST("src/__init__.py", "src/main.py")));
  return has_path_dependencies(p);
}

/* Each use_*() returns whether the installation needs the sources. */
static int detect_manager(struct python *p, struct err *err) {
  struct detection *d = p->d;
  bool is_poetry = lookup(p->project, LIST("tool", "poetry")) != NULL, is_project = is_poetry || lookup(p->project, LIST("project"));
  bool uses_project = is_project && (detection_find(d, LIST("uv.lock", "poetry.lock")) || !detection_has(d, "requirements.txt"));
  if (!uses_project && !detection_has(d, "requirements.txt"))
    return err_set(err, ERR_UNPROCESSABLE, "the Python application declares no dependencies: run `pip freeze >requirements.txt`, and add that file");

  bool needs_sources;
  if (!uses_project) {
    needs_sources = use_pip(p);
  } else {
    buf_add_str(&p->dependencies, detection_read(d, "pyproject.toml"));
    needs_sources = !detection_has(d, "uv.lock") && (is_poetry || detection_has(d, "poetry.lock")) ? use_poetry(p) : use_uv(p);
  }
  if (buf_failed(&p->dependencies))
    return err_set(err, ERR_TOO_LARGE, "the requirements files are larger than %zu MiB: add a Dockerfile", p->dependencies.cap >> 20);

  if (needs_sources) {
    detection_set(d, "manifests", "");
    detection_set_flag(d, "install_needs_sources", true);
  }
  for (size_t i = 0; uses_project && i < d->procfile.count; i++)
    if (text_mentions(d->procfile.processes[i].command, LIST("uv", "poetry")))
      detection_set_flag(d, "runs_tool", true);
  return 0;
}

/* The slim image lacks the system libraries that these packages load. */
static bool needs_full_image(struct python *p) {
  bool bundles_libpq = depends_on(p, LIST("psycopg-binary", "psycopg[binary", "psycopg[pool,binary]"));
  return (depends_on(p, LIST("psycopg")) && !bundles_libpq) ||
         depends_on(p, LIST("psycopg2", "django-heroku", "mysqlclient", "mariadb", "uwsgi", "pycurl", "python-magic", "weasyprint", "pycairo", "wand",
                            "opencv-python", "lightgbm", "gitpython"));
}

/* ---- the start command ---- */

/* Takes ownership of `command`. Also installs `server`, which new projects often do not list; pip keeps a version that is already installed. */
static void serve_with(struct python *p, const char *server, char *command) {
  AUTO_FREE char *install = xasprintf("%spip install %s", strcmp(p->manager, "uv") == 0 ? "uv " : "", server);
  bool is_listed = strcmp(p->manager, "pip") == 0 && depends_on(p, LIST(server)); /* in pyproject.toml, it may be only for development */
  if (!is_listed)
    detection_set(p->d, "install_server", install);
  p->d->application->command = command;
}

static void serve_wsgi(struct python *p, const char *target) {
  serve_with(p, "gunicorn", xasprintf("gunicorn --bind 0.0.0.0:$PORT '%s'", target));
}

static void serve_asgi(struct python *p, const char *target) {
  if (depends_on(p, LIST("hypercorn")) && !depends_on(p, LIST("uvicorn")))
    serve_with(p, "hypercorn", xasprintf("hypercorn --bind 0.0.0.0:$PORT %s", target));
  else
    serve_with(p, "uvicorn", xasprintf("uvicorn --host 0.0.0.0 --port $PORT %s", target));
}

/* Returns "MODULE:NAME" for a Python file. The caller frees it. */
static char *import_target(const char *file, const char *name, size_t name_len) {
  const char *suffix = ends_with(file, "/__init__.py") ? "/__init__.py" : ".py";
  char *target = xasprintf("%.*s:%.*s", (int)(strlen(file) - strlen(suffix)), file, (int)name_len, name);
  for (char *slash = target; (slash = strchr(slash, '/'));)
    *slash = '.';
  return target;
}

/* Looks for an unindented `NAME = FastAPI(` or the like. Returns whether it found one. */
static bool serve_object_of(struct python *p, const char *file) {
  const char *text = detection_read(p->d, file), *cursor = text;

  for (const char *line; (line = text_next_line(&cursor));) {
    size_t len = strspn(line, ALPHANUMERIC "_");
    const char *equals = memchr(line, '=', (size_t)(cursor - line));
    if (!len || !equals || (line != text && line[-1] != '\n') || !strchr(":=", line[len + strspn(line + len, " ")]))
      continue;

    const char *value = equals + 1 + strspn(equals + 1, " ");
    AUTO_FREE char *callee = xstrndup(value, strcspn(value, "(\n"));
    bool is_factory = text_mentions(callee, LIST("create_app", "get_application"));
    bool is_asgi = text_mentions(callee, LIST("FastAPI", "fastapi.FastAPI", "Starlette", "Litestar", "Quart")) ||
                   (is_factory && depends_on(p, LIST("fastapi", "starlette", "litestar", "quart")));
    if (!is_asgi && !is_factory && !text_mentions(callee, LIST("Flask", "flask.Flask")))
      continue;

    AUTO_FREE char *target = import_target(file, line, len);
    if (is_asgi)
      serve_asgi(p, target);
    else
      serve_wsgi(p, target);
    return true;
  }
  return false;
}

static void detect_command(struct python *p) {
  const char *const *files =
      LIST("main.py", "app.py", "wsgi.py", "asgi.py", "server.py", "application.py", "app/main.py", "app/__init__.py", "src/main.py", "api/main.py");
  for (const char *const *file = files; *file; file++)
    if (serve_object_of(p, *file))
      return;

  for (const char *const *file = files; *file && depends_on(p, LIST("flask")); file++) {
    if (!strstr(detection_read(p->d, *file), "\ndef create_app("))
      continue;

    AUTO_FREE char *target = import_target(*file, "create_app()", strlen("create_app()"));
    serve_wsgi(p, target);
    return;
  }

  const char *script = detection_find(p->d, LIST("main.py", "app.py", "server.py", "bot.py"));
  if (script)
    p->d->application->command = xasprintf("python %s", script);
}

/* ---- Django ---- */

/* Returns the settings module that manage.py names, as a path without ".py", or NULL. The caller frees it. */
static char *find_django_settings(struct detection *d) {
  const char *variable = strstr(detection_read(d, "manage.py"), "DJANGO_SETTINGS_MODULE");
  if (!variable)
    return NULL;

  const char *module = variable + strlen("DJANGO_SETTINGS_MODULE");
  module += strspn(module, "\"', \r\n");
  AUTO_FREE char *path = xstrndup(module, strspn(module, ALPHANUMERIC "_."));
  for (char *dot = path; (dot = strchr(dot, '.'));)
    *dot = '/';
  return text_is_plain_path(path) ? TAKE(path) : NULL;
}

static bool django_settings_contain(struct detection *d, const char *settings, const char *const *parts) {
  for (const char *const *suffix = LIST(".py", "/__init__.py", "/base.py", "/../base.py", "/../common.py"); *suffix; suffix++) {
    AUTO_FREE char *joined = xasprintf("%s%s", settings, *suffix);
    AUTO_FREE char *path = path_join(".", joined);
    if (text_contains_any(detection_read(d, path), parts))
      return true;
  }
  return false;
}

static void detect_django(struct python *p, const char *settings) {
  struct detection *d = p->d;

  /* Settings often need variables that only the running service has. */
  if (django_settings_contain(d, settings, LIST("\nSTATIC_ROOT", "django_heroku.settings("))) {
    detection_set_flag(d, "collectstatic", true);
    detection_set(d, "before_command", "[ ! -e .collectstatic-pending ] || python manage.py collectstatic --noinput || exit; ");
  }
  if (django_settings_contain(d, settings, LIST("\nALLOWED_HOSTS = []")))
    detection_warn(d, "ALLOWED_HOSTS is empty, so Django responds with 400 except on localhost: add the service's domain to it in %s.py", settings);

  AUTO_FREE char *wsgi = xasprintf("%.*s/wsgi.py", (int)strcspn(settings, "/"), settings);
  if (!d->application->command && detection_has(d, wsgi)) {
    AUTO_FREE char *target = import_target(wsgi, "application", strlen("application"));
    serve_wsgi(p, target);
  }
}

static void note_first_fault(void *arg, unsigned line, unsigned column, const char *message) {
  unsigned *first = arg;
  (void)column;
  (void)message;
  if (!*first)
    *first = line;
}

static int detect_python(struct detection *d, struct err *err) {
  const char *text = detection_read(d, "pyproject.toml");
  if (strlen(text) > MANIFEST_MAX)
    return err_set(err, ERR_TOO_LARGE, "pyproject.toml is larger than 1 MiB: add a Dockerfile");

  unsigned fault_line = 0;
  AUTO(toml_freep) struct toml_doc *doc = toml_parse(text, strlen(text), note_first_fault, &fault_line);
  if (toml_fault_count(doc))
    return err_set(err, ERR_UNPROCESSABLE, "pyproject.toml:%u: not valid TOML 1.0: correct the file", fault_line);

  AUTO(python_fini) struct python p = {.d = d, .project = toml_root(doc), .dependencies = BUF_INIT(4 * MANIFEST_MAX)};
  if (detect_version(&p, err) < 0 || detect_manager(&p, err) < 0)
    return -1;
  detection_set(d, "variant", needs_full_image(&p) ? "" : "-slim");

  AUTO_FREE char *settings = find_django_settings(d);
  if (settings)
    detect_django(&p, settings);
  if (!d->application->command)
    detect_command(&p);

  struct application *application = d->application;
  application->summary = xasprintf("Python %s with %s%s", json_text(d->values, "version"), p.manager, settings ? " and Django" : "");
  application->uses_postgres = depends_on(&p, LIST("psycopg", "psycopg2", "psycopg2-binary", "asyncpg", "dj-database-url"));
  application->uses_redis = depends_on(&p, LIST("redis", "django-redis", "rq"));
  return 0;
}

const struct language language_python = {python_template, "define `app` in main.py or app.py", detect_python};
