/* member_directory.c - the member as a client of the directory: what it is told, sessions' commands. Joining is
 * member_join.c, terms are member_term.c, the mailbox list mailbox_list.c. */
#include "member_directory.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "location.h"
#include "log.h"
#include "mailbox_list.h"
#include "member_fitness.h"
#include "member_join.h"
#include "member_private.h"
#include "member_relief.h"
#include "member_roll_call.h"
#include "member_term.h"
#include "names_escape.h"
#include "option_words.h"
#include "released_texts.h"
#include "store_view.h"

static void on_up(void *arg, bool is_roost);
static void on_down(void *arg);
static void on_server(void *arg, struct bytes server, uint64_t epoch, struct bytes master, struct bytes in_sync);
static void on_node(void *arg, const struct node_line *n);
static void on_promote(void *arg, struct bytes server, struct bytes member);
static void on_user_job(void *arg, const struct user_job_line *job);
static void on_user_jobs(void *arg);

static const struct mupdate_client_events events = {
	.on_up = on_up,
	.on_down = on_down,
	.on_server = on_server,
	.on_node = on_node,
	.on_user_job = on_user_job,
	.on_user_jobs = on_user_jobs,
	.on_promote = on_promote,
	.on_complaint = member_relief_note_complaint,
};

static void on_up(void *arg, bool is_roost)
{
	struct local_member *m = arg;

	member_roll_call_directory(m, true);
	if (!is_roost) {
		log_event(LOG_ERROR, "driver.directory.foreign",
		          LOG_STR("why", "this mupdate server cannot appoint masters: a backend needs roost mupdate"));
		return;
	}
	clock_exchange_ask_directory(m);
	mailbox_list_expect_jobs(m);
	if (!m->is_closed && m->o.events->expect_user_jobs != NULL)
		m->o.events->expect_user_jobs(m->o.arg);
	member_join(m);
}

static void on_down(void *arg)
{
	struct local_member *m = arg;

	member_roll_call_directory(m, false);
	member_join_lost(m);
	mailbox_list_named(m, false);
	member_term_directory(m, false);
}

static void on_server(void *arg, struct bytes server, uint64_t epoch, struct bytes master, struct bytes in_sync)
{
	struct local_member *m = arg;

	if (m->is_closed)
		return;
	if (bytes_equal_nocase_str(server, m->server)) {
		member_join_note_term(m, epoch, master, in_sync);
		member_term_told(m, epoch, master, in_sync); /* it reads the complaints about the former term */
		member_relief_note_term(m, epoch, master);
		mailbox_list_named(m, epoch > 0 && bytes_equal_str(master, m->name));
	} else {
		mailbox_list_retry_soon(m); /* its new master may give up contested names */
	}
	/* The owner may release frozen requests, which must reach the writers after the end of the term. */
	if (m->o.events->on_server != NULL)
		m->o.events->on_server(m->o.arg, server, epoch, master);
}

static void on_node(void *arg, const struct node_line *n)
{
	struct local_member *m = arg;

	if (!m->is_closed && m->o.events->on_node != NULL)
		m->o.events->on_node(m->o.arg, n);
}

static void on_promote(void *arg, struct bytes server, struct bytes member)
{
	struct local_member *m = arg;
	int number;

	if (m->is_closed || !bytes_equal_nocase_str(server, m->server))
		return;
	number = member_number(m, member);
	if (number < 0)
		return;
	member_fitness_note_order(m, (size_t)number);
	member_term_promote(m, (size_t)number);
}

static void on_user_job(void *arg, const struct user_job_line *job)
{
	struct local_member *m = arg;

	if (!m->is_closed)
		mailbox_list_told_job(m, job);
	if (!m->is_closed && m->o.events->on_user_job != NULL)
		m->o.events->on_user_job(m->o.arg, job);
}

static void on_user_jobs(void *arg)
{
	struct local_member *m = arg;

	if (!m->is_closed)
		mailbox_list_told_jobs(m);
	if (!m->is_closed && m->o.events->on_user_jobs != NULL)
		m->o.events->on_user_jobs(m->o.arg);
}

/* Sessions' commands. */

static void command_answered(void *arg, enum mupdate_outcome outcome, struct bytes text)
{
	struct member_directory_request *r = arg;

	r->outcome = outcome;
	r->is_not_master = outcome == MUPDATE_OUTCOME_NO && released_text_is(text, RELEASED_DIRECTORY_NOT_MASTER);
	/* This does not tell what became of the same question when it was asked before. */
	if ((r->is_not_master || bytes_starts(text, BYTES_LIT("[XOLD]"))) &&
	    (r->verb == MEMBER_MOVE_COMMIT || r->verb == MEMBER_MOVE_THAW))
		r->outcome = MUPDATE_OUTCOME_LOST;
	(void)snprintf(r->text, sizeof(r->text), "%.*s", BYTES_FMT(text));
	loop_post(r->loop, r->done, r->arg);
}

/* What it says of our own mailboxes may be out of date: the store knows them. */
static void found(void *arg, struct bytes name, struct bytes location, bool is_active, struct bytes acl)
{
	struct member_directory_request *r = arg;
	struct local_member *m = r->member;

	if (r->is_found)
		return;
	if (location_same_server(location_of(location).server, bytes_of(m->server))) {
		r->is_here = is_active;
		return;
	}
	r->is_reserved = !is_active;
	buffer_clear(&r->found_server);
	buffer_add(&r->found_server, location_of(location).server);
	if (!is_active)
		return;
	r->is_found = true;
	buffer_add(&r->found_name, name);
	buffer_add(&r->found_acl, acl);
}

/* How each verb is said; LEVEL: what a mupdate server has to know for it. */
static const struct said {
	const char *word;
	size_t count;
	unsigned level;
} said[] = {
	[MEMBER_RESERVE] = { "RESERVE", 2, 0 },
	[MEMBER_ACTIVATE] = { "ACTIVATE", 3, 0 },
	[MEMBER_DEACTIVATE] = { "DEACTIVATE", 2, 0 },
	[MEMBER_DELETE] = { "DELETE", 1, 0 },
	[MEMBER_FIND] = { "FIND", 1, 0 },
	[MEMBER_BELOW] = { "XBELOW", 2, 2 },
	[MEMBER_USER] = { "XUSER", 3, MUPDATE_LEVEL_JOBS },
	[MEMBER_USER_DONE] = { "XUSERDONE", 3, 0 },
	[MEMBER_RENAME_BEGIN] = { "XRENAME", 2, MUPDATE_LEVEL_RENAMES },
	[MEMBER_RENAME_DONE] = { "XRENAMEDONE", 2, MUPDATE_LEVEL_RENAMES },
	[MEMBER_RENAME_CANCEL] = { "XRENAMECANCEL", 2, MUPDATE_LEVEL_RENAMES },
	[MEMBER_MOVE] = { "XUSER", 3, MUPDATE_LEVEL_MOVES },
	[MEMBER_MOVE_STATE] = { "XUSERSTATE", 5, MUPDATE_LEVEL_MOVES },
	[MEMBER_MOVE_COMMIT] = { "XUSERMOVED", 5, MUPDATE_LEVEL_MOVES },
	[MEMBER_MOVE_THAW] = { "XUSERTHAW", 3, MUPDATE_LEVEL_MOVES },
	[MEMBER_MOVE_CANCEL] = { "XUSERDONE", 3, MUPDATE_LEVEL_MOVES },
};

static struct bytes location_to_tell(const struct member_directory_request *r)
{
	const struct local_member *m = r->member;
	struct store_view *v = m->count > 1 && r->verb == MEMBER_ACTIVATE ? store_set_view(&m->o.partitions->set, NULL)
	                                                                  : NULL;
	size_t found_on = v == NULL ? PARTITION_NONE : store_view_partition(v, r->name);

	store_view_close(&v);
	return bytes_of(m->writers[found_on == PARTITION_NONE ? r->partition : found_on]->partition->location);
}

/* The arguments of R; NUMBERS and OPTIONS have the memory of some. */
static void fill_args(const struct member_directory_request *r, struct bytes args[5], struct buffer numbers[2],
                      struct buffer *options)
{
	const struct local_member *m = r->member;

	args[0] = r->name;
	args[1] = r->acl;
	switch (r->verb) {
	case MEMBER_BELOW:
		args[1] = bytes_of(m->server);
		break;
	case MEMBER_USER:
		args[2] = r->options;
		break;
	case MEMBER_USER_DONE:
		args[2] = r->options.n > 0 ? r->options : bytes_of(m->server);
		break;
	case MEMBER_MOVE:
		option_words_add(options, "move", r->acl);
		buffer_add_str(options, r->options.n > 0 ? " " : "");
		buffer_add(options, r->options);
		args[1] = r->name;
		args[2] = buffer_bytes(options);
		break;
	case MEMBER_MOVE_STATE:
		buffer_add_u64(&numbers[0], r->copied);
		buffer_add_u64(&numbers[1], r->total);
		args[2] = buffer_bytes(&numbers[0]);
		args[3] = buffer_bytes(&numbers[1]);
		args[4] = r->options;
		break;
	case MEMBER_MOVE_COMMIT:
	case MEMBER_MOVE_THAW:
		buffer_add_u64(&numbers[0], r->attempt);
		buffer_add_u64(&numbers[1], r->epoch);
		args[2] = buffer_bytes(&numbers[0]);
		args[3] = buffer_bytes(&numbers[1]);
		args[4] = r->options.n > 0 ? r->options : location_to_tell(r);
		break;
	case MEMBER_DEACTIVATE:
		args[1] = r->options.n > 0 ? r->options : location_to_tell(r);
		break;
	case MEMBER_RENAME_BEGIN:
	case MEMBER_RENAME_DONE:
	case MEMBER_RENAME_CANCEL:
		break;
	case MEMBER_MOVE_CANCEL:
		break; /* for no server: only a move that has not been made is given up */
	default:
		args[1] = location_to_tell(r);
		args[2] = r->acl;
	}
}

static bool is_optional_verb(enum member_directory_verb verb)
{
	return verb == MEMBER_BELOW || (verb >= MEMBER_RENAME_BEGIN && verb <= MEMBER_RENAME_CANCEL);
}

static void send_command(void *arg)
{
	struct member_directory_request *r = arg;
	struct local_member *m = r->member;
	const struct said *how = &said[r->verb];
	struct bytes args[6] = { BYTES_NONE };
	struct buffer numbers[3] = { { 0 }, { 0 }, { 0 } }, options = { 0 };
	size_t count = how->count;
	unsigned level = !m->is_closed && member_has_joined(m) ? mupdate_client_level(m->directory) : UINT_MAX;

	if (r->verb == MEMBER_ANNOUNCE) {
		command_answered(r, mailbox_list_announce(m, r->name) ? MUPDATE_OUTCOME_OK : MUPDATE_OUTCOME_NO,
		                 BYTES_LIT(""));
		return;
	}
	if (is_optional_verb(r->verb) && level < how->level) {
		command_answered(r, MUPDATE_OUTCOME_OK, BYTES_LIT("not known"));
		return;
	}
	if (level < how->level) {
		command_answered(r, MUPDATE_OUTCOME_NO, BYTES_LIT("[XOLD] the mupdate server does not know such jobs"));
		return;
	}
	/* The last release does not know that '%' stands for '!'. The directory looks at the frontends. */
	if (r->verb == MEMBER_RESERVE && bytes_find(r->name, '%') < r->name.n &&
	    (level < 2 || store_set_level(&m->o.partitions->set) < STORE_LEVEL_PERCENT_NAME)) {
		command_answered(r, MUPDATE_OUTCOME_NO, BYTES_LIT(MUPDATE_NAME_TOO_NEW));
		return;
	}
	/* An older member that became the master would list such a mailbox, but refuse to open it. */
	if (r->verb == MEMBER_RESERVE && store_set_level(&m->o.partitions->set) < STORE_LEVEL_ANY_NAME &&
	    (bytes_find(r->name, '*') < r->name.n || names_has_substitute(r->name))) {
		command_answered(
			r, MUPDATE_OUTCOME_NO,
			BYTES_LIT("[INUSE] that name is possible only when all members of the server are upgraded"));
		return;
	}
	/* Before it has this member on record as the master it would refuse, which says nothing of the mailbox. */
	if ((!m->is_closed && member_has_joined(m) && !mailbox_list_is_named(m)) ||
	    member_has_left_tenure(m, r->tenure)) {
		command_answered(r, MUPDATE_OUTCOME_NO, BYTES_LIT(MUPDATE_NOT_MASTER));
		return;
	}
	fill_args(r, args, numbers, &options);
	if ((r->verb == MEMBER_MOVE_STATE || r->verb == MEMBER_MOVE_CANCEL) && level >= MUPDATE_LEVEL_ATTEMPTS) {
		buffer_add_u64(&numbers[2], r->attempt);
		args[count++] = buffer_bytes(&numbers[2]);
	}
	if (m->is_closed || !member_has_joined(m) ||
	    !mupdate_client_send(m->directory, how->word, args, count, found, command_answered, r))
		command_answered(r, MUPDATE_OUTCOME_LOST, BYTES_LIT("the mupdate server cannot be reached"));
	buffer_fini(&numbers[0]);
	buffer_fini(&numbers[1]);
	buffer_fini(&numbers[2]);
	buffer_fini(&options);
}

void member_directory(struct local_member *m, struct member_directory_request *request)
{
	request->member = m;
	request->loop = loop_current();
	loop_post(m->loop, send_command, request);
}

void member_directory_open(struct local_member *m)
{
	const struct mupdate_client_options o = { .config = m->o.config,
		                                  .authzid = m->name,
		                                  .tls = m->o.tls_client,
		                                  .syncs_registry = true,
		                                  .roster = m->o.roster,
		                                  .events = &events,
		                                  .arg = m };

	m->directory = mupdate_client_start(m->loop, &o);
}

void member_directory_close(struct local_member *m)
{
	mupdate_client_stop(&m->directory);
	relief_fini(&m->relief);
}
