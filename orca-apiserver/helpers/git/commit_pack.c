#include "orca-apiserver/helpers/git/commit_pack.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <sys/stat.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "common/json.h"
#include "orca-apiserver/helpers/git/git.h"

#define PACKS "repo.git/objects/pack/"
#define RESTORED PACKS "pack-restored.pack"

/* Copies a whole file. Returns -1 with errno. */
static int copy(int from, int to) {
  char piece[64 << 10];
  ssize_t len;
  for (off_t at = 0; (len = pread(from, piece, sizeof piece, at)) > 0; at += len)
    if (file_write_all(to, piece, (size_t)len) < 0)
      return -1;
  return (int)len;
}

int commit_pack_save(int fd, struct err *err) {
  AUTO(globfree) glob_t packs = {0};
  if (glob(PACKS "*.pack", 0, NULL, &packs) != 0 || packs.gl_pathc != 1)
    return 0; /* the build fetches the commit itself */

  AUTO_CLOSE int pack = open(packs.gl_pathv[0], O_RDONLY | O_CLOEXEC);
  if (pack < 0 || copy(pack, fd) < 0)
    return err_errno(err, errno, "failed to save the fetched commit on the master");
  return 0;
}

static bool unpack(int fd, const char *wanted, char commit[GIT_COMMIT_MAX]) {
  char ignored[GIT_COMMIT_MAX];
  if (git_line((const char *const[]){"init", "--quiet", "--bare", "--template=", NULL}, ignored, sizeof ignored) < 0)
    return false;

  AUTO_CLOSE int pack = open(RESTORED, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  if (pack < 0 || copy(fd, pack) < 0)
    return false;
  if (git_line((const char *const[]){"index-pack", RESTORED, NULL}, ignored, sizeof ignored) < 0)
    return false;

  /* Mark the commit as shallow, because the pack does not contain its parents. */
  AUTO_FREE char *shallow = xasprintf("%s\n", wanted);
  struct err cause;
  if (home_write("repo.git/shallow", shallow, &cause) < 0)
    return false;

  AUTO_FREE char *name = xasprintf("%s^{commit}", wanted);
  return git_line((const char *const[]){"rev-parse", "--verify", name, NULL}, commit, GIT_COMMIT_MAX) == 0;
}

int commit_pack_restore(const json_t *request, int fd, json_t *answer, char commit[GIT_COMMIT_MAX], struct err *err) {
  struct stat st;
  if (!*json_text(request, "commit") || (fstat(fd, &st) == 0 && !st.st_size))
    return 0;

  bool restored = unpack(fd, json_text(request, "commit"), commit);
  if (ftruncate(fd, 0) < 0 || lseek(fd, 0, SEEK_SET) < 0)
    return err_errno(err, errno, "failed to empty the file for the build context");
  if (!restored) {
    home_remove("repo.git");
    return 0;
  }

  /* Submodules and Git LFS still connect to the host. */
  if (home_write("known_hosts", json_text(request, "known_hosts"), err) < 0)
    return -1;

  json_object_set_new(answer, "commit", json_string(commit));
  return 1;
}
