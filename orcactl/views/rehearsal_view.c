#include "orcactl/views/rehearsal_view.h"

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "orcactl/terminal/text.h"
#include "orcactl/views/view.h"

static void print_log(const char *log) {
  AUTO_FREE char *copy = xstrdup(log);

  for (char *rest = copy, *line; (line = strsep(&rest, "\n"));)
    if (*line)
      view_say(stdout, "  | %s", line);
}

static void print_service(const json_t *service) {
  const char *name = json_text(service, "service");
  const json_t *migration = json_object_get(service, "migration"), *smoke_test = json_object_get(service, "smoke_test");

  if (migration) {
    view_say(stdout, "%s  the %s took %.1f s", name, json_flag(service, "job") ? "job" : "release command",
             (double)json_int(migration, "duration_ms") / 1000);
    print_log(json_text(migration, "log"));
  }
  if (*json_text(service, "log")) {
    view_say(stdout, "%s  log", name);
    print_log(json_text(service, "log"));
  }
  if (smoke_test) {
    view_say(stdout, "%s  the smoke test %s", name, json_flag(smoke_test, "passed") ? "passed" : "did not pass");
    print_log(json_text(smoke_test, "log"));
  }
}

void rehearsal_print(const json_t *operation) {
  const json_t *report = json_object_get(operation, "rehearsal");
  json_each(service, json_object_get(report, "services")) {
    print_service(service);
  }
  json_each(note, json_object_get(report, "notes")) {
    view_say(stdout, "note: %s", json_as_text(note));
  }

  bool has_data = *json_text(report, "data_time");
  char age[16];
  text_age(json_int(report, "data_age_ms") / 1000, age);
  if (has_data)
    view_say(stdout, "The data was a snapshot from %s (%s old).", json_text(report, "data_time"), age);
  if (strcmp(json_text(report, "result"), "passed") == 0)
    view_say(stdout, "The rehearsal passed%s.", has_data ? "" : " without data: these services have no volumes in production");
  fflush(stdout);
}
