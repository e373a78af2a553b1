#include "orca-agent/helpers/update/apt.h"

#include <errno.h>
#include <libgen.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/utsname.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/subprocess.h"
#include "orca-agent/helpers/update/apt_error.h"

#define OUTPUT_MAX ((size_t)32 << 20)
#define LONGEST_MS (3600 * 1000)

void apt_log(const char *line) {
  fprintf(stderr, "%s\n", line);
}

int apt_run(const char *const *argv, struct buf *output, struct err *err) {
  struct subprocess program;
  struct buf own = BUF_INIT(OUTPUT_MAX);
  if (!output)
    output = &own;
  if (subprocess_start(&program, &(struct subprocess_options){.argv = argv, .input = "", .output_max = OUTPUT_MAX, .errors_too = output == &own},
                       err) < 0)
    return -1;
  int ready;
  while ((ready = poll(&(struct pollfd){.fd = program.ended, .events = POLLIN}, 1, LONGEST_MS)) < 0 && errno == EINTR)
    ;
  int status = subprocess_finish(&program, output);
  bool ok = ready > 0 && WIFEXITED(status) && WEXITSTATUS(status) == 0;
  if (output == &own)
    fprintf(stderr, "%s", buf_str(output));
  char cause[APT_ERROR_MAX];
  apt_error_cause(buf_str(output), cause);
  buf_free(&own);

  const char *const *command = strcmp(argv[0], "env") == 0 ? argv + 3 : argv; /* after "env -C DIRECTORY" */
  return ok ? 0 : err_set(err, ERR_INTERNAL, "%s %s: %s", command[0], command[1], ready > 0 ? cause : "timed out after 1 hour");
}

void apt_repair(void) {
  static const char *const argv[] = {"dpkg", "--force-confold", "--configure", "-a", NULL};
  struct err err;
  if (apt_run(argv, NULL, &err) < 0)
    apt_log(err.msg);
}

/* Debian's link /vmlinuz leads to the newest kernel. */
static void check_kernel(void) {
  char target[PATH_MAX];
  struct utsname running;
  ssize_t len = readlink("/vmlinuz", target, sizeof target - 1);
  if (len <= 0 || uname(&running) < 0)
    return;
  target[len] = 0;
  const char *newest = strstr(basename(target), "vmlinuz-");
  if (!newest || strcmp(newest + 8, running.release) == 0)
    return;
  FILE *f = fopen("/run/reboot-required", "we");
  if (!f || fprintf(f, "*** System restart required ***\n") < 0 || fclose(f) != 0)
    apt_log("/run/reboot-required could not be written");
}

int apt_upgrade_system(struct err *err) {
  static const char *const update[] = {"apt-get", "update", "-q", "-o", "Acquire::Retries=3", NULL};
  static const char *const upgrade[] = {"apt-get",
                                        "upgrade",
                                        "-y",
                                        "-q",
                                        "--with-new-pkgs",
                                        "-o",
                                        "DPkg::Lock::Timeout=600",
                                        "-o",
                                        "Dpkg::Options::=--force-confdef",
                                        "-o",
                                        "Dpkg::Options::=--force-confold",
                                        NULL};
  apt_repair();
  if (apt_run(update, NULL, err) < 0 || apt_run(upgrade, NULL, err) < 0)
    return -1;
  check_kernel();
  return 0;
}
