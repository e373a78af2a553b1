/* The importer cannot see the cluster, so it sends hints with which the apiserver keeps the secrets of deployed services:
 *
 *   "aliases": {SECRET: {NAME: true}}
 *       The names that an earlier deploy may have given to the same secret.
 *   "undefined": {"SERVICE PART VARIABLE": {}}
 *       Where the file uses variables that are not set. PART is "env.KEY", "command", "image", "ports", "volumes" or "other".
 *       SERVICE and PART are "*" if unknown.
 *   "unset": {CONTAINER: {KEY: {"text": TEXT, "gaps": [{"secret": SECRET, "start": N, "length": N, "whole": BOOL}]}}}
 *       The parts of an environment value that come from unset variables. "text" is absent if the whole entry is omitted.
 *       A "whole" gap covers the entire value, and applies only if no other gap does.
 *
 * The hints travel as JSON text in initial_secrets[SECRET_HINTS][PROJECT]. Older masters ignore that entry, but would reject a new top-level key. */
#ifndef ORCA_COMMON_SPEC_IMPORT_SECRET_HINTS_H
#define ORCA_COMMON_SPEC_IMPORT_SECRET_HINTS_H

#define SECRET_HINTS ".hints" /* not a valid project name */

#endif
