/* cmd_session.c - `roost session list [USER]|end USER`: the mail clients that are connected to the frontends. */
#include <stdio.h>
#include <string.h>

#include "arena.h"
#include "cluster.h"
#include "imap_ask.h"
#include "imap_lex.h"
#include "imap_writer.h"
#include "utc.h"
#include "verb_args.h"
#include "verbs.h"

#define ASK_MS 30000L
#define USAGE "list [USER] | end USER   [-C FILE | --murder DIR]"

struct session_list {
	const char *frontend;
	size_t count;
};

/* "* XSESSION protocol user address began server mailbox" */
static void print_session(void *arg, struct bytes line)
{
	struct session_list *l = arg;
	struct bytes word[6];
	struct cursor c = cursor_of(line);
	struct arena a = { 0 };
	struct fault why;
	uint64_t began;
	char text[UTC_TEXT] = "?";
	bool ok = cursor_take_nocase(&c, BYTES_LIT("* XSESSION"));

	for (size_t i = 0; ok && i < 6; i++)
		ok = cursor_take(&c, ' ') && imap_take_astring(&c, &a, &word[i], &why);
	if (ok && bytes_to_u64(word[3], INT64_MAX, &began))
		utc_text((int64_t)began, UTC_READABLE, text);
	if (ok) {
		if (l->count++ == 0)
			(void)printf("%-20s %-8s %-22s %-20s %-10s %-10s %s\n", "USER", "PROTOCOL", "FROM", "SINCE",
			             "FRONTEND", "SERVER", "MAILBOX");
		(void)printf("%-20.*s %-8.*s %-22.*s %-20s %-10s %-10.*s %.*s\n", BYTES_FMT(word[1]),
		             BYTES_FMT(word[0]), BYTES_FMT(word[2]), text, l->frontend, BYTES_FMT(word[4]),
		             BYTES_FMT(word[5]));
	}
	arena_fini(&a);
}

/* Ask each frontend that is up. Those that cannot be asked are named, and the others are asked all the same. */
static int ask_frontends(const struct config *config, const char *command, bool is_end)
{
	struct session_list l = { 0 };
	struct cluster c;
	struct fault why;
	int status = 0;

	if (!cluster_read(config, &c, &why))
		return verb_failed("session", &why);
	for (size_t i = 0; i < c.front_count; i++) {
		const struct cluster_node *f = &c.fronts[i];

		l.frontend = f->name;
		if (f->is_up && !imap_ask(config, &f->at, command, ASK_MS, print_session, &l, &why))
			status = verb_failed("session", &why);
	}
	if (status == 0 && is_end && l.count == 0)
		(void)fprintf(stderr,
		              "roost session: found no session to end; `roost session list` shows the users' names\n");
	cluster_fini(&c);
	return status;
}

int verb_session(int argc, char **argv)
{
	struct verb_args a;
	struct buffer command = { 0 };
	int status = verb_args_read(&a, argc, argv, VERB_CONFIG | VERB_MURDER, 1, 2, USAGE);
	bool is_end = status == 0 && strcmp(a.words[0], "end") == 0;

	if (status == 0 && (is_end ? a.count < 2 : strcmp(a.words[0], "list") != 0)) {
		(void)fprintf(stderr, "usage: roost session %s\n", USAGE);
		status = EXIT_USAGE;
	}
	if (status == 0) {
		buffer_add_str(&command, is_end ? "XSESSIONS \"END\"" : "XSESSIONS \"LIST\"");
		if (a.count > 1) {
			buffer_add_u8(&command, ' ');
			imap_write_string(&command, bytes_of(a.words[1]), true);
		}
		buffer_add_u8(&command, '\0');
		status = ask_frontends(a.config, (const char *)command.p, is_end);
	}
	buffer_fini(&command);
	verb_args_fini(&a);
	return status;
}
