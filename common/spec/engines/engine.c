#include "common/spec/engines/engine.h"

#include <assert.h>
#include <fnmatch.h>
#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/embed.h"
#include "common/spec/engines/data_mount.h"
#include "common/spec/engines/template_hooks.h"
#include "common/spec/pairs.h"

#define BACKUP_SECTION "# ---- backups ----"
#define PREVIEW_SECTION "# ---- previews ----"
#define RUN_ACTION "\"$@\"\n"

EMBED_TEXT(engine_common, "common/spec/engines/common.sh");
EMBED_TEXT(engine_postgres, "common/spec/engines/postgres.sh");
EMBED_TEXT(engine_postgres_copy, "common/spec/engines/postgres_copy.sh");
EMBED_TEXT(engine_mysql, "common/spec/engines/mysql.sh");
EMBED_TEXT(engine_mariadb, "common/spec/engines/mariadb.sh");
EMBED_TEXT(engine_mysql_family, "common/spec/engines/mysql_family.sh");
EMBED_TEXT(engine_mongodb, "common/spec/engines/mongodb.sh");
EMBED_TEXT(engine_redis, "common/spec/engines/redis.sh");

struct engine {
  const char *name; /* stored in backup records */
  const char *file;
  const char *family; /* functions shared with another engine */
};

static const struct engine engines[] = {
    {"postgres", engine_postgres, ""},
    {"mysql", engine_mysql, engine_mysql_family},
    {"mariadb", engine_mariadb, engine_mysql_family},
    {"mongodb", engine_mongodb, ""},
    {"redis", engine_redis, ""},
};
#define ENGINE_COUNT (sizeof engines / sizeof *engines)

/* ---- properties ---- */

/* Returns the start of the property's value, which ends at a single quote, or "" if the engine lacks the property. */
static const char *property(const struct engine *engine, const char *name) {
  char prefix[ENGINE_WORD_MAX];
  snprintf(prefix, sizeof prefix, "\n%s='", name);

  const char *line = strstr(engine->file, prefix);
  return line ? line + strlen(prefix) : "";
}

static bool next_word(const char **cursor, char ret[ENGINE_WORD_MAX]) {
  const char *word = *cursor + strspn(*cursor, " ");
  size_t len = strcspn(word, " '");
  assert(len < ENGINE_WORD_MAX);

  memcpy(ret, word, len);
  ret[len] = 0;
  *cursor = word + len;
  return len > 0;
}

static bool has_word(const char *words, const char *text, size_t len) {
  char word[ENGINE_WORD_MAX];
  while (next_word(&words, word))
    if (strlen(word) == len && memcmp(word, text, len) == 0)
      return true;
  return false;
}

const struct engine *engine_by_name(const char *name) {
  for (size_t i = 0; i < ENGINE_COUNT; i++)
    if (strcmp(engines[i].name, name) == 0 || has_word(property(&engines[i], "aliases"), name, strlen(name)))
      return &engines[i];
  return NULL;
}

const char *engine_name(const struct engine *engine) {
  return engine->name;
}

static bool defines(const struct engine *engine, const char *definition) {
  return strstr(engine->file, definition) || strstr(engine->family, definition);
}

bool engine_can_flush(const struct engine *engine) {
  return defines(engine, "\nflush() {");
}

bool engine_can_dump(const struct engine *engine) {
  return defines(engine, "\nwrite_dump() {");
}

bool engine_has_unlogged_tables(const struct engine *engine) {
  return defines(engine, "\nfind_unlogged() {");
}

bool engine_dump_is_isolated(const struct engine *engine) {
  return !has_word(property(engine, "dump_isolation"), "none", strlen("none"));
}

bool engine_property_word(const struct engine *engine, const char *name, size_t index, char ret[ENGINE_WORD_MAX]) {
  const char *words = property(engine, name);
  for (size_t i = 0; i <= index; i++)
    if (!next_word(&words, ret))
      return false;
  return true;
}

/* ---- recognition ---- */

/* Returns an argument of the entrypoint followed by the command, or NULL after the last one. */
static const char *argument_at(const Model__ServiceSpec *spec, size_t index) {
  if (index < spec->n_entrypoint)
    return spec->entrypoint[index];

  index -= spec->n_entrypoint;
  return index < spec->n_command ? spec->command[index] : NULL;
}

static bool command_contains(const Model__ServiceSpec *spec, const char *text) {
  const char *argument;
  for (size_t i = 0; (argument = argument_at(spec, i)); i++)
    if (strstr(argument, text))
      return true;
  return false;
}

enum command_position { AT_PROGRAM, AT_USER, AT_ARGUMENT };

static enum command_position position_after_program(const char *name, size_t len) {
  if (has_word("gosu su-exec", name, len))
    return AT_USER;
  if (*name == '-' || has_word("sh bash ash dash exec env nice tini then else docker-entrypoint.sh entrypoint.sh", name, len))
    return AT_PROGRAM;
  return AT_ARGUMENT;
}

/* Returns the text after its leading quoted string, if it has one. */
static const char *skip_quoted(const char *text) {
  const char *closing = *text == '"' || *text == '\'' ? strchr(text + 1, *text) : NULL;
  return closing ? closing + 1 : text;
}

/* The argument may be a shell script. A server's name counts only where a program is expected, so not in `psql -U postgres`. */
static bool argument_starts_server(const struct engine *engine, const char *text, enum command_position *position) {
  while (*text) {
    size_t len = strcspn(text, " \t\"'\n;&|");
    if (text[0] == '\\' && text[1] == '\n') { /* the command continues on the next line */
      text += 2;
      continue;
    }
    if (!len) {
      if (strchr("\n;&|", *text))
        *position = AT_PROGRAM;
      text++;
      continue;
    }

    const char *slash = memrchr(text, '/', len);
    const char *name = slash ? slash + 1 : text;
    bool is_assignment = memchr(text, '=', len) != NULL;
    text += len;
    if (text[-1] == '=')
      text = skip_quoted(text);

    if (*position == AT_USER) {
      *position = AT_PROGRAM;
    } else if (*position == AT_PROGRAM && !is_assignment) {
      if (has_word(property(engine, "servers"), name, (size_t)(text - name)))
        return true;
      *position = position_after_program(name, (size_t)(text - name));
    }
  }
  return false;
}

static bool starts_server(const struct engine *engine, const Model__ServiceSpec *spec) {
  char option[ENGINE_WORD_MAX];
  for (const char *modes = property(engine, "other_modes"); next_word(&modes, option);)
    if (command_contains(spec, option))
      return false;

  /* The images' entrypoints pass options and configuration files to the server. */
  const char *argument = argument_at(spec, 0);
  if (!argument || *argument == '-' || fnmatch("*.conf", argument, 0) == 0)
    return true;

  enum command_position position = AT_PROGRAM;
  for (size_t i = 0; (argument = argument_at(spec, i)); i++)
    if (argument_starts_server(engine, argument, &position))
      return true;
  return false;
}

static const struct engine *engine_of_image(const char *image) {
  const char *slash = memrchr(image, '/', strcspn(image, "@"));
  const char *name = slash ? slash + 1 : image;

  for (size_t i = 0; i < ENGINE_COUNT; i++)
    if (has_word(property(&engines[i], "images"), name, strcspn(name, ":@")))
      return &engines[i];
  return NULL;
}

const struct engine *engine_recognize(const Model__ServiceSpec *spec) {
  /* A built image is named after its service, whatever it contains. */
  const struct engine *engine = spec->build ? NULL : engine_of_image(PB_STR(spec->image));
  if (engine)
    return starts_server(engine, spec) ? engine : NULL;

  const struct template_hooks *hooks = template_hooks_find(spec->backup);
  return hooks ? engine_by_name(hooks->engine) : NULL;
}

const struct engine *engine_of_service(const Model__ServiceSpec *spec) {
  if (!spec)
    return NULL;
  if (spec->backup && spec->backup->engine)
    return engine_by_name(spec->backup->engine);
  return engine_recognize(spec);
}

/* ---- data ---- */

bool engine_dump_conflict(const struct engine *engine, const Model__ServiceSpec *spec, char ret[ENGINE_WORD_MAX]) {
  for (const char *conflicts = property(engine, "dump_conflicts"); next_word(&conflicts, ret);)
    if (*spec_env(spec, ret) || command_contains(spec, ret) || strstr(PB_STR(spec->image), ret))
      return true;
  return false;
}

const Model__Volume *engine_data_volume(const struct engine *engine, const Model__ServiceSpec *spec) {
  struct data_mount mount;
  char word[ENGINE_WORD_MAX];

  const char *name = property(engine, "data_variable");
  if (next_word(&name, word) && *spec_env(spec, word))
    return data_mount_find(spec, spec_env(spec, word), &mount) ? mount.volume : NULL;

  for (const char *directories = property(engine, "data_directories"); next_word(&directories, word);)
    if (data_mount_find(spec, word, &mount))
      return mount.volume;
  return NULL;
}

/* ---- commands ---- */

/* Copies a file without its comments and indentation, up to the line `stop`, which may be NULL. Returns the end of the copy. */
static char *append_code(char *end, const char *file, const char *stop) {
  while (*file) {
    file += strspn(file, " \n");
    if (stop && strncmp(file, stop, strlen(stop)) == 0)
      break;

    size_t len = strcspn(file, "\n");
    len += file[len] == '\n';
    if (*file != '#')
      end = mempcpy(end, file, len);
    file += len;
  }
  return end;
}

static const char *first_unused_section(enum engine_action action) {
  if (action == ENGINE_SHELL) /* it is sent in a URL */
    return BACKUP_SECTION;
  return action == ENGINE_SANITIZE ? NULL : PREVIEW_SECTION;
}

static char *script(const struct engine *engine, enum engine_action action) {
  const char *family = engine ? engine->family : "";
  const char *file = engine ? engine->file : "";
  const char *copy = action >= ENGINE_DESCRIBE ? engine_postgres_copy : "";
  char *text = xmalloc(strlen(engine_common) + strlen(family) + strlen(file) + strlen(copy) + sizeof RUN_ACTION);

  const char *stop = first_unused_section(action);
  char *end = append_code(text, engine_common, stop);
  end = append_code(end, family, stop);
  end = append_code(end, file, stop);
  end = append_code(end, copy, NULL);
  memcpy(end, RUN_ACTION, sizeof RUN_ACTION);
  return text;
}

struct engine_command engine_command(const struct engine *engine, enum engine_action action, const char *const *arguments, size_t count) {
  static const char *const functions[] = {
      [ENGINE_READY] = "ready",
      [ENGINE_AWAIT] = "await_server",
      [ENGINE_CHECK_RESTORE] = "check_restore",
      [ENGINE_SANITIZE] = "sanitize",
      [ENGINE_CHECK] = "check",
      [ENGINE_CHECK_DUMPS] = "check_dumps",
      [ENGINE_FLUSH] = "flush",
      [ENGINE_DUMP] = "dump",
      [ENGINE_LOAD] = "load",
      [ENGINE_LOAD_PARTIAL] = "load_partial",
      [ENGINE_SHELL] = "shell",
      [ENGINE_FIND_UNLOGGED] = "find_unlogged",
      [ENGINE_FIND_UNLOGGED_AFTER] = "find_unlogged_after",
      [ENGINE_DESCRIBE] = "describe_server",
      [ENGINE_LOCK] = "lock_clients",
      [ENGINE_LOCK_TIME] = "lock_time",
      [ENGINE_UNLOCK] = "unlock_clients",
      [ENGINE_RESERVE] = "reserve_server",
      [ENGINE_EMPTY_RESERVED] = "empty_reserved_server",
      [ENGINE_RELEASE] = "release_server",
      [ENGINE_EXPORT] = "export_dump",
      [ENGINE_IMPORT] = "import_dump",
      [ENGINE_ARCHIVE_WAL] = "archive_wal",
  };
  assert(engine || action == ENGINE_CHECK_DUMPS);

  char *prefix[] = {xstrdup("sh"), xstrdup("-c"), script(engine, action), xstrdup(ENGINE_SCRIPT_NAME), xstrdup(functions[action])};
  struct engine_command command = {.argc = sizeof prefix / sizeof *prefix};
  command.argv = xcalloc(command.argc + count + 1, sizeof *command.argv);
  memcpy(command.argv, prefix, sizeof prefix);

  for (size_t i = 0; i < count; i++)
    command.argv[command.argc++] = xstrdup(arguments[i]);
  return command;
}

void engine_command_fini(struct engine_command *command) {
  free_strings(command->argv, command->argc);
  *command = (struct engine_command){0};
}
