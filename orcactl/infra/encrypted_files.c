#include "orcactl/infra/encrypted_files.h"

#include <stdio.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "orcactl/core/api.h"
#include "orcactl/terminal/text.h"

json_t *encrypted_files_read(struct ctl *ctl, const struct spec_set *set, struct err *err) {
  if (ctl->without_infra)
    return allocated(json_object());

  AUTO_FREE char *dir = ctl_infra_dir(ctl, err);
  return dir ? spec_read_encrypted(dir, set, err) : NULL;
}

static int post_file(struct ctl *ctl, const char *project, json_t *text, bool dry_run, json_t **reply, struct err *err) {
  AUTO_FREE char *path = xasprintf("/api/v1/secrets/encrypted?project=%s%s", project, dry_run ? "&dry_run=true" : "");
  AUTO_JSON json_t *body = allocated(json_pack("{s:O}", "file", text));
  if (api_call(ctl, "POST", path, body, reply, err) < 0)
    return err_context(err, "services/%s/" SPEC_ENCRYPTED_SECRETS, project);
  return 0;
}

int encrypted_files_send(struct ctl *ctl, json_t *all, json_t *replies) {
  const char *project;
  json_t *text;
  json_object_foreach(all, project, text) {
    struct err err;
    AUTO_JSON json_t *reply = NULL;
    if (post_file(ctl, project, text, false, &reply, &err) < 0)
      return ctl_fail(ctl, &err);
    json_object_set(replies, project, reply);

    json_each(name, json_object_get(reply, "changed")) {
      if (json_int(json_object_get(reply, "versions"), json_as_text(name)) > 1)
        fprintf(stderr, "warning: secret %s/%s: will be updated from %s\n", project, CLEAN(json_as_text(name)), SPEC_ENCRYPTED_SECRETS);
    }
    json_each(name, json_object_get(reply, "kept")) {
      fprintf(stderr,
              "warning: secret %s/%s: ignoring the outdated value in %s, because the secret has been rotated: update the file, "
              "or revert with `orcactl secrets set`\n",
              project, CLEAN(json_as_text(name)), SPEC_ENCRYPTED_SECRETS);
    }
  }
  return CTL_OK;
}

/* sent: the project's reply in encrypted_files_send(). */
static void revert_project_secrets(struct ctl *ctl, const char *project, const json_t *sent) {
  AUTO_JSON json_t *versions = allocated(json_object());
  json_each(name, json_object_get(sent, "changed")) {
    json_object_set(versions, json_as_text(name), json_object_get(json_object_get(sent, "versions"), json_as_text(name)));
  }
  if (!json_object_size(versions))
    return;

  struct err err;
  AUTO_FREE char *path = xasprintf("/api/v1/secrets/encrypted?project=%s", project);
  AUTO_JSON json_t *body = allocated(json_pack("{s:O}", "revert", versions));
  AUTO_JSON json_t *reply = NULL;
  if (api_call(ctl, "POST", path, body, &reply, &err) < 0) {
    fprintf(stderr, "warning: the secrets of project %s are not restored: %s\n", project, CLEAN(err.msg));
    return;
  }

  json_each(name, json_object_get(reply, "changed")) {
    fprintf(stderr, "note: secret %s/%s is restored to its previous value\n", project, CLEAN(json_as_text(name)));
  }
  json_each(name, json_object_get(reply, "unchanged")) {
    fprintf(stderr, "warning: secret %s/%s is not restored, because a service may use its new value: change it with `orcactl secrets set`\n", project,
            CLEAN(json_as_text(name)));
  }
}

void encrypted_files_revert(struct ctl *ctl, json_t *replies) {
  const char *project;
  json_t *reply;
  json_object_foreach(replies, project, reply) {
    revert_project_secrets(ctl, project, reply);
  }
}

json_t *encrypted_files_compare(struct ctl *ctl, const struct spec_set *set) {
  struct err err;
  json_t *changed = allocated(json_array());
  AUTO_JSON json_t *all = encrypted_files_read(ctl, set, &err);
  if (!all)
    fprintf(stderr, "warning: secrets were not compared: %s\n", CLEAN(err.msg));

  const char *project;
  json_t *text;
  json_object_foreach(all, project, text) {
    AUTO_JSON json_t *reply = NULL;
    if (post_file(ctl, project, text, true, &reply, &err) < 0)
      fprintf(stderr, "warning: secrets were not compared: %s\n", CLEAN(err.msg));

    json_each(name, json_object_get(reply, "changed")) {
      json_array_append_new(changed, json_pack("{s:s, s:s}", "project", project, "name", json_as_text(name)));
    }
  }
  return changed;
}
