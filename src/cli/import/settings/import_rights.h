/* import_rights.h - a folder's rights at the source, as entries of an ACL in Roost that allow nobody more. */
#ifndef ROOST_CLI_IMPORT_RIGHTS_H
#define ROOST_CLI_IMPORT_RIGHTS_H

#include "import_private.h"

/* Zero-initialise, and end with import_rights_fini(). The owner has no entry. */
struct import_rights {
	struct map entries;    /* import_rights_in() reads a value; the keys are identifiers, with '-' for a denial */
	struct map unswitched; /* the keys that are the own rights of a reader whom the source still serves */
	bool is_partial;       /* the source may have further entries */
};

void import_rights_fini(struct import_rights *r);
acl_rights_t import_rights_in(const void *value);
/* Entries that cannot be carried over are reported. False: the connection to the source is lost, or a file is
 * unreadable. */
bool import_rights_of_source(struct import_user *u, const struct import_folder *f, struct import_rights *rights_r);
/* The result omits closings (import_closing.h). */
bool import_rights_here(struct import_user *u, const struct import_folder *f, struct import_rights *rights_r);
/* RIGHTS as letters. */
const char *import_rights_letters(struct arena *a, acl_rights_t rights);

#endif
