/* this_boot.h - a name that all processes of a host share until it boots again. */
#ifndef ROOST_NET_THIS_BOOT_H
#define ROOST_NET_THIS_BOOT_H

#include "buffer.h"
#include "fault.h"

/* Append the name. It blocks briefly. Any thread. */
bool this_boot_name(struct buffer *to, struct fault *why);

#endif
