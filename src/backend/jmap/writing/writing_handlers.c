/* writing_handlers.c - the methods of this folder. */
#include "email_create.h"
#include "jmap_handlers.h"

const struct call_handler jmap_writing_handlers[] = {
	{ "Email/set", jmap_email_set, NULL, 0 },
	{ "Email/import", jmap_email_import, NULL, 0 },
	{ JMAP_IMPORT, jmap_email_import_copy, NULL, 0 },
	{ 0 },
};
