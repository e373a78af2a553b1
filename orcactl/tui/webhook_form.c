#include "orcactl/tui/webhook_form.h"

#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/json.h"

enum { ACTION, TARGET, REPO, BRANCH, SECRET_FROM, SECRET, FIELD_COUNT };
enum { DEPLOYS_SERVICE, MAKES_PREVIEWS, DEPLOYS_INFRA };

static const char *const actions[] = {"deploy a service", "create previews", "deploy the infra repository", NULL};
static const char *const secret_sources[] = {"keep current", "generate new", "enter manually", NULL};
enum { SECRET_KEPT, SECRET_MADE, SECRET_TYPED };

/* A new webhook's choices begin after the first. */
static size_t secret_source(const struct form *form) {
  return (size_t)(form->fields[SECRET_FROM].choices - secret_sources) + form->fields[SECRET_FROM].choice;
}

static void follow_choices(struct form *form) {
  size_t action = form->fields[ACTION].choice;
  form->fields[TARGET].hidden = action == DEPLOYS_INFRA;
  form->fields[TARGET].label = action == MAKES_PREVIEWS ? "Project" : "Service";
  form->fields[TARGET].hint = action == MAKES_PREVIEWS ? "the project to copy for each pull request" : "NAME or PROJECT/NAME";
  form->fields[REPO].hint = action == DEPLOYS_INFRA ? "default: from cluster.toml" : "acme/shop, or its URL";
  form->fields[SECRET].hidden = secret_source(form) != SECRET_TYPED;
}

void webhook_form_open(struct form *form, const json_t *hook) {
  const char *previews = json_text(hook, "previews");
  bool infra = json_flag(hook, "infra");
  *form = (struct form){.count = FIELD_COUNT, .focus = infra ? REPO : TARGET};
  snprintf(form->title, sizeof form->title, "%s%.300s", hook ? "Edit webhook " : "Add a webhook", json_text(hook, "id"));
  form->fields[ACTION] = (struct form_field){"Deliveries", .choices = actions, .choice = infra ? DEPLOYS_INFRA : *previews ? MAKES_PREVIEWS : 0};
  form->fields[REPO].label = "Repository";
  form->fields[BRANCH] = (struct form_field){.label = "Branch", .hint = "default: all"};
  form->fields[SECRET_FROM] = (struct form_field){"Secret", .choices = hook ? secret_sources : secret_sources + SECRET_MADE};
  form->fields[SECRET] = (struct form_field){"Value", "16 to 256 characters", .masked = true};
  snprintf(form->fields[TARGET].text, FORM_TEXT_MAX, "%s", infra ? "" : *previews ? previews : json_text(hook, "service"));
  snprintf(form->fields[REPO].text, FORM_TEXT_MAX, "%s", json_text(hook, "repo"));
  snprintf(form->fields[BRANCH].text, FORM_TEXT_MAX, "%s", json_text(hook, "branch"));
  follow_choices(form);
}

void webhook_form_key(struct form *form, int key) {
  form_key(form, key);
  follow_choices(form);
}

json_t *webhook_form_body(struct form *form, struct err *err) {
  const struct form_field *f = form->fields;
  size_t action = f[ACTION].choice;
  for (size_t i = 0; i < FIELD_COUNT; i++)
    if (!f[i].hidden && !f[i].choices && !*f[i].text && i != BRANCH && !(i == REPO && action == DEPLOYS_INFRA)) {
      form->focus = i;
      err_set(err, ERR_INVALID, "%s is required: %s", f[i].label, f[i].hint);
      return NULL;
    }
  json_t *body = json_pack("{s:s, s:s*, s:s*, s:s*, s:s*}", "branch", f[BRANCH].text, "repo", *f[REPO].text ? f[REPO].text : NULL, "service_name",
                           action == DEPLOYS_SERVICE ? f[TARGET].text : NULL, "previews", action == MAKES_PREVIEWS ? f[TARGET].text : NULL, "secret",
                           f[SECRET].hidden ? NULL : f[SECRET].text);
  if (!body) {
    err_set(err, ERR_INVALID, "a field is not UTF-8 text");
    return NULL;
  }
  if (action == DEPLOYS_INFRA)
    json_object_set_new(body, "infra", json_true());
  if (secret_source(form) == SECRET_MADE)
    json_object_set_new(body, "new_secret", json_true());
  return body;
}

char *webhook_form_result(const json_t *reply) {
  const json_t *hook = json_object_get(reply, "webhook");
  const char *url = json_text(reply, "url"), *secret = json_text(reply, "secret");
  return xasprintf("Add this webhook to %s on your git host:\n\nURL:     %sgithub  (or gitlab, gitea, generic)\nContent type: application/json\n"
                   "Events:  %s\n%s%s%s%s",
                   json_text(hook, "repo"), url, *json_text(hook, "previews") ? "pull requests" : "push", *secret ? "Secret:  " : "", secret,
                   *secret ? "\n\nThe secret is shown only once.\n" : "\n",
                   *url == '/' ? "Prefix the URL with the cluster's public address, or set [cluster] domain.\n" : "");
}
