/* Embeds a text file in a program. The Makefile must list the file as a prerequisite of the object. */
#ifndef ORCA_COMMON_EMBED_H
#define ORCA_COMMON_EMBED_H

/* Defines `const char symbol[]` with the file's contents and a NUL. The path is relative to the top of the source tree. */
#define EMBED_TEXT(symbol, path)                                                                                                                     \
  __asm__(".pushsection .rodata." #symbol ",\"a\"\n.balign 8\n" #symbol ":\n.incbin \"" path "\"\n.byte 0\n.popsection\n");                          \
  extern const char symbol[] __attribute__((visibility("hidden")))

#endif
