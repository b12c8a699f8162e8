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
#include "clock.h"
#include "commands.h"
#include "registry_remote.h"

/* These commands show a setting unless they are given a change. */
static bool only_shows(const struct args *a)
{
	static const char *const changes[] = { "--on", "--off", "--subject", "--text", "--start", "--end" };

	for (size_t i = 0; i < sizeof(changes) / sizeof(changes[0]); i++) {
		if (args_find(a, changes[i]) != NULL)
			return false;
	}
	if (strcmp(a->command->name, "factor require") == 0)
		return a->count == 0;
	return a->count == 1 &&
	       (strcmp(a->command->name, "user vacation") == 0 || strcmp(a->command->name, "user forward") == 0 ||
	        bytes_ends(bytes_of(a->command->name), BYTES_LIT(" limit")));
}

static bool is_audited(const struct args *a)
{
	const struct bytes name = bytes_of(a->command->name);

	if (only_shows(a) || args_find(a, "--list") != NULL || args_find(a, "--check") != NULL ||
	    (strcmp(a->command->name, "user app-password") == 0 && strcmp(a->operands[0], "list") == 0))
		return false;
	/* An export changes nothing, but it reads a user's private data. */
	if (bytes_starts(name, BYTES_LIT("calendar ")) || bytes_starts(name, BYTES_LIT("addressbook ")))
		return !bytes_ends(name, BYTES_LIT(" list"));
	return commands_is_audited(a->command);
}

/* No command takes a password as an argument. */
static json_t *describe_arguments(const struct args *a)
{
	json_t *words = json_array(), *input;

	for (size_t i = 0; i < a->count; i++)
		(void)json_array_append_new(words, json_string(a->operands[i]));
	for (size_t i = 0; i < a->given_count; i++) {
		const struct given_option *o = &a->given[i];

		if (!bytes_has_word(BYTES_LIT("-C --murder --json"), bytes_of(o->option->name)))
			(void)json_array_append_new(words, o->text == NULL
			                                           ? json_string(o->option->name)
			                                           : json_sprintf("%s=%s", o->option->name, o->text));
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

static bool append_command_entry(void *entry, struct registry_txn *t, struct fault *why)
{
	char id[AUDIT_ID_SIZE];

	if (accounts_are_kept(t))
		audit_append(t, AUDIT_OF_ADMINS, entry, id);
	return true;
}

void audit_command(const struct args *a, int status, bool is_unconfirmed, const struct fault *why)
{
	struct fault failure;
	json_t *entry;

	if (!is_audited(a) || a->config == NULL || !config_is_set(a->config, "mupdate_server"))
		return;
	entry = json_pack("{s:s* s:o* s:o s:s s:o s:s s:I}", "caller", config_string(a->config, "mupdate_authname"),
	                  "address", describe_operator(), "operation", json_sprintf("roost %s", a->command->name),
	                  "summary", a->command->summary, "input", describe_arguments(a), "state",
	                  status == 0 ? "succeeded" : "failed", "finished", (json_int_t)clock_wall_s());
	if (status != 0)
		(void)json_object_set_new(entry, "error", json_string(why->what));
	registry_set_flag(entry, "unconfirmed", is_unconfirmed);
	/* A command that has failed has probably reported the same problem. */
	if (!registry_remote_note(a->config, append_command_entry, entry, &failure) && status == 0)
		(void)fprintf(stderr, "warning: the command is not in the audit log: %s\n", failure.what);
	json_decref(entry);
}
