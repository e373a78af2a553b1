/* compose-specs FOLDER [FILE...]: prints, as JSON, the deploy that orca makes of a Compose project, with `notes` and `build_folders`; or `faults`.
 * The policy is the one that the project needs. */
#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/formats/mount_files.h"
#include "common/spec/import/import.h"

static void check_together(const struct spec_set *set, struct spec_faults *faults) {
  struct spec_set settings = {0};
  json_t *body = json_pack("{s:{s:o}}", "cluster", "policy", spec_policy_needed(set));
  if (spec_set_from_json(body, &settings, faults) == 0)
    spec_check_set(set, NULL, 0, settings.cluster, faults);
  spec_set_free(&settings);
  json_decref(body);
}

static json_t *deploy_json(const struct spec_set *set) {
  json_t *all = spec_set_to_json(set), *folders = json_object();
  for (size_t i = 0; i < set->place_count; i++)
    if (set->places[i].build_folder)
      json_object_set_new(folders, set->services[i]->name, json_string(set->places[i].build_folder));
  json_object_set(all, "notes", set->notes);
  json_object_set_new(all, "build_folders", folders);
  return all;
}

static json_t *faults_json(const struct spec_faults *faults) {
  json_t *list = json_array();
  for (size_t i = 0; i < faults->count; i++) {
    struct buf text = BUF_INIT(4096);
    spec_fault_print(&faults->list[i], &text);
    pb_make_utf8((char *)text.data);
    json_array_append_new(list, json_string(buf_str(&text)));
    buf_free(&text);
  }
  return json_pack("{s:o}", "faults", list);
}

int main(int argc, char **argv) {
  struct folder_source folder;
  struct spec_set set = {0};
  struct spec_faults faults = {0};
  struct err err = {.msg = "usage: compose-specs FOLDER [FILE...]"};
  if (argc < 2 || folder_source_open(&folder, argv[1], false, &err) < 0) {
    fprintf(stderr, "%s\n", err.msg);
    return 2;
  }
  json_t *variables = spec_own_variables();
  const struct compose_input input = {
      .source = &folder.source, .folder_name = strrchr(folder.path, '/') + 1, .environment = variables, .files = (const char *const *)argv + 2};
  if (import_compose_into_set(&input, true, &(struct mount_files){.set = &set}, NULL, &faults) == 0)
    check_together(&set, &faults);
  json_t *result = faults.count ? faults_json(&faults) : deploy_json(&set);
  int rc = json_dumpf(result, stdout, JSON_INDENT(1));
  json_decref(result);
  json_decref(variables);
  spec_faults_free(&faults);
  spec_set_free(&set);
  folder_source_close(&folder);
  return rc < 0;
}
