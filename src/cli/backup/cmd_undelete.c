/* cmd_undelete.c - `roost undelete MAILBOX`: have expunged messages back, on the master's machine, or deleted
 * mailboxes, on any. The daemon runs, and does the work. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "buffer.h"
#include "chosen_partitions.h"
#include "clock.h"
#include "undelete.h"
#include "undelete_mailboxes.h"
#include "verb_args.h"
#include "verbs.h"

#define WAIT_MS 30000
#define USAGE "MAILBOX [--list] [--since TIME] [--uid SET | --as NAME] [-C FILE | --murder DIR]"

/* Seconds since 1970, or YYYY-MM-DD of UTC. */
static bool read_since(const char *text, int64_t *since_r)
{
	struct bytes b = bytes_of(text);
	struct tm tm = { 0 };
	uint64_t seconds;
	const char *end;

	if (bytes_to_u64(b, INT64_MAX, &seconds)) {
		*since_r = (int64_t)seconds;
		return true;
	}
	end = strptime(text, "%Y-%m-%d", &tm);
	if (end == NULL || *end != '\0')
		return false;
	*since_r = (int64_t)timegm(&tm);
	return true;
}

static bool wait_answer(const char *dir, const char *name, struct buffer *text, struct fault *why)
{
	const struct timespec pause = { .tv_nsec = 20000000 };
	uint64_t end = clock_mono_ms() + WAIT_MS;

	while (!undelete_answered(dir, name, text)) {
		if (clock_mono_ms() > end)
			return undelete_give_up(dir, name)
			               ? fault_set(why, FAULT_OPERATOR,
			                           "%s: the backend does not take the request; does it run?", dir)
			               : fault_set(why, FAULT_OPERATOR,
			                           "%s: the backend took the request and does not answer; see its log",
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

static bool undelete_messages(const struct verb_args *a, const struct intent_undelete *in, struct fault *why)
{
	struct chosen_partitions p;
	size_t i = 0;

	if (!chosen_partitions_read(a, &p, why) || (p.all.count > 1 && !store_readers_find(&p.all, in->name, &i, why)))
		return false;
	return a->is_list ? undelete_list(&p.all.at[i], in->name, stdout, why) : ask_undelete(&p.all.at[i], in, why);
}

/* By a member's configuration its expunged messages are meant, by an administrator's deleted mailboxes. */
static bool undelete(const struct verb_args *a, const struct intent_undelete *in, struct fault *why)
{
	const struct undelete_wish wish = { a->words[0], in->since, a->as };
	const char *name, *dir;

	if (config_family(a->config, "partition-", 0, &name, &dir)) {
		if (a->as != NULL)
			return fault_set(why, FAULT_CLIENT,
			                 "--as is for deleted mailboxes: give -C an administrator's configuration");
		return undelete_messages(a, in, why);
	}
	if (a->uids != NULL)
		return fault_set(why, FAULT_CLIENT,
		                 "--uid is for expunged messages: give -C the configuration of the master");
	return a->is_list ? undelete_mailboxes_list(a->config, &wish, why) : undelete_mailboxes(a->config, &wish, why);
}

int verb_undelete(int argc, char **argv)
{
	struct verb_args a;
	struct arena arena = { 0 };
	struct intent_undelete in = { 0 };
	struct fault why;
	int status = verb_args_read(&a, argc, argv, VERB_CONFIG | VERB_MURDER | VERB_UNDELETE, 1, 1, USAGE);

	if (status == 0 &&
	    ((a.since != NULL && !read_since(a.since, &in.since)) ||
	     (a.uids != NULL && (*a.uids == '\0' || !undelete_parse_uids(bytes_of(a.uids), &arena, &in))))) {
		(void)fprintf(stderr,
		              "usage: roost undelete " USAGE "\nTIME: YYYY-MM-DD or seconds since 1970; SET: 3,7:9\n");
		status = EXIT_USAGE;
	}
	if (status == 0) {
		in.name = bytes_of(a.words[0]);
		if (!undelete(&a, &in, &why))
			status = verb_failed(argv[0], &why);
	}
	arena_fini(&arena);
	verb_args_fini(&a);
	return status;
}
