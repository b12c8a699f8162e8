/* setup_dkim.c - the file private/dkim.imported records the import, so that a key that the operator has rotated away
 * never reaches another domain. */
#include "setup_dkim.h"

#include <stdio.h>

#include "file.h"

static bool has_running_site(const struct setup *s)
{
	return s->old_hosts > 0 && setup_exists(SETUP_ADMIN_CONF);
}

bool setup_dkim_import(struct setup *s, struct fault *why)
{
	const char *key = arena_printf(&s->arena, "%s/private/dkim.key", s->dir);
	const char *mark = arena_printf(&s->arena, "%s/private/dkim.imported", s->dir);

	if (!has_running_site(s) || !setup_exists(key) || setup_exists(mark))
		return true;
	return setup_run(s,
	                 SETUP_ARGS("roost", "dkim", "import", "--key", key, "--selector", "roost", "-C",
	                            SETUP_ADMIN_CONF),
	                 NULL, why) != NULL &&
	       file_replace(mark, BYTES_NONE, 0600, why);
}

void setup_dkim_provide(struct setup *s)
{
	struct fault why;

	if (has_running_site(s) &&
	    (!setup_dkim_import(s, &why) ||
	     setup_run(s, SETUP_ARGS("roost", "dkim", "create", "-C", SETUP_ADMIN_CONF), NULL, &why) == NULL))
		(void)printf("warning: some domains may have no DKIM key (%s). Repeat this command when the cluster "
		             "runs.\n",
		             why.what);
}
