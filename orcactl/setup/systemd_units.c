#include "orcactl/setup/systemd_units.h"

#include <unistd.h>

#include "common/embed.h"

#define FILE_TEXT(symbol, file) EMBED_TEXT(symbol, "deploy/systemd/" file)

FILE_TEXT(unit_store, "orca-store.service");
FILE_TEXT(unit_apiserver, "orca-apiserver.service");
FILE_TEXT(unit_scheduler, "orca-scheduler.service");
FILE_TEXT(unit_agent, "orca-agent.service");
FILE_TEXT(unit_keeper, "orca-keeper.service");
FILE_TEXT(unit_proxy, "orca-proxy.service");
FILE_TEXT(unit_firewalld, "orca-firewalld.service");
FILE_TEXT(unit_firewalld_wants, "firewalld.service.d/orca.conf");
FILE_TEXT(unit_master, "orca-master.target");
FILE_TEXT(unit_witness, "orca-witness.target");
FILE_TEXT(unit_worker, "orca-worker.target");
FILE_TEXT(unit_sysusers, "orca.sysusers");
FILE_TEXT(unit_tmpfiles, "orca.tmpfiles");
FILE_TEXT(unit_helpers, "orca-helper-.service.d/sandbox.conf");

#define HELPER_TEXTS(name)                                                                                                                           \
  FILE_TEXT(socket_##name, "orca-helper-" #name ".socket");                                                                                          \
  FILE_TEXT(task_##name, "orca-helper-" #name "@.service")
HELPER_TEXTS(git);
HELPER_TEXTS(acme);
HELPER_TEXTS(login);
HELPER_TEXTS(credential);
HELPER_TEXTS(chat);
HELPER_TEXTS(notify);
HELPER_TEXTS(fetch);
HELPER_TEXTS(post);

#define UNITS "/etc/systemd/system/"
#define HELPER_SOCKET(name) UNITS "orca-helper-" #name ".socket", socket_##name
#define HELPER_TASK(name) UNITS "orca-helper-" #name "@.service", task_##name
const struct unit_file unit_files[] = {
    {"/etc/sysusers.d/orca.conf", unit_sysusers, false},
    {"/etc/tmpfiles.d/orca.conf", unit_tmpfiles, false},
    {UNITS "orca-agent.service", unit_agent, false},
    {UNITS "orca-keeper.service", unit_keeper, false},
    {UNITS "orca-proxy.service", unit_proxy, false},
    {UNITS "orca-firewalld.service", unit_firewalld, false},
    {UNITS "firewalld.service.d/orca.conf", unit_firewalld_wants, false},
    {UNITS "orca-worker.target", unit_worker, false},
    {UNITS "orca-store.service", unit_store, true},
    {UNITS "orca-apiserver.service", unit_apiserver, true},
    {UNITS "orca-scheduler.service", unit_scheduler, true},
    {UNITS "orca-master.target", unit_master, true},
    {UNITS "orca-witness.target", unit_witness, true},
    {UNITS "orca-helper-.service.d/sandbox.conf", unit_helpers, false},
    {HELPER_SOCKET(git), true},
    {HELPER_TASK(git), true},
    {HELPER_SOCKET(acme), true},
    {HELPER_TASK(acme), true},
    {HELPER_SOCKET(login), true},
    {HELPER_TASK(login), true},
    {HELPER_SOCKET(credential), true},
    {HELPER_TASK(credential), true},
    {HELPER_SOCKET(chat), true},
    {HELPER_TASK(chat), true},
    {HELPER_SOCKET(notify), true},
    {HELPER_TASK(notify), true},
    {HELPER_SOCKET(fetch), false},
    {HELPER_TASK(fetch), false},
    {HELPER_SOCKET(post), false},
    {HELPER_TASK(post), false},
};
const size_t unit_file_count = sizeof unit_files / sizeof *unit_files;

bool systemd_units_installed(void) {
  return access("/run/systemd/system", F_OK) == 0 &&
         (access("/lib/systemd/system/orca-worker.target", F_OK) == 0 || access(UNITS "orca-worker.target", F_OK) == 0);
}
