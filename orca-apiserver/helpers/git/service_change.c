#include "orca-apiserver/helpers/git/service_change.h"

#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/json.h"
#include "common/spec/formats/read_file.h"
#include "common/spec/spec.h"
#include "orca-apiserver/helpers/git/git.h"
#include "orca-apiserver/helpers/git/infra_commit.h"

#include <fcntl.h>

#define TEXT_MAX ((size_t)1 << 20)

/* ---- the text ---- */

static bool begins_table(const char *line) {
  return strncmp(line, "[[service]]", 11) == 0 || strncmp(line, "[[job]]", 7) == 0;
}

int service_change_text(const struct buf *file, unsigned line, const char *table, struct buf *to, struct err *err) {
  const char *text = (const char *)file->data, *end = text + file->len, *from = NULL, *until = end, *last = end;
  unsigned number = 1;
  for (const char *at = text, *next; at < end && until == end; at = next, number++) {
    const char *newline = memchr(at, '\n', (size_t)(end - at)), *word = at + strspn(at, " \t");
    next = newline ? newline + 1 : end;
    if (begins_table(word) && number <= line)
      from = at;
    else if (begins_table(word) && from)
      until = last == end ? at : last;
    if (number > line && (*word == '#' || *word == '\n'))
      last = last == end ? at : last; /* these lines are about what follows, if that is another table */
    else
      last = end;
  }
  if (!from)
    return err_set(err, ERR_UNPROCESSABLE, "the service does not begin with a line [[service]]: change it in the repository");
  size_t len = strlen(table);
  buf_add(to, text, (size_t)(from - text));
  buf_add(to, table, len);
  if (len && table[len - 1] != '\n')
    buf_add_byte(to, '\n');
  buf_add(to, until, (size_t)(end - until));
  return buf_failed(to) ? err_set(err, ERR_MEMORY, "no memory for a change") : 0;
}

/* ---- the repository ---- */

/* Where the service stands; path: its file, below "files". */
static int find_place(const json_t *change, char path[300], unsigned *line, struct err *err) {
  struct spec_set set = {0};
  struct spec_faults faults = {0};
  int rc = spec_read_environment("files", "", NULL, &set, &faults, err);
  size_t i = 0;
  while (rc == 0 && i < set.service_count &&
         (strcmp(PB_STR(set.services[i]->name), json_text(change, "name")) != 0 ||
          strcmp(PB_STR(set.services[i]->project), json_text(change, "project")) != 0))
    i++;
  if (rc == 0 && (i == set.service_count || i >= set.place_count))
    rc = err_set(err, ERR_NOT_FOUND, "the repository has no service %s/%s in a service.toml: one of a Compose file is changed in that file",
                 json_text(change, "project"), json_text(change, "name"));
  if (rc == 0) {
    snprintf(path, 300, "%s", set.places[i].file);
    *line = set.places[i].line;
  }
  spec_set_free(&set);
  spec_faults_free(&faults);
  return rc;
}

static int write_change(const json_t *change, const char *path, unsigned line, struct err *err) {
  char full[320];
  struct buf old = BUF_INIT(TEXT_MAX), new = BUF_INIT(2 * TEXT_MAX);
  snprintf(full, sizeof full, "files/%s", path);
  int rc = spec_read_file(AT_FDCWD, full, &old, err);
  if (rc == 0)
    rc = service_change_text(&old, line, json_text(change, "toml"), &new, err);
  if (rc == 0)
    rc = home_write(full, buf_str(&new), err);
  buf_free(&old);
  buf_free(&new);
  return rc;
}

static int edit(const json_t *change, json_t *paths, struct err *err) {
  char path[300];
  unsigned line = 0;
  if (find_place(change, path, &line, err) < 0 || write_change(change, path, line, err) < 0 || find_place(change, path, &line, err) < 0)
    return -1;
  return json_array_append_new(paths, json_string(path)) < 0 ? err_set(err, ERR_MEMORY, "no memory for a change") : 0;
}

json_t *service_change_push(const json_t *change) {
  return infra_commit_push(change, edit);
}
