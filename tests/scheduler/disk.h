/* disk.h - the calls that change files. Each is a point at which the product can crash or meet an error. */
#ifndef ROOST_SCHEDULER_DISK_H
#define ROOST_SCHEDULER_DISK_H

#include "calls.h"

/* For writes, with t->file open. */
enum arrival disk_arrive(struct thread *t);
void disk_perform(struct thread *t, enum wakeup why);

#endif
