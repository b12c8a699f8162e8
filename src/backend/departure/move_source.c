/* move_source.c - the driver of move_departure.h. It keeps a machine for each job by which a tree leaves this server,
 * gives it the events, and does its actions. The freezes survive a restart in move_record.h. */
#include "move_source_private.h"

#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "log.h"
#include "mailbox_tree.h"
#include "move_gate.h"
#include "move_marker.h"
#include "move_partition.h"
#include "option_words.h"
#include "store.h"
#include "view_find.h"

struct move_source *move_source_new(struct backend *b)
{
	struct move_source *m = must_calloc(1, sizeof(*m));

	m->backend = b;
	list_init(&m->ended);
	list_init(&m->senders);
	(void)pthread_mutex_init(&m->lock, NULL);
	return m;
}

static void free_leaving(void *value)
{
	struct leaving *l = value;

	free(l->id);
	free(l->root);
	free(l->target);
	free(l->user);
	buffer_fini(&l->position);
	free(l);
}

void move_source_free(struct move_source **mp)
{
	struct move_source *m = *mp;

	if (m == NULL)
		return;
	*mp = NULL;
	map_fini_with(&m->all, free_leaving);
	LIST_EACH(at, &m->ended)
	free_leaving(LIST_OBJECT(at, struct leaving, in_ended));
	map_fini(&m->outgoing);
	(void)pthread_mutex_destroy(&m->lock);
	free(m);
}

static struct leaving *add_leaving(struct move_source *m, const struct user_job_line *line, size_t kept)
{
	struct leaving *l = must_calloc(1, sizeof(*l));

	l->moves = m;
	l->kept = kept;
	l->departure.is_local = kept != PARTITION_NONE;
	l->id = bytes_to_str(line->id);
	l->root = bytes_to_str(line->from);
	l->target = bytes_to_str(line->target);
	l->user = mailbox_tree_user(line->from);
	(void)map_put(&m->all, line->id, l);
	return l;
}

/* ---- markers ---- */

/* Only the answer to a thaw leads here, and that arrives on the first shard's loop. The removal precedes the clients'
 * changes only on the first partition. A marker that outlasts a crash is of an attempt that the directory has ended, so
 * it causes at most another freeze and thaw. */
static void remove_marker_of_job(void *arg, const struct move_marker *marker)
{
	const struct leaving *l = arg;

	if (bytes_equal_str(marker->job, l->id))
		move_marker_remove(l->moves->backend, marker, backend_tenure(l->moves->backend));
}

struct marker_sweep {
	struct move_source *moves;
	uint64_t tenure;
};

static void remove_marker_if_stale(void *arg, const struct move_marker *marker)
{
	const struct marker_sweep *s = arg;
	const struct leaving *l = map_get(&s->moves->all, marker->job);

	if (l == NULL || l->departure.state == DEPARTURE_COPYING || marker->is_restored ||
	    move_tree_is_absent(s->moves->backend, marker->root))
		move_marker_remove(s->moves->backend, marker, s->tenure);
}

static void remove_stale_markers(struct move_source *m)
{
	struct marker_sweep sweep = { m, backend_tenure(m->backend) };

	(void)pthread_mutex_lock(&m->lock);
	if (m->has_stale_markers && sweep.tenure != MEMBER_NO_TENURE)
		m->has_stale_markers = !move_marker_each(m->backend, MOVE_MARKER_DEPARTURE, remove_marker_if_stale,
		                                         &sweep);
	(void)pthread_mutex_unlock(&m->lock);
}

static void inherit_freeze(void *arg, const struct move_marker *marker)
{
	const struct user_job_line job = { .id = marker->job, .from = marker->root, .target = marker->server };
	struct move_source *m = arg;
	struct leaving *l = map_get(&m->all, marker->job);

	m->has_stale_markers = true;
	if (!marker->is_restored && !move_tree_is_absent(m->backend, marker->root))
		(void)leaving_step(l != NULL ? l : add_leaving(m, &job, PARTITION_NONE),
		                   (struct departure_event){ .kind = DEPARTURE_INHERIT, .attempt = marker->attempt });
}

/* If a marker cannot be read, the tree may change. It is then quarantined instead of removed. */
void move_source_inherit_freezes(struct move_source *m)
{
	(void)pthread_mutex_lock(&m->lock);
	(void)move_marker_each(m->backend, MOVE_MARKER_DEPARTURE, inherit_freeze, m);
	(void)pthread_mutex_unlock(&m->lock);
}

struct marker_search {
	struct bytes job;
	uint64_t attempt;
	bool is_found;
};

static void match_marker(void *arg, const struct move_marker *marker)
{
	struct marker_search *s = arg;

	s->is_found = s->is_found ||
	              (bytes_equal(marker->job, s->job) && marker->attempt == s->attempt && !marker->is_restored);
}

bool move_source_is_unchanged(struct move_source *m, struct bytes id, uint64_t attempt)
{
	struct marker_search search = { .job = id, .attempt = attempt };
	const struct leaving *l;

	(void)pthread_mutex_lock(&m->lock);
	l = map_get(&m->all, id);
	if (l != NULL && l->departure.state != DEPARTURE_COPYING && l->departure.attempt == attempt)
		(void)move_marker_each(m->backend, MOVE_MARKER_DEPARTURE, match_marker, &search);
	(void)pthread_mutex_unlock(&m->lock);
	return search.is_found;
}

/* ---- actions ---- */

/* Have frontends bring the sessions of these mailboxes to the target. */
static void end_sessions(const struct leaving *l)
{
	struct backend *b = l->moves->backend;
	struct view_names it;
	struct bytes name, root = bytes_of(l->root);
	mailbox_id_t id, *ids = NULL;
	size_t count = 0, cap = 0;
	struct store_view *v = backend_view(b, NULL);

	if (v == NULL)
		return;
	store_view_tree(v, root, &it);
	while (view_names_next(&it, &name, &id)) {
		ids = must_grow(ids, count, &cap, sizeof(*ids));
		ids[count++] = id;
	}
	view_names_end(&it);
	store_view_close(&v);
	if (count > 0)
		backend_end_moved(b, l->user, ids, count);
	free(ids);
}

/* The id of the mailbox that has the name of L's root; 0 if there is none. */
static mailbox_id_t root_id(const struct leaving *l)
{
	struct mailbox root;
	struct store_view *v = backend_view(l->moves->backend, NULL);
	const bool exists = v != NULL && store_view_mailbox(v, bytes_of(l->root), &root, NULL) == STORE_OK;
	const mailbox_id_t id = exists ? root.id : 0;

	store_view_close(&v);
	return id;
}

static enum departure_answer answer_to_question(const struct member_directory_request *r)
{
	const bool is_ok = r->outcome == MUPDATE_OUTCOME_OK;

	if (r->verb == MEMBER_FIND && is_ok)
		return r->is_found      ? DEPARTURE_ELSEWHERE
		       : r->is_reserved ? DEPARTURE_UNANSWERED
		                        : DEPARTURE_NOT_ELSEWHERE;
	if (r->outcome == MUPDATE_OUTCOME_NO && bytes_starts(bytes_of(r->text), BYTES_LIT("[XMOVED]")))
		return DEPARTURE_ELSEWHERE;
	return is_ok ? DEPARTURE_NOT_ELSEWHERE : DEPARTURE_UNANSWERED;
}

static void question_answered(void *arg)
{
	struct leaving *l = arg;
	struct move_source *m = l->moves;
	struct member_directory_request *r = &l->request;
	const struct departure_event event = { .kind = r->verb == MEMBER_FIND ? DEPARTURE_LOOKUP_ANSWERED
		                                                              : DEPARTURE_THAW_ANSWERED,
		                               .answer = answer_to_question(r) };

	buffer_fini(&r->found_name);
	buffer_fini(&r->found_server);
	buffer_fini(&r->found_acl);
	(void)pthread_mutex_lock(&m->lock);
	if (l->departure.state == DEPARTURE_ENDED) {
		list_remove(&l->in_ended);
		free_leaving(l);
	} else {
		(void)leaving_step(l, event);
	}
	(void)pthread_mutex_unlock(&m->lock);
}

static void ask_question(struct leaving *l, enum member_directory_verb question)
{
	l->request = (struct member_directory_request){ .verb = question,
		                                        .name = bytes_of(l->root),
		                                        .acl = bytes_of(l->id),
		                                        .attempt = l->departure.asked_attempt,
		                                        .done = question_answered,
		                                        .arg = l };
	backend_call_directory(l->moves->backend, &l->request);
}

static void forget_leaving(struct leaving *l)
{
	(void)map_take(&l->moves->all, bytes_of(l->id));
	if (l->departure.is_asking)
		list_push(&l->moves->ended, &l->in_ended);
	else
		free_leaving(l);
}

static void do_departure_action(struct leaving *l, enum departure_action action)
{
	struct backend *b = l->moves->backend;
	const struct bytes root = bytes_of(l->root), id = bytes_of(l->id);

	switch (action) {
	case DEPARTURE_DO_FREEZE:
		log_event(LOG_INFO, "backend.move.frozen", LOG_STR("mbox", l->root), LOG_STR("to", l->target));
		atomic_fetch_add(&l->moves->frozen, 1);
		recent_store(b);
		move_gate_close(b->move_gate, root, id, MOVE_GATE_FOR_FREEZE);
		break;
	case DEPARTURE_DO_THAW:
		log_event(LOG_INFO, "backend.move.thawed", LOG_STR("mbox", l->root), LOG_STR("to", l->target));
		(void)move_marker_each(b, MOVE_MARKER_DEPARTURE, remove_marker_of_job, l);
		move_gate_open(b->move_gate, root, id, MOVE_GATE_FOR_FREEZE);
		move_gate_open(b->move_gate, root, id, MOVE_GATE_FOR_DEPARTURE);
		break;
	case DEPARTURE_DO_LEAVE:
		log_event(LOG_INFO, "backend.move.left", LOG_STR("mbox", l->root), LOG_STR("to", l->target));
		move_gate_close(b->move_gate, root, id, MOVE_GATE_FOR_DEPARTURE);
		move_gate_open(b->move_gate, root, id, MOVE_GATE_FOR_FREEZE);
		end_sessions(l);
		break;
	case DEPARTURE_DO_ASK_THAW:
		ask_question(l, MEMBER_MOVE_THAW);
		break;
	case DEPARTURE_DO_LOOK_UP:
		ask_question(l, MEMBER_FIND);
		break;
	case DEPARTURE_DO_END:
		move_gate_open(b->move_gate, root, id, MOVE_GATE_FOR_FREEZE);
		move_gate_open(b->move_gate, root, id, MOVE_GATE_FOR_DEPARTURE);
		forget_leaving(l);
		break;
	}
}

/* ---- outgoing mail ---- */

static bool overlaps_tree(struct bytes root, struct bytes name)
{
	return names_is_in_tree(root, name) || names_is_below(name, root);
}

static bool is_sending_mail(const struct leaving *l, uint64_t now_ms)
{
	LIST_EACH(at, &l->moves->senders)
	{
		const struct move_sender *s = LIST_OBJECT(at, struct move_sender, in_source);

		if (now_ms < s->until_ms && overlaps_tree(bytes_of(l->root), s->root))
			return true;
	}
	return false;
}

static void stop_senders(const struct leaving *l)
{
	LIST_EACH(at, &l->moves->senders)
	{
		struct move_sender *s = LIST_OBJECT(at, struct move_sender, in_source);

		s->was_frozen |= overlaps_tree(bytes_of(l->root), s->root);
	}
}

bool move_source_begin_sending(struct move_source *m, struct move_sender *s)
{
	const uint64_t now_ms = clock_mono_ms();
	bool may_send = true;

	(void)pthread_mutex_lock(&m->lock);
	MAP_EACH (entry, &m->all) {
		const struct leaving *l = entry.value;

		if (move_departure_holds_mail(&l->departure, now_ms) && overlaps_tree(bytes_of(l->root), s->root))
			may_send = false;
	}
	if (may_send)
		list_push(&m->senders, &s->in_source);
	(void)pthread_mutex_unlock(&m->lock);
	return may_send;
}

bool move_source_confirm_sending(struct move_source *m, struct move_sender *s)
{
	bool may_send;

	(void)pthread_mutex_lock(&m->lock);
	may_send = !s->was_frozen;
	if (may_send)
		s->until_ms = clock_mono_ms() + 2 * 1000 * config_number(m->backend->cfg, "outbox_timeout_s");
	(void)pthread_mutex_unlock(&m->lock);
	return may_send;
}

void move_source_end_sending(struct move_source *m, struct move_sender *s)
{
	(void)pthread_mutex_lock(&m->lock);
	list_remove(&s->in_source);
	(void)pthread_mutex_unlock(&m->lock);
}

/* ---- events ---- */

static bool needs_root_id(const struct departure_event *e)
{
	return e->is_moved || e->kind == DEPARTURE_THAW_ANSWERED || e->kind == DEPARTURE_NEXT_MOVE ||
	       e->kind == DEPARTURE_TICK;
}

enum departure_reply leaving_step(struct leaving *l, struct departure_event event)
{
	const bool was_frozen = l->departure.state == DEPARTURE_FROZEN;
	struct departure_actions actions;

	event.now_ms = clock_mono_ms();
	event.root_id = needs_root_id(&event) ? root_id(l) : 0;
	event.is_sending = event.kind == DEPARTURE_FREEZE && is_sending_mail(l, event.now_ms);
	move_departure_step(&l->departure, &event, &actions);
	if (l->departure.state == DEPARTURE_FROZEN)
		stop_senders(l);
	if (was_frozen && l->departure.state != DEPARTURE_FROZEN)
		atomic_fetch_sub(&l->moves->frozen, 1);
	if (l->departure.state == DEPARTURE_ENDED || event.kind == DEPARTURE_JOB_OVER)
		l->moves->has_stale_markers = true;
	for (size_t i = 0; i < actions.count; i++)
		do_departure_action(l, actions.of[i]);
	return actions.reply;
}

/* Which jobs an event is for. */
typedef bool leaving_filter_fn(struct bytes root, struct bytes name);

/* Give EVENT to the jobs whose root matches NAME, or to all if MATCHES is NULL. Returns whether any job is left. */
static bool step_each(struct move_source *m, leaving_filter_fn *matches, struct bytes name,
                      struct departure_event event)
{
	bool has_any;

	(void)pthread_mutex_lock(&m->lock);
	MAP_EACH (entry, &m->all) {
		struct leaving *l = entry.value;

		if (matches == NULL || matches(bytes_of(l->root), name))
			(void)leaving_step(l, event);
	}
	has_any = m->all.n > 0;
	(void)pthread_mutex_unlock(&m->lock);
	return has_any;
}

void move_source_told(struct move_source *m, const struct user_job_line *line)
{
	const bool is_open = line->missing.n > 0;
	const bool is_local = m->backend->stores->count > 1 && bytes_equal(line->source, line->target);
	const bool is_to_cyrus = option_words_find(line->options, "foreign").n > 0;
	struct leaving *l;

	/* An earlier move may still be remembered: Cyrus has sent the tree back, or the directory has lost the commit.
	 */
	if (is_open && !line->is_moved)
		(void)step_each(m, overlaps_tree, line->from, (struct departure_event){ .kind = DEPARTURE_NEXT_MOVE });
	(void)pthread_mutex_lock(&m->lock);
	l = map_get(&m->all, line->id);
	if (l == NULL && is_open)
		l = add_leaving(m, line, is_local ? move_partition_of_target(m->backend, line) : PARTITION_NONE);
	if (l != NULL)
		(void)leaving_step(l,
		                   (struct departure_event){ .kind = is_open ? DEPARTURE_JOB_OPEN : DEPARTURE_JOB_OVER,
		                                             .attempt = line->attempt,
		                                             .is_moved = line->is_moved,
		                                             .has_reporting_target = !is_local && !is_to_cyrus });
	(void)pthread_mutex_unlock(&m->lock);
}

void move_source_expect_list(struct move_source *m)
{
	(void)step_each(m, NULL, BYTES_NONE, (struct departure_event){ .kind = DEPARTURE_LIST_BEGINS });
}

void move_source_end_list(struct move_source *m)
{
	(void)step_each(m, NULL, BYTES_NONE, (struct departure_event){ .kind = DEPARTURE_LIST_ENDS });
}

void leaving_restore(struct move_source *m, const struct user_job_line *job, size_t kept)
{
	(void)pthread_mutex_lock(&m->lock);
	if (map_get(&m->all, job->id) == NULL)
		(void)leaving_step(add_leaving(m, job, kept),
		                   (struct departure_event){ .kind = DEPARTURE_RESTORE, .attempt = job->attempt });
	(void)pthread_mutex_unlock(&m->lock);
}

void leaving_end_restored(struct move_source *m)
{
	(void)step_each(m, NULL, BYTES_NONE, (struct departure_event){ .kind = DEPARTURE_OTHER_MASTER });
}

void move_source_left(struct move_source *m, uint64_t client)
{
	if (client != 0 && atomic_load(&m->frozen) > 0)
		(void)step_each(m, NULL, BYTES_NONE,
		                (struct departure_event){ .kind = DEPARTURE_RELEASE, .client = client });
}

void move_source_returns(struct move_source *m, struct bytes root)
{
	(void)step_each(m, bytes_equal, root, (struct departure_event){ .kind = DEPARTURE_SUPERSEDED });
}

void move_source_forget(struct move_source *m, struct bytes root)
{
	(void)step_each(m, overlaps_tree, root, (struct departure_event){ .kind = DEPARTURE_NAME_TAKEN });
}

bool move_source_tick(struct move_source *m)
{
	const struct departure_event tick = { .kind = DEPARTURE_TICK, .may_serve = backend_may_serve(m->backend) };
	const bool has_moves = step_each(m, NULL, BYTES_NONE, tick);

	remove_stale_markers(m);
	return has_moves;
}

bool move_source_check_name(struct move_source *m, struct bytes name)
{
	bool is_elsewhere = false;

	(void)pthread_mutex_lock(&m->lock);
	MAP_EACH (entry, &m->all) {
		struct leaving *l = entry.value;

		if (!names_is_in_tree(name, bytes_of(l->root)))
			continue;
		is_elsewhere = is_elsewhere || l->departure.is_elsewhere;
		(void)leaving_step(l, (struct departure_event){ .kind = DEPARTURE_NAME_WANTED });
	}
	(void)pthread_mutex_unlock(&m->lock);
	return is_elsewhere;
}

bool move_source_has_left(struct move_source *m, struct bytes id)
{
	const struct leaving *l;
	bool has_left;

	(void)pthread_mutex_lock(&m->lock);
	l = map_get(&m->all, id);
	has_left = l != NULL && l->departure.state == DEPARTURE_LEFT;
	(void)pthread_mutex_unlock(&m->lock);
	return has_left;
}
