#include "orca-apiserver/helpers/acme/dns_hook.h"

#include <errno.h>
#include <fcntl.h>
#include <spawn.h>
#include <stdint.h>
#include <sys/sendfile.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/helper/helper.h"

#define COPY HELPER_HOME "/dns-hook"

static int copy_hook(const char *hook, struct err *err) {
  off_t at = 0;
  ssize_t n = -1;
  int to = open(COPY, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0700);
  while (to >= 0 && (n = sendfile(to, HELPER_FIRST_FILE, &at, (size_t)1 << 20)) > 0)
    ;
  int why = errno;
  if (to >= 0)
    close(to);
  return n == 0 ? 0 : err_errno(err, why, "dns_hook %s must be executable by the user orca-acme", hook);
}

int dns_hook_run(const char *hook, bool present, const char *name, const char *value, struct err *err) {
  const char *const argv[] = {hook, present ? "present" : "cleanup", name, value, NULL};
  bool as_copy = access(hook, R_OK | X_OK) < 0 && errno == EACCES && lseek(HELPER_FIRST_FILE, 0, SEEK_CUR) >= 0;
  if (as_copy && copy_hook(hook, err) < 0)
    return -1;
  posix_spawn_file_actions_t files;
  pid_t pid;
  int status = 0, rc = posix_spawn_file_actions_init(&files);
  if (rc)
    return err_errno(err, rc, "dns_hook %s", hook);
  rc = posix_spawn_file_actions_addopen(&files, 0, "/dev/null", O_RDONLY, 0);
  if (rc == 0)
    rc = posix_spawn_file_actions_adddup2(&files, 2, 1); /* our own output is the apiserver's */
  if (rc == 0)
    rc = posix_spawn_file_actions_addclosefrom_np(&files, HELPER_FIRST_FILE);
  if (rc == 0)
    rc = posix_spawn(&pid, as_copy ? COPY : hook, &files, NULL, (char *const *)(uintptr_t)argv, environ);
  posix_spawn_file_actions_destroy(&files);
  if (rc)
    return err_errno(err, rc, "dns_hook %s", hook);
  while (waitpid(pid, &status, 0) < 0 && errno == EINTR)
    ;
  if (WIFEXITED(status) && !WEXITSTATUS(status))
    return 0;
  return err_set(err, ERR_UNPROCESSABLE, "dns_hook %s %s %s failed with exit code %d; under systemd it runs as the user orca-acme, in the group orca",
                 hook, argv[1], name, WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status));
}
