/* loop_memory.h - returns the memory that loops have needed for large reads. */
#ifndef ROOST_NET_LOOP_MEMORY_H
#define ROOST_NET_LOOP_MEMORY_H

/* Each loop does it at the end of its next turn; none is woken. Any thread. */
void loop_release_memory(void);

#endif
