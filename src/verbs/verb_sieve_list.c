/* verb_sieve_list.c - `roost sieve list USER [SCRIPT]`: a frontend is asked by IMAP, so ManageSieve need not be served.
 */
#include <stdio.h>

#include "cluster.h"
#include "imap_ask.h"
#include "imap_lex.h"
#include "imap_writer.h"
#include "names.h"
#include "verb_args.h"
#include "verbs.h"

struct script_listing {
	const char *only; /* whose text is printed; NULL: all are listed */
	size_t count;
};

static void print_script(void *arg, struct bytes line)
{
	struct script_listing *l = arg;
	struct cursor c = cursor_of(line);
	struct bytes state, name, text;
	struct arena a = { 0 };
	struct fault why;
	bool ok = cursor_take_nocase(&c, BYTES_LIT("* XSCRIPT ")) && imap_take_astring(&c, &a, &name, &why) &&
	          cursor_take(&c, ' ') && imap_take_astring(&c, &a, &text, &why) && cursor_take(&c, ' ') &&
	          imap_take_atom(&c, &state, &why);

	if (ok && l->only == NULL) {
		if (l->count++ == 0)
			(void)printf("%-6s %8s  %s\n", "ACTIVE", "BYTES", "SCRIPT");
		(void)printf("%-6s %8zu  %.*s\n", bytes_equal_str(state, "ACTIVE") ? "yes" : "no", text.n,
		             BYTES_FMT(name));
	} else if (ok && bytes_equal_str(name, l->only)) {
		l->count++;
		(void)printf("%.*s", BYTES_FMT(text));
	}
	arena_fini(&a);
}

static bool ask_for_scripts(const struct config *config, const struct services *at, const char *user,
                            struct script_listing *l, struct fault *why)
{
	struct imap_asker *asker = imap_asker_new(config, at, why);
	struct buffer inbox = { 0 }, command = { 0 };
	char separator;
	bool ok = asker != NULL && imap_asker_separator(asker, &separator, why);

	if (ok) {
		buffer_addf(&inbox, "user%c", separator);
		names_encode_user(bytes_of(user), &inbox);
		buffer_add_str(&command, "XSCRIPTS ");
		imap_write_string(&command, buffer_bytes(&inbox), true);
		ok = imap_asker_send(asker, buffer_bytes(&command), print_script, l, why);
	}
	buffer_fini(&inbox);
	buffer_fini(&command);
	imap_asker_free(&asker);
	return ok;
}

static bool list_scripts(const struct config *config, const char *user, const char *only, struct fault *why)
{
	struct script_listing l = { .only = only };
	struct cluster c;
	size_t i = 0;
	bool ok;

	if (!cluster_read(config, &c, why))
		return false;
	while (i < c.front_count && !c.fronts[i].is_up)
		i++;
	ok = i < c.front_count ? ask_for_scripts(config, &c.fronts[i].at, user, &l, why)
	                       : fault_set(why, FAULT_TRANSIENT, "no frontend is up");
	cluster_fini(&c);
	if (ok && l.count == 0 && only != NULL)
		return fault_set(why, FAULT_CLIENT, "%s has no script \"%s\"", user, only);
	if (ok && l.count == 0)
		(void)printf("%s has no scripts\n", user);
	return ok;
}

int verb_sieve_list(int argc, char **argv)
{
	struct verb_args a;
	struct fault why;
	int status = verb_args_read(&a, argc, argv, VERB_CONFIG | VERB_MURDER, 2, 3,
	                            "list USER [SCRIPT]   [-C FILE | --murder DIR]");

	if (status == 0 && !list_scripts(a.config, a.words[1], a.count > 2 ? a.words[2] : NULL, &why))
		status = verb_failed("sieve", &why);
	verb_args_fini(&a);
	return status;
}
