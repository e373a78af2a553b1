#include "orca-apiserver/git/encrypted_file.h"

#include <stdlib.h>

#include "common/alloc.h"
#include "common/json.h"
#include "orca-apiserver/access/former_secrets.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/git/deploy_key.h"
#include "orca-apiserver/git/git_task.h"

struct decrypting {
  struct api_request *request; /* referenced */
  char *project, *file;
  bool with_cluster_key; /* the project's key has been tried, or it has none */
  encrypted_file_fn *done;
  void *arg;
};

static int decrypt(struct decrypting *d, struct err *err);

static void finish(struct decrypting *d, json_t *values, struct err *err) {
  d->done(d->request, d->arg, values, err);

  api_request_unref(d->request);
  free(d->project);
  free(d->file);
  free(d);
}

static void on_decrypted(void *arg, json_t *answer, const struct err *why) {
  struct decrypting *d = arg;
  struct err err;
  if (json_flag(answer, "wrong_key") && !d->with_cluster_key) {
    d->with_cluster_key = true;
    if (decrypt(d, &err) < 0)
      finish(d, NULL, &err);
    return;
  }

  const char *error = why ? why->msg : json_text_or_null(answer, "error");
  if (error) {
    err_set(&err, ERR_UNPROCESSABLE, "%s", error);
    finish(d, NULL, &err);
    return;
  }

  finish(d, json_object_get(answer, "secrets"), NULL);
}

static int decrypt(struct decrypting *d, struct err *err) {
  struct api *api = d->request->api;
  const char *origin = api_project_origin(&api->cache, d->project);
  char home[PATH_MAX];
  struct buf key = BUF_INIT(SECRETS_VALUE_MAX);
  bool has_own = secrets_has_git_key(&api->cache, origin);
  d->with_cluster_key |= !has_own;
  if (d->with_cluster_key && (api_auth_is_limited(&api->cache, &d->request->who) || (has_own && !secrets_has_git_key(&api->cache, ""))))
    return err_set(err, ERR_DENIED,
                   "the file is not encrypted for project %s: encrypt it with --armor for the key from `orcactl git key --project %s`", origin,
                   origin);
  if (git_home(api->config, home, err) < 0 || deploy_key_private(&api->cache, &api->keyring, d->with_cluster_key ? "" : origin, &key, err) < 0) {
    buf_wipe(&key);
    return -1;
  }
  json_t *request = json_pack("{s:{s:s, s:s, s:s}}", "decrypt", "home", home, "key", buf_str(&key), "text", d->file);
  buf_wipe(&key);
  return git_task_start(api->loop, request, on_decrypted, d, err) ? 0 : -1;
}

void encrypted_file_decrypt(struct api_request *request, const char *project, const char *text, encrypted_file_fn *done, void *arg) {
  struct decrypting *d = xmalloc(sizeof *d);
  *d = (struct decrypting){.request = api_request_ref(request), .project = xstrdup(project), .file = xstrdup(text), .done = done, .arg = arg};

  struct err err;
  if (decrypt(d, &err) < 0)
    finish(d, NULL, &err);
}

bool encrypted_file_changes(const struct api *api, const char *project, const char *name, const json_t *value) {
  const Model__Secret *old = spec_secret_name_valid(name, strlen(name)) ? secrets_get(&api->cache, project, name, NULL) : NULL;
  const char *text = json_as_text(value);
  size_t len = json_string_length(value);
  bool stays = old && (secrets_has_value(&api->keyring, old, text, len) || former_secret_retired(&api->cache, &api->keyring, old, text, len));
  return !stays;
}
