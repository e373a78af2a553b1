#include <errno.h>
#include <linux/capability.h>
#include <string.h>
#include <sys/prctl.h>

#include "common/crypto/wiping_heap.h"
#include "common/daemon/daemon.h"
#include "orca-agent/agent.h"
#include "orca-agent/builds/build_limits.h"
#include "orca-agent/builds/build_planner.h"
#include "orca-agent/history/search_tool.h"
#include "orca-agent/image_volumes/write_tool.h"
#include "orca-agent/logs/rotate.h"
#include "orca-agent/network/resolve_tool.h"
#include "orca-agent/snapshots/snapshot_tool.h"
#include "orca-agent/trash.h"
#include "orca-agent/volumes/volume_tool.h"

int main(int argc, char **argv) {
  if (argc > 3 && strcmp(argv[1], "rotate") == 0)
    return rotate_main(argc - 1, argv + 1);
  if (argc == 2 && strcmp(argv[1], "search-logs") == 0)
    return search_tool_main();
  if (argc == 5 && strcmp(argv[1], "limit-builds") == 0)
    return build_limits_main(argv + 1);
  if (argc == 2 && strcmp(argv[1], "plan-build") == 0)
    return build_planner_main();
  if (argc > 2 && strcmp(argv[1], "volume") == 0)
    return volume_tool_main(argc - 2, argv + 2);
  if (argc == 5 && strcmp(argv[1], "snapshot") == 0)
    return snapshot_tool_main(argv[2], argv[3], argv[4]);
  if (argc == 3 && strcmp(argv[1], "find-writes") == 0)
    return write_tool_main(argv[2]);
  if (argc == 3 && strcmp(argv[1], "resolve") == 0)
    return resolve_tool_main(argv[2]);
  if (argc == 3 && strcmp(argv[1], "empty-trash") == 0)
    return trash_main(argv[2]);
  struct daemon d;
  if (!daemon_start(&d, argc, argv, "agent"))
    return d.exit_code;
  struct agent a;
  struct err err;
  /* A drop-in may give it for Docker's log files; it is not for the programs that are started. */
  if (prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_IS_SET, CAP_DAC_READ_SEARCH, 0, 0) == 1 &&
      prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_LOWER, CAP_DAC_READ_SEARCH, 0, 0) < 0) {
    err_errno(&err, errno, "failed to drop CAP_DAC_READ_SEARCH for child processes");
    daemon_fail(&d, &err);
    daemon_fini(&d);
    return d.exit_code;
  }
  if (agent_open(&a, &d, &err) < 0) {
    daemon_fail(&d, &err);
  } else {
    daemon_ready(&d, "waiting for Docker and a master");
    daemon_run(&d);
  }
  agent_close(&a);
  daemon_fini(&d);
  return d.exit_code;
}
