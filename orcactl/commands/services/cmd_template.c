/* template list, search, show, add, source: services that begin as templates. */
#include "orcactl/commands/services/cmd_template.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/json.h"
#include "common/spec/templates/catalogues/template_project.h"
#include "orcactl/catalogues/catalogue.h"
#include "orcactl/import/finish.h"
#include "orcactl/import/write_project.h"
#include "orcactl/terminal/table.h"
#include "orcactl/terminal/text.h"
#include "orcactl/views/view.h"

#define TEXT_MAX ((size_t)1 << 20)
#define WITHOUT_DOMAIN "No --domain was specified, so the service uses " TEMPLATE_DOMAIN ": change it in service.toml.\n"

static void row(struct table *t, const json_t *one) {
  table_cell(t, TABLE_PLAIN, json_text(one, "name"));
  table_cell(t, TABLE_PLAIN, json_text(one, "summary"));
}

static bool matches(const struct ctl *ctl, const json_t *template) {
  for (int i = 0; i < ctl->argc; i++)
    if (!strcasestr(json_text(template, "name"), ctl->argv[i]) && !strcasestr(json_text(template, "summary"), ctl->argv[i]) &&
        !strcasestr(json_text(template, "tags"), ctl->argv[i]))
      return false;
  return true;
}

/* Also `template search`: with words, only the templates that have them all. */
int cmd_template_list(struct ctl *ctl) {
  struct err err;
  json_t *own = template_list("", &err), *others = own ? catalogue_templates(&err) : NULL, *list = json_array();
  bool failed = !others;
  json_array_extend(own, others);
  json_each(one, own) if (matches(ctl, one)) json_array_append(list, one);
  if (!failed && ctl->output != CTL_JSON)
    view_table(ctl, &(struct table_form){row, .heads = {"TEMPLATE", "DESCRIPTION"}}, list,
               json_array_size(others) ? "No matching templates." : "No matching templates. Add more with `orcactl template source add`.");
  if (!failed)
    ctl_print_done(ctl, "templates", json_incref(list));
  json_decref(list);
  json_decref(others);
  json_decref(own);
  return failed ? ctl_fail(ctl, &err) : CTL_OK;
}

/* SOURCE/NAME of a template that is not built in; the caller frees. NULL: err, which stays as it is if there is none. */
static char *find_in_catalogues(const char *name, struct err *err) {
  json_t *all = catalogue_templates(err);
  char *found = NULL;
  json_each(one, all) {
    const char *full = json_text(one, "name");
    if (strcmp(full, name) != 0 && strcmp(strchr(full, '/') + 1, name) != 0)
      continue;
    if (found) {
      err_set(err, ERR_CONFLICT, "template %.64s exists in several sources: specify %s or %s", name, found, full);
      free(found);
      json_decref(all);
      return NULL;
    }
    found = xstrdup(full);
  }
  json_decref(all);
  return found;
}

int cmd_template_show(struct ctl *ctl) {
  struct err err;
  struct buf text = BUF_INIT(TEXT_MAX);
  struct template_use use = {.domain = TEMPLATE_DOMAIN};
  int rc = template_read("", ctl->argv[0], &text, &err);
  char *name = rc < 0 ? find_in_catalogues(ctl->argv[0], &err) : NULL;
  if (rc == 0)
    fputs(buf_str(&text), stdout);
  else if (name && (rc = catalogue_read(name, &use, &err)) == 0)
    text_print_lines(buf_str(&use.compose));
  template_use_free(&use);
  free(name);
  buf_free(&text);
  return rc < 0 ? ctl_fail(ctl, &err) : CTL_OK;
}

/* `err` says that there is no such template among those that are built in. */
static int add_from_catalogue(struct ctl *ctl, const char *domain, struct err *err) {
  struct template_use use = {.domain = domain ? domain : TEMPLATE_DOMAIN};
  struct template_project made = {.folder.fd = -1};
  char *name = find_in_catalogues(ctl->argv[0], err);
  const char *project = ctl_value(ctl, "project");
  int rc = name ? catalogue_read(name, &use, err) : -1;
  if (rc == 0)
    rc = template_project_make(&made, &use, name, project ? project : strchr(name, '/') + 1, err);
  if (rc == 0 && !domain && ctl->output != CTL_JSON)
    fputs(WITHOUT_DOMAIN, stderr);
  int code = rc < 0 ? ctl_fail(ctl, err) : import_finish(ctl, &(struct compose_input){.source = &made.folder.source, .shown = "."}, &made.project);
  template_project_free(&made);
  template_use_free(&use);
  free(name);
  return code;
}

static void source_row(struct table *t, const json_t *one) {
  char count[24];
  snprintf(count, sizeof count, "%lld", (long long)json_int(one, "templates"));
  table_cell(t, TABLE_PLAIN, json_text(one, "name"));
  table_cell(t, TABLE_PLAIN, count);
  table_cell(t, TABLE_PLAIN, json_text(one, "url"));
}

/* Takes `sources`. */
static json_t *update_all(json_t *sources, struct err *err) {
  for (size_t i = 0; i < json_array_size(sources); i++)
    if (json_array_set_new(sources, i, catalogue_update(json_text(json_array_get(sources, i), "name"), err)) < 0) {
      json_decref(sources);
      return NULL;
    }
  return sources;
}

int cmd_template_source(struct ctl *ctl) {
  const char *verb = ctl->argv[0], *what = ctl->argc > 1 ? ctl->argv[1] : NULL;
  struct err err;
  json_t *sources;
  if (what && strcmp(verb, "add") == 0)
    sources = json_pack("[o]", catalogue_add(what, ctl_value(ctl, "name"), &err));
  else if (strcmp(verb, "update") == 0)
    sources = what ? json_pack("[o]", catalogue_update(what, &err)) : update_all(catalogue_sources(&err), &err);
  else if (what ? strcmp(verb, "rm") == 0 : strcmp(verb, "list") == 0)
    sources = what && catalogue_remove(what, &err) < 0 ? NULL : catalogue_sources(&err);
  else
    return ctl_usage(ctl, "expected add URL, list, update [NAME] or rm NAME");
  if (!sources)
    return ctl_fail(ctl, &err);
  if (ctl->output != CTL_JSON)
    view_table(ctl, &(struct table_form){source_row, .heads = {"SOURCE", "TEMPLATES", "REPOSITORY"}}, sources, "No template sources.");
  ctl_print_done(ctl, "sources", sources);
  return CTL_OK;
}

int template_write(struct ctl *ctl, const struct template_addition *addition) {
  struct err err;
  json_t *written = NULL;
  const char *project = addition->project;
  char *dir = import_target_dir(ctl->dir);
  int rc = template_add(dir, addition, &written, &err);
  if (rc == 0 && ctl->output == CTL_JSON) {
    ctl_print_done(ctl, "written", json_incref(written));
  } else if (rc == 0) {
    json_each(one, written) printf("Wrote %s/%s\n", dir, json_string_value(one));
    printf("\nNext:\n  orcactl secrets import -f %s/services/%s/.env -p %s\n", dir, project, project);
    for (void *at = json_object_iter(addition->given); at; at = json_object_iter_next(addition->given, at))
      printf("  orcactl secrets set %s -p %s\n", json_object_iter_key(at), project);
    printf("  orcactl -C %s deploy -p %s\n", dir, project);
    puts("\nAfter the import, save any passwords you need from the .env file, then delete it.");
  }
  json_decref(written);
  free(dir);
  return rc < 0 ? ctl_fail(ctl, &err) : CTL_OK;
}

/* The comment at the top of a template explains the first login, and warns if the setup is open to any visitor. */
static void print_introduction(const char *text) {
  fputc('\n', stderr);
  while (*text == '#') {
    text += strspn(text, "# ");
    size_t len = strcspn(text, "\n");
    fprintf(stderr, "%.*s\n", (int)len, text);
    text += len + (text[len] == '\n');
  }
}

int cmd_template_add(struct ctl *ctl) {
  struct err err;
  struct buf text = BUF_INIT(TEXT_MAX);
  const char *domain = ctl_value(ctl, "domain"), *project = ctl_value(ctl, "project");
  if (domain && !template_takes_domain(domain))
    return ctl_usage(ctl, "--domain %s: expected a domain such as blog.example.com", domain);
  if (template_read("", ctl->argv[0], &text, &err) < 0) {
    buf_free(&text);
    return add_from_catalogue(ctl, domain, &err);
  }
  if (domain)
    template_replace(&text, TEMPLATE_DOMAIN, domain);
  else if (ctl->output != CTL_JSON)
    fputs(WITHOUT_DOMAIN, stderr);
  int code = template_write(ctl, &(struct template_addition){.project = project ? project : ctl->argv[0], .text = &text});
  if (code == CTL_OK && ctl->output != CTL_JSON)
    print_introduction(buf_str(&text));
  buf_free(&text);
  return code;
}
