/* embedded.h - files that src/embed-files has compiled into the executable. */
#ifndef ROOST_BASE_EMBEDDED_H
#define ROOST_BASE_EMBEDDED_H

#include "bytes.h"

struct embedded_file {
	const char *name; /* NULL ends a table */
	const char *etag; /* a hash of the content, in double quotes */
	struct bytes content;
};

/* Returns NULL if TABLE has no such file. */
static inline const struct embedded_file *embedded_find(const struct embedded_file *table, struct bytes name)
{
	while (table->name != NULL && !bytes_equal_str(name, table->name))
		table++;
	return table->name != NULL ? table : NULL;
}

#endif
