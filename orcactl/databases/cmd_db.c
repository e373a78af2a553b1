/* orcactl db status | switchover. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/json.h"
#include "orcactl/databases/database.h"
#include "orcactl/terminal/text.h"
#include "orcactl/views/view.h"

#define ANSWER_MAX ((size_t)4 << 20)
#define POLL_US 100000
#define SWITCH_POLLS 300

static const char *or_dash(const char *text) {
  return *text ? text : "-";
}

static void member_row(struct table *t, const json_t *member) {
  char size[16];
  const json_t *lag = json_object_get(member, "lag_bytes");
  const json_t *free_bytes = json_object_get(member, "free_bytes");
  table_cell(t, TABLE_PLAIN, json_text(member, "name"));
  table_cell(t, TABLE_PLAIN, or_dash(json_text(member, "node")));
  table_cell(t, TABLE_PLAIN, or_dash(json_text(member, "role")));
  table_cell(t, TABLE_PLAIN, json_is_integer(lag) ? text_bytes((uint64_t)json_integer_value(lag), size) : "-");
  table_cell(t, *json_text(member, "disk_problem") ? TABLE_RED : TABLE_PLAIN,
             json_is_integer(free_bytes) ? BYTES(json_integer_value(free_bytes)) : "-");
  table_cell(t, json_flag(member, "ready") ? TABLE_GREEN : TABLE_RED, json_flag(member, "ready") ? "ready" : json_text(member, "problem"));
}

static void print_disk_problems(const json_t *members) {
  json_each(member, members) {
    if (*json_text(member, "disk_problem"))
      view_say(stdout, "%s: %s", json_text(member, "name"), json_text(member, "disk_problem"));
  }
  if (!json_object_get(json_array_get(members, 0), "free_bytes"))
    puts("This database's image does not monitor free space: see \"Update the member image\" in docs/reference/postgresql.md.");
}

static void print_archive(const json_t *archive) {
  const json_t *backups = json_object_get(archive, "backups");
  size_t count = json_array_size(backups);
  putchar('\n');
  if (!json_is_object(archive))
    puts("No WAL archive is configured, so point-in-time recovery is unavailable.");
  else if (count)
    view_say(stdout, "The archive has %zu backup%s (latest: %s). Earliest recovery point: %s.", count, count == 1 ? "" : "s",
             json_text(json_array_get(backups, count - 1), "ended"), json_text(json_array_get(backups, 0), "ended"));
  else if (!*json_text(archive, "problem"))
    puts("The archive has no backup yet.");
  if (*json_text(archive, "problem"))
    view_say(stdout, "Archiving is failing: %s", json_text(archive, "problem"));
}

/* Adds the nodes. Returns whether all is well. */
static bool complete(const struct database *db, json_t *status) {
  bool all_ready = true, has_primary = false;
  json_each(member, json_object_get(status, "members")) {
    all_ready = all_ready && json_flag(member, "ready") && !*json_text(member, "disk_problem");
    has_primary = has_primary || strcmp(json_text(member, "role"), "primary") == 0;
    json_each(instance, json_object_get(db->service, "instances")) {
      if (json_int(instance, "member") == (json_int_t)member_at + 1)
        json_object_set(member, "node", json_object_get(instance, "node"));
    }
  }
  return all_ready && has_primary && !*json_text(json_object_get(status, "archive"), "problem");
}

int cmd_db_status(struct ctl *ctl) {
  struct database db;
  struct err err;
  struct buf text = BUF_INIT(ANSWER_MAX);
  json_t *status = NULL;
  json_int_t instance =
      database_open(&db, ctl, ctl->argv[0], &err) < 0 || database_need_members(&db, &err) < 0 ? 0 : database_primary(&db, true, &err);
  if (instance && database_run(&db, instance, COMMAND_LINE("orca-postgres", "status"), "the member status query", &text, &err) == 0 &&
      !(status = json_loads(buf_str(&text), 0, NULL)))
    err_set(&err, ERR_UNPROCESSABLE, "%s returned invalid JSON", db.id);
  int code = !status ? ctl_fail(ctl, &err) : complete(&db, status) ? CTL_OK : CTL_FAILED;
  if (status && ctl->output == CTL_JSON) {
    ctl_print_json(ctl, status);
  } else if (status) {
    view_table(ctl, &(struct table_form){member_row, .heads = {"MEMBER", "NODE", "ROLE", ">LAG", ">FREE", "STATE"}},
               json_object_get(status, "members"), "");
    print_disk_problems(json_object_get(status, "members"));
    print_archive(json_object_get(status, "archive"));
  }
  json_decref(status);
  buf_free(&text);
  database_close(&db);
  return code;
}

/* The member that has the primary's name after `former`; 0: err. */
static json_int_t await_successor(struct database *db, json_int_t former, struct err *err) {
  for (int polls = 0; polls < SWITCH_POLLS; polls++, usleep(POLL_US)) {
    struct ctl *ctl = db->ctl;
    database_close(db);
    if (database_open(db, ctl, ctl->argv[0], err) < 0)
      return 0;
    json_int_t primary = database_primary(db, false, err);
    json_each(one, json_object_get(db->service, "instances")) {
      if (primary != former && database_instance_number(one) == primary)
        return json_int(one, "member");
    }
  }
  err_set(err, ERR_TIMEOUT, "Patroni switched over, but hostname %s does not resolve to the new primary: see `orcactl db status %s`", db->name,
          db->id);
  return 0;
}

int cmd_db_switchover(struct ctl *ctl) {
  struct database db;
  struct err err;
  const char *to = ctl_value(ctl, "to");
  json_int_t member = 0;
  json_int_t primary =
      database_open(&db, ctl, ctl->argv[0], &err) < 0 || database_need_members(&db, &err) < 0 ? 0 : database_primary(&db, false, &err);
  char *candidate = !to ? NULL : strchr(to, '-') ? xstrdup(to) : xasprintf("%s-%s", db.name, to);
  if (primary && database_run(&db, primary, COMMAND_LINE("orca-postgres", "switchover", candidate), "the switchover", NULL, &err) == 0)
    member = await_successor(&db, primary, &err);
  if (member) {
    ctl_say(ctl, "%s-%" JSON_INTEGER_FORMAT " is the primary\n", db.name, member);
    ctl_print_done(ctl, "primary", json_sprintf("%s-%" JSON_INTEGER_FORMAT, db.name, member));
  }
  free(candidate);
  database_close(&db);
  return member ? CTL_OK : ctl_fail(ctl, &err);
}
