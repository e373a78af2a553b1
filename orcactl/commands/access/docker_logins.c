#include "orcactl/commands/access/docker_logins.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/crypto/crypto.h"
#include "common/file.h"
#include "common/image_ref.h"
#include "common/json.h"
#include "common/subprocess.h"

#define CONFIG_MAX ((size_t)1 << 20)
#define VALUE_MAX ((size_t)64 << 10)
#define HELPER_TIMEOUT_S 60 /* a keyring may ask for its passphrase */
#define HELPER_LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_."
#define DOCKER_HUB_SERVER "https://index.docker.io/v1/"
#define TOKEN_USER "<token>" /* a helper returns this username with an identity token */

json_t *docker_config_read(struct err *err) {
  const char *directory = getenv("DOCKER_CONFIG"), *home = getenv("HOME");
  AUTO_FREE char *path = directory && *directory ? xasprintf("%s/config.json", directory) : xasprintf("%s/.docker/config.json", home ? home : "");

  AUTO(buf_wipe) struct buf text = BUF_INIT(CONFIG_MAX);
  if (access(path, F_OK) < 0 && errno == ENOENT) {
    err_set(err, ERR_NOT_FOUND, "%s does not exist: run `docker login` first, or set DOCKER_CONFIG", path);
    return NULL;
  }
  if (file_read(path, 0, &text, err) < 0)
    return NULL;

  json_error_t fault;
  AUTO_JSON json_t *config = json_loadb(buf_str(&text), text.len, 0, &fault);
  if (!json_is_object(config)) {
    err_set(err, ERR_INVALID, "%s:%d: not a valid JSON object: correct the file, or run `orcactl registry login`", path, config ? 1 : fault.line);
    return NULL;
  }
  return TAKE(config);
}

json_t *docker_config_hosts(json_t *config) {
  static const char *const sections[] = {"auths", "credHelpers"};
  AUTO_JSON json_t *seen = allocated(json_object());
  json_t *hosts = allocated(json_array());

  for (size_t i = 0; i < sizeof sections / sizeof *sections; i++) {
    const char *server;
    json_t *entry;
    json_object_foreach(json_object_get(config, sections[i]), server, entry) {
      char host[IMAGE_REF_HOST_MAX];
      if (!image_ref_registry_host(server, host) || json_object_get(seen, host))
        continue;
      json_object_set_new(seen, host, json_true());
      json_array_append_new(hosts, json_string(host));
    }
  }
  return hosts;
}

/* Returns the host's key in a section, which may have a scheme and a path, or its usual key. That one is preferred, because Docker Desktop stores
 * other tokens under paths of Docker Hub's. */
static const char *server_of(json_t *section, const char *host) {
  const char *usual = strcmp(host, "docker.io") == 0 ? DOCKER_HUB_SERVER : host;
  if (json_object_get(section, usual))
    return usual;

  const char *server;
  json_t *entry;
  json_object_foreach(section, server, entry) {
    char other[IMAGE_REF_HOST_MAX];
    if (image_ref_registry_host(server, other) && strcmp(other, host) == 0)
      return server;
  }
  return usual;
}

static int fail_without_login(const char *host, struct err *err) {
  return err_set(err, ERR_NOT_FOUND, "Docker has no credentials for it: run `docker login %s` first", host);
}

static int fail_for_token(const char *host, struct err *err) {
  return err_set(err, ERR_UNSUPPORTED,
                 "Docker has an identity token instead of a password: create an access token, and run `orcactl registry login %s`", host);
}

static int read_entry(const json_t *entry, const char *host, struct docker_login *login, struct err *err) {
  const char *auth = json_text(entry, "auth");
  if (*json_text(entry, "identitytoken"))
    return fail_for_token(host, err);
  if (!*auth) {
    buf_add_str(&login->user, json_text(entry, "username"));
    buf_add_str(&login->password, json_text(entry, "password"));
    return 0;
  }

  AUTO(buf_wipe) struct buf pair = BUF_INIT(CONFIG_MAX);
  size_t len = strlen(auth), size = 0;
  bool decoded = buf_reserve(&pair, len) == 0 && crypto_from_base64(auth, len, pair.data, len, &size) == 0;
  pair.len = decoded ? size : 0;

  const uint8_t *colon = decoded ? memchr(pair.data, ':', size) : NULL;
  if (!colon || memchr(pair.data, 0, size))
    return err_set(err, ERR_INVALID, "its `auth` in config.json is not USER:PASSWORD in base64: run `docker login %s` again", host);

  size_t user_len = (size_t)(colon - pair.data);
  buf_add(&login->user, pair.data, user_len);
  buf_add(&login->password, colon + 1, size - user_len - 1);
  return 0;
}

static int run_helper(const char *program, const char *server, struct buf *output, struct err *err) {
  struct subprocess process;
  const struct subprocess_options options = {.argv = (const char *const[]){program, "get", NULL}, .input = server, .output_max = VALUE_MAX};
  if (subprocess_start(&process, &options, err) < 0)
    return err->sys_errno == ENOENT ? err_set(err, ERR_NOT_FOUND, "%s is not in PATH: install it, or run `orcactl registry login`", program) : -1;

  int status = subprocess_wait(&process, HELPER_TIMEOUT_S * 1000, output);
  if (status < 0)
    return err_set(err, ERR_IO, "%s timed out after %d s: unlock its keyring, then retry", program, HELPER_TIMEOUT_S);

  /* The output of a failed helper is not quoted, because it may contain credentials. */
  if (status != 0 && !strstr(buf_str(output), "credentials not found"))
    return err_set(err, ERR_IO, "%s failed: run `echo %s | %s get` to see why", program, server, program);
  return status == 0 ? 1 : 0;
}

static int ask_helper(const char *helper, const char *server, const char *host, struct docker_login *login, struct err *err) {
  if (helper[strspn(helper, HELPER_LETTERS)])
    return err_set(err, ERR_INVALID, "its credential helper in config.json has an invalid name: correct `credsStore` or `credHelpers`");

  AUTO_FREE char *program = xasprintf("docker-credential-%s", helper);
  AUTO(buf_wipe) struct buf output = BUF_INIT(2 * VALUE_MAX);
  int found = run_helper(program, server, &output, err);
  if (found <= 0)
    return found;

  AUTO_JSON json_t *answer = json_loadb(buf_str(&output), output.len, 0, NULL);
  if (!json_is_object(answer))
    return err_set(err, ERR_INVALID, "%s returned invalid JSON: run `orcactl registry login %s` instead", program, host);
  if (strcmp(json_text(answer, "Username"), TOKEN_USER) == 0)
    return fail_for_token(host, err);

  buf_add_str(&login->user, json_text(answer, "Username"));
  buf_add_str(&login->password, json_text(answer, "Secret"));
  return 0;
}

int docker_login_get(json_t *config, const char *host, struct docker_login *ret, struct err *err) {
  *ret = (struct docker_login){BUF_INIT(VALUE_MAX), BUF_INIT(VALUE_MAX)};
  json_t *auths = json_object_get(config, "auths"), *helpers = json_object_get(config, "credHelpers");

  /* As in Docker, a registry's own helper overrides the store, and an empty one selects config.json. */
  const char *server = server_of(auths, host);
  const char *helper = json_text_or_null(helpers, server_of(helpers, host));
  if (!helper)
    helper = json_text(config, "credsStore");

  if (*helper && ask_helper(helper, server, host, ret, err) < 0)
    return -1;
  if (!*helper && read_entry(json_object_get(auths, server), host, ret, err) < 0)
    return -1;

  if (buf_failed(&ret->user) || buf_failed(&ret->password))
    return err_set(err, ERR_TOO_LARGE, "its credentials exceed %zu KiB", VALUE_MAX >> 10);
  return ret->user.len && ret->password.len ? 0 : fail_without_login(host, err);
}

void docker_login_fini(struct docker_login *login) {
  buf_wipe(&login->user);
  buf_wipe(&login->password);
}
