/* cmd_trace.c - `roost trace ID | --mailbox NAME`: what has happened to a message or a mailbox, from the records of
 * all frontends and members. */
#include <stdio.h>

#include "command.h"
#include "names.h"
#include "story.h"
#include "trace_header.h"

/* NAME is as the log has it, or as an administrator's IMAP client does. */
static void begin_with_mailbox(struct story *s, struct bytes name)
{
	struct names names = names_of(s->config, BYTES_NONE, true);
	struct buffer internal = { 0 };

	story_add_mailbox(s, name);
	names.is_utf8 = !bytes_is_ascii(name);
	if (names_to_internal(&names, name, &internal, NULL))
		story_add_mailbox(s, buffer_bytes(&internal));
	buffer_fini(&internal);
}

/* People copy an address with its brackets. "<>" is the sender of bounces. */
static struct bytes bare_sender(struct bytes text)
{
	if (text.n > 2 && text.p[0] == '<' && text.p[text.n - 1] == '>')
		return bytes_sub(text, 1, text.n - 2);
	return text;
}

static void begin_with_search(struct story *s, const struct args *a)
{
	const char *user = args_text(a, "--user");
	struct buffer name = { 0 };
	struct fault why;

	if (user != NULL && !cluster_spell_user(s->config, bytes_of(user), &name, &why))
		(void)fprintf(stderr, "warning: the user's name may be stored in another spelling: %s\n", why.what);
	story_add_search(s, arena_copy(&s->arena, name.n > 0 ? buffer_bytes(&name) : bytes_of(user)),
	                 bare_sender(bytes_of(args_text(a, "--from"))), bare_sender(bytes_of(args_text(a, "--to"))),
	                 bytes_of(args_text(a, "--subject")));
	buffer_fini(&name);
}

static void begin_with_id(struct story *s, struct bytes id)
{
	story_add_name(s, trace_bare_msgid(id));
	if (bytes_starts(id, BYTES_LIT("id=")))
		story_add_name(s, bytes_from(id, 3));
}

static int tell_story(struct story *s, bool is_json)
{
	struct buffer out = { 0 };
	struct cluster c;
	struct fault why;

	if (!cluster_read(s->config, &c, &why))
		return command_failed(&why);
	story_collect(s, &c);
	(is_json ? story_write_json : story_write_text)(s, &out);
	(void)fwrite(out.p, 1, out.n, stdout);
	buffer_fini(&out);
	cluster_fini(&c);
	if (!story_has_all_hosts(s))
		return EXIT_TRACE_INCOMPLETE;
	if (s->event_count > 0)
		return 0;
	return story_has_limited_host(s) ? EXIT_TRACE_INCOMPLETE : 1;
}

static bool check_trace(const struct args *a, struct fault *why)
{
	const bool is_search = args_has(a, "--user") || args_has(a, "--from") || args_has(a, "--to") ||
	                       args_has(a, "--subject");

	if (a->count + args_has(a, "--mailbox") + is_search != 1)
		return fault_set(why, FAULT_CLIENT,
		                 "give either ID or --mailbox, or search with --user, --from, --to and --subject");
	if (bytes_ends(bare_sender(bytes_of(args_text(a, "--from"))), BYTES_LIT("@")))
		return fault_set(why, FAULT_CLIENT, "a sender has the form name@example.org or example.org");
	if (bytes_ends(bare_sender(bytes_of(args_text(a, "--to"))), BYTES_LIT("@")))
		return fault_set(why, FAULT_CLIENT, "a recipient has the form name@example.org or example.org");
	return true;
}

static int run_trace(const struct args *a)
{
	struct story s = { .config = a->config };
	struct fault why;
	int status;

	if (a->count == 1)
		begin_with_id(&s, bytes_of(a->operands[0]));
	else if (args_has(a, "--mailbox"))
		begin_with_mailbox(&s, bytes_of(args_text(a, "--mailbox")));
	else
		begin_with_search(&s, a);
	if (s.term_count > 0) {
		status = tell_story(&s, a->out->is_json);
	} else {
		(void)fault_set(&why, FAULT_CLIENT, "%s is not valid", a->count == 1 ? "ID" : "the mailbox name");
		status = command_usage_error(a->command, &why);
	}
	story_fini(&s);
	return status;
}

/* clang-format off */
const struct cli_command roost_trace = {
	.name = "trace",
	.summary = "Show what happened to a message or a mailbox",
	.operands = "[ID]",
	.usage = "ID [--json] [-C FILE | --murder DIR]\n"
	         "--mailbox NAME [--json] [-C FILE | --murder DIR]\n"
	         "[--user NAME] [--from SENDER] [--to RECIPIENT] [--subject TEXT] [--json] [-C FILE | --murder DIR]",
	.description = "Collects the records of all frontends and members. ID is a Message-ID, the id in an LMTP "
	               "reply, or the MTA's queue id. The options `--user`, `--from`, `--to` and `--subject` can be combined, and "
	               "ignore the case of letters.\n\n"
	               "The exit status is 1 if nothing was found, and 3 if a host did not respond or runs a version "
	               "that is too old.",
	.example = "roost trace '<offer@example.org>'",
	.manual = "monitoring.md reference/trace.md",
	.options = OPTIONS(
		{ .name = "--mailbox", .value = "NAME", .flags = OPTION_ONCE | OPTION_NOT_EMPTY,
		  .help = "Show the history of this mailbox name instead of a message." },
		{ .name = "--user", .value = "NAME", .flags = OPTION_ONCE | OPTION_NOT_EMPTY,
		  .help = "List the mail that this user has received or sent, the changes that they have made, and their "
		          "IMAP commands that were refused." },
		{ .name = "--from", .value = "SENDER", .flags = OPTION_ONCE | OPTION_NOT_EMPTY,
		  .help = "List the mail from this address, or from this domain and its subdomains. It may be the sender "
		          "of the envelope or the one in `From`." },
		{ .name = "--to", .value = "RECIPIENT", .flags = OPTION_ONCE | OPTION_NOT_EMPTY,
		  .help = "List the mail to this address, such as an alias, or to this domain and its subdomains." },
		{ .name = "--subject", .value = "TEXT", .flags = OPTION_ONCE | OPTION_NOT_EMPTY,
		  .help = "List the mail whose subject contains this text. Subjects are recorded only with `trace_subjects`." },
		OPTION_JSON,
		OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_SHOWS,
	.check = check_trace,
	.run_with_status = run_trace,
};
/* clang-format on */
