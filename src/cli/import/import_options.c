/* import_options.c - the command line of `roost import`. */
#include <stdlib.h>
#include <string.h>

#include "import_private.h"

#include "import_dav.h"
#include "net_address.h"

#define MAX_WAIT_DEFAULT_MS 3600000
#define TIMEOUT_DEFAULT_S 120
#define IMPORT_AT_ONCE_DEFAULT 4

/* Faults do not repeat the URL: it may hold a password. */
bool import_read_url(struct arena *a, const char *url, const char *scheme, const unsigned ports[2],
                     struct imap_dial *dial, struct fault *why)
{
	struct cursor c = cursor_of(bytes_of(url));
	bool ok = cursor_take_nocase(&c, bytes_of(scheme)), is_tls = cursor_take_nocase(&c, BYTES_LIT("s"));
	char host[NET_HOST_MAX], *address;
	struct bytes rest;
	unsigned port;

	ok = ok && cursor_take_nocase(&c, BYTES_LIT("://"));
	rest = cursor_rest(&c);
	rest.n -= bytes_ends(rest, BYTES_LIT("/"));
	address = net_address_with_port(rest, ports[is_tls]);
	dial->address = arena_str(a, bytes_of(address));
	free(address);
	dial->scheme = arena_printf(a, "%s%s", scheme, is_tls ? "s" : "");
	if (ok && strpbrk(dial->address, "@/?# ") == NULL && net_address_split(dial->address, host, &port, why))
		return true;
	return fault_set(why, FAULT_CLIENT,
	                 "the source must be %s://HOST[:PORT] or %ss://HOST[:PORT], without user, password or path",
	                 scheme, scheme);
}

static bool check_file_options(const struct args *a, struct fault *why)
{
	static const char *const imap_options[] = { "--password-file", "--token-file", "--ca-file",  "--no-tls",
		                                    "--no-verify",     "--pop3",       "--max-wait", "--sieve" };
	const struct bytes dav_options = bytes_of(args_has(a, "--dav") ? "--ca-file --no-tls --no-verify" : "");

	for (size_t i = 0; i < sizeof(imap_options) / sizeof(imap_options[0]); i++) {
		if (args_has(a, imap_options[i]) && !bytes_has_word(dav_options, bytes_of(imap_options[i])))
			return fault_set(why, FAULT_CLIENT, "%s needs an IMAP server as the source", imap_options[i]);
	}
	for (size_t i = 0; i < a->count; i++) {
		if (strstr(a->operands[i], "://") != NULL)
			return fault_set(why, FAULT_CLIENT, "name either an IMAP server or files as the source");
	}
	return !args_has(a, "--shared") || (a->count == 1 && !args_has(a, "--users")) ||
	       fault_set(why, FAULT_CLIENT, "--shared takes the name of one shared folder");
}

static bool has_file_source(const struct args *a)
{
	return args_has(a, "--maildir") || args_has(a, "--mbox");
}

/* The index of the first operand that is a user. With an IMAP source the URL comes first. */
static size_t first_user_operand(const struct args *a)
{
	return has_file_source(a) ? 0 : 1;
}

static bool read_source_urls(const struct args *a, struct arena *arena, struct imap_dial *imap_r,
                             struct imap_dial *pop3_r, struct fault *why)
{
	*imap_r = (struct imap_dial){ .ca_file = args_text(a, "--ca-file"),
		                      .is_plain = args_has(a, "--no-tls"),
		                      .is_unverified = args_has(a, "--no-verify"),
		                      .patience_ms = (long)args_number(a, "--timeout", TIMEOUT_DEFAULT_S) * 1000 };
	*pop3_r = *imap_r;
	if (has_file_source(a))
		return true;
	return import_read_url(arena, a->operands[0], "imap", (unsigned[]){ 143, 993 }, imap_r, why) &&
	       (!args_has(a, "--pop3") ||
	        import_read_url(arena, args_text(a, "--pop3"), "pop3", (unsigned[]){ 110, 995 }, pop3_r, why));
}

bool import_options_check(const struct args *a, struct fault *why)
{
	struct arena arena = { .is_secret = true };
	struct imap_dial imap, pop3;
	bool ok;

	if (a->count < first_user_operand(a))
		return fault_set(why, FAULT_CLIENT, "the source is missing: give an IMAP URL, --maildir or --mbox");
	if (a->count == first_user_operand(a) && !args_has(a, "--users"))
		return fault_set(why, FAULT_CLIENT, "name the users, or give a file of users with --users");
	if (!args_has(a, "--state") && getenv("HOME") == NULL)
		return fault_set(why, FAULT_CLIENT, "HOME is not set: name a directory with --state");
	if (args_has(a, "--check") + args_has(a, "--switch") + args_has(a, "--switch-back") > 1)
		return fault_set(why, FAULT_CLIENT, "give only one of --check, --switch and --switch-back");
	if (args_has(a, "--shared") && (args_has(a, "--switch") || args_has(a, "--switch-back")))
		return fault_set(why, FAULT_CLIENT,
		                 "only users are switched: use --keep for the files of a shared folder");
	if (args_has(a, "--emptied") && (args_has(a, "--check") || args_has(a, "--keep")))
		return fault_set(why, FAULT_CLIENT, "--emptied removes mail, which --check and --keep never do");
	if (!import_dav_check_options(a, why))
		return false;
	if (has_file_source(a))
		return check_file_options(a, why);
	if (args_has(a, "--shared"))
		return fault_set(
			why, FAULT_CLIENT,
			"omit --shared: from an IMAP server, shared folders come with the users who can read them");
	ok = read_source_urls(a, &arena, &imap, &pop3, why);
	arena_fini(&arena);
	return ok;
}

const char *import_default_state(struct arena *a)
{
	const char *home = getenv("HOME");

	return home != NULL ? arena_printf(a, "%s/.roost-import", home) : NULL;
}

static void copy_import_options(struct import_job *j, const struct args *a)
{
	j->config = a->config;
	j->source = has_file_source(a) ? &import_from_files : &import_from_imap;
	j->is_mbox = args_has(a, "--mbox");
	j->path = args_text(a, j->is_mbox ? "--mbox" : "--maildir");
	j->folder = args_text(a, "--folder");
	j->master = args_text(a, "--master");
	j->master_separator = args_text(a, "--master-separator");
	j->password_file = args_text(a, "--password-file");
	j->token_file = args_text(a, "--token-file");
	j->users_file = args_text(a, "--users");
	j->server = args_text(a, "--server");
	j->state = args_text(a, "--state");
	if (j->state == NULL)
		j->state = import_default_state(&j->arena);
	j->is_shared = args_has(a, "--shared");
	j->keeps = args_has(a, "--keep");
	j->forces = args_has(a, "--force");
	j->recopies = args_has(a, "--recopy");
	j->threads = args_number(a, "--at-once", IMPORT_AT_ONCE_DEFAULT);
	j->mirrors = args_has(a, "--mirror");
	j->task = args_has(a, "--check")         ? IMPORT_CHECK
	          : args_has(a, "--switch")      ? IMPORT_SWITCH
	          : args_has(a, "--switch-back") ? IMPORT_SWITCH_BACK
	                                         : IMPORT_COPY;
	j->sieve = args_text(a, "--sieve");
	j->skips_scripts = args_has(a, "--no-sieve");
	j->dav = args_text(a, "--dav");
	j->dav_user = args_text(a, "--dav-user");
	j->dav_password_file = args_text(a, "--dav-password-file");
	j->max_wait_ms = args_number(a, "--max-wait", MAX_WAIT_DEFAULT_MS);
	j->rate = args_number(a, "--rate", 0);
	pace_init(&j->pace, j->rate);
	import_choices_read(j, a);
}

static bool select_named_accounts(struct import_job *j, const struct args *a, struct fault *why)
{
	struct map names = { 0 };
	size_t position = 0;
	bool ok;

	for (char *name; (name = args_next(a, "--only", &position)) != NULL;)
		(void)map_put(&names, bytes_of(name), name);
	ok = names.n == 0 || import_accounts_select(j, &names, why);
	map_fini(&names);
	return ok;
}

static bool accept_named_accounts(struct import_job *j, const struct args *a, struct fault *why)
{
	size_t position = 0;

	for (const char *name; (name = args_next(a, "--accept-user", &position)) != NULL;) {
		if (map_get(&j->new_names, bytes_of(name)) == NULL)
			return fault_set(why, FAULT_CLIENT, "--accept-user: no user's old name is %s", name);
		for (size_t i = 0; i < j->account_count; i++)
			j->accounts[i].is_accepted |= strcmp(j->accounts[i].old_name, name) == 0;
	}
	return true;
}

bool import_options_read(struct import_job *j, const struct args *a, struct fault *why)
{
	bool ok;

	copy_import_options(j, a);
	ok = read_source_urls(a, &j->arena, &j->imap, &j->pop3, why) &&
	     (j->password_file == NULL || (j->password = import_secret(&j->arena, j->password_file, why)) != NULL);
	for (size_t i = first_user_operand(a); ok && i < a->count; i++) {
		ok = j->is_shared || strpbrk(a->operands[i], " \t") == NULL
		             ? import_accounts_add(j, bytes_of(a->operands[i]), why)
		             : fault_set(why, FAULT_CLIENT, "a name with spaces belongs in the file of --users");
	}
	if (!ok || !import_accounts_read(j, why) || !select_named_accounts(j, a, why))
		return false;
	if (!accept_named_accounts(j, a, why))
		return false;
	if (args_has(a, "--emptied") && j->account_count > 1)
		return fault_set(why, FAULT_CLIENT, "--emptied applies to a single user: select one with --only");
	return true;
}
