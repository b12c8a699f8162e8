/* damaged_files.h - the damaged files that this daemon has set aside and replaced. The status names them until they are
 * removed, because their disk is suspect. Any thread. */
#ifndef ROOST_BASE_DAMAGED_FILES_H
#define ROOST_BASE_DAMAGED_FILES_H

#include "buffer.h"

#define DAMAGED_FILES_MAX 16

/* PATH is copied. It is ignored if there is no such file. */
void damaged_files_add(const char *path);
/* Append "damaged_files" to a JSON object, if any of them still exists. */
void damaged_files_json(struct buffer *to);

#endif
