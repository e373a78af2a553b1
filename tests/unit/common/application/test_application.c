/* Generated Dockerfiles: what is detected, and that text from the sources never becomes an instruction. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/application/application.h"
#include "common/application/version_range.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/memory_source.h"

#define LIST(...) ((const char *const[]){__VA_ARGS__, NULL})
#define SERVER(more) ("{\"scripts\": {\"start\": \"node app.js\"}" more "}")
#define MANAGE "os.environ.setdefault('DJANGO_SETTINGS_MODULE', 'shop.settings')\n"

/* files: pairs of a path and its text. */
static void open_files(struct memory_source *ret, const char *const *files) {
  AUTO_JSON json_t *all = json_object();
  struct err err;
  for (; *files; files += 2)
    json_object_set_new(all, files[0], json_string(files[1]));
  assert_int_equal(memory_source_open(ret, all, &err), 0);
}

/* Returns the Dockerfile followed by the warnings, or "error: …". */
static char *generate_with(const struct application_settings *settings, const char *const *files) {
  AUTO(memory_source_close) struct memory_source memory = {0};
  AUTO(application_free) struct application application = {0};
  struct err err;
  open_files(&memory, files);
  if (application_generate(&memory.source, settings, &application, &err) < 0)
    return xasprintf("error: %s", err.msg);

  AUTO_FREE char *warnings = json_dumps(application.warnings, 0);
  return xasprintf("%s%s", application.dockerfile, warnings);
}

/* The parts must appear in this order. One that starts with '!' must not appear anywhere. */
static void assert_parts(const char *text, const char *const *parts) {
  for (const char *at = text; at && *parts; parts++) {
    bool ok = **parts == '!' ? !strstr(text, *parts + 1) : (at = strstr(at, *parts)) != NULL;
    if (!ok)
      fail_msg("expected %s in:\n%s", *parts, text);
  }
}

static void expect(const char *const *files, const char *const *parts) {
  AUTO_FREE char *text = generate_with(&(struct application_settings){.port = 3000}, files);
  assert_parts(text, parts);
}

static bool is_supported(bool forced, const char *const *files) {
  AUTO(memory_source_close) struct memory_source memory = {0};
  open_files(&memory, files);
  return application_is_supported(&memory.source, forced);
}

static void test_version_ranges(void **state) {
  (void)state;
  static const char *const cases[][2] = {
      {"", "24"},        {"*", "24"},         {">=18", "24"},          {"18.x", "18"},   {"^20.9.0 || ^22", "22"}, {">= 18 <23", "22"},
      {"18 - 20", "20"}, {"~20.11", "20.11"}, {"v20.11.1", "20.11.1"}, {">=28", "28"},   {"!=24.*,>=20", "22"},    {"~=20.3", "20"},
      {"latest", NULL},  {">24 <3", NULL},    {"20\nRUN x", NULL},     {"1234567", NULL}};

  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    char version[VERSION_TEXT_MAX] = "";
    bool found = version_range_select(cases[i][0], LIST("24", "22", "20", "18"), version);
    if (found != (cases[i][1] != NULL) || (found && strcmp(version, cases[i][1]) != 0))
      fail_msg("%s gave %s", cases[i][0], version);
  }
}

static void test_supported_languages(void **state) {
  (void)state;
  assert_true(is_supported(false, LIST("go.mod", "")));
  assert_false(is_supported(true, LIST("index.html", "")));
  assert_false(is_supported(false, LIST("package.json", "", "Gemfile", "")));
  assert_true(is_supported(true, LIST("package.json", "", "Gemfile", "")));
  assert_false(is_supported(false, LIST("manage.py", "", "Pipfile", "")));

  expect(LIST("package.json", SERVER(""), "requirements.txt", "pre-commit"), LIST("FROM node"));
  expect(LIST("package.json", SERVER(""), "requirements.txt", "", "main.py", ""), LIST("FROM python", "package.json is not built"));
}

static void test_node(void **state) {
  (void)state;
  expect(LIST("package.json", SERVER(""), "package-lock.json", "{}"),
         LIST("FROM node:24-slim", "USER node", "package.json package-lock.json ./", "npm ci", "COPY --chown=node:node . .", "PORT=3000",
              "CMD [\"/bin/sh\", \"-c\", \"exec node app.js\"]", "!{{"));
  expect(LIST("package.json", SERVER(", \"engines\": {\"node\": \"20.x\"}")), LIST("FROM node:20-slim", "npm install --include=dev"));
  expect(LIST("package.json", SERVER(", \"engines\": {\"node\": \"20.x\"}"), ".nvmrc", "v22.1.0\r\n"), LIST("FROM node:22.1.0-slim"));
  expect(LIST("package.json", SERVER(""), "pnpm-lock.yaml", "lockfileVersion: '6.0'"), LIST("'pnpm@8'", "--frozen-lockfile"));
  expect(LIST("package.json", SERVER(", \"packageManager\": \"yarn@4.5.1+sha512.ab\""), "yarn.lock", "x"),
         LIST("'@yarnpkg/cli-dist@4.5.1'", "node-modules", "--immutable"));
  expect(LIST("package.json", SERVER(""), "yarn.lock", "node-gyp@^9:"), LIST("FROM node:24 ", "'yarn@1'", "--frozen-lockfile"));
  expect(LIST("package.json", SERVER(", \"workspaces\": [\"a\"]")), LIST("COPY --chown=node:node . .", "npm install"));
  expect(LIST("package.json", "{}"), LIST("error: no start command was found (Node.js 24 with npm): add a `start` script"));
  expect(LIST("package.json", "{\n\"a\"}"), LIST("error: package.json:2: "));
}

static void test_static_sites(void **state) {
  (void)state;
  static const char vite[] = "{\"scripts\": {\"build\": \"vite build\"}, \"devDependencies\": {\"vite\": \"7\"}}";
  static const char next[] = "{\"scripts\": {\"build\": \"next build\", \"start\": \"next start\"}, \"dependencies\": {\"next\": \"15\"}}";

  expect(LIST("package.json", vite), LIST("npm run build", "FROM nginx", "/app/dist /site", "USER 65534"));
  expect(LIST("package.json", vite, "vite.config.js", "build: { outDir: 'www' }"), LIST("/app/www /site"));
  expect(LIST("package.json", vite, "Procfile", "web: node serve.js"), LIST("exec node serve.js", "!nginx"));
  expect(LIST("package.json", next, "next.config.mjs", "  // output: \"export\","), LIST("exec next start", "!nginx"));
  expect(LIST("package.json", next, "next.config.mjs", "  output: \"export\","), LIST("/app/out /site"));
}

static void test_python(void **state) {
  (void)state;
  static const char project[] = "[project]\nrequires-python = \">=3.13\"\ndependencies = [\"fastapi\"]\n";

  expect(LIST("requirements.txt", "Django", "manage.py", MANAGE, "shop/wsgi.py", "", "shop/settings.py", "\nALLOWED_HOSTS = []\nSTATIC_ROOT = 's'"),
         LIST("COPY requirements.txt ./", "pip install gunicorn", "FROM python:3.12-slim", "USER app", "collectstatic",
              "exec gunicorn --bind 0.0.0.0:$PORT 'shop.wsgi:application'", "ALLOWED_HOSTS is empty"));
  expect(LIST("requirements.txt", "-r base.txt", "base.txt", "Flask\nGunicorn\npsycopg2==2.9", "app.py", "app = Flask(__name__)", "runtime.txt",
              "python-3.11.4"),
         LIST("COPY . .", "pip install -r", "FROM python:3.11.4\n", "'app:app'", "!pip install gunicorn", "!collectstatic", "!setuptools"));
  expect(LIST("requirements.txt", "Flask\ngunicorn==20.1.0", "app.py", "app = Flask(__name__)"),
         LIST("pip install 'setuptools<81' && pip install -r requirements.txt"));
  expect(LIST("pyproject.toml", project, "uv.lock", "", "app/main.py", "api: FastAPI = FastAPI()"),
         LIST("FROM python:3.13 ", "uv sync --locked", "uv pip install uvicorn", "--port $PORT app.main:api", "!--from=dependencies /opt/tools"));
  expect(LIST("pyproject.toml", project, "poetry.lock", "", "Procfile", "web: poetry run serve --port 8000"),
         LIST("poetry install", "--from=dependencies /opt/tools", "listens on port 8000, but the service's port is 3000"));
  expect(LIST("manage.py", MANAGE), LIST("error: the Python application declares no dependencies"));
  expect(LIST("requirements.txt", "", ".python-version", "pypy3.10"), LIST("error: .python-version: unsupported"));
}

static void test_go(void **state) {
  (void)state;
  expect(LIST("go.mod", "module example.com/shop/v2\n\ngo 1.23.0\n", "go.sum", "", "main.go", "// A shop.\npackage main\n"),
         LIST("FROM golang:1.23 ", "COPY go.mod go.sum ./", "go mod download", "COPY . .", "-o /out/ .\n", "USER app", "exec /app/bin/shop"));
  expect(LIST("go.mod", "module shop\ngo 1.22\ntoolchain go1.24.2\n", "db.go", "package shop", "cmd/worker/a.go", "package main", "cmd/server/a.go",
              "package main"),
         LIST("FROM golang:1.24 ", "-o /out/ ./cmd/...", "exec /app/bin/server"));
  expect(LIST("go.mod", "module shop\n", "cmd/a/a.go", "package main", "cmd/b/b.go", "package main"), LIST("error: no start command"));
}

static void test_build_variables(void **state) {
  (void)state;
  AUTO_JSON json_t *args = json_pack("[s, s]", "VITE_API", APPLICATION_COMMIT_ARG);
  AUTO_JSON json_t *secrets = json_pack("[s]", "NPM_TOKEN");
  const struct application_settings settings = {.has_command = true, .args = args, .secrets = secrets};
  const char *const *files = LIST("package.json", "{\"scripts\": {\"build\": \"tsc\"}}");

  AUTO_FREE char *text = generate_with(&settings, files);
  assert_parts(text,
               LIST("ARG VITE_API\n", "id=NPM_TOKEN", "npm install", "ARG ORCA_COMMIT\n", "$(cat /run/secrets/NPM_TOKEN)", "npm run build", "!CMD"));

  json_array_append_new(args, json_string("A;B"));
  AUTO_FREE char *refusal = generate_with(&settings, files);
  assert_parts(refusal, LIST("error: build argument A;B is not a valid variable name"));
}

/* Whatever stands in a place that is read, the marker appears only inside the JSON string of CMD. */
static void test_source_text_stays_text(void **state) {
  (void)state;
  static const char *const pieces[] = {"\n", "\r\n", "\\\n", "RUN ", " ", "'", "\"", "$(", ";", "{{port}}", "3.12", "20", "/", "@"};

  for (unsigned seed = 1; seed <= 300; seed++) {
    AUTO_BUF struct buf random_text = BUF_INIT(4096);
    unsigned random = seed;
    for (int i = rand_r(&random) % 4; i >= 0; i--)
      buf_add_str(&random_text, pieces[(size_t)rand_r(&random) % (sizeof pieces / sizeof *pieces)]);
    buf_add_str(&random_text, ";MARKER");

    const char *text = buf_str(&random_text);
    AUTO_FREE char *manager = xasprintf("pnpm@%s", text);
    AUTO_FREE char *module = xasprintf("module %s\ngo 1.%s", text, text);
    AUTO_JSON json_t *scripted = json_pack("{s:{s:s, s:s}, s:s}", "scripts", "start", text, "build", text, "main", text);
    AUTO_JSON json_t *pinned = json_pack("{s:{s:s}, s:s}", "scripts", "start", "x", "packageManager", manager);
    AUTO_FREE char *with_scripts = json_dumps(scripted, 0);
    AUTO_FREE char *with_manager = json_dumps(pinned, 0);
    const char *const *sources[] = {
        LIST("package.json", with_scripts), LIST("package.json", with_manager), LIST("package.json", SERVER(""), ".nvmrc", text),
        LIST("requirements.txt", text, "main.py", text, ".python-version", text), LIST("go.mod", module, "main.go", "package main")};

    for (size_t i = 0; i < sizeof sources / sizeof *sources; i++) {
      AUTO_FREE char *result = generate_with(&(struct application_settings){0}, sources[i]);
      const char *marker = strstr(result, "MARKER"), *command = strstr(result, "\nCMD [");
      if (marker && (!command || marker < command || strchr(command + 1, '\n') < marker))
        fail_msg("seed %u:\n%s", seed, result);
    }
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(test_version_ranges),
                                     cmocka_unit_test(test_supported_languages),
                                     cmocka_unit_test(test_node),
                                     cmocka_unit_test(test_static_sites),
                                     cmocka_unit_test(test_python),
                                     cmocka_unit_test(test_go),
                                     cmocka_unit_test(test_build_variables),
                                     cmocka_unit_test(test_source_text_stays_text)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
