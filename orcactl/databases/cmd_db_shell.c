/* orcactl db shell: runs the database engine's client in the instance that accepts writes. */
#include <stdio.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/engines/engine.h"
#include "orcactl/databases/database.h"
#include "orcactl/streams/exec_client.h"
#include "orcactl/terminal/terminal.h"

#define PATH_SIZE_MAX ((size_t)30 << 10)

/* An image that was not recognized, such as that of members, gets psql. */
static const struct engine *engine_of(const struct database *db) {
  const struct engine *engine = engine_by_name(json_text(db->service, "engine"));
  return engine ? engine : engine_by_name("postgres");
}

int cmd_db_shell(struct ctl *ctl) {
  struct err err;
  AUTO(database_close) struct database db = {0};
  if (database_open(&db, ctl, ctl->argv[0], &err) < 0)
    return ctl_fail(ctl, &err);
  json_int_t primary = database_primary(&db, false, &err);
  if (!primary)
    return ctl_fail(ctl, &err);

  bool tty = isatty(STDIN_FILENO) && isatty(STDOUT_FILENO);
  char query[96] = "&stdin=true";
  if (tty) {
    uint32_t rows = 24, columns = 80;
    terminal_size(&rows, &columns);
    snprintf(query, sizeof query, "&stdin=true&tty=true&rows=%u&cols=%u", rows, columns);
  }

  const char *const *arguments = (const char *const *)ctl->argv + 1;
  AUTO(engine_command_fini) struct engine_command command = engine_command(engine_of(&db), ENGINE_SHELL, arguments, (size_t)ctl->argc - 1);
  AUTO_BUF struct buf path = BUF_INIT(PATH_SIZE_MAX);
  if (database_exec_path(&db, primary, (const char *const *)command.argv, query, &path, &err) < 0)
    return ctl_fail(ctl, &err);

  return exec_client_run(ctl, buf_str(&path), &(struct exec_options){.stdin_open = true, .tty = tty, .raw = tty});
}
