#include "orcactl/infra/seed_report.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/file_source.h"
#include "common/json.h"
#include "orcactl/terminal/text.h"

#define UPDATES_SHOWN 10

char *seed_local_path(const char *directory, const char *file) {
  AUTO_FREE char *path = path_join(directory, *file ? file : ".");
  AUTO_FREE char *cwd = realpath(".", NULL);

  const char *relative = cwd ? path_below(cwd, path) : NULL;
  if (!relative)
    return TAKE(path);
  return xstrdup(*relative ? relative : ".");
}

static const char *explain(const char *reason) {
  static const char *const texts[][2] = {
      {"changed", "changed both locally and by a container"},
      {"created", "created both locally and by a container"},
      {"deleted", "changed locally, and deleted by a container"},
      {"removed", "deleted locally, and changed by a container"},
      {"missing", "not in the volume, which has no record of whether it is new or a container deleted it"},
      {"unknown", "differs from the volume's file, and the volume has no record of which side changed"},
      {"directory", "would replace a directory that has files in the volume"},
      {"database", "a database that differs from the volume's; their files cannot be merged"},
  };

  for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
    if (strcmp(texts[i][0], reason) == 0)
      return texts[i][1];
  return reason;
}

static void print_list(FILE *to, const json_t *report, const char *key, const char *prefix, const char *suffix, json_int_t limit) {
  const json_t *list = json_object_get(report, key);
  json_int_t shown = 0;

  json_each(file, json_object_get(list, "files")) {
    AUTO_FREE char *path = seed_local_path(json_text(report, "directory"), json_text(file, "path"));
    fprintf(to, "%s %s%s%s\n", prefix, CLEAN(path), suffix, CLEAN(explain(json_text(file, "reason"))));
    if (++shown == limit)
      break;
  }

  if (shown < json_int(list, "count"))
    fprintf(to, "%s %lld more\n", prefix, json_int(list, "count") - shown);
}

void seed_report_changes(const struct ctl *ctl, const json_t *report) {
  AUTO_FREE char *volume = text_cleaned(json_text(report, "volume"));

  if (ctl->output != CTL_JSON) {
    AUTO_FREE char *update = xasprintf("volume %s  update", volume);
    AUTO_FREE char *delete = xasprintf("volume %s  delete", volume);
    print_list(stdout, report, "updated", update, "", UPDATES_SHOWN);
    print_list(stdout, report, "deleted", delete, "", INT_MAX);
    fflush(stdout);
  }

  print_list(stderr, report, "reverted", "warning: this deploy reverts", " to previously deployed content", UPDATES_SHOWN);
  print_list(stderr, report, "keeps_access", "note:", ": a different owner or stricter mode is applied only with --use-local PATH", 1);
  print_list(stderr, report, "undeletable", "kept:", ": part of a database", UPDATES_SHOWN);
  print_list(stderr, report, "kept", "kept:", ": no longer in the local directory", INT_MAX);
  if (json_object_get(report, "kept"))
    fprintf(stderr, "note: to delete the kept files from volume %s, deploy with --delete-files\n", volume);
  if (json_flag(report, "inferred"))
    fprintf(stderr,
            "note: volume %s has no record of its first upload, so local files that are older than the volume count as deployed; --use-local PATH "
            "sends them again\n",
            volume);
}

static void add_shell_word(struct buf *to, const char *word) {
  const char *quote = strpbrk(word, " !\"#$&'()*;<>?[\\]`{|}~") ? "'" : "";

  buf_add_str(to, quote);
  for (; *word; word++) {
    if (*word == '\'')
      buf_add_str(to, "'\\'");
    buf_add(to, word, 1);
  }
  buf_add_str(to, quote);
}

static void print_choices(const json_t *report, const json_t *conflict) {
  AUTO_FREE char *path = seed_local_path(json_text(report, "directory"), json_text(conflict, "path"));
  AUTO_BUF struct buf word = BUF_INIT((size_t)8 * PATH_MAX);
  add_shell_word(&word, CLEAN(path));

  fprintf(stderr, "  To keep the volume's version, deploy with --use-volume %s\n", buf_str(&word));
  if (strcmp(json_text(conflict, "reason"), "database") == 0)
    fprintf(stderr, "  To replace the whole volume with your directory, stop its services, run `orcactl volume reset %s`, and deploy\n",
            CLEAN(json_text(report, "volume")));
  else
    fprintf(stderr, "  To overwrite it with yours, deploy with --use-local %s\n", buf_str(&word));
}

void seed_report_conflicts(const json_t *report) {
  const json_t *conflicts = json_object_get(report, "conflicts");
  if (!conflicts)
    return;

  print_list(stderr, report, "conflicts", "conflict:", ": ", INT_MAX);
  print_choices(report, json_array_get(json_object_get(conflicts, "files"), 0));
  if (json_int(conflicts, "count") > 1)
    fputs("  Repeat the option for each path, or specify a directory.\n", stderr);
}

bool seed_report_confirm_deletion(const json_t *report) {
  print_list(stderr, report, "kept", "missing locally:", "", INT_MAX);
  fprintf(stderr, "Delete these files from volume %s? [y/N] ", CLEAN(json_text(report, "volume")));

  char answer[64];
  return fgets(answer, sizeof answer, stdin) && (*answer == 'y' || *answer == 'Y');
}
