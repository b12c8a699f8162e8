/* groups.c - what is known of each user's groups, and the thread that asks for it.
 *
 * A user is queued when he is asked about first, and again when his groups are old. An answer replaces what was known.
 * Without one the thread tries the same user again after RETRY_MS, and until there is an answer nobody is waited for:
 * "groups.source.failed" is in the log once, "groups.source.back" at its end. */
#include "groups.h"

#include <pthread.h>
#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "groups_private.h"
#include "list.h"
#include "log.h"
#include "user_name.h"

#define RETRY_MS 2000
#define END_MS 500
/* So many users are remembered; of more, those go whom nobody has asked about for so long. */
#define USERS_MAX 20000
#define FORGET_MS 3600000

struct member {
	struct list in_queue;
	char *name;
	struct buffer groups; /* each with a TAB behind it */
	bool is_known;
	uint64_t found_ms, used_ms;
};

struct groups {
	const struct config *config;
	struct acl_groups for_rights;
	struct groups_file *file;           /* NULL: SOURCE is asked */
	const struct groups_source *source; /* its thread's */
	pthread_t thread;
	bool has_thread;
	uint64_t timeout_ms;

	pthread_mutex_t lock; /* guards all below */
	pthread_cond_t changed;
	struct map users;  /* struct member by name */
	struct list queue; /* struct member */
	bool is_failing, is_stopping, has_ended;
};

static void enqueue(struct groups *g, struct member *m)
{
	if (m->in_queue.next != &m->in_queue)
		return;
	list_push(&g->queue, &m->in_queue);
	(void)pthread_cond_broadcast(&g->changed);
}

/* What is known of USER, who is asked about if it is nothing, or old. Under the lock. */
static struct member *member_of(struct groups *g, struct bytes user)
{
	uint64_t now = clock_mono_ms();
	struct member *m = map_get(&g->users, user);

	if (m == NULL) {
		m = must_calloc(1, sizeof(*m));
		m->name = bytes_to_str(user);
		list_init(&m->in_queue);
		(void)map_put(&g->users, user, m);
	}
	m->used_ms = now;
	if (!m->is_known || now - m->found_ms >= g->timeout_ms)
		enqueue(g, m);
	return m;
}

bool groups_are_known(struct groups *g, struct bytes user)
{
	bool are;

	if (g == NULL || g->file != NULL)
		return true;
	(void)pthread_mutex_lock(&g->lock);
	are = member_of(g, user)->is_known || g->is_failing;
	(void)pthread_mutex_unlock(&g->lock);
	return are;
}

bool groups_are_cached(struct groups *g, struct bytes user)
{
	bool are;

	if (g == NULL || g->file != NULL)
		return true;
	(void)pthread_mutex_lock(&g->lock);
	are = member_of(g, user)->is_known;
	(void)pthread_mutex_unlock(&g->lock);
	return are;
}

static bool has(void *arg, struct bytes group, struct bytes user)
{
	struct groups *g = arg;
	struct bytes rest;
	bool is = false;

	if (g->file != NULL)
		return groups_file_has(g->file, group, user);
	(void)pthread_mutex_lock(&g->lock);
	rest = buffer_bytes(&member_of(g, user)->groups);
	while (rest.n > 0 && !is) {
		size_t n = bytes_find(rest, '\t');

		is = user_name_same(g->config, bytes_sub(rest, 0, n), group);
		rest = bytes_from(rest, n + 1);
	}
	(void)pthread_mutex_unlock(&g->lock);
	return is;
}

static void free_member(struct member *m)
{
	buffer_fini(&m->groups);
	free(m->name);
	free(m);
}

/* Only the thread that asks forgets, and never whom it is asking about. Under the lock. */
static void forget_old(struct groups *g)
{
	uint64_t now = clock_mono_ms();
	struct map_iter it = { 0 };
	struct bytes name;
	void *value;

	if (g->users.n <= USERS_MAX)
		return;
	while (map_next(&g->users, &it, &name, &value)) {
		struct member *m = value;

		if (now - m->used_ms < FORGET_MS)
			continue;
		list_remove(&m->in_queue);
		(void)map_take(&g->users, name);
		free_member(m);
	}
}

static void wait_for(struct groups *g, uint64_t ms)
{
	const struct timespec until = clock_deadline(ms);

	while (!g->is_stopping && pthread_cond_timedwait(&g->changed, &g->lock, &until) == 0)
		;
}

/* Under the lock. */
static void note_failure(struct groups *g, struct member *m, const struct fault *why)
{
	if (!g->is_failing)
		log_event(LOG_WARNING, "groups.source.failed", LOG_STR("source", g->source->name), LOG_FAULT(why));
	g->is_failing = true;
	enqueue(g, m);
	wait_for(g, RETRY_MS);
}

static void note_answer(struct groups *g, struct member *m, struct buffer *names)
{
	struct buffer old = m->groups;

	if (g->is_failing)
		log_event(LOG_INFO, "groups.source.back", LOG_STR("source", g->source->name));
	g->is_failing = false;
	m->groups = *names;
	*names = old;
	m->is_known = true;
	m->found_ms = clock_mono_ms();
	forget_old(g);
}

static void *ask(void *arg)
{
	struct groups *g = arg;
	void *own = g->source->open(g->config);
	struct buffer user = { 0 }, names = { 0 };

	(void)pthread_mutex_lock(&g->lock);
	while (!g->is_stopping) {
		struct list *first = list_shift(&g->queue);
		struct member *m;
		struct fault why;
		bool ok;

		if (first == NULL) {
			(void)pthread_cond_wait(&g->changed, &g->lock);
			continue;
		}
		m = LIST_OBJECT(first, struct member, in_queue);
		buffer_clear(&user);
		buffer_clear(&names);
		buffer_add_str(&user, m->name);
		(void)pthread_mutex_unlock(&g->lock);
		ok = g->source->find(own, buffer_bytes(&user), &names, &why);
		(void)pthread_mutex_lock(&g->lock);
		if (g->is_stopping)
			break;
		if (ok)
			note_answer(g, m, &names);
		else
			note_failure(g, m, &why);
	}
	(void)pthread_mutex_unlock(&g->lock);
	g->source->close(own);
	buffer_fini(&user);
	buffer_fini(&names);
	(void)pthread_mutex_lock(&g->lock);
	g->has_ended = true;
	(void)pthread_cond_broadcast(&g->changed);
	(void)pthread_mutex_unlock(&g->lock);
	return NULL;
}

static const struct groups_source *source_of(const struct config *c)
{
	struct bytes mech = bytes_of(config_string(c, "auth_mech"));

	if (bytes_equal_str(mech, "unix"))
		return &groups_system;
#ifdef HAVE_LDAP
	if (bytes_equal_str(mech, "pts") && bytes_equal_str(bytes_of(config_string(c, "pts_module")), "ldap"))
		return &groups_ldap;
#endif
	return NULL;
}

bool groups_check(const struct config *c, struct fault *why)
{
	bool is_pts = bytes_equal_str(bytes_of(config_string(c, "auth_mech")), "pts");

	if (is_pts && source_of(c) == NULL)
		return config_fault(c, "auth_mech", why,
		                    "pts needs LDAP, and this program was built without it "
		                    "(libldap)");
	if (is_pts && config_string(c, "ldap_base") == NULL)
		return config_fault(c, "ldap_base", why, "is missing, and auth_mech: pts needs it");
	if (is_pts && bytes_equal_str(bytes_of(config_string(c, "ldap_member_method")), "filter") &&
	    config_string(c, "ldap_member_base") == NULL)
		return config_fault(c, "ldap_member_base", why, "is missing, and ldap_member_method: filter needs it");
	if (config_string(c, "groups_file") != NULL && source_of(c) != NULL)
		return config_fault(c, "groups_file", why,
		                    "and auth_mech exclude each other: groups come from one place");
	return true;
}

static bool start_thread(struct groups *g, struct fault *why)
{
	int rc = pthread_create(&g->thread, NULL, ask, g);

	g->has_thread = rc == 0;
	return rc == 0 || fault_errno(why, FAULT_OPERATOR, rc, "cannot start the thread that asks for groups");
}

struct groups *groups_open(const struct config *c, bool *none_r, struct fault *why)
{
	const char *path = config_string(c, "groups_file");
	const struct groups_source *source = source_of(c);
	struct groups *g;
	pthread_condattr_t attr;

	*none_r = path == NULL && source == NULL;
	if (*none_r)
		return NULL;
	g = must_calloc(1, sizeof(*g));
	g->config = c;
	g->for_rights = (struct acl_groups){ has, g };
	g->source = source;
	g->timeout_ms = config_number(c, "ptscache_timeout") * 1000;
	list_init(&g->queue);
	(void)pthread_mutex_init(&g->lock, NULL);
	(void)pthread_condattr_init(&attr);
	(void)pthread_condattr_setclock(&attr, CLOCK_MONOTONIC);
	(void)pthread_cond_init(&g->changed, &attr);
	(void)pthread_condattr_destroy(&attr);
	if (path != NULL ? (g->file = groups_file_open(c, path, why)) == NULL : !start_thread(g, why))
		groups_close(&g);
	return g;
}

/* Whether the thread has ended. One that waits for a name service for ever is left behind, with all that it uses. */
static bool end_thread(struct groups *g)
{
	const struct timespec until = clock_deadline(END_MS);
	bool has_ended;

	(void)pthread_mutex_lock(&g->lock);
	g->is_stopping = true;
	(void)pthread_cond_broadcast(&g->changed);
	while (!g->has_ended && pthread_cond_timedwait(&g->changed, &g->lock, &until) == 0)
		;
	has_ended = g->has_ended;
	(void)pthread_mutex_unlock(&g->lock);
	(void)(has_ended ? pthread_join(g->thread, NULL) : pthread_detach(g->thread));
	return has_ended;
}

void groups_refresh(struct groups *g)
{
	if (g != NULL && g->file != NULL)
		groups_file_refresh(g->file);
}

void groups_close(struct groups **gp)
{
	struct groups *g = *gp;
	struct map_iter it = { 0 };
	struct bytes name;
	void *m;

	if (g == NULL)
		return;
	*gp = NULL;
	if (g->has_thread && !end_thread(g))
		return;
	while (map_next(&g->users, &it, &name, &m))
		free_member(m);
	map_fini(&g->users);
	groups_file_close(&g->file);
	(void)pthread_cond_destroy(&g->changed);
	(void)pthread_mutex_destroy(&g->lock);
	free(g);
}

const struct acl_groups *groups_for_rights(struct groups *g)
{
	return g == NULL ? NULL : &g->for_rights;
}

#ifndef HAVE_LDAP
bool groups_search(const struct config *config, const struct groups_search *what, struct bytes user,
                   struct buffer *values, struct fault *why)
{
	(void)config, (void)what, (void)user, (void)values;
	return fault_set(why, FAULT_OPERATOR, "this program was built without LDAP");
}
#endif
