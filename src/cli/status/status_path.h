/* status_path.h - the table of mail paths in `roost status`. */
#ifndef ROOST_CLI_STATUS_STATUS_PATH_H
#define ROOST_CLI_STATUS_STATUS_PATH_H

#include "health.h"

/* Print a row for each frontend that checks its host's mail path, after an empty line; nothing if none does. */
void status_print_paths(struct health *h);

#endif
