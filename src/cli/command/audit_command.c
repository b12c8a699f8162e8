/* audit_command.c - the entry is written afterwards, so that the audit log never keeps an operator from a repair. */
#include "audit_command.h"

#include <limits.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "account.h"
#include "alloc.h"
#include "audit_log.h"
#include "backend_wall.h"
#include "clock.h"
#include "command.h"
#include "registry_remote.h"

/* No command takes a password as an argument, but an operator may have put one into a URL. */
static const char *hide_credentials(const char *text, bool *has_hidden)
{
	const char *rest = text + strcspn(text, ": ");

	if (strncmp(rest, "://", 3) != 0 || strchr(rest, '@') == NULL)
		return text;
	*has_hidden = true;
	return "(hidden URL)";
}

static json_t *describe_arguments(const struct args *a, bool *has_hidden)
{
	json_t *words = json_array(), *input;

	for (size_t i = 0; i < a->count; i++)
		(void)json_array_append_new(words, json_string(hide_credentials(a->operands[i], has_hidden)));
	for (size_t i = 0; i < a->given_count; i++) {
		const struct given_option *o = &a->given[i];
		const char *text = o->text != NULL ? hide_credentials(o->text, has_hidden) : NULL;

		if (!bytes_has_word(BYTES_LIT("-C --murder --json"), bytes_of(o->option->name)))
			(void)json_array_append_new(words, text == NULL ? json_string(o->option->name)
			                                                : json_sprintf("%s=%s", o->option->name, text));
	}
	input = json_pack("{s:o}", "arguments", audit_shorten(words));
	json_decref(words);
	return input;
}

static json_t *describe_operator(void)
{
	const struct passwd *user = getpwuid(getuid());
	const char *name = getenv("SUDO_USER");
	char host[HOST_NAME_MAX + 1] = "";

	(void)gethostname(host, sizeof(host) - 1);
	return json_sprintf("%.64s@%s", name != NULL ? name : user != NULL ? user->pw_name : "unknown", host);
}

struct command_entry {
	const struct config *config;
	const json_t *entry;
};

/* With the file of a restricted backend, a command can write only among the daemons' events. */
static bool append_command_entry(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct command_entry *e = arg;
	char id[AUDIT_ID_SIZE];

	if (accounts_are_kept(t))
		audit_append(t, backend_wall_restricts(t, e->config) ? AUDIT_OF_ACCESS : AUDIT_OF_ADMINS, e->entry, id);
	return true;
}

void audit_command(const struct args *a, int status, bool is_unconfirmed, const struct fault *why)
{
	struct fault failure;
	bool has_hidden = false;
	json_t *entry;

	if (a->config == NULL || !config_is_set(a->config, "mupdate_server"))
		return;
	entry = json_pack("{s:s* s:o* s:o s:s s:o s:s s:I}", "caller", config_string(a->config, "mupdate_authname"),
	                  "address", describe_operator(), "operation", json_sprintf("roost %s", a->command->name),
	                  "summary", a->command->summary, "input", describe_arguments(a, &has_hidden), "state",
	                  status == 0 ? "succeeded" : "failed", "finished", (json_int_t)clock_wall_s());
	if (status != 0 && !has_hidden) /* the error may repeat the URL */
		(void)json_object_set_new(entry, "error", json_string(why->what));
	registry_set_flag(entry, "unconfirmed", is_unconfirmed);
	/* A command that has failed has probably reported the same problem. */
	if (!registry_remote_note(a->config, append_command_entry, &(struct command_entry){ a->config, entry },
	                          &failure) &&
	    status == 0)
		(void)fprintf(stderr, "warning: the command is not in the audit log: %s\n", failure.what);
	json_decref(entry);
}
