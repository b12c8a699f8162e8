/* member_join.c - telling the directory who this member is, and with which partition.
 *
 * It may say that the name is another living process's, or that this partition lacks what the member's own has: then
 * this process ends. Or that the other members of the in-sync set have more, and are expected: then it asks again every
 * second. After ALONE_MS without them an older copy of this member's own partition will do, as the directory knows of
 * nobody who will come. */
#include "member_join.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "clock.h"
#include "ending.h"
#include "instance.h"
#include "links.h"
#include "location.h"
#include "log.h"
#include "mailbox_list.h"
#include "member_private.h"
#include "member_roll_call.h"
#include "member_term.h"
#include "option_words.h"

#define AGAIN_MS 1000
#define ALONE_MS 10000 /* dir_claim.c names it in its answer */
#define OUTDATED_MS 2000
#define NEW_SERVER_MS 1000 /* members that start together have all joined by then */

struct join {
	bool is_joined;
	bool replaces;                  /* one of the partitions is meant to take the place of what the member had */
	struct store_identity identity; /* of the partition; no id: it has none that could be told */
	bool has_settled;               /* the partition's file knows that this process has joined */
	bool is_old;                    /* the partition is an older copy, and was given an id of its own */
	bool is_writing;                /* one of the partitions' files */
	bool is_listed_used[PARTITIONS_MAX];
	bool has_warned;                   /* of an old mupdate server */
	uint64_t again_ms, waits_since_ms; /* 0: not */
	bool was_incomplete;               /* when it joined */
	uint64_t outdated_since_ms;        /* correct_claim(); 0: not */
	uint64_t new_server_since_ms;      /* it waits for the other members of a new server; 0: not */
	atomic_bool awaits_first_members;  /* that has lasted for NEW_SERVER_MS */
	struct journal_claim received; /* the newest configuration from the directory, which no journal may have yet */
};

void member_join_open(struct local_member *m)
{
	m->join = must_calloc(1, sizeof(*m->join));
	m->join->identity = m->o.partitions->at[0].identity;
	for (size_t i = 0; i < m->count; i++)
		m->join->replaces = m->join->replaces || m->o.partitions->at[i].identity.replaces;
}

void member_join_free(struct local_member *m)
{
	free(m->join);
	m->join = NULL;
}

bool member_has_joined(const struct local_member *m)
{
	return m->join->is_joined;
}

bool member_awaits_first_members(const struct local_member *m)
{
	return atomic_load(&m->join->awaits_first_members);
}

static void end_wait_for_first_members(struct join *j)
{
	j->new_server_since_ms = 0;
	atomic_store(&j->awaits_first_members, false);
}

void member_join_lost(struct local_member *m)
{
	end_wait_for_first_members(m->join);
	m->join->is_joined = false;
	m->join->again_ms = 0;
}

/* The partition's file is written beside the loop. */
struct noting {
	struct local_member *member;
	struct store_identity identity;
	struct fault why;
	size_t used; /* the partition that is new no longer */
	bool renews, is_ok;
};

static void write_job(void *arg)
{
	struct noting *n = arg;
	const struct own_partitions *p = n->member->o.partitions;

	if (!n->renews) {
		n->is_ok = own_partitions_settle(p, &n->identity, &n->why);
		return;
	}
	/* An older copy may come to be master. It has not joined, so nothing is written to it now. */
	for (size_t i = 0; i < p->set.count; i++) {
		if (!store_take_for_restored(p->set.stores[i], &n->why))
			return;
	}
	n->is_ok = store_identity_renew(p->at[0].dir, &n->identity, &n->why);
}

static void write_done(void *arg)
{
	struct noting *n = arg;
	struct local_member *m = n->member;
	struct join *j = m->join;

	j->is_writing = false;
	if (!n->is_ok)
		log_event(LOG_WARNING, "backend.identity.unwritten", LOG_FAULT(&n->why));
	if (n->renews && !m->is_closed) {
		if (n->is_ok)
			j->identity = n->identity;
		j->is_old = n->is_ok;
		j->again_ms = clock_mono_ms() + (n->is_ok ? 0 : AGAIN_MS);
	}
	free(n);
}

static void write_identity(struct local_member *m, bool renews)
{
	struct join *j = m->join;
	struct noting *n = must_calloc(1, sizeof(*n));

	n->member = m;
	n->renews = renews;
	n->identity = j->identity;
	j->is_writing = true;
	loop_work(m->loop, write_job, write_done, n);
}

static void list_used_job(void *arg)
{
	struct noting *n = arg;

	n->is_ok = own_partitions_note_used(n->member->o.partitions, n->used, &n->why);
}

static void list_used_partition(struct local_member *m)
{
	struct join *j = m->join;

	for (size_t i = 1; i < m->count && j->has_settled && !j->is_writing; i++) {
		struct noting *n;

		if (!m->o.partitions->at[i].is_new || j->is_listed_used[i] || !atomic_load(&m->writers[i]->is_used))
			continue;
		n = must_calloc(1, sizeof(*n));
		n->member = m;
		n->used = i;
		j->is_writing = j->is_listed_used[i] = true;
		loop_work(m->loop, list_used_job, write_done, n);
	}
}

static void join_answered(void *arg, enum mupdate_outcome outcome, struct bytes text)
{
	struct local_member *m = arg;
	struct join *j = m->join;
	uint64_t now = clock_mono_ms();
	struct fault why;

	if (m->is_closed)
		return;
	if (bytes_starts(text, BYTES_LIT("[XWAIT] "))) {
		member_roll_call_rejected(m, text);
		if (j->waits_since_ms == 0) {
			log_event(LOG_WARNING, "driver.join.waits", LOG_BYTES("why", text));
			j->waits_since_ms = now;
		}
		j->again_ms = now + AGAIN_MS;
		return;
	}
	if (bytes_starts(text, BYTES_LIT(MUPDATE_SYNCING))) {
		j->again_ms = now;
		return;
	}
	if (bytes_starts(text, BYTES_LIT("[XRENEW] "))) {
		member_roll_call_rejected(m, text);
		if (!ending_has_begun(&why))
			write_identity(m, true);
		return;
	}
	if (outcome != MUPDATE_OUTCOME_OK) {
		if (outcome != MUPDATE_OUTCOME_LOST)
			log_event(LOG_ERROR, "driver.join.refused", LOG_BYTES("why", text));
		instance_end_if_taken(text);
		if (ending_has_begun(&why))
			member_roll_call_rejected(m, text);
		return;
	}
	j->waits_since_ms = 0;
	j->is_old = false;
	if (j->identity.id[0] != '\0' && !j->has_settled) {
		j->has_settled = true;
		write_identity(m, false);
		j->replaces = j->identity.replaces = false;
	}
	j->is_joined = true;
	if (bytes_starts(text, BYTES_LIT(MUPDATE_NEW_SERVER)))
		j->new_server_since_ms = now;
	member_roll_call_joined(m);
	member_term_directory(m, true);
	mailbox_list_compare(m);
}

void member_join_note_term(struct local_member *m, uint64_t epoch, struct bytes master, struct bytes in_sync)
{
	struct journal_claim *c = &m->join->received;

	if (epoch > 0)
		end_wait_for_first_members(m->join);
	if (epoch <= c->epoch)
		return;
	c->epoch = epoch;
	(void)snprintf(c->master, sizeof(c->master), "%.*s", BYTES_FMT(master));
	(void)snprintf(c->in_sync, sizeof(c->in_sync), "%.*s", BYTES_FMT(in_sync));
}

/* The newest term of all journals: the next one has to be later than each of them. */
static struct journal_claim newest_claim(struct local_member *m)
{
	struct journal_claim newest = { 0 };
	bool is_restored = false;

	writer_note_claim(m->writers[0]);
	(void)pthread_mutex_lock(&m->lock);
	for (size_t i = 0; i < m->count; i++) {
		if (m->writers[i]->claim.epoch > newest.epoch)
			newest = m->writers[i]->claim;
		is_restored = is_restored || m->writers[i]->claim.is_restored;
	}
	(void)pthread_mutex_unlock(&m->lock);
	newest.is_restored = is_restored;
	return newest;
}

struct journal_claim member_join_newest_term(struct local_member *m)
{
	const struct journal_claim journal = newest_claim(m);
	struct journal_claim newest = m->join->received.epoch > journal.epoch ? m->join->received : journal;

	newest.is_restored = journal.is_restored;
	return newest;
}

char *member_join_partition(const struct local_member *m)
{
	const struct store_identity *id = &m->join->identity;

	return id->id[0] == '\0' ? must_strdup("")
	                         : must_printf("%s.%llu.%s", id->id, (unsigned long long)id->run, id->tokens);
}

static void add_partition_names(const struct local_member *m, struct buffer *to)
{
	struct buffer names = { 0 };

	for (size_t i = 0; i < m->count; i++)
		buffer_addf(&names, "%s%s", i > 0 ? "," : "", m->writers[i]->partition->name);
	option_words_add(to, "partitions", buffer_bytes(&names));
	buffer_fini(&names);
}

bool member_have_writers_started(const struct local_member *m)
{
	for (size_t i = 0; i < m->count; i++) {
		if (!atomic_load(&m->writers[i]->has_started))
			return false;
	}
	return true;
}

static bool is_incomplete(const struct local_member *m)
{
	for (size_t i = 0; i < m->count; i++) {
		if (!atomic_load(&m->writers[i]->is_whole_alone))
			return true;
	}
	return false;
}

static void add_options(struct local_member *m, const struct journal_claim *journal, struct buffer *to)
{
	const struct writer *w = m->writers[0];
	struct join *j = m->join;
	struct buffer number = { 0 };

	instance_words(m->o.config, to);
	buffer_add_u64(&number, w->able_count);
	option_words_add(to, "members", buffer_bytes(&number));
	buffer_clear(&number);
	buffer_add_u64(&number, w->count - w->able_count);
	option_words_add(to, "remotes", buffer_bytes(&number));
	buffer_clear(&number);
	buffer_add_u64(&number, journal->epoch);
	option_words_add(to, "journal", buffer_bytes(&number));
	buffer_fini(&number);
	j->was_incomplete = is_incomplete(m);
	if (j->was_incomplete)
		option_words_add(to, "incomplete", BYTES_LIT("1"));
	if (member_may_serve(m))
		option_words_add(to, "serving", BYTES_LIT("1"));
	/* Only where it is told of jobs: whoever shares the directory's store sees these words. */
	if (mupdate_client_level(m->directory) >= MUPDATE_LEVEL_MOVES && m->o.moves_users)
		option_words_add(to, "level", BYTES_LIT("4"));
	else if (mupdate_client_level(m->directory) >= MUPDATE_LEVEL_JOBS)
		option_words_add(to, "level", BYTES_LIT("3"));
	if (m->o.moves_users)
		option_words_add(to, "gives", BYTES_LIT("1"));
	add_partition_names(m, to);
	if ((w->remote >> w->self & 1) != 0)
		option_words_add(to, "remote", BYTES_LIT("1"));
	if (j->identity.id[0] != '\0') {
		char *partition = member_join_partition(m);

		option_words_add(to, "partition", bytes_of(partition));
		free(partition);
	}
	if (journal->is_restored || j->replaces)
		option_words_add(to, "replaces", BYTES_LIT("1"));
	if (j->is_old)
		option_words_add(to, "old", BYTES_LIT("1"));
	if (j->waits_since_ms != 0 && clock_mono_ms() >= j->waits_since_ms + ALONE_MS)
		option_words_add(to, "waited", BYTES_LIT("1"));
	mupdate_client_add_epochs(m->directory, to);
}

void member_join(struct local_member *m)
{
	struct join *j = m->join;
	unsigned level = mupdate_client_level(m->directory);
	struct node_line self = { .server = bytes_of(m->server), .name = bytes_of(m->name), .at = m->o.at };
	struct buffer epoch = { 0 }, options = { 0 }, text = { 0 };
	struct bytes args[NODE_LINE_ARGS_MAX];
	const struct journal_claim journal = newest_claim(m);
	const struct journal_claim last = member_join_newest_term(m);
	const char *verb;
	size_t count;

	/* A partition would be reported as incomplete until its writer has examined it. */
	if (!member_have_writers_started(m)) {
		j->again_ms = clock_mono_ms();
		return;
	}
	j->again_ms = 0;
	(void)services_set(&self.at, SERVICE_SYNC, bytes_of(links_address(m->writers[0])));
	self.at = mupdate_client_advertised(m->directory, &self.at);
	buffer_add_u64(&epoch, last.epoch);
	add_options(m, &journal, &options);
	self.epoch = buffer_bytes(&epoch);
	self.master = bytes_of(last.master);
	self.in_sync = bytes_of(last.in_sync);
	self.options = buffer_bytes(&options);
	if (level < 2 && !j->has_warned) {
		j->has_warned = true;
		log_event(
			LOG_WARNING, "driver.directory.old",
			LOG_STR("why",
		                "the mupdate server is of a version that does not notice copied configurations and disks: upgrade it, too"));
	}
	verb = node_line_command(&self, level, &text, args, &count);
	(void)mupdate_client_send(m->directory, verb, args, count, NULL, join_answered, m);
	buffer_fini(&text);
	buffer_fini(&options);
	buffer_fini(&epoch);
}

/* An operator's override is judged by what the member reported when it joined. If that has changed, it joins again, but
 * only after some time without a master, so that no failover is delayed. */
static void correct_claim(struct local_member *m)
{
	struct join *j = m->join;
	uint64_t now = clock_mono_ms();

	if (!j->is_joined || j->was_incomplete == is_incomplete(m) || atomic_load(&m->writers[0]->is_ready) ||
	    mupdate_client_level(m->directory) < 2) {
		j->outdated_since_ms = 0;
	} else if (j->outdated_since_ms == 0) {
		j->outdated_since_ms = now;
	} else if (now >= j->outdated_since_ms + OUTDATED_MS) {
		j->outdated_since_ms = 0;
		mupdate_client_reconnect(m->directory,
		                         "this member joins again to report whether its mail is complete");
	}
}

void member_join_tick(struct local_member *m)
{
	struct join *j = m->join;

	if (j->again_ms != 0 && clock_mono_ms() >= j->again_ms)
		member_join(m);
	if (j->new_server_since_ms != 0 && clock_mono_ms() >= j->new_server_since_ms + NEW_SERVER_MS &&
	    !atomic_exchange(&j->awaits_first_members, true))
		log_event(LOG_WARNING, "driver.join.waits",
		          LOG_STR("why", "this member is empty, and waits for the other members, which may have mail"));
	correct_claim(m);
	list_used_partition(m);
}
