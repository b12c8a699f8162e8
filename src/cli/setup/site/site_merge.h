/* site_merge.h - a three-way merge of configuration files, key by key or line by line. */
#ifndef ROOST_CLI_SETUP_SITE_MERGE_H
#define ROOST_CLI_SETUP_SITE_MERGE_H

#include "setup_private.h"

/* A host's folder keeps the version of a configuration that setup has replaced, under its name with this ending. */
#define SITE_PREVIOUS_ENDING ".previous"

/* Apply the changes from BASE to NEXT to the operator's version OWN of the file PATH. False: both have changed a key,
 * or the result is not valid. */
bool site_merge(struct setup *s, const char *path, struct bytes base, struct bytes own, struct bytes next,
                struct bytes *merged_r);
/* The same for another program's file, of which setup has changed single lines or the end. */
bool site_merge_lines(struct setup *s, struct bytes base, struct bytes own, struct bytes next, struct bytes *merged_r);

#endif
