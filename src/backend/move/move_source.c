/* move_source.c - the jobs by which trees leave this server.
 *
 * What goes wrong: the target is silent, or lost, while changes wait: the directory is asked whether it may still
 * commit, until it answers; another member becomes master here: it has nothing frozen, and its epoch is another one, so
 * that a commit that counts on the old one is refused; this member restarts: move_record.h. */
#include "move_source_private.h"

#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "log.h"
#include "move_gate.h"
#include "move_partition.h"
#include "store.h"

#define SILENT_MS 5000      /* the target is asked after */
#define REMEMBERED_MS 60000 /* who has not heard that it moved is told so */

struct move_source *move_source_new(struct backend *b)
{
	struct move_source *m = must_calloc(1, sizeof(*m));

	m->backend = b;
	(void)pthread_mutex_init(&m->lock, NULL);
	return m;
}

static void free_leaving(struct leaving *l)
{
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
	struct map_iter it = { 0 };
	struct bytes key;
	void *value;

	if (m == NULL)
		return;
	*mp = NULL;
	while (map_next(&m->all, &it, &key, &value))
		free_leaving(value);
	map_fini(&m->all);
	map_fini(&m->outgoing);
	(void)pthread_mutex_destroy(&m->lock);
	free(m);
}

/* ---- what the directory tells ---- */

/* Have frontends bring the sessions of these mailboxes to the target. */
static void end_sessions(const struct leaving *l)
{
	struct backend *b = l->moves->backend;
	struct view_names it;
	struct bytes name, root = bytes_of(l->root);
	struct fault why;
	mailbox_id_t id, *ids = NULL;
	size_t count = 0, cap = 0;
	struct store_view *v = backend_view(b, &why);

	if (v == NULL)
		return;
	store_view_names(v, root, &it);
	while (view_names_next(&it, &name, &id)) {
		if (!names_is_in_tree(name, root))
			continue;
		if (count == cap) {
			cap = cap * 2 + 16;
			ids = must_realloc(ids, cap, sizeof(*ids));
		}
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
	struct fault why;
	struct store_view *v = backend_view(l->moves->backend, &why);
	const bool exists = v != NULL && store_view_mailbox(v, bytes_of(l->root), &root, &why) == STORE_OK;
	const mailbox_id_t id = exists ? root.id : 0;

	store_view_close(&v);
	return id;
}

/* If the copy here has outlasted the job, the directory has lost the commit, and the target may still report it. */
static bool awaits_verdict(const struct leaving *l)
{
	return l->state == LEAVING_MOVED && !l->has_returned && !l->has_verdict && l->kept == PARTITION_NONE &&
	       l->root_id != 0 && root_id(l) == l->root_id;
}

static void end_freeze(struct leaving *l)
{
	if (l->state != LEAVING_FROZEN)
		return;
	l->state = LEAVING_COPIED;
	atomic_fetch_sub(&l->moves->frozen, 1);
	move_gate_freeze(l->moves->backend->move_gate, bytes_of(l->root), false);
}

void leaving_set(struct leaving *l, enum leaving_state state)
{
	struct backend *b = l->moves->backend;

	if (l->state == state || l->state == LEAVING_MOVED || l->has_returned)
		return;
	log_event(LOG_INFO,
	          state == LEAVING_FROZEN  ? "backend.move.frozen"
	          : state == LEAVING_MOVED ? "backend.move.left"
	                                   : "backend.move.thawed",
	          LOG_STR("mbox", l->root), LOG_STR("to", l->target));
	if (state == LEAVING_MOVED) {
		move_gate_set_moved(b->move_gate, bytes_of(l->root), true);
		l->root_id = root_id(l);
	}
	end_freeze(l);
	if (state == LEAVING_FROZEN) {
		atomic_fetch_add(&l->moves->frozen, 1);
		recent_store(b);
		move_gate_freeze(b->move_gate, bytes_of(l->root), true);
	}
	l->state = state;
	if (state == LEAVING_MOVED)
		end_sessions(l);
}

/* Stop refusing ROOT, unless one of the known jobs has taken it away. Under the lock. */
static void serve_unless_left(struct move_source *m, struct bytes root)
{
	struct bytes key;
	void *value;

	for (struct map_iter it = { 0 }; map_next(&m->all, &it, &key, &value);) {
		const struct leaving *l = value;

		if (l->state == LEAVING_MOVED && !l->has_returned && bytes_equal_str(root, l->root))
			return;
	}
	move_gate_set_moved(m->backend->move_gate, root, false);
}

/* L no longer keeps its tree from being served. Under the lock. */
static void dismiss_leaving(struct leaving *l)
{
	l->has_returned = true;
	l->forget_ms = 1;
	end_freeze(l);
	serve_unless_left(l->moves, bytes_of(l->root));
}

static struct leaving *add_leaving(struct move_source *m, const struct user_job_line *line, size_t kept)
{
	const struct names names = names_of(m->backend->cfg, BYTES_NONE, true);
	struct leaving *l = must_calloc(1, sizeof(*l));
	struct buffer user = { 0 };

	if (names_is_user_root(line->from))
		(void)names_owner(&names, line->from, &user);
	l->moves = m;
	l->kept = kept;
	l->id = bytes_to_str(line->id);
	l->root = bytes_to_str(line->from);
	l->target = bytes_to_str(line->target);
	l->user = bytes_to_str(buffer_bytes(&user));
	buffer_fini(&user);
	(void)map_put(&m->all, line->id, l);
	return l;
}

/* Dismiss the finished moves at, above or below ROOT. With NEEDS_VERDICT, the directory is asked first if in doubt. */
static void forget_moves(struct move_source *m, struct bytes root, bool needs_verdict)
{
	struct bytes key;
	void *value;

	(void)pthread_mutex_lock(&m->lock);
	for (struct map_iter it = { 0 }; map_next(&m->all, &it, &key, &value);) {
		struct leaving *l = value;
		const struct bytes left = bytes_of(l->root);

		if (l->has_returned || !l->is_over || l->state != LEAVING_MOVED ||
		    !(names_is_in_tree(left, root) || names_is_below(root, left)))
			continue;
		if (needs_verdict && awaits_verdict(l))
			l->forget_ms = 1;
		else
			dismiss_leaving(l);
	}
	(void)pthread_mutex_unlock(&m->lock);
}

void move_source_told(struct move_source *m, const struct user_job_line *line)
{
	const bool is_local = m->backend->stores->count > 1 && bytes_equal(line->source, line->target);
	struct leaving *l;

	/* An earlier move may still be remembered: Cyrus has sent the tree back, or the directory has lost the commit.
	 */
	if (!line->is_moved)
		forget_moves(m, line->from, true);
	(void)pthread_mutex_lock(&m->lock);
	l = map_get(&m->all, line->id);
	if (l == NULL)
		l = add_leaving(m, line, is_local ? move_partition_of_target(m->backend, line) : PARTITION_NONE);
	l->is_restored = false;
	if (!l->has_returned) {
		l->is_over = false;
		l->forget_ms = 0;
	}
	/* An old copy of the directory may have an earlier attempt, whose thaw would leave a commit possible. */
	if (line->attempt > l->attempt)
		l->attempt = line->attempt;
	if (line->is_moved)
		leaving_set(l, LEAVING_MOVED);
	(void)pthread_mutex_unlock(&m->lock);
}

static void forget_soon(struct leaving *l)
{
	l->forget_ms = clock_mono_ms() + (l->state == LEAVING_MOVED && l->kept == PARTITION_NONE ? REMEMBERED_MS : 0);
}

/* A mupdate server may not know yet what another has begun: as long as the target could commit nothing changes here. */
void move_source_over(struct move_source *m, struct bytes id)
{
	struct leaving *l;

	(void)pthread_mutex_lock(&m->lock);
	l = map_get(&m->all, id);
	if (l != NULL && l->forget_ms == 0) {
		l->is_over = true;
		l->client = 0; /* the next tick asks for the thaw */
		if (l->state != LEAVING_FROZEN)
			forget_soon(l);
	}
	(void)pthread_mutex_unlock(&m->lock);
}

/* ---- freezes of the previous process ---- */

void leaving_restore(struct move_source *m, const struct user_job_line *job, size_t kept)
{
	struct leaving *l;

	(void)pthread_mutex_lock(&m->lock);
	l = add_leaving(m, job, kept);
	l->attempt = job->attempt;
	l->is_restored = true;
	leaving_set(l, LEAVING_FROZEN);
	(void)pthread_mutex_unlock(&m->lock);
}

static void settle_restored(struct move_source *m, bool thaws)
{
	struct bytes key;
	void *value;

	(void)pthread_mutex_lock(&m->lock);
	for (struct map_iter it = { 0 }; map_next(&m->all, &it, &key, &value);) {
		struct leaving *l = value;

		if (!l->is_restored)
			continue;
		l->is_restored = false;
		l->is_over = true;
		if (thaws) {
			end_freeze(l);
			forget_soon(l);
		}
	}
	(void)pthread_mutex_unlock(&m->lock);
}

void leaving_close_restored(struct move_source *m)
{
	settle_restored(m, false);
}

void leaving_end_restored(struct move_source *m)
{
	settle_restored(m, true);
}

/* ---- is the target still there? ---- */

static void thaw_answered(void *arg)
{
	struct leaving *l = arg;
	const bool has_moved = l->request.outcome == MUPDATE_OUTCOME_NO &&
	                       bytes_starts(bytes_of(l->request.text), BYTES_LIT("[XMOVED]"));

	(void)pthread_mutex_lock(&l->moves->lock);
	l->is_asking = false;
	if (has_moved || l->request.outcome == MUPDATE_OUTCOME_OK) {
		l->has_verdict = l->state == LEAVING_MOVED && l->is_over;
		leaving_set(l, has_moved ? LEAVING_MOVED : LEAVING_COPIED);
	}
	if (l->is_over && l->forget_ms == 0 && l->state != LEAVING_FROZEN)
		forget_soon(l);
	(void)pthread_mutex_unlock(&l->moves->lock);
}

static void ask_to_thaw(struct leaving *l)
{
	l->is_asking = true;
	l->request = (struct member_directory_request){ .verb = MEMBER_MOVE_THAW,
		                                        .name = bytes_of(l->root),
		                                        .acl = bytes_of(l->id),
		                                        .attempt = l->attempt,
		                                        .epoch = l->epoch,
		                                        .done = thaw_answered,
		                                        .arg = l };
	backend_call_directory(l->moves->backend, &l->request);
}

static void lookup_answered(void *arg)
{
	struct leaving *l = arg;
	struct member_directory_request *r = &l->request;

	(void)pthread_mutex_lock(&l->moves->lock);
	l->is_asking = false;
	l->is_elsewhere = r->outcome == MUPDATE_OUTCOME_OK && r->is_found;
	if (r->outcome == MUPDATE_OUTCOME_OK && !r->is_found && !r->is_reserved && l->is_over)
		l->forget_ms = 1;
	buffer_fini(&r->found_name);
	buffer_fini(&r->found_server);
	buffer_fini(&r->found_acl);
	(void)pthread_mutex_unlock(&l->moves->lock);
}

static void look_up_root(struct leaving *l)
{
	l->wants_lookup = false;
	l->is_asking = true;
	l->request = (struct member_directory_request){
		.verb = MEMBER_FIND, .name = bytes_of(l->root), .done = lookup_answered, .arg = l
	};
	backend_call_directory(l->moves->backend, &l->request);
}

bool move_source_check_name(struct move_source *m, struct bytes name)
{
	bool is_elsewhere = false;
	struct bytes key;
	void *value;

	(void)pthread_mutex_lock(&m->lock);
	for (struct map_iter it = { 0 }; map_next(&m->all, &it, &key, &value);) {
		struct leaving *l = value;

		if (l->state == LEAVING_MOVED && l->is_over && !l->has_returned && l->kept == PARTITION_NONE &&
		    names_is_in_tree(name, bytes_of(l->root))) {
			l->wants_lookup = true;
			is_elsewhere = is_elsewhere || l->is_elsewhere;
		}
	}
	(void)pthread_mutex_unlock(&m->lock);
	return is_elsewhere;
}

void move_source_left(struct move_source *m, uint64_t client)
{
	struct map_iter it = { 0 };
	struct bytes key;
	void *value;

	if (atomic_load(&m->frozen) == 0)
		return;
	(void)pthread_mutex_lock(&m->lock);
	while (map_next(&m->all, &it, &key, &value)) {
		struct leaving *l = value;

		if (l->client == client)
			l->client = 0;
	}
	(void)pthread_mutex_unlock(&m->lock);
}

void move_source_returns(struct move_source *m, struct bytes root)
{
	struct map_iter it = { 0 };
	struct bytes key;
	void *value;

	(void)pthread_mutex_lock(&m->lock);
	while (map_next(&m->all, &it, &key, &value)) {
		struct leaving *l = value;

		/* Its job is over, as there is another. */
		if (!l->has_returned && bytes_equal_str(root, l->root))
			dismiss_leaving(l);
	}
	(void)pthread_mutex_unlock(&m->lock);
}

void move_source_forget(struct move_source *m, struct bytes root)
{
	forget_moves(m, root, false);
}

void move_source_serve(struct move_source *m, struct bytes root)
{
	(void)pthread_mutex_lock(&m->lock);
	serve_unless_left(m, root);
	(void)pthread_mutex_unlock(&m->lock);
}

/* A replica applies no changes itself, so it may learn only from its store that the name has been given again. */
static bool is_name_reused(const struct leaving *l)
{
	mailbox_id_t id;

	if (l->state != LEAVING_MOVED || !l->is_over || l->has_returned || l->root_id == 0)
		return false;
	id = root_id(l);
	return id != 0 && id != l->root_id;
}

bool move_source_tick(struct move_source *m)
{
	uint64_t now = clock_mono_ms();
	struct map_iter it = { 0 };
	struct bytes key;
	void *value;
	bool has_any;

	(void)pthread_mutex_lock(&m->lock);
	while (map_next(&m->all, &it, &key, &value)) {
		struct leaving *l = value;
		bool is_due;

		if (is_name_reused(l))
			dismiss_leaving(l);
		is_due = l->forget_ms != 0 && now >= l->forget_ms && !l->is_asking;
		if (is_due && awaits_verdict(l)) {
			if (backend_may_serve(m->backend))
				ask_to_thaw(l);
		} else if (is_due) {
			if (l->state == LEAVING_MOVED && !l->has_returned)
				dismiss_leaving(l);
			(void)map_take(&m->all, key);
			free_leaving(l);
		} else if (l->state == LEAVING_FROZEN && !l->is_asking && !l->is_restored &&
		           (l->client == 0 || now >= l->heard_ms + SILENT_MS)) {
			ask_to_thaw(l);
		} else if (l->wants_lookup && !l->is_asking) {
			look_up_root(l);
		}
	}
	has_any = m->all.n > 0;
	(void)pthread_mutex_unlock(&m->lock);
	return has_any;
}
