/* push_handlers.c - the methods of this folder. */
#include "jmap_handlers.h"

const struct jmap_handler jmap_push_handlers[] = {
	{ NULL, NULL, NULL, false },
};
