/* library.h - loads a shared library when it is first needed.
 *
 * Linking a large library costs every process private memory and time at its start, even if it never calls it. */
#ifndef ROOST_BASE_LIBRARY_H
#define ROOST_BASE_LIBRARY_H

#include <stdatomic.h>

#include "buffer.h"
#include "fault.h"

/* Declares a member that points to the function NAME. */
#define LIBRARY_POINTER(name) typeof(name) *name;

/* The files that match the headers of the build; empty if it had none. */
extern const char libcurl_file[], libldap_file[], libical_file[];

/* False in a build without libical, which serves no calendars. */
static inline bool ical_is_built(void)
{
	return libical_file[0] != '\0';
}

struct library_symbol {
	const char *name;
	void *pointer; /* the address of a function pointer */
};

/* A static object, of which the caller sets the first three fields. */
struct library {
	const char *file;
	const char *package;                  /* what the operator should install */
	const struct library_symbol *symbols; /* ends with { 0 } */

	atomic_bool is_loaded;
	char *problem; /* of the first attempt that failed */
	struct library *next_failed;
};

/* Set the pointers of L's symbols, unless that has been done. After a failure, the next call tries again. WHY may be
 * NULL. Any thread. */
bool library_load(struct library *l, struct fault *why);
/* Add the member "missing_library" if a library was needed and still cannot be loaded. */
void library_problem_json(struct buffer *to);

#endif
