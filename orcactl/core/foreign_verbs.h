/* Command aliases, and hints for the commands of other tools. Threads: none. */
#ifndef ORCA_ORCACTL_FOREIGN_VERBS_H
#define ORCA_ORCACTL_FOREIGN_VERBS_H

struct foreign_alias {
  const char *word, *command;
};

struct foreign_hint {
  const char *words; /* separated by spaces; "secrets:get" also stands for `secrets get` */
  const char *advice;
};

/* Each ends with an empty entry. */
extern const struct foreign_alias foreign_aliases[], foreign_subcommand_aliases[];
extern const struct foreign_hint foreign_hints[];

/* Returns the command that the word is an alias of, or else the word. */
const char *foreign_alias_resolve(const struct foreign_alias *aliases, const char *word);
/* Returns advice for an unknown command, or NULL. group is NULL for a top-level command. */
const char *foreign_hint_find(const char *group, const char *word);

#endif
