/* move_gate.c - a short list of trees, which is empty nearly always. It changes under the lock that is held while a
 * request is handed in: so whoever freezes a tree knows that all earlier changes are before him in the writer's queue.
 */
#include "move_gate.h"

#include <pthread.h>
#include <stdlib.h>

#include "alloc.h"
#include "holds.h"
#include "intent_subject.h"
#include "mailbox_tree.h"
#include "store.h"

struct gate_closure {
	struct list in_tree;
	char *job;
	enum move_gate_reason reason;
};

struct gate_tree {
	struct list in_gate;
	char *root, *user;                  /* USER: whose INBOX ROOT is; NULL: it is shared */
	struct list closures;               /* struct gate_closure; never empty */
	bool has_moved, is_frozen, is_held; /* follow from them */
	struct list waiting;                /* struct gate_waiter */
};

struct gate_waiter {
	struct list in_tree;
	struct backend *backend;
	size_t partition;
	struct member_request *request;
};

struct move_gate {
	struct backend *backend;
	struct list trees;    /* guarded by the backend's member_lock */
	pthread_mutex_t lock; /* guards WAITING of each, and the next two */
	struct list passes;   /* struct move_gate_pass */
	struct list barriers; /* struct gate_waiter: they wait for passes */
	atomic_size_t count;  /* of trees; read without a lock */
};

struct move_gate *move_gate_new(struct backend *b)
{
	struct move_gate *g = must_calloc(1, sizeof(*g));

	g->backend = b;
	list_init(&g->trees);
	list_init(&g->passes);
	list_init(&g->barriers);
	(void)pthread_mutex_init(&g->lock, NULL);
	return g;
}

static void free_closure(struct gate_closure *c)
{
	list_remove(&c->in_tree);
	free(c->job);
	free(c);
}

static void free_tree(struct gate_tree *t)
{
	LIST_EACH(at, &t->closures)
	free_closure(LIST_OBJECT(at, struct gate_closure, in_tree));
	list_remove(&t->in_gate);
	free(t->root);
	free(t->user);
	free(t);
}

void move_gate_free(struct move_gate **gp)
{
	struct move_gate *g = *gp;

	if (g == NULL)
		return;
	*gp = NULL;
	LIST_EACH(at, &g->trees)
	free_tree(LIST_OBJECT(at, struct gate_tree, in_gate));
	(void)pthread_mutex_destroy(&g->lock);
	free(g);
}

/* ---- what a change is about ---- */

static bool has_name(const struct gate_tree *t, struct bytes name)
{
	struct bytes root = bytes_of(t->root), was;

	/* The copy that is left here has another name until it is removed. */
	if (names_is_stale(name, &was))
		name = was;
	return names_is_in_tree(name, root);
}

static bool has_mailbox(const struct gate_tree *t, struct store_view *v, mailbox_id_t id)
{
	struct mailbox m;

	return id != 0 && v != NULL && store_view_mailbox_by_id(v, id, &m, NULL) == STORE_OK && has_name(t, m.name);
}

static bool is_users(const struct gate_tree *t, struct bytes user)
{
	return t->user != NULL && bytes_equal_str(user, t->user);
}

struct tree_match {
	const struct gate_tree *tree;
	struct store_view *view;
	bool is_found;
};

static void match_subject(void *arg, const struct intent_subject *subject)
{
	struct tree_match *m = arg;

	switch (subject->kind) {
	case SUBJECT_NAME:
	case SUBJECT_NEW_NAME:
	case SUBJECT_QUOTA_ROOT:
		m->is_found = m->is_found || has_name(m->tree, subject->name);
		break;
	case SUBJECT_ID:
		m->is_found = m->is_found || has_mailbox(m->tree, m->view, *subject->id);
		break;
	case SUBJECT_USER:
		m->is_found = m->is_found || is_users(m->tree, subject->name);
		break;
	}
}

/* Whether one of IN's subjects belongs to T. */
static bool concerns(const struct gate_tree *t, struct store_view *v, const struct intent *in)
{
	struct tree_match m = { .tree = t, .view = v };
	struct intent copy = *in;

	intent_each_subject(&copy, match_subject, &m);
	return m.is_found;
}

/* ---- requests ---- */

static void refuse(struct member_request *r)
{
	r->answer = (struct intent_answer){ .result = STORE_NOT_MASTER };
	r->had_no_effect = true;
	loop_post(r->loop, r->done, r->arg);
}

static struct gate_tree *tree_of(struct move_gate *g, size_t partition, const struct intent *in)
{
	struct store_view *v = partition == PARTITION_NONE
	                               ? backend_view(g->backend, NULL)
	                               : store_view_open(g->backend->stores->stores[partition], NULL);
	struct gate_tree *found = NULL;

	LIST_EACH(at, &g->trees)
	{
		struct gate_tree *t = LIST_OBJECT(at, struct gate_tree, in_gate);

		if (found == NULL && concerns(t, v, in))
			found = t;
	}
	store_view_close(&v);
	return found;
}

static struct gate_tree *tree_of_pass(struct move_gate *g, const struct move_gate_pass *p)
{
	struct gate_tree *t = NULL;

	for (size_t i = 0; t == NULL && i < p->count && !list_is_empty(&g->trees); i++)
		t = tree_of(g, PARTITION_NONE, &p->intents[i]);
	return t;
}

/* Whether R belongs to an admitted change; if R is NULL, whether any such change is in a frozen tree. Under the lock.
 */
static bool has_pass(struct move_gate *g, const struct member_request *r)
{
	LIST_EACH(at, &g->passes)
	{
		const struct move_gate_pass *p = LIST_OBJECT(at, struct move_gate_pass, in_gate);
		const struct gate_tree *t = r == NULL ? tree_of_pass(g, p) : NULL;

		if (p->request == r || (t != NULL && !t->has_moved && t->is_frozen))
			return true;
	}
	return false;
}

static void add_waiter(struct move_gate *g, struct list *to, size_t partition, struct member_request *r)
{
	struct gate_waiter *w = must_alloc(sizeof(*w));

	*w = (struct gate_waiter){ .backend = g->backend, .partition = partition, .request = r };
	r->loop = loop_current();
	list_push(to, &w->in_tree);
}

static bool keeps_barrier(struct move_gate *g, size_t partition, struct member_request *r)
{
	bool keeps;

	(void)pthread_mutex_lock(&g->lock);
	keeps = has_pass(g, NULL);
	if (keeps)
		add_waiter(g, &g->barriers, partition, r);
	(void)pthread_mutex_unlock(&g->lock);
	return keeps;
}

bool move_gate_keeps(struct move_gate *g, size_t partition, struct member_request *r)
{
	struct gate_tree *t = list_is_empty(&g->trees) ? NULL : tree_of(g, partition, r->intent);
	const struct local_member *d = atomic_load(&g->backend->local_member);
	bool keeps = true;

	if (t == NULL)
		return r->intent->op == INTENT_BARRIER && keeps_barrier(g, partition, r);
	r->loop = loop_current();
	(void)pthread_mutex_lock(&g->lock);
	if (t->has_moved || d == NULL || !member_may_serve(d))
		refuse(r);
	else if (!t->is_held && has_pass(g, r))
		keeps = false;
	else
		add_waiter(g, &t->waiting, partition, r);
	(void)pthread_mutex_unlock(&g->lock);
	return keeps;
}

static void submit_again(void *arg)
{
	struct gate_waiter *w = arg;

	backend_submit_to(w->backend, w->partition, w->request);
	free(w);
}

enum move_gate_state move_gate_enter(struct move_gate *g, struct move_gate_pass *p)
{
	const struct gate_tree *t;
	enum move_gate_state state;

	(void)pthread_rwlock_rdlock(&g->backend->member_lock);
	t = tree_of_pass(g, p);
	state = t == NULL ? MOVE_GATE_OPEN : t->has_moved ? MOVE_GATE_MOVED : MOVE_GATE_FROZEN;
	(void)pthread_mutex_lock(&g->lock);
	if (state == MOVE_GATE_OPEN)
		list_push(&g->passes, &p->in_gate);
	(void)pthread_mutex_unlock(&g->lock);
	(void)pthread_rwlock_unlock(&g->backend->member_lock);
	return state;
}

void move_gate_leave(struct move_gate *g, struct move_gate_pass *p)
{
	struct list *at;

	(void)pthread_mutex_lock(&g->lock);
	list_remove(&p->in_gate);
	while ((at = list_shift(&g->barriers)) != NULL) {
		struct gate_waiter *w = LIST_OBJECT(at, struct gate_waiter, in_tree);

		loop_post(w->request->loop, submit_again, w);
	}
	(void)pthread_mutex_unlock(&g->lock);
}

static void end_waiting(struct gate_tree *t, bool refuses)
{
	struct list *at;

	while ((at = list_shift(&t->waiting)) != NULL) {
		struct gate_waiter *w = LIST_OBJECT(at, struct gate_waiter, in_tree);

		if (refuses) {
			refuse(w->request);
			free(w);
		} else {
			loop_post(w->request->loop, submit_again, w);
		}
	}
}

void move_gate_refuse_waiting(struct move_gate *g)
{
	(void)pthread_rwlock_wrlock(&g->backend->member_lock);
	LIST_EACH(at, &g->trees)
	end_waiting(LIST_OBJECT(at, struct gate_tree, in_gate), true);
	(void)pthread_rwlock_unlock(&g->backend->member_lock);
}

/* ---- trees ---- */

static struct gate_tree *find_tree(struct move_gate *g, struct bytes root)
{
	LIST_EACH(at, &g->trees)
	{
		struct gate_tree *t = LIST_OBJECT(at, struct gate_tree, in_gate);

		if (bytes_equal_str(root, t->root))
			return t;
	}
	return NULL;
}

static struct gate_tree *add_tree(struct move_gate *g, struct bytes root)
{
	struct gate_tree *t = must_calloc(1, sizeof(*t));

	t->root = bytes_to_str(root);
	if (names_is_user_root(root) && !names_is_deleted(root, NULL, NULL))
		t->user = mailbox_tree_user(root);
	list_init(&t->closures);
	list_init(&t->waiting);
	list_push(&g->trees, &t->in_gate);
	atomic_fetch_add(&g->count, 1);
	return t;
}

static void follow_closures(struct move_gate *g, struct gate_tree *t)
{
	t->has_moved = t->is_frozen = t->is_held = false;
	LIST_EACH(at, &t->closures)
	{
		const enum move_gate_reason reason = LIST_OBJECT(at, struct gate_closure, in_tree)->reason;

		if (reason == MOVE_GATE_FOR_FREEZE)
			t->is_frozen = true;
		else if (reason == MOVE_GATE_FOR_SETTLING)
			t->is_held = true;
		else
			t->has_moved = true;
	}
	if (t->has_moved) {
		end_waiting(t, true);
	} else if (list_is_empty(&t->closures)) {
		end_waiting(t, false);
		free_tree(t);
		atomic_fetch_sub(&g->count, 1);
	}
}

/* T may be NULL. */
static struct gate_closure *find_closure(struct gate_tree *t, struct bytes job, enum move_gate_reason reason)
{
	if (t == NULL)
		return NULL;
	LIST_EACH(at, &t->closures)
	{
		struct gate_closure *c = LIST_OBJECT(at, struct gate_closure, in_tree);

		if (c->reason == reason && bytes_equal_str(job, c->job))
			return c;
	}
	return NULL;
}

static void add_closure(struct move_gate *g, struct gate_tree *t, struct bytes job, enum move_gate_reason reason)
{
	struct gate_closure *c;

	if (find_closure(t, job, reason) != NULL)
		return;
	c = must_alloc(sizeof(*c));
	*c = (struct gate_closure){ .job = bytes_to_str(job), .reason = reason };
	list_push(&t->closures, &c->in_tree);
	follow_closures(g, t);
}

/* T may be NULL, and may be freed. */
static void remove_closure(struct move_gate *g, struct gate_tree *t, struct bytes job, enum move_gate_reason reason)
{
	struct gate_closure *c = find_closure(t, job, reason);

	if (c == NULL)
		return;
	free_closure(c);
	follow_closures(g, t);
}

void move_gate_close(struct move_gate *g, struct bytes root, struct bytes job, enum move_gate_reason reason)
{
	struct gate_tree *t;

	(void)pthread_rwlock_wrlock(&g->backend->member_lock);
	t = find_tree(g, root);
	add_closure(g, t != NULL ? t : add_tree(g, root), job, reason);
	(void)pthread_rwlock_unlock(&g->backend->member_lock);
}

void move_gate_open(struct move_gate *g, struct bytes root, struct bytes job, enum move_gate_reason reason)
{
	(void)pthread_rwlock_wrlock(&g->backend->member_lock);
	remove_closure(g, find_tree(g, root), job, reason);
	(void)pthread_rwlock_unlock(&g->backend->member_lock);
}

bool move_gate_hold(struct move_gate *g, struct bytes root, struct bytes job)
{
	struct gate_tree *t;
	bool is_closed;

	(void)pthread_rwlock_wrlock(&g->backend->member_lock);
	t = find_tree(g, root);
	is_closed = find_closure(t, job, MOVE_GATE_FOR_FREEZE) != NULL ||
	            find_closure(t, job, MOVE_GATE_FOR_DEPARTURE) != NULL;
	if (is_closed)
		add_closure(g, t, job, MOVE_GATE_FOR_SETTLING);
	(void)pthread_rwlock_unlock(&g->backend->member_lock);
	return is_closed;
}

void move_gate_open_restored(struct move_gate *g)
{
	(void)pthread_rwlock_wrlock(&g->backend->member_lock);
	LIST_EACH(at, &g->trees)
	remove_closure(g, LIST_OBJECT(at, struct gate_tree, in_gate), BYTES_NONE, MOVE_GATE_FOR_RESTART);
	(void)pthread_rwlock_unlock(&g->backend->member_lock);
}

void move_gate_each_moved(struct move_gate *g, void (*fn)(void *arg, struct bytes root), void *arg)
{
	(void)pthread_rwlock_rdlock(&g->backend->member_lock);
	LIST_EACH(at, &g->trees)
	{
		const struct gate_tree *t = LIST_OBJECT(at, struct gate_tree, in_gate);

		if (t->has_moved)
			fn(arg, bytes_of(t->root));
	}
	(void)pthread_rwlock_unlock(&g->backend->member_lock);
}

bool move_gate_is_idle(const struct move_gate *g)
{
	return atomic_load(&g->count) == 0 && holds_are_empty(g->backend->holds);
}

bool move_gate_has_moved(struct backend *b, struct bytes internal)
{
	bool has = false;

	if (move_gate_is_idle(b->move_gate))
		return false;
	if (holds_mailbox(b->holds, internal))
		return true;
	(void)pthread_rwlock_rdlock(&b->member_lock);
	LIST_EACH(at, &b->move_gate->trees)
	{
		const struct gate_tree *t = LIST_OBJECT(at, struct gate_tree, in_gate);

		has = has || (t->has_moved && has_name(t, internal));
	}
	(void)pthread_rwlock_unlock(&b->member_lock);
	return has;
}
