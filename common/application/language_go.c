/* Go: a module whose programs are in its root directory or below cmd/. */
#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/application/detection.h"
#include "common/application/version_range.h"
#include "common/cleanup.h"
#include "common/embed.h"
#include "common/json.h"
#include "common/string_match.h"

#define DEFAULT_VERSION "1.26"
#define OLDEST_MINOR 18u /* the `go` line is a minimum, and earlier releases cannot build many dependencies */

EMBED_TEXT(go_template, "common/application/templates/go.Dockerfile");

/* Returns the argument of a directive in go.mod, or "". The caller frees it. */
static char *read_directive(struct detection *d, const char *name) {
  const char *cursor = detection_read(d, "go.mod");
  for (const char *line; (line = text_next_line(&cursor));) {
    size_t blanks = starts_with(line, name) ? strspn(line + strlen(name), " \t\"") : 0;
    if (blanks)
      return xstrndup(line + strlen(name) + blanks, strcspn(line + strlen(name) + blanks, " \t\r\n\""));
  }
  return xstrdup("");
}

/* The image of a minor version has its latest patch release. */
static int detect_version(struct detection *d, struct err *err) {
  AUTO_FREE char *toolchain = read_directive(d, "toolchain");
  AUTO_FREE char *language = read_directive(d, "go");
  const char *wanted = starts_with(toolchain, "go") ? toolchain + strlen("go") : language;
  if (!*wanted)
    wanted = DEFAULT_VERSION;

  size_t digits = starts_with(wanted, "1.") ? strspn(wanted + 2, "0123456789") : 0;
  if (!digits || digits > 3)
    return err_set(err, ERR_UNPROCESSABLE, "go.mod: unsupported Go version: write a line such as `go " DEFAULT_VERSION "`");

  unsigned minor = (unsigned)strtoul(wanted + 2, NULL, 10);
  char version[VERSION_TEXT_MAX] = DEFAULT_VERSION;
  if (minor >= OLDEST_MINOR)
    snprintf(version, sizeof version, "1.%u", minor);
  detection_set(d, "version", version);
  return 0;
}

/* Returns the names in a directory as an array, which is empty if there is no such directory. */
static json_t *list_directory(struct detection *d, const char *path) {
  json_t *list = allocated(json_array());
  char **names = NULL;
  size_t count = 0;
  struct err err;
  if (file_source_kind(d->source, path) != FILE_KIND_FOLDER)
    return list;

  if (d->source->list(d->source, path, &names, &count, &err) < 0)
    d->read_error = err;
  for (size_t i = 0; i < count; i++)
    if (text_is_plain_path(names[i]))
      json_array_append_new(list, json_string(names[i]));
  free_strings(names, count);
  return list;
}

/* All files that are built have the same package clause, so the first of them decides. */
static bool is_program(struct detection *d, const char *directory) {
  AUTO_JSON json_t *names = list_directory(d, directory);
  json_each(name, names) {
    if (!ends_with(json_as_text(name), ".go") || ends_with(json_as_text(name), "_test.go"))
      continue;

    AUTO_FREE char *path = path_join(directory, json_as_text(name));
    const char *cursor = detection_read(d, path);
    for (const char *line; (line = text_next_line(&cursor)) && !starts_with(line, "//go:build");)
      if (starts_with(line, "package "))
        return starts_with(line, "package main") && strchr(" \t\r\n/", line[strlen("package main")]);
  }
  return false;
}

/* Returns the name that `go build` gives the module's root program: "shop" for "example.com/shop/v2". The caller frees it. */
static char *module_program(struct detection *d) {
  AUTO_FREE char *module = read_directive(d, "module");
  char *slash = strrchr(module, '/');
  if (slash && slash[1] == 'v' && slash[2] && !slash[2 + strspn(slash + 2, "0123456789")]) {
    *slash = '\0';
    slash = strrchr(module, '/');
  }
  return xstrdup(slash ? slash + 1 : module);
}

/* Returns the names of the programs in cmd/ and its subdirectories. */
static json_t *find_commands(struct detection *d) {
  AUTO_JSON json_t *names = list_directory(d, "cmd");
  json_t *programs = allocated(json_array());
  if (is_program(d, "cmd"))
    json_array_append_new(programs, json_string("cmd"));

  json_each(name, names) {
    AUTO_FREE char *directory = path_join("cmd", json_as_text(name));
    if (is_program(d, directory))
      json_array_append(programs, name);
  }
  return programs;
}

/* Returns the program to start, borrowed, or NULL if there is no obvious one. */
static const char *choose_command(const json_t *programs, const char *module) {
  if (json_array_size(programs) == 1)
    return json_as_text(json_array_get(programs, 0));

  for (const char *const *usual = LIST("web", "server", "api", "app", module); *usual; usual++)
    json_each(program, programs) {
      if (strcmp(json_as_text(program), *usual) == 0)
        return json_as_text(program);
    }
  return NULL;
}

static int detect_go(struct detection *d, struct err *err) {
  if (detect_version(d, err) < 0)
    return -1;

  AUTO_FREE char *module = module_program(d);
  if (!text_is_plain_path(module))
    return err_set(err, ERR_UNPROCESSABLE, "go.mod: the module path is missing or unsupported: write a line such as `module example.com/shop`");

  AUTO_JSON json_t *commands = find_commands(d);
  bool has_root = is_program(d, ".");
  if (json_array_size(commands))
    detection_set(d, "packages", has_root ? ". ./cmd/..." : "./cmd/...");
  else
    detection_set(d, "packages", has_root ? "." : "./...");

  const char *manifest = detection_read(d, "go.mod");
  detection_set_manifests(d, "", LIST("go.mod", "go.sum"));
  detection_set_flag(d, "install_needs_sources", detection_find(d, LIST("vendor/modules.txt", "go.work")) || strstr(manifest, "=> ."));

  struct application *application = d->application;
  const char *program = has_root ? module : choose_command(commands, module);
  if (!application->command && program)
    application->command = xasprintf("/app/bin/%s", program);

  application->summary = xasprintf("Go %s", json_text(d->values, "version"));
  application->uses_postgres = text_contains_any(manifest, LIST("github.com/jackc/pgx", "github.com/lib/pq", "gorm.io/driver/postgres"));
  application->uses_redis = text_contains_any(manifest, LIST("/go-redis", "github.com/gomodule/redigo"));
  return 0;
}

const struct language language_go = {go_template, "put the main package in the root directory or in cmd/server", detect_go};
