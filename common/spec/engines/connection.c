#include "common/spec/engines/connection.h"

#include <assert.h>
#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/image_ref.h"
#include "common/spec/pairs.h"

#define LETTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
#define DIGITS "0123456789"
#define UNRESERVED LETTERS DIGITS "-._~" /* RFC 3986, 2.3 */
#define SUB_DELIMITERS "!$&'()*+,;="     /* RFC 3986, 2.2 */
#define SECRET_REFERENCE "${secrets."
#define URL_MAX 4096
#define VARIABLE_MAX 100

struct login {
  char user[ENGINE_WORD_MAX]; /* a setting */
  const char *password;       /* borrowed from the spec; "": none */
};

/* A setting lists alternatives, separated by |. Those that start with a capital letter are variables. Returns the first value, or "". */
static char *setting_value(const Model__ServiceSpec *spec, const char *setting) {
  AUTO_FREE char *copy = xstrdup(setting);
  for (char *rest = copy, *choice; (choice = strsep(&rest, "|"));) {
    const char *value = isupper((unsigned char)*choice) ? spec_env(spec, choice) : choice;
    if (*value)
      return xstrdup(value);
  }
  return xstrdup("");
}

static bool find_login_in_variables(const struct engine *engine, const Model__ServiceSpec *spec, struct login *ret) {
  for (size_t i = 0; engine_property_word(engine, "url_logins", i, ret->user); i++) {
    char *colon = strchr(ret->user, ':');
    assert(colon);
    *colon = 0;
    ret->password = spec_env(spec, colon + 1);

    AUTO_FREE char *user = setting_value(spec, ret->user);
    if (*ret->password && *user)
      return true;
  }
  return false;
}

static bool find_login_in_command(const struct engine *engine, const Model__ServiceSpec *spec, struct login *ret) {
  char option[ENGINE_WORD_MAX];
  if (!engine_property_word(engine, "url_password_option", 0, option))
    return false;

  for (size_t i = 0; i + 1 < spec->n_command; i++) {
    if (strcmp(spec->command[i], option) == 0 && *spec->command[i + 1]) {
      engine_property_word(engine, "url_logins", 0, ret->user);
      ret->user[strcspn(ret->user, ":")] = 0;
      ret->password = spec->command[i + 1];
      return true;
    }
  }
  return false;
}

/* The tag of any other image says nothing about the server's version. */
static bool predates_users(const struct engine *engine, const Model__ServiceSpec *spec) {
  char since[ENGINE_WORD_MAX], name[ENGINE_WORD_MAX];
  struct image_ref image;
  if (!engine_property_word(engine, "url_user_since", 0, since) || image_ref_parse(PB_STR(spec->image), &image) < 0)
    return false;

  const char *slash = strrchr(image.path, '/');
  for (size_t i = 0; engine_property_word(engine, "images", i, name); i++)
    if (strcmp(name, slash ? slash + 1 : image.path) == 0)
      return isdigit((unsigned char)*image.tag) && strtoul(image.tag, NULL, 10) < strtoul(since, NULL, 10);
  return false;
}

static bool any_contains(char *const *texts, size_t count, const char *word) {
  for (size_t i = 0; i < count; i++)
    if (strstr(texts[i], word))
      return true;
  return false;
}

static bool mentions(const Model__ServiceSpec *spec, const char *word) {
  for (size_t i = 0; i < spec->n_env; i++)
    if (strstr(PB_STR(spec->env[i]->key), word) || strstr(PB_STR(spec->env[i]->value), word))
      return true;
  return any_contains(spec->entrypoint, spec->n_entrypoint, word) || any_contains(spec->command, spec->n_command, word);
}

/* An engine without `url_password_signs` always requires a password. */
static bool requires_password(const struct engine *engine, const Model__ServiceSpec *spec) {
  char sign[ENGINE_WORD_MAX];
  size_t count = 0;
  for (; engine_property_word(engine, "url_password_signs", count, sign); count++)
    if (mentions(spec, sign))
      return true;
  return count == 0;
}

static void add_encoded(struct buf *url, const char *value) {
  while (*value) {
    const char *end = strncmp(value, SECRET_REFERENCE, strlen(SECRET_REFERENCE)) == 0 ? strchr(value, '}') : NULL;
    if (end) {
      buf_add(url, value, (size_t)(end + 1 - value));
      value = end + 1;
    } else if (strncmp(value, "$${", 3) == 0) {
      buf_add_str(url, "%24%7B");
      value += 3;
    } else {
      buf_printf(url, strchr(UNRESERVED, *value) ? "%c" : "%%%02X", (unsigned char)*value);
      value++;
    }
  }
}

static void add_setting(struct buf *url, const Model__ServiceSpec *spec, const char *setting) {
  AUTO_FREE char *value = setting_value(spec, setting);
  add_encoded(url, value);
}

static void add_login(struct buf *url, const Model__ServiceSpec *spec, const struct login *login) {
  if (!*login->password)
    return;

  add_setting(url, spec, login->user);
  buf_add_byte(url, ':');
  add_encoded(url, login->password);
  buf_add_byte(url, '@');
}

static bool skip(const char **text, const char *word) {
  if (strncmp(*text, word, strlen(word)) != 0)
    return false;

  *text += strlen(word);
  return true;
}

static void add_url(struct buf *url, const struct engine *engine, const Model__ServiceSpec *spec, const struct login *login) {
  char pattern[ENGINE_WORD_MAX], port[ENGINE_WORD_MAX], database[ENGINE_WORD_MAX];
  engine_property_word(engine, "url", 0, pattern);
  engine_property_word(engine, "url_database", 0, database);
  engine_property_word(engine, "url_port", 0, port);
  if (PB_GET(spec, port, 0))
    snprintf(port, sizeof port, "%u", spec->port);

  for (const char *rest = pattern; *rest;) {
    if (skip(&rest, "LOGIN@"))
      add_login(url, spec, login);
    else if (skip(&rest, "HOST"))
      buf_add_str(url, spec->name);
    else if (skip(&rest, "PORT"))
      buf_add_str(url, port);
    else if (skip(&rest, "DATABASE"))
      add_setting(url, spec, database);
    else
      buf_add_byte(url, (uint8_t)*rest++);
  }
}

/* Managed PostgreSQL runs a built image, and has its own backup commands instead of an engine. */
const struct engine *connection_engine(const Model__ServiceSpec *spec) {
  if (spec->job)
    return NULL;
  return *spec_env(spec, "POSTGRES_MEMBERS") ? engine_by_name("postgres") : engine_of_service(spec);
}

bool connection_password_is_stored(const struct engine *engine) {
  return engine && engine != engine_by_name("redis");
}

int connection_of_service(const Model__ServiceSpec *spec, struct connection *ret, struct err *err) {
  const struct engine *engine = connection_engine(spec);
  if (!engine)
    return err_set(err, ERR_UNPROCESSABLE, "%s/%s is not a recognized database: see `orcactl db list`, or set `engine` in its [service.backup]",
                   spec->project, spec->name);

  struct login login;
  if (!find_login_in_command(engine, spec, &login) && !find_login_in_variables(engine, spec, &login)) {
    if (requires_password(engine, spec))
      return err_set(err, ERR_UNPROCESSABLE, "the password of %s/%s is not in its environment variables: set the connection URL manually",
                     spec->project, spec->name);
    login = (struct login){.password = ""};
  }
  if (predates_users(engine, spec))
    *login.user = 0;

  AUTO_BUF struct buf url = BUF_INIT(URL_MAX);
  add_url(&url, engine, spec, &login);
  if (buf_failed(&url))
    return err_set(err, ERR_UNPROCESSABLE, "the connection URL of %s/%s would exceed %d bytes: set it manually", spec->project, spec->name, URL_MAX);

  engine_property_word(engine, "url_variable", 0, ret->variable);
  ret->url = xstrdup(buf_str(&url));
  return 0;
}

void connection_fini(struct connection *connection) {
  free(TAKE(connection->url));
}

bool connection_value_is_url_safe(const void *value, size_t len) {
  const char *text = value;
  for (size_t i = 0; i < len; i++)
    if (!text[i] || !strchr(UNRESERVED SUB_DELIMITERS, text[i]))
      return false;
  return true;
}

const char *connection_check_variable(const char *name) {
  size_t len = strspn(name, LETTERS DIGITS "_");
  if (len && !name[len] && len <= VARIABLE_MAX && !isdigit((unsigned char)*name))
    return NULL;
  return "must be at most 100 letters, digits and underscores, and must not start with a digit";
}
