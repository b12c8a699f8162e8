/* cmd_undelete.c - `roost undelete MAILBOX`: have expunged messages back, on the master's machine, or deleted
 * mailboxes, on any. The daemon runs, and does the work. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "buffer.h"
#include "chosen_partitions.h"
#include "clock.h"
#include "command.h"
#include "undelete.h"
#include "undelete_mailboxes.h"
#include "utc.h"

#define WAIT_MS 30000

/* Seconds since 1970, or YYYY-MM-DD of UTC. */
static bool parse_since(const char *text, uint64_t *since_r)
{
	struct bytes b = bytes_of(text);
	struct tm tm = { 0 };
	const char *end;

	if (bytes_to_u64(b, INT64_MAX, since_r))
		return true;
	end = strptime(text, "%Y-%m-%d", &tm);
	if (end == NULL || *end != '\0')
		return false;
	*since_r = (uint64_t)timegm(&tm);
	return true;
}

static bool wait_answer(const char *dir, const char *name, struct buffer *text, struct fault *why)
{
	const struct timespec pause = { .tv_nsec = 20000000 };
	uint64_t end = clock_mono_ms() + WAIT_MS;

	while (!undelete_answered(dir, name, text)) {
		if (clock_mono_ms() > end)
			return undelete_give_up(dir, name)
			               ? fault_set(
						 why, FAULT_OPERATOR,
						 "%s: the backend did not pick up the request; check that it is running",
						 dir)
			               : fault_set(
						 why, FAULT_OPERATOR,
						 "%s: the backend picked up the request but did not respond; see its log",
						 dir);
		(void)nanosleep(&pause, NULL);
	}
	return true;
}

static bool ask_undelete(const struct store_options *o, const struct intent_undelete *in, struct fault *why)
{
	struct buffer text = { 0 };
	struct bytes answer;
	char *name = NULL;
	bool ok = undelete_ask(o->dir, in, &name, why) && wait_answer(o->dir, name, &text, why);

	answer = bytes_trim(buffer_bytes(&text));
	if (ok && bytes_starts(answer, BYTES_LIT("ok ")))
		(void)printf("%.*s\n", BYTES_FMT(bytes_from(answer, 3)));
	else if (ok)
		ok = fault_set(why, FAULT_OPERATOR, "%.*s", BYTES_FMT(bytes_from(answer, 3)));
	buffer_fini(&text);
	free(name);
	return ok;
}

static void print_expunged(void *arg, const struct message *m, int64_t expunged_s)
{
	struct printer *out = arg;
	char expunged[UTC_TEXT], received[UTC_TEXT];

	utc_text(expunged_s, UTC_READABLE, expunged);
	utc_text(m->internaldate, UTC_READABLE, received);
	PRINTER_ROW(out, cell_number(m->uid), cell_number(m->size), cell_str(expunged), cell_str(received));
	printer_text(out, "uid %u size %u expunged %s received %s\n", m->uid, m->size, expunged, received);
}

static bool list_expunged(const struct store_options *o, struct bytes name, struct printer *out, struct fault *why)
{
	static const struct table_column columns[] = {
		{ .key = "uid" }, { .key = "bytes" }, { .key = "expunged" }, { .key = "received" }, { 0 },
	};

	printer_list(out, "messages", columns);
	return undelete_list(o, name, print_expunged, out, why);
}

static bool undelete_messages(const struct args *a, const struct intent_undelete *in, struct fault *why)
{
	struct chosen_partitions p;
	size_t i = 0;

	if (!chosen_partitions_read(a->config, NULL, &p, why) ||
	    (p.all.count > 1 && !store_readers_find(&p.all, in->name, &i, why)))
		return false;
	return args_has(a, "--list") ? list_expunged(&p.all.at[i], in->name, a->out, why)
	                             : ask_undelete(&p.all.at[i], in, why);
}

/* By a member's configuration its expunged messages are meant, by an administrator's deleted mailboxes. */
static bool undelete(const struct args *a, const struct intent_undelete *in, struct fault *why)
{
	const struct undelete_wish wish = { a->operands[0], in->since, args_text(a, "--as") };
	const char *name, *dir;

	if (config_family(a->config, "partition-", 0, &name, &dir)) {
		if (wish.as != NULL)
			return fault_set(why, FAULT_CLIENT,
			                 "--as is for deleted mailboxes: use an administrator's configuration with -C");
		return undelete_messages(a, in, why);
	}
	if (args_has(a, "--uid"))
		return fault_set(why, FAULT_CLIENT,
		                 "--uid is for expunged messages: use the master's configuration with -C");
	return args_has(a, "--list") ? undelete_mailboxes_list(a->config, &wish, a->out, why)
	                             : undelete_mailboxes(a->config, &wish, why);
}

static enum installed_need config_for_undelete(const struct args *a)
{
	if (args_has(a, "--uid"))
		return INSTALLED_MEMBER;
	return args_has(a, "--as") ? INSTALLED_ADMIN : INSTALLED_EITHER;
}

static bool read_undelete_intent(const struct args *a, struct arena *arena, struct intent_undelete *in_r,
                                 struct fault *why)
{
	const char *uids = args_text(a, "--uid");

	*in_r = (struct intent_undelete){ .name = bytes_of(a->operands[0]),
		                          .since = (int64_t)args_number(a, "--since", 0) };
	return uids == NULL || (uids[0] != '\0' && undelete_parse_uids(bytes_of(uids), arena, in_r)) ||
	       fault_set(why, FAULT_CLIENT, "--uid takes a set of UIDs, such as 3,7:9");
}

static bool check_undelete(const struct args *a, struct fault *why)
{
	struct arena arena = { 0 };
	struct intent_undelete in;
	const bool ok = read_undelete_intent(a, &arena, &in, why);

	arena_fini(&arena);
	return ok;
}

static int run_undelete(const struct args *a)
{
	struct arena arena = { 0 };
	struct intent_undelete in;
	struct fault why;
	const bool ok = read_undelete_intent(a, &arena, &in, &why) && undelete(a, &in, &why);

	arena_fini(&arena);
	return ok ? 0 : command_failed(&why);
}

/* clang-format off */
const struct cli_command roost_undelete = {
	.name = "undelete",
	.summary = "Restore expunged messages and deleted folders",
	.operands = "MAILBOX",
	.usage = "MAILBOX [--list [--json]] [--since TIME] [--uid SET | --as NAME] [-C FILE | --murder DIR]",
	.description = "Expunged messages and deleted folders are kept for `expunge_delay`. MAILBOX is an internal "
	               "name, such as `user.fred.Work`.\n\n"
	               "The configuration decides what is restored. To restore messages, run the command on the "
	               "master's host with the master's configuration. To restore folders or users, use an "
	               "administrator's configuration.",
	.example = "roost undelete user.fred.Work\n"
	           "roost undelete user.fred -C /etc/roost/backend-backenda1.conf",
	.manual = "backup.md",
	.options = OPTIONS(
		{ .name = "--list", .help = "Only list what can be restored." },
		{ .name = "--json", .needs = "--list", .help = "Print the list as one JSON object." },
		{ .name = "--since", .value = "TIME", .parse = parse_since,
		  .expects = "a date as YYYY-MM-DD, or seconds since 1970",
		  .help = "Skip what was removed before TIME, which is YYYY-MM-DD or a number of seconds since "
		          "1970." },
		{ .name = "--uid", .value = "SET",
		  .help = "Restore only the messages with these UIDs, such as `3,7:9`." },
		{ .name = "--as", .value = "NAME", .help = "Restore the folder under another name." },
		OPTION_CLUSTER),
	.choose_config = config_for_undelete,
	.check = check_undelete,
	.run = run_undelete,
};
/* clang-format on */
