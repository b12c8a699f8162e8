/* config_places.c - compares directories after resolving their symbolic links. */
#include "config_places.h"

#include <stdlib.h>

#include "alloc.h"

/* PATH with a slash at its end, and without links as far as it exists. The caller frees it. */
static char *resolve_directory(struct bytes path)
{
	const size_t slash = bytes_rfind(path, '/');
	char *text = must_printf("%.*s/", BYTES_FMT(path)), *known = realpath(text, NULL);

	if (known == NULL && slash >= path.n)
		return text;
	free(text);
	if (known != NULL) {
		text = must_printf("%s%s", known, known[1] != '\0' ? "/" : "");
	} else {
		known = resolve_directory(bytes_sub(path, 0, slash));
		text = must_printf("%s%.*s%s", known, BYTES_FMT(bytes_from(path, slash + 1)),
		                   slash + 1 < path.n ? "/" : "");
	}
	free(known);
	return text;
}

bool config_check_outside_partitions(const struct config *c, const char *key, struct fault *why)
{
	const struct bytes url = bytes_of(config_string(c, key));
	const char *name, *dir;
	bool ok = true;
	char *place;

	if (bytes_starts(url, BYTES_LIT("s3:")))
		return true;
	place = resolve_directory(url);
	for (size_t i = 0; ok && config_family(c, "partition-", i, &name, &dir); i++) {
		char *partition = resolve_directory(bytes_of(dir));

		ok = !bytes_starts(bytes_of(place), bytes_of(partition)) ||
		     config_fault(c, key, why, "is inside partition-%s; choose a directory outside the partitions",
		                  name);
		free(partition);
	}
	free(place);
	return ok;
}
