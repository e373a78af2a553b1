/* Feature levels for rolling upgrades. Each node reports the level of its release, and a key, record or call that earlier releases would ignore or
 * misread declares the level that it needs. A released level never changes its meaning. Threads: constant data. */
#ifndef ORCA_COMMON_SPEC_FEATURE_LEVEL_H
#define ORCA_COMMON_SPEC_FEATURE_LEVEL_H

enum feature_level {
  FEATURE_LEVEL_NONE = 0,         /* releases that report no level */
  FEATURE_LEVEL_RECOVERY = 1,     /* backup snapshots, database engines, sandboxes, operations, image replicas and image volumes */
  FEATURE_LEVEL_SAFE_DEPLOYS = 2, /* secrets of deploys and previews */
  FEATURE_LEVEL_OPERATIONS = 3,   /* database upgrades, imports and restores, drills and restores of several backups as stored operations */
  FEATURE_LEVEL_APPLICATIONS = 4, /* inherited settings, interactive tasks, generated Dockerfiles and deploys from application repositories */
  FEATURE_LEVEL_TEAMS = 5,        /* user accounts, the team login for domains, log history and shared metrics history */
  FEATURE_LEVEL_CHECKPOINTS = 6,  /* volume snapshots, checkpoints, rehearsals and previews with data */

  FEATURE_LEVEL_CURRENT = FEATURE_LEVEL_CHECKPOINTS,
};

#endif
