/* template list, show, add; db create: services that begin as templates. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/json.h"
#include "common/spec/spec.h"
#include "orcactl/core/ctl.h"
#include "orcactl/import/template.h"
#include "orcactl/import/write_project.h"
#include "orcactl/terminal/table.h"
#include "orcactl/views/view.h"

#define TEXT_MAX ((size_t)1 << 20)

static void row(struct table *t, const json_t *one) {
  table_cell(t, TABLE_PLAIN, json_text(one, "name"));
  table_cell(t, TABLE_PLAIN, json_text(one, "summary"));
}

int cmd_template_list(struct ctl *ctl) {
  struct err err;
  json_t *list = template_list("", &err);
  if (!list)
    return ctl_fail(ctl, &err);
  if (ctl->output != CTL_JSON)
    view_table(ctl, &(struct table_form){row, .heads = {"TEMPLATE", "WHAT IT IS"}}, list, NULL);
  ctl_print_done(ctl, "templates", list);
  return CTL_OK;
}

int cmd_template_show(struct ctl *ctl) {
  struct err err;
  struct buf text = BUF_INIT(TEXT_MAX);
  int rc = template_read("", ctl->argv[0], &text, &err);
  if (rc == 0)
    fputs(buf_str(&text), stdout);
  buf_free(&text);
  return rc < 0 ? ctl_fail(ctl, &err) : CTL_OK;
}

/* Writes the services and says what to do next. Frees text. */
static int add(struct ctl *ctl, const char *project, struct buf *text) {
  struct err err;
  json_t *written = NULL;
  char *dir = import_target_dir(ctl->dir);
  int rc = template_add(dir, project, text, &written, &err);
  if (rc == 0 && ctl->output == CTL_JSON) {
    ctl_print_done(ctl, "written", json_incref(written));
  } else if (rc == 0) {
    json_each(one, written) printf("%s/%s\n", dir, json_string_value(one));
    printf("\nNext:\n  orcactl secrets import -f %s/services/%s/.env -p %s\n  orcactl -C %s deploy -p %s\n", dir, project, project, dir, project);
  }
  json_decref(written);
  free(dir);
  buf_free(text);
  return rc < 0 ? ctl_fail(ctl, &err) : CTL_OK;
}

int cmd_template_add(struct ctl *ctl) {
  struct err err;
  struct buf text = BUF_INIT(TEXT_MAX);
  const char *domain = ctl_value(ctl, "domain"), *project = ctl_value(ctl, "project");
  if (domain && (!*domain || strpbrk(domain, "\"\\\n\r/ ")))
    return ctl_usage(ctl, "--domain %s: want a domain, like blog.example.com", domain);
  if (template_read("", ctl->argv[0], &text, &err) < 0) {
    buf_free(&text);
    return ctl_fail(ctl, &err);
  }
  if (domain)
    template_replace(&text, "app.example.com", domain);
  else if (ctl->output != CTL_JSON)
    fprintf(stderr, "Without --domain, the service has the domain app.example.com: change it in service.toml.\n");
  return add(ctl, project ? project : ctl->argv[0], &text);
}

int cmd_db_create(struct ctl *ctl) {
  struct err err;
  struct buf text = BUF_INIT(TEXT_MAX);
  const char *name = ctl->argv[1], *project = ctl_value(ctl, "project");
  char secret[64];
  if (!spec_name_valid(name) || strlen(name) > 50)
    return ctl_usage(ctl, "%s: want a name of at most 50 small letters, digits and -", name);
  if (template_read("db", ctl->argv[0], &text, &err) < 0) {
    buf_free(&text);
    return ctl_usage(ctl, "%s: want postgres, mysql, mariadb, redis or mongodb", ctl->argv[0]);
  }
  snprintf(secret, sizeof secret, "%s%s", *name >= '0' && *name <= '9' ? "_" : "", name);
  for (char *c = secret; *c; c++)
    *c = *c == '-' ? '_' : *c >= 'a' && *c <= 'z' ? (char)(*c - 'a' + 'A') : *c;
  template_replace(&text, "db-name", name);
  template_replace(&text, "DB_NAME", secret);
  return add(ctl, project ? project : name, &text);
}
