#include "orcactl/import/finish.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/json.h"
#include "orcactl/import/write_project.h"
#include "orcactl/terminal/text.h"

static void print_notes(const json_t *notes) {
  if (json_array_size(notes))
    printf("\nDifferences from the original (%zu):\n", json_array_size(notes));
  json_each(one, notes) {
    struct buf line = BUF_INIT((size_t)1 << 20);
    const char *file = json_text(one, "file"), *service = json_text(one, "service");
    long long number = json_int(one, "line");
    buf_printf(&line, "  %s", file);
    if (number)
      buf_printf(&line, ":%lld", number);
    buf_printf(&line, "%s%s%s%s: %s\n      %s\n", *file ? ": " : "", service, *service ? "." : "", json_text(one, "key"), json_text(one, "meaning"),
               json_text(one, "advice"));
    text_print_lines(buf_str(&line));
    buf_free(&line);
  }
}

static void print_data(const struct import_project *project) {
  if (json_array_size(project->volumes))
    printf("\nTo migrate this data, set copy_from = \"VOLUME\" in [[service.volumes]] (see docs/start/compose.md):\n");
  json_each(one, project->volumes) {
    struct buf line = BUF_INIT((size_t)1 << 16);
    buf_printf(&line, "  %s  ->  volume %s in project %s\n", json_text(one, "from"), json_text(one, "volume"), project->name);
    text_print_lines(buf_str(&line));
    buf_free(&line);
  }
}

static void print_next(const struct import_project *project, const struct compose_input *input, const char *dir) {
  const char *name;
  json_t *value;
  bool known = false;
  printf("\nNext:\n");
  json_object_foreach(project->secrets, name, value) {
    known |= json_is_string(value);
    if (!json_is_string(value))
      printf("  orcactl secrets set %s -p %s\n", name, project->name);
  }
  if (known)
    printf("  orcactl secrets import -f %s/services/%s/.env -p %s\n", dir, project->name, project->name);
  printf("  orcactl -C %s plan\n", dir);
  json_object_foreach(project->builds, name, value) {
    char *folder = path_join(input->shown, json_as_text(value));
    printf("  orcactl -C %s deploy %s/%s --build %s\n", dir, project->name, name, CLEAN(folder));
    free(folder);
  }
}

/* Values of secrets stay out of all output. */
static json_t *as_json(const struct import_project *project, json_t *written) {
  json_t *secrets = json_array(), *value;
  const char *name;
  json_object_foreach(project->secrets, name, value) json_array_append_new(secrets, json_string(name));
  return json_pack("{s:s, s:O, s:O, s:O, s:O, s:o, s:O}", "project", project->name, "services", project->services, "jobs", project->jobs, "notes",
                   project->notes, "volumes", project->volumes, "secrets", secrets, "written", written);
}

static int print_dry(const struct ctl *ctl, const struct import_project *project, struct err *err) {
  struct buf text = BUF_INIT((size_t)16 << 20);
  int rc = import_to_toml(project, &text, err);
  if (rc == 0 && ctl->output != CTL_JSON)
    text_print_lines(buf_str(&text));
  buf_free(&text);
  return rc;
}

static void print_faults(const struct import_project *project, const char *dir, const struct buf *faults) {
  struct buf clean = BUF_INIT((size_t)2 << 20), policy = BUF_INIT((size_t)1 << 20);
  json_t *root = json_object_size(project->cluster) ? json_incref(project->cluster) : NULL;
  text_clean_lines((const char *)faults->data, &clean);
  fprintf(stderr, "\nFix these errors before running `orcactl plan`:\n%s", buf_str(&clean));
  buf_reset(&clean);
  if (root && spec_json_to_toml(root, &policy) == 0) {
    text_clean_lines(buf_str(&policy), &clean);
    fprintf(stderr, "\nThe services require these settings in %s/cluster.toml:\n%s", dir, buf_str(&clean));
  }
  json_decref(root);
  buf_free(&clean);
  buf_free(&policy);
}

int import_finish(struct ctl *ctl, const struct compose_input *input, const struct import_project *project) {
  struct err err;
  bool dry = ctl_flag(ctl, "dry-run");
  char *dir = import_target_dir(ctl->dir);
  json_t *written = NULL;
  struct buf faults = BUF_INIT((size_t)1 << 20);
  int rc = dry ? print_dry(ctl, project, &err) : import_write(project, input->source, dir, ctl_flag(ctl, "force"), &written, &err);
  written = written ? written : json_array();
  if (rc == 0 && !dry)
    import_check(dir, &faults);
  if (rc == 0 && ctl->output == CTL_JSON) {
    json_t *all = as_json(project, written);
    ctl_print_json(ctl, all);
    json_decref(all);
  } else if (rc == 0) {
    json_each(one, written) printf("%s/%s\n", dir, CLEAN(json_as_text(one)));
    print_notes(project->notes);
    print_data(project);
    if (!dry)
      print_next(project, input, dir);
  }
  if (faults.len)
    print_faults(project, dir, &faults);
  int code = rc < 0 ? ctl_fail(ctl, &err) : CTL_OK;
  buf_free(&faults);
  json_decref(written);
  free(dir);
  return code;
}
