/* import_options.c - the command line of `roost import`. */
#include <stdlib.h>
#include <string.h>

#include "import_private.h"

#include "net_address.h"
#include "quantity.h"
#include "verbs.h"

#define MAX_WAIT_DEFAULT "1h"
#define MAX_WAIT_LIMIT_MS (7 * 86400000)

#define IMPORT_USAGE \
	"(imap[s]://HOST[:PORT] | --maildir DIR | --mbox PATH) [USER...] [--users FILE]\n" \
	"  [-C FILE | --murder DIR] [--at-once N] [--rate BYTES] [--timeout SECONDS]\n" \
	"  [--server NAME] [--state DIR] [--skip FOLDER]... [--keep]\n" \
	"  from files: [--folder NAME] [--shared]\n" \
	"  from IMAP: [--master NAME [--master-separator TEXT]] [--password-file FILE | --token-file FILE]\n" \
	"    [--ca-file FILE | --no-verify | --no-tls] [--max-wait TIME] [--pop3 pop3[s]://HOST[:PORT]]"

struct import_words {
	const char *timeout, *max_wait, *pop3, *maildir, *mbox;
	char **common; /* what is left for verb_args_read() */
	int common_count;
	char **users;
	size_t user_count;
};

static bool take_import_value(struct import_job *j, struct import_words *w, const char *option, char *value)
{
	const struct {
		const char *name, **value;
	} options[] = {
		{ "--master", &j->master },
		{ "--master-separator", &j->master_separator },
		{ "--password-file", &j->password_file },
		{ "--token-file", &j->token_file },
		{ "--users", &j->users_file },
		{ "--server", &j->server },
		{ "--state", &j->state },
		{ "--ca-file", &j->imap.ca_file },
		{ "--timeout", &w->timeout },
		{ "--max-wait", &w->max_wait },
		{ "--maildir", &w->maildir },
		{ "--mbox", &w->mbox },
		{ "--folder", &j->folder },
		{ "--pop3", &w->pop3 },
	};

	for (size_t i = 0; i < sizeof(options) / sizeof(options[0]); i++) {
		if (strcmp(option, options[i].name) == 0 && *options[i].value == NULL && value[0] != '\0') {
			*options[i].value = value;
			return true;
		}
	}
	if (strcmp(option, "--skip") != 0)
		return false;
	(void)map_put(&j->skipped, bytes_of(value), value);
	return true;
}

static void sort_import_words(struct import_job *j, struct import_words *w, int argc, char **argv)
{
	w->common = arena_array(&j->arena, (size_t)argc, sizeof(*w->common));
	w->users = arena_array(&j->arena, (size_t)argc, sizeof(*w->users));
	w->common[w->common_count++] = argv[0];
	for (int i = 1; i < argc; i++) {
		if (strcmp(argv[i], "--no-tls") == 0) {
			j->imap.is_plain = true;
		} else if (strcmp(argv[i], "--no-verify") == 0) {
			j->imap.is_unverified = true;
		} else if (strcmp(argv[i], "--keep") == 0) {
			j->keeps = true;
		} else if (i + 1 < argc && take_import_value(j, w, argv[i], argv[i + 1])) {
			i++;
		} else if (argv[i][0] != '-') {
			w->users[w->user_count++] = argv[i];
		} else {
			w->common[w->common_count++] = argv[i];
			if (i + 1 < argc && strcmp(argv[i], "--shared") != 0)
				w->common[w->common_count++] = argv[++i];
		}
	}
	j->is_mbox = w->mbox != NULL;
	j->path = j->is_mbox ? w->mbox : w->maildir;
	j->source = j->path != NULL ? &import_from_files : &import_from_imap;
	if (j->path == NULL && w->user_count > 0) { /* the first word is the URL */
		w->common[w->common_count++] = *w->users++;
		w->user_count--;
	}
}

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

static bool check_file_options(const struct import_job *j, const struct import_words *w, struct fault *why)
{
	if (w->maildir != NULL && w->mbox != NULL)
		return fault_set(why, FAULT_CLIENT, "--maildir excludes --mbox");
	if (j->password_file != NULL || j->token_file != NULL || j->imap.ca_file != NULL || j->imap.is_plain ||
	    j->imap.is_unverified || w->pop3 != NULL || w->max_wait != NULL)
		return fault_set(why, FAULT_CLIENT, "options for logins, TLS, POP3 and --max-wait need an IMAP source");
	for (size_t i = 0; i < w->user_count; i++) {
		if (strstr(w->users[i], "://") != NULL)
			return fault_set(why, FAULT_CLIENT, "name either an IMAP server or files as the source");
	}
	return !j->args.is_shared || (w->user_count == 1 && j->users_file == NULL) ||
	       fault_set(why, FAULT_CLIENT, "--shared takes the name of one shared folder");
}

static bool check_import_options(struct import_job *j, const struct import_words *w, struct fault *why)
{
	const char *home = getenv("HOME");
	uint64_t seconds = 120;

	if (w->timeout != NULL && (!bytes_to_u64(bytes_of(w->timeout), 86400, &seconds) || seconds == 0))
		return fault_set(why, FAULT_CLIENT, "--timeout takes 1 to 86400 seconds");
	if (!quantity_parse_cyrus(bytes_of(w->max_wait != NULL ? w->max_wait : MAX_WAIT_DEFAULT), QUANTITY_MS, 1000,
	                          &j->max_wait_ms) ||
	    j->max_wait_ms > MAX_WAIT_LIMIT_MS)
		return fault_set(why, FAULT_CLIENT, "--max-wait takes a time of up to 7 days, such as 90s or 2h");
	if (j->token_file != NULL && (j->master != NULL || j->password_file != NULL))
		return fault_set(why, FAULT_CLIENT, "--token-file excludes --master and --password-file");
	if (j->master != NULL && j->password_file == NULL)
		return fault_set(why, FAULT_CLIENT, "--master needs --password-file");
	if (j->master_separator != NULL && j->master == NULL)
		return fault_set(why, FAULT_CLIENT, "--master-separator needs --master");
	if (w->user_count == 0 && j->users_file == NULL)
		return fault_set(why, FAULT_CLIENT, "name the users, or a file of them with --users");
	if (j->state == NULL && home == NULL)
		return fault_set(why, FAULT_CLIENT, "HOME is not set: name a directory with --state");
	if (j->state == NULL)
		j->state = arena_printf(&j->arena, "%s/.roost-import", home);
	pace_init(&j->pace, j->args.rate);
	j->imap.patience_ms = (long)seconds * 1000;
	j->pop3 = j->imap;
	if (j->folder != NULL && !j->is_mbox)
		return fault_set(why, FAULT_CLIENT, "--folder needs --mbox");
	if (j->path != NULL)
		return check_file_options(j, w, why);
	if (j->args.is_shared)
		return fault_set(why, FAULT_CLIENT, "--shared needs --maildir or --mbox");
	return import_read_url(&j->arena, j->args.words[0], "imap", (unsigned[]){ 143, 993 }, &j->imap, why) &&
	       (w->pop3 == NULL ||
	        import_read_url(&j->arena, w->pop3, "pop3", (unsigned[]){ 110, 995 }, &j->pop3, why));
}

int import_options_read(struct import_job *j, int argc, char **argv)
{
	struct import_words w = { 0 };
	struct fault why;
	int status;
	bool ok;

	sort_import_words(j, &w, argc, argv);
	status = verb_args_read(&j->args, w.common_count, w.common,
	                        VERB_CONFIG | VERB_MURDER | VERB_AT_ONCE | VERB_RATE | VERB_SHARED, j->path == NULL,
	                        j->path == NULL, IMPORT_USAGE);
	if (status != 0)
		return status;
	if (!check_import_options(j, &w, &why)) {
		(void)verb_failed("import", &why);
		return EXIT_USAGE;
	}
	ok = j->password_file == NULL || (j->password = import_secret(&j->arena, j->password_file, &why)) != NULL;
	for (size_t i = 0; ok && i < w.user_count; i++) {
		ok = j->args.is_shared || strpbrk(w.users[i], " \t") == NULL
		             ? import_accounts_add(j, bytes_of(w.users[i]), &why)
		             : fault_set(&why, FAULT_CLIENT, "a name with blanks belongs in the file of --users");
	}
	return ok && import_accounts_read(j, &why) ? 0 : verb_failed("import", &why);
}
