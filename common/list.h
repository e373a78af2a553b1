/* Intrusive lists whose head is a pointer to the first item. The macros evaluate their arguments more than once. */
#ifndef ORCA_COMMON_LIST_H
#define ORCA_COMMON_LIST_H

#include <stddef.h>

/* Items with `next`: removes the item, if it is in the list. */
#define LIST_UNLINK(head, item)                                                                                                                      \
  do {                                                                                                                                               \
    typeof(head) *at_ = &(head);                                                                                                                     \
    while (*at_ && *at_ != (item))                                                                                                                   \
      at_ = &(*at_)->next;                                                                                                                           \
    if (*at_)                                                                                                                                        \
      *at_ = (item)->next;                                                                                                                           \
  } while (0)

/* Items with `next` and `prev`: adds the item at the front. */
#define DLIST_PUSH(head, item)                                                                                                                       \
  do {                                                                                                                                               \
    (item)->prev = NULL;                                                                                                                             \
    (item)->next = (head);                                                                                                                           \
    if (head)                                                                                                                                        \
      (head)->prev = (item);                                                                                                                         \
    (head) = (item);                                                                                                                                 \
  } while (0)

/* The item must be in the list. It keeps its own pointers. */
#define DLIST_REMOVE(head, item)                                                                                                                     \
  do {                                                                                                                                               \
    *((item)->prev ? &(item)->prev->next : &(head)) = (item)->next;                                                                                  \
    if ((item)->next)                                                                                                                                \
      (item)->next->prev = (item)->prev;                                                                                                             \
  } while (0)

#endif
