/* verb_args.c - reading what follows a verb. */
#include "verb_args.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <termios.h>
#include <unistd.h>

#include "alloc.h"
#include "installed.h"
#include "log.h"
#include "quantity.h"
#include "typed_text.h"
#include "verbs.h"

int verb_failed(const char *verb, const struct fault *why)
{
	(void)fflush(stdout);
	(void)fprintf(stderr, "%sroost %s: %s\n", log_error_prefix(), verb, why->what);
	return 1;
}

static int usage_error(const char *verb, const char *usage)
{
	(void)fprintf(stderr, "usage: roost %s %s\n", verb, usage);
	return EXIT_USAGE;
}

/* Which of this host's configurations is meant where none is named. */
static enum installed_need need_of_verb(const struct verb_args *a, unsigned takes)
{
	bool restores_member = (takes & VERB_FROM) != 0 && a->user == NULL && a->mailbox == NULL;
	bool checks_member = strcmp(a->verb, "mailbox") == 0 && strcmp(a->words[0], "check") == 0;

	if ((takes & VERB_ACCOUNTS) != 0)
		return INSTALLED_ACCOUNTS;
	if ((takes & VERB_MURDER) == 0 || restores_member || checks_member || a->uids != NULL)
		return INSTALLED_MEMBER;
	if ((takes & VERB_UNDELETE) != 0 && a->as == NULL)
		return INSTALLED_EITHER;
	return strcmp(a->verb, "status") == 0 || strcmp(a->verb, "top") == 0 ? INSTALLED_VIEW : INSTALLED_ADMIN;
}

static bool read_rate(const char *text, uint64_t *rate_r)
{
	struct bytes b = bytes_of(text);

	b.n -= bytes_ends(b, BYTES_LIT("/s")) ? 2 : 0;
	return quantity_parse_cyrus(b, QUANTITY_BYTES, 1, rate_r);
}

/* Of undelete: the option at *I with its value. */
static bool take_undelete(struct verb_args *a, int argc, char **argv, int *i)
{
	const char **value = strcmp(argv[*i], "--since") == 0 ? &a->since
	                     : strcmp(argv[*i], "--uid") == 0 ? &a->uids
	                     : strcmp(argv[*i], "--as") == 0  ? &a->as
	                                                      : NULL;

	if (strcmp(argv[*i], "--list") == 0)
		return a->is_list = true;
	if (value == NULL || *i + 1 == argc)
		return false;
	*value = argv[++*i];
	return true;
}

static bool take_export(struct verb_args *a, int argc, char **argv, int *i)
{
	a->is_mbox = strcmp(argv[*i], "--mbox") == 0;
	if ((!a->is_mbox && strcmp(argv[*i], "--maildir") != 0) || *i + 1 == argc || a->export_dir != NULL)
		return false;
	a->export_dir = argv[++*i];
	return a->export_dir[0] != '\0';
}

/* Take ARGV apart; false: it is not what the verb takes. */
static bool parse_args(struct verb_args *a, int argc, char **argv, unsigned takes, size_t most, char **path)
{
	for (int i = 1; i < argc; i++) {
		bool is_config = (takes & VERB_CONFIG) != 0 && strcmp(argv[i], "-C") == 0;
		bool is_murder = (takes & VERB_MURDER) != 0 && strcmp(argv[i], "--murder") == 0;

		if (is_config || is_murder) {
			if (++i == argc || *path != NULL)
				return false;
			*path = is_config ? must_strdup(argv[i]) : must_printf("%s/cli.conf", argv[i]);
		} else if ((takes & VERB_JSON) != 0 && strcmp(argv[i], "--json") == 0) {
			a->is_json = true;
		} else if ((takes & VERB_YES) != 0 && strcmp(argv[i], "--yes") == 0) {
			a->is_meant = true;
		} else if ((takes & VERB_PURGE) != 0 && strcmp(argv[i], "--purge") == 0) {
			a->is_purge = true;
		} else if ((takes & VERB_CANCEL) != 0 && strcmp(argv[i], "--cancel") == 0) {
			a->is_cancel = true;
		} else if ((takes & VERB_SHARED) != 0 && strcmp(argv[i], "--shared") == 0) {
			a->is_shared = true;
		} else if ((takes & VERB_CHECK) != 0 && strcmp(argv[i], "--check") == 0) {
			a->is_check = true;
		} else if ((takes & VERB_EXPORT) != 0 && argv[i][0] == '-') {
			if (!take_export(a, argc, argv, &i))
				return false;
		} else if ((takes & VERB_AT_ONCE) != 0 && strcmp(argv[i], "--at-once") == 0) {
			if (++i == argc || !bytes_to_u64(bytes_of(argv[i]), 100, &a->at_once) || a->at_once == 0)
				return false;
		} else if ((takes & VERB_PARTITION) != 0 && strcmp(argv[i], "--partition") == 0) {
			if (++i == argc || a->partition != NULL || argv[i][0] == '\0')
				return false;
			a->partition = argv[i];
		} else if ((takes & VERB_MAILBOX) != 0 && strcmp(argv[i], "--mailbox") == 0) {
			if (++i == argc || a->mailbox != NULL)
				return false;
			a->mailbox = argv[i];
		} else if ((takes & VERB_RATE) != 0 && strcmp(argv[i], "--rate") == 0) {
			if (++i == argc || !read_rate(argv[i], &a->rate))
				return false;
			a->has_rate = true;
		} else if ((takes & VERB_VERIFY) != 0 && strcmp(argv[i], "--verify") == 0) {
			a->is_verify = true;
		} else if ((takes & VERB_FORCE) != 0 && strcmp(argv[i], "--force") == 0) {
			a->is_forced = true;
		} else if ((takes & VERB_FROM) != 0 && strcmp(argv[i], "--from") == 0) {
			if (++i == argc)
				return false;
			a->from = argv[i];
		} else if ((takes & VERB_FROM) != 0 &&
		           (strcmp(argv[i], "--user") == 0 || strcmp(argv[i], "--mailbox") == 0)) {
			const char **value = argv[i][2] == 'u' ? &a->user : &a->mailbox;

			if (++i == argc || a->user != NULL || a->mailbox != NULL)
				return false;
			*value = argv[i];
		} else if ((takes & VERB_FROM) != 0 && strcmp(argv[i], "--lsn") == 0) {
			if (++i == argc || !bytes_to_u64(bytes_of(argv[i]), UINT64_MAX, &a->lsn) || a->lsn == 0)
				return false;
		} else if ((takes & VERB_FROM) != 0 && strcmp(argv[i], "--exact") == 0) {
			a->is_exact = true;
		} else if ((takes & VERB_UNDELETE) != 0 && argv[i][0] == '-') {
			if (!take_undelete(a, argc, argv, &i))
				return false;
		} else if (argv[i][0] == '-' || a->count == most) {
			return false;
		} else {
			a->words[a->count++] = argv[i];
		}
	}
	return true;
}

int verb_args_read(struct verb_args *a, int argc, char **argv, unsigned takes, size_t least, size_t most,
                   const char *usage)
{
	char *path = NULL;
	struct fault why;

	*a = (struct verb_args){ .verb = argv[0] };
	log_set_level(LOG_ERROR); /* a verb speaks for itself */
	if (!parse_args(a, argc, argv, takes, most, &path) || a->count < least ||
	    ((takes & VERB_EXPORT) != 0 && a->export_dir == NULL)) {
		free(path);
		return usage_error(argv[0], usage);
	}
	if (a->is_verify) {
		free(path);
		return 0;
	}
	if (path == NULL && (path = installed_for_verb(need_of_verb(a, takes), &why)) == NULL)
		return verb_failed(argv[0], &why);
	a->config = config_read(path, &why);
	free(path);
	return a->config == NULL ? verb_failed(argv[0], &why) : 0;
}

void verb_args_fini(struct verb_args *a)
{
	config_free(&a->config);
}

bool verb_ask_password(const char *prompt, char line[VERB_PASSWORD_MAX], struct fault *why)
{
	struct termios shown, hidden;
	struct typed_text text;
	struct bytes password;
	bool is_terminal = isatty(STDIN_FILENO) && tcgetattr(STDIN_FILENO, &shown) == 0;
	bool ok;

	if (is_terminal) {
		hidden = shown;
		hidden.c_lflag &= (tcflag_t)~ECHO;
		(void)fputs(prompt, stderr);
		(void)tcsetattr(STDIN_FILENO, TCSAFLUSH, &hidden);
	}
	ok = fgets(line, VERB_PASSWORD_MAX, stdin) != NULL;
	if (is_terminal) {
		(void)tcsetattr(STDIN_FILENO, TCSAFLUSH, &shown);
		(void)fputc('\n', stderr);
	}
	if (!ok)
		return fault_set(why, FAULT_CLIENT, "no password on standard input");
	if (strlen(line) == VERB_PASSWORD_MAX - 1 && line[VERB_PASSWORD_MAX - 2] != '\n')
		return fault_set(why, FAULT_LIMIT, "the password is longer than %d octets", VERB_PASSWORD_MAX - 2);
	if (!typed_text_open(&text, bytes_of(line), NULL, why))
		return fault_context(why, "standard input");
	(void)typed_text_line(&text, &password);
	if (password.n > 0)
		memmove(line, password.p, password.n);
	line[password.n] = '\0';
	return true;
}
