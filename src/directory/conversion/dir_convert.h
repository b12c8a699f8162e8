/* dir_convert.h - `roost mupdate convert`: move a running directory from LMDB to etcd. Main thread. */
#ifndef ROOST_DIRECTORY_DIR_CONVERT_H
#define ROOST_DIRECTORY_DIR_CONVERT_H

#include <stdio.h>

#include "config.h"
#include "fault.h"

/* Convert, or complete an interrupted conversion. Progress is printed on TO. */
bool directory_convert(const struct config *c, FILE *to, struct fault *why);

#endif
