/* smtp_sessions.c - orders connections and logins by a counter, so no clock matters. */
#include "smtp_sessions.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "list.h"
#include "map.h"
#include "registry.h"
#include "user_name.h"

/* A user's logins with one credential. */
struct smtp_login {
	struct smtp_login *next;
	struct permit *permit;
	uint64_t latest;
};

/* A connection, or a user. */
struct smtp_entry {
	struct list by_use;
	char *key;
	uint64_t latest;           /* the number of the connection, or of the user's latest login */
	struct smtp_login *logins; /* that were valid when they were last judged */
	uint64_t void_until;       /* the number of the user's last login that is revoked */
};

struct smtp_table {
	struct map entries; /* owned */
	struct list by_use;
	uint64_t forgotten; /* the highest number of an entry that was dropped */
};

struct smtp_sessions {
	const struct config *config;
	struct users *users_file;
	pthread_mutex_t lock; /* guards all below */
	uint64_t counter;
	struct smtp_table connections, users;
};

static void void_smtp_login(struct smtp_entry *e, struct smtp_login **at)
{
	struct smtp_login *l = *at;

	if (l->latest > e->void_until)
		e->void_until = l->latest;
	*at = l->next;
	free(l->permit);
	free(l);
}

static void forget_oldest_entry(struct smtp_table *t)
{
	struct smtp_entry *e = LIST_OBJECT(list_shift(&t->by_use), struct smtp_entry, by_use);

	if (e->latest > t->forgotten)
		t->forgotten = e->latest;
	(void)map_take(&t->entries, bytes_of(e->key));
	while (e->logins != NULL)
		void_smtp_login(e, &e->logins);
	free(e->key);
	free(e);
}

static struct smtp_entry *find_smtp_entry(struct smtp_table *t, struct bytes key)
{
	struct smtp_entry *e = map_get(&t->entries, key);

	if (e != NULL) {
		list_remove(&e->by_use);
		list_push(&t->by_use, &e->by_use);
	}
	return e;
}

/* A new entry may replace one that was forgotten, with any login until then. */
static struct smtp_entry *provide_smtp_entry(struct smtp_table *t, struct bytes key)
{
	struct smtp_entry *e = find_smtp_entry(t, key);

	if (e != NULL)
		return e;
	if (t->entries.n == SMTP_SESSIONS_MAX)
		forget_oldest_entry(t);
	e = must_alloc(sizeof(*e));
	*e = (struct smtp_entry){ .key = bytes_to_str(key), .void_until = t->forgotten };
	list_push(&t->by_use, &e->by_use);
	(void)map_put(&t->entries, key, e);
	return e;
}

static void judge_smtp_logins(const struct smtp_sessions *s, struct smtp_entry *e)
{
	struct permit_context c = { registry_read(), s->config, s->users_file };

	for (struct smtp_login **at = &e->logins; *at != NULL;) {
		if (permit_is_refused(permit_judge(&c, (*at)->permit)))
			void_smtp_login(e, at);
		else
			at = &(*at)->next;
	}
	registry_end(&c.registry);
}

static struct smtp_login *provide_smtp_login(struct smtp_entry *e, const struct permit *p)
{
	struct smtp_login *l = e->logins;

	while (l != NULL && (l->permit->kind != p->kind || l->permit->secret != p->secret ||
	                     l->permit->holder.mark != p->holder.mark || strcmp(l->permit->id, p->id) != 0))
		l = l->next;
	if (l == NULL) {
		l = must_alloc(sizeof(*l));
		*l = (struct smtp_login){ .next = e->logins, .permit = permit_copy(p) };
		e->logins = l;
	}
	return l;
}

static struct buffer key_of_smtp_user(const struct smtp_sessions *s, struct bytes user)
{
	struct buffer key = { 0 };

	user_name_canonical(s->config, user_name_short(s->config, user), &key);
	return key;
}

void smtp_sessions_connect(struct smtp_sessions *s, struct bytes connection)
{
	(void)pthread_mutex_lock(&s->lock);
	provide_smtp_entry(&s->connections, connection)->latest = ++s->counter;
	(void)pthread_mutex_unlock(&s->lock);
}

void smtp_sessions_login(struct smtp_sessions *s, const struct permit *permit)
{
	struct buffer key = key_of_smtp_user(s, bytes_of(permit->holder.name));
	struct smtp_entry *e;

	(void)pthread_mutex_lock(&s->lock);
	e = provide_smtp_entry(&s->users, buffer_bytes(&key));
	judge_smtp_logins(s, e);
	provide_smtp_login(e, permit)->latest = e->latest = ++s->counter;
	(void)pthread_mutex_unlock(&s->lock);
	buffer_fini(&key);
}

void smtp_sessions_end(struct smtp_sessions *s, struct bytes user)
{
	struct buffer key = key_of_smtp_user(s, user);
	struct smtp_entry *e;

	(void)pthread_mutex_lock(&s->lock);
	e = find_smtp_entry(&s->users, buffer_bytes(&key));
	while (e != NULL && e->logins != NULL)
		void_smtp_login(e, &e->logins);
	(void)pthread_mutex_unlock(&s->lock);
	buffer_fini(&key);
}

bool smtp_sessions_is_valid(struct smtp_sessions *s, struct bytes connection, struct bytes user)
{
	struct buffer key = key_of_smtp_user(s, user);
	struct smtp_entry *c, *u;
	bool is_valid;

	(void)pthread_mutex_lock(&s->lock);
	c = find_smtp_entry(&s->connections, connection);
	u = find_smtp_entry(&s->users, buffer_bytes(&key));
	if (u != NULL)
		judge_smtp_logins(s, u);
	is_valid = c != NULL && u != NULL && u->logins != NULL && c->latest > u->void_until;
	(void)pthread_mutex_unlock(&s->lock);
	buffer_fini(&key);
	return is_valid;
}

struct smtp_sessions *smtp_sessions_new(const struct config *config, struct users *users)
{
	struct smtp_sessions *s = must_alloc(sizeof(*s));

	*s = (struct smtp_sessions){ .config = config, .users_file = users };
	(void)pthread_mutex_init(&s->lock, NULL);
	list_init(&s->connections.by_use);
	list_init(&s->users.by_use);
	return s;
}

static void clear_smtp_table(struct smtp_table *t)
{
	while (t->entries.n > 0)
		forget_oldest_entry(t);
	map_fini(&t->entries);
}

void smtp_sessions_free(struct smtp_sessions **s)
{
	if (*s == NULL)
		return;
	clear_smtp_table(&(*s)->connections);
	clear_smtp_table(&(*s)->users);
	(void)pthread_mutex_destroy(&(*s)->lock);
	free(*s);
	*s = NULL;
}
