/* fe_jmap_methods.c - the methods that the frontend runs, because they need no account or more than one. */
#include <string.h>

#include "fe_jmap.h"
#include "fe_jmap_copy.h"

static void echo_arguments(struct fe_jmap_invocation *i)
{
	fe_jmap_respond(i, NULL, json_incref(i->arguments));
	fe_jmap_finish(i);
}

static const struct {
	const char *name;
	fe_jmap_method_fn *run;
} own_methods[] = {
	{ "Blob/copy", fe_jmap_copy_blobs },
	{ "Core/echo", echo_arguments },
	{ "Email/copy", fe_jmap_copy_emails },
};

fe_jmap_method_fn *fe_jmap_own_method(const char *name)
{
	for (size_t i = 0; i < sizeof(own_methods) / sizeof(own_methods[0]); i++) {
		if (strcmp(own_methods[i].name, name) == 0)
			return own_methods[i].run;
	}
	return NULL;
}
