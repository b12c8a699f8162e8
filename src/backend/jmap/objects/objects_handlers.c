/* objects_handlers.c - the methods of this folder. */
#include "jmap_handlers.h"

const struct jmap_handler jmap_objects_handlers[] = {
	{ NULL, NULL, NULL, false },
};
