/* instance.h - this process, as the directory tells it from another one of the same name. Any thread. */
#ifndef ROOST_PEER_INSTANCE_H
#define ROOST_PEER_INSTANCE_H

#include "buffer.h"
#include "config.h"

/* 16 hexadecimal digits, chosen at random when they are first asked for: another process has others. */
const char *instance_id(void);
/* This process takes the place of the one with the id OF, and is no other one for the directory. Before anything else
 * is asked of here. */
void instance_continue(const char *of);
/* Append what a daemon tells the mupdate server of itself in the options of XSERVE (option_words.h):
 * "instance", "wall", and for messages "host" and "pid". */
void instance_words(const struct config *c, struct buffer *to);
/* TEXT is the mupdate server's refusal: if it says that the name is another process's this one ends (ending.h). */
void instance_end_if_taken(struct bytes text);

#endif
