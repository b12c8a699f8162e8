/* locations_update.c - the update stream into LMDB, many records a transaction. A list that begins again gets a new
 * generation number; when it is complete, what still has the old one is dropped. The stream's position is
 * stored in the same transactions. */
#include "locations_private.h"

#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "complaint_line.h"
#include "instance.h"
#include "kv_copy.h"
#include "location.h"
#include "log.h"
#include "option_words.h"
#include "separation.h"
#include "words.h"

#define POSITION_KEY BYTES_LIT("position")
#define REPAIR_PATIENCE_MS 5000

/* What was told is lost where it cannot be written: the whole list is asked for again. Only a disk that keeps failing
 * gets a pause before that. */
static void fail(struct locations *p, const struct fault *why)
{
	const bool is_first = !p->has_failed;

	log_event(LOG_ERROR, "frontend.list.unwritable", LOG_FAULT(why));
	p->is_skipping = p->has_failed = true;
	atomic_store(&p->repair_until_ms, is_first ? clock_mono_ms() + REPAIR_PATIENCE_MS : 0);
	atomic_store(&p->is_followed, false);
	buffer_clear(&p->position);
	if (p->client != NULL && is_first)
		mupdate_client_reconnect(p->client, why->what);
	else if (p->client != NULL)
		mupdate_client_again(p->client, why->what);
}

/* A copy with doubtful records differs from the directory's list, and only a full list finds them again. */
static struct bytes resume_position(void *arg)
{
	const struct locations *p = arg;

	return p->doubtful > 0 ? BYTES_NONE : buffer_bytes(&p->position);
}

void locations_read_position(struct locations *p, struct kv_txn *t)
{
	buffer_add(&p->position, kv_get_in_series(t, T_META, POSITION_KEY));
	locations_read_loads(p, t);
}

void locations_commit(void *arg)
{
	struct locations *p = arg;
	struct fault why;

	if (p->txn == NULL)
		return;
	kv_put_in_series(p->txn, T_META, POSITION_KEY, resume_position(p));
	locations_store_loads(p);
	locations_store_servers(p);
	if (kv_commit(&p->txn, &why))
		p->are_servers_changed = false;
	else
		fail(p, &why);
	p->commits++;
}

uint64_t locations_commits(const struct locations *p)
{
	return p->commits;
}

struct kv_txn *locations_writing(struct locations *p)
{
	struct fault why;

	if (p->txn == NULL && !p->is_skipping) {
		p->txn = kv_write(p->kv, &why);
		if (p->txn == NULL)
			fail(p, &why);
		else
			timer_start(p->commit, 0, 0);
	}
	return p->txn;
}

static void put_generation(struct locations *p)
{
	struct buffer b = { 0 };

	buffer_add_u64le(&b, p->generation);
	if (locations_writing(p) != NULL)
		(void)kv_put(p->txn, T_META, BYTES_LIT("generation"), buffer_bytes(&b));
	buffer_fini(&b);
}

static void on_list_begin(void *arg)
{
	struct locations *p = arg;

	p->generation++;
	p->began_empty = p->txn == NULL && p->doubtful == 0 && !locations_has_copy(p) && locations_count(p) == 0;
	atomic_store(&p->is_followed, false);
	p->is_listing = true;
	p->is_skipping = false;
	buffer_clear(&p->position);
	locations_count_list(p, false);
	locations_start_interim(p);
	put_generation(p); /* now, so that a list after a restart does not share it with an unfinished one */
}

static void on_position(void *arg, struct bytes text)
{
	struct locations *p = arg;

	if (locations_writing(p) == NULL)
		return;
	buffer_clear(&p->position);
	buffer_add(&p->position, text);
}

static void on_record(void *arg, struct bytes name, struct bytes location, bool is_active, struct bytes acl)
{
	struct locations *p = arg;

	if (name.n == 0 || name.n > KV_KEY_MAX || locations_writing(p) == NULL)
		return;
	locations_count_mailbox(p, name, location);
	locations_put(p->txn, p->generation, name, location, is_active, acl);
}

static void on_deleted(void *arg, struct bytes name)
{
	struct locations *p = arg;

	if (locations_writing(p) == NULL)
		return;
	locations_count_mailbox(p, name, BYTES_NONE);
	locations_remove(p->txn, name);
}

bool locations_awaits_server(struct locations *p, struct bytes location)
{
	char server[LOCATIONS_SERVER_MAX];
	struct bytes name = location_of(location).server;
	bool is;

	if (name.n >= sizeof(server))
		return false;
	(void)pthread_mutex_lock(&p->lock);
	is = map_get(&p->awaited, locations_server_key(server, name)) != NULL;
	(void)pthread_mutex_unlock(&p->lock);
	return is;
}

/* The next record behind *AT that the list did not name, into *AT and *RECORD. False: none. */
static bool next_unnamed(struct locations *p, struct buffer *at, struct buffer *record)
{
	struct bytes key, value, location, acl;
	struct kv_cursor *c = kv_seek(p->txn, T_MAILBOX, buffer_bytes(at), &key, &value);
	uint64_t generation;
	bool active, has = c != NULL;

	if (has && bytes_equal(key, buffer_bytes(at)))
		has = kv_next(c, &key, &value);
	while (has && locations_decode(value, &generation, &active, &location, &acl) && generation == p->generation)
		has = kv_next(c, &key, &value);
	if (has) {
		buffer_clear(at);
		buffer_add(at, key);
		buffer_clear(record);
		buffer_add(record, value);
	}
	kv_cursor_end(&c);
	return has;
}

/* What the list did not name is gone, except for what a server that has not told yet may still have. */
static size_t drop_gone(struct locations *p)
{
	struct buffer at = { 0 }, record = { 0 };
	size_t dropped = 0;

	p->doubtful = 0;
	while (locations_writing(p) != NULL && next_unnamed(p, &at, &record)) {
		struct bytes location, acl;
		uint64_t generation;
		bool active;

		if (locations_decode(buffer_bytes(&record), &generation, &active, &location, &acl) &&
		    locations_awaits_server(p, location)) {
			if (p->is_listing)
				locations_count_mailbox(p, buffer_bytes(&at), location);
			p->doubtful++;
			continue;
		}
		if (!p->is_listing)
			locations_count_mailbox(p, buffer_bytes(&at), BYTES_NONE);
		locations_remove(p->txn, buffer_bytes(&at));
		dropped++;
	}
	buffer_fini(&at);
	buffer_fini(&record);
	return dropped;
}

static void become_current(struct locations *p)
{
	p->has_failed = false;
	atomic_store(&p->repair_until_ms, 0);
	atomic_store(&p->is_followed, true);
	locations_drop_recalled(p);
	locations_announce_servers(p);
	p->o.events->whole(p->o.arg);
	p->o.events->moved(p->o.arg, BYTES_NONE);
}

static void on_caught_up(void *arg)
{
	struct locations *p = arg;
	const bool is_resumed = !atomic_load(&p->is_followed);

	locations_commit(p);
	if (p->is_skipping)
		return;
	become_current(p);
	if (is_resumed)
		log_event(LOG_INFO, "frontend.list.resumed", LOG_U64("mailboxes", locations_count(p)));
}

static void on_list_end(void *arg)
{
	struct locations *p = arg;
	struct fault why;
	const size_t dropped = p->began_empty ? 0 : drop_gone(p);

	p->is_listing = false;
	locations_count_list(p, true);
	locations_commit(p);
	if (p->is_skipping)
		return;
	if (p->part != LOCATIONS_RETIRED && !kv_copy_mark(p->dir, false, &why))
		log_event(LOG_ERROR, "frontend.list.unwritable", LOG_FAULT(&why));
	atomic_store(&p->is_ready, true);
	become_current(p);
	log_event(LOG_INFO, "frontend.list.complete", LOG_U64("mailboxes", locations_count(p)),
	          LOG_U64("dropped", dropped), LOG_U64("doubtful", p->doubtful));
}

static void on_awaited(void *arg, struct bytes servers)
{
	struct locations *p = arg;
	struct bytes server;
	size_t count;

	(void)pthread_mutex_lock(&p->lock);
	map_fini(&p->awaited);
	while (words_next(&servers, &server))
		(void)map_put(&p->awaited, server, p);
	count = p->awaited.n;
	(void)pthread_mutex_unlock(&p->lock);
	if (!p->is_listing && p->doubtful > 0) {
		size_t dropped = drop_gone(p);

		log_event(LOG_INFO, "frontend.list.settled", LOG_U64("dropped", dropped),
		          LOG_U64("doubtful", p->doubtful));
	}
	if (locations_is_followed(p))
		locations_drop_recalled(p);
	locations_commit(p);
	atomic_store(&p->has_awaited, count > 0);
}

/* See whether S is down: a member that is not in sync cannot become its master. Under the lock. */
static void look_if_up(struct known_server *s)
{
	struct map_iter it = { 0 };
	struct bytes member;
	void *value;
	bool is_up = locations_is_foreign(s);

	while (!is_up && map_next(&s->members, &it, &member, &value))
		is_up = ((const struct where *)value)->is_up && s->in_sync != NULL &&
		        bytes_has_word(bytes_of(s->in_sync), member);
	if (is_up)
		s->down_ms = 0;
	else if (s->down_ms == 0)
		s->down_ms = clock_mono_ms();
}

/* A mupdate server that has just started says nothing of members that are not connected. */
static void nobody_is_up(struct locations *p)
{
	struct map_iter it = { 0 };
	struct bytes name, member;
	void *value, *where;

	while (map_next(&p->servers, &it, &name, &value)) {
		struct known_server *s = value;
		struct map_iter inner = { 0 };

		while (map_next(&s->members, &inner, &member, &where))
			((struct where *)where)->is_up = false;
		look_if_up(s);
	}
}

static void on_server(void *arg, struct bytes server, uint64_t epoch, struct bytes master, struct bytes in_sync)
{
	struct locations *p = arg;
	struct known_server *s;
	bool is_changed, is_new;

	(void)pthread_mutex_lock(&p->lock);
	s = locations_server_of(p, server, true);
	is_changed = !bytes_equal_str(master, s->master) || s->epoch != epoch;
	is_new = is_changed || (s->is_recalled && epoch > 0);
	s->is_recalled = false;
	s->is_silent = s->is_silent && !is_new;
	s->epoch = epoch;
	locations_copy_text(s->master, sizeof(s->master), master);
	free(s->in_sync);
	s->in_sync = bytes_to_str(in_sync);
	look_if_up(s);
	(void)pthread_mutex_unlock(&p->lock);
	if (is_changed)
		locations_servers_changed(p);
	if (!is_new)
		return;
	log_event(LOG_INFO, "frontend.server.changed", LOG_BYTES("server", server), LOG_U64("epoch", epoch),
	          LOG_BYTES("master", master));
	p->o.events->changed(p->o.arg, server);
}

static void on_node(void *arg, const struct node_line *n)
{
	struct locations *p = arg;
	struct known_server *s;
	struct where *w;
	bool is_created, is_changed, is_new_master, is_lost, is_back;

	if (n->server.n == 0)
		return; /* another frontend */
	(void)pthread_mutex_lock(&p->lock);
	s = locations_server_of(p, n->server, true);
	w = map_get(&s->members, n->name);
	is_created = w == NULL;
	if (is_created) {
		w = must_calloc(1, sizeof(*w));
		(void)map_put(&s->members, n->name, w);
	}
	is_new_master = bytes_equal_str(n->name, s->master) &&
	                (is_created || w->is_recalled || !services_same(&n->at, &w->at, SERVICE_IMAP));
	is_changed = is_created;
	for (enum service service = 0; service < SERVICE_COUNT; service++)
		is_changed = is_changed || !services_same(&n->at, &w->at, service);
	w->is_recalled = false;
	w->at = n->at;
	is_lost = bytes_equal_str(n->name, s->master) && w->is_up && !n->is_up;
	is_back = s->is_silent && bytes_equal_str(n->name, s->master) && n->is_up;
	s->is_silent = s->is_silent && !is_back;
	w->is_up = n->is_up;
	look_if_up(s);
	(void)pthread_mutex_unlock(&p->lock);
	if (is_changed)
		locations_servers_changed(p);
	if (is_new_master || is_back)
		p->o.events->changed(p->o.arg, n->server);
	if (is_lost)
		p->o.events->doubted(p->o.arg, n->server);
}

static void on_complaint(void *arg, const struct complaint *c)
{
	struct locations *p = arg;

	if (c->stance == STANCE_COMPLAINS)
		p->o.events->complained(p->o.arg, c);
}

static void welcomed(void *arg, enum mupdate_outcome outcome, struct bytes text)
{
	(void)arg;
	if (outcome != MUPDATE_OUTCOME_NO && outcome != MUPDATE_OUTCOME_BAD)
		return;
	log_event(LOG_WARNING, "frontend.join.refused", LOG_BYTES("why", text));
	instance_end_if_taken(text);
}

void locations_introduce(struct locations *p)
{
	struct buffer options = { 0 }, text = { 0 };
	struct node_line self = { .name = bytes_of(p->o.name), .at = mupdate_client_advertised(p->client, &p->o.at) };
	struct bytes args[NODE_LINE_ARGS_MAX];
	const char *verb;
	size_t count;

	instance_words(p->o.config, &options);
	option_words_add(&options, "types", BYTES_LIT("1"));
	mupdate_client_add_epochs(p->client, &options);
	self.options = buffer_bytes(&options);
	verb = node_line_command(&self, mupdate_client_level(p->client), &text, args, &count);
	(void)mupdate_client_send(p->client, verb, args, count, NULL, welcomed, p);
	buffer_fini(&options);
	buffer_fini(&text);
}

static void note_move(struct locations *p, const struct user_job_line *job)
{
	const bool is_settling = job->is_moved && bytes_has_word(job->missing, job->target);

	if (!is_settling)
		locations_commit(p);
	(void)pthread_mutex_lock(&p->lock);
	if (is_settling)
		(void)map_put(&p->settling, job->from, p);
	else
		(void)map_take(&p->settling, job->from);
	(void)pthread_mutex_unlock(&p->lock);
	/* The job is reported again when the source has finished, but a stream may skip either report. */
	if (job->is_moved && !is_settling && !bytes_equal_str(job->id, p->last_move)) {
		locations_copy_text(p->last_move, sizeof(p->last_move), job->id);
		p->o.events->moved(p->o.arg, job->from);
	}
}

static void on_user_job(void *arg, const struct user_job_line *job)
{
	struct locations *p = arg;

	if (job->kind != USER_JOB_MOVE)
		p->o.events->user_leaves(p->o.arg, job->from);
	else if (!bytes_equal(job->source, job->target))
		note_move(p, job);
}

static void on_user_jobs(void *arg)
{
	struct locations *p = arg;

	atomic_store(&p->has_user_jobs, true);
	locations_drop_recalled(p);
	locations_start_interim(p);
}

static void on_up(void *arg, bool is_roost)
{
	struct locations *p = arg;

	atomic_store(&p->has_user_jobs, false);
	/* Whoever is awaited is told next; a mupdate server of an earlier version awaits nobody. */
	(void)pthread_mutex_lock(&p->lock);
	map_fini(&p->awaited);
	map_fini(&p->settling);
	nobody_is_up(p);
	(void)pthread_mutex_unlock(&p->lock);
	atomic_store(&p->has_awaited, false);
	atomic_store(&p->is_connected, true);
	if (!is_roost)
		locations_drop_recalled(p);
	else if (p->part == LOCATIONS_ONLY && !is_login_process(p->o.config))
		locations_introduce(p);
}

static void on_down(void *arg)
{
	struct locations *p = arg;

	atomic_store(&p->is_connected, false);
	atomic_store(&p->is_followed, false);
}

const struct mupdate_client_events locations_events = {
	.on_up = on_up,
	.on_down = on_down,
	.on_list_begin = on_list_begin,
	.on_record = on_record,
	.on_deleted = on_deleted,
	.on_list_end = on_list_end,
	.on_position = on_position,
	.position = resume_position,
	.on_caught_up = on_caught_up,
	.on_server = on_server,
	.on_node = on_node,
	.on_complaint = on_complaint,
	.on_awaited = on_awaited,
	.on_user_job = on_user_job,
	.on_user_jobs = on_user_jobs,
};
