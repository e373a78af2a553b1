/* Fetches an application's repository and converts its files to the body of a deploy. Threads: none. */
#ifndef ORCA_GIT_APP_REPO_H
#define ORCA_GIT_APP_REPO_H

#include <jansson.h>

/* The request has:
 *   "home", "repo", "branch", "key", "known_hosts"   as for a build. An empty branch selects the default one
 *   "directory", "file", "project", "variables",
 *   "service", "domain", "port"                      see common/spec/application/app_files.h. An empty file selects the first default one
 *   "nixpacks"                                       the application is built with Nixpacks, and stays with it
 *   "last"                                           a commit that is not read again
 *   "poll"                                           "last" is probably still the head, so the host is asked before a fetch
 *   "pack"                                           write the commit's pack to descriptor 3
 *   "skip_files"                                     only fetch the commit
 *
 * The answer has "branch", "commit" and "known_hosts". For a commit other than "last", it also has:
 *   "changed", "subject"
 *   "file", "files", "format"   the chosen file, and the default files that the directory has
 *   "builder"                   as in repo_outline.h
 *   "deploy"                    the body of POST /deploy. Builds without "repo" have a context relative to the repository's root
 *   "places"                    {SERVICE: {"file", "line", "keys"}}: see struct spec_place
 *   "watched"                   {SERVICE: DIGEST} for builds that use only a part of the repository
 *   "generated"                 {SERVICE: true} for builds without a Dockerfile
 *   "notes", "faults"           arrays of strings
 * "error" concerns the commit if the answer has "changed", and otherwise the fetch. */
json_t *app_repo_read(const json_t *request);

#endif
