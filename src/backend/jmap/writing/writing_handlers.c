/* writing_handlers.c - the methods of this folder. */
#include "email_create.h"
#include "jmap_handlers.h"

const struct jmap_handler jmap_writing_handlers[] = {
	{ "Email/set", jmap_email_set, NULL, false },
	{ "Email/import", jmap_email_import, NULL, false },
	{ JMAP_IMPORT, jmap_email_import_copy, NULL, false },
	{ NULL, NULL, NULL, false },
};
