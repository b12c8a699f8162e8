/* writers.h - the key `writers`: several partitions, each with its writer thread, on the disk of the first one.
 *
 * Writer 1 has the first partition, say "default". Writer N has "default-N", in the sub-directory of that name. The
 * configuration lists them like any other partition (config_family()). Any thread. */
#ifndef ROOST_BASE_WRITERS_H
#define ROOST_BASE_WRITERS_H

#include "config.h"

#define WRITERS_MAX 32

/* The partition of writer NUMBER, from 1, if the first partition is called FIRST. The caller frees it. */
char *writers_partition(const char *first, unsigned number);
/* The writer, from 2, that has PARTITION if C's `writers` is high enough. 0: no value gives that name. */
unsigned writers_number_of(const struct config *c, const char *partition);

/* This machine's cores, or what the environment variable ROOST_CORES says. At least 1. */
unsigned writers_cores(void);
/* How many writers a new server with CORES gets. At least 1. */
unsigned writers_for_cores(unsigned cores);

#endif
