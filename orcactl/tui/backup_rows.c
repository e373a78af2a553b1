#include "orcactl/tui/backup_rows.h"

#include <stdio.h>
#include <string.h>

#include "common/json.h"
#include "orcactl/views/view.h"

#define NAME_SIZE 200
#define LIST_MAX 65536

/* ---- rows ---- */

static void add_once(json_t *list, const char *text) {
  json_each(one, list) if (strcmp(json_as_text(one), text) == 0) return;
  json_array_append_new(list, json_string(text));
}

/* rows: by their names, in the order in which they were made. */
static json_t *row_named(json_t *rows, const char *name) {
  if (!json_object_get(rows, name))
    json_object_set_new(rows, name, json_pack("{s:s, s:[], s:[], s:[]}", "name", name, "subjects", "volumes", "without_backup"));
  return json_object_get(rows, name);
}

static void add_volume(json_t *row, const json_t *volume, const char *subject) {
  char id[NAME_SIZE];
  const char *slot = json_text(volume, "slot"), *time = json_text(json_object_get(volume, "last_backup"), "time");
  snprintf(id, sizeof id, "%.63s/%.64s%s%.63s", json_text(volume, "project"), json_text(volume, "name"), *slot ? "@" : "", slot);
  add_once(json_object_get(row, "subjects"), subject);
  add_once(json_object_get(row, "volumes"), id);
  if (!*time)
    add_once(json_object_get(row, "without_backup"), id);
  else if (!*json_text(row, "oldest_backup") || strcmp(time, json_text(row, "oldest_backup")) < 0)
    json_object_set_new(row, "oldest_backup", json_string(time));
}

/* node NULL: a row for each node; else one for each user of that node's volumes. A job's backups have only the volumes that no service names. */
static json_t *group_volumes(const json_t *reply, const char *node) {
  json_t *rows = json_object(), *list = json_array(), *row;
  const char *name;
  json_each(volume, json_object_get(reply, "volumes")) {
    const char *home = json_text(volume, "node");
    const json_t *services = json_object_get(volume, "services");
    if (json_flag(volume, "old") || !*home || (node && strcmp(home, node) != 0))
      continue;
    json_each(user, json_array_size(services) ? services : json_object_get(volume, "jobs")) {
      char subject[NAME_SIZE];
      snprintf(subject, sizeof subject, "%.63s/%.63s", json_text(volume, "project"), json_as_text(user));
      add_volume(row_named(rows, node ? subject : home), volume, subject);
    }
  }
  json_object_foreach(rows, name, row) json_array_append(list, row);
  json_decref(rows);
  return list;
}

json_t *backup_rows_of_nodes(const json_t *volumes, const char *unused) {
  (void)unused;
  return group_volumes(volumes, NULL);
}

json_t *backup_rows_of_users(const json_t *volumes, const char *node) {
  return group_volumes(volumes, node);
}

json_t *backup_rows_made(const json_t *backups, const char *subject) {
  json_t *list = json_array();
  json_each(b, json_object_get(backups, "backups")) {
    char of[NAME_SIZE];
    size_t at = 0;
    snprintf(of, sizeof of, "%.63s/%.63s", json_text(b, "project"), json_text(b, "service"));
    if (strcmp(strchr(subject, '/') ? of : json_text(b, "node"), subject) != 0)
      continue;
    while (at < json_array_size(list) && strcmp(json_text(json_array_get(list, at), "requested"), json_text(b, "requested")) > 0)
      at++;
    json_array_insert(list, at, b);
  }
  return list;
}

bool backup_row_lacks_backup(const json_t *row) {
  return json_array_size(json_object_get(row, "without_backup")) > 0;
}

/* ---- columns ---- */

static void list_cell(struct table *t, const json_t *names) {
  struct buf text = BUF_INIT(LIST_MAX);
  view_join(names, &text);
  table_cell(t, TABLE_PLAIN, buf_str(&text));
  buf_free(&text);
}

static void node_row(struct table *t, const json_t *row) {
  table_cell(t, TABLE_PLAIN, json_text(row, "name"));
  table_cellf(t, TABLE_PLAIN, "%zu", json_array_size(json_object_get(row, "volumes")));
  table_cellf(t, backup_row_lacks_backup(row) ? TABLE_RED : TABLE_PLAIN, "%zu", json_array_size(json_object_get(row, "without_backup")));
  table_cell(t, TABLE_PLAIN, WHEN(json_text(row, "oldest_backup")));
  list_cell(t, json_object_get(row, "subjects"));
}

const struct table_form backup_nodes_table = {node_row, .heads = {"NODE", ">VOLUMES", ">WITHOUT BACKUP", "OLDEST BACKUP", "SERVICES"}};

static void user_row(struct table *t, const json_t *row) {
  table_cell(t, TABLE_PLAIN, json_text(row, "name"));
  if (backup_row_lacks_backup(row))
    table_cell(t, TABLE_RED, *json_text(row, "oldest_backup") ? "some volumes have none" : "none");
  else
    table_cell(t, TABLE_PLAIN, WHEN(json_text(row, "oldest_backup")));
  list_cell(t, json_object_get(row, "volumes"));
}

const struct table_form backup_users_table = {user_row, .heads = {"SERVICE", "LAST BACKUP", "VOLUMES"}};

/* ---- restores ---- */

int backup_restore_question(const json_t *b, char *out, size_t size, struct err *err) {
  const char *project = json_text(b, "project"), *service = json_text(b, "service"), *slot = json_text(b, "slot"), *gap = json_text(b, "incomplete");
  if (json_flag(b, "by_command"))
    return err_set(err, ERR_UNPROCESSABLE, "%.63s/%.63s manages its own backups: for PostgreSQL, use `orcactl db restore`", project, service);
  if (strcmp(project, "_") == 0)
    return err_set(err, ERR_UNPROCESSABLE, "to restore a cluster backup, run `orcactl restore-cluster` on a new server");
  if (!*json_text(b, "ended"))
    return err_set(err, ERR_CONFLICT, "backup %.160s is still in progress", json_text(b, "id"));
  struct buf volumes = BUF_INIT(LIST_MAX);
  json_each(name, json_object_get(b, "volumes"))
      buf_printf(&volumes, "%s%s/%s%s%s", name_at ? ", " : "", project, json_as_text(name), *slot ? "@" : "", slot);
  snprintf(out, size, "Replace the data of %.63s/%.63s (%.300s) with backup %.160s from %s%s%.100s? The service stops briefly.", project, service,
           buf_str(&volumes), json_text(b, "id"), WHEN(json_text(b, "ended")), *gap ? ", though " : "", gap);
  buf_free(&volumes);
  return 0;
}
