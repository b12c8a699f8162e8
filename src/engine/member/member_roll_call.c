/* member_roll_call.c - see member_roll_call.h. The rules are in roll_call.h, and what the cores do next in resume.c. */
#include "member_roll_call.h"

#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "clock.h"
#include "ending.h"
#include "link.h"
#include "links.h"
#include "log.h"
#include "member_join.h"
#include "member_private.h"
#include "member_term.h"
#include "partition_run.h"
#include "roll_call.h"
#include "seen_disks.h"
#include "words.h"

/* The directory gets this long to return. A replica that still reaches it has taken over by then. */
#define WAIT_LEASES 2
#define WAIT_MIN_MS 2000
#define CALL_INTERVAL_MS 500

struct roll_call {
	struct seen_disks *seen;
	bool is_connected;    /* to the directory */
	uint64_t unjoined_ms; /* when this process last was a member there, or started */
	bool has_joined;      /* at any time */
	bool may_ask;         /* the last process that joined with this disk kept the notes, and nobody has objected */
	bool has_begun, is_admitted;
	uint64_t call_ms;
	const char *obstacle; /* that was logged last */
	enum roll_answer answers[REPLICA_MEMBERS_MAX];
};

static void note_own_disk(struct local_member *m, bool is_accepted)
{
	char *partition = member_join_partition(m);

	seen_disks_note(m->roll_call->seen, m->loop, m->name, is_accepted ? bytes_of(partition) : BYTES_NONE);
	free(partition);
}

void member_roll_call_open(struct local_member *m)
{
	struct roll_call *r = m->roll_call = must_calloc(1, sizeof(*r));
	char *partition = member_join_partition(m);

	r->seen = seen_disks_open(m->o.partitions->at[0].dir);
	r->unjoined_ms = clock_mono_ms();
	r->may_ask = partition_is_next_run(seen_disks_find(r->seen, m->name), bytes_of(partition));
	free(partition);
}

void member_roll_call_free(struct local_member *m)
{
	seen_disks_free(&m->roll_call->seen);
	free(m->roll_call);
	m->roll_call = NULL;
}

void member_roll_call_directory(struct local_member *m, bool is_connected)
{
	struct roll_call *r = m->roll_call;

	r->is_connected = is_connected;
	if (member_has_joined(m))
		r->unjoined_ms = clock_mono_ms();
}

static bool is_configured(const struct local_member *m, struct bytes name)
{
	return bytes_equal_str(name, m->name) || links_find(m->writers[0], name) >= 0;
}

static void forget_removed_members(struct local_member *m)
{
	struct buffer names = { 0 };
	struct bytes name;

	seen_disks_members(m->roll_call->seen, &names);
	for (struct bytes rest = buffer_bytes(&names); words_next(&rest, &name);) {
		char *member = bytes_to_str(name);

		if (!is_configured(m, name))
			seen_disks_note(m->roll_call->seen, m->loop, member, BYTES_NONE);
		free(member);
	}
	buffer_fini(&names);
}

void member_roll_call_joined(struct local_member *m)
{
	struct roll_call *r = m->roll_call;

	r->has_joined = r->may_ask = true;
	r->has_begun = false;
	forget_removed_members(m);
	if (m->writers[0]->count > 1)
		note_own_disk(m, true);
}

void member_roll_call_rejected(struct local_member *m, struct bytes text)
{
	struct roll_call *r = m->roll_call;
	struct fault why;

	if (!r->may_ask)
		return;
	r->may_ask = false;
	note_own_disk(m, false);
	if (r->has_joined || !r->is_admitted)
		return;
	(void)fault_set(
		&why, FAULT_TRANSIENT,
		"this member has worked without the directory, which now rejects its disk; start it again: %.*s",
		BYTES_FMT(text));
	ending_begin(&why);
}

void member_roll_call_identify(struct link *l, const struct peer_message *msg)
{
	struct writer *w = l->writer;
	struct local_member *m = w->member;
	char *partition;

	if (w->number != 0 || (msg->type == MESSAGE_ACK && (msg->committed & MESSAGE_ACK_READS_IDENTITY) == 0))
		return;
	if (msg->type == MESSAGE_IDENTITY && partition_is_valid(msg->raw))
		seen_disks_note(m->roll_call->seen, m->loop, w->peers[l->peer].name, msg->raw);
	if (l->is_identified)
		return;
	l->is_identified = true;
	partition = member_join_partition(m);
	link_send(l, &(struct peer_message){ .type = MESSAGE_IDENTITY, .raw = bytes_of(partition) });
	free(partition);
}

static bool is_offline(const struct local_member *m)
{
	const struct roll_call *r = m->roll_call;
	const uint64_t wait_ms = WAIT_LEASES * m->ballot.lease_ms;

	return r->may_ask && !r->is_connected && !m->is_closed && m->writers[0]->count > 1 &&
	       clock_mono_ms() >= r->unjoined_ms + (wait_ms > WAIT_MIN_MS ? wait_ms : WAIT_MIN_MS) &&
	       member_have_writers_started(m);
}

static bool are_all_configured(const struct local_member *m, struct bytes names)
{
	struct bytes name;

	while (words_next(&names, &name)) {
		if (!is_configured(m, name))
			return false;
	}
	return true;
}

static bool has_removed_member(const struct local_member *m)
{
	struct buffer names = { 0 };
	bool has;

	seen_disks_members(m->roll_call->seen, &names);
	has = !are_all_configured(m, buffer_bytes(&names));
	buffer_fini(&names);
	return has;
}

/* Why this member cannot continue the term KNOWN, whatever the others answer. NULL: it can. */
static const char *find_obstacle(const struct local_member *m, const struct journal_claim *known)
{
	/* A process that has joined may still have lost the directory before it was granted a term of its own. */
	const bool resumes = strcmp(known->master, m->name) == 0 &&
	                     (!m->roll_call->has_joined || replica_role(m->writers[0]->core) != REPLICA_MASTER);

	/* That member may still be entitled to take over. */
	if (!are_all_configured(m, bytes_of(known->in_sync)))
		return "sync_peers lacks a member that was in sync";
	if (known->is_restored)
		return "this member was restored, or is an old copy";
	/* It may have entries that the resumed term replaces, and could not tell them apart when it returns. */
	if (resumes && has_removed_member(m))
		return "sync_peers lacks a member that has followed this one";
	if (resumes && known->epoch > m->o.resumable_epoch && !config_is_set(m->o.config, "configdirectory"))
		return "this member has no configdirectory, so it has no copy of the accounts";
	if (resumes && known->epoch > m->o.resumable_epoch)
		return "this member has no record of the moves and changes of accounts in its last term";
	return NULL;
}

static void tell_cores(struct local_member *m)
{
	struct roll_call *r = m->roll_call;
	const struct writer *w = m->writers[0];
	const struct journal_claim known = member_join_newest_term(m);
	const char *obstacle = find_obstacle(m, &known);

	if (obstacle != NULL && obstacle != r->obstacle)
		log_event(LOG_WARNING, "driver.rollcall.refused", LOG_STR("member", m->name), LOG_STR("why", obstacle));
	r->obstacle = obstacle;
	if (known.epoch == 0 || obstacle != NULL)
		return;
	if (!r->has_joined && !r->is_admitted) {
		if (!roll_call_admits(r->answers, w->count, w->self))
			return;
		r->is_admitted = true;
		log_event(LOG_INFO, "driver.rollcall.admitted", LOG_U64("epoch", known.epoch),
		          LOG_STR("master", known.master));
	}
	member_term_roll_call(m, known.epoch, bytes_of(known.master), bytes_of(known.in_sync));
}

void member_roll_call_tick(struct local_member *m)
{
	struct roll_call *r = m->roll_call;
	struct writer *w = m->writers[0];

	if (!is_offline(m) || clock_mono_ms() < r->call_ms + CALL_INTERVAL_MS)
		return;
	r->call_ms = clock_mono_ms();
	tell_cores(m);
	if (member_is_ready(m) || m->is_stopping)
		return;
	if (!r->has_begun)
		log_event(LOG_INFO, "driver.rollcall.began", LOG_U64("epoch", member_join_newest_term(m).epoch));
	r->has_begun = true;
	for (size_t i = 0; i < w->count; i++) {
		if (i != w->self)
			links_call(w, i);
	}
}

static void write_message(struct local_member *m, enum roll_answer answer, struct buffer *to)
{
	const struct journal_claim known = member_join_newest_term(m);
	char *partition = member_join_partition(m);

	roll_call_write(to, &(struct roll_message){ .answer = answer,
	                                            .has_joined = m->roll_call->has_joined,
	                                            .member = bytes_of(m->name),
	                                            .partition = bytes_of(partition),
	                                            .epoch = known.epoch,
	                                            .master = bytes_of(known.master),
	                                            .in_sync = bytes_of(known.in_sync) });
	free(partition);
}

static bool read_message(const struct local_member *m, size_t peer, struct bytes in, struct roll_message *msg_r)
{
	return roll_call_read(in, msg_r) && bytes_equal_str(msg_r->member, m->writers[0]->peers[peer].name);
}

static void adopt_term(struct local_member *m, const struct roll_message *msg)
{
	const struct journal_claim known = member_join_newest_term(m);

	if (is_offline(m) && msg->epoch > known.epoch &&
	    roll_call_may_adopt(bytes_of(m->name), bytes_of(known.master), msg->master))
		member_join_note_term(m, msg->epoch, msg->master, msg->in_sync);
}

void member_roll_call_ask(struct local_member *m, struct buffer *call_r)
{
	write_message(m, ROLL_SILENT, call_r);
}

bool member_roll_call_answer(struct local_member *m, size_t peer, struct bytes call, struct buffer *answer_r)
{
	const struct peer *caller = &m->writers[0]->peers[peer];
	struct seen_disks *seen = m->roll_call->seen;
	struct roll_message msg;
	enum roll_answer answer;

	if (!read_message(m, peer, call, &msg))
		return false;
	answer = roll_call_judge(&(struct roll_caller){ .partition = msg.partition,
	                                                .noted = seen_disks_find(seen, caller->name),
	                                                .has_joined = msg.has_joined,
	                                                .is_connected = caller->link != NULL });
	if (answer == ROLL_KNOWN) {
		seen_disks_note(seen, m->loop, caller->name, msg.partition);
		adopt_term(m, &msg);
	}
	write_message(m, answer, answer_r);
	return true;
}

static const char *const objections[ROLL_ANSWER_COUNT] = {
	[ROLL_UNKNOWN] = "it has never seen this member's disk",
	[ROLL_TAKEN] = "another process with this member's name is connected to it",
	[ROLL_REFUSED] = "it has seen this member with another disk, or with a newer copy of this one",
};

bool member_roll_call_answered(struct local_member *m, size_t peer, struct bytes answer)
{
	struct roll_call *r = m->roll_call;
	struct roll_message msg;

	if (!read_message(m, peer, answer, &msg))
		return false;
	if (msg.answer != r->answers[peer] && objections[msg.answer] != NULL)
		log_event(msg.answer == ROLL_UNKNOWN ? LOG_INFO : LOG_WARNING, "driver.rollcall.refused",
		          LOG_BYTES("member", msg.member), LOG_STR("why", objections[msg.answer]));
	r->answers[peer] = msg.answer;
	adopt_term(m, &msg);
	if (is_offline(m))
		tell_cores(m);
	return true;
}
